//! Results of actions, from the CIB or directly from the node that has them.

use ha_xml::NodeRef;
use sansio::edge::Level;
use sansio::{Now, mutant};
use sched_model::key::{op_key, parse_op_key, parse_transition_key};
use transition::{Action, Kind, Next};

use crate::Controller;
use crate::note::{add, element, seconds};
use crate::roster::{Expected, Join};
use crate::state::{Signal, State};

const PENDING: i32 = -1;
const CANCELLED: i32 = 1;
const TIMED_OUT: i32 = 2;
const INVALID: i32 = 9;

/// Working, but likely to fail, is working.
fn effective(rc: i32) -> i32 {
    match rc {
        190 => 0,
        191 => 8,
        other => other,
    }
}

/// An entry of a history.
struct Entry<'a> {
    /// Resource, action and interval.
    key: &'a str,
    node: &'a str,
    status: i32,
    rc: i32,
    call: i32,
    /// It only repeats what was known, at a join.
    is_old: bool,
}

impl<'a> Entry<'a> {
    fn read(entry: NodeRef<'a>) -> Self {
        let number = |name: &str| entry.attr(name).and_then(|text| text.parse().ok()).unwrap_or(-1);
        Self {
            key: entry.attr("operation_key").unwrap_or_default(),
            node: entry.attr("on_node").unwrap_or("unknown node"),
            status: entry.attr("op-status").and_then(|text| text.parse().ok()).unwrap_or(0),
            rc: effective(number("rc-code")),
            call: number("call-id"),
            is_old: entry.attr("crm-debug-origin") == Some("build_active_RAs"),
        }
    }
}

impl Controller {
    /// [CTRL-21] An entry of a node's history, new or changed.
    pub(crate) fn result(&mut self, now: Now, entry: NodeRef<'_>, node: Option<&str>) {
        let Some(key) = entry.attr("transition-key").filter(|_| entry.is("lrm_rsc_op")) else {
            return;
        };
        let result = Entry::read(entry);
        if result.status == PENDING {
            return;
        }
        let Some((action, transition, target_rc, uuid)) = parse_transition_key(key) else {
            let text = format!("Can't process action {} result: bad key '{key}'", result.key);
            self.log(Level::Error, text);
            return self.abort(now, Next::Restart, "Bad event", Some(result.key));
        };
        let is_outside = transition == -1;
        let is_foreign = uuid != self.config.uuid && !mutant::active("CTRL-21/remove");
        let is_late =
            i64::from(self.course.number()) != transition && !mutant::active("CTRL-21/weaken");
        let surprise = if is_outside {
            if !self.course.outside.insert(action) {
                return;
            }
            self.abort(now, Next::Restart, "Unexpected event", Some(result.key));
            Some("initiated outside of the cluster")
        } else if action < 0 || is_foreign {
            self.abort(now, Next::Restart, "Foreign event", Some(result.key));
            Some("initiated by a different DC")
        } else if is_late || self.course.is_complete() {
            match self.late_result(now, &result, transition, node) {
                None => return,
                surprise => surprise,
            }
        } else {
            return self.expected_result(now, &result, action, target_rc, node);
        };
        let label =
            format!("Transition {transition} action {action} ({} on {})", result.key, result.node);
        let why = surprise.unwrap_or_default();
        if result.status != INVALID
            && self.count_failure(now, &result, target_rc, node, is_outside, false)
        {
            self.log_failure(&label, &result, target_rc, &format!(" event='{why}'"));
        } else {
            let text = format!("{label}: {why} | rc={} target-rc={target_rc}", result.rc);
            self.log(Level::Info, text);
        }
    }

    /// A result of an earlier transition of ours, or of one that has ended. None if
    /// it is the end of a recurring action that we wanted.
    fn late_result(
        &mut self,
        now: Now,
        result: &Entry<'_>,
        transition: i64,
        node: Option<&str>,
    ) -> Option<&'static str> {
        let recurs = parse_op_key(result.key).is_some_and(|(_, _, interval)| interval > 0);
        let (why, surprise) = if recurs {
            if result.status == CANCELLED {
                self.cancelled(result.key, node);
                return None;
            }
            ("Change in recurring result", "arrived after initial scheduling")
        } else if i64::from(self.course.number()) != transition {
            ("Old event", "arrived really late")
        } else {
            ("Inactive graph", "arrived late")
        };
        self.abort(now, Next::Restart, why, Some(result.key));
        Some(surprise)
    }

    /// A result of the present transition.
    fn expected_result(
        &mut self,
        now: Now,
        result: &Entry<'_>,
        id: i64,
        target_rc: i32,
        node: Option<&str>,
    ) {
        let found = u32::try_from(id).ok().and_then(|id| self.course.walk()?.find(id));
        let Some(at) = found else {
            return self.abort(now, Next::Restart, "Unknown event", Some(result.key));
        };
        let Some(walk) = self.course.walk().filter(|walk| !walk.is_confirmed(at)) else { return };
        let action = walk.action(at);
        // What the fencer or a controller does is not told by a resource's history.
        if action.header.kind != Kind::Resource {
            return self.abort(
                now,
                Next::Restart,
                "Resource result for a non-resource action",
                Some(result.key),
            );
        }
        let is_ignored = action.meta("on_fail").is_some_and(|v| v.eq_ignore_ascii_case("ignore"));
        let synapses = &walk.graph().synapses;
        let holds = |synapse: &&transition::Synapse| {
            synapse.actions.iter().any(|other| other.header.id == action.header.id)
        };
        let priority = synapses.iter().find(holds).map_or(0, |synapse| synapse.priority);
        let failed = result.rc != target_rc && !is_ignored;
        self.confirm_action(at, failed);
        if failed {
            let below = priority.saturating_add(1);
            self.abort_below(now, below, Next::Restart, "Event failed", Some(result.key));
        }
        let number = self.course.number();
        let label = format!("Transition {number} action {id} ({} on {})", result.key, result.node);
        let Entry { rc, call, .. } = *result;
        if result.status == INVALID {
            self.declined_by(now, result.node);
            return self.log(Level::Info, format!("{label}: Cannot execute now"));
        }
        if rc == target_rc {
            let status = ha_types::codes::agent_status_text(rc);
            let text = format!("{label} confirmed: {status} | rc={rc} call-id={call}");
            return self.log(Level::Info, text);
        }
        self.count_failure(now, result, target_rc, node, false, is_ignored);
        self.log_failure(&label, result, target_rc, "");
    }

    /// [CTRL-19] Who declines and is not leaving does not take itself for a member: it would
    /// decline the next plan, too, and the one after.
    /// Of one who leaves, the scheduler has not heard so.
    fn declined_by(&mut self, now: Now, name: &str) {
        let Some(standing) = self.number_of(name).map(|node| self.roster.get(node)) else { return };
        if standing.join != Join::Confirmed || self.state != State::Transition {
            return;
        }
        match standing.expected {
            Some(Expected::Member) => self.raise(Signal::Newcomer(Some(name.to_owned()))),
            Some(Expected::Leaving) => {
                self.set_attribute(now, name, "shutdown", Some(&seconds(now).to_string()), false);
            }
            _ => {}
        }
    }

    fn log_failure(&mut self, label: &str, result: &Entry<'_>, target_rc: i32, more: &str) {
        let text = ha_types::codes::agent_status_text;
        let Entry { rc, call, .. } = *result;
        let (wanted, got) = (text(target_rc), text(rc));
        let text = format!(
            "{label}: expected '{wanted}' but got '{got}' | target-rc={target_rc} rc={rc} \
             call-id={call}{more}"
        );
        self.log(Level::Notice, text);
    }

    /// A recurring action has ended that somebody wanted to end.
    pub(crate) fn cancelled(&mut self, key: &str, node: Option<&str>) -> bool {
        let Some(at) = self.course.cancellation(key, node) else { return false };
        self.confirm_action(at, false);
        self.log(Level::Info, format!("Cancellation of {key} confirmed"));
        true
    }

    /// Failures are counted as attributes of the node, which the scheduler reads.
    /// Says whether it was one.
    fn count_failure(
        &mut self,
        now: Now,
        result: &Entry<'_>,
        target_rc: i32,
        node: Option<&str>,
        always: bool,
        is_ignored: bool,
    ) -> bool {
        if result.rc == target_rc || result.is_old {
            return false;
        }
        let Some((rsc, task, interval)) = parse_op_key(result.key) else { return true };
        let number = node.and_then(|node| node.parse().ok());
        let name = number.and_then(|node| self.name_of(node));
        let Some(name) = name.or_else(|| node.map(str::to_owned)) else { return true };
        let counts = ["promote", "demote", "start", "stop"].contains(&task);
        if !(always || interval > 0 || counts) {
            return true;
        }
        let offset = if interval == 0 { self.course.failed_offset(task) } else { None };
        let offset = offset.filter(|offset| rules::value::score(offset) == Some(1_000_000));
        let value = offset.map_or("value++", |_| "INFINITY");
        let (of, at) = (format!("{rsc}#{task}_{interval}"), seconds(now).to_string());
        let what = if is_ignored { "last failure" } else { "failcount" };
        let text = format!(
            "Updating {what} for {rsc} on {name} after failed {task}: rc={} (update={value}, time={at})",
            result.rc
        );
        self.log(Level::Info, text);
        if !is_ignored {
            self.set_attribute(now, &name, &format!("fail-count-{of}"), Some(value), false);
        }
        self.set_attribute(now, &name, &format!("last-failure-{of}"), Some(&at), false);
        true
    }

    /// The CIB learns that a result was lost, or the scheduler would wait for it, too.
    pub(crate) fn record_loss(&mut self, now: Now, action: &Action) {
        let header = &action.header;
        let unrecorded = ["cancel", "delete", "notify", "meta-data"];
        let (Some(place), Some(rsc)) = (&header.node, &action.resource) else { return };
        if unrecorded.contains(&&*header.operation) {
            return;
        }
        let expected = action.meta("op_target_rc").and_then(|rc| rc.parse().ok()).unwrap_or(0);
        let key = self.transition_key(header.id, expected);
        let (at, level) = (seconds(now).to_string(), self.level.to_string());
        let interval = action.interval_ms();
        let operation = op_key(&rsc.id, &header.operation, interval);
        let failure = format!("{}_last_failure_0", rsc.id);
        let ids = match &*header.operation {
            "migrate_to" | "migrate_from" => vec![operation.clone()],
            _ if interval > 0 => vec![failure],
            _ => vec![format!("{}_last_0", rsc.id), failure],
        };
        // Without both ends of a migration the scheduler would stop the resource at one only.
        let ends = ["migrate_source", "migrate_target"].map(|end| Some((end, action.meta(end)?)));
        let (status, rc) = (TIMED_OUT.to_string(), "1");
        let magic = format!("{status}:{rc};{key}");
        let router = header.router.as_deref().unwrap_or(&place.name);
        let reason = format!("Controller on {router} did not return result in time");
        let mut state = element("node_state", &[("id", &place.uuid), ("uname", &place.name)]);
        let root = state.root().id();
        let lrm = add(&mut state, root, "lrm", &[("id", &place.uuid)]);
        let list = add(&mut state, lrm, "lrm_resources", &[]);
        let resource = add(&mut state, list, "lrm_resource", &[("id", &rsc.id)]);
        for (name, value) in
            [("type", &rsc.agent), ("class", &rsc.class), ("provider", &rsc.provider)]
        {
            if let Some(value) = value {
                crate::note::set(&mut state, resource, name, value);
            }
        }
        let attributes = [
            ("operation_key", operation.as_str()),
            ("operation", &header.operation),
            ("crm-debug-origin", "controller"),
            ("crm_feature_set", &level),
            ("transition-key", &key),
            ("transition-magic", &magic),
            ("exit-reason", &reason),
            ("on_node", &place.name),
            ("call-id", "-1"),
            ("rc-code", rc),
            ("op-status", &status),
            ("interval", &interval.to_string()),
            ("last-rc-change", &at),
            ("exec-time", "0"),
            ("queue-time", "0"),
        ];
        for id in ids {
            let entry = add(&mut state, resource, "lrm_rsc_op", &[("id", &id)]);
            for (name, value) in attributes.into_iter().chain(ends.into_iter().flatten()) {
                crate::note::set(&mut state, entry, name, value);
            }
        }
        let ask = crate::manager::Ask::modify("status", &state);
        self.change(now, ask, format!("Recording the timeout of {operation}"));
    }
}
