//! Opens the CIB that a tool works on.
//!
//! The environment selects it: a shadow CIB (`CIB_shadow`, `CIB_shadow_dir`), a file (`CIB_file`),
//! a remote cluster (`CIB_port`), or else the local cluster. `CIB_user` names the user whose ACLs
//! apply.
//!
//! Source: `cib_new()` of Pacemaker 2.1.5's libcib, as observed through its tools.

mod cluster_file;
mod file;
mod node_states;
pub(crate) mod remote;
mod shadow;
mod tickets;

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use ha_xml::{Document, EditError};
use pcmk_client::cib::{Channel, Client};
use pcmk_proto::cib::{Call, CallOptions, Operation, Reply};
use pcmk_types::FeatureSet;
use pcmk_types::codes::{LegacyCode, ReturnCode};

use crate::errno::ENOMSG;
use crate::output::Output;
use crate::print::{NO_CLUSTER, hint, print_error};
use file::FileCib;
pub(crate) use file::save;
pub(crate) use shadow::{SHADOW_VARIABLE, path as shadow_path};

/// How long to wait for the CIB's feature set. It only selects the release that a tool imitates,
/// which does not justify a long wait for a slow CIB manager.
const FEATURE_SET_TIMEOUT: Duration = Duration::from_secs(5);

/// Prepares the replacement of a whole live CIB: it keeps the parts of the status that only the
/// cluster knows, and that no node would write again.
pub(crate) fn keep_status(
    tool: &str,
    cib: &mut CibSource,
    replacement: &mut Document,
    output: &mut Output,
) -> Result<(), EditError> {
    // If the query fails, so does the replacement.
    let Some(Ok(live)) = cib.is_live().then(|| query_xpath(cib, "/cib")) else { return Ok(()) };
    node_states::keep_states(replacement, live.root())?;
    tickets::keep_tickets(tool, replacement, live.root(), output)
}

/// Reads one of the `CIB_*` variables. As in Pacemaker 2.1.9, an empty one counts as unset.
pub(crate) fn variable(name: &str) -> Option<OsString> {
    std::env::var_os(name).filter(|value| !value.is_empty())
}

/// The user whose ACLs apply, if `CIB_user` names one.
pub(crate) fn acl_user() -> Option<String> {
    variable("CIB_user")?.into_string().ok()
}

/// Warns a user who has activated a shadow CIB that the command acts on the cluster all the same.
pub(crate) fn warn_if_shadow_is_ignored(tool: &str) {
    if shadow::active_name().is_some() {
        let warning = "this acts on the live cluster, not on the shadow CIB";
        crate::print::print_error(&format!("{tool}: Warning: {warning}\n"));
    }
}

/// Where a CIB is stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum CibLocation {
    /// In a running cluster, on this machine or another.
    Live,
    /// In a file, which may be a shadow CIB.
    File(PathBuf),
}

impl CibLocation {
    /// The location that the environment selects. `CIB_shadow` takes precedence over `CIB_file`.
    pub(crate) fn from_environment() -> Self {
        match shadow::active_name() {
            Some(name) => Self::File(shadow::path(&name)),
            None => Self::without_shadow(),
        }
    }

    /// The location that the environment would select if `CIB_shadow` were unset.
    pub(crate) fn without_shadow() -> Self {
        match variable("CIB_file") {
            Some(file) => Self::File(file.into()),
            None => Self::Live,
        }
    }

    /// Reads the settings of a remote CIB, and prompts for its password. A tool calls this before
    /// it takes over the terminal or leaves it.
    ///
    /// # Errors
    /// A setting is invalid or missing. The reason has been printed.
    pub(crate) fn prepare_remote_login(&self, tool: &str) -> Result<(), LegacyCode> {
        if self.is_remote() {
            remote::server().map_err(|error| print_remote_error(tool, &error))?;
        }
        Ok(())
    }

    /// Whether this is the live CIB of another machine.
    pub(crate) fn is_remote(&self) -> bool {
        *self == Self::Live && remote::is_selected()
    }
}

/// An open CIB, which takes the same calls wherever it is stored.
///
/// Changes to a file stay in memory until [`CibSource::finish`].
pub(crate) struct CibSource {
    backend: Backend,
    /// The user whose ACLs apply to calls that name none.
    user: Option<String>,
}

enum Backend {
    Live(Client),
    File(FileCib),
}

impl CibSource {
    /// Opens the CIB that the environment selects. `tool` is the client name, which the CIB manager
    /// records in `update-client`.
    pub(crate) fn open(tool: &'static str) -> Result<Self, LegacyCode> {
        Self::open_at(&CibLocation::from_environment(), tool)
    }

    /// Opens the CIB at `location`.
    ///
    /// # Errors
    /// libcib's code for the failure. For an invalid file or a remote CIB, the details have been
    /// printed.
    pub(crate) fn open_at(location: &CibLocation, tool: &'static str) -> Result<Self, LegacyCode> {
        let backend = match location {
            CibLocation::Live if remote::is_selected() => {
                let client = remote::connect(tool);
                Backend::Live(client.map_err(|error| print_remote_error(tool, &error))?)
            }
            CibLocation::Live => {
                let client = Client::connect(Channel::Command, tool);
                Backend::Live(client.map_err(|error| error.code())?)
            }
            CibLocation::File(path) => Backend::File(FileCib::load(tool, path)?),
        };
        Ok(Self { backend, user: acl_user() })
    }

    /// A CIB that behaves like one in a file, but exists only in memory.
    pub(crate) fn in_memory(tool: &'static str, document: Document) -> Self {
        Self { backend: Backend::File(FileCib::in_memory(tool, document)), user: None }
    }

    /// The content of a file or in-memory CIB with all changes, or `None` for a live CIB.
    pub(crate) fn into_document(self) -> Option<Document> {
        match self.backend {
            Backend::Live(_) => None,
            Backend::File(file) => Some(file.into_document()),
        }
    }

    /// Prints nothing when a call on a file matches no element. This is for tools that expect
    /// missing elements, or that report them in their own words.
    #[must_use]
    pub(crate) fn quiet_if_missing(mut self) -> Self {
        if let Backend::File(file) = &mut self.backend {
            file.is_quiet_if_missing = true;
        }
        self
    }

    pub(crate) fn is_live(&self) -> bool {
        matches!(self.backend, Backend::Live(_))
    }

    /// Sets the timeout of calls on a live CIB.
    pub(crate) fn set_timeout(&mut self, timeout: Duration) {
        if let Backend::Live(client) = &mut self.backend {
            client.set_timeout(timeout);
        }
    }

    /// Executes a call and waits for its reply, even if the call is asynchronous.
    pub(crate) fn call(&mut self, call: Call<'_>) -> Reply {
        let call = Call { user: call.user.or(self.user.as_deref()), ..call };
        match &mut self.backend {
            Backend::Live(client) => {
                client.call(call).unwrap_or_else(|error| Reply::from_code(error.code()))
            }
            Backend::File(file) => file.call(call),
        }
    }

    /// Executes a call of which only success or failure matters.
    pub(crate) fn execute(&mut self, call: Call<'_>) -> Result<(), ReturnCode> {
        to_result(self.call(call).code)
    }

    /// Queries the whole CIB, in the local node's copy.
    pub(crate) fn query_all(&mut self) -> Reply {
        self.call(local_query())
    }

    /// Queries the CIB's feature set. `None` if it has none, or the query fails.
    pub(crate) fn feature_set(&mut self) -> Option<FeatureSet> {
        let root = self.call(local_query().with(CallOptions::NO_CHILDREN)).into_output()?;
        root.root().attr("crm_feature_set").map(FeatureSet::parse)
    }

    /// Closes the CIB, and writes it back if it is a file that has changed.
    ///
    /// # Errors
    /// The file could not be written. The reason has been printed.
    pub(crate) fn finish(self) -> Result<(), LegacyCode> {
        match self.backend {
            Backend::Live(_) => Ok(()),
            Backend::File(file) => file.finish(),
        }
    }
}

/// Queries an XPath expression. The root of the result is the match if there is only one, and
/// otherwise an `xpath-query` element that contains all matches.
///
/// # Errors
/// `ENXIO` if nothing matches, or another code from the CIB.
pub(crate) fn query_xpath(cib: &mut CibSource, xpath: &str) -> Result<Document, ReturnCode> {
    let reply = cib.call(Call { section: Some(xpath), ..local_query().with(CallOptions::XPATH) });
    to_result(reply.code)?;
    reply.into_output().ok_or(ENOMSG)
}

/// The whole CIB could not be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("CIB query failed: {}", .code.text())]
pub(crate) struct QueryError {
    pub(crate) code: ReturnCode,
}

/// Reads the whole CIB that the environment selects.
pub(crate) fn read_cib(tool: &'static str) -> Result<Document, QueryError> {
    let location = CibLocation::from_environment();
    let Ok(cib) = CibSource::open_at(&location, tool) else {
        if location == CibLocation::Live {
            hint(NO_CLUSTER);
        }
        return Err(QueryError { code: ReturnCode::NO_INPUT });
    };
    read_cib_from(cib)
}

/// Reads the whole of an open CIB, and closes it.
pub(crate) fn read_cib_from(mut cib: CibSource) -> Result<Document, QueryError> {
    let reply = cib.query_all();
    match (reply.code, reply.into_output()) {
        (LegacyCode(0), Some(output)) => Ok(output),
        (code, Some(_)) => Err(QueryError { code: code.modern() }),
        (_, None) => Err(QueryError { code: ReturnCode::NO_INPUT }),
    }
}

/// The feature set that decides which Pacemaker release a tool imitates: that of the local cluster
/// or of the selected file, or else that of a new CIB.
pub(crate) fn feature_set(tool: &'static str) -> FeatureSet {
    stated_feature_set(tool).unwrap_or_else(crate::schemas::initial_feature_set)
}

fn stated_feature_set(tool: &'static str) -> Option<FeatureSet> {
    let location = CibLocation::from_environment();
    if let CibLocation::File(path) = &location {
        // A pipe can be read only once, and the command itself reports an invalid file.
        let document = crate::input::read_file(Some(path).filter(|it| it.is_file())?).ok()?;
        return document.root().attr("crm_feature_set").map(FeatureSet::parse);
    }
    // A remote login could prompt for a password.
    if location.is_remote() {
        return None;
    }
    let mut cib = CibSource::open_at(&location, tool).ok()?;
    cib.set_timeout(FEATURE_SET_TIMEOUT);
    cib.feature_set()
}

fn local_query() -> Call<'static> {
    Call::local(Operation::Query).with(CallOptions::SYNC_CALL)
}

fn to_result(code: LegacyCode) -> Result<(), ReturnCode> {
    if code.0 < 0 { Err(code.modern()) } else { Ok(()) }
}

/// Prints why there is no remote connection, because the returned code alone does not explain it.
fn print_remote_error(tool: &str, error: &remote::RemoteError) -> LegacyCode {
    print_error(&format!("{tool}: {error}\n"));
    error.code()
}
