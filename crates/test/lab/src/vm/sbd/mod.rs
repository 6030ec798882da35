//! Debian's `sbd` without disks on a real watchdog: one of three nodes is an emulated guest, as
//! the module `softdog` needs a kernel of its own.
//!
//! The guest loses the others, and then its `pacemakerd`: each time its watchdog must reset it.
//! Then it is fenced by hand, and ends itself. The others must call it fenced after its end and
//! not before, and only then start its service.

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
/// The package that depends on the present kernel: the smallest that has the module.
const KERNEL: &str = "linux-image-cloud-amd64";
const MODULES: &[&str] = &["virtio_net", "virtio_pci", "softdog"];

/// The node that is a guest.
const GUEST: u32 = 3;

/// What the units would find. Emulation is slow: a watchdog of 5 s, as is usual, would bite a
/// guest that only waits for a processor.
const SETTINGS: &str = "SBD_PACEMAKER=yes
SBD_STARTMODE=always
SBD_DELAY_START=no
SBD_WATCHDOG_DEV=/dev/null
SBD_WATCHDOG_TIMEOUT=15
SBD_SYNC_RESOURCE_STARTUP=yes
SBD_MOVE_TO_ROOT_CGROUP=no
";
/// `stonith-watchdog-timeout`.
const WAIT: &str = "35s";

/// A service that prefers the guest.
const SERVICE: &str = "<primitive id=\"service\" class=\"lsb\" type=\"alive\"><operations>\
    <op id=\"service-monitor\" name=\"monitor\" interval=\"10s\"/></operations></primitive>";
const PLACE: &str = "<rsc_location id=\"place\" rsc=\"service\" node=\"n3\" score=\"100\"/>";

/// A guest may take so long to boot and to join, with little of a processor.
const BOOT: Duration = Duration::from_secs(400);
/// Its shell may take so long for a line.
const ANSWER: Duration = Duration::from_secs(60);
/// How often it may try.
const TRIES: usize = 4;
/// From the loss to the reset: the loss is noticed, sbd gives up, the watchdog bites.
const RESET: Duration = Duration::from_secs(180);
/// From the reset to the claim, and from there to the service.
const CLAIM: Duration = Duration::from_secs(120);

/// Runs all; says whether it went as it should.
pub(crate) fn run(program: &Path, mix: &mix::Mix, dist: Option<&Path>) -> Result<bool, String> {
    requirements::check(Kind::Light)?;
    qemu::check()?;
    mix::check(mix, 3, mix::DAEMONS, dist)?;
    let packages = kernel::fetch(&image::cache()?.join("sbd"), PACKAGES, KERNEL)?;
    let mut spec = Spec::new(3);
    (spec.mix, spec.dist) = (mix.clone(), dist.map(Path::to_path_buf));
    spec.cib.fencing = false;
    spec.cib.properties =
        [("stonith-enabled", "true"), ("stonith-watchdog-timeout", WAIT)].map(own).to_vec();
    spec.corosync = [("totem.token", "5000")].map(own).to_vec();
    let _machine = MachineLock::acquire()?;
    let cluster = Cluster::begin(Lab::start(program, None, spec)?, &packages)?;
    let mut passed = true;
    for loss in [Loss::Network, Loss::Pacemakerd, Loss::Nothing] {
        match cluster.lose(loss) {
            Ok(told) => println!("{loss:?}: {told}"),
            Err(why) => {
                println!("{loss:?}: FAILED: {why}\n{}", cluster.last_words());
                passed = false;
                break;
            }
        }
    }
    Ok(passed)
}

fn own((name, value): (&str, &str)) -> (String, String) {
    (name.to_owned(), value.to_owned())
}

/// What the guest loses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Loss {
    /// The others, and with them the quorum.
    Network,
    /// The parent of its daemons, by SIGKILL.
    Pacemakerd,
    /// Nothing; somebody has it restarted.
    Nothing,
}

struct Cluster {
    lab: Lab,
    share: PathBuf,
}

impl Cluster {
    /// Two nodes run; the third is ready to be a guest.
    fn begin(lab: Lab, packages: &Path) -> Result<Self, String> {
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
        let cluster = Cluster { lab, share };
        cluster.lab.run_in(GUEST, &["sh", &script("pack.sh")])?;
        for node in [1, 2] {
            cluster.lab.run_in(node, &["sh", &script("node.sh")])?;
        }
        let create = |section: &str, text: &str| {
            let words = ["cibadmin", "-C", "-o", section, "--xml-text", text];
            let mut said = Err(String::new());
            // The CIB can be written when there is a DC.
            until(Duration::from_secs(60), || {
                said = cluster.lab.run_in(1, &words);
                said.is_ok()
            });
            said
        };
        create("resources", SERVICE)?;
        create("constraints", PLACE)?;
        Ok(cluster)
    }

    /// The guest boots, joins, has the service, and loses something.
    fn lose(&self, loss: Loss) -> Result<String, String> {
        let mut guest = self.join()?;
        let fenced = self.fenced();
        let begun = Instant::now();
        match loss {
            Loss::Network => self.lab.order(&["cut", "1,2", "3"]).map(drop)?,
            Loss::Pacemakerd => self.say("kill -9 $(pidof pacemakerd)")?,
            Loss::Nothing => {
                let fence = "stonith_admin --reboot n3 > /dev/null 2>&1 &";
                self.lab.run_in(1, &["sh", "-c", fence]).map(drop)?;
            }
        }
        let reset = until(RESET, || {
            has_exited(&mut guest) || self.fenced() > fenced || self.runs_on(&[1, 2])
        });
        let reset_s = begun.elapsed().as_secs_f32();
        if !has_exited(&mut guest) {
            return Err(match reset {
                true => "the others call it fenced, or start its service, and it runs".into(),
                false => format!("no watchdog has reset it for {RESET:?}"),
            });
        }
        let by_watchdog = self.console().contains("softdog: Initiating system reboot");
        if !by_watchdog && loss != Loss::Nothing {
            return Err("it has ended, and not by its watchdog".into());
        }
        if !until(CLAIM, || self.fenced() > fenced) {
            return Err("the others do not call it fenced".into());
        }
        let claim_s = begun.elapsed().as_secs_f32();
        if !until(CLAIM, || self.runs_on(&[1, 2])) {
            return Err("its service does not start elsewhere".into());
        }
        let service_s = begun.elapsed().as_secs_f32();
        self.lab.order(&["heal"])?;
        Ok(format!(
            "it ended after {reset_s:.1} s, was called fenced after {claim_s:.1} s, its \
             service runs elsewhere after {service_s:.1} s"
        ))
    }

    /// The guest boots, joins and has the service. An emulated one that gets too little of the
    /// processor may be reset before that.
    fn join(&self) -> Result<Child, String> {
        for _ in 0..TRIES {
            let mut guest = self.boot()?;
            if !until(BOOT, || has_exited(&mut guest) || self.runs_on(&[GUEST])) {
                return Err("the guest does not join, or has no service".into());
            }
            if !has_exited(&mut guest) {
                return Ok(guest);
            }
        }
        Err("the guest ends before anything is done to it: this machine is too busy".into())
    }

    /// It ends with the lab, however that ends.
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

    /// Has the guest's shell do something, and waits until it has: what its serial line has not
    /// taken when we hang up is lost.
    fn say(&self, line: &str) -> Result<(), String> {
        let said = UnixStream::connect(self.share.join("shell")).and_then(|mut shell| {
            shell.set_read_timeout(Some(ANSWER))?;
            // The line comes back as it was typed, too.
            shell.write_all(format!("{line}; echo done$((40 + 2))\n").as_bytes())?;
            let (mut heard, mut byte) = (Vec::new(), [0]);
            while !heard.ends_with(b"done42") {
                shell.read_exact(&mut byte)?;
                heard.extend(byte);
            }
            Ok(())
        });
        said.map_err(|e| format!("the guest's shell: {e}"))
    }

    /// How often the third node has been fenced. Only with --verbose each time has a line.
    fn fenced(&self) -> usize {
        let words = ["stonith_admin", "--history", "n3", "--verbose"];
        let said = self.lab.run_in(1, &words).unwrap_or_default();
        said.lines().filter(|line| line.contains(" of n3 successful")).count()
    }

    /// Whether the service runs on one of these.
    fn runs_on(&self, nodes: &[u32]) -> bool {
        let said = self.lab.run_in(1, &["crm_mon", "-1"]).unwrap_or_default();
        let started = said.lines().find(|line| line.contains("(lsb:alive)"));
        started.is_some_and(|line| {
            nodes.iter().any(|node| line.trim_end().ends_with(&format!("Started n{node}")))
        })
    }

    fn console(&self) -> String {
        qemu::read_console(&self.share.join("console"))
    }

    /// What helps to see why.
    fn last_words(&self) -> String {
        let console = self.console();
        let lines: Vec<&str> = console.lines().collect();
        let tail = lines[lines.len().saturating_sub(40)..].join("\n");
        let qemu = fs::read_to_string(self.share.join("qemu.log")).unwrap_or_default();
        let seen = self.lab.run_in(1, &["crm_mon", "-1"]).unwrap_or_else(|why| why);
        format!("{qemu}the guest's console:\n{tail}\nas n1 sees it:\n{seen}")
    }
}

/// Looks now and then: the guest needs the processor more.
fn until(at_most: Duration, mut done: impl FnMut() -> bool) -> bool {
    procs::wait_until(at_most, || {
        thread::sleep(Duration::from_millis(300));
        done()
    })
}

fn script(name: &str) -> String {
    format!("{NODE_SHARE}/sbd/{name}")
}
