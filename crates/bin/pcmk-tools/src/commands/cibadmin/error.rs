//! The failures of `cibadmin` other than the CIB's refusal of a call.

use ha_xml::EditError;
use pcmk_types::codes::{ExitCode, LegacyCode, ReturnCode};

use crate::input::{InputError, XmlSource};
use crate::output::Output;

#[derive(Debug, thiserror::Error)]
pub(super) enum CibadminError {
    #[error(
        "cibadmin: The supplied command is considered dangerous. To prevent accidental \
         destruction of the cluster, the --force flag is required in order to proceed."
    )]
    ForceRequired,
    #[error(
        "cibadmin: --erase always erases the whole configuration, so it cannot be limited to a part. To empty \
         one section, replace it, as in: cibadmin --replace --scope constraints -X '<constraints/>'"
    )]
    PartialErase,
    #[error(
        "cibadmin: Resources may be active on node {0}, and removing it or its history could start \
         them a second time. If the node is off, run `stonith_admin --confirm {0}` first. To go \
         ahead anyway, use --force with --delete or --replace."
    )]
    MayBeActive(String),
    #[error("cibadmin: This command needs input: use --xml-file, --xml-text or --xml-pipe")]
    NoInput,
    #[error("Please supply XML to process with -X, -x or -p")]
    NoDigestInput,
    /// The input could not be read or parsed. `code` is `DATAERR` if the tool behaves as that of
    /// Pacemaker 3.0.2 or later, and `CONFIG` otherwise.
    #[error("Couldn't parse input from {}.", input_name(.input))]
    Unreadable { input: XmlSource, cause: InputError, code: ExitCode },
    #[error("Could not connect to the CIB: {}", .0.text())]
    Connect(LegacyCode),
    #[error(transparent)]
    Edit(#[from] EditError),
    /// `--show-access` was run without `--force` by a user whose own ACLs could hide part of the
    /// CIB.
    #[error(
        "The supplied command can provide skewed result since it is run under user that also gets \
         guarded per ACLs in their own right. To accept the risk of such a possible distortion \
         (without even knowing it at this time), use the --force flag."
    )]
    RestrictedCaller,
    #[error("The supplied command requires -U user specified.")]
    NoAccessUser,
    #[error(
        "Could not evaluate access per request ({}, error: {})",
        .user.as_deref().unwrap_or("(null)"),
        .code.text()
    )]
    Access { user: Option<String>, code: ReturnCode },
}

impl CibadminError {
    /// Prints the error, and returns the exit status.
    pub(super) fn report(&self, output: &mut Output) -> ExitCode {
        output.error(&self.to_string());
        match self {
            Self::ForceRequired | Self::MayBeActive(_) | Self::RestrictedCaller => ExitCode::UNSAFE,
            Self::NoInput | Self::NoDigestInput | Self::NoAccessUser | Self::PartialErase => {
                ExitCode::USAGE
            }
            Self::Unreadable { cause, code, .. } => {
                output.error(&format!("cibadmin: {cause}"));
                *code
            }
            Self::Connect(code) => {
                output.error("Init failed, could not perform requested operations");
                code.modern().exit()
            }
            Self::Edit(_) => ExitCode::SOFTWARE,
            Self::Access { .. } => ExitCode::CONFIG,
        }
    }
}

fn input_name(input: &XmlSource) -> &str {
    match input {
        XmlSource::File(name) => name,
        XmlSource::Stdin => "STDIN",
        XmlSource::Text(_) => "input string",
    }
}
