//! The errors of a simulation.

use ha_xml::EditError;

/// An error that ends the simulation.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SimulationError {
    /// The document has reached one of its size limits.
    #[error(transparent)]
    Edit(#[from] EditError),
    #[error("multiple node_state entries have {attribute} '{value}'")]
    DuplicateNodeState { attribute: &'static str, value: String },
    #[error("node '{node}' is not in the CIB")]
    UnknownNode { node: String },
}

/// Why the result of one operation was not simulated as requested. The caller receives it as an
/// event, and it does not end the simulation.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OperationError {
    #[error("Invalid operation spec: {spec}.  Only found {fields} fields")]
    IncompleteSpec { spec: String, fields: usize },
    #[error("Invalid operation spec: {spec}: '{key}' is not RESOURCE_ACTION_INTERVAL")]
    InvalidKey { spec: String, key: String },
    #[error("Invalid failed operation '{spec}' (result code must be integer)")]
    InvalidResultCode { spec: String },
    #[error("Invalid resource name: {resource}")]
    UnknownResource { resource: String },
    #[error(
        "Resource {resource} not found in the status section of {node_id} (supply class and type \
         to continue)"
    )]
    MissingAgent { resource: String, node_id: String },
    #[error("Invalid class for {resource}: {class}")]
    InvalidClass { resource: String, class: String },
    #[error("Please specify the provider for resource {resource}")]
    MissingProvider { resource: String },
    /// The document has no room for another resource history.
    #[error("crm_simulate: {0}")]
    Edit(#[from] EditError),
}
