//! The specification of a lab: its nodes, stacks and initial configuration.

use std::collections::BTreeMap;
use std::fmt;
use std::fs;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

use scenario::{Fencing, Scenario};

use crate::client::format_nodes;
use crate::config::Cib;
use crate::image;
use crate::layout::RunDir;
use crate::mix::{self, DAEMONS, Daemon, Mix};
use crate::suite::Suite;
use crate::vm::libvirt;

/// The lab allows virtual machines this much more time, because they may be emulated.
const EMULATION_FACTOR: u32 = 5;

/// How nodes are virtualized.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Namespaces on the host's own file system. It boots in a fraction of a second.
    Light,
    /// A container with its own image, systemd as PID 1, D-Bus and pcsd.
    Full,
    /// A virtual machine with its own kernel, installed from Debian packages.
    Libvirt,
}

impl Kind {
    pub(crate) fn has_systemd(self) -> bool {
        self != Kind::Light
    }

    /// Scales a timeout that suits nodes in namespaces to this kind.
    pub(crate) fn scale(self, time: Duration) -> Duration {
        if self == Kind::Libvirt { time * EMULATION_FACTOR } else { time }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Kind::Light => "light",
            Kind::Full => "full",
            Kind::Libvirt => "libvirt",
        })
    }
}

impl FromStr for Kind {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "light" => Ok(Kind::Light),
            "full" => Ok(Kind::Full),
            "libvirt" => Ok(Kind::Libvirt),
            _ => Err(format!("\"{text}\": a kind is \"light\", \"full\" or \"libvirt\"")),
        }
    }
}

/// The parameters of a lab. The hub reads them from a file in the lab's directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Spec {
    /// The number of nodes, including remote nodes.
    pub nodes: u32,
    pub kind: Kind,
    /// Totem transport: udpu, udp or knet.
    pub transport: String,
    /// Whether Pacemaker runs, or Corosync alone.
    pub pacemaker: bool,
    /// Whether the probes report only views and quorum, without CPG messages and CIB queries.
    pub views_only: bool,
    /// The nodes in the initial nodelist.
    pub members: Vec<u32>,
    /// The nodes that run pacemaker-remoted instead of the cluster stack.
    pub remotes: Vec<u32>,
    /// Settings that extend or override the default corosync.conf, as in [`Scenario::corosync`].
    pub corosync: Vec<(String, String)>,
    /// Which stack runs where.
    pub mix: Mix,
    /// The mix for upgraded nodes. With `None`, an upgrade replaces nothing.
    pub upgrade: Option<Mix>,
    /// The tree with Systole's programs, from `cargo xtask dist`.
    pub dist: Option<PathBuf>,
    /// Nodes that use another tree than [`Spec::dist`] while they are not upgraded, such as
    /// that of an earlier release.
    pub initial_trees: BTreeMap<u32, PathBuf>,
    /// The directory with Systole's Debian packages, which virtual machines are installed from.
    pub packages: Option<PathBuf>,
    /// Whether virtual machines enforce Debian's SELinux policy.
    pub selinux: bool,
    /// The root of a full node's system.
    pub image: Option<PathBuf>,
    /// Full nodes that run another Debian suite than this machine's release.
    pub suites: BTreeMap<u32, Suite>,
    /// The images of those nodes, which [`Spec::provision`] finds.
    pub suite_images: BTreeMap<u32, PathBuf>,
    /// Agents (`ocf:provider:type`) whose calls are journalled.
    pub agents: Vec<String>,
    /// The initial CIB.
    pub cib: Cib,
    /// Files that override the generated ones on every node, as path and content. `{net}` in the
    /// content is replaced with [`crate::NET`].
    pub files: Vec<(String, String)>,
}

impl Spec {
    /// Light nodes that run upstream, with fencing and no resources.
    pub fn new(nodes: u32) -> Self {
        Spec {
            nodes,
            kind: Kind::Light,
            transport: "knet".into(),
            pacemaker: true,
            views_only: false,
            members: (1..=nodes).collect(),
            remotes: Vec::new(),
            corosync: Vec::new(),
            mix: Mix::default(),
            upgrade: None,
            dist: None,
            initial_trees: BTreeMap::new(),
            packages: None,
            selinux: false,
            image: None,
            suites: BTreeMap::new(),
            suite_images: BTreeMap::new(),
            agents: Vec::new(),
            cib: Cib { nodes, fencing: true, ..Cib::default() },
            files: Vec::new(),
        }
    }

    /// Like [`Spec::new`], with remote nodes that are numbered after the cluster nodes. The
    /// fencing device covers them, but the CIB has no connection resources.
    pub fn with_remotes(cluster_nodes: u32, remote_nodes: u32) -> Self {
        let nodes = cluster_nodes + remote_nodes;
        Spec {
            members: (1..=cluster_nodes).collect(),
            remotes: (cluster_nodes + 1..=nodes).collect(),
            ..Spec::new(nodes)
        }
    }

    /// The lab that a scenario's header describes.
    pub fn from_scenario(scenario: &Scenario) -> Result<Self, String> {
        let mut spec = Spec::new(scenario.nodes);
        spec.transport.clone_from(&scenario.transport);
        spec.pacemaker = scenario.pacemaker;
        if !scenario.members.is_empty() {
            spec.members.clone_from(&scenario.members);
        }
        spec.corosync.clone_from(&scenario.corosync);
        spec.cib.fencing = scenario.fencing == Fencing::On;
        spec.cib.properties.clone_from(&scenario.properties);
        spec.cib.resources.clone_from(&scenario.resources);
        spec.cib.groups.clone_from(&scenario.groups);
        spec.cib.clones.clone_from(&scenario.clones);
        for resource in &scenario.resources {
            if resource.agent.split(':').count() != 3 || !resource.agent.starts_with("ocf:") {
                return Err(format!(
                    "resource {}: the lab observes ocf:PROVIDER:TYPE agents, not {}",
                    resource.id, resource.agent
                ));
            }
            if !spec.agents.contains(&resource.agent) {
                spec.agents.push(resource.agent.clone());
            }
        }
        Ok(spec)
    }

    /// Removes the lab's short timers, so that each stack uses its defaults.
    pub fn use_default_timers(&mut self) {
        let unset = |name: &str| (name.to_owned(), String::new());
        self.corosync.extend([unset("totem.token"), unset("totem.token_coefficient")]);
        self.cib.properties.push(unset("dc-deadtime"));
    }

    /// Scales a timeout that suits a few nodes in namespaces to this lab's kind and size.
    pub fn scale(&self, time: Duration) -> Duration {
        scale_to_size(self.kind.scale(time), self.members.len())
    }

    /// Checks that the programs which the mixes select exist, and builds the nodes' image if it is
    /// not cached.
    pub fn provision(&mut self) -> Result<(), String> {
        if self.kind != Kind::Full && !self.suites.is_empty() {
            return Err("--suite applies only to --kind full".into());
        }
        if self.kind == Kind::Libvirt {
            libvirt::check(self)?;
            self.image = Some(libvirt::image::ensure_built()?);
            return Ok(());
        }
        if self.packages.is_some() {
            return Err("--packages applies only to --kind libvirt; use --dist DIR".into());
        }
        if self.selinux {
            return Err("--selinux applies only to --kind libvirt".into());
        }
        for mix in [Some(&self.mix), self.upgrade.as_ref()].into_iter().flatten() {
            mix::check(mix, self.nodes, self.daemons(), self.dist.as_deref())?;
        }
        if self.kind == Kind::Full && (1..=self.nodes).any(|n| !self.suites.contains_key(&n)) {
            self.image = Some(image::ensure_built()?);
        }
        self.cib.suite = (1..=self.nodes).map(|n| self.suites.get(&n).copied()).min().flatten();
        for (node, suite) in &self.suites {
            self.suite_images.insert(*node, image::ensure_suite_built(*suite)?);
        }
        Ok(())
    }

    /// The daemons that every cluster node runs.
    pub fn daemons(&self) -> &'static [Daemon] {
        if self.pacemaker { DAEMONS } else { mix::COROSYNC_ONLY }
    }

    pub(crate) fn is_remote(&self, node: u32) -> bool {
        self.remotes.contains(&node)
    }

    /// The daemons that a cluster node or remote node runs.
    pub(crate) fn daemons_on(&self, node: u32) -> &'static [Daemon] {
        if self.is_remote(node) { &[mix::REMOTED] } else { self.daemons() }
    }

    /// The tree that a node takes Systole's programs from.
    pub(crate) fn tree_of(&self, node: u32, is_upgraded: bool) -> Option<&Path> {
        let initial = self.initial_trees.get(&node).filter(|_| !is_upgraded);
        initial.or(self.dist.as_ref()).map(PathBuf::as_path)
    }

    /// The root of the nodes' system: the host's, or the image's.
    pub fn base(&self) -> &Path {
        self.image.as_deref().filter(|_| self.kind.has_systemd()).unwrap_or(Path::new("/"))
    }

    /// The root of one node's system.
    pub(crate) fn base_of(&self, node: u32) -> &Path {
        self.suite_images.get(&node).map_or(self.base(), PathBuf::as_path)
    }

    /// Writes the spec into the lab's directory.
    pub(crate) fn save(&self, dir: &RunDir) -> Result<(), String> {
        let mut text = format!(
            "nodes {}\nkind {}\ntransport {}\nmix {}\npacemaker {}\nmembers {}\n",
            self.nodes,
            self.kind,
            self.transport,
            self.mix,
            self.pacemaker,
            format_nodes(&self.members)
        );
        if !self.remotes.is_empty() {
            text += &format!("remotes {}\n", format_nodes(&self.remotes));
        }
        if self.selinux {
            text += "selinux\n";
        }
        if self.views_only {
            text += "views-only\n";
        }
        if let Some(mix) = &self.upgrade {
            text += &format!("upgrade {mix}\n");
        }
        for (name, value) in &self.corosync {
            text += &format!("corosync {name}={value}\n");
        }
        for (word, path) in
            [("dist", &self.dist), ("packages", &self.packages), ("image", &self.image)]
        {
            if let Some(path) = path {
                text += &format!("{word} {}\n", path.display());
            }
        }
        for (word, paths) in
            [("initial-tree", &self.initial_trees), ("suite-image", &self.suite_images)]
        {
            for (node, path) in paths {
                text += &format!("{word} {node} {}\n", path.display());
            }
        }
        for agent in &self.agents {
            text += &format!("agent {agent}\n");
        }
        let failed = |e| format!("cannot write below {}: {e}", dir.path().display());
        fs::write(dir.spec(), text).map_err(failed)?;
        for (path, text) in &self.files {
            let path = dir.files().join(path.trim_start_matches('/'));
            fs::create_dir_all(path.parent().unwrap_or(&path)).map_err(failed)?;
            fs::write(path, text.replace("{net}", &crate::NET.to_string())).map_err(failed)?;
        }
        let cib = Cib { is_new_cluster: self.runs_only_systole(), ..self.cib.clone() };
        fs::write(dir.cib(), cib.to_string()).map_err(failed)
    }

    /// Whether every cluster node runs only the current Systole, also after an upgrade. Remote nodes do
    /// not count, because they do not affect the feature set of a new cluster.
    fn runs_only_systole(&self) -> bool {
        let is_ours = |mix: &Mix| (1..=self.nodes).all(|n| mix.ours(n).len() == DAEMONS.len());
        is_ours(&self.mix) && self.upgrade.iter().all(is_ours) && self.initial_trees.is_empty()
    }

    /// Reads what [`Spec::save`] wrote, except for the CIB and the override files.
    pub(crate) fn load(dir: &RunDir) -> Result<Self, String> {
        let text = fs::read_to_string(dir.spec());
        let text = text.map_err(|e| format!("{}: {e}", dir.spec().display()))?;
        let mut spec = Spec::new(0);
        for line in text.lines() {
            let (word, rest) = line.split_once(' ').unwrap_or((line, ""));
            match word {
                "nodes" => spec.nodes = rest.parse().map_err(|_| format!("nodes {rest}"))?,
                "kind" => spec.kind = rest.parse()?,
                "transport" => spec.transport = rest.to_string(),
                "pacemaker" => spec.pacemaker = rest == "true",
                "selinux" => spec.selinux = true,
                "views-only" => spec.views_only = true,
                "members" => spec.members = parse_nodes(rest)?,
                "remotes" => spec.remotes = parse_nodes(rest)?,
                "corosync" => {
                    let (name, value) = rest.split_once('=').unwrap_or((rest, ""));
                    spec.corosync.push((name.into(), value.into()));
                }
                "mix" => spec.mix = Mix::parse(rest)?,
                "upgrade" => spec.upgrade = Some(Mix::parse(rest)?),
                "dist" => spec.dist = Some(rest.into()),
                "initial-tree" => spec.initial_trees.extend([node_and_path(rest)?]),
                "suite-image" => spec.suite_images.extend([node_and_path(rest)?]),
                "packages" => spec.packages = Some(rest.into()),
                "image" => spec.image = Some(rest.into()),
                "agent" => spec.agents.push(rest.to_string()),
                _ => return Err(format!("spec: \"{line}\"")),
            }
        }
        Ok(spec)
    }
}

/// Allows `time` for every eight cluster nodes, because all nodes share the host's cores.
pub(crate) fn scale_to_size(time: Duration, members: usize) -> Duration {
    time.saturating_mul(u32::try_from(members.div_ceil(8).max(1)).unwrap_or(u32::MAX))
}

fn node_and_path(text: &str) -> Result<(u32, PathBuf), String> {
    let (node, path) = text.split_once(' ').unwrap_or((text, ""));
    Ok((node.parse().map_err(|_| format!("\"{text}\" does not start with a node"))?, path.into()))
}

/// Parses a comma-separated list of nodes.
fn parse_nodes(text: &str) -> Result<Vec<u32>, String> {
    let number = |word: &str| word.parse().map_err(|_| format!("\"{word}\" is no number"));
    text.split(',').filter(|word| !word.is_empty()).map(number).collect()
}
