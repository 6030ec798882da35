//! `<planner>`: the planner's instructions to the scheduler. It exists only in scheduler inputs.

use std::collections::{BTreeMap, BTreeSet};

use ha_xml::{Document, NodeRef};
use pcmk_types::Task;
use pcmk_types::key::clone_strip;

use crate::{NodeState, add};

/// The planner's conclusions about nodes whose state the history does not show.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Verdict {
    /// Whether the planner has prepared the input, so that the graph need not be upstream's.
    pub is_planned: bool,
    /// Whether a tool has read the CIB from a running cluster in order to show its status.
    pub is_observed: bool,
    /// The actions that must not be scheduled.
    pub holds: Vec<Hold>,
    /// The members without a controller on which nothing can have started since their history was
    /// written. No action waits for their probes.
    pub idle_nodes: BTreeSet<String>,
    /// For each remote node in doubt, the primitives that cannot have been started there.
    pub banned: BTreeMap<String, BTreeSet<String>>,
    /// [PLAN-14] The remote nodes that are retried endlessly. They are fenced, or without fencing
    /// count as down and empty until they are connected.
    pub unreachable: BTreeSet<String>,
    /// [REM-27] The remote nodes that may still run resources from before the cluster restarted.
    pub unseen: BTreeSet<String>,
    /// [SCHED-141] The nodes that the DC has failed to fence, in lower case.
    pub failed_fencings: BTreeSet<String>,
}

/// An instruction to keep some actions out of the graph while a node or ticket is in doubt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold {
    /// The kind of action.
    pub held: Held,
    /// The resources whose starts or promotions are held.
    pub resources: Selection,
    /// What is in doubt.
    pub subject: Subject,
    /// The reason for the hold, as a clause in which "it" is the resource, or the node that is not
    /// fenced.
    pub reason: String,
    /// What the administrator can do, as a full sentence.
    pub remedy: String,
}

/// What a [`Hold`] waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subject {
    /// The node whose state is unknown.
    Node(String),
    /// [PLAN-19] The ticket whose lease has expired.
    Ticket(String),
}

/// What a [`Hold`] prevents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Held {
    Start,
    Promotion,
    /// The fencing of the hold's node.
    Fencing,
    /// The assignment of the connection to the hold's node, so that no action waits for it.
    Connection,
}

/// Primitives, by their IDs without instance numbers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Selection {
    /// These primitives.
    Only(BTreeSet<String>),
    /// All other primitives.
    AllExcept(BTreeSet<String>),
}

impl Selection {
    /// Whether a primitive, or an instance of one, is selected.
    pub fn contains(&self, id: &str) -> bool {
        match self {
            Self::Only(ids) => ids.contains(clone_strip(id)),
            Self::AllExcept(ids) => !ids.contains(clone_strip(id)),
        }
    }
}

impl Held {
    /// The name of the action in a transition graph.
    pub fn task(self) -> Task {
        match self {
            Self::Start => Task::Start,
            Self::Promotion => Task::Promote,
            Self::Fencing => Task::Stonith,
            Self::Connection => Task::Connect,
        }
    }
}

impl Hold {
    /// The holds on the starts and promotions of resources that may be active on a node.
    pub fn for_active(resources: &Selection, node: &str, reason: &str, remedy: &str) -> [Self; 2] {
        [Held::Start, Held::Promotion].map(|held| Self {
            held,
            resources: resources.clone(),
            subject: Subject::Node(node.to_owned()),
            reason: reason.to_owned(),
            remedy: remedy.to_owned(),
        })
    }

    /// A hold on the fencing of a node.
    pub fn for_fencing(node: &str, reason: &str, remedy: &str) -> Self {
        Self {
            held: Held::Fencing,
            resources: Selection::Only(BTreeSet::new()),
            subject: Subject::Node(node.to_owned()),
            reason: reason.to_owned(),
            remedy: remedy.to_owned(),
        }
    }

    /// [PLAN-1] A hold for a cluster member whose state no DC knows.
    pub fn for_unknown_member(held: Held, resources: Selection, member: NodeState<'_>) -> Self {
        let role = if held == Held::Promotion { "promoted" } else { "running" };
        let node = member.name();
        let remedy = match member.has_controller() {
            true if member.expected() == Some("banned") => format!(
                "The DC has rejected {node}, and its log says why. Correct that, or fence the node."
            ),
            true => format!(
                "Wait for {node} to join, which it does once no action is pending. If it does not, \
                 read its log, or fence it."
            ),
            false => format!("Start Pacemaker on {node}, or fence that node."),
        };
        // A node that was fenced or has shut down is expected to be down until it has joined.
        let reason = match member.has_controller() && member.expected() == Some("down") {
            true => format!("it must be probed on {node}, which is joining the cluster"),
            false => {
                format!("it may be {role} on {node}, a cluster member that has not joined the DC")
            }
        };
        Self { held, resources, subject: Subject::Node(node.to_owned()), reason, remedy }
    }

    /// The node whose state is in doubt, unless the hold is for a ticket.
    pub fn node(&self) -> Option<&str> {
        match &self.subject {
            Subject::Node(name) => Some(name),
            Subject::Ticket(_) => None,
        }
    }

    /// Whether the hold applies to this task of a resource.
    pub fn covers(&self, task: &Task, rsc: &str) -> bool {
        self.held.task() == *task && self.resources.contains(rsc)
    }

    fn read(element: NodeRef<'_>) -> Option<Self> {
        let mut kinds = [Held::Start, Held::Promotion, Held::Fencing, Held::Connection].into_iter();
        let task = Task::from(element.attr("operation")?);
        let text = |name| element.attr(name).map(str::to_owned);
        let only = element.attr("resources").map(words).map(Selection::Only);
        Some(Self {
            held: kinds.find(|held| held.task() == task)?,
            resources: only
                .or_else(|| element.attr("except").map(words).map(Selection::AllExcept))?,
            subject: text("node").map(Subject::Node).or(text("ticket").map(Subject::Ticket))?,
            reason: text("reason")?,
            remedy: text("remedy")?,
        })
    }
}

/// The attribute of the status section for [`Verdict::is_observed`].
const OBSERVED: &str = "observed";

impl Verdict {
    /// Whether the state of resources is read by Systole's rules. Otherwise it must equal upstream's.
    pub fn is_planned_or_observed(&self) -> bool {
        self.is_planned || self.is_observed
    }

    /// [PLAN-19] The tickets that resources need, and whose leases have expired.
    pub fn expired_tickets(&self) -> BTreeSet<&str> {
        let tickets = self.holds.iter().filter_map(|hold| match &hold.subject {
            Subject::Ticket(id) => Some(id.as_str()),
            Subject::Node(_) => None,
        });
        tickets.collect()
    }

    /// Marks a tool's copy of the CIB, so that [`Self::is_observed`] is set for it.
    pub fn mark_observed(cib: &mut Document) {
        if let Some(status) = cib.root().child("status").map(NodeRef::id) {
            crate::set(cib, status, OBSERVED, "true");
        }
    }

    /// The verdict in a scheduler input. It is empty for any other CIB.
    pub fn read(cib: NodeRef<'_>) -> Self {
        let element = cib.child("status").and_then(|status| status.child("planner"));
        let holds = element.into_iter().flat_map(NodeRef::elements).filter_map(Hold::read);
        let nodes = |name| element.and_then(|it| it.attr(name)).map(words).unwrap_or_default();
        let bans = element.into_iter().flat_map(NodeRef::elements).filter(|it| it.is("banned"));
        let ban =
            |it: NodeRef<'_>| Some((it.attr("node")?.to_owned(), words(it.attr("resources")?)));
        Self {
            banned: bans.filter_map(ban).collect(),
            is_planned: element.is_some(),
            is_observed: cib.child("status").is_some_and(|it| it.attr(OBSERVED).is_some()),
            holds: holds.collect(),
            idle_nodes: nodes("idle-nodes"),
            unreachable: nodes("unreachable"),
            unseen: nodes("unseen"),
            failed_fencings: nodes("failed-fencings"),
        }
    }

    /// Puts the verdict into a scheduler input, in place of any other.
    pub fn write(&self, input: &mut Document) {
        let Some(status) = input.root().child("status") else { return };
        let others = status.elements().filter(|child| child.is("planner")).map(NodeRef::id);
        let (others, status): (Vec<_>, _) = (others.collect(), status.id());
        for other in others {
            // Only the root element cannot be removed.
            let _ = input.remove(other);
        }
        let element = add(input, status, "planner", &[("idle-nodes", &joined(&self.idle_nodes))]);
        for (name, nodes) in [
            ("unreachable", &self.unreachable),
            ("unseen", &self.unseen),
            ("failed-fencings", &self.failed_fencings),
        ] {
            if !nodes.is_empty() {
                crate::set(input, element, name, &joined(nodes));
            }
        }
        for (node, ids) in self.banned.iter().filter(|(_, ids)| !ids.is_empty()) {
            add(input, element, "banned", &[("node", node), ("resources", &joined(ids))]);
        }
        for hold in &self.holds {
            let (selector, ids) = match &hold.resources {
                Selection::Only(ids) => ("resources", joined(ids)),
                Selection::AllExcept(ids) => ("except", joined(ids)),
            };
            let subject = match &hold.subject {
                Subject::Node(name) => ("node", name.as_str()),
                Subject::Ticket(id) => ("ticket", id.as_str()),
            };
            let task = hold.held.task();
            let attributes = [
                ("operation", task.as_str()),
                (selector, &ids),
                subject,
                ("reason", &hold.reason),
                ("remedy", &hold.remedy),
            ];
            add(input, element, "hold", &attributes);
        }
    }
}

fn words(text: &str) -> BTreeSet<String> {
    text.split_whitespace().map(str::to_owned).collect()
}

fn joined(words: &BTreeSet<String>) -> String {
    Vec::from_iter(words.iter().map(String::as_str)).join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_verdict_is_read_as_it_was_written() {
        let hold = |held, resources| Hold {
            held,
            resources,
            subject: Subject::Node("n2".into()),
            reason: "it may be running on n2".into(),
            remedy: "Fence n2.".into(),
        };
        let holds = vec![
            hold(Held::Start, Selection::Only(words("a b"))),
            Hold {
                subject: Subject::Ticket("t".into()),
                ..hold(Held::Promotion, Selection::AllExcept(words("")))
            },
        ];
        let verdict = Verdict {
            is_planned: true,
            is_observed: false,
            holds,
            idle_nodes: words("n3"),
            unreachable: words("gone"),
            unseen: words("old"),
            failed_fencings: words("n2"),
            banned: [("far".into(), words("a"))].into(),
        };
        let mut input =
            Document::parse(b"<cib><status><planner idle-nodes='n2'/></status></cib>").unwrap();
        verdict.write(&mut input);
        assert_eq!(Verdict::read(input.root()), verdict);
        assert!(
            verdict.holds[0].covers(&Task::Start, "b:1")
                && !verdict.holds[0].covers(&Task::Start, "c")
        );
    }
}
