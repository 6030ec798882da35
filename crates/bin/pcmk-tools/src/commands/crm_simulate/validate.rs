//! Upgrades and validates a CIB for the scheduler. `crm_mon` and `crm_resource` use this too.

use ha_xml::{Document, EditError};
use pcmk_types::codes::{ExitCode, ReturnCode};
use schema::{UpgradeError, Validator, Version, Violation};

use crate::print::print_error;
use crate::schemas;

const NOT_VALIDATED_WARNING: &str = "Schema validation of configuration is disabled (support for \
     validate-with set to \"none\" is deprecated and will be removed in a future release)\n";
/// The oldest schema that the scheduler reads. An older CIB is upgraded first.
const MIN_SCHEMA: Version = Version::new(3, 0);

/// Why the scheduler cannot use a CIB. The message is printed to stderr as it is.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InvalidCib {
    /// The CIB has no status section, and no room for one.
    #[error("{tool}: {error}")]
    AddStatus { tool: &'static str, error: EditError },
    #[error(
        "Cannot upgrade configuration (claiming {schema} schema) to at least {} because it does \
         not validate with any schema from {schema} to the latest{}",
        MIN_SCHEMA.name(),
        .cause.as_ref().map(|cause| format!("\n{}: {cause}", .tool)).unwrap_or_default()
    )]
    Upgrade { tool: &'static str, schema: String, cause: Option<Box<UpgradeError>> },
    /// The CIB's schema or feature set is from a later release.
    #[error("{tool}: {description}")]
    TooNew { tool: &'static str, description: String },
    #[error(
        "{tool}: unknown schema '{name}'; the newest supported schema is {}",
        Version::V4_0.name()
    )]
    UnknownSchema { tool: &'static str, name: String },
    #[error("{}{tool}: {file} failed schema validation", one_per_line(.violations))]
    Violations { tool: &'static str, file: String, violations: Vec<Violation> },
}

impl InvalidCib {
    pub(crate) fn exit_code(&self) -> ExitCode {
        match self {
            Self::Upgrade { .. } => ReturnCode::TRANSFORM_FAILED.exit(),
            Self::AddStatus { .. }
            | Self::TooNew { .. }
            | Self::UnknownSchema { .. }
            | Self::Violations { .. } => ReturnCode::SCHEMA_VALIDATION.exit(),
        }
    }
}

fn one_per_line(violations: &[Violation]) -> String {
    violations.iter().map(|violation| format!("{violation}\n")).collect()
}

/// Like [`upgrade_queried`], and validates the result. `file` is for the error message.
pub(crate) fn upgrade_and_validate(
    tool: &'static str,
    document: Document,
    file: Option<&str>,
) -> Result<Document, InvalidCib> {
    let (document, schema) = prepare(tool, document)?;
    match schema.map(|version| Validator::new(version).validate(&document)) {
        Some(Err(violations)) => {
            let file = file.unwrap_or("the input").to_owned();
            Err(InvalidCib::Violations { tool, file, violations })
        }
        Some(Ok(_)) | None => Ok(document),
    }
}

/// Adds a missing status section, and upgrades a CIB whose schema is too old for the scheduler.
///
/// The CIB is not validated, because its source has done that. The view of a user whose ACL hides
/// some elements need not be valid at all.
pub(crate) fn upgrade_queried(
    tool: &'static str,
    document: Document,
) -> Result<Document, InvalidCib> {
    prepare(tool, document).map(|(document, _)| document)
}

/// Returns the upgraded CIB, and the schema with which it can be validated.
fn prepare(
    tool: &'static str,
    mut document: Document,
) -> Result<(Document, Option<Version>), InvalidCib> {
    let root = document.root().id();
    if document.root().child("status").is_none() {
        let status = document.add_element(root, "status");
        status.map_err(|error| InvalidCib::AddStatus { tool, error })?;
    }
    let Some(schema) = document.root().attr("validate-with").map(str::to_owned) else {
        // No schema means no validation. An old syntax is still upgraded if possible.
        print_error(NOT_VALIDATED_WARNING);
        let _ = schema::upgrade(&mut document, Version::V3_10);
        return Ok((document, None));
    };
    if schema::disables_validation(&schema) {
        print_error(NOT_VALIDATED_WARNING);
        return Ok((document, None));
    }
    if Version::from_name(&schema).is_some_and(|version| version < MIN_SCHEMA) {
        upgrade(tool, &mut document, schema)?;
    }
    // The CIB may come from a cluster whose schema is newer than those installed here.
    let name = document.root().attr("validate-with").unwrap_or_default();
    match schemas::named(name, Version::V4_0) {
        Some(version) => Ok((document, Some(version))),
        None => Err(match cib::too_new(document.root()) {
            Some(description) => InvalidCib::TooNew { tool, description },
            None => InvalidCib::UnknownSchema { tool, name: name.to_owned() },
        }),
    }
}

/// Upgrades a CIB as far as possible. A later step may fail once it has reached [`MIN_SCHEMA`].
fn upgrade(tool: &'static str, document: &mut Document, schema: String) -> Result<(), InvalidCib> {
    let result = schema::upgrade(document, Version::V3_10);
    let reached = match &result {
        Ok(report) => report.to,
        Err(_) => document.root().attr("validate-with").and_then(Version::from_name),
    };
    if reached.is_some_and(|reached| reached >= MIN_SCHEMA) {
        return Ok(());
    }
    Err(InvalidCib::Upgrade { tool, schema, cause: result.err().map(Box::new) })
}
