//! The controller's cache of its node's resource history, which it sends to the DC at a join.

use std::collections::BTreeSet;

use ha_xml::{NodeId, NodeRef};
use pcmk_proto::executor::DataElement;
use pcmk_proto::xml::XmlBuilder;
use pcmk_types::Task;
use pcmk_types::key::{last_failure_id, op_key};
use sansio::edge::Level;
use sansio::{Now, mutant};

use crate::local_resources::cib::set_agent;
use crate::local_resources::entry::mark_pending;
use crate::local_resources::op::{Agent, Op, agent_of};
use crate::local_resources::output::{CibCall, Output, Xml};
use crate::local_resources::resource_history::ResourceHistory;
use crate::local_resources::resources::LocalResources;
use crate::local_resources::xpath::quoted;

pub(crate) const ORIGIN: &str = "build_active_RAs";

impl LocalResources {
    /// Adds a result to the cached history.
    pub(crate) fn cache_result(&mut self, agent: &Agent, op: &Op) {
        if op.action == Task::Notify {
            return;
        }
        let fresh = || ResourceHistory { agent: agent.clone(), ..ResourceHistory::default() };
        self.history.entry(op.rsc.clone()).or_insert_with(fresh).update(op);
    }

    /// The last action of a resource that does not recur and has a result.
    pub(crate) fn last_result(&self, rsc: &str) -> Option<&Op> {
        self.history.get(rsc)?.last.as_ref()
    }

    /// The `<lrm>` that this node sends when it joins.
    pub(crate) fn history(&mut self, now: Now) -> Xml {
        let mut xml = XmlBuilder::new("lrm");
        xml.set("id", &self.node.id);
        let list = xml.add_element(xml.root(), "lrm_resources");
        let pending_ops = self.pending_ops();
        let mut names: BTreeSet<String> = self.history.keys().cloned().collect();
        names.extend(pending_ops.iter().map(|(_, op)| op.rsc.clone()));
        let claimed = self.claims.iter().chain(self.claims.arrivals());
        names.extend(claimed.map(|(rsc, _)| rsc.to_owned()));
        self.reported_notifications.clear();
        for rsc in &names {
            let pending = Vec::from_iter(pending_ops.iter().filter(|(_, op)| op.rsc == *rsc));
            let agent = self.recorded_agent(rsc).or_else(|| Some(pending.first()?.0.clone()));
            let Some(agent) = agent else { continue };
            let resource = xml.add_element(list, "lrm_resource");
            xml.set_on(resource, "id", rsc);
            set_agent(&mut xml, resource, &agent);
            let pending = Vec::from_iter(pending.into_iter().map(|(_, op)| op));
            self.add_entries(now, &mut xml, resource, (rsc, &agent), &pending);
        }
        Xml(xml.into_document())
    }

    /// Writes all entries of a resource that has no action in flight.
    pub(crate) fn rewrite_history(&mut self, now: Now, rsc: &str) {
        let Some(agent) = self.recorded_agent(rsc) else { return };
        let (mut xml, resource) = self.history_update(rsc, &agent);
        self.add_entries(now, &mut xml, resource, (rsc, &agent), &[]);
        self.modify_status(xml);
    }

    pub(crate) fn recorded_agent(&self, rsc: &str) -> Option<Agent> {
        let recorded = self.history.get(rsc).map(|record| record.agent.clone());
        recorded.or_else(|| self.claims.get(rsc).or(self.claims.arrival(rsc)).map(agent_of))
    }

    fn add_entries(
        &mut self,
        now: Now,
        xml: &mut XmlBuilder,
        resource: NodeId,
        (rsc, agent): (&str, &Agent),
        pending: &[&Op],
    ) {
        let (record, last) = (self.history.get(rsc), self.last_result(rsc));
        if let Some(container) = last.and_then(|last| last.meta("container")) {
            xml.set_on(resource, "container", container);
        }
        if let Some(mark) = record.and_then(|it| it.recovery_mark(None)) {
            xml.set_on(resource, cib_status::RECOVERED, &mark);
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
            self.entry_writer(agent, op, ORIGIN).add_failure(xml, resource, op);
        }
        // The last action is written without its failure entry, which may have been cleared.
        if let Some(op) =
            last.filter(|op| !shows_claim || op.action.as_str().starts_with("migrate_"))
        {
            self.entry_writer(agent, op, ORIGIN).add_last(xml, resource, op);
        }
        let recurring = record.into_iter().flat_map(|record| &record.recurring);
        let pending = pending
            .iter()
            .copied()
            .filter(|op| last.is_none() && !shows_claim || !replaces_more_than_it_shows(op));
        for op in recurring.chain(pending) {
            let writer = self.entry_writer(agent, op, ORIGIN);
            match record.is_some_and(|record| record.is_displaced(op)) {
                true => writer.add_failing_monitor(xml, resource, op),
                false => writer.add(xml, resource, op),
            }
        }
        if shows_claim {
            self.add_claim(now, xml, resource, rsc);
        }
        if last.is_none_or(|op| op.action != Task::MigrateTo) {
            self.add_migration(xml, resource, rsc);
        }
        self.add_expected_arrival(xml, resource, rsc, last);
        self.add_owed_notifications(xml, resource, rsc);
    }

    /// [LRM-2] The actions without a result, marked as pending. A DC that is unaware of a start
    /// could start the resource on another node.
    fn pending_ops(&self) -> Vec<(Agent, Op)> {
        if mutant::active("LRM-2/remove") {
            return Vec::new();
        }
        let unconfirmed = self.link.unconfirmed().filter(|_| !mutant::active("LRM-2/weaken"));
        let all = self.active.values().chain(unconfirmed);
        let new = all.filter(|active| !active.has_result && active.op.is_recorded());
        new.map(|active| {
            let mut op = active.op.clone();
            let started_s = op.started_s;
            mark_pending(&mut op, started_s);
            (active.agent.clone(), op)
        })
        .collect()
    }

    /// [LRM-10] Handles a transition's `clear_failcount` action, or a message with that `crm_task`.
    /// The `<rsc_op>` names the resource, the node, and optionally the operation whose failures are
    /// cleared.
    pub(crate) fn clear_failures(&mut self, _: Now, action: NodeRef<'_>) {
        let rsc = action.child("primitive").and_then(|rsc| rsc.attr("id"));
        let Some((rsc, node)) = rsc.zip(action.attr("on_node")) else {
            return self.log(
                Level::Warning,
                "Ignoring request to clear failures: it lacks a resource or node".into(),
            );
        };
        let parameters = action.child("attributes").map(DataElement::new);
        let of = |name: &str| parameters.and_then(|all| all.attr(name));
        let known = of(&format!("CRM_meta_{}", cib_status::KNOWN_FAILURE));
        let is_new = known.zip(self.history.get(rsc)).is_some_and(|(it, own)| own.fails_since(it));
        if node.eq_ignore_ascii_case(&self.node.name) && (is_new || self.is_lost_connection(rsc)) {
            let text = format!("Not clearing the failure of {rsc}, which has yet to be recovered");
            return self.log(Level::Info, text);
        }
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
        let literals = quoted(node).zip(quoted(rsc)).zip(quoted(&last_failure_id(rsc)));
        if let Some(((node, rsc), last)) = literals {
            let key = key.as_deref().and_then(quoted);
            let key = key.map(|key| format!(" and @operation_key={key}")).unwrap_or_default();
            let xpath = format!(
                "/cib/status/node_state[@uname={node}]/lrm/lrm_resources/lrm_resource[@id={rsc}]\
                 /lrm_rsc_op[@id={last}{key}]"
            );
            self.send_cib_request(CibCall::DeletePath { xpath, multiple: false }, None, false);
        }
        if node.eq_ignore_ascii_case(&self.node.name)
            && let Some(record) = self.history.get_mut(rsc)
        {
            let is_cleared = |op: &Op| key.as_ref().is_none_or(|key| op.op_key() == *key);
            record.failed = record.failed.take().filter(|op| !is_cleared(op));
        }
    }
}

/// [LRM-2] Whether a pending entry would replace the last result with less information. For
/// example, a resource keeps its role until its demotion or stop has completed.
fn replaces_more_than_it_shows(op: &Op) -> bool {
    let shows_role =
        matches!(op.action, Task::Start | Task::Promote | Task::MigrateTo | Task::MigrateFrom);
    op.interval_ms == 0 && !shows_role
}
