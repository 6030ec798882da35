//! The language of the CIB, in all its versions.
//!
//! One description (`description/cib.schema`) holds every version; what differs
//! between two of them stands beside the line that it concerns. From it come
//! the validator that the daemons and tools use, and the RELAX NG files that
//! clients such as crmsh read.
//!
//! ```text
//!   cib.schema ──▶ language of one version ──▶ grammar ──▶ Validator
//!                                          └─▶ rng(): pacemaker-3.9.rng
//! ```
//!
//! A document is checked element by element: what an element may hold depends
//! on its name and on the definitions of those around it, nothing else. So a
//! change costs what it touches.

mod datatype;
mod description;
mod grammar;
mod rng;
mod upgrade;
mod validate;
mod version;

pub use rng::{files, rng, versions_rng};
pub use upgrade::{UpgradeError, Upgraded, upgrade, without_legacy_syntax};
pub use validate::{MOST_VIOLATIONS, Names, NamesChange, Rule, Validator, Violation};
pub use version::{NoVersion, OTHER_NAMES, VERSIONS, Version, disables_validation};
