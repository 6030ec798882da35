//! The system of the guests and of the hypervisor: the image of full nodes with a kernel, storage
//! software, qemu and libvirt added.

use std::path::{Path, PathBuf};

use crate::{image, tool};

const BUILD: &str = include_str!("image.sh");
const INITRAMFS_INIT: &str = include_str!("initramfs.sh");

/// The kernel and the initramfs, as paths in the image.
pub(super) const KERNEL: &str = "/boot/lab-kernel";
pub(super) const INITRAMFS: &str = "/boot/lab-initramfs";

/// The root of the image. The first call builds it, which takes minutes.
pub(crate) fn ensure_built() -> Result<PathBuf, String> {
    let base = image::ensure_built()?;
    let recipe = format!("{} {BUILD} {INITRAMFS_INIT}", base.display());
    let path = image::cache()?.join(format!("lab-vm-image-{:016x}", image::hash(&recipe)));
    image::cached(path, "virtual machines", |root: &Path| {
        tool::run("cp", &["-aT".as_ref(), base.as_os_str(), root.as_os_str()])?;
        image::with_apt(root, BUILD, &[INITRAMFS_INIT, KERNEL, INITRAMFS])
    })
}
