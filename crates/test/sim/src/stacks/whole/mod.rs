//! The `whole` stack: each node runs Corosync and Pacemaker's six daemons. The simulated agents and
//! power switch record what really happens.
//!
//! ```text
//!   World ─ node ─┬─ corosync ── based, fenced, execd, attrd, schedulerd, controld
//!                 └─ what really runs, what really has power
//! ```
//!
//! Remote and guest nodes run `pacemaker-remoted` in place of all these daemons.
//!
//! Each node also has an administrator, which only executes a plan's commands.

mod administrator;
pub mod campaign;
mod cib_reporter;
mod dc_reporter;
mod generated;
mod input_saver;
mod opaque;
mod remotes;
mod run;
mod shape;
mod tools;

use std::path::Path;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use agents::standard::AgentSettings;
use attrd::AttributeManager;
use based::Based;
use controld::Controller;
use execd::Executor;
use execd::remoted::Remoted;
use fenced::Fencer;
use fenced::engine::Settings;
use messaging::cluster::DaemonType;
use messaging::ipc::{Codec, Users};
use pcmk_types::FeatureSet;
use sansio::edge::{Reset, Spawn};
use sansio::observe::Node;
use schedulerd::Schedulerd;
use schema::Version;

use crate::stacks::corosync::shape::Shape as CorosyncShape;
use crate::stacks::corosync::{CLIENT, CorosyncStack};
use crate::{
    AgentCall, BootContext, ClusterLayout, Coverage, DaemonMachine, DaemonSpec, Machine,
    RemoteNode, ResourceAction, Stack,
};
use administrator::Administrator;
use cib_reporter::CibReporter;
use dc_reporter::DcReporter;
use input_saver::InputSaver;
use opaque::Opaque;
pub use remotes::Remotes;
pub use run::run_scenario;
pub use shape::{Part, Shape};

/// The daemons of a cluster node, in the order in which they start.
const DAEMONS: &[DaemonSpec] = &[
    DaemonSpec {
        name: "corosync",
        services: &["cmap", "cfg", "cpg", "quorum", "votequorum"],
        datagrams: true,
    },
    DaemonSpec { name: "pacemaker-based", services: &based::SERVICES, datagrams: false },
    DaemonSpec {
        name: "pacemaker-fenced",
        services: &[pcmk_proto::fencer::SERVICE],
        datagrams: false,
    },
    DaemonSpec {
        name: "pacemaker-execd",
        services: &[pcmk_proto::executor::SERVICE],
        datagrams: false,
    },
    DaemonSpec {
        name: "pacemaker-attrd",
        services: &[pcmk_proto::attrd::SERVICE],
        datagrams: false,
    },
    DaemonSpec { name: "pacemaker-schedulerd", services: &[schedulerd::SERVICE], datagrams: false },
    DaemonSpec { name: CONTROLLER, services: &[controld::SERVICE], datagrams: false },
    DaemonSpec { name: CLIENT, services: &[], datagrams: false },
];

/// The only daemon of a remote or guest node. It has the slot before the administrator's.
const REMOTED_SPEC: DaemonSpec = DaemonSpec {
    name: REMOTED,
    services: &[
        pcmk_proto::executor::SERVICE,
        "cib_ro",
        "cib_rw",
        "cib_shm",
        "attrd",
        "stonith-ng",
        "crmd",
    ],
    datagrams: false,
};

/// The daemons of a cluster with remote nodes. A daemon's slot decides when it starts, so other
/// clusters keep the table without [`REMOTED_SPEC`].
static WITH_REMOTED: LazyLock<Vec<DaemonSpec>> = LazyLock::new(|| {
    let mut daemons = DAEMONS.to_vec();
    daemons.insert(DAEMONS.len() - 1, REMOTED_SPEC);
    daemons
});

/// The fence agent of the power switch.
const FENCE_AGENT: &str = "/usr/sbin/fence_sim";
const FENCE_METADATA: &str = "<resource-agent name=\"fence_sim\"><parameters>\
     <parameter name=\"port\"/></parameters><actions><action name=\"reboot\"/>\
     <action name=\"off\"/><action name=\"monitor\"/></actions></resource-agent>";

/// The metadata of every resource agent.
const AGENT_METADATA: &str = "<resource-agent name=\"sim\"><version>1.0</version><parameters>\
     <parameter name=\"state\" unique=\"1\"/></parameters><actions><action name=\"start\"/>\
     <action name=\"stop\"/><action name=\"monitor\"/></actions></resource-agent>";

const CONTROLLER: &str = "pacemaker-controld";
const REMOTED: &str = "pacemaker-remoted";

/// The default ID of the main resource.
pub const RESOURCE: &str = "web";

/// The `whole` stack.
pub struct WholeStack {
    pub corosync: CorosyncStack,
    /// Pacemaker's configuration.
    pub shape: Shape,
    pub remotes: Remotes,
    /// The ID of the main resource, which every configuration has.
    pub resource: String,
    /// Whether each `State` observation carries the CIB's digest, as the `state` checker requires.
    pub reports_digests: bool,
}

impl Default for WholeStack {
    fn default() -> Self {
        Self {
            corosync: CorosyncStack { shape: CorosyncShape::plain() },
            shape: Shape::default(),
            remotes: Remotes::default(),
            resource: RESOURCE.into(),
            reports_digests: true,
        }
    }
}

fn pid(boot: &BootContext<'_>) -> u32 {
    100 + u32::try_from(boot.epoch).unwrap_or(u32::MAX - 100)
}

fn seed(boot: &BootContext<'_>) -> u64 {
    u64::from(boot.node.0) << 32 | boot.epoch
}

fn codec() -> Codec {
    Codec { buffer: 1 << 20 }
}

/// Every client is root.
struct RootOnly;

impl Users for RootOnly {
    fn name(&self, uid: u32) -> Option<String> {
        (uid == 0).then(|| "root".to_string())
    }
}

/// Matches a pattern as a literal name.
struct LiteralMatcher;

impl attrd::PatternMatcher for LiteralMatcher {
    fn matching(&self, pattern: &str, names: &[&str]) -> Result<Vec<bool>, attrd::PatternError> {
        Ok(names.iter().map(|name| *name == pattern).collect())
    }
}

/// A host with a low, constant load. All nodes report the same CPU time in elections.
#[derive(Debug)]
struct IdleHost {
    has_sbd: bool,
}

impl messaging::election::CpuTime for IdleHost {
    fn user_time(&self) -> Duration {
        Duration::from_millis(20)
    }
}

impl controld::Machine for IdleHost {
    fn processors(&self) -> u32 {
        2
    }

    fn load(&self) -> Option<f64> {
        Some(0.1)
    }

    fn time_of(&self, _: &str) -> Option<Duration> {
        None
    }

    fn has_sbd(&self) -> bool {
        self.has_sbd
    }

    fn patterns(&self) -> Option<&'static dyn sched_model::RegexMatcher> {
        Some(&system_libs::regex::PosixMatcher)
    }
}

impl WholeStack {
    /// The highest feature set that the node supports.
    fn feature_limit(&self, node: Node) -> FeatureSet {
        let index = usize::try_from(node.0).unwrap_or(1).saturating_sub(1);
        self.shape.limits.get(index).copied().unwrap_or(FeatureSet::HIGHEST)
    }

    fn cpg_config(boot: &BootContext<'_>, kind: DaemonType) -> messaging::cpg::Config {
        messaging::cpg::Config {
            kind: Some(kind),
            pid: pid(boot),
            host_name: format!("n{}", boot.node.0),
            track_quorum: kind == DaemonType::CRMD || kind == DaemonType::STONITH_NG,
            veto_shutdown: false,
            admit_gid: None,
            reaping: kind != DaemonType::CRMD,
            first_conn: 1,
        }
    }

    fn based(&self, boot: &BootContext<'_>) -> Based {
        let mut random = [0; 16];
        random[..4].copy_from_slice(&boot.node.0.to_le_bytes());
        random[4..12].copy_from_slice(&boot.epoch.to_le_bytes());
        let config = based::Config {
            cluster: Some(Self::cpg_config(boot, DaemonType::CIB)),
            codec: codec(),
            cluster_uid: None,
            seed: seed(boot),
            feature_limit: self.feature_limit(boot.node),
            newest_schema: Version::new(3, 9),
            files: based::StorageConfig::new(Path::new("/cib"), random),
        };
        Based::new(boot.now, config, Arc::new(RootOnly))
    }

    fn executor_config(boot: &BootContext<'_>) -> execd::Config {
        let places = AgentSettings {
            ocf_path: "/usr/lib/ocf/resource.d".into(),
            ocf_root: "/usr/lib/ocf".into(),
            ..AgentSettings::default()
        };
        execd::Config {
            places,
            cluster_user: None,
            buffer: codec().buffer,
            seed: seed(boot),
            sbd_timeout_ms: None,
            start_state: None,
            stores_claims: true,
        }
    }

    fn fencer(boot: &BootContext<'_>, sbd_timeout_ms: Option<u64>) -> Fencer {
        let settings = Settings {
            node_name: String::new(),
            pid: pid(boot),
            stand_alone: false,
            environment: Vec::new(),
            seed: seed(boot),
            pattern_matcher: |pattern, text| Some(pattern == text),
            sbd_timeout_ms,
        };
        let config = fenced::Config {
            cluster: Some(Self::cpg_config(boot, DaemonType::STONITH_NG)),
            with_cib: true,
            codec: codec(),
            cluster_uid: None,
            settings,
            reset: Reset::Reboot,
            flush: false,
        };
        Fencer::new(boot.now, config, Arc::new(RootOnly))
            .with_patterns(&system_libs::regex::PosixMatcher)
    }

    fn attrd_config(&self, boot: &BootContext<'_>) -> attrd::Config {
        attrd::Config {
            cluster: Self::cpg_config(boot, DaemonType::ATTRD),
            stand_alone: false,
            codec: codec(),
            cluster_uid: None,
            seed: seed(boot),
            feature_limit: self.feature_limit(boot.node),
            cpu_time: Arc::new(IdleHost { has_sbd: false }),
            patterns: Arc::new(LiteralMatcher),
            users: Arc::new(RootOnly),
        }
    }

    fn controller(&self, boot: &BootContext<'_>, sbd_timeout_ms: Option<u64>) -> Controller {
        let config = controld::Config {
            cluster: Self::cpg_config(boot, DaemonType::CRMD),
            codec: codec(),
            cluster_uid: None,
            seed: seed(boot),
            uuid: format!("{:08x}-0000-4000-8000-{:012x}", boot.node.0, boot.epoch),
            feature_limit: self.feature_limit(boot.node),
            sbd_timeout: sbd_timeout_ms.map(|ms| format!("{ms}ms")),
            start_state: None,
            action_limit: None,
        };
        Controller::new(
            config,
            Arc::new(IdleHost { has_sbd: sbd_timeout_ms.is_some() }),
            Arc::new(RootOnly),
        )
    }

    fn administrator(&self, boot: &BootContext<'_>) -> Administrator {
        let level = self.shape.common_limit();
        Administrator::new(boot.node, self.resource.clone(), level, codec())
    }
}

/// Wraps a core that reports no states, for use in a simulated node.
pub fn driven<D: sansio::edge::Daemon + 'static>(core: D) -> Box<dyn Machine> {
    Box::new(DaemonMachine::new(Opaque(core), None))
}

impl Stack for WholeStack {
    fn name(&self) -> &'static str {
        "whole"
    }

    fn daemons(&self) -> &[DaemonSpec] {
        if self.remotes.is_empty() { DAEMONS } else { &WITH_REMOTED }
    }

    fn knet_mtu(&self) -> Option<usize> {
        self.corosync.knet_mtu()
    }

    fn key(&self, configuration: u32) -> Option<u32> {
        self.corosync.key(configuration)
    }

    fn remote_nodes(&self) -> Vec<RemoteNode> {
        self.remotes.for_world()
    }

    fn runs(&self, node: Node, slot: usize) -> bool {
        let name = self.daemons()[slot].name;
        name == CLIENT || (name == REMOTED) == remotes::is_remote(node)
    }

    /// As pacemakerd does (PCMKD-7). It does not respawn Corosync, which has the first slot.
    fn needed_by(&self, slot: usize) -> Option<usize> {
        let controller = self.daemons().iter().position(|daemon| daemon.name == CONTROLLER)?;
        (1..controller).contains(&slot).then_some(controller)
    }

    fn boot(&self, slot: usize, boot: &BootContext<'_>) -> Box<dyn Machine> {
        match self.daemons()[slot].name {
            "corosync" => self.corosync.boot(0, boot),
            "pacemaker-based" => Box::new(DaemonMachine::new(
                CibReporter::new(self.based(boot), self.reports_digests),
                None,
            )),
            "pacemaker-execd" => driven(Executor::new(boot.now, Self::executor_config(boot))),
            REMOTED => {
                let config = execd::remoted::Config::new(Self::executor_config(boot));
                Box::new(DaemonMachine::new(Remoted::new(boot.now, config), None))
            }
            "pacemaker-schedulerd" => {
                let config = schedulerd::Config {
                    buffer: codec().buffer,
                    cluster_user: None,
                    seed: seed(boot),
                };
                InputSaver::wrap(Schedulerd::new(config, &system_libs::regex::PosixMatcher), boot)
            }
            CONTROLLER => Box::new(DcReporter::new(Box::new(DaemonMachine::new(
                self.controller(boot, None),
                None,
            )))),
            CLIENT => Box::new(DaemonMachine::new(self.administrator(boot), None)),
            "pacemaker-fenced" => driven(Self::fencer(boot, None)),
            "pacemaker-attrd" => {
                driven(AttributeManager::new(self.attrd_config(boot)).respawned(boot.is_respawn))
            }
            name => unreachable!("{name} is in the table and not here"),
        }
    }

    fn coverage(&self, slot: usize) -> Coverage {
        match self.daemons()[slot].name {
            // Campaigns with remote nodes aim too few faults at the cluster nodes to reach it all.
            CONTROLLER if self.remotes.is_empty() => Coverage::of::<Controller>(),
            _ => Coverage { states: Vec::new(), timers: Vec::new() },
        }
    }

    fn agent(&self, spawn: &Spawn) -> Option<AgentCall> {
        if spawn.program == FENCE_AGENT {
            return fence_call(&spawn.stdin);
        }
        let verb = match spawn.args.last()?.as_str() {
            // A migrating service is simulated as stopped between `migrate_to` and `migrate_from`.
            "start" | "migrate_from" => ResourceAction::Start,
            "stop" | "migrate_to" => ResourceAction::Stop,
            "monitor" => ResourceAction::Monitor,
            "promote" => ResourceAction::Promote,
            "demote" => ResourceAction::Demote,
            "meta-data" => return Some(AgentCall::Says { text: AGENT_METADATA.into() }),
            "notify" => return Some(AgentCall::Says { text: String::new() }),
            _ => return None,
        };
        let name = spawn.env.iter().find(|(name, _)| name == "OCF_RESOURCE_INSTANCE");
        Some(AgentCall::Resource { rsc: name?.1.clone(), verb })
    }

    fn trusts_probes(&self) -> bool {
        true
    }

    fn observed_name(&self, node: Node, rsc: &str) -> String {
        if shape::is_cloned(rsc) { format!("{rsc}:{node}") } else { rsc.into() }
    }

    fn initial_files(&self, _: Node) -> Vec<(&'static str, &'static str, Vec<u8>)> {
        let cib = self.shape.initial_cib(&self.resource, &self.remotes);
        vec![("pacemaker-based", "cib.xml", cib.into_bytes())]
    }

    fn configuration(
        &self,
        node: Node,
        layout: &ClusterLayout,
        number: u32,
    ) -> Result<Vec<u8>, String> {
        if remotes::is_remote(node) {
            return Ok(execd::remoted::encode_sbd_timeout(None));
        }
        self.corosync.configuration(node, layout, number)
    }
}

fn fence_call(input: &[u8]) -> Option<AgentCall> {
    let text = std::str::from_utf8(input).ok()?;
    let option =
        |name: &str| text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('='));
    let action = option("action")?;
    match action {
        "metadata" => Some(AgentCall::Says { text: FENCE_METADATA.into() }),
        "reboot" | "off" => {
            let target = option("port")?.strip_prefix('n')?.parse().ok().map(Node)?;
            Some(AgentCall::Fence { target, reboot: action == "reboot" })
        }
        _ => Some(AgentCall::Says { text: String::new() }),
    }
}
