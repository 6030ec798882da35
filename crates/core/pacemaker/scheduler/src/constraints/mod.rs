//! Constraints.

mod colocation_lists;
mod implicit;
mod unpack;
