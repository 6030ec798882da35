//! Debian's attribute manager and ours, each beside Debian's CIB manager in a ring of
//! one: the same requests by Debian's tools, the same answers, the same in the CIB.

mod attrd_updater;
mod node;
