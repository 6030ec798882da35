//! The values of `cib_rc` that the daemon itself returns or acts on.

use pcmk_types::codes::LegacyCode;

pub(crate) const OK: LegacyCode = LegacyCode(0);
pub(crate) const EPERM: LegacyCode = LegacyCode(-1);
pub(crate) const EAGAIN: LegacyCode = LegacyCode(-11);
pub(crate) const EACCES: LegacyCode = LegacyCode(-13);
pub(crate) const EINVAL: LegacyCode = LegacyCode(-22);
pub(crate) const ETIME: LegacyCode = LegacyCode(-62);
pub(crate) const EPROTO: LegacyCode = LegacyCode(-71);
pub(crate) const EMSGSIZE: LegacyCode = LegacyCode(-90);
pub(crate) const ENOTCONN: LegacyCode = LegacyCode(-107);
pub(crate) const SCHEMA_VALIDATION: LegacyCode = LegacyCode(-203);
pub(crate) const OLD_DATA: LegacyCode = LegacyCode(-205);
pub(crate) const DIFF_FAILED: LegacyCode = LegacyCode(-206);
pub(crate) const DIFF_RESYNC: LegacyCode = LegacyCode(-207);
pub(crate) const SCHEMA_UNCHANGED: LegacyCode = LegacyCode(-211);
pub(crate) const NODE_UNKNOWN: LegacyCode = LegacyCode(-214);

pub(crate) fn from_errno(errno: i32) -> LegacyCode {
    LegacyCode(-errno)
}
