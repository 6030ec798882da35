//! Applies the steps of a case.

use std::collections::BTreeSet;

use sansio::observe::{Node, PowerCause};

use super::{Driver, Timer};
use crate::stacks::whole::REMOTED;
use crate::stacks::whole::generated::case::{Action, Software, Target, Which};
use crate::stacks::whole::generated::check;
use crate::stacks::whole::generated::config::{MILLI, Role, SECOND};
use crate::stacks::whole::generated::forecasts::Disturbance;
use crate::stacks::whole::generated::xml::CONNECTION_TIMES_S;
use crate::stacks::whole::remotes::is_remote;

impl Driver {
    pub(super) fn apply(&mut self, action: &Action) {
        self.truth.expects_no_stop &= check::is_routine(&self.truth, action);
        let outcome = self.try_apply(action).map_or("step: had no target", |()| "step: applied");
        self.world.counters.count(outcome);
    }

    /// Returns `None` if the step's node or resource does not exist now.
    fn try_apply(&mut self, action: &Action) -> Option<()> {
        match action {
            Action::PowerOff(target) => {
                let node = self.node(target)?;
                self.predict(&Disturbance::Crash(node));
                self.world.power_off(node, PowerCause::Fault);
            }
            Action::PowerOffWithHost(remote) => {
                self.world.power_off(self.host_of(*remote)?, PowerCause::Fault);
                self.world.power_off(*remote, PowerCause::Fault);
            }
            Action::Isolate(target) => self.isolate(self.node(target)?),
            Action::FreezeMs(target, ms) => {
                let (node, _) = self.disturb_daemon(target, "")?;
                self.world.freeze(node);
                self.after(ms * MILLI, Timer::Thaw(node));
            }
            Action::Kill(target, daemon) => {
                let (node, daemon) = self.disturb_daemon(target, daemon)?;
                self.world.kill_daemon(node, daemon).expect("the stack has this daemon");
            }
            Action::PauseMs(target, daemon, ms) => {
                let (node, daemon) = self.disturb_daemon(target, daemon)?;
                self.world.pause_daemon(node, daemon).expect("the stack has this daemon");
                self.after(ms * MILLI, Timer::Resume(node, daemon));
            }
            Action::BreakFencingS(mode, seconds) => {
                self.devices.fault = Some(*mode);
                self.after(seconds * SECOND, Timer::RepairFencing);
            }
            Action::Crash(which, code) => self.crash(&self.primitive(which)?, *code)?,
            Action::FalseAlarm(which) => {
                self.agents.false_alarms.insert(self.primitive(which)?);
            }
            Action::ExpectNoStop => self.expect_no_stop()?,
            Action::FailNext(which, verb, code) => {
                self.agents.armed.insert((self.primitive(which)?, *verb), *code);
            }
            Action::Container(which, fault) => self.disturb_container(which, *fault)?,
            Action::RaiseScores(target) => self.agents.preferred = Some(self.node(target)?),
            Action::Repair => self.repair(),
            Action::Run(target, software) => self.set_software(self.node(target)?, *software),
            Action::StopCluster => {
                self.world
                    .nodes()
                    .into_iter()
                    .for_each(|it| self.set_software(it, Software::Nothing));
            }
            Action::Edit(edit) => self.edit(edit)?,
            Action::Refresh(which, target) => {
                self.refresh(&self.primitive(which)?, self.node(target)?)?;
            }
            Action::RefreshNode(target) => self.refresh_node(self.node(target)?)?,
            Action::Cleanup => self.clean_up()?,
            Action::ReplaceCib => self.replace_cib()?,
            Action::SetAttribute => self.abort_transition(self.console()?),
            Action::GrantTicket(is_granted) => self.grant_ticket(*is_granted, None)?,
            #[cfg(test)]
            Action::LeaseTicketS(seconds) => self.grant_ticket(true, Some(*seconds))?,
            Action::Fence(target) => self.fence(self.node(target)?)?,
            Action::AddNode(node) => self.add_node(*node)?,
            Action::RemoveNode(node) => self.unlist_node(*node, None)?,
            Action::RenameNode(node) => {
                self.unlist_node(*node, Some(format!("renamed{}", node.0)))?;
            }
        }
        Some(())
    }

    fn expect_no_stop(&mut self) -> Option<()> {
        self.truth.expects_no_stop = check::is_stable(&self.truth);
        self.truth.expects_no_stop.then(|| self.world.counters.count("checked: routine work"))
    }

    pub(super) fn node(&self, target: &Target) -> Option<Node> {
        let node = match target {
            Target::Node(node) => *node,
            Target::Dc => self.dc()?,
            Target::Acting => self.agents.acting.as_ref()?.1,
            Target::Holder(which) => {
                self.truth.instances_of(&self.primitive(which)?).max_by_key(|(_, it)| it.held)?.0
            }
        };
        self.truth.config().nodes.contains_key(&node).then_some(node)
    }

    pub(super) fn primitive(&self, which: &Which) -> Option<String> {
        let id = match which {
            Which::Id(id) => id,
            Which::Acting => &self.agents.acting.as_ref()?.0,
        };
        self.truth.config().member(id).map(|_| id.clone())
    }

    fn disturb_daemon(
        &mut self,
        target: &Target,
        daemon: &'static str,
    ) -> Option<(Node, &'static str)> {
        let node = self.node(target)?;
        self.narrate(node, format_args!("the fault hits {node}"));
        self.truth.disturb(node);
        self.truth.episode.has_daemon_fault = true;
        Some((node, if is_remote(node) { REMOTED } else { daemon }))
    }

    pub(super) fn resume(&mut self, node: Node, daemon: &str) {
        self.world.resume_daemon(node, daemon).expect("the stack has this daemon");
    }

    fn isolate(&mut self, node: Node) {
        self.narrate(node, format_args!("{node} is cut off"));
        let others = self.world.all_nodes().into_iter().filter(|other| *other != node);
        self.world.network.partition(vec![others.collect(), BTreeSet::from([node])]);
        self.truth.isolated = Some(node);
        self.world.counters.count("fault: cut");
        self.truth.disturb(node);
    }

    fn crash(&mut self, rsc: &str, code: i32) -> Option<()> {
        let running =
            self.truth.instances.iter().filter(|(_, it)| it.rsc == rsc && it.serves(Role::Started));
        let ids: Vec<_> = running.map(|(id, _)| id.clone()).collect();
        let id = self.rng.pick(&ids)?;
        self.narrate(id.node, format_args!("{rsc} fails on {}", id.node));
        self.world.counters.count("fault: service died");
        self.truth.instances.get_mut(id)?.crash(code);
        self.truth.episode.affected.insert(rsc.to_owned());
        self.truth.episode.lost.insert(rsc.to_owned());
        self.follow_container(id, rsc);
        Some(())
    }

    fn repair(&mut self) {
        self.truth.episode.has_node_change |= self.truth.nodes.values().any(|it| it.is_suspect);
        self.world.network.heal();
        if self.truth.isolated.take().is_some() {
            self.truth.remotes_recover_at = self.truth.now + CONNECTION_TIMES_S[1] * SECOND;
        }
        self.agents.armed.clear();
        self.agents.false_alarms.clear();
        for node in self.truth.config().nodes.keys().copied().collect::<Vec<_>>() {
            self.set_software(node, Software::Everything);
            self.world.power_on(node, PowerCause::Operator);
        }
    }
}
