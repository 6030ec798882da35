//! Checks that the machine has the packages and privileges that a lab needs.

use std::path::Path;

use crate::mix::Mix;
use crate::spec::Kind;

/// A file that must exist, and the Debian package that has it.
type Requirement = (&'static str, &'static str);

const EVERY_LAB: &[Requirement] = &[
    ("/usr/lib/ocf/resource.d/heartbeat/IPaddr2", "resource-agents"),
    ("/usr/sbin/nft", "nftables"),
    ("/usr/sbin/ip", "iproute2"),
    ("/usr/bin/nsenter", "util-linux"),
    ("/usr/bin/ping", "iputils-ping"),
];

const UPSTREAM: &[Requirement] = &[
    ("/usr/sbin/corosync", "corosync"),
    ("/usr/sbin/pacemakerd", "pacemaker"),
    ("/usr/sbin/cibadmin", "pacemaker-cli-utils"),
];

const FULL: &[Requirement] =
    &[("/usr/sbin/debootstrap", "debootstrap"), ("/usr/bin/systemd-nspawn", "systemd-container")];

/// qemu and libvirt are part of the image.
const LIBVIRT: &[Requirement] =
    &[("/usr/sbin/debootstrap", "debootstrap"), ("/sbin/mkfs.ext4", "e2fsprogs")];

/// Checks everything that a lab of this kind needs with any mix.
pub fn check(kind: Kind) -> Result<(), String> {
    check_for(kind, &Mix::default())
}

/// Reports everything that is missing at once, with the commands that install it. Upstream's
/// programs are not needed if the mix uses none of them.
pub(crate) fn check_for(kind: Kind, mix: &Mix) -> Result<(), String> {
    let upstream = if mix.is_all_ours() || kind == Kind::Libvirt { &[] } else { UPSTREAM };
    let of_kind = match kind {
        Kind::Light => &[],
        Kind::Full => FULL,
        Kind::Libvirt => LIBVIRT,
    };
    let wanted = EVERY_LAB.iter().chain(upstream).chain(of_kind);
    let missing = wanted.filter(|(path, _)| !Path::new(path).exists());
    let packages: Vec<&str> = missing.map(|(_, package)| *package).collect();
    let mut problems = Vec::new();
    if !nix::unistd::geteuid().is_root() {
        problems.push("The lab makes namespaces, mounts and bridges: run it as root.".to_string());
    }
    if !packages.is_empty() {
        problems.push(format!(
            "Missing packages: {list}. Get them by \"cargo xtask setup --long\" (nothing is started on this machine), or by\n  apt-get install --no-install-recommends {list}",
            list = packages.join(" ")
        ));
    }
    if problems.is_empty() { Ok(()) } else { Err(problems.join("\n")) }
}
