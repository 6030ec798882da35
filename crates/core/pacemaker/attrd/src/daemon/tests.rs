//! Tests of several attribute managers in a simulated cluster. Each partition has one message order
//! and one CIB.

mod access;
mod cluster;
mod erasure;
mod limits;
mod logs;
mod requests;
mod restarts;
mod seeds;
