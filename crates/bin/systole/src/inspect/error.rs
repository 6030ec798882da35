//! Why an inspection has no result.

use std::path::{Path, PathBuf};
use std::{fmt, io};

use pcmk_types::codes::ReturnCode;

#[derive(Debug)]
pub(crate) enum InspectError {
    File { path: PathBuf, error: String },
    CibUnreachable(pcmk_client::cib::Error),
    CibFrozen,
    CibRefused(ReturnCode),
    CibTooNew(sched_model::FeatureSetTooNew),
    UnknownSubject(String),
    UnknownCode(inspect::audit::UnknownCode),
    NoSavedInput { subject: String, time: String, unanswered: String },
    NotPrivileged,
    NoDc,
    Forecast(inspect::forecast::ForecastError),
    CorosyncFrozen,
    InvalidQuestion(serde_json::Error),
    CannotServe(String),
    Io(io::Error),
}

impl InspectError {
    pub(crate) fn file(path: &Path, error: impl fmt::Display) -> Self {
        Self::File { path: path.to_owned(), error: error.to_string() }
    }
}

impl fmt::Display for InspectError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File { path, error } => write!(f, "{}: {error}", path.display()),
            Self::CibUnreachable(error) => {
                write!(
                    f,
                    "{error}. Check that Pacemaker runs on this node, and that this user is \
                     root or in haclient"
                )
            }
            Self::CibFrozen => f.write_str(
                "the local CIB manager does not respond: it is frozen or overloaded. Run the \
                 command on another node, and look for pacemaker-based in pacemaker.log",
            ),
            Self::CibRefused(code) => write!(
                f,
                "the CIB manager refused the query ({}). Check this user's ACL",
                code.text()
            ),
            Self::CibTooNew(error) => error.fmt(f),
            Self::UnknownSubject(name) => {
                write!(f, "there is no resource or node named {name:?}; `crm_mon -1 -r` lists them")
            }
            Self::UnknownCode(error) => write!(f, "--acknowledge: {error}"),
            Self::NoSavedInput { subject, time, unanswered } => write!(
                f,
                "{unanswered}no saved scheduler input from {time} or earlier has a resource or \
                 node named {subject:?}. Inputs are kept on the node that was the DC, \
                 up to pe-input-series-max"
            ),
            Self::CorosyncFrozen => f.write_str(
                "the local Corosync does not respond, so this node's CIB may be outdated. \
                 Run the command on another node",
            ),
            Self::NotPrivileged => f.write_str(
                "only root and hacluster may query the nodes, because no ACL applies to \
                 their logs and files",
            ),
            Self::NoDc => f.write_str(
                "the cluster has no DC, or this node has not joined it, so the status may be \
                 outdated. Try again later, or on another node",
            ),
            Self::Forecast(error) => error.fmt(f),
            Self::InvalidQuestion(error) => {
                write!(f, "this node's release does not support the query ({error})")
            }
            Self::CannotServe(error) => write!(f, "cannot serve the status page: {error}"),
            Self::Io(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for InspectError {}

impl From<io::Error> for InspectError {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

impl From<pcmk_client::cib::Error> for InspectError {
    fn from(error: pcmk_client::cib::Error) -> Self {
        use pcmk_client::cib::Error::{Communication, TimedOut, Unreachable};
        use pcmk_client::ipc::Error::Connection;
        match error {
            TimedOut
            | Unreachable(Connection(qb_ipc::Error::TimedOut))
            | Communication(Connection(qb_ipc::Error::TimedOut)) => Self::CibFrozen,
            _ => Self::CibUnreachable(error),
        }
    }
}

impl From<sched_model::FeatureSetTooNew> for InspectError {
    fn from(error: sched_model::FeatureSetTooNew) -> Self {
        Self::CibTooNew(error)
    }
}

impl From<inspect::forecast::ForecastError> for InspectError {
    fn from(error: inspect::forecast::ForecastError) -> Self {
        Self::Forecast(error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_is_not_blamed_on_permissions() {
        let advice = |error| {
            let error =
                pcmk_client::cib::Error::Unreachable(pcmk_client::ipc::Error::Connection(error));
            InspectError::from(error).to_string()
        };
        assert!(advice(qb_ipc::Error::TimedOut).contains("does not respond"));
        assert!(advice(qb_ipc::Error::Refused(13)).contains("haclient"));
    }
}
