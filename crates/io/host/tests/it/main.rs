//! Tests of the driver as a process. Each test starts its own test daemon.

mod children;
mod daemon;
mod jobs;
mod order;
mod persist;
mod privileges;
mod process;
mod realtime;
mod recording;
mod sinks;
mod streams;
#[path = "../../testd/core.rs"]
#[allow(dead_code, reason = "the daemon uses the rest")]
mod tester;
