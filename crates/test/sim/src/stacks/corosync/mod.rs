//! The `corosync` stack: Corosync as one core, and a client that uses all its services.

pub(super) mod campaign;
mod client;
mod failed_start;
pub mod knet;
pub mod shape;

use membership::{Membership, Setup};
use sansio::edge::Spawn;
use sansio::observe::Node;

use crate::Machine;
pub use crate::campaign::CLIENT;
use crate::engine::ideal::IdealDaemon;
use crate::engine::machine::DaemonMachine;
use crate::engine::stack::{AgentCall, BootContext, ClusterLayout, Coverage, DaemonSpec, Stack};

use client::Client;
use failed_start::FailedStart;
use shape::Shape;

/// The `corosync` stack.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CorosyncStack {
    pub shape: Shape,
}

/// The daemon's name.
pub const DAEMON: &str = "corosync";

const DAEMONS: &[DaemonSpec] = &[
    DaemonSpec {
        name: DAEMON,
        services: &["cmap", "cfg", "cpg", "quorum", "votequorum"],
        datagrams: true,
    },
    DaemonSpec { name: CLIENT, services: &[], datagrams: false },
];

impl Stack for CorosyncStack {
    fn name(&self) -> &'static str {
        "corosync"
    }

    fn daemons(&self) -> &[DaemonSpec] {
        DAEMONS
    }

    fn knet_mtu(&self) -> Option<usize> {
        self.shape.knet.as_ref().map(|knet| knet.mtu)
    }

    fn key(&self, configuration: u32) -> Option<u32> {
        self.shape.knet.as_ref()?.key(configuration)
    }

    fn boot(&self, slot: usize, boot: &BootContext<'_>) -> Box<dyn Machine> {
        match slot {
            0 => self.daemon(boot),
            _ => {
                let work = self.shape.work.clone();
                let setup = client::Setup { node: boot.node, epoch: boot.epoch, work };
                let make = || Client::new(boot.now, setup.clone());
                Box::new(DaemonMachine::new(make(), boot.shadow.then(make)))
            }
        }
    }

    fn coverage(&self, slot: usize) -> Coverage {
        match slot {
            0 => Coverage::of::<Membership>(),
            _ => Coverage::of::<Client>(),
        }
    }

    fn agent(&self, _: &Spawn) -> Option<AgentCall> {
        None
    }

    fn configuration(
        &self,
        node: Node,
        layout: &ClusterLayout,
        number: u32,
    ) -> Result<Vec<u8>, String> {
        let source = self.shape.config_source(node, layout, number);
        // Like the real process, validate the configuration before passing it to the core.
        source.config().map_err(|error| error.to_string())?;
        Ok(source.encode())
    }
}

impl CorosyncStack {
    fn daemon(&self, boot: &BootContext<'_>) -> Box<dyn Machine> {
        let setup = Setup {
            source: self.shape.config_source(boot.node, boot.layout, boot.configuration),
            stored_ring_id: (boot.read)(&membership::ring_id_file(boot.node)),
            stored_votes: (boot.read)(membership::VOTES_FILE),
            is_idle: boot.is_idle,
            votes_on_reload: true,
            cluster_uid: None,
            datagram_overhead: 0,
            seed: u64::from(boot.node.0) << 32 | boot.epoch,
        };
        if self.shape.ideal {
            return match IdealDaemon::new(boot.now, setup) {
                Ok(daemon) => Box::new(daemon),
                Err(error) => Box::new(FailedStart::new(error)),
            };
        }
        match Membership::new(boot.now, setup.clone()) {
            Ok(core) => {
                let shadow = boot.shadow.then(|| core.clone());
                Box::new(DaemonMachine::new(core, shadow))
            }
            Err(error) => Box::new(FailedStart::new(error.to_string())),
        }
    }
}
