//! Clients of Pacemaker's daemons.

pub mod cib;
