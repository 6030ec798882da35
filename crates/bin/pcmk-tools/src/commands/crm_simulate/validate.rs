//! Upgrades and validates a CIB for the scheduler. `crm_mon` and `crm_resource` use this too.

use ha_xml::{Document, EditError};
use pcmk_types::codes::{ExitCode, ReturnCode};
use schema::{UpgradeError, Version, Violation};

use crate::print::print_error;
use crate::schemas::{self, Validation};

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

/// Adds a missing status section, upgrades a CIB whose schema is too old for the scheduler, and
/// validates the result. `tool` and `file` are for the error message.
pub(crate) fn upgrade_and_validate(
    tool: &'static str,
    mut document: Document,
    file: Option<&str>,
) -> Result<Document, InvalidCib> {
    let root = document.root().id();
    if document.root().child("status").is_none() {
        let status = document.add_element(root, "status");
        status.map_err(|error| InvalidCib::AddStatus { tool, error })?;
    }
    let Some(schema) = document.root().attr("validate-with").map(str::to_owned) else {
        // No schema means no validation. An old syntax is still upgraded if possible.
        print_error(NOT_VALIDATED_WARNING);
        let _ = schema::upgrade(&mut document, Version::V3_10);
        return Ok(document);
    };
    if schema::disables_validation(&schema) {
        print_error(NOT_VALIDATED_WARNING);
        return Ok(document);
    }
    if Version::from_name(&schema).is_some_and(|version| version < MIN_SCHEMA) {
        upgrade(tool, &mut document, schema)?;
    }
    // The CIB may come from a cluster whose schema is newer than those installed here.
    match schemas::validate_up_to(&document, Version::V4_0) {
        Validation::Valid | Validation::Unchecked => Ok(document),
        Validation::UnknownSchema(name) => Err(match cib::too_new(document.root()) {
            Some(description) => InvalidCib::TooNew { tool, description },
            None => InvalidCib::UnknownSchema { tool, name },
        }),
        Validation::Invalid(violations) => {
            let file = file.unwrap_or("the input").to_owned();
            Err(InvalidCib::Violations { tool, file, violations })
        }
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
