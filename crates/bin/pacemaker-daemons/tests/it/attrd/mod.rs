//! Compares the attribute manager with Debian's. Each runs with Debian's CIB manager in a
//! single-node ring. Debian's tools must get the same answers, and the CIB the same attributes.

mod attrd_updater;
mod node;
