//! `crm_simulate` beside Debian's on generated clusters: CPU time and memory of whole runs.

pub mod clusters;
pub mod measure;
