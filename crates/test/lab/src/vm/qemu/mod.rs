//! What emulated guests are made of: Debian's kernel, modules in an order that loads, qemu.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::tool;

/// A machine of one processor that ends where it would restart.
pub(crate) const MACHINE: &[&str] = &[
    "qemu-system-x86_64",
    "-accel",
    "tcg",
    "-cpu",
    "max",
    "-m",
    "512",
    "-smp",
    "1",
    "-no-reboot",
    "-display",
    "none",
    "-monitor",
    "none",
];

/// What its kernel is told: an emulated clock that is late is no broken one.
pub(crate) const KERNEL_LINE: &str = "console=ttyS0 panic=-1 quiet no_timer_check";

/// Says which package a missing program is in.
pub(crate) fn check() -> Result<(), String> {
    for (program, package) in
        [("qemu-system-x86_64", "qemu-system-x86"), ("busybox", "busybox-static"), ("cpio", "cpio")]
    {
        tool::run("which", &[program]).map_err(|_| format!("apt install {package}"))?;
    }
    Ok(())
}

/// Debian's packages, unpacked side by side below `cache`, with the kernel that the package
/// `kernel` depends on.
pub(crate) fn fetch(cache: &Path, packages: &[&str], kernel: &str) -> Result<PathBuf, String> {
    let root = cache.join("packages");
    if root.is_dir() {
        return Ok(root);
    }
    let said = tool::run("apt-cache", &["depends", kernel])?;
    let kernel = said.lines().find_map(|line| line.trim().strip_prefix("Depends: "));
    let kernel = kernel.ok_or("apt-cache names no kernel")?.to_string();
    let fresh = cache.join("fresh");
    fs::create_dir_all(&fresh).map_err(|e| format!("{}: {e}", fresh.display()))?;
    let mut get = Command::new("apt-get");
    get.args(["-o", "DPkg::Lock::Timeout=300", "download"]).args(packages).arg(kernel);
    tool::finish({
        get.current_dir(&fresh);
        get
    })?;
    let unpacked = fresh.join("root");
    for entry in fs::read_dir(&fresh).map_err(|e| e.to_string())?.filter_map(Result::ok) {
        if entry.path().extension().is_some_and(|ending| ending == "deb") {
            let words = ["-x".into(), entry.path(), unpacked.clone()];
            tool::run("dpkg-deb", &words)?;
        }
    }
    fs::rename(&unpacked, &root).map_err(|e| format!("{}: {e}", root.display()))?;
    let _ = fs::remove_dir_all(&fresh);
    Ok(root)
}

/// The kernel of unpacked packages.
pub(crate) fn kernel(packages: &Path) -> Result<PathBuf, String> {
    let boot = fs::read_dir(packages.join("boot")).map_err(|e| e.to_string())?;
    let mut files = boot.filter_map(Result::ok).map(|entry| entry.path());
    let is_kernel = |path: &PathBuf| path.to_string_lossy().contains("/vmlinuz-");
    files.find(is_kernel).ok_or_else(|| "no kernel in the package".into())
}

/// Copies modules with all that they need, and writes down in `order` how they can be loaded.
pub(crate) fn modules(packages: &Path, wanted: &[&str], to: &Path) -> Result<(), String> {
    let mut all = BTreeMap::new();
    find(&packages.join("lib/modules"), &mut all).map_err(|e| format!("modules: {e}"))?;
    let mut order = Vec::new();
    for name in wanted {
        take(name, &all, &mut order)?;
    }
    for name in &order {
        let copied = fs::copy(&all[name], to.join(format!("{name}.ko")));
        copied.map_err(|e| format!("{}: {e}", all[name].display()))?;
    }
    let lines: String = order.iter().map(|name| format!("{name}.ko\n")).collect();
    fs::write(to.join("order"), lines).map_err(|e| format!("{}: {e}", to.display()))
}

/// All modules below a folder, by the names that they have when they are loaded.
fn find(folder: &Path, into: &mut BTreeMap<String, PathBuf>) -> std::io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            find(&path, into)?;
        } else if path.extension().is_some_and(|ending| ending == "ko") {
            let name = path.file_stem().unwrap_or_default().to_string_lossy().replace('-', "_");
            into.insert(name, path);
        }
    }
    Ok(())
}

/// A module after those that it needs.
fn take(
    name: &str,
    all: &BTreeMap<String, PathBuf>,
    order: &mut Vec<String>,
) -> Result<(), String> {
    if order.iter().any(|taken| taken == name) {
        return Ok(());
    }
    let path = all.get(name).ok_or_else(|| format!("the kernel has no module {name}"))?;
    let bytes = fs::read(path).map_err(|e| format!("{}: {e}", path.display()))?;
    for needed in needs(&bytes) {
        take(&needed, all, order)?;
    }
    order.push(name.to_owned());
    Ok(())
}

/// What a module says that it needs.
fn needs(module: &[u8]) -> Vec<String> {
    const WORD: &[u8] = b"\0depends=";
    let at = module.windows(WORD.len()).position(|bytes| bytes == WORD);
    let list = at.map(|at| &module[at + WORD.len()..]).unwrap_or_default();
    let list = list.split(|byte| *byte == 0).next().unwrap_or_default();
    let names = String::from_utf8_lossy(list).replace('-', "_");
    names.split(',').filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_module_says_what_it_needs() {
        assert_eq!(
            needs(b"license=GPL\0depends=virtio,net-failover\0x=1\0"),
            ["virtio", "net_failover"]
        );
        assert!(needs(b"a\0depends=\0retpoline=Y\0").is_empty() && needs(b"").is_empty());
    }
}
