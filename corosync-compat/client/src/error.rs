//! The error type of the client.

use std::fmt;

use corosync_proto::Status;

/// A `cs_error_t` other than `CS_OK`. It is either the daemon's reply, which may have an unknown
/// number, or upstream's translation of a connection failure.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
#[error("{}", self.name())]
pub struct CsError(i32);

impl CsError {
    pub const LIBRARY: Self = Self(Status::Library.code());
    pub const TIMEOUT: Self = Self(Status::Timeout.code());
    pub const TRY_AGAIN: Self = Self(Status::TryAgain.code());
    pub const INVALID_PARAM: Self = Self(Status::InvalidParam.code());
    pub const NO_MEMORY: Self = Self(Status::NoMemory.code());
    pub const BAD_HANDLE: Self = Self(Status::BadHandle.code());
    pub const BUSY: Self = Self(Status::Busy.code());
    pub const ACCESS: Self = Self(Status::Access.code());
    pub const NOT_EXIST: Self = Self(Status::NotExist.code());
    pub const NAME_TOO_LONG: Self = Self(Status::NameTooLong.code());
    pub const EXIST: Self = Self(Status::Exist.code());
    pub const NO_SPACE: Self = Self(Status::NoSpace.code());
    pub const INTERRUPT: Self = Self(Status::Interrupt.code());
    pub const NOT_SUPPORTED: Self = Self(Status::NotSupported.code());
    pub const FAILED_OPERATION: Self = Self(Status::FailedOperation.code());
    pub const MESSAGE_ERROR: Self = Self(Status::MessageError.code());
    pub const TOO_BIG: Self = Self(Status::TooBig.code());
    pub const NO_SECTIONS: Self = Self(Status::NoSections.code());

    /// The name that tools print.
    pub fn name(self) -> &'static str {
        Status::from_code(self.0).map_or("unknown error", Status::name)
    }

    /// The number, as some tools print it.
    pub fn code(self) -> i32 {
        self.0
    }

    /// Checks the error field of a reply.
    pub(crate) fn check(code: i32) -> Result<(), Self> {
        if code == Status::Ok.code() { Ok(()) } else { Err(Self(code)) }
    }

    /// Translates libqb's errno as upstream's libraries do.
    fn from_errno(errno: i32) -> Self {
        match errno {
            libc::EBADF => Self::BAD_HANDLE,
            libc::ENOMEM => Self::NO_MEMORY,
            libc::ENOMSG | libc::ENOBUFS | libc::ETIMEDOUT | libc::EAGAIN => Self::TRY_AGAIN,
            libc::EBADE => Self::FAILED_OPERATION,
            libc::ETIME => Self::TIMEOUT,
            libc::EINVAL => Self::INVALID_PARAM,
            libc::EBUSY => Self::BUSY,
            libc::EACCES => Self::ACCESS,
            libc::EOVERFLOW => Self::NAME_TOO_LONG,
            libc::EEXIST => Self::EXIST,
            libc::ENOSPC => Self::NO_SPACE,
            libc::EINTR => Self::INTERRUPT,
            libc::ENOENT | libc::ENODEV => Self::NOT_EXIST,
            libc::ENOSYS | libc::ENOTSUP => Self::NOT_SUPPORTED,
            libc::EBADMSG => Self::MESSAGE_ERROR,
            libc::EMSGSIZE | libc::E2BIG => Self::TOO_BIG,
            _ => Self::LIBRARY,
        }
    }
}

impl fmt::Debug for CsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.name(), self.0)
    }
}

impl From<qb_ipc::Error> for CsError {
    fn from(e: qb_ipc::Error) -> Self {
        Self::from_errno(e.errno())
    }
}

/// Upstream reports a truncated or invalid reply as a library error.
impl From<sansio::wire::Malformed> for CsError {
    fn from(_: sansio::wire::Malformed) -> Self {
        Self::LIBRARY
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_numbers_are_the_librarys() {
        assert_eq!(CsError::check(1), Ok(()));
        assert_eq!(CsError::check(12), Err(CsError::NOT_EXIST));
        assert_eq!(CsError::NOT_EXIST.to_string(), "CS_ERR_NOT_EXIST");
        assert_eq!(CsError(29).to_string(), "unknown error");
        assert_eq!(CsError::from(qb_ipc::Error::Refused(libc::EACCES)), CsError::ACCESS);
        assert_eq!(CsError::from(qb_ipc::Error::Again), CsError::TRY_AGAIN);
        assert_eq!(CsError::from(qb_ipc::Error::Disconnected(String::new())), CsError::LIBRARY);
    }
}
