//! The daemons of a generated cluster.

use std::cell::RefCell;
use std::collections::{BTreeSet, VecDeque};
use std::rc::Rc;
use std::sync::Arc;

use attrd::AttributeManager;
use execd::remoted::Remoted;
use pcmk_types::FeatureSet;
use sansio::edge::Spawn;
use sansio::observe::Node;

use super::case::{Case, Site, Trait};
use super::client::Client;
use super::config::{Config, NodeKind, SECOND};
use super::replica::Replica;
use super::tap::{Process, Tap, Tapped};
use super::xml;
use crate::stacks::corosync::shape::Shape as CorosyncShape;
use crate::stacks::corosync::{CLIENT, CorosyncStack, DAEMON as COROSYNC};
use crate::stacks::whole::remotes::is_remote;
use crate::stacks::whole::{CONTROLLER, DAEMONS, REMOTED, REMOTED_SPEC, WholeStack, driven};
use crate::{
    AgentCall, BootContext, ClusterLayout, Coverage, DaemonMachine, DaemonSpec, Machine,
    RemoteNode, Stack,
};

pub(super) const BASED: &str = "pacemaker-based";
pub(super) const FENCER: &str = "pacemaker-fenced";
pub(super) const EXECUTOR: &str = "pacemaker-execd";
pub(super) const ATTRD: &str = "pacemaker-attrd";
pub(super) const SCHEDULER: &str = "pacemaker-schedulerd";
pub(super) const KILLABLE: [&str; 7] =
    [COROSYNC, BASED, FENCER, EXECUTOR, ATTRD, SCHEDULER, CONTROLLER];

/// `SBD_WATCHDOG_TIMEOUT`.
pub(super) const SBD_TIMEOUT_MS: u64 = 5_000;

/// The state that the `Driver`, which plays the agents and faults, shares with the simulated daemons.
pub(super) struct Shared {
    /// What the daemons have done since the driver last looked, as their `Tap`s report it.
    pub events: VecDeque<(Process, Tapped)>,
    pub ring: CorosyncStack,
    pub corosync_only: BTreeSet<Node>,
}

pub(super) struct GeneratedStack {
    whole: WholeStack,
    daemons: Vec<DaemonSpec>,
    config: Config,
    site: Site,
    pub shared: Rc<RefCell<Shared>>,
}

pub(super) fn has_sbd(config: &Config, site: &Site, node: Node) -> bool {
    config.fencing.has_watchdog()
        && !site.has(Trait::NoSbd(node))
        && crate::stacks::whole::remotes::container(node).is_none()
}

impl GeneratedStack {
    pub(super) fn new(case: &Case, installed: &Config) -> Self {
        let mut shape =
            CorosyncShape { ideal: !case.site.has(Trait::Totem), ..CorosyncShape::plain() };
        let count = installed.cluster_nodes().count();
        if count == 2 {
            shape.quorum.push("two_node: 1".into());
        }
        // Daemons stop in reverse order. The client comes early, because agents need the tools
        // until the last resource has stopped.
        let mut daemons = DAEMONS.to_vec();
        daemons[1..].rotate_right(1);
        daemons.push(REMOTED_SPEC);
        let mut whole = WholeStack::default();
        whole.shape.level = case.site.feature_set.unwrap_or(FeatureSet::DEFAULT);
        whole.shape.limits = vec![whole.shape.level; count + 1];
        let (events, corosync_only) = Default::default();
        let shared = Shared { events, ring: CorosyncStack { shape }, corosync_only };
        let (config, site) = (installed.clone(), case.site.clone());
        Self { whole, daemons, config, site, shared: Rc::new(RefCell::new(shared)) }
    }

    fn sbd_timeout_ms(&self, node: Node) -> Option<u64> {
        has_sbd(&self.config, &self.site, node).then_some(SBD_TIMEOUT_MS)
    }

    fn daemon(&self, name: &str, boot: &BootContext<'_>) -> Box<dyn Machine> {
        let sbd_timeout_ms = self.sbd_timeout_ms(boot.node);
        match name {
            COROSYNC => self.shared.borrow().ring.boot(0, boot),
            CLIENT => Box::<Client>::default(),
            BASED => Box::new(DaemonMachine::new(self.whole.based(boot), None)),
            FENCER => driven(WholeStack::fencer(boot, sbd_timeout_ms)),
            CONTROLLER => {
                Box::new(DaemonMachine::new(self.whole.controller(boot, sbd_timeout_ms), None))
            }
            ATTRD => {
                let patterns = Arc::new(Regexes);
                let config = attrd::Config { patterns, ..self.whole.attrd_config(boot) };
                driven(AttributeManager::new(config).respawned(boot.is_respawn))
            }
            REMOTED => {
                let config = execd::Config { sbd_timeout_ms, ..WholeStack::executor_config(boot) };
                Box::new(DaemonMachine::new(
                    Remoted::new(boot.now, execd::remoted::Config::new(config)),
                    None,
                ))
            }
            _ => {
                let slot = DAEMONS.iter().position(|daemon| daemon.name == name);
                self.whole.boot(slot.expect("both stacks have this daemon"), boot)
            }
        }
    }
}

struct Regexes;

impl attrd::PatternMatcher for Regexes {
    fn matching(&self, pattern: &str, names: &[&str]) -> Result<Vec<bool>, attrd::PatternError> {
        let regex =
            system_libs::regex::Regex::new(pattern, false).map_err(|error| error.to_string())?;
        Ok(names.iter().map(|name| regex.matches(name)).collect())
    }
}

impl Stack for GeneratedStack {
    fn name(&self) -> &'static str {
        "generated"
    }

    fn daemons(&self) -> &[DaemonSpec] {
        &self.daemons
    }

    fn remote_nodes(&self) -> Vec<RemoteNode> {
        let remotes = self.config.nodes.iter().filter_map(|(id, node)| {
            let container = match &node.kind {
                NodeKind::Cluster => return None,
                NodeKind::Remote { .. } => None,
                NodeKind::Guest { container } => Some(container.clone()),
            };
            Some(RemoteNode { node: *id, container, published_port: None })
        });
        let replicas = Replica::all(&self.config).map(|it| RemoteNode {
            node: it.node(),
            container: Some(it.container()),
            published_port: Some(it.port()),
        });
        remotes.chain(replicas).collect()
    }

    fn runs(&self, node: Node, slot: usize) -> bool {
        match self.daemons[slot].name {
            CLIENT => true,
            REMOTED => is_remote(node),
            COROSYNC => !is_remote(node),
            _ => !is_remote(node) && !self.shared.borrow().corosync_only.contains(&node),
        }
    }

    fn needed_by(&self, slot: usize) -> Option<usize> {
        let controller = self.daemons.iter().position(|daemon| daemon.name == CONTROLLER)?;
        (1..controller).contains(&slot).then_some(controller)
    }

    /// The limits of the systemd units, and of pacemakerd (PCMKD-4).
    fn stop_timeout_ns(&self, slot: usize) -> u64 {
        let stops_resources = [CONTROLLER, REMOTED].contains(&self.daemons[slot].name);
        (if stops_resources { 1_800 } else { 180 }) * SECOND
    }

    fn boot(&self, slot: usize, boot: &BootContext<'_>) -> Box<dyn Machine> {
        let daemon = self.daemons[slot].name;
        let process = Process { node: boot.node, daemon, epoch: boot.epoch };
        let is_upstream = daemon == CONTROLLER && self.site.has(Trait::UpstreamPeer(boot.node));
        Box::new(Tap::new(self.daemon(daemon, boot), process, is_upstream, &self.shared))
    }

    fn coverage(&self, _: usize) -> Coverage {
        Coverage { states: Vec::new(), timers: Vec::new() }
    }

    fn agent(&self, _: &Spawn) -> Option<AgentCall> {
        unreachable!("the tap gives every child process to the driver")
    }

    fn initial_files(&self, _: Node) -> Vec<(&'static str, &'static str, Vec<u8>)> {
        let cib = format!(
            "<cib crm_feature_set='{}' validate-with='pacemaker-3.9' epoch='1' num_updates='0' \
             admin_epoch='0'>{}</cib>\n",
            self.whole.shape.level,
            xml::configuration(&self.config, 0, ""),
        );
        vec![(BASED, "cib.xml", cib.into_bytes())]
    }

    fn configuration(
        &self,
        node: Node,
        layout: &ClusterLayout,
        number: u32,
    ) -> Result<Vec<u8>, String> {
        if is_remote(node) {
            return Ok(execd::remoted::encode_sbd_timeout(self.sbd_timeout_ms(node)));
        }
        self.shared.borrow().ring.configuration(node, layout, number)
    }
}
