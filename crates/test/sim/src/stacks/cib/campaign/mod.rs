//! Campaigns of the CIB manager.

mod menu;
mod profile;

use sansio::Rng;
use sansio::observe::Node;
use scenario::ObservedState;

use crate::campaign::draw::{FaultGenerator, SECOND};
use crate::campaign::{AnyShape, Plan, Recovery, Runner, Subject, ring_obstacle};
use crate::stacks::cib::shape::Shape;
use crate::stacks::cib::{CibManager, DAEMON};
use crate::stacks::corosync::{CLIENT, DAEMON as COROSYNC};
use crate::{Stack, World};
use profile::Profile;

/// The campaign that tests the CIB manager on Corosync.
pub(in crate::stacks) struct CibCampaign;

impl Subject for CibCampaign {
    fn name(&self) -> &'static str {
        "cib"
    }

    fn plan(&self, seed: u64, nodes: Option<u32>) -> Plan {
        let mut rng = Rng::new(seed).fork(0x00c1_b0c1);
        let profile = Profile::draw(&mut rng);
        plan(seed, rng, profile, nodes)
    }

    fn runner(&self) -> Runner<'_> {
        Runner::Common(self)
    }

    fn mutant_plan(&self, mutant: &str, seed: u64) -> Plan {
        let rng = Rng::new(seed).fork(0x00c1_b0c2);
        match Profile::for_mutant(mutant) {
            Some(profile) => plan(seed, rng, profile, None),
            None => self.plan(seed, None),
        }
    }

    fn stack(&self, plan: &Plan) -> Box<dyn Stack> {
        Box::new(CibManager::new(shape(plan).clone()))
    }

    fn shape(&self, plan: &Plan) -> String {
        format!("Cib({:?})", plan.shape)
    }

    fn faults(&self) -> &'static [&'static str] {
        FAULTS
    }

    fn unreachable(&self) -> &'static [(&'static str, &'static str)] {
        UNREACHABLE
    }

    fn mutants(&self) -> Vec<&'static str> {
        let all = based::MUTANTS.iter().chain(messaging::cpg::MUTANTS);
        all.copied().filter(|mutant| !is_excluded(mutant)).collect()
    }
}

impl Recovery for CibCampaign {
    fn settings(&self, plan: &Plan, settings: &mut scenario::checkers::Settings) {
        settings.separate_observers = true;
        settings.may_restart_lower = settings.votes.keys().copied().collect();
        settings.pause_ns = u64::from(shape(plan).ring.token_ms) * 1_600_000;
    }

    /// Allows for rings to merge, daemons to restart and interrupted joins to be repeated, and for
    /// the digest comparison that follows after five seconds.
    fn converge_ns(&self, _: &Plan) -> u64 {
        90 * SECOND
    }

    fn heal(&self, world: &mut World) {
        for node in world.nodes() {
            world.order(node, CLIENT, "quiet").expect("the client is a daemon");
        }
    }

    /// Requires one quorate ring of all nodes, and then asks the ledger.
    fn obstacle(
        &self,
        _: &Plan,
        world: &World,
        picture: &ObservedState,
        _: usize,
    ) -> Option<String> {
        ring_obstacle(picture, &world.nodes()).or_else(|| world.stack().obstacle())
    }

    fn nudge(&self, world: &mut World) {
        for node in world.nodes() {
            for order in ["quiet", "probe"] {
                world.order(node, CLIENT, order).expect("the client is a daemon");
            }
        }
    }
}

fn shape(plan: &Plan) -> &Shape {
    plan.shape.get()
}

fn plan(seed: u64, mut rng: Rng, profile: Profile, nodes: Option<u32>) -> Plan {
    let nodes = nodes.unwrap_or_else(|| profile.nodes(&mut rng));
    let shape = profile.shape(&mut rng, nodes);
    let length = rng.range(8, 20) * SECOND;
    let mut generator = FaultGenerator {
        nodes: (1..=nodes).map(Node).collect(),
        daemons: vec![COROSYNC, DAEMON, CLIENT],
        rng,
        faults: Vec::new(),
        length,
    };
    generator.generate(profile.menu());
    let FaultGenerator { mut rng, mut faults, length, .. } = generator;
    faults.sort_by_key(|timed| timed.at);
    let bounds = [64, 256, 256];
    Plan {
        seed,
        nodes,
        subject: &CibCampaign,
        shape: AnyShape::new(shape),
        local_bound: rng.pick(&bounds).copied().unwrap_or(256),
        shadow: rng.chance(100),
        faults,
        heal_at: length + SECOND,
    }
}

/// The mutants that this campaign is unlikely to detect, each with the reason. Unit tests detect
/// them (`cargo nextest run -p based -p messaging`).
const EXCLUDED_MUTANTS: &[(&str, &str)] = &[
    ("BASED-1/remove", "no client of the campaign writes where it may only read"),
    ("BASED-1/weaken", "every client of the campaign is root"),
    ("BASED-2/remove", "a join has a CIB sent to all before digests are compared"),
    ("BASED-2/weaken", "a join has a CIB sent to all before digests are compared"),
    ("BASED-3/remove", "no node sends a local-only request to a peer"),
    ("BASED-3/weaken", "no node sends a local-only request to a peer"),
    ("BASED-4/remove", "every node of the campaign knows transactions"),
    ("BASED-4/weaken", "a whole CIB more changes nothing"),
    ("BASED-5/remove", "the driver gives up whom the daemon does not"),
    ("BASED-5/weaken", "every client of the campaign is root"),
    ("BASED-17/remove", "every client of the campaign is root"),
    ("BASED-17/weaken", "every client of the campaign is root"),
    ("BASED-18/remove", "an accepted request waits for the disk, which recovers"),
    ("BASED-18/weaken", "an accepted request waits for the disk, which recovers"),
    ("BASED-19/remove", "a controller that waits or is refused asks again until the disk is well"),
    ("BASED-19/weaken", "a controller that waits or is refused asks again until the disk is well"),
    ("LINK-1/weaken", "a node that rejoins the group gets a full sync, as it does after a start"),
    ("LINK-2/remove", "each writer waits for its reply, and writers are independent"),
    ("LINK-2/weaken", "each writer waits for its reply, and writers are independent"),
];

fn is_excluded(mutant: &str) -> bool {
    EXCLUDED_MUTANTS.iter().any(|(name, _)| *name == mutant)
}

const FAULTS: &[&str] = &[
    "copies: compared",
    "fault: calendar jumps",
    "fault: connection refused",
    "fault: cut",
    "fault: daemon killed",
    "fault: daemon paused",
    "fault: datagram doubled",
    "fault: datagram lost",
    "fault: disk full",
    "fault: disk lost",
    "fault: steps failed",
    "fault: node frozen",
    "fault: node killed",
    "fault: node leaves in good order",
    "fault: one-way cut",
    "fault: slow local messages",
    "fault: unsynced write lost",
    "join: another node's CIB is taken",
    "join: done",
    "join: too long",
    "join: versions differ",
    "loss: gone with its node",
    "loss: in a join",
    "order: another admin_epoch",
    "order: another feature set",
    "order: many changes at once",
    "refused: a patch that does not fit",
    "refused: not there",
    "refused: the disk is not well",
    "refused: old data",
    "refused: the schema",
    "refused: there already",
    "restart: without what nobody was told of",
    "step: patch ignored",
    "step: whole CIB asked for",
    "step: whole CIB refused",
    "step: whole CIB taken",
    "write: acknowledged",
    "write: bump",
    "write: burst",
    "write: bulk",
    "write: create",
    "write: delete",
    "write: delete by an expression",
    "write: modify",
    "write: patch",
    "write: replace",
    "write: status",
    "write: transaction",
];

/// The states and timers that no plan reaches:
/// - Only the simulated controller tracks quorum, and no client watches for shutdowns.
/// - A Corosync that has returned the node list also accepts a group join.
/// - Messages and shutdown requests are answered within their ten-second timeout.
/// - Only a slower ring refuses a message fragment, or makes a daemon leave its group with unsent
///   messages.
const UNREACHABLE: &[(&str, &str)] = &[
    ("based", "exit"),
    ("based", "group"),
    ("based", "leave"),
    ("based", "quorum"),
    ("based", "resend"),
    ("based", "stuck"),
    ("based", "watch"),
    ("client", "group"),
    ("client", "leave"),
    ("client", "quorum"),
    ("client", "resend"),
    ("client", "stuck"),
    ("client", "watch"),
];
