//! The errors of the CIB client, and the codes that libcib reports for them.

use ha_xml::{EditError, ParseError};
use nix::errno::Errno;
use pcmk_types::codes::LegacyCode;

use crate::cib::remote::RemoteError;
use crate::ipc;

/// Why a call to the CIB manager has no reply.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The CIB manager is not running, refuses this user, or does not run as a trusted user.
    #[error("cannot connect to the CIB manager: {0}")]
    Unreachable(ipc::Error),
    /// The reply to the registration is invalid.
    #[error("cannot register with the CIB manager: {0}")]
    Registration(ReplyError),
    /// Local IPC failed, or the response to a synchronous request timed out.
    #[error("cannot communicate with the CIB manager: {0}")]
    Communication(ipc::Error),
    /// An asynchronous or remote reply, or a notification, did not arrive in time.
    #[error("the request to the CIB manager timed out")]
    TimedOut,
    #[error("invalid reply from the CIB manager: {0}")]
    InvalidReply(#[from] ReplyError),
    /// The call has a name or value that XML cannot hold.
    #[error("cannot encode the CIB request: {0}")]
    Encode(EditError),
    /// The TCP connection to another machine failed.
    #[error(transparent)]
    Remote(RemoteError),
}

/// What is wrong with a message from the CIB manager.
#[derive(Debug, thiserror::Error)]
pub enum ReplyError {
    #[error(transparent)]
    Malformed(#[from] ParseError),
    #[error("unexpected '{operation}' reply, or no client ID")]
    NoClientId { operation: String },
    #[error("it has no return code")]
    NoReturnCode,
    #[error("it has no call ID")]
    NoCallId,
    #[error("it has call ID {found}, expected {expected}")]
    WrongCallId { found: i32, expected: i32 },
}

impl Error {
    /// The code that libcib returns in this case, which is a negated error number.
    pub fn code(&self) -> LegacyCode {
        let errno = match self {
            Self::Unreachable(_) => Errno::ENOTCONN,
            Self::Registration(_) => Errno::EPROTO,
            Self::Communication(_) => Errno::ECOMM,
            Self::TimedOut => Errno::ETIME,
            Self::InvalidReply(_) => Errno::ENOMSG,
            Self::Encode(_) => Errno::EINVAL,
            Self::Remote(error) => error.errno(),
        };
        LegacyCode(-(errno as i32))
    }
}
