//! Populates the nodes' disks before their first boot.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::{PermissionsExt, chown, symlink};
use std::path::Path;

use crate::layout::RunDir;
use crate::mix::{self, DAEMONS, Mix};
use crate::spec::{Kind, Spec};
use crate::{MEMBERSHIP_ONLY, NODE_PROGRAM, VIEWS_ONLY, agents, config, remote, tool};

/// The directories with cluster state: path, whether `hacluster` owns it instead of root, and mode.
/// A node must not see the host's content of them.
pub(crate) const STATE_DIRS: &[(&str, bool, u32)] = &[
    ("etc/corosync", false, 0o755),
    ("etc/corosync/uidgid.d", false, 0o755),
    ("etc/pacemaker", false, 0o750),
    ("var/lib/corosync", false, 0o755),
    ("var/lib/pacemaker", true, 0o750),
    ("var/lib/pacemaker/cib", true, 0o750),
    ("var/lib/pacemaker/pengine", true, 0o750),
    ("var/lib/pacemaker/blackbox", true, 0o750),
    ("var/lib/pacemaker/cores", true, 0o750),
    ("var/lib/pcsd", false, 0o700),
    // Configuration files from Corosync 1.x log to this directory.
    ("var/log/cluster", false, 0o755),
    ("var/log/corosync", false, 0o755),
    ("var/log/pacemaker", true, 0o770),
];

/// The entries of [`STATE_DIRS`] that are mount points in a light node.
pub(crate) fn state_roots() -> impl Iterator<Item = &'static str> {
    let below = |dir: &str| STATE_DIRS.iter().any(|(up, ..)| dir.starts_with(&format!("{up}/")));
    STATE_DIRS.iter().map(|(dir, ..)| *dir).filter(move |dir| !below(dir))
}

/// User and group of the cluster's daemons in the nodes' system.
#[derive(Clone, Copy, Debug)]
struct Owner {
    uid: u32,
    gid: u32,
}

/// Creates the files of all nodes.
pub(crate) fn all_nodes(dir: &RunDir, spec: &Spec) -> Result<(), String> {
    let failed = |e: io::Error| format!("cannot prepare {}: {e}", dir.path().display());
    fs::create_dir_all(dir.journals()).map_err(failed)?;
    fs::create_dir_all(dir.share().join("autostart")).map_err(failed)?;
    if !spec.pacemaker {
        File::create(dir.share().join(MEMBERSHIP_ONLY)).map_err(failed)?;
    }
    if spec.views_only {
        File::create(dir.share().join(VIEWS_ONLY)).map_err(failed)?;
    }
    write_common_layer(dir, spec).map_err(failed)?;
    let mut key = vec![0; 256];
    File::open("/dev/urandom").and_then(|mut f| f.read_exact(&mut key)).map_err(failed)?;
    for node in 1..=spec.nodes {
        write_identity(dir, spec, node).map_err(failed)?;
        write_state(dir, spec, node, Owner::find(spec.base_of(node))?, &key).map_err(failed)?;
        if spec.is_remote(node) {
            convert_to_remote_node(dir, spec, node)?;
        }
        match (1..node).find(|first| has_same_programs(spec, *first, node)) {
            Some(first) => link_layer(dir, spec, first, node)?,
            None => fill_layer(dir, spec, node)?,
        }
    }
    Ok(())
}

fn has_same_programs(spec: &Spec, one: u32, other: u32) -> bool {
    let selection = |node: u32| {
        let stacks = [mix::TOOLS, mix::REMOTED.name].map(|name| spec.mix.stack_of(node, name));
        let sources = (spec.tree_of(node, false), spec.base_of(node));
        (spec.is_remote(node), spec.mix.ours(node), stacks, sources)
    };
    selection(one) == selection(other)
}

/// Copies the programs that the mix selects into a node's layer, and wraps its agents.
fn fill_layer(dir: &RunDir, spec: &Spec, node: u32) -> Result<(), String> {
    let (layer, dist) = (dir.node(node).join("layer"), spec.tree_of(node, false));
    if let Some(dist) = dist {
        install_programs(dist, &spec.mix, node, [&layer, &dir.node(node).join("upper")])?;
        if node > 1 && spec.tree_of(1, false) == Some(dist) {
            share_daemons(dir, node).map_err(|e| format!("cannot link n{node}'s daemons: {e}"))?;
        }
    }
    if spec.is_remote(node) {
        let tree = match spec.mix.stack_of(node, mix::REMOTED.name) {
            mix::Stack::Reference => remote::package()?,
            mix::Stack::Ours => dist.ok_or("the mix needs --dist DIR")?.into(),
        };
        remote::install(&tree, &layer)?;
    }
    spec.agents.iter().try_for_each(|agent| agents::install(agent, spec.base_of(node), &layer))
}

/// Fills a node's layer with hard links to that of `first`. Layers are read-only: a write inside a
/// node, including an upgrade, goes to the upper directory of its overlay.
fn link_layer(dir: &RunDir, spec: &Spec, first: u32, node: u32) -> Result<(), String> {
    let [from, to] = [first, node].map(|node| dir.node(node).join("layer"));
    tool::run("cp", &[OsStr::new("-alT"), from.as_os_str(), to.as_os_str()])?;
    match spec.tree_of(node, false).filter(|_| has_whole_tree(&spec.mix, node)) {
        Some(dist) => copy_tree(&dist.join("etc"), &dir.node(node).join("upper/etc")),
        None => Ok(()),
    }
}

fn has_whole_tree(mix: &Mix, node: u32) -> bool {
    mix.stack_of(node, mix::TOOLS) == mix::Stack::Ours && mix.ours(node).len() == DAEMONS.len()
}

impl Owner {
    fn find(base: &Path) -> Result<Self, String> {
        let passwd = base.join("etc/passwd");
        let text = fs::read_to_string(&passwd).map_err(|e| format!("{}: {e}", passwd.display()))?;
        let line = text.lines().find_map(|line| line.strip_prefix("hacluster:"));
        let ids = line.and_then(|line| {
            let mut fields = line.split(':').skip(1);
            Some(Owner { uid: fields.next()?.parse().ok()?, gid: fields.next()?.parse().ok()? })
        });
        ids.ok_or_else(|| format!("{}: no user hacluster (package pacemaker)", passwd.display()))
    }
}

/// Fills the layer that all nodes share: the `lab` binary, the `fence_lab` link, and the probe's
/// unit.
fn write_common_layer(dir: &RunDir, spec: &Spec) -> io::Result<()> {
    let inside = |path: &str| dir.layer().join(path.trim_start_matches('/'));
    let program = inside(NODE_PROGRAM);
    fs::create_dir_all(program.parent().unwrap_or(&program))?;
    fs::copy(std::env::current_exe()?, &program)?;
    let agent = inside("/usr/sbin/fence_lab");
    fs::create_dir_all(agent.parent().unwrap_or(&agent))?;
    symlink(NODE_PROGRAM, agent)?;
    if spec.kind.has_systemd() {
        crate::node::full_layer(&dir.layer())?;
    }
    Ok(())
}

/// Creates a node's directories, and writes its host name, /etc/hosts and machine ID.
fn write_identity(dir: &RunDir, spec: &Spec, node: u32) -> io::Result<()> {
    let home = dir.node(node);
    for part in ["layer/usr", "upper/etc", "upper/usr", "upper/var", "upper/root", "disk", "work"] {
        fs::create_dir_all(home.join(part))?;
    }
    let etc = home.join("upper/etc");
    fs::write(etc.join("hostname"), format!("n{node}\n"))?;
    fs::write(etc.join("hosts"), config::hosts(spec.nodes))?;
    let id = fs::read_to_string("/proc/sys/kernel/random/uuid")?;
    fs::write(etc.join("machine-id"), id.replace('-', ""))
}

/// Creates a node's state directories, configuration, keys and initial CIB.
fn write_state(dir: &RunDir, spec: &Spec, node: u32, owner: Owner, key: &[u8]) -> io::Result<()> {
    let disk = disk(dir, spec.kind, node);
    for (path, is_cluster_owned, mode) in STATE_DIRS {
        let path = disk.join(path);
        fs::create_dir_all(&path)?;
        fs::set_permissions(&path, fs::Permissions::from_mode(*mode))?;
        if *is_cluster_owned {
            chown(&path, Some(owner.uid), Some(owner.gid))?;
        }
    }
    chown(disk.join("etc/pacemaker"), None, Some(owner.gid))?;
    fs::write(disk.join("etc/corosync/corosync.conf"), config::corosync_conf(spec))?;
    let put = |path: &str, content: &[u8], mode: u32, uid: Option<u32>, gid: Option<u32>| {
        let path = disk.join(path);
        fs::write(&path, content)?;
        fs::set_permissions(&path, fs::Permissions::from_mode(mode))?;
        chown(&path, uid, gid)
    };
    put("etc/corosync/authkey", key, 0o400, None, None)?;
    put("etc/pacemaker/authkey", key, 0o640, None, Some(owner.gid))?;
    if dir.files().is_dir() {
        let own = dir.files().join(".");
        tool::run("cp", &["-a".as_ref(), own.as_os_str(), disk.as_os_str()])
            .map_err(io::Error::other)?;
    }
    let cib = fs::read(dir.cib())?;
    put("var/lib/pacemaker/cib/cib.xml", &cib, 0o600, Some(owner.uid), Some(owner.gid))
}

/// Turns a prepared node into a remote node: removes the files of a cluster member, and marks it.
fn convert_to_remote_node(dir: &RunDir, spec: &Spec, node: u32) -> Result<(), String> {
    let failed = |e: io::Error| format!("cannot prepare the remote node n{node}: {e}");
    let disk = disk(dir, spec.kind, node);
    for file in
        ["etc/corosync/corosync.conf", "etc/corosync/authkey", "var/lib/pacemaker/cib/cib.xml"]
    {
        fs::remove_file(disk.join(file)).map_err(failed)?;
    }
    File::create(remote::marker(&dir.share(), &format!("n{node}"))).map_err(failed)?;
    Ok(())
}

/// Makes a node use the same files for Systole's daemons as node 1. All nodes share the pages of
/// Debian's programs, so private copies would distort a comparison of memory.
fn share_daemons(dir: &RunDir, node: u32) -> io::Result<()> {
    for daemon in DAEMONS {
        let path = daemon.path.trim_start_matches('/');
        let [first, own] = [1, node].map(|node| dir.node(node).join("layer").join(path));
        if first.is_file() && own.is_file() {
            fs::remove_file(&own)?;
            fs::hard_link(first, own)?;
        }
    }
    Ok(())
}

/// The directory with a node's state: a separate one for a light node, and otherwise the overlay's
/// upper directory.
pub(crate) fn disk(dir: &RunDir, kind: Kind, node: u32) -> std::path::PathBuf {
    dir.node(node).join(match kind {
        Kind::Light => "disk",
        Kind::Full | Kind::Libvirt => "upper",
    })
}

/// Installs the Systole programs that the mix selects for a node: the whole dist tree, or single
/// files at upstream's paths. `usr` is installed below `layer`, and `etc` below `settings`.
pub(super) fn install_programs(
    dist: &Path,
    mix: &Mix,
    node: u32,
    [layer, settings]: [&Path; 2],
) -> Result<(), String> {
    let ours = mix.ours(node);
    let tools = mix.stack_of(node, mix::TOOLS) == mix::Stack::Ours;
    if has_whole_tree(mix, node) {
        copy_tree(&dist.join("usr"), &layer.join("usr"))?;
        return copy_tree(&dist.join("etc"), &settings.join("etc"));
    }
    let mut files: Vec<_> =
        ours.iter().map(|daemon| daemon.path.trim_start_matches('/').into()).collect();
    files.extend(if tools { mix::tools(dist) } else { Vec::new() });
    for file in files {
        let to = layer.join(&file);
        let made = fs::create_dir_all(to.parent().unwrap_or(&to));
        let copied = made.and_then(|()| fs::copy(dist.join(&file), &to));
        copied.map_err(|e| format!("cannot install {} on n{node}: {e}", file.display()))?;
    }
    if ours.iter().any(|daemon| daemon.name == "pacemaker-based") {
        // The CIB manager supports the schema versions that are installed with it.
        let shared = "usr/share/pacemaker";
        let to = layer.join(shared);
        fs::create_dir_all(&to).map_err(|e| format!("{}: {e}", to.display()))?;
        copy_tree(&dist.join(shared), &to)?;
    }
    Ok(())
}

/// Copies the content of a directory over `to`. Existing files are unlinked first, so processes
/// that have them open keep the old content.
pub(super) fn copy_tree(from: &Path, to: &Path) -> Result<(), String> {
    if !from.is_dir() {
        return Ok(());
    }
    fs::create_dir_all(to).map_err(|e| format!("{}: {e}", to.display()))?;
    let (from, to) = (from.join("."), to.as_os_str().to_owned());
    let options = ["-a", "--remove-destination"].map(AsRef::as_ref);
    tool::run("cp", &[&options[..], &[from.as_os_str(), &to]].concat()).map(drop)
}
