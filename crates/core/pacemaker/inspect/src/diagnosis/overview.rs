//! Selects what is wrong, and folds the subjects that share their causes into one topic.

use std::collections::BTreeMap;

use pcmk_proto::fencer::HistoryEntry;
use sched_model::{NodeIdx, Role, RscFlags, RscIdx};
use serde::Serialize;

use crate::diagnosis::{Answer, Brief, Diagnosis, Subject};

/// How many dissimilar subjects in the same condition are explained for one overview.
const EXPLAINED_MAX: usize = 64;

/// The brief answers about several subjects.
#[derive(Debug, Default, Serialize)]
pub struct Overview {
    /// The most urgent topic comes first.
    pub topics: Vec<Topic>,
    /// The subjects that were not examined, because there were too many.
    pub omitted: Vec<String>,
}

/// The brief answer about one subject, which also stands for others.
#[derive(Debug, Serialize)]
pub struct Topic {
    pub subject: String,
    /// The subjects with the same root causes, and the members of the subject's group or clone that
    /// are in the same state.
    pub others: Vec<String>,
    #[serde(flatten)]
    pub brief: Brief,
    #[serde(skip)]
    outlook: Option<Outlook>,
}

/// Whether a resource is active on an online node, and whether it has a node afterwards. The headline
/// of one resource stands only for those with the same outlook.
type Outlook = (bool, bool);

/// The state of a subject, the most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Condition {
    /// A node that must be fenced, or whose state is unknown.
    Lost,
    /// A resource that cannot reach the state that is configured.
    Down,
    /// A node that cannot run resources.
    Unavailable,
    Changing,
    Unmanaged,
    /// A resource with a fail count.
    Degraded,
    Disabled,
    Healthy,
    /// An instance for which its clone has no node, although other instances run.
    Spare,
}

impl Diagnosis {
    /// The nodes and resources that are not simply running.
    pub fn problems(&self) -> Vec<Subject> {
        let plan = &self.plan;
        let nodes = plan.node_order.iter().filter(|node| !plan.is_bundle_node(**node));
        let all =
            nodes.map(|node| Subject::Node(*node)).chain(self.primitives().map(Subject::Resource));
        all.filter(|subject| self.condition(*subject) < Condition::Healthy).collect()
    }

    /// Explains subjects briefly. `fencing` is the fencer's history, if it is known.
    pub fn overview(&self, subjects: &[Subject], fencing: Option<&[HistoryEntry]>) -> Overview {
        let mut alike: BTreeMap<_, Vec<Subject>> = BTreeMap::new();
        for &subject in subjects {
            alike.entry(self.likeness(subject)).or_default().push(subject);
        }
        let mut sets: Vec<_> = alike.into_iter().map(|(key, set)| (key.0, set)).collect();
        let is_promoted = |subject| match subject {
            Subject::Resource(rsc) => {
                self.plan[rsc].role.max(self.plan[rsc].next_role) == Role::Promoted
            }
            Subject::Node(_) => false,
        };
        sets.sort_by_key(|(condition, set)| (*condition, !is_promoted(set[0]), set[0]));
        let (mut overview, mut explained) = (Overview::default(), BTreeMap::<_, usize>::new());
        for (condition, set) in &sets {
            let count = explained.entry(condition).or_default();
            *count += 1;
            let names = set.iter().map(|subject| self.name(*subject).to_owned());
            if *count <= EXPLAINED_MAX {
                let answer = self.explain_with(set[0], fencing);
                overview.add(&answer, names.skip(1).collect(), self.outlook(set[0]));
            } else {
                overview.omitted.extend(names);
            }
        }
        overview
    }

    fn outlook(&self, subject: Subject) -> Option<Outlook> {
        let (plan, Subject::Resource(rsc)) = (&self.plan, subject) else { return None };
        let is_active = plan[rsc].running_on.iter().any(|node| plan[*node].online);
        Some((is_active, plan.final_node(rsc).is_some()))
    }

    /// A key that is equal for the members of a group or clone for which one answer can stand.
    fn likeness(&self, subject: Subject) -> (Condition, Subject, Role, Option<NodeIdx>) {
        let (plan, condition) = (&self.plan, self.condition(subject));
        let Subject::Resource(rsc) = subject else {
            return (condition, subject, Role::Unknown, None);
        };
        let (resource, top) = (&plan[rsc], plan.outermost(rsc));
        // A member that has a problem may have a cause of its own.
        let owner = if condition < Condition::Healthy { rsc } else { top };
        let node = plan[top].as_group().and(resource.assigned_node());
        (condition, Subject::Resource(owner), resource.next_role, node)
    }

    pub(crate) fn condition(&self, subject: Subject) -> Condition {
        let plan = &self.plan;
        match subject {
            Subject::Node(node) if plan[node].unclean || self.is_unknown(node) => Condition::Lost,
            Subject::Node(node) if !plan.is_available(node) || self.bad_health(node).is_some() => {
                Condition::Unavailable
            }
            Subject::Node(_) if self.is_changed(subject) => Condition::Changing,
            Subject::Node(_) => Condition::Healthy,
            Subject::Resource(rsc) => self.resource_condition(rsc),
        }
    }

    fn resource_condition(&self, rsc: RscIdx) -> Condition {
        let (plan, resource) = (&self.plan, &self.plan[rsc]);
        let target = Role::parse(resource.meta("target-role"));
        let (is_active, will_run) =
            (!resource.running_on.is_empty(), plan.final_node(rsc).is_some());
        let has_failed = self.failed_nodes(rsc).next().is_some();
        let clone = plan.uber_parent(rsc);
        let lacks_promoted = resource.next_role == Role::Unpromoted
            && target != Role::Unpromoted
            && plan[clone].as_clone().is_some_and(|it| it.promoted_max > 0)
            && plan.state(clone, false) != Role::Promoted;
        if resource.is(RscFlags::BLOCKED)
            || plan.is_stalled(rsc)
            || (lacks_promoted && resource.role == Role::Promoted)
        {
            Condition::Down
        } else if !resource.is(RscFlags::MANAGED) {
            Condition::Unmanaged
        } else if !will_run && target != Role::Stopped {
            if is_active || has_failed || !self.is_spare(rsc) {
                Condition::Down
            } else {
                Condition::Spare
            }
        } else if self.is_changed(Subject::Resource(rsc))
            || self.has_pending_action(rsc)
            || plan.is_presumed_active(rsc)
        {
            Condition::Changing
        } else if !will_run {
            Condition::Disabled
        } else if lacks_promoted || !is_active {
            Condition::Down
        } else if has_failed || resource.is(RscFlags::FAILED) {
            Condition::Degraded
        } else {
            Condition::Healthy
        }
    }

    /// Whether an inactive instance lacks a node only because of the configuration or of nodes that
    /// are reported themselves, while its clone runs elsewhere.
    fn is_spare(&self, rsc: RscIdx) -> bool {
        let (plan, clone) = (&self.plan, self.plan.outermost(rsc));
        let is_faultless = || {
            let roots = self.tracer.borrow_mut().trace(plan, Subject::Resource(rsc)).roots;
            roots.iter().all(|(_, cause)| !matches!(cause.kind, "history" | "failure" | "capacity"))
        };
        let runs =
            |it: &RscIdx| plan[*it].def.id == plan[rsc].def.id && plan.final_node(*it).is_some();
        plan.is_anonymous_clone(clone)
            && plan[rsc].assigned.is_none()
            && plan.members(clone).iter().any(runs)
            && is_faultless()
    }
}

impl Overview {
    /// Folds answers that were computed elsewhere, such as those about a past transition.
    pub fn of(answers: &[Answer]) -> Self {
        let mut overview = Self::default();
        answers.iter().for_each(|answer| overview.add(answer, Vec::new(), None));
        overview
    }

    fn add(&mut self, answer: &Answer, others: Vec<String>, outlook: Option<Outlook>) {
        let brief = answer.brief.clone().unwrap_or_else(|| Brief {
            headline: answer.answer.clone(),
            root_causes: answer.causes.clone(),
            next_step: answer.next_step.clone(),
            ..Brief::default()
        });
        let covers = |topic: &&mut Topic| {
            let known = &topic.brief;
            let is_known = |cause: &super::Cause| {
                // A tie or a rank has the same text for unrelated resources.
                let is_shared = !matches!(cause.kind.as_str(), "placement" | "promotion");
                known
                    .root_causes
                    .iter()
                    .any(|it| it.text == cause.text && (is_shared || it.subject == cause.subject))
            };
            topic.outlook.is_none_or(|it| Some(it) == outlook)
                && brief.root_causes.iter().all(is_known)
                && brief.notes.iter().all(|it| known.notes.contains(it))
        };
        let subject = answer.subject.clone();
        match self.topics.iter_mut().find(covers) {
            Some(topic) => topic.others.extend([subject].into_iter().chain(others)),
            None => self.topics.push(Topic { subject, others, brief, outlook }),
        }
    }
}
