//! Compares Systole's agents with Debian's.

mod alone;
mod cases;
mod metadata;
mod pcs;
