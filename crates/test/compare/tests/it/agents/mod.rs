//! Agents of ours beside Debian's.

mod alone;
mod cases;
mod metadata;
mod pcs;
