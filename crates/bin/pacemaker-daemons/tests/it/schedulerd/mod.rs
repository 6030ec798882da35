//! The scheduler as a process, beside Debian's: the same requests to both.

mod place;
mod talk;
mod talks;
mod words;
