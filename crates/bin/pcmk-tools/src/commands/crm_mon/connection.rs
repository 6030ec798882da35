//! The running cluster, as its daemons tell of it.

use std::time::Duration;

use ha_xml::Document;
use pcmk_client::cib::{Channel, Client};
use pcmk_proto::cib::{Call, CallOptions};
use pcmk_types::codes::{ExitCode, ReturnCode};
use status::{Launcher, Sections};

use super::options::Settings;
use super::render::Seen;
use crate::cib_source::remote::{self, RemoteFailure};
use crate::daemons;
use crate::fencing::Fencer;
use crate::launcher;

const TOOL: &str = "crm_mon";
const ENOTCONN: ReturnCode = ReturnCode(107);
/// How long `pacemakerd` may take to say how it is.
const WAIT: Duration = Duration::from_secs(30);

/// Connections to the daemons that tell of the cluster.
pub(super) struct Cluster {
    pub(super) cib: Client,
    pub(super) fencer: Option<Fencer>,
    /// None for a remote CIB, where the local daemons say nothing about the cluster.
    launcher: Option<Launcher>,
    here: Option<String>,
    /// The fencer is asked for its history.
    with_history: bool,
}

/// Why the cluster cannot be looked at.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Unreachable {
    /// No cluster runs here, or it is not there yet; the state of `pacemakerd`, where
    /// that answers.
    Down(ReturnCode, Option<Launcher>),
    /// Something that waiting does not mend.
    Broken(ReturnCode),
    /// There is no connection to the remote CIB.
    Remote(RemoteFailure),
}

impl Unreachable {
    /// What is said of it, and the status to end with.
    pub(super) fn told(self) -> (ExitCode, String) {
        let (code, why) = match self {
            Self::Down(code, Some(Launcher::Remote)) => {
                (code, "Error: remote-node not connected to cluster".to_owned())
            }
            Self::Down(ENOTCONN, _) => {
                (ENOTCONN, "Error: cluster is not available on this node".to_owned())
            }
            Self::Down(code, _) | Self::Broken(code) => {
                (code, format!("Connection to cluster failed: {}", code.text()))
            }
            Self::Remote(failure) => (failure.code().modern(), failure.to_string()),
        };
        (code.exit(), format!("{TOOL}: {why}"))
    }
}

impl Cluster {
    /// Connects to the daemons, first asking `pacemakerd` whether they run.
    pub(super) fn connect(settings: &Settings) -> Result<Self, Unreachable> {
        if remote::is_selected() {
            let cib = remote::connect(TOOL).map_err(Unreachable::Remote)?;
            return Ok(Self { cib, fencer: None, launcher: None, here: None, with_history: false });
        }
        let launcher = launcher::state(TOOL, WAIT).map_err(|code| Unreachable::Down(code, None))?;
        if !launcher.serves() {
            return Err(Unreachable::Down(ENOTCONN, Some(launcher)));
        }
        let cib = Client::connect(Channel::Command, TOOL)
            .map_err(|why| Unreachable::Down(why.code().modern(), Some(launcher)))?;
        let here = settings.sections.any(Sections::TIMES).then(|| daemons::node_name(TOOL).ok());
        let here = here.flatten();
        let launcher = Some(launcher);
        let mut cluster = Self { cib, fencer: None, launcher, here, with_history: false };
        cluster.ask_fencer(settings);
        Ok(cluster)
    }

    /// Connects to the fencer where it is wanted; whether that has just been done.
    pub(super) fn ask_fencer(&mut self, settings: &Settings) -> bool {
        if self.launcher.is_none() {
            return false;
        }
        self.with_history = settings.fencing;
        if self.fencer.is_some() || !(settings.fencing || settings.watches_fencing) {
            return false;
        }
        self.fencer = Fencer::connect(TOOL).ok();
        self.fencer.is_some()
    }

    /// How `pacemakerd` was when it was asked last.
    pub(super) fn launcher(&self) -> Option<Launcher> {
        self.launcher
    }

    /// Asks `pacemakerd` again how it is.
    pub(super) fn ask_launcher(&mut self) {
        if self.launcher.is_some()
            && let Ok(launcher) = launcher::state(TOOL, WAIT)
        {
            self.launcher = Some(launcher);
        }
    }

    /// All that they know now.
    pub(super) fn look(&mut self) -> Result<Seen, ReturnCode> {
        let cib = self.query()?;
        let fencing = self.with_history.then(|| match &mut self.fencer {
            Some(fencer) => fencer.history().map_err(ReturnCode::exit),
            None => Err(ENOTCONN.exit()),
        });
        Ok(Seen { cib, is_live: true, launcher: self.launcher, here: self.here.clone(), fencing })
    }

    fn query(&mut self) -> Result<Document, ReturnCode> {
        let options = CallOptions::SCOPE_LOCAL.with(CallOptions::SYNC_CALL);
        let user = crate::cib_source::acl_user();
        let call = Call { options, user: user.as_deref(), ..Call::new("cib_query") };
        let reply = self.cib.call(call).map_err(|why| why.code().modern())?;
        let code = reply.code;
        match reply.into_output() {
            Some(cib) if code.0 >= 0 => Ok(cib),
            _ => Err(code.modern()),
        }
    }
}
