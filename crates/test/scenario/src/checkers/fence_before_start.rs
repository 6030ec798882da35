//! Checks that a resource which may be active on a lost node starts elsewhere only after the
//! cluster has confirmed that it stopped.
//!
//! The rule is about what the cluster can know. A power failure alone confirms nothing, because the
//! survivors cannot distinguish it from a network partition. These events count as confirmation:
//! - A stop of the resource succeeded on that node.
//! - A fence agent reported success after the resource's last start on that node. `fencing-truth`
//!   checks whether the report was true.
//! - An administrator powered the node off.
//! - The node rebooted and is in a membership with other nodes again.
//! - The node rebooted and is the only cluster node with power, so only it can request a start.
//! - For a guest node, its container is confirmed to be stopped everywhere.
//!
//! A node is lost if it has no power or is missing from the membership of the node that starts the
//! resource. Only `single-active` checks starts of a resource that is active on any other node.

use std::collections::{BTreeMap, BTreeSet};

use sansio::observe::{Event, Node, Observation, PowerCause, Step};

use crate::checkers::{Checker, Finding, Reporter, Settings};

pub(crate) const NAME: &str = "fence-before-start";

#[derive(Default)]
pub(crate) struct FenceBeforeStart {
    /// The nodes on which the cluster must assume each resource to be active, with the trace index
    /// of the last start.
    presumed_active: BTreeMap<String, BTreeMap<Node, usize>>,
    views: BTreeMap<Node, BTreeSet<Node>>,
    power_losses: BTreeMap<Node, PowerLoss>,
    containers: BTreeMap<String, Node>,
}

/// The state of a node that lost power. Each variant holds the trace index of the power loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PowerLoss {
    /// The node has no power, or its membership service has not restarted.
    Down(usize),
    /// The membership service has restarted, but no membership with other nodes includes it yet.
    Rebooted(usize),
}

impl Checker for FenceBeforeStart {
    fn name(&self) -> &'static str {
        NAME
    }

    fn observe(&mut self, index: usize, observation: &Observation, report: &mut Reporter<'_>) {
        let node = observation.node;
        match &observation.event {
            Event::Start { rsc, step: Step::Begin } => {
                self.clear_sole_survivor();
                self.check_start(rsc, index, observation, report);
                let hosts = self.presumed_active.entry(rsc.clone()).or_default();
                hosts.insert(node, index);
            }
            Event::Stop { rsc, step: Step::Ok } => {
                self.presumed_active.entry(rsc.clone()).or_default().remove(&node);
            }
            Event::Fenced { target, ok: true } => self.clear(*target),
            Event::Power { target, on: false, cause } => {
                self.power_losses.insert(*target, PowerLoss::Down(index));
                if *cause == PowerCause::Operator {
                    self.clear(*target);
                }
            }
            Event::RingUp => {
                if let Some(PowerLoss::Down(since)) = self.power_losses.get(&node).copied() {
                    self.power_losses.insert(node, PowerLoss::Rebooted(since));
                }
                self.views.remove(&node);
            }
            Event::View { members, .. } => self.on_view(node, members),
            _ => return,
        }
        self.clear_stopped_guests();
    }
}

impl FenceBeforeStart {
    pub(crate) fn new(settings: &Settings) -> Self {
        Self { containers: settings.containers.clone(), ..Self::default() }
    }

    fn clear_stopped_guests(&mut self) {
        let is_stopped = |rsc: &str| self.presumed_active.get(rsc).is_none_or(BTreeMap::is_empty);
        let stopped = self.containers.iter().filter(|(rsc, _)| is_stopped(rsc));
        for guest in stopped.map(|(_, guest)| *guest).collect::<Vec<_>>() {
            self.clear(guest);
        }
    }

    /// A rebooted node that is the only running cluster node knows that its earlier resources have
    /// stopped. This matters when it starts a resource on a remote node.
    fn clear_sole_survivor(&mut self) {
        let is_down = |node: &Node| matches!(self.power_losses.get(node), Some(PowerLoss::Down(_)));
        let running: Vec<Node> = self.views.keys().copied().filter(|n| !is_down(n)).collect();
        if let [node] = running[..]
            && self.power_losses.remove(&node).is_some()
        {
            self.clear(node);
            self.clear_stopped_guests();
        }
    }

    fn clear(&mut self, node: Node) {
        for hosts in self.presumed_active.values_mut() {
            hosts.remove(&node);
        }
    }

    /// Records a view. Its members learn that a rebooted member runs nothing from before the
    /// reboot.
    fn on_view(&mut self, node: Node, members: &BTreeSet<Node>) {
        if members.len() > 1 {
            for member in members {
                if let Some(PowerLoss::Rebooted(_)) = self.power_losses.get(member) {
                    self.power_losses.remove(member);
                    self.clear(*member);
                }
            }
        }
        self.views.insert(node, members.clone());
    }

    fn check_start(
        &self,
        rsc: &str,
        index: usize,
        observation: &Observation,
        report: &mut Reporter<'_>,
    ) {
        let Some(hosts) = self.presumed_active.get(rsc) else { return };
        let others = hosts.iter().filter(|(host, _)| **host != observation.node);
        let Some((host, since)) =
            others.into_iter().find(|(p, _)| self.is_lost(**p, observation.node))
        else {
            return;
        };
        let loss = match self.power_losses.get(host) {
            Some(PowerLoss::Down(at) | PowerLoss::Rebooted(at)) => Some(*at),
            None => None,
        };
        report.add(Finding {
            at: observation.at,
            what: format!(
                "{rsc} starts on {} though {host}, where it may be active, was lost and neither \
                 fenced nor seen to stop it",
                observation.node
            ),
            nodes: vec![*host, observation.node],
            rsc: Some(rsc.to_string()),
            evidence: [Some(*since), loss, Some(index)].into_iter().flatten().collect(),
        });
    }

    /// A starter without a view, such as a remote node, loses nodes only through power loss.
    fn is_lost(&self, node: Node, starter: Node) -> bool {
        let member = self.views.get(&starter).is_some_and(|members| members.contains(&node));
        !member && self.views.contains_key(&starter) || self.power_losses.contains_key(&node)
    }
}

#[cfg(test)]
mod tests {
    use crate::checkers::testing::{caught, settings};

    /// Three nodes in a ring, `a` active on n1.
    const RUNNING: &str = "1 n1 ring-up\n1 n2 ring-up\n1 n3 ring-up\n2 n1 view 1.1 1,2,3\n\
                           2 n2 view 1.1 1,2,3\n2 n3 view 1.1 1,2,3\n3 n1 start begin a\n";

    fn verdict(text: &str) -> Vec<&'static str> {
        caught(&settings(3), &format!("{RUNNING}{text}"))
    }

    #[test]
    fn an_unconfirmed_power_loss_does_not_count_as_fencing() {
        let lucky = "4 n0 power n1 off fault\n5 n2 view 2.2 2,3\n6 n2 start begin a\n";
        assert_eq!(verdict(lucky), ["fence-before-start"]);
        let unnoticed = "4 n0 power n1 off fault\n6 n2 start begin a\n";
        assert_eq!(verdict(unnoticed), ["fence-before-start"]);
    }

    #[test]
    fn a_start_while_the_lost_node_still_runs_breaks_both_rules() {
        let cut = "5 n2 view 2.2 2,3\n6 n2 start begin a\n";
        assert_eq!(verdict(cut), ["single-active", "fence-before-start"]);
    }

    #[test]
    fn fenced_or_stopped_or_switched_off_is_knowledge() {
        let lost = "5 n2 view 2.2 2,3\n";
        let fenced = "6 n0 power n1 off fence\n7 n2 fenced n1 yes\n8 n2 start begin a\n";
        assert_eq!(verdict(&format!("{lost}{fenced}")), [""; 0]);
        assert_eq!(verdict(&format!("4 n1 stop ok a\n{lost}8 n2 start begin a\n")), [""; 0]);
        let operator = "4 n0 power n1 off operator\n8 n2 start begin a\n";
        assert_eq!(verdict(operator), [""; 0]);
    }

    #[test]
    fn a_failed_fencing_is_none() {
        let failed = "4 n0 power n1 off fault\n5 n2 view 2.2 2,3\n6 n2 fenced n1 no\n\
                      7 n2 start begin a\n";
        assert_eq!(verdict(failed), ["fence-before-start"]);
    }

    #[test]
    fn fencing_does_not_cover_a_later_start() {
        let early = "4 n0 power n1 off fence\n5 n2 fenced n1 yes\n6 n0 power n1 on operator\n\
                     7 n1 ring-up\n8 n1 view 1.5 1,2,3\n9 n1 start begin a\n\
                     10 n0 power n1 off fault\n11 n2 view 2.6 2,3\n12 n2 start begin a\n";
        assert_eq!(verdict(early), ["fence-before-start"]);
    }

    #[test]
    fn a_rebooted_node_is_clean_once_it_rejoins() {
        let back = "4 n0 power n1 off fault\n5 n0 power n1 on operator\n6 n1 ring-up\n";
        let met = "7 n2 view 1.5 1,2,3\n8 n2 start begin a\n";
        assert_eq!(verdict(&format!("{back}{met}")), [""; 0]);
        let alone = "7 n1 view 1.3 1\n7 n2 view 2.5 2,3\n8 n2 start begin a\n";
        assert_eq!(verdict(&format!("{back}{alone}")), ["fence-before-start"]);
    }

    #[test]
    fn a_rebooted_node_is_known_clean_only_if_no_other_can_order_the_start() {
        let back = "4 n0 power n1 off fault\n5 n0 power n1 on operator\n6 n1 ring-up\n\
                    7 n1 view 1.3 1\n7 n0 power n2 off fence\n";
        assert_eq!(verdict(&format!("{back}9 n9 start begin a\n")), ["fence-before-start"]);
        let alone = "8 n0 power n3 off fence\n9 n9 start begin a\n";
        assert_eq!(verdict(&format!("{back}{alone}")), [""; 0]);
    }

    #[test]
    fn a_remote_node_that_rebooted_must_be_probed() {
        let rebooted = "4 n9 start begin b\n5 n0 power n9 off fault\n6 n0 power n9 on operator\n";
        assert_eq!(verdict(&format!("{rebooted}8 n2 start begin b\n")), ["fence-before-start"]);
        assert_eq!(verdict(&format!("{rebooted}7 n9 stop ok b\n8 n2 start begin b\n")), [""; 0]);
    }

    #[test]
    fn a_guest_is_known_clean_when_its_container_is() {
        let mut settings = settings(3);
        settings.containers.insert("a".into(), sansio::observe::Node(9));
        let verdict = |text: &str| {
            let lost = "4 n9 start begin b\n5 n0 power n9 off fault\n";
            caught(&settings, &format!("{RUNNING}{lost}{text}9 n2 start begin b\n"))
        };
        assert_eq!(verdict(""), ["fence-before-start"]);
        assert_eq!(verdict("6 n1 stop failed a\n"), ["fence-before-start"]);
        assert_eq!(verdict("6 n2 stop ok a\n"), ["fence-before-start"]);
        assert_eq!(verdict("6 n1 stop ok a\n"), [""; 0]);
        assert_eq!(verdict("6 n0 power n1 off fence\n7 n2 fenced n1 yes\n"), [""; 0]);
    }

    #[test]
    fn a_daemon_restart_does_not_prove_that_resources_stopped() {
        let restarted = "4 n1 ring-up\n5 n1 view 1.5 1,2,3\n6 n2 view 2.6 2,3\n\
                         7 n2 start begin a\n";
        assert_eq!(verdict(restarted), ["single-active", "fence-before-start"]);
    }
}
