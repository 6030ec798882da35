//! What this node's resources have gone through, for DCs that do not know it.

use ha_xml::NodeRef;
use pcmk_proto::executor::Data;
use pcmk_proto::xml::Text;
use pcmk_types::key::op_key;
use pcmk_types::{ExecStatus, ocf};
use sansio::edge::Level;
use sansio::{Now, mutant};

use crate::deletion::quoted;
use crate::entry::{is_state, pending};
use crate::op::{Agent, Op, Parameters};
use crate::output::{CibCall, Output, Xml};
use crate::resources::LocalResources;

const ORIGIN: &str = "build_active_RAs";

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
    /// What it was started with, and has to be stopped with.
    pub(crate) started_with: Option<Parameters>,
    /// The parameters with which the agent last confirmed that the resource is stopped.
    pub(crate) stopped_with: Option<Parameters>,
}

impl Record {
    /// Whether the resource may be active: what the last action says.
    pub(crate) fn is_active(&self) -> bool {
        let Some(last) = &self.last else { return false };
        match last.exit {
            ocf::OK => !matches!(last.action.as_str(), "stop" | "migrate_to"),
            ocf::NOT_RUNNING | ocf::NOT_CONFIGURED | ocf::NOT_INSTALLED => false,
            _ => true,
        }
    }

    /// [LRM-15] Whether the result is a successful reload of a promoted instance.
    pub(crate) fn keeps_promotion(&self, result: &Op) -> bool {
        let has_succeeded = |op: &Op| op.status == Some(ExecStatus::Done) && op.exit == ocf::OK;
        let is_promoted = self.last.as_ref().is_some_and(|last| match last.action.as_str() {
            "promote" => has_succeeded(last),
            "monitor" => matches!(last.exit, ocf::PROMOTED | ocf::DEGRADED_PROMOTED),
            _ => last.keeps_promotion && !mutant::active("LRM-15/weaken"),
        });
        matches!(result.action.as_str(), "reload" | "reload-agent")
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
            let starts = ["start", "reload", "reload-agent", "monitor"];
            // A probe expects an inactive resource, so finding an active one counts as a failure.
            if (starts.contains(&op.action.as_str()) && !op.has_failed())
                || found_active(op)
                || may_activate(op)
            {
                self.started_with = Some(op.of_agent());
            }
            let has_stopped =
                op.action == "stop" || op.action == "monitor" && op.exit == ocf::NOT_RUNNING;
            if has_stopped && !op.has_failed() && !mutant::active("LRM-13/remove") {
                self.stopped_with = self.started_with.take().or(self.stopped_with.take());
            }
            // The agent would reject these parameters in a stop too, and the node would be fenced.
            let is_rejected =
                matches!(op.exit, ocf::INVALID_PARAM | ocf::NOT_INSTALLED | ocf::NOT_CONFIGURED);
            if op.action == "start" && is_rejected && self.stopped_with.is_some() {
                self.started_with.clone_from(&self.stopped_with);
            }
        }
        if op.interval_ms > 0 {
            self.drop_recurring(op);
            self.recurring.insert(0, op.clone());
        } else if op.action != "monitor" {
            self.recurring.clear();
        }
    }

    fn drop_recurring(&mut self, op: &Op) {
        self.recurring.retain(|known| known.name() != op.name());
    }
}

impl LocalResources {
    pub(crate) fn remember(&mut self, agent: &Agent, op: &Op) {
        if op.action == "notify" {
            return;
        }
        let fresh = || Record { agent: agent.clone(), ..Record::default() };
        self.history.entry(op.rsc.clone()).or_insert_with(fresh).take(op);
    }

    /// All that is known of this node's resources, as joins want it: `<lrm>`.
    pub fn history(&mut self) -> Xml {
        let mut text = Text::new("lrm");
        text.set("id", &self.node.id);
        let root = text.root();
        let list = text.add(root, "lrm_resources");
        let under_way = self.under_way();
        let mut names: Vec<&String> = self.history.keys().collect();
        names.extend(under_way.iter().map(|(_, op)| &op.rsc));
        names.sort();
        names.dedup();
        for name in names {
            let of_it = under_way.iter().filter(|(_, op)| op.rsc == *name);
            let record = self.history.get(name);
            let agent = record.map(|record| &record.agent);
            let Some(agent) = agent.or_else(|| of_it.clone().next().map(|(agent, _)| agent)) else {
                continue;
            };
            let resource = text.add(list, "lrm_resource");
            text.set_of(resource, "id", name);
            text.set_of(resource, "type", &agent.name);
            text.set_of(resource, "class", &agent.class);
            if let Some(provider) = &agent.provider {
                text.set_of(resource, "provider", provider);
            }
            let last = record.and_then(|record| record.last.as_ref());
            if let Some(container) = last.and_then(|last| last.meta("container")) {
                text.set_of(resource, "container", container);
            }
            let failed = record.and_then(|record| record.failed.as_ref());
            if let Some(op) = failed {
                self.writer(agent, op, ORIGIN).add(&mut text, resource, op);
            }
            // A failure that was forgotten does not come back as one.
            if let Some(op) = last {
                self.writer(agent, op, ORIGIN).add_last(&mut text, resource, op);
            }
            let recurring = record.into_iter().flat_map(|record| &record.recurring);
            let pending = of_it.map(|(_, op)| op).filter(|op| last.is_none() || !hides_role(op));
            for op in recurring.chain(pending) {
                self.writer(agent, op, ORIGIN).add(&mut text, resource, op);
            }
        }
        Xml(text.into_document())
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
        let task = of("CRM_meta_clear_failure_op");
        let interval_ms =
            parameters.map_or(0, |all| all.milliseconds("CRM_meta_clear_failure_interval"));
        self.out.push_back(Output::ClearFailures {
            node: node.to_owned(),
            rsc: rsc.to_owned(),
            action: task.map(str::to_owned),
            interval_ms,
            is_remote: action.attr("router_node").is_some(),
        });
        let key = task.map(|task| op_key(rsc, task, interval_ms));
        let named = quoted(node).zip(quoted(rsc)).zip(quoted(&op_key(rsc, "last_failure", 0)));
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
    op.action == "monitor" && op.status == Some(ExecStatus::Done) && is_active
}

/// [LRM-13] Whether the action may leave an instance with its parameters, whatever its result.
pub(crate) fn may_activate(op: &Op) -> bool {
    let is_arrival = op.action == "migrate_from" && !mutant::active("LRM-13/weaken");
    (op.action == "start" || is_arrival) && !mutant::active("LRM-13/remove")
}

/// [LRM-2] Whether a pending entry would take the place of the last result and tell the scheduler
/// less: what is being demoted or stopped has its role until that has ended.
fn hides_role(op: &Op) -> bool {
    let tells = matches!(&*op.action, "start" | "promote" | "migrate_to" | "migrate_from");
    op.interval_ms == 0 && !tells
}
