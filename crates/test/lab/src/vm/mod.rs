//! Virtual machines, for what namespaces cannot provide: a node with its own kernel.
//!
//! | Module | Guests |
//! |---|---|
//! | [`libvirt`] | Complete nodes with disks and systemd, for any lab (`--kind libvirt`). They boot from a cached Debian image, which contains their kernel. |
//! | [`sbd`], [`dlm`] | Minimal guests that run from memory, for the commands `lab sbd` and `lab dlm`. [`qemu`] has the parts that they share. |

pub(crate) mod dlm;
pub(crate) mod libvirt;
mod qemu;
pub(crate) mod sbd;
