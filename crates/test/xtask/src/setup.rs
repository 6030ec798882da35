//! `cargo xtask setup`: installs what the tests, the lab and the demo need on a fresh Debian
//! system.
//!
//! Packages come from apt, and their services are not started. cargo-deny and cargo-nextest come
//! from crates.io, and ESLint and TypeScript from npm. Anything that is already installed is left
//! alone, so a second run does nothing.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use crate::run::{Failure, capture, find_program, run as run_program};
use crate::workspace::Workspace;
use Purpose::{Demo, Guests, LongTests, ReferenceDemo, Tests};

/// What packages are installed for. Each purpose includes the ones before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Purpose {
    Demo,
    ReferenceDemo,
    Tests,
    LongTests,
    /// `lab sbd` and `lab dlm`, which run qemu on the host.
    Guests,
}

/// The Debian packages, each with the first purpose that needs it and the reason.
const PACKAGES: &[(&str, Purpose, &str)] = &[
    ("apache2", LongTests, "interop: agent apache"),
    ("binutils", Demo, "dist: strip"),
    ("bridge-utils", Tests, "lab: inspecting bridges"),
    ("busybox-static", Guests, "lab: the initramfs of the sbd and DLM guests"),
    ("chromium-driver", LongTests, "lab: a browser for the status page"),
    ("containernetworking-plugins", LongTests, "lab: the network of podman bundles"),
    ("corosync", ReferenceDemo, "lab: upstream's membership daemon"),
    ("cpio", LongTests, "lab: the initramfs of guests"),
    ("createrepo-c", LongTests, "lab: repositories for dnf"),
    ("crmsh", Tests, "lab: the crm shell"),
    ("crun", LongTests, "lab: the runtime of podman bundles"),
    ("curl", Tests, "lab: a client of the web server"),
    ("debhelper", Tests, "lab: builds the Debian packages"),
    ("debootstrap", LongTests, "lab: the image of full nodes"),
    ("dnf", LongTests, "lab: installs the RPM packages"),
    ("e2fsprogs", LongTests, "interop: agent Filesystem"),
    ("fence-agents", Tests, "lab: fencing library and agents"),
    ("galera-4", LongTests, "lab: agent galera"),
    ("gcc", Demo, "interop: C peers for libqb; linking"),
    ("gcc-aarch64-linux-gnu", LongTests, "lab: builds the packages for Arm"),
    ("gnupg", LongTests, "lab: signs the repositories"),
    ("gnutls-bin", Tests, "interop: TLS peers for Pacemaker Remote"),
    ("groff-base", Tests, "dist: formats the man pages"),
    ("iproute2", Demo, "lab: interfaces of nodes"),
    ("iptables", LongTests, "lab: port mappings of podman bundles"),
    ("iputils-arping", Demo, "lab: IPaddr2 announces addresses with it"),
    ("iputils-ping", Demo, "lab: probing addresses"),
    ("libc6-dev", Demo, "interop: C peers; linking"),
    ("libc6-dev-arm64-cross", LongTests, "lab: builds the packages for Arm"),
    ("libcfg-dev", Tests, "interop: a client of Debian's libraries"),
    ("libcmap-dev", Tests, "lab: a client of Debian's libraries"),
    ("libcpg-dev", Tests, "interop: a client of Debian's libraries"),
    ("libgnutls30", Tests, "lab: TLS for Pacemaker Remote"),
    ("libqb-dev", Tests, "interop: the C library itself"),
    ("libquorum-dev", Tests, "interop: a client of Debian's libraries"),
    ("libvirt-clients", LongTests, "interop: agent VirtualDomain"),
    ("libvotequorum-dev", Tests, "interop: a client of Debian's libraries"),
    ("libxml2-dev", Tests, "bench: comparison with libxml2"),
    ("libxml2-utils", Tests, "interop: schema validation with xmllint"),
    ("lintian", LongTests, "dist: checks the Debian packages"),
    ("lsof", LongTests, "lab: Galera's state transfer"),
    ("lvm2", LongTests, "interop: agent LVM-activate"),
    ("man-db", Tests, "dist: checks the man pages"),
    ("mariadb-server", LongTests, "interop: agent mysql; lab: agent galera"),
    ("nfs-kernel-server", LongTests, "interop: agent exportfs and nfsserver"),
    ("nftables", Demo, "lab: partitions and packet loss"),
    ("nginx", Tests, "lab: a server that an agent starts"),
    ("pacemaker", ReferenceDemo, "lab: upstream's resource manager"),
    ("pacemaker-cli-utils", ReferenceDemo, "lab: upstream's tools"),
    ("pacemaker-common", Demo, "lab: the user hacluster"),
    ("pcs", Tests, "lab: the pcs command"),
    ("pkg-config", Tests, "interop: flags for libqb"),
    ("podman", LongTests, "lab: bundles"),
    ("postgresql", LongTests, "interop: agent pgsql; lab: agent pgsqlms"),
    ("procps", Demo, "lab: inspecting processes"),
    ("prometheus", LongTests, "lab: scrapes the metrics and tests the alert rules"),
    ("psmisc", Demo, "lab: agents call fuser and killall"),
    ("pyflakes3", Tests, "check: Python scripts"),
    ("python3-lxml", Tests, "interop: comparison with libxml2's XPath"),
    ("python3-psycopg2", LongTests, "lab: a client of PostgreSQL"),
    ("python3-pymysql", LongTests, "lab: a client of MariaDB"),
    ("python3-redis", LongTests, "lab: a client of Redis"),
    ("qemu-system-x86", Guests, "lab: runs the sbd and DLM guests"),
    ("qemu-user", LongTests, "lab: runs Arm programs for their man pages"),
    ("redis-server", LongTests, "lab: agent redis"),
    ("resource-agents", Demo, "lab: Dummy, IPaddr2"),
    ("resource-agents-paf", LongTests, "lab: agent pgsqlms"),
    ("rpm", LongTests, "lab: builds and installs the RPM packages"),
    ("rsync", LongTests, "lab: Galera's state transfer"),
    ("shellcheck", Tests, "check: shell scripts"),
    ("socat", Tests, "lab: the power switch's socket"),
    ("sosreport", LongTests, "lab: collects a node's data"),
    ("strace", LongTests, "lab: slow and failing disks"),
    ("systemd-container", LongTests, "lab: full nodes"),
    ("targetcli-fb", LongTests, "interop: agent iSCSITarget"),
    ("tcpdump", Tests, "lab: packet captures"),
    ("tmux", Tests, "lab: testing full-screen tools"),
    ("util-linux", Demo, "lab: namespaces"),
    ("xsltproc", Tests, "interop: upstream's CIB schema upgrades"),
];

/// Cargo subcommands from crates.io, in the versions that their configuration is written for.
const CARGO_TOOLS: &[(&str, &str)] = &[("deny", "0.22.3"), ("nextest", "0.9.155")];

/// The hint for a machine on which the packages cannot be installed.
const NO_PACKAGES_HINT: &str = "`cargo xtask check` and `cargo xtask sim` need none of them";

/// `cargo xtask setup [--long | --guests]`
///
/// # Errors
/// When something is missing and cannot be installed. The message explains how to fix that.
pub(crate) fn run(workspace: &Workspace, args: &[String]) -> Result<(), Failure> {
    match args {
        [] => for_tests(workspace, false),
        [flag] if flag == "--long" => for_tests(workspace, true),
        [flag] if flag == "--guests" => packages(Guests),
        _ => Err(Failure::new("usage: cargo xtask setup [--long | --guests]")),
    }
}

/// Installs everything that the default or the long tests need.
pub(crate) fn for_tests(workspace: &Workspace, is_long: bool) -> Result<(), Failure> {
    packages(if is_long { LongTests } else { Tests })?;
    unpack("pacemaker-remote", "pacemaker")?;
    if is_long {
        unpack("hypervisor", "libvirt0")?;
        unpack("arm-emulator", "libc6")?;
        unpack("sbd-daemon", "pacemaker")?;
        unpack("companions", "corosync")?;
    }
    node_packages(workspace)?;
    CARGO_TOOLS.iter().try_for_each(|(name, version)| cargo_tool(workspace, name, version))
}

/// Installs the packages of `package-lock.json`. npm rejects a Node.js that `package.json` excludes.
fn node_packages(workspace: &Workspace) -> Result<(), Failure> {
    let installed = workspace.root.join("node_modules/.installed-lock.json");
    let wanted = fs::read(workspace.root.join("package-lock.json"))?;
    if fs::read(&installed).is_ok_and(|lock| lock == wanted) {
        println!("setup: the npm packages are installed");
        return Ok(());
    }
    let mut npm = workspace.program(Path::new("npm"));
    run_program(npm.args(["ci", "--ignore-scripts", "--no-audit", "--no-fund"])).map_err(
        |why| {
            Failure(format!(
                "{why}. The checks of the status page need Node.js 26 or later with npm, from \
             https://nodejs.org"
            ))
        },
    )?;
    Ok(fs::write(installed, wanted)?)
}

/// Installs the missing Debian packages of a purpose.
pub(crate) fn packages(purpose: Purpose) -> Result<(), Failure> {
    if find_program("dpkg-query").is_none() {
        return Err(Failure::new(format!(
            "this is not Debian (there is no dpkg-query): the lab and the interop tests use the \
             packages of Debian 12: {}. Run the tests on Debian 12, or in a container of it; \
             {NO_PACKAGES_HINT}",
            names(missing_from("", purpose).into_iter())
        )));
    }
    let missing = missing_packages(purpose)?;
    if missing.is_empty() {
        println!("setup: all Debian packages are installed");
        return Ok(());
    }
    for (name, _, why) in PACKAGES.iter().filter(|(name, ..)| missing.contains(name)) {
        println!("setup: {name:<20} {why}");
    }
    let wanted = names(missing.iter().copied());
    if !is_root() {
        return Err(Failure::new(format!(
            "packages are missing and only root can install them: {wanted}. Run \
             `sudo apt-get install --no-install-recommends {wanted}`, or this command as root; {NO_PACKAGES_HINT}"
        )));
    }
    install(&missing)
}

/// Fails with advice unless this process runs as root.
pub(crate) fn require_root(why: &str, command: &str) -> Result<(), Failure> {
    if is_root() {
        return Ok(());
    }
    Err(Failure(format!("{why}, which needs root: `sudo -E env PATH=\"$PATH\" {command}`")))
}

pub(crate) fn is_root() -> bool {
    use std::os::unix::fs::MetadataExt;
    fs::metadata("/proc/self").is_ok_and(|metadata| metadata.uid() == 0)
}

fn missing_packages(purpose: Purpose) -> Result<BTreeSet<&'static str>, Failure> {
    let listed =
        capture(Command::new("dpkg-query").args(["-W", "-f=${Package} ${db:Status-Status}\\n"]))?;
    Ok(missing_from(&listed, purpose))
}

/// The required packages that `listed`, the output of `dpkg-query`, does not show as installed.
fn missing_from(listed: &str, purpose: Purpose) -> BTreeSet<&'static str> {
    let installed: BTreeSet<&str> =
        listed.lines().filter_map(|line| line.strip_suffix(" installed")).collect();
    let needed = PACKAGES.iter().filter(|(_, first, _)| *first <= purpose);
    needed.map(|(name, ..)| *name).filter(|name| !installed.contains(name)).collect()
}

/// Runs the install script, which cleans up also when it is interrupted.
fn install(missing: &BTreeSet<&'static str>) -> Result<(), Failure> {
    let script = include_str!("setup.sh");
    let mut shell = Command::new("sh");
    shell.args(["-c", script, "setup.sh"]).args(missing).stdin(Stdio::null());
    if shell.status()?.success() {
        return Ok(());
    }
    Err(Failure::new(format!(
        "apt-get could not install {}; see its output above",
        names(missing.iter().copied())
    )))
}

/// Unpacks a set of packages for the lab's nodes without installing it. The set's programs use the
/// libraries of the installed package `base`.
fn unpack(name: &str, base: &str) -> Result<(), Failure> {
    let mut shell = Command::new("sh");
    shell.args(["-c", include_str!("unpack.sh"), "unpack.sh", name, base]).stdin(Stdio::null());
    if shell.status()?.success() {
        println!("setup: {name} is unpacked");
        return Ok(());
    }
    Err(Failure::new(format!(
        "could not unpack {name}; see the output above. This step needs root, and the mirror must \
         have packages that fit the installed version of {base}"
    )))
}

/// Builds a cargo subcommand from crates.io if it is missing.
fn cargo_tool(workspace: &Workspace, name: &str, version: &str) -> Result<(), Failure> {
    if has_cargo_tool(workspace, name) {
        println!("setup: cargo-{name} is installed");
        return Ok(());
    }
    println!("setup: building cargo-{name} {version} from crates.io, which takes minutes");
    // Optimizing these tools would take longer than they ever run.
    let mut cargo = workspace.cargo();
    cargo.args(["install", "--locked", "--debug", "--version", version]);
    run_program(cargo.arg(format!("cargo-{name}")))
}

/// Whether cargo finds this subcommand.
pub(crate) fn has_cargo_tool(workspace: &Workspace, name: &str) -> bool {
    let mut command = workspace.cargo();
    command.args([name, "--version"]).stdout(Stdio::null()).stderr(Stdio::null());
    command.status().is_ok_and(|status| status.success())
}

fn names<'a>(names: impl Iterator<Item = &'a str>) -> String {
    names.collect::<Vec<&str>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_dpkg_lists_as_installed_is_not_missing() {
        let all: String = PACKAGES.iter().map(|(name, ..)| format!("{name} installed\n")).collect();
        assert_eq!(missing_from(&all, LongTests), BTreeSet::new());
        let removed =
            all.replace("pcs installed", "pcs config-files").replace("gcc installed\n", "");
        assert_eq!(missing_from(&removed, Tests), BTreeSet::from(["gcc", "pcs"]));
        assert_eq!(missing_from(&removed, Demo), BTreeSet::from(["gcc"]));
    }

    #[test]
    fn the_table_is_sorted_and_says_why() {
        assert!(PACKAGES.is_sorted());
        assert!(PACKAGES.iter().all(|(.., why)| why.contains(": ")));
    }
}
