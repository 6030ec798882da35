//! Draws the faults and the administrator's commands.
//!
//! Steps come in bursts. The first step of a burst meets a settled cluster, and the others
//! interrupt the cluster's reaction.

use pcmk_types::ocf;
use pcmk_types::score::INFINITY;
use sansio::observe::Node;
use scenario::PowerMode;

use super::{Generator, MAX_NODES, tables};
use crate::stacks::whole::generated::case::{Action, Edit, Software, Step, Target, Trigger, Which};
use crate::stacks::whole::generated::config::{Fencing, Role, Verb};
use crate::stacks::whole::generated::stack::KILLABLE;

type Draw = fn(&mut Generator) -> Vec<Action>;

const KINDS: &[Draw] = &[
    |it| vec![it.lose_node()],
    |it| vec![it.lose_node()],
    |it| vec![Action::Kill(it.target(), it.pick(&KILLABLE))],
    |it| {
        vec![Action::Kill(
            it.target(),
            it.pick(&[crate::stacks::whole::CONTROLLER, "pacemaker-execd"]),
        )]
    },
    |it| vec![Action::PauseMs(it.target(), it.pick(&KILLABLE), it.rng.range(100, 12_000))],
    |it| vec![Action::Crash(it.which(), ocf::NOT_RUNNING)],
    |it| vec![Action::Crash(it.which(), it.exit_code())],
    |it| vec![it.move_resource(None)],
    |it| vec![it.move_resource(None)],
    |it| vec![Action::Edit(it.edit())],
    |it| vec![Action::Edit(it.edit())],
    |it| vec![it.refresh()],
    |it| vec![it.start_or_stop()],
    |it| vec![it.pick(&[Action::SetAttribute, Action::ReplaceCib, Action::Cleanup])],
    |it| vec![Action::Fence(it.target())],
    Generator::fail_action,
    Generator::fail_fencing,
];

/// Every OCF code that reports a failure, and one that OCF does not define.
const EXIT_CODES: [i32; 10] = [1, 2, 3, 4, 5, 6, 7, 8, 9, 42];

impl Generator {
    pub(super) fn steps(&mut self) -> Vec<Step> {
        let mut kinds: Vec<Draw> = (0..self.rng.range(2, 4)).map(|_| self.pick(KINDS)).collect();
        kinds.extend(self.kinds_for_features());
        let mut steps = Vec::new();
        if self.config.members().any(|member| member.ticket().is_some()) {
            steps.push(Step(Trigger::Settled, Action::GrantTicket(true)));
            kinds.push(|it| vec![Action::GrantTicket(it.percent(40))]);
        }
        if self.percent(20) {
            self.interrupt(&kinds, &mut steps);
        }
        for _ in 0..self.rng.range(1, 3) {
            self.add(Trigger::Settled, &kinds, &mut steps);
            self.interrupt(&kinds, &mut steps);
            if self.percent(30) {
                let trigger = if self.percent(50) { Trigger::Settled } else { self.trigger() };
                steps.push(Step(trigger, Action::Repair));
            }
        }
        steps.push(Step(Trigger::Settled, Action::Repair));
        steps.push(Step(Trigger::Settled, Action::Cleanup));
        if self.percent(8) {
            self.change_node_list(&mut steps);
        }
        if self.percent(40) {
            steps.push(Step(Trigger::Settled, Action::StopCluster));
        }
        steps
    }

    /// Edits and crashes, each of which meets a settled cluster.
    pub(super) fn predictable_steps(&mut self) -> Vec<Step> {
        let has_ticket = self.config.members().any(|member| member.ticket().is_some());
        let mut actions = Vec::from_iter(has_ticket.then_some(Action::GrantTicket(true)));
        for _ in 0..self.rng.range(3, 5) {
            match self.rng.below(4) {
                0 => actions.extend([Action::PowerOff(self.target()), Action::Repair]),
                1 => actions.push(self.move_resource(None)),
                _ => actions.push(Action::Edit(self.edit())),
            }
        }
        actions.into_iter().map(|action| Step(Trigger::Settled, action)).collect()
    }

    /// Failures that are not cleaned up, and then switchovers. Each step meets a settled cluster.
    pub(super) fn switchovers_after_failures(&mut self) -> Vec<Step> {
        let mut actions = Vec::new();
        for _ in 0..self.rng.range(1, 3) {
            let (which, code) = (self.named(), self.pick(&[ocf::NOT_RUNNING, ocf::UNKNOWN_ERROR]));
            actions.push(
                match self.pick(&[Verb::Monitor, Verb::Monitor, Verb::Promote, Verb::Demote]) {
                    Verb::Monitor => Action::Crash(which, code),
                    verb => Action::FailNext(which, verb, Some(ocf::UNKNOWN_ERROR)),
                },
            );
        }
        for _ in 0..self.rng.range(2, 4) {
            let which = self.named();
            let ban = Edit::Locate(which.clone(), Target::Holder(which), Role::Promoted, -INFINITY);
            actions.extend([ban, Edit::ClearBans].map(Action::Edit));
        }
        actions.into_iter().map(|action| Step(Trigger::Settled, action)).collect()
    }

    /// The steps without which a feature of the configuration would have no effect.
    fn kinds_for_features(&mut self) -> Vec<Draw> {
        let mut kinds: Vec<Draw> = Vec::new();
        if self.config.fencing != Fencing::Switch {
            let fence: Draw = |it| vec![Action::Fence(Target::Node(it.any_node()))];
            kinds.push(self.pick(&[fence, fence, Self::fail_fencing]));
        }
        if self.config.fencing == Fencing::SwitchAndWatchdog {
            kinds.push(|_| {
                vec![Action::Edit(Edit::Property("stonith-watchdog-timeout", Some("10s")))]
            });
        }
        if self.config.has_remotes() {
            kinds.push(|it| vec![it.lose_node()]);
        }
        if self.config.has_bundles() {
            kinds.push(Self::bundle_step);
        }
        let has_failure_policy = self.config.members().any(|it| {
            it.meta("failure-timeout")
                .or(it.meta("migration-threshold"))
                .or(it.op_values("on-fail").next())
                .is_some()
        });
        if has_failure_policy {
            kinds.push(Self::fail_action);
        }
        kinds
    }

    fn add(&mut self, mut trigger: Trigger, kinds: &[Draw], steps: &mut Vec<Step>) {
        for action in self.pick(kinds)(self) {
            steps.push(Step(trigger, action));
            trigger = Trigger::AfterMs(0);
        }
    }

    fn interrupt(&mut self, kinds: &[Draw], steps: &mut Vec<Step>) {
        for _ in 0..self.rng.range(0, 3) {
            let trigger = self.trigger();
            self.add(trigger, kinds, steps);
        }
    }

    pub(super) fn trigger(&mut self) -> Trigger {
        let index = self.pick(&[0, 0, 0, 1, 1, 2, 3, 5, 8]);
        match self.rng.below(8) {
            0 => Trigger::AfterMs(self.rng.range(0, 300)),
            1 | 2 => Trigger::AfterMs(self.rng.range(300, 6_000)),
            3 | 4 => Trigger::DuringAction(index),
            5 => Trigger::AfterAction(index),
            6 => Trigger::DuringVerb(self.pick(&Verb::ALL[..4])),
            _ => {
                Trigger::InState(self.pick(&crate::stacks::whole::campaign::ELECTION_AND_DC_STATES))
            }
        }
    }

    pub(super) fn named(&mut self) -> Which {
        let ids: Vec<String> = self.config.members().map(|it| it.id().to_owned()).collect();
        Which::Id(self.pick_focused(&ids))
    }

    fn which(&mut self) -> Which {
        if self.percent(40) { Which::Acting } else { self.named() }
    }

    pub(super) fn target(&mut self) -> Target {
        match self.rng.below(4) {
            0 => Target::Dc,
            1 => Target::Acting,
            2 => Target::Holder(self.named()),
            _ => Target::Node(self.any_node()),
        }
    }

    pub(super) fn exit_code(&mut self) -> i32 {
        match self.rng.below(10) {
            0..4 => ocf::UNKNOWN_ERROR,
            4 => ocf::DEGRADED,
            _ => self.pick(&EXIT_CODES),
        }
    }

    pub(super) fn lose_node(&mut self) -> Action {
        if self.config.nodes.contains_key(&Node(101)) && self.percent(25) {
            return Action::PowerOffWithHost(Node(101));
        }
        match self.rng.below(5) {
            0 | 1 => Action::PowerOff(self.target()),
            2 | 3 => Action::Isolate(self.target()),
            _ => Action::FreezeMs(self.target(), self.rng.range(200, 30_000)),
        }
    }

    pub(super) fn move_resource(&mut self, which: Option<Which>) -> Action {
        let which = which.unwrap_or_else(|| self.which());
        let holder = Target::Holder(which.clone());
        Action::Edit(match self.rng.below(8) {
            0..3 => {
                Edit::Locate(which, holder, self.pick(&[Role::Started, Role::Promoted]), -INFINITY)
            }
            3 => Edit::Locate(which, self.target(), Role::Started, self.pick(&[300, INFINITY])),
            4 => Edit::NodeAttribute(holder, "standby", Some("true")),
            5 => Edit::ChangeService(which),
            6 => Edit::ClearBans,
            _ => return Action::RaiseScores(Target::Node(self.any_node())),
        })
    }

    fn edit(&mut self) -> Edit {
        let is_set = self.percent(70);
        match self.rng.below(11) {
            0 => {
                let (name, values) = self.pick(tables::PROPERTIES);
                Edit::Property(name, is_set.then(|| self.pick(values)))
            }
            1 => Edit::Property("maintenance-mode", self.percent(50).then_some("true")),
            2 => {
                let (name, values) = self.pick(tables::META);
                Edit::Meta(self.which(), name, is_set.then(|| self.pick(values)))
            }
            3 => Edit::Meta(self.which(), "target-role", is_set.then_some("Stopped")),
            4 => {
                let name = self.pick(&["standby", "maintenance"]);
                Edit::NodeAttribute(self.target(), name, is_set.then_some("true"))
            }
            5 | 6 => {
                let (palette, id) = (self.palette(), format!("new{}", self.rng.below(1000)));
                Edit::Create(self.resource(&palette, &id))
            }
            7 => Edit::Delete(self.which()),
            8 => Edit::ChangeService(self.which()),
            9 => Edit::ChangeReloadable(self.which()),
            _ => Edit::ChangeInterval(self.which()),
        }
    }

    pub(super) fn refresh(&mut self) -> Action {
        let which = self.which();
        match self.rng.below(4) {
            0 => Action::RefreshNode(self.target()),
            1 => Action::Refresh(which, self.target()),
            _ => Action::Refresh(which.clone(), Target::Holder(which)),
        }
    }

    fn start_or_stop(&mut self) -> Action {
        match self.rng.below(8) {
            0 => Action::StopCluster,
            1 | 2 => Action::Repair,
            3 | 4 => Action::Run(self.target(), Software::Corosync),
            _ => Action::Run(self.target(), Software::Nothing),
        }
    }

    /// Arms a failure, and gives the cluster a reason to run the action.
    pub(super) fn fail_action(&mut self) -> Vec<Action> {
        let verbs = if self.percent(50) { &Verb::ALL[..2] } else { &Verb::ALL };
        let (which, verb) = (self.named(), self.pick(verbs));
        let code = self.percent(80).then(|| self.exit_code());
        vec![Action::FailNext(which.clone(), verb, code), self.move_resource(Some(which))]
    }

    fn fail_fencing(&mut self) -> Vec<Action> {
        let mode = self.pick(&[PowerMode::Fail, PowerMode::Fail, PowerMode::Hang]);
        vec![Action::BreakFencingS(mode, self.rng.range(5, 60)), self.lose_node()]
    }

    /// Keeps at least three nodes, because `two_node` would have to change otherwise.
    fn change_node_list(&mut self, steps: &mut Vec<Step>) {
        let count = self.config.cluster_nodes().last().map_or(0, |node| node.0);
        let node = self.cluster_node();
        let change = match self.rng.below(3) {
            0 if (3..MAX_NODES).contains(&count) => Action::AddNode(Node(count + 1)),
            1 if count > 3 => Action::RemoveNode(node),
            _ => Action::RenameNode(node),
        };
        if !matches!(change, Action::AddNode(_)) {
            steps.push(Step(Trigger::Settled, Action::Run(Target::Node(node), Software::Nothing)));
        }
        steps.push(Step(Trigger::Settled, self.move_resource(None)));
        steps.push(Step(self.trigger(), change));
    }
}
