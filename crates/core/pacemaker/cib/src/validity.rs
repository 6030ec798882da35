//! Validates changes against the schema. The state from the previous validation is cached, so that
//! only the changed parts are checked [CIB-7].

use std::sync::Arc;

use ha_xml::Document;
use pcmk_types::codes::ReturnCode;
use schema::{IdCounts, IdCountsChange, VERSIONS, Validator, Version, Violation};

use crate::outcome::Refusal;

/// The cached result of validating the current document, if any. Clones share it until a change.
#[derive(Debug, Clone, Default)]
pub(crate) struct Validity(Option<Arc<ValidState>>);

/// The result of a successful validation: the validator that accepted the document, and the counts
/// of the document's IDs and references.
#[derive(Debug, Clone)]
struct ValidState {
    validator: Validator,
    id_counts: IdCounts,
}

/// How a validated change affects the cache. It is applied when the change is committed.
#[derive(Debug, Default)]
pub(crate) enum ValidityUpdate {
    /// The change touched nothing that the schema constrains.
    #[default]
    Unchanged,
    /// The schema is the same, and the IDs and references changed in this way.
    Incremental(IdCountsChange),
    /// The whole document was validated, or validation is off.
    Replace(Validity),
}

impl Validity {
    /// Validates the document, including its uncommitted edits. If it was valid for the same schema
    /// before them, only the edits are checked.
    pub(crate) fn check(
        &mut self,
        document: &mut Document,
        newest: Version,
    ) -> Result<ValidityUpdate, Refusal> {
        let schema_name = document.root().attr("validate-with");
        let version = match schema_name {
            None => {
                // Pacemaker tries each schema that it knows, and the last one accepts anything.
                let root = document.root().id();
                document.set_attr(root, "validate-with", "none")?;
                return Ok(ValidityUpdate::Replace(Self(None)));
            }
            Some(name) if schema::disables_validation(name) => {
                return Ok(ValidityUpdate::Replace(Self(None)));
            }
            // Pacemaker's schema for features under development extends its newest one.
            Some("pacemaker-next") => newest.min(Version::V3_10),
            Some(name) => {
                let supported =
                    Version::from_name(name).filter(|v| VERSIONS.contains(v) && *v <= newest);
                supported.ok_or_else(|| unknown_schema(name, newest))?
            }
        };
        let log = document
            .changes()
            .filter(|log| log.before().root().attr("validate-with") == schema_name);
        if let (Some(state), Some(log)) = (&mut self.0, log)
            && state.validator.version() == version
        {
            let ValidState { validator, id_counts } = Arc::make_mut(state);
            let change = validator.validate_changes(id_counts, document, log);
            return change
                .map(ValidityUpdate::Incremental)
                .map_err(|violations| invalid(version, violations));
        }
        let mut validator = Validator::new(version);
        let id_counts =
            validator.validate(document).map_err(|violations| invalid(version, violations))?;
        Ok(ValidityUpdate::Replace(Self(Some(Arc::new(ValidState { validator, id_counts })))))
    }

    /// Applies an update to the cache, and returns the update that undoes it.
    pub(crate) fn apply(&mut self, validity_update: ValidityUpdate) -> ValidityUpdate {
        match validity_update {
            ValidityUpdate::Unchanged => ValidityUpdate::Unchanged,
            ValidityUpdate::Incremental(change) => {
                let state = self.0.as_mut().expect("an incremental update has a cached state");
                let undo = change.clone().inverted();
                Arc::make_mut(state).id_counts.apply(change);
                ValidityUpdate::Incremental(undo)
            }
            ValidityUpdate::Replace(new) => ValidityUpdate::Replace(std::mem::replace(self, new)),
        }
    }
}

fn unknown_schema(name: &str, newest: Version) -> Refusal {
    let truncated: String = name.chars().take(60).collect();
    let reason = match Version::from_name(name) {
        Some(Version::V4_0) => format!("schema {truncated:?} needs feature set 3.20.0 or higher"),
        Some(version) if version > Version::V4_0 => {
            format!("schema {truncated:?} is newer than this release of Systole supports (4.0)")
        }
        _ => format!("unknown schema {truncated:?}; the newest supported is {newest}"),
    };
    Refusal::new(ReturnCode::SCHEMA_VALIDATION, reason)
}

fn invalid(version: Version, violations: Vec<Violation>) -> Refusal {
    let first = violations.first().map(ToString::to_string).unwrap_or_default();
    let reason = format!("validation against schema {version} failed: {first}");
    Refusal { violations, ..Refusal::new(ReturnCode::SCHEMA_VALIDATION, reason) }
}
