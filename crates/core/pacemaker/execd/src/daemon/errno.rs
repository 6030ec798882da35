//! The error codes in the executor's replies, which are negated Linux errno values.

pub(super) const ENOMEM: i32 = -12;
pub(super) const EACCES: i32 = -13;
pub(super) const ENODEV: i32 = -19;
pub(super) const EINVAL: i32 = -22;
pub(super) const EPROTO: i32 = -71;
pub(super) const EPROTONOSUPPORT: i32 = -93;
/// The reply to an unknown request, and to a cancellation that matches no action.
pub(super) const EOPNOTSUPP: i32 = -95;
pub(super) const ENOBUFS: i32 = -105;
pub(super) const EINPROGRESS: i32 = -115;
