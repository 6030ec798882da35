//! Clients of Pacemaker's daemons.

pub mod cib;
pub mod executor;
pub mod fencer;
pub mod xml;
