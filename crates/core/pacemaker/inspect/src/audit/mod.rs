//! The checks of `systole check`: from a CIB and facts about each node to a list of findings.
//!
//! `docs/INSPECTING.md` lists the findings by their codes.

mod facts;
mod failures;
mod fencing;
mod nodes;
mod offline;
mod report;
mod resources;
mod state;
mod timeouts;

use std::collections::BTreeMap;

use agents::Metadata;
use ha_xml::Document;
use sched_model::{Cluster, FeatureSetTooNew, UnpackOptions};
use scheduler::{Plan, ScoreLogOptions};

pub use facts::{CorosyncFacts, DiskFacts, NodeFacts, SbdDisk, SbdFacts};
pub use offline::as_started;
pub use report::{FailureImpact, Finding, Report, Severity};
pub use resources::{agent_name, agents_in};

/// Everything that is known about a cluster.
pub struct Evidence {
    /// The CIB. Without one, only the facts are checked.
    pub cib: Option<Document>,
    /// The options with which the scheduler unpacks the CIB.
    pub unpack_options: UnpackOptions,
    /// Matches the patterns of fencing levels.
    pub matches: fenced::engine::PatternMatcher,
    /// The facts by node name, or by file name.
    pub nodes: BTreeMap<String, NodeFacts>,
    /// Whether the facts come from running nodes.
    pub is_live: bool,
    /// The nodes that did not answer, with the reasons.
    pub unanswered: BTreeMap<String, String>,
    /// The metadata of the local agents, by [`agent_name`].
    pub metadata: BTreeMap<String, Metadata>,
}

impl Evidence {
    /// Runs all checks.
    ///
    /// # Errors
    /// The CIB's feature set is not supported.
    pub fn check(&self) -> Result<Report, FeatureSetTooNew> {
        let mut report = Report::default();
        nodes::check(self, &mut report);
        let cib = self.cib.as_ref().map(|cib| {
            if self.is_live { cib.snapshot() } else { offline::completed(cib, self.corosync()) }
        });
        let read = |cib| {
            Cluster::unpack_with_options(
                &planner::predicted(cib, self.unpack_options),
                self.unpack_options,
            )
        };
        let mut plan = cib.as_ref().map(|cib| read(cib).map(schedule)).transpose()?;
        timeouts::check(self, plan.as_ref(), &mut report);
        if let Some((cib, plan)) = cib.zip(plan.as_mut()) {
            resources::check(self, &cib, plan, &mut report);
            let lacks_status = !self.is_live && !self.cib.iter().any(offline::has_status);
            if lacks_status && let Some((rest, ids)) = offline::without_runtime_constraints(&cib) {
                report.not_checked.push(format!(
                    "the effect of {}: only a running cluster has the tickets or node attributes",
                    report::list(&ids)
                ));
                *plan = schedule(Cluster::unpack_with_options(&rest, self.unpack_options)?);
            }
            state::check(self, plan, &mut report);
            let unfenceable = fencing::check(self, plan, &mut report);
            failures::check(self, plan, &unfenceable, &mut report)?;
        } else {
            report.not_checked.push("fencing, resources and node failures: there is no CIB".into());
        }
        report.findings.sort_by_key(|finding| std::cmp::Reverse(finding.severity));
        Ok(report)
    }

    /// The corosync.conf of the first node that has one. It stands for all nodes, because a
    /// difference between them is a finding of its own.
    fn corosync(&self) -> Option<&CorosyncFacts> {
        self.nodes.values().find_map(|facts| facts.corosync.as_ref())
    }
}

fn schedule(cluster: Cluster) -> Plan {
    Plan::make(cluster, ScoreLogOptions::default())
}
