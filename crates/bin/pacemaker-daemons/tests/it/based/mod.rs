//! The program itself: its command line, and Debian's tools on a daemon that is
//! alone, in namespaces of its own.

mod alone;
mod faults;
mod fixtures;
mod journal;
mod words;
