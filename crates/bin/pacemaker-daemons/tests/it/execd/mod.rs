//! The executor as a process, beside Debian's: the same requests to both.

mod hostile;
mod leftovers;
mod output;
mod real;
mod sandbox;
mod secrets;
mod talks;
