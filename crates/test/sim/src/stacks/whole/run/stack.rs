//! The daemons of a scenario's nodes: the product, and the clients that feed the checkers.

use std::cell::RefCell;
use std::rc::Rc;

use sansio::edge::Spawn;
use sansio::observe::Node;
use scenario::{Action, NodeSet, Scenario, StepKind};

use super::corosync::CorosyncConf;
use super::initial_cib;
use super::writer::CibWriter;
use crate::stacks::corosync::{CLIENT, DAEMON as COROSYNC};
use crate::stacks::whole::WholeStack;
use crate::{AgentCall, BootContext, ClusterLayout, Coverage, DaemonSpec, Machine, Stack};

pub(super) const CIB_MANAGER: &str = "pacemaker-based";
const WRITER: &str = "cib-writer";

/// [`WholeStack`] with a scenario's files. A CPG client takes the administrator's place, because the
/// checker `order` needs deliveries.
pub(super) struct ScenarioStack {
    whole: WholeStack,
    daemons: Vec<DaemonSpec>,
    /// `None` without Pacemaker.
    cib: Option<String>,
    cloned: Vec<String>,
    pub(super) corosync: Rc<CorosyncConf>,
    /// The nodes of the last step `write`.
    pub(super) writers: Rc<RefCell<NodeSet>>,
}

impl ScenarioStack {
    pub(super) fn new(scenario: &Scenario) -> Result<Self, String> {
        let whole = WholeStack::default();
        let mut daemons =
            if scenario.pacemaker { whole.daemons() } else { whole.corosync.daemons() }.to_vec();
        if scenario.steps.iter().any(|step| matches!(step.kind, StepKind::Do(Action::Write(_)))) {
            daemons.push(DaemonSpec { name: WRITER, services: &[], datagrams: false });
        }
        Ok(Self {
            whole,
            daemons,
            cib: scenario.pacemaker.then(|| initial_cib::text(scenario)).transpose()?,
            cloned: scenario.clones.iter().map(|clone| clone.resource.clone()).collect(),
            corosync: Rc::new(CorosyncConf::new(scenario)),
            writers: Rc::default(),
        })
    }

    fn is_knet(&self) -> bool {
        self.corosync.has("totem.transport", "knet")
    }
}

impl Stack for ScenarioStack {
    fn name(&self) -> &'static str {
        self.whole.name()
    }

    fn daemons(&self) -> &[DaemonSpec] {
        &self.daemons
    }

    fn needed_by(&self, slot: usize) -> Option<usize> {
        self.whole.needed_by(slot).filter(|_| self.cib.is_some())
    }

    fn knet_mtu(&self) -> Option<usize> {
        self.is_knet().then_some(1500)
    }

    fn key(&self, _: u32) -> Option<u32> {
        self.is_knet().then_some(1)
    }

    fn boot(&self, slot: usize, boot: &BootContext<'_>) -> Box<dyn Machine> {
        match self.daemons[slot].name {
            COROSYNC => self.corosync.boot(boot),
            CLIENT => self.whole.corosync.boot(1, boot),
            WRITER => Box::new(CibWriter::new(boot, Rc::clone(&self.writers))),
            _ => self.whole.boot(slot, boot),
        }
    }

    fn coverage(&self, _: usize) -> Coverage {
        Coverage { states: Vec::new(), timers: Vec::new() }
    }

    fn agent(&self, spawn: &Spawn) -> Option<AgentCall> {
        self.whole.agent(spawn)
    }

    fn observed_name(&self, node: Node, rsc: &str) -> String {
        if self.cloned.iter().any(|id| id == rsc) { format!("{rsc}:{node}") } else { rsc.into() }
    }

    fn initial_files(&self, _: Node) -> Vec<(&'static str, &'static str, Vec<u8>)> {
        self.cib.iter().map(|cib| (CIB_MANAGER, "cib.xml", cib.clone().into_bytes())).collect()
    }

    fn configuration(&self, node: Node, _: &ClusterLayout, _: u32) -> Result<Vec<u8>, String> {
        Ok(self.corosync.read(node)?.encode())
    }
}
