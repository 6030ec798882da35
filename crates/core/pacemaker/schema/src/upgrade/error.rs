//! The errors of a schema upgrade.

use ha_xml::EditError;

use crate::{Version, Violation};

/// Why a document could not be upgraded. The document is unchanged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UpgradeError {
    /// The document is valid in no version. The violations are those of the oldest version that was
    /// tried.
    #[error("the configuration is not valid in any schema version: {}", first_message(.0))]
    Invalid(Vec<Violation>),
    #[error("the configuration cannot be upgraded: {0}")]
    Impossible(TransformError),
}

/// Why the transformation from one major version to the next failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransformError {
    /// The `id-ref` of the attribute set at `path` has no target, or several.
    #[error("{path} refers to {id}, which is not the ID of exactly one {element}")]
    UnresolvedReference { path: String, id: String, element: String },
    #[error("several sets have the ID {id}")]
    AmbiguousSet { id: String },
    #[error(
        "the references in {path} are circular, nested more than {max_depth} deep, or expand to \
         more than {max_nodes} elements"
    )]
    ExpansionTooLarge { path: String, max_depth: usize, max_nodes: usize },
    #[error("converting {from} to {to} gives an invalid result: {}", first_message(.violations))]
    InvalidResult { from: Version, to: Version, violations: Vec<Violation> },
    #[error(transparent)]
    Edit(#[from] EditError),
}

fn first_message(violations: &[Violation]) -> String {
    violations.first().map(ToString::to_string).unwrap_or_default()
}
