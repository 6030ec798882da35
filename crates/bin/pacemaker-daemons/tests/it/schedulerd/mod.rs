//! Tests that compare the `pacemaker-schedulerd` executable with Debian's.

mod cli;
mod client;
mod sandbox;
mod talks;
