//! The plans and checkers of [`WholeCampaign`], with the ideal ring in place of totem.

use std::sync::LazyLock;

use super::WholeCampaign;
use crate::Stack;
use crate::campaign::{Plan, Runner, Subject};

/// The `whole-ideal` campaign.
#[derive(Clone, Copy, Debug)]
pub struct IdealCampaign;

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

impl Subject for IdealCampaign {
    fn name(&self) -> &'static str {
        "whole-ideal"
    }

    fn plan(&self, seed: u64, nodes: Option<u32>) -> Plan {
        Plan { subject: &Self, ..WholeCampaign.plan(seed, nodes) }
    }

    fn runner(&self) -> Runner<'_> {
        Runner::Common(&WholeCampaign)
    }

    fn stack(&self, plan: &Plan) -> Box<dyn Stack> {
        let mut whole = super::whole(plan);
        whole.corosync.shape.ideal = true;
        Box::new(whole)
    }

    fn shape(&self, plan: &Plan) -> String {
        WholeCampaign.shape(plan)
    }

    fn runs_twice(&self, seed: u64) -> bool {
        WholeCampaign.runs_twice(seed)
    }

    fn faults(&self) -> &'static [&'static str] {
        &FAULTS
    }

    fn unreachable(&self) -> &'static [(&'static str, &'static str)] {
        WholeCampaign.unreachable()
    }

    fn mutants(&self) -> Vec<&'static str> {
        WholeCampaign.mutants()
    }

    fn mutant_plan(&self, mutant: &str, seed: u64) -> Plan {
        Plan { subject: &Self, ..WholeCampaign.mutant_plan(mutant, seed) }
    }
}
