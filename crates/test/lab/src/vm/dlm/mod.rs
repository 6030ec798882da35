//! The real `dlm_controld` on corosync of either stack, in two emulated guests:
//! its kernel part is a module that no namespace has.
//!
//! The guests run from memory: busybox, Debian's kernel with its `dlm` module,
//! corosync, `dlm_controld`. They form a ring, join a lock space, and the second
//! is killed. What the packages hold is fetched once, below the lab's cache.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use super::qemu::{self, Machine, has_exited, kernel};
use crate::mix::{self, DAEMONS, Mix};
use crate::{Suite, image, procs, tool};

/// Packages that are unpacked, not installed; the kernel's is found by name.
const PACKAGES: &[&str] = &["dlm-controld", "libdlm3", "libdlmcontrol3"];

/// The package that depends on the present kernel.
const KERNEL: &str = "linux-image-amd64";

const LOADER: &str = "ld-linux-x86-64.so.2";

/// Modules that the guests load.
const MODULES: &[&str] = &["virtio_net", "virtio_pci", "dlm"];

const CONF: &str = "totem {
    version: 2
    cluster_name: lab
    transport: udpu
    token: 5000
}
nodelist {
    node {
        nodeid: 1
        name: n1
        ring0_addr: 10.88.1.1
    }
    node {
        nodeid: 2
        name: n2
        ring0_addr: 10.88.1.2
    }
}
quorum {
    provider: corosync_votequorum
    two_node: 1
}
logging {
    to_stderr: yes
    to_syslog: no
}
";

/// The two guests may take so long, with one processor to emulate both.
const PATIENCE: Duration = Duration::from_secs(400);

/// Runs both guests; says whether all went as it should. A guest with a suite has that suite's
/// programs and libraries, on the same kernel.
pub(crate) fn run(
    mix: &Mix,
    dist: Option<&Path>,
    suites: &BTreeMap<u32, Suite>,
) -> Result<bool, String> {
    qemu::check()?;
    mix::check(mix, 2, mix::MEMBERSHIP, dist)?;
    let cache = image::cache()?.join("dlm");
    let packages = kernel::fetch(&cache, PACKAGES, KERNEL)?;
    remove_of_the_dead(&cache);
    let work = cache.join(format!("{RUN}{}", std::process::id()));
    let outcome = in_folder(&work, &packages, mix, dist, suites);
    fs::remove_dir_all(&work).map_err(|e| format!("{}: {e}", work.display()))?;
    outcome
}

/// Folders of runs, by process.
const RUN: &str = "run-";

/// Removes what runs left that were killed.
fn remove_of_the_dead(cache: &Path) {
    for entry in fs::read_dir(cache).into_iter().flatten().filter_map(Result::ok) {
        let name = entry.file_name().to_string_lossy().into_owned();
        let pid = name.strip_prefix(RUN).and_then(|pid| pid.parse().ok());
        if pid.is_some_and(|pid: procs::Pid| procs::state(pid).is_none()) {
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}

fn in_folder(
    work: &Path,
    packages: &Path,
    mix: &Mix,
    dist: Option<&Path>,
    suites: &BTreeMap<u32, Suite>,
) -> Result<bool, String> {
    for node in [1, 2] {
        let image = suites.get(&node).copied().map(image::of_suite).transpose()?;
        let system = image.as_deref().unwrap_or(Path::new("/"));
        let stack = mix.stack_of(node, "corosync");
        let corosync = mix::source(&DAEMONS[0], stack, system, dist);
        let corosync = corosync.ok_or("no tree of our programs")?;
        println!("n{node}: {} ({stack})", corosync.display());
        pack(
            &work.join(format!("n{node}")),
            packages,
            [system, image.as_deref().unwrap_or(packages)],
            &corosync,
        )?;
    }
    let mut first = Guest::start(work, packages, 1)?;
    let socket = work.join("cable");
    if !procs::wait_until(Duration::from_secs(10), || socket.exists()) {
        return Err(format!("the first guest does not start: {}", first.said()));
    }
    let mut second = Guest::start(work, packages, 2)?;
    let both = procs::wait_until(PATIENCE, || {
        second.has("to be killed") && first.has("the lock space has two members")
            || has_exited(&mut first.child)
            || has_exited(&mut second.child)
    });
    second.kill();
    let whole = procs::wait_until(PATIENCE, || has_exited(&mut first.child));
    first.kill();
    let passed = both && whole && first.has("a ring of one") && first.has("done");
    let passed = passed && !first.has("failed") && !second.has("failed");
    for guest in [&first, &second] {
        let said = guest.said();
        let lines = said.lines().filter(|line| !passed || line.starts_with("LAB "));
        lines.for_each(|line| println!("n{}: {}", guest.node, line.trim_end()));
    }
    Ok(passed)
}

struct Guest {
    node: u32,
    child: Child,
    console: PathBuf,
}

impl Guest {
    fn start(work: &Path, packages: &Path, node: u32) -> Result<Self, String> {
        let console = work.join(format!("console-n{node}"));
        let end = if node == 1 { "on" } else { "off" };
        let cable = format!(
            "stream,id=cable,server={end},addr.type=unix,addr.path={}",
            work.join("cable").display()
        );
        let words = Machine {
            netdev: &cable,
            mac: Some(&format!("52:54:00:00:00:0{node}")),
            console: &console,
            serial_socket: None,
            kernel: &kernel::image(packages)?,
            initramfs: &work.join(format!("n{node}.gz")),
            extra_kernel_option: Some(&format!("node={node}")),
        }
        .command_line();
        // The guest is killed when this process exits, even by a signal.
        let mut qemu = Command::new("setpriv");
        qemu.args(["--pdeathsig", "KILL"]).args(words);
        let child = qemu.stdin(Stdio::null()).stdout(Stdio::null()).spawn();
        Ok(Guest { node, child: child.map_err(|e| format!("qemu: {e}"))?, console })
    }

    fn said(&self) -> String {
        qemu::read_console(&self.console)
    }

    fn has(&self, what: &str) -> bool {
        self.said().lines().any(|line| line.starts_with(&format!("LAB {what}")))
    }

    fn kill(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Drop for Guest {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Makes a guest's memory: the folder, and beside it the archive of it. `roots` are the root
/// directories that have the system and DLM.
fn pack(folder: &Path, packages: &Path, roots: [&Path; 2], corosync: &Path) -> Result<(), String> {
    let failed = |e: std::io::Error| format!("{}: {e}", folder.display());
    let mut skeleton = Command::new("sh");
    skeleton.args(["-c", qemu::INITRAMFS_SCRIPT, "initramfs.sh"]).arg(folder);
    skeleton.args(["tail", "poweroff"]);
    tool::finish(skeleton)?;
    for part in ["modules", "etc/corosync", "var/lib/corosync"] {
        fs::create_dir_all(folder.join(part)).map_err(failed)?;
    }
    let [system, dlm] = roots;
    let mut programs = vec![corosync.to_path_buf()];
    programs
        .extend(["quorumtool", "cpgtool"].map(|t| system.join(format!("usr/sbin/corosync-{t}"))));
    programs.extend(["dlm_controld", "dlm_tool"].map(|t| dlm.join("usr/sbin").join(t)));
    for program in &programs {
        let name = program.file_name().unwrap_or_default();
        fs::copy(program, folder.join("usr/sbin").join(name)).map_err(failed)?;
        libraries(program, roots, folder)?;
    }
    kernel::copy_modules(packages, MODULES, &folder.join("modules"))?;
    fs::write(folder.join("etc/corosync/corosync.conf"), CONF).map_err(failed)?;
    fs::write(folder.join("etc/passwd"), "root:x:0:0:root:/root:/bin/sh\n").map_err(failed)?;
    fs::write(folder.join("etc/group"), "root:x:0:\n").map_err(failed)?;
    fs::write(folder.join("etc/hosts"), "10.88.1.1 n1\n10.88.1.2 n2\n").map_err(failed)?;
    let init = folder.join("init");
    fs::write(&init, qemu::init_script(include_str!("init.sh"))).map_err(failed)?;
    fs::set_permissions(&init, fs::Permissions::from_mode(0o755)).map_err(failed)?;
    let archive = File::create(folder.with_extension("gz")).map_err(failed)?;
    let mut shell = Command::new("sh");
    shell.args(["-c", "find . | cpio --quiet -o -H newc | gzip -1"]).current_dir(folder);
    let done = shell.stdout(archive).status().map_err(failed)?;
    if done.success() { Ok(()) } else { Err(format!("{}: cpio failed", folder.display())) }
}

/// Copies the libraries that a program loads.
fn libraries(program: &Path, roots: [&Path; 2], folder: &Path) -> Result<(), String> {
    let [system, dlm] = roots.map(|root| root.join("usr/lib/x86_64-linux-gnu"));
    let mut ldd = Command::new(system.join(LOADER));
    ldd.args(["--library-path", &format!("{}:{}", system.display(), dlm.display()), "--list"]);
    ldd.arg(program);
    let said = tool::finish(ldd)?;
    let paths: BTreeSet<&str> = said
        .split_whitespace()
        .filter(|word| word.starts_with('/') && !word.starts_with("/lib64/"))
        .collect();
    for path in paths {
        let path = Path::new(path);
        let name = path.file_name().unwrap_or_default();
        // The loader has a place of its own; all others are searched by name.
        let place = if name == LOADER { "lib64" } else { "lib/x86_64-linux-gnu" };
        let to = folder.join(place).join(name);
        fs::copy(path, &to).map_err(|e| format!("{}: {e}", path.display()))?;
    }
    Ok(())
}
