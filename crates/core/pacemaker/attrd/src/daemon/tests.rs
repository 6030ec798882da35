//! Attribute managers in clusters of their own: one order of messages for all that are
//! together, and one CIB.

mod access;
mod cluster;
mod erasure;
mod limits;
mod logs;
mod requests;
mod restarts;
mod seeds;
