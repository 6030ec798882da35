//! The root file system of full nodes. debootstrap builds it once from this machine's apt sources.
//! It is cached outside the repository, under a name that includes a hash of the recipe.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::suite::Suite;
use crate::tool;

/// The packages that debootstrap adds to the minimal system.
const BASE_PACKAGES: &str = "systemd,systemd-sysv,dbus,libpam-systemd,iproute2,iputils-ping,procps,psmisc,ca-certificates,openssh-server,nftables,less";

/// The packages that apt installs afterwards.
const PACKAGES: &[&str] = &[
    "rsyslog-",
    "corosync",
    "pacemaker",
    "pacemaker-cli-utils",
    "resource-agents",
    "fence-agents",
    "crmsh",
    "pcs",
    "corosync-qdevice",
    "csync2",
    "rsync",
    "iptables",
    "socat",
];

/// The packages of a [`Suite`]. Each fence agent is a package of its own there.
const SUITE_PACKAGES: &str = "corosync pacemaker pacemaker-cli-utils resource-agents \
    fence-agents-common crmsh pcs sbd dlm-controld socat gnutls-bin libxml2-utils";

/// Units that are useless in a container or delay its boot.
const MASKED_UNITS: &[&str] = &[
    "systemd-networkd",
    "systemd-networkd.socket",
    "systemd-networkd-wait-online",
    "systemd-firstboot",
    "systemd-resolved",
    "systemd-timesyncd",
    "systemd-udevd",
];

/// Services that a scenario starts itself.
const DISABLED_UNITS: &[&str] = &["corosync", "pacemaker", "corosync-qdevice", "logd"];

/// Disabled in a [`Suite`] too. While it is enabled, sbd is a requirement of the cluster. pcsd
/// needs more CPU time to start than most tests need altogether.
const SUITE_DISABLED_UNITS: &[&str] = &["sbd", "sbd_remote", "dlm", "pcsd", "pcsd-ruby"];

/// Increment this whenever a change to the build steps changes the image.
const REVISION: u32 = 1;

/// Returns the root of the image. If it is not cached, this builds it, which takes minutes.
pub fn ensure_built() -> Result<PathBuf, String> {
    cached(path()?, "full nodes", |root| build(root, &AptSources::find()?))
}

/// Like [`ensure_built`], for another suite from the same mirror.
pub fn ensure_suite_built(suite: Suite) -> Result<PathBuf, String> {
    let name = suite.codename();
    let recipe = format!(
        "{REVISION} {BASE_PACKAGES} {SUITE_PACKAGES} {MASKED_UNITS:?} {SUITE_DISABLED_UNITS:?}"
    );
    let image = cache()?.join(format!("lab-image-{name}-{:016x}", hash(&recipe)));
    cached(image, &format!("{name} nodes"), |root| {
        bootstrap(root, name, &AptSources::find()?.mirror)?;
        if suite != Suite::Trixie {
            // The index of testing and unstable expires within days, and the mirror may be a
            // snapshot. apt still checks its signature.
            let setting = root.join("etc/apt/apt.conf.d/90snapshot");
            let written = fs::write(&setting, "Acquire::Check-Valid-Until \"false\";\n");
            written.map_err(|e| format!("{}: {e}", setting.display()))?;
        }
        with_apt(root, INSTALL, &SUITE_PACKAGES.split_whitespace().collect::<Vec<_>>())?;
        configure(root, &[DISABLED_UNITS, SUITE_DISABLED_UNITS].concat())
    })
}

/// Returns `image`, after calling `build` for it if it does not exist. `users` is for messages.
pub(crate) fn cached(
    image: PathBuf,
    users: &str,
    build: impl FnOnce(&Path) -> Result<(), String>,
) -> Result<PathBuf, String> {
    if image.is_dir() {
        return Ok(image);
    }
    let parent = image.parent().unwrap_or(Path::new("/"));
    let failed = |e: std::io::Error| format!("{}: {e}", parent.display());
    fs::create_dir_all(parent).map_err(failed)?;
    // Several tests may need the image at once. The lock lets only one build it.
    let lock = File::open(parent).map_err(failed)?;
    lock.lock().map_err(failed)?;
    if image.is_dir() {
        return Ok(image);
    }
    eprintln!("lab: making the system of {users} in {} (some minutes, once)", image.display());
    let partial = image.with_extension("partial");
    remove(&partial)?;
    if let Err(why) = build(&partial) {
        remove(&partial)?;
        return Err(format!("cannot make the system of {users}: {why}"));
    }
    fs::rename(&partial, &image).map_err(failed)?;
    Ok(image)
}

/// The path of the image in the cache, whether or not it exists.
pub(crate) fn path() -> Result<PathBuf, String> {
    let cache = cache()?;
    let recipe = format!(
        "{REVISION} {BASE_PACKAGES} {PACKAGES:?} {MASKED_UNITS:?} {DISABLED_UNITS:?} {}",
        codename()?
    );
    Ok(cache.join(format!("lab-image-{:016x}", hash(&recipe))))
}

/// FNV-1a, which does not change between releases of Rust.
pub(crate) fn hash(recipe: &str) -> u64 {
    recipe.bytes().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    })
}

/// The directory that persists between runs: `SYSTOLE_LAB_CACHE`, or /var/cache/systole.
pub(crate) fn cache() -> Result<PathBuf, String> {
    let cache = std::env::var_os("SYSTOLE_LAB_CACHE").map(PathBuf::from);
    let cache = cache.unwrap_or_else(|| PathBuf::from("/var/cache/systole"));
    if !cache.is_absolute() {
        return Err(format!("SYSTOLE_LAB_CACHE={} is not absolute", cache.display()));
    }
    Ok(cache)
}

fn remove(path: &Path) -> Result<(), String> {
    match fs::remove_dir_all(path) {
        Err(e) if e.kind() != std::io::ErrorKind::NotFound => {
            Err(format!("cannot remove {}: {e}", path.display()))
        }
        _ => Ok(()),
    }
}

/// The release of this machine, which the nodes will have too.
fn codename() -> Result<String, String> {
    let text = fs::read_to_string("/etc/os-release").map_err(|e| format!("os-release: {e}"))?;
    let name = text.lines().find_map(|line| line.strip_prefix("VERSION_CODENAME="));
    name.map(|n| n.trim_matches('"').to_string())
        .ok_or_else(|| "no VERSION_CODENAME in os-release".into())
}

/// The URL of this machine's Debian mirror.
pub fn mirror() -> Result<String, String> {
    Ok(AptSources::find()?.mirror)
}

/// This machine's apt sources for its own release.
#[derive(Debug)]
struct AptSources {
    codename: String,
    /// The URL that serves the release itself.
    mirror: String,
    /// The source files that list the release. They are copied into the image unchanged.
    files: Vec<PathBuf>,
}

impl AptSources {
    fn find() -> Result<Self, String> {
        let codename = codename()?;
        let listed = fs::read_dir("/etc/apt/sources.list.d").into_iter().flatten();
        let listed = listed.filter_map(Result::ok).map(|entry| entry.path());
        let mut files: Vec<PathBuf> =
            [PathBuf::from("/etc/apt/sources.list")].into_iter().chain(listed).collect();
        files.sort();
        let used = |f: &PathBuf| f.extension().is_some_and(|e| e == "list" || e == "sources");
        let texts = files.into_iter().filter(used);
        let texts = texts.filter_map(|f| fs::read_to_string(&f).ok().map(|text| (f, text)));
        let mut mirror = None;
        let mut chosen = Vec::new();
        for (file, text) in texts {
            if let Some(address) = address(&text, &codename) {
                chosen.push(file);
                mirror.get_or_insert(address);
            }
        }
        let mirror = mirror.ok_or_else(|| format!("/etc/apt names no source of {codename}"))?;
        Ok(AptSources { codename, mirror, files: chosen })
    }
}

/// Returns the first URL that serves the release itself rather than its updates, from a sources
/// file in one-line or deb822 format.
fn address(text: &str, codename: &str) -> Option<String> {
    for line in text.lines().filter(|l| l.trim_start().starts_with("deb ")) {
        let words: Vec<&str> =
            line.split_whitespace().filter(|w| !w.contains('=') && !w.starts_with('[')).collect();
        if words.get(2) == Some(&codename) {
            return words.get(1).map(ToString::to_string);
        }
    }
    text.split("\n\n").find_map(|stanza| {
        let field = |name: &str| {
            stanza.lines().find_map(|l| l.strip_prefix(name)?.strip_prefix(':')).map(str::trim)
        };
        let serves = field("Suites")?.split_whitespace().any(|suite| suite == codename);
        serves.then(|| field("URIs")?.split_whitespace().next().map(ToString::to_string))?
    })
}

const INSTALL: &str =
    "apt-get -q update && apt-get install -y -q --no-install-recommends \"$@\" && apt-get clean";

fn bootstrap(root: &Path, codename: &str, mirror: &str) -> Result<(), String> {
    let mut command = Command::new("debootstrap");
    command.args(["--variant=minbase", &format!("--include={BASE_PACKAGES}"), codename]);
    // All suites share this script, and debootstrap has no link to it for those newer than itself.
    command.arg(root).args([mirror, "sid"]);
    tool::run_command(command).map(drop)
}

fn build(root: &Path, sources: &AptSources) -> Result<(), String> {
    bootstrap(root, &sources.codename, &sources.mirror)?;
    let failed = |e: std::io::Error| format!("{}: {e}", root.display());
    let _ = fs::remove_file(root.join("etc/apt/sources.list"));
    for file in &sources.files {
        fs::copy(file, root.join(file.strip_prefix("/").unwrap_or(file))).map_err(failed)?;
    }
    with_apt(root, INSTALL, PACKAGES)?;
    configure(root, DISABLED_UNITS)
}

/// Runs a shell script inside `root`, with this machine's apt proxy and without starting services.
pub(crate) fn with_apt(root: &Path, script: &str, args: &[&str]) -> Result<(), String> {
    let failed = |e: std::io::Error| format!("{}: {e}", root.display());
    let inside = |path: &str| root.join(path);
    let proxies = tool::run("apt-config", &["dump"])?;
    let proxies: String = proxies
        .lines()
        .filter(|l| l.starts_with("Acquire::") && l.contains("roxy"))
        .map(|l| format!("{l}\n"))
        .collect();
    fs::write(inside("etc/apt/apt.conf.d/90lab"), proxies).map_err(failed)?;
    let guard = inside("usr/sbin/policy-rc.d");
    fs::write(&guard, "#!/bin/sh\nexit 101\n").map_err(failed)?;
    fs::set_permissions(&guard, fs::Permissions::from_mode(0o755)).map_err(failed)?;
    chroot(root, &[&["/bin/sh", "-c", script, "sh"], args].concat())?;
    fs::remove_file(&guard).map_err(failed)?;
    fs::remove_file(inside("etc/apt/apt.conf.d/90lab")).map_err(failed)
}

/// Runs a command inside `root`, in namespaces of its own so that a killed build leaves no mount.
pub(crate) fn chroot<S: AsRef<OsStr>>(root: &Path, words: &[S]) -> Result<(), String> {
    let mut command = Command::new("unshare");
    command.args(["--mount", "--pid", "--fork", "--kill-child", "chroot"]).arg(root);
    command.args(["/bin/sh", "-c", "mount -t proc proc /proc && \"$@\"", "sh"]).args(words);
    command.env_clear().env("DEBIAN_FRONTEND", "noninteractive").env("LANG", "C.UTF-8");
    command.env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin");
    tool::run_command(command).map(drop)
}

fn configure(root: &Path, disabled: &[&str]) -> Result<(), String> {
    let systemctl = |verb: &str, units: &[&str]| {
        let mut command = Command::new("systemctl");
        command.arg(format!("--root={}", root.display())).arg(verb).args(units);
        tool::run_command(command).map(drop)
    };
    for unit in disabled {
        // Not every version of the packages has every unit.
        let _ = systemctl("disable", &[unit]);
    }
    systemctl("mask", MASKED_UNITS)?;
    let chroot = |words: &[&str]| chroot(root, words);
    // pcs authenticates nodes to each other by this password.
    chroot(&["sh", "-c", "echo hacluster:hacluster | chpasswd"])?;
    chroot(&[
        "install",
        "-d",
        "-m",
        "700",
        "-o",
        "hacluster",
        "-g",
        "haclient",
        "/var/lib/pacemaker/.ssh",
    ])?;
    chroot(&["install", "-d", "-m", "700", "/root/.ssh"])?;
    chroot(&["ssh-keygen", "-q", "-t", "rsa", "-N", "", "-f", "/root/.ssh/id_rsa"])?;
    let ssh = root.join("root/.ssh");
    let failed = |e: std::io::Error| format!("{}: {e}", ssh.display());
    fs::copy(ssh.join("id_rsa.pub"), ssh.join("authorized_keys")).map_err(failed)?;
    fs::write(
        ssh.join("config"),
        "Host *\n StrictHostKeyChecking no\n UserKnownHostsFile /dev/null\n LogLevel ERROR\n",
    )
    .map_err(failed)?;
    chown(ssh.join("config"), Some(0), Some(0)).map_err(failed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_formats_of_sources_name_their_address() {
        let one_line = "# deb http://x/ bookworm main\ndeb [signed-by=/k arch=amd64] http://a/debian bookworm main\n";
        assert_eq!(address(one_line, "bookworm").as_deref(), Some("http://a/debian"));
        let stanzas = "Types: deb\nURIs: http://s/debian-security\nSuites: bookworm-security\n\n\
                       Types: deb\nURIs: http://b/debian http://c/\nSuites: bookworm bookworm-updates\n";
        assert_eq!(address(stanzas, "bookworm").as_deref(), Some("http://b/debian"));
        assert_eq!(address(stanzas, "trixie"), None);
    }
}
