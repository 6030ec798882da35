//! Gives the same files to this crate and to Debian's corosync, and compares the results.
//!
//! The tests need root, for namespaces, and Debian's package `corosync`. Without them they fail
//! with a message that names the requirement.

mod reference;

mod corpus;
mod errors;
mod hostile;
mod keys;
