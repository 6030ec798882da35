//! Nodes as virtual machines under libvirt (`--kind libvirt`).
//!
//! ```text
//!  hub                      the switch's network namespace, with two bridges
//!    +-- hypervisor         its own mount and PID namespaces: libvirtd and sshd
//!          +-- qemu n1      eth0 on the cluster bridge, eth1 on the management bridge
//!          +-- qemu n2
//! ```
//!
//! Network faults affect only the cluster bridge. The management bridge carries ssh, the journal
//! and the power switch. Guests mount the lab's shared directory with 9p.

pub(crate) mod disk;
pub(crate) mod domain;
pub(crate) mod guest;
pub(crate) mod hypervisor;
pub(crate) mod image;

use crate::NET;
use crate::mix::{DAEMONS, Mix, Stack, TOOLS};
use crate::spec::Spec;

/// A file that exists only in guests.
pub(crate) const MARKER: &str = "/etc/systole-lab-guest";
/// The directory in the share that holds Systole's Debian packages.
pub(crate) const PACKAGES: &str = "packages";
pub(crate) const MANAGEMENT_BRIDGE: &str = "br1";
/// The last octet of the hypervisor's management address.
pub(crate) const HYPERVISOR: u32 = 254;
pub(crate) const POWER_PORT: u16 = 7701;
pub(crate) const JOURNAL_PORT: u16 = 7702;

/// The management address of a node, or of [`HYPERVISOR`].
pub(crate) fn management_address(host: u32) -> String {
    format!("10.{NET}.250.{host}")
}

/// Rejects a spec that cannot be installed from packages.
pub(crate) fn check(spec: &Spec) -> Result<(), String> {
    if !spec.remotes.is_empty() || !spec.initial_trees.is_empty() || spec.dist.is_some() {
        return Err("a libvirt lab has only cluster nodes, and takes Systole from --packages DIR \
                    instead of --dist DIR"
            .into());
    }
    for mix in [Some(&spec.mix), spec.upgrade.as_ref()].into_iter().flatten() {
        crate::mix::check_nodes(mix, spec.nodes)?;
        for node in 1..=spec.nodes {
            if stack_of(mix, node)? == Stack::Ours && spec.packages.is_none() {
                return Err(
                    "the mix needs --packages DIR, from `cargo xtask package deb DIR`".into()
                );
            }
        }
    }
    Ok(())
}

/// The stack whose packages a node gets.
pub(crate) fn stack_of(mix: &Mix, node: u32) -> Result<Stack, String> {
    let stack = mix.stack_of(node, TOOLS);
    match DAEMONS.iter().find(|daemon| mix.stack_of(node, daemon.name) != stack) {
        None => Ok(stack),
        Some(daemon) => Err(format!(
            "n{node}: {} and the tools are from different stacks, but a libvirt node is installed \
             from packages. Use a mix of whole nodes, such as n{node}=ours",
            daemon.name
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checked(mix: &str, packages: Option<&str>) -> Result<(), String> {
        let (mix, packages) = (Mix::parse(mix).unwrap(), packages.map(Into::into));
        check(&Spec { mix, packages, ..Spec::new(3) })
    }

    #[test]
    fn a_mix_needs_whole_nodes_and_packages() {
        assert_eq!(checked("reference", None), Ok(()));
        assert_eq!(checked("n2=ours", Some("/debs")), Ok(()));
        assert!(checked("n2=ours", None).unwrap_err().contains("--packages DIR"));
        assert!(checked("n4=ours", Some("/debs")).unwrap_err().contains("3 nodes"));
        let error = checked("n2:corosync=ours", Some("/debs")).unwrap_err();
        assert!(error.starts_with("n2: corosync and the tools"), "{error}");
    }
}
