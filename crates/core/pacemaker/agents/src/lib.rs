//! What the daemons and tools know about resource, fence and alert agents: their metadata, their
//! input, and the meaning of their results. This crate runs no programs and reads no files.
//!
//! | Module | Purpose |
//! |---|---|
//! | [`Metadata`], [`MetadataCache`] | The parameters and actions in the output of an agent's `meta-data` action |
//! | [`recover`] | The XML reader for all metadata, which tolerates malformed documents |
//! | [`lsb`], [`mod@unit`] | Generated metadata for init scripts and systemd units, which print none |
//! | [`standard`] | The path, environment and exit status of a resource agent, for each standard |
//! | [`fence`], [`linux_ha`] | Fence devices, and the capabilities and input of their agents |
//! | [`alerts`] | The alert configuration, and the environment of alert agents for each event |
//!
//! `docs/spec/agents.md` has the requirements.
//!
//! ```
//! use agents::{Metadata, Standard};
//! let text = r#"<resource-agent name="Web"><version>1.1</version>
//!   <parameters><parameter name="port" reloadable="1"><content type="integer" default="80"/>
//!   </parameter></parameters>
//!   <actions><action name="monitor" interval="10s" timeout="20s"/>
//!   <action name="reload-agent" timeout="5s"/></actions></resource-agent>"#;
//! let parsed = Metadata::parse(Standard::Ocf, text).unwrap();
//! assert!(parsed.metadata.supports_reload_agent());
//! let port = parsed.metadata.parameter("port").unwrap();
//! assert_eq!((port.reloadable, port.default.as_deref()), (true, Some("80")));
//! assert!(parsed.warnings.is_empty());
//! ```
//!
//! Sources: the OCF Resource Agent API 1.1, and `daemons/controld/controld_metadata.c` of Pacemaker
//! 2.1.9.

pub mod alerts;
mod cache;
pub mod fence;
pub mod linux_ha;
pub mod lsb;
mod metadata;
pub mod standard;
mod tolerant;
pub mod unit;

pub use cache::{AgentName, MetadataCache};
pub use metadata::{Action, Metadata, Parameter, ParsedMetadata, Standard, Uniqueness};
pub use tolerant::{MetadataError, Recovered, recover};
