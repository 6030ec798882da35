//! `lab sbd` tests Debian's diskless `sbd` with a real watchdog. One of the three nodes is an
//! emulated guest, because the `softdog` module needs its own kernel.
//!
//! The guest first loses the network and then its `pacemakerd`, and its watchdog must reset it each
//! time. It is then fenced manually, and must reset itself. The other nodes must report it as
//! fenced only after the reset, and only then start its service.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use super::qemu::{self, Machine, has_exited, kernel};
use crate::client::Lab;
use crate::layout::MachineLock;
use crate::spec::{Kind, Spec};
use crate::{NODE_SHARE, image, mix, procs, requirements};

/// Packages that are unpacked, not installed.
const PACKAGES: &[&str] = &["sbd", "libaio1"];
/// The smallest kernel metapackage that includes `softdog`.
const KERNEL: &str = "linux-image-cloud-amd64";
const MODULES: &[&str] = &["virtio_net", "virtio_pci", "softdog"];

/// The node that is a guest.
const GUEST: u32 = 3;

/// sbd's environment, which its units would normally read. The usual watchdog timeout of 5 s would
/// reset an emulated guest that is only waiting for CPU time.
const SETTINGS: &str = "SBD_PACEMAKER=yes
SBD_STARTMODE=always
SBD_DELAY_START=no
SBD_WATCHDOG_DEV=/dev/null
SBD_WATCHDOG_TIMEOUT=15
SBD_SYNC_RESOURCE_STARTUP=yes
SBD_MOVE_TO_ROOT_CGROUP=no
";
/// `stonith-watchdog-timeout`.
const STONITH_WATCHDOG_TIMEOUT: &str = "35s";

/// A service that prefers the guest.
const SERVICE: &str = "<primitive id=\"service\" class=\"lsb\" type=\"alive\"><operations>\
    <op id=\"service-monitor\" name=\"monitor\" interval=\"10s\"/></operations></primitive>";
const LOCATION_CONSTRAINT: &str =
    "<rsc_location id=\"place\" rsc=\"service\" node=\"n3\" score=\"100\"/>";

/// How long the guest may take to boot and join on a busy machine.
const BOOT_TIMEOUT: Duration = Duration::from_secs(400);
/// How long the guest's shell may take to run a command.
const SHELL_TIMEOUT: Duration = Duration::from_secs(60);
/// The limit from the fault to the reset, which covers detection, sbd's timeout and the watchdog.
const RESET_TIMEOUT: Duration = Duration::from_secs(180);
/// The limit from the reset until fencing is reported, and again until the service has moved.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(120);

/// Runs all three cases, and returns whether they passed.
pub(crate) fn run(program: &Path, mix: &mix::Mix, dist: Option<&Path>) -> Result<bool, String> {
    requirements::check(Kind::Light)?;
    qemu::check()?;
    mix::check(mix, 3, mix::DAEMONS, dist)?;
    let packages = kernel::fetch(&image::cache()?.join("sbd"), PACKAGES, KERNEL)?;
    let mut spec = Spec::new(3);
    (spec.mix, spec.dist) = (mix.clone(), dist.map(Path::to_path_buf));
    spec.cib.fencing = false;
    spec.cib.properties =
        [("stonith-enabled", "true"), ("stonith-watchdog-timeout", STONITH_WATCHDOG_TIMEOUT)]
            .map(owned_pair)
            .to_vec();
    spec.corosync = [("totem.token", "5000")].map(owned_pair).to_vec();
    let _machine = MachineLock::acquire()?;
    let cluster = SbdCluster::start(Lab::start(program, None, spec)?, &packages)?;
    let mut passed = true;
    for loss in [Loss::Network, Loss::Pacemakerd, Loss::Nothing] {
        match cluster.test_loss(loss) {
            Ok(summary) => println!("{loss:?}: {summary}"),
            Err(why) => {
                println!("{loss:?}: FAILED: {why}\n{}", cluster.diagnostics());
                passed = false;
                break;
            }
        }
    }
    Ok(passed)
}

fn owned_pair((name, value): (&str, &str)) -> (String, String) {
    (name.to_owned(), value.to_owned())
}

/// What the guest loses. The variant names are printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Loss {
    /// The connection to the other nodes, and therefore quorum.
    Network,
    /// `pacemakerd`, by SIGKILL.
    Pacemakerd,
    /// Nothing. An administrator requests a reboot with stonith_admin.
    Nothing,
}

struct SbdCluster {
    lab: Lab,
    share: PathBuf,
}

impl SbdCluster {
    /// Starts the cluster on two nodes, and prepares the third to run the guest.
    fn start(lab: Lab, packages: &Path) -> Result<Self, String> {
        let share = lab.dir().share().join("sbd");
        let failed = |e: std::io::Error| format!("{}: {e}", share.display());
        for part in ["bin", "lib", "modules"] {
            fs::create_dir_all(share.join(part)).map_err(failed)?;
        }
        for (name, text) in [
            ("node.sh", include_str!("node.sh")),
            ("pack.sh", include_str!("pack.sh")),
            ("initramfs.sh", qemu::INITRAMFS_SCRIPT),
            ("init.sh", &qemu::init_script(include_str!("init.sh"))),
            ("alive.sh", include_str!("alive.sh")),
            ("settings", SETTINGS),
        ] {
            fs::write(share.join(name), text).map_err(failed)?;
        }
        fs::copy(packages.join("usr/sbin/sbd"), share.join("bin/sbd")).map_err(failed)?;
        let libraries = packages.join("usr/lib/x86_64-linux-gnu");
        fs::copy(libraries.join("libaio.so.1"), share.join("lib/libaio.so.1")).map_err(failed)?;
        fs::copy(kernel::image(packages)?, share.join("kernel")).map_err(failed)?;
        kernel::copy_modules(packages, MODULES, &share.join("modules"))?;
        let cluster = SbdCluster { lab, share };
        cluster.lab.run_in(GUEST, &["sh", &script("pack.sh")])?;
        for node in [1, 2] {
            cluster.lab.run_in(node, &["sh", &script("node.sh")])?;
        }
        let create = |section: &str, text: &str| {
            let words = ["cibadmin", "-C", "-o", section, "--xml-text", text];
            let mut output = Err(String::new());
            // Retry, because the CIB is writable only once there is a DC.
            poll_until(Duration::from_secs(60), || {
                output = cluster.lab.run_in(1, &words);
                output.is_ok()
            });
            output
        };
        create("resources", SERVICE)?;
        create("constraints", LOCATION_CONSTRAINT)?;
        cluster.await_startup_fencing()?;
        Ok(cluster)
    }

    /// Waits until the guest, which has not booted yet, counts as fenced. Systole does not rely on
    /// the watchdog of a node that it has never seen, so an administrator must confirm that.
    fn await_startup_fencing(&self) -> Result<(), String> {
        if !poll_until(BOOT_TIMEOUT, || self.fence_count() + self.history_count("failed") > 0) {
            return Err("the other nodes do not try to fence the absent guest".into());
        }
        if self.fence_count() == 0 {
            self.lab.run_in(1, &["stonith_admin", "--confirm", "n3"])?;
        }
        Ok(())
    }

    /// Boots the guest, injects the fault and checks the recovery. Returns a summary of the
    /// timings.
    fn test_loss(&self, loss: Loss) -> Result<String, String> {
        let mut guest = self.join()?;
        let fence_count = self.fence_count();
        let started = Instant::now();
        match loss {
            Loss::Network => self.lab.request(&["cut", "1,2", "3"]).map(drop)?,
            Loss::Pacemakerd => self.run_in_guest("kill -9 $(pidof pacemakerd)")?,
            Loss::Nothing => {
                let fence = "stonith_admin --reboot n3 > /dev/null 2>&1 &";
                self.lab.run_in(1, &["sh", "-c", fence]).map(drop)?;
            }
        }
        let reset = poll_until(RESET_TIMEOUT, || {
            has_exited(&mut guest) || self.fence_count() > fence_count || self.runs_on(&[1, 2])
        });
        let reset_s = started.elapsed().as_secs_f32();
        if !has_exited(&mut guest) {
            return Err(match reset {
                true => "the others call it fenced, or start its service, and it runs".into(),
                false => format!("no watchdog has reset it for {RESET_TIMEOUT:?}"),
            });
        }
        let by_watchdog = self.console().contains("softdog: Initiating system reboot");
        if !by_watchdog && loss != Loss::Nothing {
            return Err("it has ended, and not by its watchdog".into());
        }
        if !poll_until(RECOVERY_TIMEOUT, || self.fence_count() > fence_count) {
            return Err("the others do not call it fenced".into());
        }
        let fenced_s = started.elapsed().as_secs_f32();
        if !poll_until(RECOVERY_TIMEOUT, || self.runs_on(&[1, 2])) {
            return Err("its service does not start elsewhere".into());
        }
        let service_s = started.elapsed().as_secs_f32();
        self.lab.request(&["heal"])?;
        Ok(format!(
            "it ended after {reset_s:.1} s, was called fenced after {fenced_s:.1} s, its \
             service runs elsewhere after {service_s:.1} s"
        ))
    }

    /// Boots the guest, and waits until it runs the service.
    fn join(&self) -> Result<Child, String> {
        // A guest that joined while its fencing is pending would be reset by it.
        if !poll_until(BOOT_TIMEOUT, || self.fence_count() > 0 && self.runs_on(&[1, 2])) {
            return Err("the other nodes do not fence the absent guest and run the service".into());
        }
        let mut guest = self.boot()?;
        if !poll_until(BOOT_TIMEOUT, || has_exited(&mut guest) || self.runs_on(&[GUEST])) {
            return Err("the guest does not join, or has no service".into());
        }
        if has_exited(&mut guest) {
            return Err("the guest exited before the fault was injected".into());
        }
        Ok(guest)
    }

    /// Starts qemu inside the node, so that it is killed with the lab.
    fn boot(&self) -> Result<Child, String> {
        let _ = fs::remove_file(self.share.join("shell"));
        let in_node = |name: &str| Path::new(NODE_SHARE).join("sbd").join(name);
        let words = Machine {
            netdev: "tap,id=cable,ifname=guest,script=no,downscript=no",
            mac: None,
            console: &in_node("console"),
            serial_socket: Some(&in_node("shell")),
            kernel: &in_node("kernel"),
            initramfs: &in_node("memory"),
            extra_kernel_option: None,
        }
        .command_line();
        let log = File::create(self.share.join("qemu.log")).map_err(|e| e.to_string())?;
        let mut qemu = self.lab.command_in(GUEST, &words)?;
        qemu.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
        qemu.spawn().map_err(|e| format!("qemu: {e}"))
    }

    /// Runs a command in the guest's shell and waits for it. Disconnecting earlier would lose input
    /// that the serial port has not read yet.
    fn run_in_guest(&self, line: &str) -> Result<(), String> {
        let output = UnixStream::connect(self.share.join("shell")).and_then(|mut shell| {
            shell.set_read_timeout(Some(SHELL_TIMEOUT))?;
            // The terminal echoes the input, so the marker must not appear in it literally.
            shell.write_all(format!("{line}; echo done$((40 + 2))\n").as_bytes())?;
            let (mut received, mut byte) = (Vec::new(), [0]);
            while !received.ends_with(b"done42") {
                shell.read_exact(&mut byte)?;
                received.extend(byte);
            }
            Ok(())
        });
        output.map_err(|e| format!("the guest's shell: {e}"))
    }

    /// How often the guest has been fenced.
    fn fence_count(&self) -> usize {
        self.history_count("successful")
    }

    /// How many fencings of the guest had this result. The history lists each only with --verbose.
    fn history_count(&self, result: &str) -> usize {
        let words = ["stonith_admin", "--history", "n3", "--verbose"];
        let output = self.lab.run_in(1, &words).unwrap_or_default();
        output.lines().filter(|line| line.contains(&format!(" of n3 {result}"))).count()
    }

    /// Whether the service runs on one of these nodes.
    fn runs_on(&self, nodes: &[u32]) -> bool {
        let output = self.lab.run_in(1, &["crm_mon", "-1"]).unwrap_or_default();
        let started = output.lines().find(|line| line.contains("(lsb:alive)"));
        started.is_some_and(|line| {
            nodes.iter().any(|node| line.trim_end().ends_with(&format!("Started n{node}")))
        })
    }

    fn console(&self) -> String {
        qemu::read_console(&self.share.join("console"))
    }

    /// The output of qemu, the guest's console and crm_mon, for a failure report.
    fn diagnostics(&self) -> String {
        let console = self.console();
        let lines: Vec<&str> = console.lines().collect();
        let tail = lines[lines.len().saturating_sub(40)..].join("\n");
        let qemu = fs::read_to_string(self.share.join("qemu.log")).unwrap_or_default();
        let status = self.lab.run_in(1, &["crm_mon", "-1"]).unwrap_or_else(|why| why);
        format!("{qemu}the guest's console:\n{tail}\nas n1 sees it:\n{status}")
    }
}

/// Waits with a long poll interval, to leave CPU time for the guest.
fn poll_until(timeout: Duration, mut done: impl FnMut() -> bool) -> bool {
    procs::wait_until(timeout, || {
        thread::sleep(Duration::from_millis(300));
        done()
    })
}

fn script(name: &str) -> String {
    format!("{NODE_SHARE}/sbd/{name}")
}
