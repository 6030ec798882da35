//! Tests of the program: its command line, and Debian's tools against a stand-alone daemon in its
//! own namespaces.

mod command_line;
mod faults;
mod fixtures;
mod journal;
mod stand_alone;
