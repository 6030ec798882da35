//! The disks of a guest. Its root directory is prepared like that of a full node, gets its packages
//! in a chroot at native speed, and is then copied into a file system image.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use nix::mount::umount;

use super::{MARKER, PACKAGES};
use crate::layout::RunDir;
use crate::mix::Stack;
use crate::spec::Spec;
use crate::{NODE_PROGRAM, NODE_SHARE, image, node, tool};

const INSTALL: &str = include_str!("install.sh");
/// Where `image.sh` keeps Debian's packages.
const DEBIAN_PACKAGES: &str = "/var/cache/debian-stack";
const SYSTEM_SIZE: &str = "6G";
const SPARE_BYTES: u64 = 256 << 20;

pub(super) fn system(dir: &RunDir, node: u32) -> PathBuf {
    dir.node(node).join("system.img")
}

/// An empty second disk, for example for DRBD.
pub(super) fn spare(dir: &RunDir, node: u32) -> PathBuf {
    dir.node(node).join("spare.img")
}

/// Copies Systole's packages into the share. Returns their unpacked content, which the audit
/// compares the running daemons with.
pub(crate) fn offer_packages(dir: &RunDir, packages: &Path) -> Result<PathBuf, String> {
    let failed = |e: std::io::Error| format!("{}: {e}", packages.display());
    let (shared, unpacked) = (dir.share().join(PACKAGES), dir.path().join("unpacked"));
    fs::create_dir_all(&shared).map_err(failed)?;
    for entry in fs::read_dir(packages).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        if entry.path().extension().is_some_and(|extension| extension == "deb") {
            fs::copy(entry.path(), shared.join(entry.file_name())).map_err(failed)?;
            tool::run("dpkg-deb", &["-x".into(), entry.path(), unpacked.clone()])?;
        }
    }
    if !unpacked.is_dir() {
        let path = packages.display();
        return Err(format!("{path} has no .deb file. Run `cargo xtask package deb {path}`"));
    }
    Ok(unpacked)
}

/// The command that installs a stack's packages inside a node.
pub(crate) fn install_command(stack: Stack, agents: &[String]) -> Vec<String> {
    let directory = match stack {
        Stack::Reference => DEBIAN_PACKAGES.to_string(),
        Stack::Ours => format!("{NODE_SHARE}/{PACKAGES}"),
    };
    let words = ["sh", "-c", INSTALL, "install.sh", NODE_PROGRAM, &directory];
    words.into_iter().map(String::from).chain(agents.iter().cloned()).collect()
}

/// Creates both disks of a node. The caller must be in a mount namespace of its own.
pub(crate) fn create(dir: &RunDir, spec: &Spec, node: u32) -> Result<(), String> {
    let root = node::mount_full_root(dir, spec, node)?;
    let configure = ["sh", "-c", include_str!("configure.sh"), "configure.sh", MARKER, NODE_SHARE];
    image::chroot(&root, &configure)?;
    if super::stack_of(&spec.mix, node)? == Stack::Ours {
        let share = root.join(NODE_SHARE.trim_start_matches('/'));
        fs::create_dir_all(&share).map_err(|e| format!("{}: {e}", share.display()))?;
        tool::run("mount", &["--bind".into(), dir.share(), share.clone()])?;
        image::chroot(&root, &install_command(Stack::Ours, &spec.agents))?;
        umount(&share).map_err(|e| format!("cannot unmount {}: {e}", share.display()))?;
    }
    if spec.selinux {
        image::chroot(&root, &["sh", "-c", include_str!("selinux.sh"), "selinux.sh"])?;
    }
    let system = system(dir, node);
    let arguments = ["-q".into(), "-d".into(), root.clone(), system, SYSTEM_SIZE.into()];
    tool::run("mkfs.ext4", &arguments)?;
    umount(&root).map_err(|e| format!("cannot unmount {}: {e}", root.display()))?;
    let spare = spare(dir, node);
    let created = File::create(&spare).and_then(|file| file.set_len(SPARE_BYTES));
    created.map_err(|e| format!("{}: {e}", spare.display()))
}
