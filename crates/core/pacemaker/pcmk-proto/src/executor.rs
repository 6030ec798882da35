//! The client of the executor.

mod data;

pub use data::Data;

/// The name of the executor's IPC service.
pub const SERVICE: &str = "lrmd";
/// The protocol version that Systole speaks. Executors accept clients of version 1.0 or later.
pub const PROTOCOL: &str = "1.2";
