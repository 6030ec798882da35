//! The plans and checkers of [`Cluster`], with the ideal ring in place of totem.

use std::sync::LazyLock;

use super::Cluster;
use crate::Stack;
use crate::campaign::{Plan, Runner, Subject};

/// The `whole-ideal` campaign.
#[derive(Clone, Copy, Debug)]
#[deprecated = "later:IdealCluster=IdealCampaign"]
pub struct IdealCluster;

/// Plans reach these counters through totem's datagrams and its ring ID file. A full disk under
/// the CIB manager counts as "steps failed".
const TOTEM_FAULTS: [&str; 5] = [
    "fault: cut",
    "fault: datagram doubled",
    "fault: datagram lost",
    "fault: disk full",
    "fault: one-way cut",
];

static FAULTS: LazyLock<Vec<&str>> = LazyLock::new(|| {
    super::FAULTS.iter().copied().filter(|fault| !TOTEM_FAULTS.contains(fault)).collect()
});

impl Subject for IdealCluster {
    fn name(&self) -> &'static str {
        "whole-ideal"
    }

    fn plan(&self, seed: u64, nodes: Option<u32>) -> Plan {
        Plan { subject: &Self, ..Cluster.plan(seed, nodes) }
    }

    fn runner(&self) -> Runner<'_> {
        Runner::Common(&Cluster)
    }

    fn stack(&self, plan: &Plan) -> Box<dyn Stack> {
        let mut whole = super::whole(plan);
        whole.corosync.shape.ideal = true;
        Box::new(whole)
    }

    fn shape(&self, plan: &Plan) -> String {
        Cluster.shape(plan)
    }

    fn lives_twice(&self, seed: u64) -> bool {
        Cluster.lives_twice(seed)
    }

    fn faults(&self) -> &'static [&'static str] {
        &FAULTS
    }

    fn unreachable(&self) -> &'static [(&'static str, &'static str)] {
        Cluster.unreachable()
    }

    fn mutants(&self) -> Vec<&'static str> {
        Cluster.mutants()
    }

    fn hunting_plan(&self, mutant: &str, seed: u64) -> Plan {
        Plan { subject: &Self, ..Cluster.hunting_plan(mutant, seed) }
    }
}
