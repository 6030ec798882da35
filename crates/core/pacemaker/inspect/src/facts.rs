//! What a node reports about itself. These types travel between nodes, so fields may only be added.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// The facts of one node. They contain no key and no resource parameter.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeFacts {
    /// The content of the node's corosync.conf, or `None` if the file could not be read.
    pub corosync: Option<CorosyncFacts>,
    /// A salted fingerprint of each of the node's authentication keys, by the key's purpose.
    pub keys: BTreeMap<String, String>,
    /// What is wrong with the node's Corosync key file, in the form "problem; remedy".
    pub key_warning: Option<String>,
    /// A digest of each configured agent, or `None` if it is not installed.
    pub agents: BTreeMap<String, Option<String>>,
    /// The `UnitFileState` of each configured agent that is a systemd unit.
    pub unit_files: BTreeMap<String, String>,
    /// The file systems that the daemons write to.
    pub disks: Vec<DiskFacts>,
    /// sbd's settings, or `None` if sbd is not running.
    pub sbd: Option<SbdFacts>,
    /// The node's disconnected links to current members, such as "link 1 to n2".
    pub links_down: Vec<String>,
    /// The devices that the node's fencer would use, by target.
    pub fence_devices: BTreeMap<String, Vec<String>>,
    /// How far the node's clock is ahead of that of the querying node. It is 0 if the offset is
    /// within the error of the measurement.
    pub clock_ahead_ms: i64,
    /// The errors that prevented the collection of some facts.
    pub errors: Vec<String>,
    /// The settings in which corosync.conf differs from the running Corosync. In this field and the
    /// next four, `None` means unknown, as in the answer of an older release.
    pub unloaded_corosync: Option<Vec<UnloadedSetting>>,
    /// The variables of the environment files that differ from those of the running Pacemaker.
    pub unloaded_environment: Option<Vec<String>>,
    pub hosts: Option<HostsFacts>,
    /// The installed version of each program of the cluster.
    pub versions: Option<BTreeMap<String, String>>,
    /// The latest results in the fencer's history.
    pub fencing: Option<Vec<FencingResult>>,
    /// The votes that the running Corosync expects. `corosync-quorumtool -e` can change them.
    pub expected_votes: Option<u32>,
    /// The votes of each member by node ID. `corosync-quorumtool -v` can change them.
    pub member_votes: BTreeMap<u32, u32>,
    /// `None` if Corosync is not running, or in the answer of an older release.
    pub votequorum: Option<VotequorumFacts>,
    /// A salted fingerprint of each usable CIB secret, by `RESOURCE/PARAMETER`. In this field and
    /// the next, `None` means unknown.
    pub secrets: Option<BTreeMap<String, String>>,
    /// The paths of the configured alert agents that the cluster user cannot execute.
    pub unusable_alert_agents: Option<BTreeSet<String>>,
    /// The user that collected the facts and read the CIB, if it had no privileges. Absent facts
    /// then prove nothing.
    #[serde(skip)]
    pub unprivileged_user: Option<String>,
}

/// The state of the running votequorum that its settings do not show.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct VotequorumFacts {
    /// The votes that a partition needs. They can exceed a majority of the expected votes.
    pub quorum: u32,
    /// The IDs of the members for which a configured quorum device does not vote.
    pub without_device_vote: BTreeSet<u32>,
    /// The IDs of the members that are quorate if the device votes for any member.
    pub master_wins: BTreeSet<u32>,
    /// The ID of the node that reports this.
    pub local_node: u32,
}

/// A setting of corosync.conf that is not in effect. Secret values are replaced by fingerprints.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct UnloadedSetting {
    pub key: String,
    pub in_file: Option<String>,
    pub running: Option<String>,
}

/// The host names of Corosync's node list that have no usable entry in /etc/hosts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HostsFacts {
    pub missing: Vec<String>,
    pub loopback: Vec<String>,
}

/// A completed fencing operation. Its exit reason is left out, because it may quote a secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FencingResult {
    pub target: String,
    pub is_unfencing: bool,
    pub succeeded: bool,
    /// Seconds since the epoch, and nanoseconds.
    pub completed: (i64, i64),
}

/// The content of a corosync.conf.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CorosyncFacts {
    /// The settings by their cmap keys. Secret values are replaced by fingerprints.
    pub settings: BTreeMap<String, String>,
    /// The token timeout, including the coefficient.
    pub token_ms: u32,
    /// The consensus timeout.
    pub consensus_ms: u32,
    /// Why Corosync would refuse to start with this file, if it would.
    pub refusal: Option<String>,
    /// The keys that Corosync ignores.
    pub unknown_keys: Vec<String>,
}

/// The space on one file system.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DiskFacts {
    /// A directory on the file system, which identifies it in findings.
    pub path: String,
    /// The share of its blocks that is in use.
    pub used_percent: u64,
    /// The share of its inodes that is in use.
    pub inodes_percent: u64,
    /// The space that is left for unprivileged users.
    pub free_mib: u64,
    pub is_read_only: bool,
}

/// The settings of sbd.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SbdFacts {
    /// The watchdog's timeout. A disk's header overrides the configuration file.
    pub watchdog_ms: u32,
    /// Whether `SBD_WATCHDOG_DEV` is /dev/null.
    pub lacks_watchdog: bool,
    /// Whether `SBD_PACEMAKER` is off.
    pub ignores_cluster: bool,
    /// The shared disks.
    pub disks: Vec<SbdDisk>,
    /// `SBD_STARTMODE`, if it is set.
    pub start_mode: Option<String>,
    /// Whether systemd starts sbd with the cluster, if that is known.
    pub is_enabled: Option<bool>,
}

/// A shared disk of sbd.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SbdDisk {
    /// The path of the block device.
    pub path: String,
    /// How long fencing waits for the target to read its message. `None` if the disk's header could
    /// not be read.
    pub msgwait_ms: Option<u32>,
}

impl NodeFacts {
    /// The settings that are in effect, which may differ from those in corosync.conf.
    pub(crate) fn running_corosync(&self) -> Option<CorosyncFacts> {
        let mut conf = self.corosync.clone()?;
        for UnloadedSetting { key, running, .. } in self.unloaded_corosync.iter().flatten() {
            match running {
                Some(value) => conf.settings.insert(key.clone(), value.clone()),
                None => conf.settings.remove(key),
            };
        }
        let expected =
            self.expected_votes.map(|it| ("quorum.expected_votes".into(), it.to_string()));
        conf.settings.extend(expected);
        let votes = conf.nodes().into_iter().filter_map(|entry| {
            let votes = self.member_votes.get(&conf.number(&format!("{entry}.nodeid"))?)?;
            Some((format!("{entry}.quorum_votes"), votes.to_string()))
        });
        let votes: Vec<_> = votes.collect();
        conf.settings.extend(votes);
        Some(conf)
    }
}

impl FencingResult {
    /// The latest fencing and the latest unfencing of each target.
    pub fn latest(results: impl Iterator<Item = Self>) -> Vec<Self> {
        let mut results: Vec<Self> = results.collect();
        results.sort_by_key(|it| std::cmp::Reverse((it.completed, it.succeeded)));
        let mut seen = BTreeSet::new();
        results.retain(|it| seen.insert((it.target.to_ascii_lowercase(), it.is_unfencing)));
        results
    }
}

impl CorosyncFacts {
    pub(crate) fn number(&self, key: &str) -> Option<u32> {
        self.settings.get(key)?.parse().ok()
    }

    pub(crate) fn has_device(&self) -> bool {
        self.settings.contains_key("quorum.device.model")
    }

    /// The quorum device's votes. By default, they and one node's are a majority.
    pub(crate) fn device_votes(&self) -> u64 {
        let default = || (self.nodes().len() as u64).saturating_sub(1);
        let votes = self.number("quorum.device.votes").map_or_else(default, u64::from);
        if self.has_device() { votes } else { 0 }
    }

    /// Whether each of two nodes keeps quorum alone.
    pub(crate) fn is_two_node(&self) -> bool {
        self.is_on("quorum.two_node")
            && !self.is_on("quorum.auto_tie_breaker")
            && !self.has_device()
            && self.nodes().len() <= 2
    }

    pub(crate) fn is_on(&self, key: &str) -> bool {
        self.number(key).is_some_and(|value| value != 0)
    }

    /// The key prefixes of the node list's entries, such as `nodelist.node.0`.
    pub(crate) fn nodes(&self) -> BTreeSet<&str> {
        let keys = self.settings.keys().filter(|key| key.starts_with("nodelist.node."));
        keys.filter_map(|key| Some(key.rsplit_once('.')?.0)).collect()
    }

    /// Whether the node list rules out a node. Without a list, or with an entry that has neither
    /// an ID nor a name, any node may be a member.
    pub(crate) fn excludes(&self, id: &str, name: &str) -> bool {
        let is_another = |entry: &&str| {
            let field = |field: &str| self.settings.get(&format!("{entry}.{field}"));
            let is_named = |key| field(key).is_some_and(|it| it.eq_ignore_ascii_case(name));
            field("nodeid").or(field("name")).is_some()
                && field("nodeid").is_none_or(|it| it != id)
                && !is_named("name")
                && !is_named("ring0_addr")
        };
        let entries = self.nodes();
        !entries.is_empty() && entries.iter().all(is_another)
    }

    pub(crate) fn link_count(&self) -> usize {
        let fields = self.settings.keys().filter_map(|key| key.rsplit('.').next());
        fields
            .filter(|field| field.starts_with("ring") && field.ends_with("_addr"))
            .collect::<BTreeSet<_>>()
            .len()
    }
}
