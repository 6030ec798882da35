//! Builds the answer for a resource or node, and follows its causes.

use std::collections::{BTreeSet, VecDeque};

use pcmk_types::Task;
use sched_model::reasons::Cause;
use sched_model::{NodeIdx, Role, RscFlags, RscIdx};
use scheduler::{NO_ACTION, Summary};

use crate::diagnosis::{Answer, Diagnosis, Source};

/// How many links are cited at each end of a chain of causes. Those in between are left out.
const CHAIN_ENDS: usize = 4;
const NAMES_MAX: usize = 10;

/// What a question is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    Node(NodeIdx),
    /// A resource that contains no others.
    Resource(RscIdx),
}

impl Diagnosis {
    /// What a name refers to. A group, clone or bundle stands for its members and instances, and a
    /// remote node also for its connection. The result is empty for an unknown name.
    pub fn subjects(&self, name: &str) -> Vec<Subject> {
        let plan = &self.plan;
        let is_named = |rsc: RscIdx| *plan[rsc].id == *name || *plan[rsc].def.id == *name;
        let is_within =
            |rsc: &RscIdx| std::iter::successors(Some(*rsc), |rsc| plan[*rsc].parent).any(is_named);
        let node = plan.node_named(name).map(Subject::Node);
        node.into_iter().chain(self.primitives().filter(is_within).map(Subject::Resource)).collect()
    }

    /// The resources that contain no others, in the order of the configuration. A resource that was
    /// removed from the configuration is included only while it is active or has an action.
    pub fn primitives(&self) -> impl Iterator<Item = RscIdx> {
        (0..self.plan.resources.len()).map(RscIdx::new).filter(|rsc| {
            let resource = &self.plan[*rsc];
            let is_gone = resource.is(RscFlags::REMOVED) && resource.running_on.is_empty();
            resource.children.is_empty()
                && (!is_gone || !self.actions_of(Subject::Resource(*rsc)).is_empty())
        })
    }

    /// Explains a subject.
    pub fn explain(&self, subject: Subject) -> Answer {
        let Summary { answer, details, mut next_step, causes } = self.summary(subject);
        let mut chain = self.chain(subject, causes);
        // A cause that is a dependency has no useful remedy of its own, so take the next step from
        // the end of the chain.
        let is_indirect = chain[0].1.iter().any(|cause| cause.depends_on.is_some());
        if is_indirect && let [_, .., (root, _)] = &chain[..] {
            next_step = self.indirect_step(subject, &chain[0].1, *root);
        }
        if chain.len() > 2 * CHAIN_ENDS {
            chain.drain(CHAIN_ENDS..chain.len() - CHAIN_ENDS);
        }
        let mut causes: Vec<crate::diagnosis::Cause> = Vec::new();
        for (about, cause) in
            chain.iter().flat_map(|(about, all)| all.iter().map(move |it| (*about, it)))
        {
            let cause = self.cite(about, cause);
            if !causes
                .iter()
                .any(|existing| existing.text == cause.text && existing.sources == cause.sources)
            {
                causes.push(cause);
            }
        }
        let actions = self.planned_actions(subject);
        Answer {
            subject: self.name(subject).to_owned(),
            answer,
            details,
            actions,
            causes,
            next_step,
        }
    }

    /// The latest recorded start, stop, migration, promotion or demotion of a resource.
    pub fn last_change(&self, subject: Subject) -> Option<Source> {
        let Subject::Resource(rsc) = subject else { return None };
        let entries = self
            .role_changes(rsc)
            .filter(|entry| cib_status::Entry(*entry).task() != Task::Monitor);
        // The stop and the start of a move are often in the same second.
        let sources = entries
            .map(|entry| (self.source(entry), cib_status::Entry(entry).task() != Task::Stop));
        sources.max_by_key(|(source, is_later)| (source.time, *is_later)).map(|(source, _)| source)
    }

    /// Whether the subject is a resource that is stopped at present.
    pub fn is_stopped(&self, subject: Subject) -> bool {
        matches!(subject, Subject::Resource(rsc) if self.plan[rsc].running_on.is_empty())
    }

    /// The name of a node, or the ID of a resource.
    pub fn name(&self, subject: Subject) -> &str {
        match subject {
            Subject::Node(node) => &self.plan[node].name,
            Subject::Resource(rsc) => &self.plan[rsc].id,
        }
    }

    /// The next step for a subject whose `causes` lead to `root`. If the subject cannot run, the
    /// remedies for its own obstacles are included, because `root` may have no problem at all.
    fn indirect_step(&self, subject: Subject, causes: &[Cause], root: Subject) -> String {
        let stuck = match subject {
            Subject::Resource(rsc) if self.plan.final_node(rsc).is_none() => Some(rsc),
            _ => None,
        };
        let own = causes.iter().filter(|cause| stuck.is_some() && cause.depends_on.is_none());
        let mut steps: Vec<String> = Vec::new();
        for remedy in own.filter_map(|cause| cause.remedy.as_ref()) {
            if !steps.contains(remedy) {
                steps.push(remedy.clone());
            }
        }
        let step = self.summary(root).next_step;
        if step != NO_ACTION && !steps.contains(&step) {
            steps.push(format!("For {}: {step}", self.name(root)));
        }
        match stuck {
            _ if !steps.is_empty() => steps.join(" "),
            Some(rsc) => format!(
                "To review its constraints, run `crm_resource -A -r {}`.",
                self.plan[rsc].def.id
            ),
            None => NO_ACTION.to_owned(),
        }
    }

    /// The subject and everything that its causes lead to, nearest first.
    fn chain(&self, subject: Subject, causes: Vec<Cause>) -> Vec<(Subject, Vec<Cause>)> {
        let (mut chain, mut seen) = (Vec::new(), BTreeSet::from([subject]));
        let mut queue = VecDeque::from([(subject, causes)]);
        while let Some((about, causes)) = queue.pop_front() {
            for next in causes.iter().filter_map(|cause| self.continuation(cause)) {
                if seen.insert(next) {
                    queue.push_back((next, self.summary(next).causes));
                }
            }
            chain.push((about, causes));
        }
        chain
    }

    /// The resource or node whose state explains a cause further, if there is one.
    fn continuation(&self, cause: &Cause) -> Option<Subject> {
        if let Some(other) = cause.depends_on {
            let unpromoted =
                self.unpromoted_member(other).filter(|_| cause.text.contains("promot"));
            return Some(Subject::Resource(
                unpromoted.unwrap_or_else(|| self.decisive_member(other)),
            ));
        }
        let node = self.nodes_of(cause).next().filter(|_| cause.kind == "node")?;
        let connection = self.plan[node].connection.filter(|_| !self.plan[node].online);
        self.plan[node].unclean.then_some(Subject::Node(node)).or(connection.map(Subject::Resource))
    }

    /// An instance that shows why a clone will have no promoted instance, or `None` if it will have
    /// one. The instance must stay where it runs, because the answer for any other is about its
    /// placement.
    fn unpromoted_member(&self, clone: RscIdx) -> Option<RscIdx> {
        let plan = &self.plan;
        let members = || self.primitives().filter(|rsc| plan.is_inside(*rsc, clone));
        if members().any(|rsc| plan[rsc].next_role == Role::Promoted) {
            return None;
        }
        let stays = |rsc: &RscIdx| {
            plan.top_is_promotable(*rsc)
                && plan.final_node(*rsc).is_some_and(|node| plan[*rsc].running_on == [node])
        };
        members().filter(stays).min_by_key(|rsc| !self.is_changed(Subject::Resource(*rsc)))
    }

    /// The member of a collective that best explains its effect on other resources.
    fn decisive_member(&self, collective: RscIdx) -> RscIdx {
        let plan = &self.plan;
        let members =
            self.primitives().filter(|rsc| *rsc == collective || plan.is_inside(*rsc, collective));
        // A group is blocked by its first stopped member, whereas a clone is represented by an
        // active instance.
        let is_clone = plan[collective].as_group().is_none();
        let rank = |rsc: &RscIdx| {
            let is_idle = !self.is_changed(Subject::Resource(*rsc));
            (
                is_idle,
                plan[*rsc].next_role != Role::Promoted,
                plan.final_node(*rsc).is_none() == is_clone,
            )
        };
        members.min_by_key(rank).unwrap_or(collective)
    }

    fn summary(&self, subject: Subject) -> Summary {
        match subject {
            Subject::Node(node) => self.node_summary(node),
            Subject::Resource(rsc) => {
                self.plan.summary(&self.plan.resource_report(rsc).expect("the plan keeps reasons"))
            }
        }
    }

    fn node_summary(&self, node: NodeIdx) -> Summary {
        let (plan, name) = (&self.plan, &self.plan[node].name);
        let fencing = plan.fence_reports().into_iter().filter(|report| report.node == *name);
        if let Some(report) = fencing.min_by_key(|report| report.task == "on") {
            return report.summary();
        }
        let role = if plan[node].is_dc { " and is the DC" } else { "" };
        let unhealthy = (plan.health(node) < 0).then(|| {
            let text = format!("{name} is online{role}, but its health is red");
            Cause::new("health", text)
                .with_node_origin(plan, node)
                .with_remedy("Repair what the #health attribute reports.")
        });
        let online =
            || Cause::new("node", format!("{name} is online{role}")).with_node_origin(plan, node);
        let cause = plan.unavailability(node).or(unhealthy).unwrap_or_else(online);
        let active: Vec<&str> = plan[node].running.iter().map(|rsc| &*plan[*rsc].id).collect();
        let runs = match active.len() {
            0 => "It runs no resources".to_owned(),
            1..=NAMES_MAX => format!("Active there: {}", active.join(", ")),
            count => format!("{count} resources are active there"),
        };
        let answer = format!("Node {}.", cause.text);
        let next_step = cause.remedy.clone().unwrap_or_else(|| NO_ACTION.to_owned());
        let unclean = plan.reasons.iter().filter_map(|ledger| ledger.fencing.get(&node)?.first());
        let causes =
            std::iter::once(cause).chain(unclean.map(|cause| Cause::clone(cause))).collect();
        Summary { answer, details: vec![runs], next_step, causes }
    }
}
