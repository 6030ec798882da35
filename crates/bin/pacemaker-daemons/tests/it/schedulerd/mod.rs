//! The scheduler as a process, beside Debian's: the same requests to both.

mod cli;
mod client;
mod sandbox;
mod talks;
