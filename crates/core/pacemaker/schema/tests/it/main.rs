//! The schema against xmllint with Debian's files, and its own halves against
//! each other.

mod incremental;
mod mutate;
mod upgrade;
mod xmllint;
