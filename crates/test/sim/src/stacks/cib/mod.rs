//! The stack `cib`. Each node runs Corosync, the CIB manager, and a client that writes, reads and
//! acts as the controller.
//!
//! The simulated controller does the minimum that a cluster needs. The lowest node of its process
//! group makes its CIB manager the primary, asks all nodes for their CIB versions, and has the node
//! with the highest version send its CIB to all.

pub(super) mod campaign;
mod client;
mod ledger;
mod monitored;
pub mod shape;

use std::cell::RefCell;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;

use based::Based;
use messaging::cluster::DaemonType;
use messaging::ipc::{Codec, Users};
use sansio::edge::Spawn;
use sansio::observe::Node;

use crate::Machine;
use crate::engine::machine::DaemonMachine;
use crate::engine::stack::{AgentCall, BootContext, ClusterLayout, Coverage, DaemonSpec, Stack};
use crate::stacks::corosync::CorosyncStack;
use client::Client;
use ledger::Ledger;
use monitored::MonitoredBased;
use shape::Shape;

/// The CIB manager's name.
pub const DAEMON: &str = "based";

const DAEMONS: &[DaemonSpec] = &[
    DaemonSpec {
        name: crate::stacks::corosync::DAEMON,
        services: &["cmap", "cfg", "cpg", "quorum", "votequorum"],
        datagrams: true,
    },
    DaemonSpec { name: DAEMON, services: &based::SERVICES, datagrams: false },
    DaemonSpec { name: crate::stacks::corosync::CLIENT, services: &[], datagrams: false },
];

/// The IPC buffer sizes, without and with bulk values in the workload.
const BUFFER: usize = 128 << 10;
const BULK_BUFFER: usize = 8 << 20;

/// The stack `cib`.
pub struct CibManager {
    shape: Shape,
    ring: CorosyncStack,
    ledger: Rc<RefCell<Ledger>>,
}

impl CibManager {
    pub fn new(shape: Shape) -> Self {
        let ring = CorosyncStack { shape: shape.ring.clone() };
        Self { shape, ring, ledger: Rc::default() }
    }

    fn codec(&self) -> Codec {
        Codec { buffer: if self.shape.work.bulk > 0 { BULK_BUFFER } else { BUFFER } }
    }

    fn config(&self, boot: &BootContext<'_>) -> based::Config {
        let cluster = messaging::cpg::Config {
            kind: Some(DaemonType::CIB),
            pid: pid(boot),
            host_name: format!("n{}", boot.node.0),
            track_quorum: false,
            veto_shutdown: false,
            admit_gid: None,
            reaping: true,
            first_conn: 1,
        };
        let mut random = [0; 16];
        random[..4].copy_from_slice(&boot.node.0.to_le_bytes());
        random[4..12].copy_from_slice(&boot.epoch.to_le_bytes());
        based::Config {
            cluster: Some(cluster),
            codec: self.codec(),
            cluster_uid: None,
            seed: u64::from(boot.node.0) << 32 | boot.epoch,
            feature_limit: self.shape.limit(boot.node),
            newest_schema: self.shape.newest_schema,
            files: based::StorageConfig::new(Path::new("/cib"), random),
        }
    }

    fn based(&self, boot: &BootContext<'_>) -> Based {
        Based::new(boot.now, self.config(boot), Arc::new(Root))
    }

    fn client(&self, boot: &BootContext<'_>) -> Client {
        let setup = client::Setup {
            node: boot.node,
            epoch: boot.epoch,
            pid: pid(boot),
            codec: self.codec(),
            work: self.shape.work.clone(),
            level: self.shape.common_limit(),
        };
        Client::new(boot.now, setup)
    }
}

fn pid(boot: &BootContext<'_>) -> u32 {
    100 + u32::try_from(boot.epoch).unwrap_or(u32::MAX - 100)
}

/// Every client is root.
struct Root;

impl Users for Root {
    fn name(&self, uid: u32) -> Option<String> {
        (uid == 0).then(|| "root".to_string())
    }
}

impl Stack for CibManager {
    fn name(&self) -> &'static str {
        "cib"
    }

    fn daemons(&self) -> &[DaemonSpec] {
        DAEMONS
    }

    fn boot(&self, slot: usize, boot: &BootContext<'_>) -> Box<dyn Machine> {
        match slot {
            0 => self.ring.boot(slot, boot),
            1 => {
                let shadow = boot.shadow.then(|| self.based(boot));
                let inner = DaemonMachine::new(self.based(boot), shadow);
                Box::new(MonitoredBased::new(inner, self.ledger.clone(), boot.node, boot.epoch))
            }
            _ => {
                // The shadow has no ledger, or everything would be reported twice.
                let shadow = boot.shadow.then(|| self.client(boot));
                let client = self.client(boot).with_ledger(self.ledger.clone());
                Box::new(DaemonMachine::new(client, shadow))
            }
        }
    }

    /// Corosync's states and timers are covered by its own campaign.
    fn coverage(&self, slot: usize) -> Coverage {
        match slot {
            0 => Coverage { states: Vec::new(), timers: Vec::new() },
            1 => Coverage::of::<Based>(),
            _ => Coverage::of::<Client>(),
        }
    }

    fn agent(&self, _: &Spawn) -> Option<AgentCall> {
        None
    }

    fn initial_files(&self, _: Node) -> Vec<(&'static str, &'static str, Vec<u8>)> {
        match self.shape.empty {
            true => Vec::new(),
            false => vec![(DAEMON, "cib.xml", self.shape.initial_cib().into_bytes())],
        }
    }

    fn disk_lost(&self, node: Node) {
        self.ledger.borrow_mut().disk_lost(node);
    }

    fn healed(&self) {
        self.ledger.borrow_mut().healed();
    }

    fn obstacle(&self) -> Option<String> {
        self.ledger.borrow().obstacle()
    }

    fn tally(&self) -> Vec<(&'static str, u64)> {
        self.ledger.borrow().tally()
    }

    fn configuration(
        &self,
        node: Node,
        layout: &ClusterLayout,
        number: u32,
    ) -> Result<Vec<u8>, String> {
        self.ring.configuration(node, layout, number)
    }
}
