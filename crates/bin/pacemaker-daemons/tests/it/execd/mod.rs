//! The executor as a process, beside Debian's: the same requests to both.

mod hostile;
mod hush;
mod leftovers;
mod output;
mod real;
mod room;
mod talks;
