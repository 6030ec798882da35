//! The scheduler gives a reason for each decision. This module follows those reasons through the
//! resources and nodes that the decision depends on, and cites the CIB elements at their root. No
//! answer contains the value of a resource parameter.

mod actions;
mod answer;
mod brief;
mod expiries;
mod failures;
mod fencing;
mod overview;
mod parameters;
mod partition;
mod pending;
mod redact;
mod sources;
mod subjects;

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;

use ha_xml::{Document, NodeId};
use sched_model::{ActionIdx, Cluster, FeatureSetTooNew, RscIdx, UnpackOptions};
use scheduler::{Plan, ScoreLogOptions, Tracer};

pub use actions::GraphAction;
pub use answer::{Answer, Brief, Cause, PlannedAction, Source, SourceKind};
pub use failures::StartCounter;
pub use fencing::last_fencing;
pub use overview::{Overview, Topic};
pub use partition::{Membership, some_names};
pub use scheduler::Subject;

/// The scheduler's decisions for one CIB, with their reasons.
#[derive(Debug)]
pub struct Diagnosis {
    plan: Plan,
    /// The actions of the transition, without pseudo-actions.
    actions: BTreeMap<Subject, Vec<ActionIdx>>,
    cites_lines: bool,
    membership: Option<Membership>,
    /// Whether the local controller is waiting to join a DC.
    is_joining: bool,
    /// The names of the parameters that differ from those in an earlier CIB.
    changed_parameters: BTreeMap<RscIdx, Vec<String>>,
    /// What the next expiry will do to each resource, by ID.
    expiry_notes: BTreeMap<String, String>,
    tracer: RefCell<Tracer>,
    pending: OnceCell<pending::PendingActions>,
    /// The elements of the configuration that a cause can cite, by ID.
    elements: OnceCell<BTreeMap<String, NodeId>>,
}

impl Diagnosis {
    /// Runs the planner and the scheduler.
    ///
    /// # Errors
    /// The CIB's feature set is not supported.
    pub fn new(cib: &Document, options: UnpackOptions) -> Result<Self, FeatureSetTooNew> {
        let input = planner::predicted(&redact::exit_reasons(cib), options);
        let cluster = Cluster::unpack_with_reasons(&input, options)?;
        let plan = Plan::make(cluster, ScoreLogOptions::default());
        Ok(Self {
            actions: actions::by_subject(&plan),
            plan,
            cites_lines: false,
            membership: None,
            is_joining: false,
            changed_parameters: BTreeMap::new(),
            expiry_notes: BTreeMap::new(),
            tracer: RefCell::default(),
            pending: OnceCell::new(),
            elements: OnceCell::new(),
        })
    }

    /// Adds line numbers to the sources, for a CIB that was read from a file.
    #[must_use]
    pub fn with_lines(self) -> Self {
        Self { cites_lines: true, ..self }
    }

    /// The scheduler's result. Secrets in its exit reasons are masked.
    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// Conditions of the whole cluster that qualify every answer.
    pub fn warnings(&self) -> Vec<String> {
        let has_dc = self.plan.nodes.iter().any(|node| node.is_dc && node.online);
        let conditions = [
            (
                self.plan.options.maintenance,
                "The cluster is in maintenance mode, and recovers nothing.",
            ),
            (!self.plan.quorate, "This partition has no quorum."),
            (
                !has_dc && !self.is_joining,
                "There is no DC, so no action is executed and the status may be outdated.",
            ),
            (
                !has_dc && self.is_joining,
                "There is no DC, or this node has yet to join it. Ask on another node too.",
            ),
            (
                has_dc && self.is_joining,
                "This node is waiting to join the DC, so its CIB may be outdated. Ask on another node too.",
            ),
        ];
        let general = conditions.into_iter().filter(|it| it.0).map(|it| it.1.to_owned());
        let leases = self.plan.verdict.expired_tickets().into_iter().map(|ticket| {
            format!("{} {}", expired_lease(ticket), cib_status::lease_remedy(ticket))
        });
        general.chain(leases).collect()
    }
}

/// [PLAN-19] Describes a ticket that is still granted although its lease has ended.
pub(crate) fn expired_lease(ticket: &str) -> String {
    format!(
        "The lease on ticket {ticket} has expired, so another site may be running its resources."
    )
}
