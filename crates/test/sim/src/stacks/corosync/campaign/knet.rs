//! The `knet` campaign: Corosync with the knet transport.
//!
//! Half of the seeds add link faults to those of [`CorosyncCampaign`]. The others have only faults
//! that knet must hide, one at a time, and their membership must never change.

use sansio::Rng;
use sansio::edge::Link;
use sansio::observe::{Event, Node, Observation};
use scenario::ObservedState;

use super::profile::Profile;
use super::{CorosyncCampaign, build_plan};
use crate::campaign::draw::{DrawFault, FaultGenerator, MILLI, SECOND};
use crate::campaign::{Fault, LinkFault, Plan, Recovery, Runner, Subject};
use crate::stacks::corosync::knet::KnetShape;
use crate::stacks::corosync::shape::{Shape, configuration};
use crate::{Stack, World};

/// By this time a healthy cluster has formed.
const FORMED_NS: u64 = 3 * SECOND;

pub(in crate::stacks) struct KnetCampaign;

impl Subject for KnetCampaign {
    fn name(&self) -> &'static str {
        "knet"
    }

    fn plan(&self, seed: u64, requested_nodes: Option<u32>) -> Plan {
        let mut rng = Rng::new(seed).fork(0x6e7);
        let (profile, nodes, mut shape) = loop {
            let profile = Profile::draw(&mut rng, requested_nodes);
            let nodes = requested_nodes.unwrap_or(profile.nodes);
            let shape = profile.shape(&mut rng, nodes);
            if shape.listed && (profile.any_size || nodes == profile.nodes) {
                break (profile, nodes, shape);
            }
        };
        let knet = draw_links(&mut rng);
        (shape.multicast, shape.netmtu, shape.knet) = (false, 65_536, Some(knet.clone()));
        if knet.must_stay_whole {
            shape.token_ms = shape.token_ms.max(1000);
            return build_plan(seed, rng, (nodes, shape), |maker| add_masked_faults(maker, &knet));
        }
        let mut menu = profile.menu(&shape);
        menu.extend([cut_link as DrawFault, lose_packets, flap, shrink_mtu, slow_node]);
        build_plan(seed, rng, (nodes, shape), |maker| maker.generate(&menu))
    }

    fn runner(&self) -> Runner<'_> {
        Runner::Common(self)
    }

    fn runs_twice(&self, seed: u64) -> bool {
        seed.is_multiple_of(10)
    }

    fn stack(&self, plan: &Plan) -> Box<dyn Stack> {
        CorosyncCampaign.stack(plan)
    }

    fn shape(&self, plan: &Plan) -> String {
        CorosyncCampaign.shape(plan)
    }

    fn faults(&self) -> &'static [&'static str] {
        &[
            "fault: MTU black hole",
            "fault: cut",
            "fault: daemon killed",
            "fault: daemon paused",
            "fault: datagram doubled",
            "fault: datagram lost",
            "fault: datagram out of order",
            "fault: one-way cut",
            "fault: queue of a slow port full",
            "hostile: repeated",
            "key: changed",
        ]
    }

    /// Knet's sockets outlast their interfaces, so the `downcheck` timer is never armed. The other
    /// timers are unreachable for the same reasons as in [`CorosyncCampaign`].
    fn unreachable(&self) -> &'static [(&'static str, &'static str)] {
        &[
            ("corosync", "downcheck"),
            ("corosync", "heartbeat"),
            ("corosync", "quorum-device"),
            ("corosync", "cfg-shutdown"),
            ("corosync", "stopped"),
            ("corosync", "rewrite"),
            ("corosync", "reload-vote"),
        ]
    }

    /// Knet's own mutants need forged packets, which its unit tests make.
    fn mutants(&self) -> Vec<&'static str> {
        Vec::new()
    }
}

impl Recovery for KnetCampaign {
    fn settings(&self, plan: &Plan, settings: &mut scenario::checkers::Settings) {
        CorosyncCampaign.settings(plan, settings);
    }

    fn judge(
        &self,
        plan: &Plan,
        seen: &[Observation],
        _: &scenario::checkers::Settings,
    ) -> Option<String> {
        let Shape { knet: Some(KnetShape { must_stay_whole: true, .. }), .. } = plan.shape.get()
        else {
            return None;
        };
        let mut views = seen.iter().filter(|seen| matches!(seen.event, Event::View { .. }));
        let late = views.find(|view| view.at > FORMED_NS)?;
        Some(format!(
            "{} has a new membership at {} ms, but no node was lost",
            late.node,
            late.at / MILLI
        ))
    }

    fn settle_ns(&self, plan: &Plan) -> Option<u64> {
        CorosyncCampaign.settle_ns(plan)
    }

    fn converge_ns(&self, plan: &Plan) -> u64 {
        CorosyncCampaign.converge_ns(plan)
    }

    fn heal(&self, world: &mut World) {
        CorosyncCampaign.heal(world);
    }

    fn obstacle(
        &self,
        plan: &Plan,
        world: &World,
        picture: &ObservedState,
        healed: usize,
    ) -> Option<String> {
        CorosyncCampaign.obstacle(plan, world, picture, healed)
    }

    fn nudge(&self, world: &mut World) {
        CorosyncCampaign.nudge(world);
    }
}

fn draw_links(rng: &mut Rng) -> KnetShape {
    let must_stay_whole = rng.chance(500);
    let counts: &[u8] = if must_stay_whole { &[2, 2, 2, 3] } else { &[1, 1, 2, 3] };
    KnetShape {
        links: rng.pick(counts).copied().unwrap_or(2),
        mode: rng.pick(&["passive", "passive", "active", "rr"]).copied().unwrap_or("passive"),
        compression: rng.pick(&[None, None, None, Some("lz4")]).copied().flatten(),
        is_encrypted: rng.chance(700),
        mtu: rng.pick(&[1500, 1500, 1500, 9000, 1280]).copied().unwrap_or(1500),
        must_stay_whole,
    }
}

/// Adds faults that knet must hide. Each has ended, and its link is up again, before the next
/// begins.
fn add_masked_faults(maker: &mut FaultGenerator, knet: &KnetShape) {
    let mut menu = vec![cut_link as DrawFault, lose_packets, flap, shrink_mtu, change_key];
    menu.push(change_unevenly);
    menu.extend((maker.nodes.len() > 2).then_some(cut_pair as DrawFault));
    // A reload adds a link and removes another, so one must be in both configurations.
    menu.extend((knet.links > 1).then_some(shift_links as DrawFault));
    let mut at = FORMED_NS;
    while at + 9 * SECOND < maker.length + FORMED_NS {
        let draw = maker.rng.pick(&menu).copied().expect("the menu is not empty");
        draw(maker, at);
        let end = maker.faults.iter().map(|timed| timed.at).max().unwrap_or(at);
        maker.length = maker.length.max(end);
        at = maker.later(end, 1_500, 3_000);
    }
}

/// Applies `fault` to link 0 or 1: for all nodes, for one node, or in one direction from or to one
/// node.
fn link_faults(maker: &mut FaultGenerator, fault: &LinkFault) -> Vec<Fault> {
    let (node, link) = (maker.node(), Link(maker.rng.chance(300).into()));
    let kind = maker.rng.below(4);
    let is_affected = |from: Node, to: Node| match kind {
        0 => true,
        1 => from == node || to == node,
        2 => from == node,
        _ => to == node,
    };
    let pairs = maker.nodes.iter().flat_map(|from| maker.nodes.iter().map(move |to| (*from, *to)));
    let pairs = pairs.filter(|(from, to)| from != to && is_affected(*from, *to));
    pairs.map(|(from, to)| Fault::OnLink(from, to, link, fault.clone())).collect()
}

/// Adds the faults, and heals the network up to 5 s later.
fn add_until_healed(maker: &mut FaultGenerator, at: u64, faults: Vec<Fault>) {
    faults.into_iter().for_each(|fault| maker.add(at, fault));
    let end = maker.later(at, 200, 5_000);
    maker.add(end, Fault::HealNetwork);
}

fn cut_link(maker: &mut FaultGenerator, at: u64) {
    let faults = link_faults(maker, &LinkFault::Cut);
    add_until_healed(maker, at, faults);
}

fn lose_packets(maker: &mut FaultGenerator, at: u64) {
    let loss = maker.rng.pick(&[10, 10, 50, 200]).copied().unwrap_or(10);
    let faults = link_faults(maker, &LinkFault::Loss(loss));
    add_until_healed(maker, at, faults);
}

fn shrink_mtu(maker: &mut FaultGenerator, at: u64) {
    let mtu = usize::try_from(maker.rng.range(576, 1450)).unwrap_or(576);
    let faults = link_faults(maker, &LinkFault::Mtu(mtu));
    add_until_healed(maker, at, faults);
}

fn flap(maker: &mut FaultGenerator, mut at: u64) {
    let faults = link_faults(maker, &LinkFault::Cut);
    let max_ms = maker.rng.pick(&[20, 200, 700]).copied().unwrap_or(200);
    for _ in 0..maker.rng.range(2, 6) {
        faults.iter().for_each(|fault| maker.add(at, fault.clone()));
        at = maker.later(at, 1, max_ms);
        maker.add(at, Fault::HealNetwork);
        at = maker.later(at, 1, max_ms);
    }
}

/// One direction between two nodes fails on all links.
fn cut_pair(maker: &mut FaultGenerator, at: u64) {
    let (from, to) = (maker.node(), maker.node());
    add_until_healed(maker, at, vec![Fault::OneWay(from, to)]);
}

fn slow_node(maker: &mut FaultGenerator, at: u64) {
    let node = maker.node();
    add_until_healed(maker, at, vec![Fault::Throttle(node, 100_000)]);
}

fn change_key(maker: &mut FaultGenerator, at: u64) {
    reload_and_revert(maker, at, configuration::OTHER_KEY);
}

/// One node has missed a new key or new links, or cannot use its files.
fn change_unevenly(maker: &mut FaultGenerator, at: u64) {
    let number = maker.rng.pick(&[configuration::OTHER_KEY, configuration::SHIFTED_LINKS]).copied();
    let own = maker.rng.pick(&[configuration::INITIAL, configuration::INVALID]).copied();
    let odd = maker.node();
    maker.reload_unevenly(at, number.unwrap_or_default(), odd, own.unwrap_or_default());
    // The phases of a key change time out after 10 s.
    let end = maker.later(at, 1_000, 15_000);
    maker.reload_config(end, configuration::INITIAL);
}

fn shift_links(maker: &mut FaultGenerator, at: u64) {
    reload_and_revert(maker, at, configuration::SHIFTED_LINKS);
}

fn reload_and_revert(maker: &mut FaultGenerator, at: u64, number: u32) {
    maker.reload_config(at, number);
    let end = maker.later(at, 1_000, 3_000);
    maker.reload_config(end, configuration::INITIAL);
}
