//! `lab dlm` tests the real `dlm_controld` on the corosync of either stack. It uses two emulated
//! guests, because DLM's kernel module cannot be separated by namespaces.
//!
//! The guests run from an initramfs with busybox, Debian's `dlm` module, corosync and
//! `dlm_controld`. They form a ring and join a lockspace, and then the second is killed. The
//! packages are downloaded once into the lab's cache.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use super::qemu::{self, Machine, has_exited, kernel};
use crate::mix::{self, DAEMONS, Mix};
use crate::{Suite, image, procs, tool};

/// Packages that are unpacked without being installed, in addition to the kernel.
const PACKAGES: &[&str] = &["dlm-controld", "libdlm3", "libdlmcontrol3"];

/// The metapackage that depends on the current kernel.
const KERNEL: &str = "linux-image-amd64";

const LOADER: &str = "ld-linux-x86-64.so.2";

/// Modules that the guests load.
const MODULES: &[&str] = &["virtio_net", "virtio_pci", "dlm"];

const COROSYNC_CONF: &str = "totem {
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

/// The timeout of each phase. It allows for one CPU emulating both guests.
const PHASE_TIMEOUT: Duration = Duration::from_secs(400);

/// Runs the test and returns whether it passed. A guest with a suite uses that suite's programs and
/// libraries, on the same kernel.
pub(crate) fn run(
    mix: &Mix,
    dist: Option<&Path>,
    suites: &BTreeMap<u32, Suite>,
) -> Result<bool, String> {
    qemu::check()?;
    mix::check(mix, 2, mix::COROSYNC_ONLY, dist)?;
    let cache = image::cache()?.join("dlm");
    let packages = kernel::fetch(&cache, PACKAGES, KERNEL)?;
    remove_stale_runs(&cache);
    let work = cache.join(format!("{RUN_DIR_PREFIX}{}", std::process::id()));
    let outcome = run_guests(&work, &packages, mix, dist, suites);
    fs::remove_dir_all(&work).map_err(|e| format!("{}: {e}", work.display()))?;
    outcome
}

/// A run's working directory is named with this prefix and its PID.
const RUN_DIR_PREFIX: &str = "run-";

/// Removes the working directories of runs that were killed.
fn remove_stale_runs(cache: &Path) {
    for entry in fs::read_dir(cache).into_iter().flatten().filter_map(Result::ok) {
        let name = entry.file_name().to_string_lossy().into_owned();
        let pid = name.strip_prefix(RUN_DIR_PREFIX).and_then(|pid| pid.parse().ok());
        if pid.is_some_and(|pid: procs::Pid| procs::state(pid).is_none()) {
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}

fn run_guests(
    work: &Path,
    packages: &Path,
    mix: &Mix,
    dist: Option<&Path>,
    suites: &BTreeMap<u32, Suite>,
) -> Result<bool, String> {
    for node in [1, 2] {
        let image = suites.get(&node).copied().map(image::ensure_suite_built).transpose()?;
        let system = image.as_deref().unwrap_or(Path::new("/"));
        let stack = mix.stack_of(node, "corosync");
        let corosync = mix::source(&DAEMONS[0], stack, system, dist);
        let corosync = corosync.ok_or("no tree of our programs")?;
        println!("n{node}: {} ({stack})", corosync.display());
        build_initramfs(
            &work.join(format!("n{node}")),
            packages,
            [system, image.as_deref().unwrap_or(packages)],
            &corosync,
        )?;
    }
    let mut first = Guest::start(work, packages, 1)?;
    let socket = work.join("cable");
    if !procs::wait_until(Duration::from_secs(10), || socket.exists()) {
        return Err(format!("the first guest does not start: {}", first.output()));
    }
    let mut second = Guest::start(work, packages, 2)?;
    let joined = procs::wait_until(PHASE_TIMEOUT, || {
        second.has_reported("to be killed") && first.has_reported("the lock space has two members")
            || has_exited(&mut first.child)
            || has_exited(&mut second.child)
    });
    second.kill();
    let finished = procs::wait_until(PHASE_TIMEOUT, || has_exited(&mut first.child));
    first.kill();
    let passed =
        joined && finished && first.has_reported("a ring of one") && first.has_reported("done");
    let passed = passed && !first.has_reported("failed") && !second.has_reported("failed");
    for guest in [&first, &second] {
        let output = guest.output();
        let lines = output.lines().filter(|line| !passed || line.starts_with("LAB "));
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

    fn output(&self) -> String {
        qemu::read_console(&self.console)
    }

    fn has_reported(&self, milestone: &str) -> bool {
        self.output().lines().any(|line| line.starts_with(&format!("LAB {milestone}")))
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

/// Builds a guest's initramfs in `directory`, and writes the archive next to it. `roots` are the
/// root directories that provide the system and DLM.
fn build_initramfs(
    directory: &Path,
    packages: &Path,
    roots: [&Path; 2],
    corosync: &Path,
) -> Result<(), String> {
    let failed = |e: std::io::Error| format!("{}: {e}", directory.display());
    let mut skeleton = Command::new("sh");
    skeleton.args(["-c", qemu::INITRAMFS_SCRIPT, "initramfs.sh"]).arg(directory);
    skeleton.args(["tail", "poweroff"]);
    tool::run_command(skeleton)?;
    for part in ["modules", "etc/corosync", "var/lib/corosync"] {
        fs::create_dir_all(directory.join(part)).map_err(failed)?;
    }
    let [system, dlm] = roots;
    let mut programs = vec![corosync.to_path_buf()];
    programs
        .extend(["quorumtool", "cpgtool"].map(|t| system.join(format!("usr/sbin/corosync-{t}"))));
    programs.extend(["dlm_controld", "dlm_tool"].map(|t| dlm.join("usr/sbin").join(t)));
    for program in &programs {
        let name = program.file_name().unwrap_or_default();
        fs::copy(program, directory.join("usr/sbin").join(name)).map_err(failed)?;
        copy_libraries(program, roots, directory)?;
    }
    kernel::copy_modules(packages, MODULES, &directory.join("modules"))?;
    fs::write(directory.join("etc/corosync/corosync.conf"), COROSYNC_CONF).map_err(failed)?;
    fs::write(directory.join("etc/passwd"), "root:x:0:0:root:/root:/bin/sh\n").map_err(failed)?;
    fs::write(directory.join("etc/group"), "root:x:0:\n").map_err(failed)?;
    fs::write(directory.join("etc/hosts"), "10.88.1.1 n1\n10.88.1.2 n2\n").map_err(failed)?;
    let init = directory.join("init");
    fs::write(&init, qemu::init_script(include_str!("init.sh"))).map_err(failed)?;
    fs::set_permissions(&init, fs::Permissions::from_mode(0o755)).map_err(failed)?;
    let archive = File::create(directory.with_extension("gz")).map_err(failed)?;
    let mut shell = Command::new("sh");
    shell.args(["-c", "find . | cpio --quiet -o -H newc | gzip -1"]).current_dir(directory);
    let done = shell.stdout(archive).status().map_err(failed)?;
    if done.success() { Ok(()) } else { Err(format!("{}: cpio failed", directory.display())) }
}

/// Copies the libraries that a program loads.
fn copy_libraries(program: &Path, roots: [&Path; 2], directory: &Path) -> Result<(), String> {
    let [system, dlm] = roots.map(|root| root.join("usr/lib/x86_64-linux-gnu"));
    let mut ldd = Command::new(system.join(LOADER));
    ldd.args(["--library-path", &format!("{}:{}", system.display(), dlm.display()), "--list"]);
    ldd.arg(program);
    let output = tool::run_command(ldd)?;
    let paths: BTreeSet<&str> = output
        .split_whitespace()
        .filter(|word| word.starts_with('/') && !word.starts_with("/lib64/"))
        .collect();
    for path in paths {
        let path = Path::new(path);
        let name = path.file_name().unwrap_or_default();
        // The dynamic loader has a fixed path. It finds the other libraries by name.
        let lib_dir = if name == LOADER { "lib64" } else { "lib/x86_64-linux-gnu" };
        let to = directory.join(lib_dir).join(name);
        fs::copy(path, &to).map_err(|e| format!("{}: {e}", path.display()))?;
    }
    Ok(())
}
