//! The files of a remote node, which runs pacemaker-remoted and no Corosync.

use std::fs;
use std::path::{Path, PathBuf};

use crate::mix::REMOTED;
use crate::{NODE_SHARE, image};

pub(crate) const UNIT: &str = "pacemaker_remote.service";

/// The daemon's name in Pacemaker 1, relative to the root of a tree.
pub(crate) const OLD_NAME: &str = "usr/sbin/pacemaker_remoted";

/// The directory into which `cargo xtask setup` unpacks Debian's pacemaker-remote.
pub(crate) fn package() -> Result<PathBuf, String> {
    unpacked("pacemaker-remote", "cargo xtask setup")
}

/// The directory into which `cargo xtask setup --long` unpacks qemu, libvirt and a guest's kernel.
pub fn hypervisor_packages() -> Result<PathBuf, String> {
    unpacked("hypervisor", "cargo xtask setup --long")
}

/// The directory into which `cargo xtask setup --long` unpacks qemu for Arm guests.
pub fn arm_emulator_packages() -> Result<PathBuf, String> {
    unpacked("arm-emulator", "cargo xtask setup --long")
}

/// The directory into which `cargo xtask setup --long` unpacks sbd and its library.
pub fn sbd_package() -> Result<PathBuf, String> {
    unpacked("sbd-daemon", "cargo xtask setup --long")
}

fn unpacked(name: &str, setup_command: &str) -> Result<PathBuf, String> {
    let directory = image::cache()?.join(name);
    if directory.is_dir() {
        return Ok(directory);
    }
    Err(format!("{} is missing: run \"{setup_command}\"", directory.display()))
}

/// Copies the daemon and its unit from a tree into a node's layer.
pub(crate) fn install(tree: &Path, layer: &Path) -> Result<(), String> {
    let program = Path::new(REMOTED.path.trim_start_matches('/'));
    copy(&tree.join(program), &layer.join(program))?;
    // Debian 12's packages still use /lib, which is a link to /usr/lib in a node.
    let unit = Path::new("lib/systemd/system").join(UNIT);
    let merged = Path::new("usr").join(&unit);
    let source = if tree.join(&merged).exists() { &merged } else { &unit };
    copy(&tree.join(source), &layer.join(&merged))
}

fn copy(from: &Path, to: &Path) -> Result<(), String> {
    let copied = fs::create_dir_all(to.parent().unwrap_or(to)).and_then(|()| fs::copy(from, to));
    copied.map(drop).map_err(|e| format!("cannot install {}: {e}", from.display()))
}

/// The file in the shared directory that marks a node as remote.
pub(crate) fn marker(share: &Path, node_name: &str) -> PathBuf {
    share.join(format!("{node_name}.remote"))
}

/// Whether this process runs inside a remote node.
pub(crate) fn is_this_node() -> bool {
    let name = fs::read_to_string("/etc/hostname").unwrap_or_default();
    marker(Path::new(NODE_SHARE), name.trim()).exists()
}
