//! Keeps the nodes' CIBs equal.

pub(crate) mod digest;
