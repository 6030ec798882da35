//! What agents say about themselves.
//!
//! An agent describes itself in XML when it is asked for `meta-data`: which
//! parameters it has, which of them matter to the cluster in which way, and which
//! actions with which defaults ([`Metadata`]). Init scripts cannot be asked; what
//! is known of them stands in a comment ([`lsb`]); a unit of systemd has a line about
//! itself ([`mod@unit`]). What was read once is kept by agent ([`Cache`]).
//! All metadata, also that of fence agents, is parsed by [`recover`], which tolerates broken XML.
//!
//! The daemons and the tools run agents in the same way: [`standard`] finds a resource agent,
//! builds its environment and interprets its exit status, and [`fence`] builds the input of a
//! fence agent.
//!
//! ```
//! use agents::{Metadata, Standard};
//! let text = r#"<resource-agent name="Web"><version>1.1</version>
//!   <parameters><parameter name="port" reloadable="1"><content type="integer" default="80"/>
//!   </parameter></parameters>
//!   <actions><action name="monitor" interval="10s" timeout="20s"/>
//!   <action name="reload-agent" timeout="5s"/></actions></resource-agent>"#;
//! let read = Metadata::read(Standard::Ocf, text).unwrap();
//! assert!(read.metadata.supports_reload_agent());
//! let port = read.metadata.parameter("port").unwrap();
//! assert_eq!((port.reloadable, port.default.as_deref()), (true, Some("80")));
//! assert!(read.complaints.is_empty());
//! ```
//!
//! Sources: the OCF Resource Agent API 1.1, and how the controller of Pacemaker
//! 2.1.9 (`daemons/controld/controld_metadata.c`) takes what agents say.

pub mod alerts;
mod cache;
pub mod fence;
pub mod linux_ha;
pub mod lsb;
mod read;
pub mod standard;
mod tolerant;
pub mod unit;

pub use cache::{AgentName, Cache};
pub use read::{Action, Broken, Metadata, Parameter, Read, Standard, Uniqueness};
pub use tolerant::{Recovered, recover};
