//! Downloads Debian's kernel and other packages for guests, and selects kernel modules.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::tool;

/// Unpacks `packages` and the kernel that the metapackage `kernel` depends on into one directory
/// below `cache`, and returns it. Only the first call downloads them.
pub(crate) fn fetch(cache: &Path, packages: &[&str], kernel: &str) -> Result<PathBuf, String> {
    let root = cache.join("packages");
    if root.is_dir() {
        return Ok(root);
    }
    let output = tool::run("apt-cache", &["depends", kernel])?;
    let kernel = output.lines().find_map(|line| line.trim().strip_prefix("Depends: "));
    let kernel = kernel.ok_or("apt-cache names no kernel")?.to_string();
    let fresh = cache.join("fresh");
    fs::create_dir_all(&fresh).map_err(|e| format!("{}: {e}", fresh.display()))?;
    let mut get = Command::new("apt-get");
    get.args(["-o", "DPkg::Lock::Timeout=300", "download"]).args(packages).arg(kernel);
    tool::run_command({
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

/// The kernel image among the unpacked packages.
pub(crate) fn image(packages: &Path) -> Result<PathBuf, String> {
    let boot = fs::read_dir(packages.join("boot")).map_err(|e| e.to_string())?;
    let mut files = boot.filter_map(Result::ok).map(|entry| entry.path());
    let is_kernel = |path: &PathBuf| path.to_string_lossy().contains("/vmlinuz-");
    files.find(is_kernel).ok_or_else(|| "no kernel in the package".into())
}

/// Copies modules and their dependencies, and lists them in load order in the file `order`.
pub(crate) fn copy_modules(packages: &Path, wanted: &[&str], to: &Path) -> Result<(), String> {
    let mut all = BTreeMap::new();
    find_modules(&packages.join("lib/modules"), &mut all).map_err(|e| format!("modules: {e}"))?;
    let mut order = Vec::new();
    for name in wanted {
        add_in_load_order(name, &all, &mut order)?;
    }
    for name in &order {
        let copied = fs::copy(&all[name], to.join(format!("{name}.ko")));
        copied.map_err(|e| format!("{}: {e}", all[name].display()))?;
    }
    let lines: String = order.iter().map(|name| format!("{name}.ko\n")).collect();
    fs::write(to.join("order"), lines).map_err(|e| format!("{}: {e}", to.display()))
}

/// Collects all modules below a directory, by the name that they have when loaded.
fn find_modules(directory: &Path, into: &mut BTreeMap<String, PathBuf>) -> std::io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() {
            find_modules(&path, into)?;
        } else if path.extension().is_some_and(|ending| ending == "ko") {
            let name = path.file_stem().unwrap_or_default().to_string_lossy().replace('-', "_");
            into.insert(name, path);
        }
    }
    Ok(())
}

/// Appends a module to `order`, after its dependencies.
fn add_in_load_order(
    name: &str,
    all: &BTreeMap<String, PathBuf>,
    order: &mut Vec<String>,
) -> Result<(), String> {
    if order.iter().any(|taken| taken == name) {
        return Ok(());
    }
    let path = all.get(name).ok_or_else(|| format!("the kernel has no module {name}"))?;
    let bytes = fs::read(path).map_err(|e| format!("{}: {e}", path.display()))?;
    for needed in dependencies(&bytes) {
        add_in_load_order(&needed, all, order)?;
    }
    order.push(name.to_owned());
    Ok(())
}

/// The dependencies in a module's `.modinfo` section.
fn dependencies(module: &[u8]) -> Vec<String> {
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
    fn module_dependencies_are_parsed() {
        assert_eq!(
            dependencies(b"license=GPL\0depends=virtio,net-failover\0x=1\0"),
            ["virtio", "net_failover"]
        );
        assert!(
            dependencies(b"a\0depends=\0retpoline=Y\0").is_empty() && dependencies(b"").is_empty()
        );
    }
}
