//! Return codes of functions, which are either Pacemaker's own codes or `errno` values.
//!
//! There are two encodings. In a [`ReturnCode`], Pacemaker's codes are negative and `errno` values
//! are positive. In a [`LegacyCode`], which messages carry (`cib_rc`), both are negative, and
//! Pacemaker's codes start at -201.
//!
//! The names and descriptions are those that `crm_error` of Pacemaker 2.1.5 prints. The numbers and
//! the conversions follow `lib/common/results.c`.

use sansio::cluster::errno;

use super::exit::ExitCode;

/// A standard return code (`pcmk_rc_*` or an `errno` value). It can hold any number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReturnCode(pub i32);

/// A legacy return code (`pcmk_err_*` or an `errno` value, negated). 0 means success.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LegacyCode(pub i32);

/// A return code that Pacemaker defines, as opposed to an `errno` value.
struct PacemakerCode {
    number: i32,
    name: &'static str,
    text: &'static str,
    /// The absolute value of the equivalent legacy code.
    legacy: i32,
    exit: ExitCode,
}

macro_rules! return_codes {
    ($($number:literal $name:ident $c_name:literal $text:literal $legacy:literal $exit:ident,)+) => {
        impl ReturnCode {
            $(
                #[doc = concat!($text, ".")]
                pub const $name: Self = Self($number);
            )+
        }

        const PACEMAKER_CODES: &[PacemakerCode] = &[$(PacemakerCode {
            number: $number,
            name: $c_name,
            text: $text,
            legacy: $legacy,
            exit: ExitCode::$exit,
        },)+];
    };
}

return_codes! {
    -1033 DUPLICATE_ID "pcmk_rc_duplicate_id" "Two or more XML elements have the same ID" 201 MULTIPLE,
    -1032 UNPACK_ERROR "pcmk_rc_unpack_error" "Unable to parse CIB XML" 201 CONFIG,
    -1031 INVALID_TRANSITION "pcmk_rc_invalid_transition" "Cluster simulation produced invalid transition" 201 ERROR,
    -1030 GRAPH_ERROR "pcmk_rc_graph_error" "Error writing graph file" 201 IOERR,
    -1029 DOT_ERROR "pcmk_rc_dot_error" "Error writing dot(1) file" 201 IOERR,
    -1028 UNDERFLOW "pcmk_rc_underflow" "Value too small to be stored in data type" 201 SOFTWARE,
    -1027 NO_INPUT "pcmk_rc_no_input" "Input file not available" 201 NOINPUT,
    -1026 NO_OUTPUT "pcmk_rc_no_output" "Output message produced no output" 201 IOERR,
    -1025 AFTER_RANGE "pcmk_rc_after_range" "Result occurs after given range" 201 EXPIRED,
    -1024 WITHIN_RANGE "pcmk_rc_within_range" "Result occurs within given range" 201 OK,
    -1023 BEFORE_RANGE "pcmk_rc_before_range" "Result occurs before given range" 201 NOT_YET_IN_EFFECT,
    -1022 UNDETERMINED "pcmk_rc_undetermined" "Result undetermined" 201 INDETERMINATE,
    -1021 OP_UNSATISFIED "pcmk_rc_op_unsatisfied" "Not applicable under current conditions" 201 UNSATISFIED,
    -1020 IPC_PID_ONLY "pcmk_rc_ipc_pid_only" "IPC server process is active but not accepting connections" 201 ERROR,
    -1019 IPC_UNRESPONSIVE "pcmk_rc_ipc_unresponsive" "IPC server is unresponsive" 201 ERROR,
    -1018 IPC_UNAUTHORIZED "pcmk_rc_ipc_unauthorized" "IPC server is blocked by unauthorized process" 201 ERROR,
    -1017 NO_QUORUM "pcmk_rc_no_quorum" "Operation requires quorum" 202 QUORUM,
    -1016 SCHEMA_VALIDATION "pcmk_rc_schema_validation" "Update does not conform to the configured schema" 203 CONFIG,
    -1015 SCHEMA_UNCHANGED "pcmk_rc_schema_unchanged" "Schema is already the latest available" 211 ERROR,
    -1014 TRANSFORM_FAILED "pcmk_rc_transform_failed" "Schema transform failed" 204 CONFIG,
    -1013 OLD_DATA "pcmk_rc_old_data" "Update was older than existing configuration" 205 OLD,
    -1012 DIFF_FAILED "pcmk_rc_diff_failed" "Application of update diff failed" 206 ERROR,
    -1011 DIFF_RESYNC "pcmk_rc_diff_resync" "Application of update diff failed, requesting full refresh" 207 ERROR,
    -1010 CIB_MODIFIED "pcmk_rc_cib_modified" "On-disk configuration was manually modified" 208 ERROR,
    -1009 CIB_BACKUP "pcmk_rc_cib_backup" "Could not archive previous configuration" 209 ERROR,
    -1008 CIB_SAVE "pcmk_rc_cib_save" "Could not save new configuration to disk" 210 ERROR,
    -1007 CIB_CORRUPT "pcmk_rc_cib_corrupt" "Could not parse on-disk configuration" 212 ERROR,
    -1006 MULTIPLE "pcmk_rc_multiple" "Resource active on multiple nodes" 213 MULTIPLE,
    -1005 NODE_UNKNOWN "pcmk_rc_node_unknown" "Node not found" 214 NOSUCH,
    -1004 ALREADY "pcmk_rc_already" "Already in requested state" 215 EXISTS,
    -1003 BAD_NVPAIR "pcmk_rc_bad_nvpair" "Bad name/value pair given" 216 INVALID_PARAM,
    -1002 UNKNOWN_FORMAT "pcmk_rc_unknown_format" "Unknown output format" 217 NOSUCH,
    -1001 ERROR "pcmk_rc_error" "Error" 201 ERROR,
}

/// The absolute value, name and description of each legacy code that Pacemaker defines.
const LEGACY: &[(i32, &str, &str)] = &[
    (201, "pcmk_err_generic", "Error"),
    (202, "pcmk_err_no_quorum", "Operation requires quorum"),
    (203, "pcmk_err_schema_validation", "Update does not conform to the configured schema"),
    (204, "pcmk_err_transform_failed", "Schema transform failed"),
    (205, "pcmk_err_old_data", "Update was older than existing configuration"),
    (206, "pcmk_err_diff_failed", "Application of update diff failed"),
    (207, "pcmk_err_diff_resync", "Application of update diff failed, requesting full refresh"),
    (208, "pcmk_err_cib_modified", "On-disk configuration was manually modified"),
    (209, "pcmk_err_cib_backup", "Could not archive previous configuration"),
    (210, "pcmk_err_cib_save", "Could not save new configuration to disk"),
    (212, "pcmk_err_cib_corrupt", "Could not parse on-disk configuration"),
    (213, "pcmk_err_multiple", "Resource active on multiple nodes"),
    (214, "pcmk_err_node_unknown", "Node not found"),
    (215, "pcmk_err_already", "Already in requested state"),
    (216, "pcmk_err_bad_nvpair", "Bad name/value pair given"),
    (217, "pcmk_err_unknown_format", "Unknown output format"),
];

/// This legacy code has a description but no name.
const SCHEMA_UNCHANGED: (i32, &str) = (211, "Schema is already the latest available");

const OK_NAME: &str = "pcmk_rc_ok";
const OK_TEXT: &str = "OK";
const UNKNOWN: &str = "Unknown";
/// The legacy code of every return code that has no legacy equivalent.
const GENERIC: i32 = 201;

impl ReturnCode {
    pub const OK: Self = Self(0);

    /// All named return codes, in ascending order.
    pub fn all() -> impl Iterator<Item = Self> {
        let codes = PACEMAKER_CODES.iter().map(|code| Self(code.number));
        codes.chain([Self::OK]).chain(errno::named().map(Self))
    }

    /// The name of the C constant, or `Unknown` if there is none.
    pub fn name(self) -> &'static str {
        match self.definition() {
            Some(code) => code.name,
            None if self.0 == 0 => OK_NAME,
            None => errno_name(self.0),
        }
    }

    /// The description that tools print.
    pub fn text(self) -> String {
        match self.definition() {
            Some(code) => code.text.into(),
            None if self.0 == 0 => OK_TEXT.into(),
            None if self.0 < 0 => Self::ERROR.text(),
            None => errno::text(self.0),
        }
    }

    /// The exit status of a tool that fails with this code.
    pub fn exit(self) -> ExitCode {
        match self.definition() {
            Some(code) => code.exit,
            None if self.0 == 0 => ExitCode::OK,
            None => errno_exit(self.0),
        }
    }

    /// Converts to the legacy encoding. Codes without an equivalent become `pcmk_err_generic`.
    pub fn legacy(self) -> LegacyCode {
        match self.definition() {
            Some(code) => LegacyCode(-code.legacy),
            None if self.0 < 0 => LegacyCode(-GENERIC),
            None => LegacyCode(self.0.saturating_neg()),
        }
    }

    fn definition(self) -> Option<&'static PacemakerCode> {
        PACEMAKER_CODES.iter().find(|code| code.number == self.0)
    }
}

impl LegacyCode {
    /// All named legacy codes, as absolute values in ascending order.
    pub fn all() -> impl Iterator<Item = Self> {
        let codes = LEGACY.iter().map(|(number, _, _)| Self(*number));
        [Self(0)].into_iter().chain(errno::named().map(Self)).chain(codes)
    }

    /// The name of the C constant, or `Unknown` if there is none. The sign is ignored.
    pub fn name(self) -> &'static str {
        let number = self.magnitude();
        let code = LEGACY.iter().find(|(code, _, _)| *code == number);
        match code {
            Some((_, name, _)) => name,
            None if number == 0 => OK_NAME,
            None => errno_name(number),
        }
    }

    /// The description that tools print. The sign is ignored.
    pub fn text(self) -> String {
        let number = self.magnitude();
        let code = LEGACY.iter().find(|(code, _, _)| *code == number);
        match code {
            Some((_, _, text)) => (*text).into(),
            None if number == 0 => OK_TEXT.into(),
            None if self.0 == i32::MIN => ReturnCode::ERROR.text(),
            None if number == SCHEMA_UNCHANGED.0 => SCHEMA_UNCHANGED.1.into(),
            None => errno::text(number),
        }
    }

    /// Converts to a standard return code. The sign is ignored.
    pub fn modern(self) -> ReturnCode {
        let number = self.magnitude();
        // Many codes share `pcmk_err_generic`. Searching backwards maps it to `pcmk_rc_error`.
        let code = PACEMAKER_CODES.iter().rev().find(|code| code.legacy == number);
        ReturnCode(code.map_or(number, |code| code.number))
    }

    fn magnitude(self) -> i32 {
        self.0.saturating_abs()
    }
}

fn errno_name(number: i32) -> &'static str {
    errno::name(number).unwrap_or(UNKNOWN)
}

fn errno_exit(number: i32) -> ExitCode {
    match errno_name(number) {
        "EACCES" => ExitCode::INSUFFICIENT_PRIV,
        "EBADF" | "EINVAL" | "EFAULT" | "ENOSYS" | "EOVERFLOW" => ExitCode::SOFTWARE,
        "EBADMSG" | "EMSGSIZE" | "ENOMSG" | "ENOPROTOOPT" | "EPROTO" | "EPROTONOSUPPORT"
        | "EPROTOTYPE" => ExitCode::PROTOCOL,
        "ECOMM" | "ENOMEM" => ExitCode::OSERR,
        "ECONNABORTED" | "ECONNREFUSED" | "ECONNRESET" | "ENOTCONN" => ExitCode::DISCONNECT,
        "EEXIST" => ExitCode::EXISTS,
        "EIO" => ExitCode::IOERR,
        "EOPNOTSUPP" => ExitCode::UNIMPLEMENT_FEATURE,
        "ENOTUNIQ" => ExitCode::MULTIPLE,
        "ENODEV" | "ENOENT" | "ENXIO" => ExitCode::NOSUCH,
        "ETIME" | "ETIMEDOUT" => ExitCode::TIMEOUT,
        "EAGAIN" | "EBUSY" => ExitCode::UNSATISFIED,
        _ => ExitCode::ERROR,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn standard_and_legacy_codes_round_trip() {
        let codes = [(ReturnCode::CIB_CORRUPT, -212), (ReturnCode::SCHEMA_UNCHANGED, -211)];
        for (code, legacy) in codes.into_iter().chain([(ReturnCode(13), -13), (ReturnCode::OK, 0)])
        {
            assert_eq!(code.legacy(), LegacyCode(legacy));
            assert_eq!(LegacyCode(legacy).modern(), code);
        }
        assert_eq!(ReturnCode::DUPLICATE_ID.legacy().modern(), ReturnCode::ERROR);
        assert_eq!(ReturnCode(-5000).legacy(), LegacyCode(-201));
    }

    #[test]
    fn codes_have_names_texts_and_exit_statuses() {
        assert_eq!(ReturnCode(11).name(), "EAGAIN");
        assert_eq!(ReturnCode(130).name(), "Unknown");
        assert_eq!(ReturnCode(130).text(), "Owner died");
        assert_eq!(ReturnCode(134).text(), "Unknown error 134");
        assert_eq!(ReturnCode(-5).text(), "Error");
        assert_eq!(LegacyCode(-203).name(), "pcmk_err_schema_validation");
        assert_eq!(LegacyCode(203).text(), "Update does not conform to the configured schema");
        assert_eq!(ReturnCode(13).exit(), ExitCode::INSUFFICIENT_PRIV);
        assert_eq!(ReturnCode::OLD_DATA.exit(), ExitCode::OLD);
        assert_eq!(LegacyCode(i32::MIN).text(), "Error");
    }
}
