//! The controller's connections to the other daemons of its node.
//!
//! A link connects, retries, encodes requests and decodes what arrives. It returns events and
//! calls no other part of the controller.

pub(crate) mod attrd;
pub(crate) mod cib;
pub(crate) mod fencer;
pub(crate) mod ipc;
pub(crate) mod scheduler;
