//! What this node's resources have gone through, for DCs that do not know it.

use std::collections::BTreeSet;

use ha_xml::{NodeId, NodeRef};
use pcmk_proto::executor::Data;
use pcmk_proto::xml::Text;
use pcmk_types::key::{last_failure_id, op_key};
use pcmk_types::{ExecStatus, Task, ocf};
use sansio::edge::Level;
use sansio::{Now, mutant};

use crate::local_resources::cib::set_agent;
use crate::local_resources::claims::agent_of;
use crate::local_resources::deletion::quoted;
use crate::local_resources::entry::{is_state, pending};
use crate::local_resources::op::{Agent, Op, Parameters};
use crate::local_resources::output::{CibCall, Output, Xml};
use crate::local_resources::resources::LocalResources;

pub(crate) const ORIGIN: &str = "build_active_RAs";

/// What a resource has gone through.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Record {
    pub(crate) agent: Agent,
    /// The last action that failed.
    pub(crate) failed: Option<Op>,
    /// The last one that does not recur, whether it failed or not: what failed may have
    /// changed something, also when its failure is forgotten.
    pub(crate) last: Option<Op>,
    /// Recurring ones, the newest first.
    pub(crate) recurring: Vec<Op>,
    pub(crate) last_call: i32,
    /// The parameters that the agent has last accepted.
    pub(crate) started_with: Option<Parameters>,
}

impl Record {
    /// Whether the resource may be active: what the last action says.
    pub(crate) fn is_active(&self) -> bool {
        let Some(last) = &self.last else { return false };
        match last.exit {
            ocf::OK => !matches!(last.action, Task::Stop | Task::MigrateTo),
            ocf::NOT_RUNNING | ocf::NOT_CONFIGURED | ocf::NOT_INSTALLED => false,
            _ => true,
        }
    }

    /// [LRM-15] Whether the result is a successful reload of a promoted instance.
    pub(crate) fn keeps_promotion(&self, result: &Op) -> bool {
        let has_succeeded = |op: &Op| op.status == Some(ExecStatus::Done) && op.exit == ocf::OK;
        let is_promoted = self.last.as_ref().is_some_and(|last| match last.action {
            Task::Promote => has_succeeded(last),
            Task::Monitor => matches!(last.exit, ocf::PROMOTED | ocf::DEGRADED_PROMOTED),
            _ => last.keeps_promotion && !mutant::active("LRM-15/weaken"),
        });
        result.action.is_reload()
            && has_succeeded(result)
            && is_promoted
            && !mutant::active("LRM-15/remove")
    }

    fn take(&mut self, op: &Op) {
        self.last_call = op.call;
        if op.is_cancelled() && op.interval_ms > 0 {
            return self.drop_recurring(op);
        }
        if op.has_failed() {
            self.failed = Some(op.clone());
        }
        if op.interval_ms == 0 && !op.is_cancelled() {
            self.last = Some(op.clone());
            let starts = [Task::Start, Task::Reload, Task::ReloadAgent, Task::Monitor];
            // A probe expects an inactive resource, so finding an active one counts as a failure.
            if (starts.contains(&op.action) && !op.has_failed()) || found_active(op) {
                self.started_with = Some(op.of_agent());
            }
        }
        if op.interval_ms > 0 {
            self.drop_recurring(op);
            self.recurring.insert(0, op.clone());
        } else if op.action != Task::Monitor {
            self.recurring.clear();
        }
    }

    fn drop_recurring(&mut self, op: &Op) {
        self.recurring.retain(|known| known.name() != op.name());
    }
}

impl LocalResources {
    pub(crate) fn remember(&mut self, agent: &Agent, op: &Op) {
        if op.action == Task::Notify {
            return;
        }
        let fresh = || Record { agent: agent.clone(), ..Record::default() };
        self.history.entry(op.rsc.clone()).or_insert_with(fresh).take(op);
    }

    /// The last action of a resource that does not recur and has a result.
    pub(crate) fn last_result(&self, rsc: &str) -> Option<&Op> {
        self.history.get(rsc)?.last.as_ref()
    }

    /// The `<lrm>` that this node sends when it joins.
    pub fn history(&mut self, now: Now) -> Xml {
        let mut text = Text::new("lrm");
        text.set("id", &self.node.id);
        let list = text.add(text.root(), "lrm_resources");
        let under_way = self.under_way();
        let mut names: BTreeSet<String> = self.history.keys().cloned().collect();
        names.extend(under_way.iter().map(|(_, op)| op.rsc.clone()));
        names.extend(self.claims.iter().map(|(rsc, _)| rsc.to_owned()));
        self.reported_notifications.clear();
        for rsc in &names {
            let pending = Vec::from_iter(under_way.iter().filter(|(_, op)| op.rsc == *rsc));
            let agent = self.recorded_agent(rsc).or_else(|| Some(pending.first()?.0.clone()));
            let Some(agent) = agent else { continue };
            let resource = text.add(list, "lrm_resource");
            text.set_of(resource, "id", rsc);
            set_agent(&mut text, resource, &agent);
            let pending = Vec::from_iter(pending.into_iter().map(|(_, op)| op));
            self.add_entries(now, &mut text, resource, (rsc, &agent), &pending);
        }
        Xml(text.into_document())
    }

    /// Writes all entries of a resource that has no action in flight.
    pub(crate) fn rewrite_history(&mut self, now: Now, rsc: &str) {
        let Some(agent) = self.recorded_agent(rsc) else { return };
        let (mut text, resource) = self.history_update(rsc, &agent);
        self.add_entries(now, &mut text, resource, (rsc, &agent), &[]);
        self.modify(text);
    }

    pub(crate) fn recorded_agent(&self, rsc: &str) -> Option<Agent> {
        let recorded = self.history.get(rsc).map(|record| record.agent.clone());
        recorded.or_else(|| self.claims.get(rsc).map(agent_of))
    }

    fn add_entries(
        &mut self,
        now: Now,
        text: &mut Text,
        resource: NodeId,
        (rsc, agent): (&str, &Agent),
        pending: &[&Op],
    ) {
        let (record, last) = (self.history.get(rsc), self.last_result(rsc));
        if let Some(container) = last.and_then(|last| last.meta("container")) {
            text.set_of(resource, "container", container);
        }
        // [LRM-2] The claim keeps the role that a pending stop or demotion would hide. A new DC
        // probes it, and so waits for the action.
        let is_leaving_role =
            pending.iter().any(|op| matches!(op.action, Task::Stop | Task::Demote));
        let is_replaced = pending.iter().any(|op| matches!(op.action, Task::Start | Task::Promote));
        let shows_claim = self.claims.get(rsc).is_some()
            && !is_replaced
            && (last.is_none() || is_leaving_role && !agent.is_connection());
        if let Some(op) = record.and_then(|record| record.failed.as_ref()) {
            self.writer(agent, op, ORIGIN).add_failure(text, resource, op);
        }
        // A failure that was cleared does not come back as one.
        if let Some(op) =
            last.filter(|op| !shows_claim || op.action.as_str().starts_with("migrate_"))
        {
            self.writer(agent, op, ORIGIN).add_last(text, resource, op);
        }
        let recurring = record.into_iter().flat_map(|record| &record.recurring);
        let pending =
            pending.iter().copied().filter(|op| last.is_none() && !shows_claim || !hides_role(op));
        for op in recurring.chain(pending) {
            self.writer(agent, op, ORIGIN).add(text, resource, op);
        }
        if shows_claim {
            self.add_claim(now, text, resource, rsc);
        }
        if last.is_none_or(|op| op.action != Task::MigrateTo) {
            self.add_migration(text, resource, rsc);
        }
        self.add_owed_notifications(text, resource, rsc);
    }

    /// [LRM-2] Actions that have no entry but a pending one: a DC that does not know
    /// of a start could order another one elsewhere.
    fn under_way(&self) -> Vec<(Agent, Op)> {
        if mutant::active("LRM-2/remove") {
            return Vec::new();
        }
        let ordered = self.link.ordered().filter(|_| !mutant::active("LRM-2/weaken"));
        let all = self.active.values().chain(ordered);
        let new = all.filter(|active| !active.is_known && active.op.is_recorded());
        new.map(|active| {
            let mut op = active.op.clone();
            let begun_s = op.begun_s;
            pending(&mut op, begun_s);
            (active.agent.clone(), op)
        })
        .collect()
    }

    /// The action `clear_failcount` of a transition, or a message with that
    /// `crm_task`: its `<rsc_op>` names the resource, the node, and perhaps the
    /// operation whose failures are meant.
    pub fn clear_failures(&mut self, _: Now, action: NodeRef<'_>) {
        let rsc = action.child("primitive").and_then(|rsc| rsc.attr("id"));
        let Some((rsc, node)) = rsc.zip(action.attr("on_node")) else {
            return self.log(
                Level::Warning,
                "Ignoring request to clear failures: it lacks a resource or node".into(),
            );
        };
        if node.eq_ignore_ascii_case(&self.node.name) && self.is_lost_connection(rsc) {
            let text = format!("Not clearing the failure of {rsc}, which has yet to be recovered");
            return self.log(Level::Info, text);
        }
        let parameters = action.child("attributes").map(Data::of);
        let of = |name: &str| parameters.and_then(|all| all.text(name));
        let task = of("CRM_meta_clear_failure_op").map(Task::from);
        let interval_ms =
            parameters.map_or(0, |all| all.milliseconds("CRM_meta_clear_failure_interval"));
        self.out.push_back(Output::ClearFailures {
            node: node.to_owned(),
            rsc: rsc.to_owned(),
            action: task.clone(),
            interval_ms,
            is_remote: action.attr("router_node").is_some(),
        });
        let key = task.map(|task| op_key(rsc, &task, interval_ms));
        let named = quoted(node).zip(quoted(rsc)).zip(quoted(&last_failure_id(rsc)));
        if let Some(((node, rsc), last)) = named {
            let key = key.as_deref().and_then(quoted);
            let key = key.map(|key| format!(" and @operation_key={key}")).unwrap_or_default();
            let xpath = format!(
                "/cib/status/node_state[@uname={node}]/lrm/lrm_resources/lrm_resource[@id={rsc}]\
                 /lrm_rsc_op[@id={last}{key}]"
            );
            self.request(CibCall::DeletePath { xpath, multiple: false }, None, false);
        }
        if node.eq_ignore_ascii_case(&self.node.name)
            && let Some(record) = self.history.get_mut(rsc)
        {
            let is_meant = |op: &Op| key.as_ref().is_none_or(|key| op.name() == *key);
            record.failed = record.failed.take().filter(|op| !is_meant(op));
        }
    }
}

/// Whether a monitor found the resource active in any role.
fn found_active(op: &Op) -> bool {
    let is_active = op.exit == ocf::OK || (is_state(op.exit) && op.exit != ocf::NOT_RUNNING);
    op.action == Task::Monitor && op.status == Some(ExecStatus::Done) && is_active
}

/// [LRM-2] Whether a pending entry would take the place of the last result and tell the scheduler
/// less: what is being demoted or stopped has its role until that has ended.
fn hides_role(op: &Op) -> bool {
    let tells =
        matches!(op.action, Task::Start | Task::Promote | Task::MigrateTo | Task::MigrateFrom);
    op.interval_ms == 0 && !tells
}
