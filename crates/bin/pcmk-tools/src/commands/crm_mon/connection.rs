//! The connections to the daemons of a running cluster.

use std::time::Duration;

use ha_xml::Document;
use pcmk_client::cib::{Channel, Client};
use pcmk_proto::cib::{Call, CallOptions};
use pcmk_types::codes::ReturnCode;
use status::{PacemakerdState, Sections};

use super::error::{ConnectError, ENOTCONN};
use super::render::Snapshot;
use super::settings::Settings;
use crate::cib_source::remote;
use crate::daemons::fencer::Fencer;
use crate::daemons::{controller, pacemakerd};

const TOOL: &str = "crm_mon";
/// How long to wait for `pacemakerd` to report its state.
const LAUNCHER_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct Connection {
    pub(super) cib: Client,
    pub(super) fencer: Option<Fencer>,
    /// The last known state of `pacemakerd`. It is `None` for a remote CIB, because the local
    /// daemons do not belong to that cluster.
    launcher: Option<PacemakerdState>,
    /// The name of this node, if the status shows it.
    local_node: Option<String>,
    /// Whether a snapshot includes the fencing history.
    with_fence_history: bool,
}

impl Connection {
    /// Connects to the daemons, after `pacemakerd` has confirmed that they are running.
    pub(super) fn open(settings: &Settings) -> Result<Self, ConnectError> {
        let new = |cib, launcher, local_node| Self {
            cib,
            fencer: None,
            launcher,
            local_node,
            with_fence_history: false,
        };
        if remote::is_selected() {
            return Ok(new(remote::connect(TOOL).map_err(ConnectError::Remote)?, None, None));
        }
        let state = pacemakerd::state(TOOL, LAUNCHER_TIMEOUT)
            .map_err(|code| ConnectError::Local { code, launcher: None })?;
        let launcher = Some(state);
        if !state.may_be_reachable() {
            return Err(ConnectError::Local { code: ENOTCONN, launcher });
        }
        let cib = Client::connect(Channel::Command, TOOL)
            .map_err(|error| ConnectError::Local { code: error.code().modern(), launcher })?;
        let name =
            settings.sections.intersects(Sections::TIMES).then(|| controller::node_name(TOOL).ok());
        let mut connection = new(cib, launcher, name.flatten());
        connection.connect_fencer(settings);
        Ok(connection)
    }

    /// Connects to the fencer if the settings need it. Returns whether this call has connected.
    pub(super) fn connect_fencer(&mut self, settings: &Settings) -> bool {
        if self.launcher.is_none() {
            return false;
        }
        self.with_fence_history = settings.fence_history;
        if self.fencer.is_some() || !(settings.fence_history || settings.watch_fencing) {
            return false;
        }
        self.fencer = Fencer::connect(TOOL).ok();
        self.fencer.is_some()
    }

    pub(super) fn launcher(&self) -> Option<PacemakerdState> {
        self.launcher
    }

    /// Queries the state of `pacemakerd` again, and keeps the previous one if that fails.
    pub(super) fn refresh_launcher(&mut self) {
        if self.launcher.is_some()
            && let Ok(launcher) = pacemakerd::state(TOOL, LAUNCHER_TIMEOUT)
        {
            self.launcher = Some(launcher);
        }
    }

    /// Queries the CIB and the fencing history. Only a failure of the CIB query is an error.
    pub(super) fn snapshot(&mut self) -> Result<Snapshot, ReturnCode> {
        let cib = self.query_cib()?;
        let fence_history = self.with_fence_history.then(|| match &mut self.fencer {
            Some(fencer) => fencer.history().map_err(ReturnCode::exit),
            None => Err(ENOTCONN.exit()),
        });
        let (launcher, local_node) = (self.launcher, self.local_node.clone());
        Ok(Snapshot { cib, is_live: true, launcher, local_node, fence_history })
    }

    fn query_cib(&mut self) -> Result<Document, ReturnCode> {
        let options = CallOptions::SCOPE_LOCAL.union(CallOptions::SYNC_CALL);
        let user = crate::cib_source::acl_user();
        let call = Call { options, user: user.as_deref(), ..Call::new("cib_query") };
        let reply = self.cib.call(call).map_err(|error| error.code().modern())?;
        let code = reply.code;
        match reply.into_output() {
            Some(cib) if code.0 >= 0 => Ok(cib),
            _ => Err(code.modern()),
        }
    }
}
