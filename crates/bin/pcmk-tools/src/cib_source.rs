//! The CIB that a tool works on, as the environment says: the local cluster's, a remote
//! one (`CIB_port`), a file (`CIB_file`), or a shadow copy (`CIB_shadow`, `CIB_shadow_dir`).
//! `CIB_user` names the user whose ACLs apply.
//!
//! Source: `cib_new()` of Pacemaker 2.1.5's libcib, as its tools show it.

mod cluster_file;
mod file;
pub(crate) mod remote;
mod shadow;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ha_xml::Document;
use pcmk_client::cib::{Channel, Client};
use pcmk_proto::cib::{Call, CallOptions, Reply};
use pcmk_types::FeatureSet;
use pcmk_types::codes::{LegacyCode, ReturnCode};

use crate::print::{NO_CLUSTER, hint, print_error};
use file::FileCib;

pub(crate) use shadow::{ACTIVE, path as shadow_path};

const ENOTCONN: LegacyCode = LegacyCode(-107);

/// One of the `CIB_*` variables. As in Pacemaker 2.1.9, an empty one counts as unset.
pub(crate) fn variable(name: &str) -> Option<OsString> {
    std::env::var_os(name).filter(|value| !value.is_empty())
}

/// The user whose ACLs apply, if `CIB_user` names one.
pub(crate) fn acl_user() -> Option<String> {
    variable("CIB_user")?.into_string().ok()
}

/// Which CIB it is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    /// The running cluster's, on this machine or another.
    Live,
    /// A file's.
    File(PathBuf),
}

impl Place {
    /// Reads the settings of a remote CIB, and prompts for its password. A tool calls this before
    /// it takes over the terminal or leaves it.
    ///
    /// # Errors
    /// A setting is invalid or missing. The reason has been printed.
    pub(crate) fn check(&self, tool: &str) -> Result<(), LegacyCode> {
        if self.is_remote() {
            remote::server().map_err(|why| report(tool, &why))?;
        }
        Ok(())
    }

    /// Whether this is the live CIB of another machine.
    pub(crate) fn is_remote(&self) -> bool {
        *self == Self::Live && remote::is_selected()
    }

    /// As the environment says. A shadow goes before a file.
    pub(crate) fn of_environment() -> Self {
        match shadow::active() {
            Some(name) => Self::File(shadow::path(&name)),
            None => Self::without_shadow(),
        }
    }

    /// As the environment says, but for the shadow.
    pub(crate) fn without_shadow() -> Self {
        match variable("CIB_file") {
            Some(file) => Self::File(file.into()),
            None => Self::Live,
        }
    }
}

/// A CIB that calls can be made on.
pub(crate) struct CibSource {
    kind: Kind,
    /// In whose name, where a call does not say.
    user: Option<String>,
}

enum Kind {
    Live(Client),
    File(FileCib),
}

/// Writes a CIB into a file, as tools write what they have changed there.
///
/// # Errors
/// The system's, or that the file of the cluster's own CIB may not be written.
pub(crate) fn save(path: &Path, document: &Document) -> std::io::Result<()> {
    file::save(path, document)
}

impl CibSource {
    /// Opens the CIB of the environment. `tool` is what the stamps of changes
    /// will say.
    ///
    /// # Errors
    /// The code that the tool is to tell.
    pub(crate) fn open(tool: &'static str) -> Result<Self, LegacyCode> {
        Self::at(&Place::of_environment(), tool)
    }

    /// Opens a CIB.
    ///
    /// # Errors
    /// The code that the tool is to tell.
    pub(crate) fn at(place: &Place, tool: &'static str) -> Result<Self, LegacyCode> {
        let kind = match place {
            Place::Live if remote::is_selected() => {
                Kind::Live(remote::connect(tool).map_err(|why| report(tool, &why))?)
            }
            Place::Live => {
                Kind::Live(Client::connect(Channel::Command, tool).map_err(|why| why.code())?)
            }
            Place::File(path) => Kind::File(FileCib::load(tool, path)?),
        };
        Ok(Self { kind, user: acl_user() })
    }

    /// A CIB that is nowhere but here: it is changed as one in a file, and never
    /// written.
    pub(crate) fn in_memory(tool: &'static str, document: Document) -> Self {
        Self { kind: Kind::File(FileCib::in_memory(tool, document)), user: None }
    }

    /// What became of a CIB of [`CibSource::in_memory`].
    pub(crate) fn into_document(self) -> Option<Document> {
        match self.kind {
            Kind::Live(_) => None,
            Kind::File(file) => Some(file.into_document()),
        }
    }

    /// For a tool that looks for what may not be there, and says so itself.
    #[must_use]
    pub(crate) fn looking(mut self) -> Self {
        if let Kind::File(file) = &mut self.kind {
            file.is_looking = true;
        }
        self
    }

    /// Whether it is the running cluster's CIB.
    pub(crate) fn is_live(&self) -> bool {
        matches!(self.kind, Kind::Live(_))
    }

    /// How long a call may take, if it is of the cluster.
    pub(crate) fn set_timeout(&mut self, timeout: Duration) {
        if let Kind::Live(client) = &mut self.kind {
            client.set_timeout(timeout);
        }
    }

    /// Whether the answer to such a call comes as an event: libcib's tools say
    /// failures in other words then.
    pub(crate) fn answers_later(&self, options: CallOptions) -> bool {
        matches!(self.kind, Kind::Live(_)) && !options.has(CallOptions::SYNC_CALL)
    }

    /// Calls and waits for what comes of it.
    pub(crate) fn call(&mut self, call: Call<'_>) -> Reply {
        let call = Call { user: call.user.or(self.user.as_deref()), ..call };
        match &mut self.kind {
            Kind::Live(client) => client.call(call).unwrap_or_else(|why| Reply::of(why.code())),
            Kind::File(file) => file.call(call),
        }
    }

    /// Queries the CIB's feature set. `None` if it has none, or the query fails.
    pub(crate) fn feature_set(&mut self) -> Option<FeatureSet> {
        let options =
            CallOptions::SCOPE_LOCAL.with(CallOptions::SYNC_CALL).with(CallOptions::NO_CHILDREN);
        let root = self.call(Call { options, ..Call::new("cib_query") }).into_output()?;
        root.root().attr("crm_feature_set").map(FeatureSet::parse)
    }

    /// Ends it; what was changed of a file is written.
    ///
    /// # Errors
    /// It could not be written.
    pub(crate) fn finish(self) -> Result<(), LegacyCode> {
        match self.kind {
            Kind::Live(_) => Ok(()),
            Kind::File(file) => file.finish(),
        }
    }
}

/// The whole CIB of the environment, for a tool that only reads it.
///
/// # Errors
/// The code of the failure, and what the tool is to say.
pub(crate) fn whole(tool: &'static str) -> Result<Document, (ReturnCode, String)> {
    let place = Place::of_environment();
    match CibSource::at(&place, tool) {
        Ok(cib) => whole_of(cib),
        Err(_) => {
            if place == Place::Live {
                hint(NO_CLUSTER);
            }
            Err(no_answer(ReturnCode::NO_INPUT))
        }
    }
}

/// The feature set of the local cluster or of `CIB_file`, or else that of a new CIB.
pub(crate) fn feature_set(tool: &'static str) -> FeatureSet {
    let stated = || {
        let place = Place::of_environment();
        if let Place::File(path) = &place {
            // A pipe can be read only once, and the command itself reports an invalid file.
            let document = crate::input::file(Some(path).filter(|it| it.is_file())?).ok()?;
            return document.root().attr("crm_feature_set").map(FeatureSet::parse);
        }
        // A remote login could prompt for a password.
        let mut cib = CibSource::at(Some(&place).filter(|it| !it.is_remote())?, tool).ok()?;
        cib.set_timeout(Duration::from_secs(5));
        cib.feature_set()
    };
    stated().unwrap_or_else(crate::schemas::initial_feature_set)
}

/// The whole CIB of a place that is open, likewise.
///
/// # Errors
/// As [`whole`].
pub(crate) fn whole_of(mut cib: CibSource) -> Result<Document, (ReturnCode, String)> {
    let options = CallOptions::SCOPE_LOCAL.with(CallOptions::SYNC_CALL);
    let reply = cib.call(Call { options, ..Call::new("cib_query") });
    let code = reply.code;
    match (code, reply.into_output()) {
        (LegacyCode(0), Some(output)) => Ok(output),
        (code, Some(_)) => Err(no_answer(code.modern())),
        (_, None) => Err(no_answer(ReturnCode::NO_INPUT)),
    }
}

/// Prints why there is no remote connection, because the code alone does not tell.
fn report(tool: &str, failure: &remote::RemoteFailure) -> LegacyCode {
    print_error(&format!("{tool}: {failure}\n"));
    failure.code()
}

fn no_answer(code: ReturnCode) -> (ReturnCode, String) {
    (code, format!("CIB query failed: {}", code.text()))
}
