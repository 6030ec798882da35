//! The client of the CIB manager.

pub mod copy;
pub mod session;
