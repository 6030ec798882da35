//! Faults that resemble the loss of a node, with `fast_failover`, with `max_pause` and with neither.
//!
//! A seed has the same cluster and faults in all subjects, so their false evictions can be
//! compared.

#[cfg(test)]
mod tests;
mod trial;

use sansio::Rng;
use sansio::observe::{Event, Node, Observation};
use scenario::ObservedState;
use scenario::checkers::Settings;

use self::trial::{BEGIN_NS, MAX_PAUSE_MS, TOKEN_MS, Trial};
use super::faults::SECOND;
use super::{CONVERGE_NS, WholeCampaign, dc, membership_problem, misplaced_resource, size_and_rng};
use crate::campaign::{AnyShape, FaultGenerator, Plan, RSC, Recovery, Runner, Subject};
use crate::stacks::corosync::CorosyncStack;
use crate::stacks::corosync::knet::KnetShape;
use crate::stacks::corosync::shape::Shape as CorosyncShape;
use crate::stacks::whole::{Shape, WholeStack};
use crate::{Stack, World};

/// Clusters with power fencing, in which one node fails or only seems to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailoverCampaign {
    /// With `fast_failover`.
    Fast,
    /// With only a token timeout.
    Usual,
    /// With `max_pause` at the longest pause that the usual timers always tolerate.
    MaxPause,
}

impl Subject for FailoverCampaign {
    fn name(&self) -> &'static str {
        match self {
            Self::Fast => "fast-failover",
            Self::Usual => "usual-failover",
            Self::MaxPause => "max-pause",
        }
    }

    fn plan(&self, seed: u64, nodes: Option<u32>) -> Plan {
        let (nodes, rng) = size_and_rng(seed, nodes);
        let (all, daemons) = ((1..=nodes).map(Node).collect(), vec!["corosync"]);
        let mut maker = FaultGenerator { nodes: all, daemons, rng, faults: Vec::new(), length: 0 };
        Trial::of(seed).draw(&mut maker);
        let mut faults = maker.faults;
        faults.sort_by_key(|timed| timed.at);
        let subject = match self {
            Self::Fast => &Self::Fast,
            Self::Usual => &Self::Usual,
            Self::MaxPause => &Self::MaxPause,
        };
        Plan {
            seed,
            nodes,
            subject,
            shape: AnyShape::default(),
            local_bound: 256,
            shadow: false,
            faults,
            heal_at: BEGIN_NS + 5 * SECOND,
        }
    }

    fn runner(&self) -> Runner<'_> {
        Runner::Common(self)
    }

    fn shape(&self, plan: &Plan) -> String {
        format!("{:?} with {:?}", Trial::of(plan.seed), knet(plan))
    }

    fn runs_twice(&self, seed: u64) -> bool {
        WholeCampaign.runs_twice(seed)
    }

    fn stack(&self, plan: &Plan) -> Box<dyn Stack> {
        let mut shape = Shape { either: plan.nodes == 2, nodes: plan.nodes, ..Shape::default() };
        let options = [("stonith-timeout", "20s"), ("cluster-recheck-interval", "25s")];
        shape.options.extend(options.map(|(name, value)| (name.into(), value.into())));
        let supporters = plan.nodes - u32::from(Trial::of(plan.seed) == Trial::MixedRing);
        let fast_failover = (1..=supporters).map(Node).filter(|_| *self == Self::Fast).collect();
        let ring = CorosyncShape {
            token_ms: TOKEN_MS,
            knet: knet(plan),
            fast_failover,
            max_pause_ms: (*self == Self::MaxPause).then_some(MAX_PAUSE_MS),
            ..shape.corosync_shape()
        };
        Box::new(WholeStack {
            corosync: CorosyncStack { shape: ring },
            shape,
            resource: RSC.into(),
            ..WholeStack::default()
        })
    }

    fn covers_daemons(&self) -> bool {
        false
    }

    fn faults(&self) -> &'static [&'static str] {
        &[
            "fault: cut",
            "fault: daemon killed",
            "fault: daemon paused",
            "fault: datagram lost",
            "fault: node frozen",
            "fault: node killed",
            "fault: one-way cut",
            "power: fenced",
        ]
    }

    fn mutants(&self) -> Vec<&'static str> {
        Vec::new()
    }
}

impl Recovery for FailoverCampaign {
    fn settings(&self, plan: &Plan, settings: &mut Settings) {
        super::common_settings(settings, TOKEN_MS, plan.nodes == 2);
    }

    fn judge(&self, plan: &Plan, seen: &[Observation], settings: &Settings) -> Option<String> {
        let (trial, eviction_ms) = (Trial::of(plan.seed), first_eviction_ms(plan, seen));
        dc::duplicate_dc(seen, settings).or_else(|| {
            (!trial.allows(eviction_ms, *self))
                .then(|| format!("{trial:?}: the first eviction came after {eviction_ms:?} ms"))
        })
    }

    fn outcomes(&self, plan: &Plan, seen: &[Observation]) -> Vec<&'static str> {
        let is_evicted = first_eviction_ms(plan, seen).is_some();
        Trial::of(plan.seed).false_eviction().filter(|_| is_evicted).into_iter().collect()
    }

    fn converge_ns(&self, _: &Plan) -> u64 {
        CONVERGE_NS
    }

    fn obstacle(
        &self,
        _: &Plan,
        world: &World,
        picture: &ObservedState,
        _: usize,
    ) -> Option<String> {
        membership_problem(world, picture).or_else(|| misplaced_resource(picture, vec![RSC.into()]))
    }
}

/// Half of the clusters use udpu, and the others one or two knet links.
fn knet(plan: &Plan) -> Option<KnetShape> {
    let links = Rng::new(plan.seed).fork(0xfa57).pick(&[0, 0, 1, 2]).copied();
    links.filter(|links| *links > 0).map(KnetShape::usual)
}

/// The time from the first fault until any node has a ring that lacks a member.
fn first_eviction_ms(plan: &Plan, seen: &[Observation]) -> Option<u64> {
    let begin = plan.faults.first()?.at;
    let smaller = seen.iter().filter(|seen| seen.at >= begin).find(|seen| {
        matches!(&seen.event, Event::View { members, .. } if members.len() < plan.nodes as usize)
    });
    smaller.map(|seen| (seen.at - begin) / 1_000_000)
}
