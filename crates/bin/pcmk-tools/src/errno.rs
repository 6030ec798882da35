//! The Linux `errno` values that the tools use as Pacemaker return codes.
//!
//! A code determines both the text of a message and the exit status, so each failure has the code
//! that Pacemaker's libraries return for it.

use pcmk_types::codes::ReturnCode;

pub(crate) const ENOENT: ReturnCode = ReturnCode(2);
/// Nothing in the CIB matches.
pub(crate) const ENXIO: ReturnCode = ReturnCode(6);
pub(crate) const EAGAIN: ReturnCode = ReturnCode(11);
pub(crate) const ENODEV: ReturnCode = ReturnCode(19);
pub(crate) const EINVAL: ReturnCode = ReturnCode(22);
pub(crate) const ENOMSG: ReturnCode = ReturnCode(42);
pub(crate) const ENODATA: ReturnCode = ReturnCode(61);
pub(crate) const ETIME: ReturnCode = ReturnCode(62);
pub(crate) const ECOMM: ReturnCode = ReturnCode(70);
pub(crate) const EPROTO: ReturnCode = ReturnCode(71);
pub(crate) const EBADMSG: ReturnCode = ReturnCode(74);
/// Several elements match, but the command needs exactly one.
pub(crate) const ENOTUNIQ: ReturnCode = ReturnCode(76);
pub(crate) const EOPNOTSUPP: ReturnCode = ReturnCode(95);
pub(crate) const ECONNRESET: ReturnCode = ReturnCode(104);
pub(crate) const ENOTCONN: ReturnCode = ReturnCode(107);
pub(crate) const ETIMEDOUT: ReturnCode = ReturnCode(110);
pub(crate) const ECONNREFUSED: ReturnCode = ReturnCode(111);
/// On a remote node, `pacemaker-remoted` refuses connections to `pacemakerd` with this code.
pub(crate) const EREMOTEIO: ReturnCode = ReturnCode(121);

/// The error's `errno`, or 0 if it does not come from a system call.
pub(crate) fn from_io(error: &std::io::Error) -> ReturnCode {
    ReturnCode(error.raw_os_error().unwrap_or_default())
}

/// The text that C's `strerror` gives for the error, without Rust's "(os error N)" suffix.
pub(crate) fn strerror(error: &std::io::Error) -> String {
    from_io(error).text()
}
