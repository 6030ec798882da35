//! The client of the fencer: nodes that must be gone before others may go on, and
//! news of fencing that others have asked for.

use std::collections::BTreeMap;
use std::time::Duration;

use crm_ipc::Codec;
use execd::ExecStatus;
use ha_xml::{Form, NodeRef};
use messages::Known;
use sansio::edge::{Channel, Frame, Level, Output};
use sansio::{Mono, Now, mutant};
use transition::{ActionIx, Next};

use crate::Controller;
use crate::course::Expectation;
use crate::daemon::{Timer, exit};
use crate::line::{Line, Stage};
use crate::manager::Ask;
use crate::membership::NodeUpdate;
use crate::note::{add, element, seconds};
use crate::roster::Join;
use crate::state::Signal;
use crate::watchdog;

const SERVICE: &str = "stonith-ng";
const CLIENT: &str = "pacemaker-controld";
const RETRY: Duration = Duration::from_secs(1);
/// After so many tries to connect, what waits for the fencer has failed.
const ATTEMPTS: u32 = 30;
/// Beyond the time that fencing may take; then the fencer itself has failed.
const PATIENCE: Duration = Duration::from_secs(60);
/// After the fencer has come, histories may differ.
const HISTORY_AT_START: Duration = Duration::from_secs(30);
/// A failure of which no more is known.
const GENERIC: i32 = -201;
/// A node may be fenced although it is the one that fences.
const ALLOW_SELF: u32 = 1 << 1;
const SYNC_CALL: u32 = 1 << 12;
const BROADCAST: u32 = 1 << 20;

/// Fencing that we have asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Call {
    at: ActionIx,
    /// Of which plan.
    plan: u64,
    target: String,
    until: Mono,
}

/// The connection to the fencer, and what is known of fencing.
#[derive(Clone, Debug)]
pub(crate) struct Fencing {
    pub(crate) line: Line,
    calls: BTreeMap<i32, Call>,
    last_call: i32,
    /// What is to be asked when the fencer is there, with its plan.
    waiting: Vec<(u64, ActionIx)>,
    /// Failures in a row, by node.
    failures: BTreeMap<String, u32>,
    /// Nodes that were fenced when nobody decided, or while the one who did was: the
    /// next one writes down that they are gone.
    pending: Vec<String>,
    /// Whether this node is fenced by its watchdog.
    pub(crate) watchdog: watchdog::Asked,
}

/// How an operation of the fencer ended.
struct Outcome {
    ok: bool,
    /// The same as a legacy return code, for alerts.
    code: i32,
    /// Never `Done` for a failure.
    status: ExecStatus,
    reason: Option<String>,
}

impl Outcome {
    fn read(message: NodeRef<'_>) -> Self {
        let mut all = std::iter::once(message).chain(message.descendants());
        let has = |node: &NodeRef<'_>| {
            node.is_element() && (node.attr("rc-code").is_some() || node.attr("st_rc").is_some())
        };
        let Some(node) = all.find(has) else {
            let reason = Some("the fencer's message has no result".into());
            return Self { ok: false, code: GENERIC, status: ExecStatus::Error, reason };
        };
        let number = |name: &str| node.attr(name).and_then(|text| text.trim().parse::<i32>().ok());
        let (rc, status) = match number("rc-code") {
            Some(rc) => (rc, ExecStatus::from_number(number("op-status").unwrap_or(0))),
            None => (number("st_rc").unwrap_or(-1), ExecStatus::Done),
        };
        let reason = node.attr("exit-reason").map(str::to_owned);
        let ok = rc == 0 && status == ExecStatus::Done;
        let status = if !ok && status == ExecStatus::Done { ExecStatus::Error } else { status };
        let code = if ok { 0 } else { number("st_rc").filter(|rc| *rc < 0).unwrap_or(GENERIC) };
        Self { ok, code, status, reason }
    }

    /// The result for logs and alerts, such as `OK` or `Timed Out (REASON)`.
    fn text(&self) -> String {
        let status = if self.ok { "OK".to_owned() } else { self.status.to_string() };
        let reason = self.reason.as_ref().map(|reason| format!(" ({reason})"));
        status + &reason.unwrap_or_default()
    }
}

impl Fencing {
    pub(crate) fn new(codec: Codec) -> Self {
        Self {
            line: Line::new(codec),
            calls: BTreeMap::new(),
            last_call: 0,
            waiting: Vec::new(),
            failures: BTreeMap::new(),
            pending: Vec::new(),
            watchdog: watchdog::Asked::default(),
        }
    }

    pub(crate) fn deadline(&self) -> Option<Mono> {
        self.calls.values().map(|call| call.until).min()
    }

    /// [CTRL-29] A node is there again: nobody needs to be told that it is gone.
    pub(crate) fn forget_pending(&mut self, name: &str) {
        let keeps = mutant::active("CTRL-29/remove");
        self.pending.retain(|other| keeps || !other.eq_ignore_ascii_case(name));
    }

    /// Another decides, and knows.
    pub(crate) fn forget_all_pending(&mut self) {
        self.pending.clear();
    }

    /// Whether the last try to fence or unfence a node has failed.
    pub(crate) fn has_failed(&self, name: &str) -> bool {
        self.failures.contains_key(&name.to_ascii_lowercase())
    }

    /// A node is forgotten, and how often its fencing failed.
    pub(crate) fn forget_failures(&mut self, name: &str) {
        self.failures.remove(&name.to_ascii_lowercase());
    }
}

impl Controller {
    pub(crate) fn connect_fencer(&mut self) {
        if self.fencing.line.stage == Stage::Off && !self.is_over() {
            let conn = self.new_conn();
            self.fencing.line.connecting(conn);
            self.out.push(Output::Connect { conn, service: SERVICE.into() });
        }
    }

    pub(crate) fn fencer_connected(&mut self) {
        self.fencing.line.stage = Stage::SigningOn;
        let hello = [("t", SERVICE), ("st_op", "register"), ("st_clientname", CLIENT)];
        let hello = element("stonith_command", &hello);
        self.tell_fencer(true, &hello.to_text(Form::UNFORMATTED));
    }

    fn tell_fencer(&mut self, answered: bool, text: &str) {
        let conn = self.fencing.line.conn();
        match self.fencing.line.request(answered, text.as_bytes()) {
            Ok((_, frame)) => self.out.push(Output::Frame { conn, frame }),
            Err(why) => {
                self.log(Level::Error, format!("Could not send a request to the fencer: {why}"));
            }
        }
    }

    /// [CTRL-28] The fencer is gone, or not there yet: what it was asked is not known to
    /// have been done.
    pub(crate) fn fencer_closed(&mut self, now: Now, why: &str) {
        let was_ready = self.fencing.line.is_ready();
        self.fencing.line.stage = Stage::Off;
        if self.is_over() {
            return;
        }
        self.timers.arm(Timer::Fencer, now.mono + RETRY);
        if !was_ready {
            if self.fencing.line.attempts.is_multiple_of(ATTEMPTS) {
                self.fail_waiting(now);
            }
            let level = if self.fencing.line.attempts % ATTEMPTS == 1 {
                Level::Notice
            } else {
                Level::Debug
            };
            return self.log(level, format!("Fencer connection failed (will retry): {why}"));
        }
        let text = format!("Lost fencer connection (will attempt to reconnect): {why}");
        self.log(Level::Error, text);
        for (_, call) in std::mem::take(&mut self.fencing.calls) {
            if call.plan == self.course.serial {
                let is_failure = !mutant::active("CTRL-28/weaken");
                self.confirm_action(call.at, is_failure);
                if is_failure {
                    self.abort_for_fencing(now, Next::Restart, None);
                }
            }
        }
    }

    /// A message of the fencer.
    pub(crate) fn fencer_said(&mut self, now: Now, frame: &Frame) {
        let message = match self.fencing.line.read(frame) {
            Ok((_, message)) => message,
            Err(why) => {
                let text = format!("Dropping invalid message from the fencer: {why}");
                return self.log(Level::Error, text);
            }
        };
        let root = message.root();
        if frame.channel == Channel::Response {
            if self.fencing.line.stage == Stage::SigningOn {
                self.fencer_ready(now);
            }
            return;
        }
        let call = root.attr("st_callid").and_then(|text| text.trim().parse::<i32>().ok());
        match (root.attr("t"), root.attr("subt")) {
            (Some("st_notify"), Some("st_notify_fence")) => self.fencing_noticed(now, root),
            (Some("st_notify"), Some("st_notify_history_synced")) => {
                self.timers.disarm(Timer::History);
            }
            (Some("st-async-timeout-value"), _) => {
                let timeout = root.attr("st_timeout").and_then(|text| text.trim().parse().ok());
                let call = call.and_then(|call| self.fencing.calls.get_mut(&call));
                if let (Some(call), Some(seconds)) = (call, timeout) {
                    call.until = now.mono + Duration::from_secs(seconds) + PATIENCE;
                }
            }
            (Some(SERVICE), _) if call.is_some() && call == self.fencing.watchdog.call => {
                self.watchdogs_told(now, Outcome::read(root).ok, root);
            }
            (Some(SERVICE), _) => {
                if let Some(call) = call.and_then(|call| self.fencing.calls.remove(&call)) {
                    self.fenced(now, &call, &Outcome::read(root));
                }
            }
            _ => {}
        }
    }

    fn fencer_ready(&mut self, now: Now) {
        self.fencing.line.ready();
        for kind in ["st_notify_fence", "st_notify_history_synced"] {
            let wanted = [("t", SERVICE), ("st_op", "st_notify"), ("st_notify_activate", kind)];
            let wanted = element("stonith_command", &wanted);
            self.tell_fencer(true, &wanted.to_text(Form::UNFORMATTED));
        }
        self.log(Level::Notice, "Fencer successfully connected");
        self.exchange_history_soon(now, HISTORY_AT_START);
        self.check_watchdog(now);
        for (plan, at) in std::mem::take(&mut self.fencing.waiting) {
            if plan == self.course.serial {
                self.fence(now, at);
            }
        }
    }

    fn call_text(
        &mut self,
        op: &str,
        options: u32,
        timeout_s: u64,
        data: Option<(&str, &[(&str, &str)])>,
    ) -> (i32, String) {
        self.fencing.last_call = self.fencing.last_call.checked_add(1).unwrap_or(1);
        let call = self.fencing.last_call;
        let (id, options, timeout) = (call.to_string(), options.to_string(), timeout_s.to_string());
        let attributes = [
            ("t", SERVICE),
            ("st_op", op),
            ("st_callid", id.as_str()),
            ("st_callopt", &options),
            ("st_timeout", &timeout),
        ];
        let mut text = element("stonith_command", &attributes);
        if let Some((name, data)) = data {
            let root = text.root().id();
            // The fencer reads the delay from the command, not from its data.
            if let Some((name, delay)) = data.iter().find(|(name, _)| *name == "st_delay") {
                let _ = text.set_attr(root, name, delay);
            }
            let wrapper = add(&mut text, root, "st_calldata", &[]);
            add(&mut text, wrapper, name, data);
        }
        (call, text.to_text(Form::UNFORMATTED))
    }

    /// Asks which nodes are fenced by their watchdogs; the number of the call.
    pub(crate) fn ask_who_has_watchdogs(&mut self) -> i32 {
        let data = [("st_device_id", "watchdog"), ("st_device_action", "list")];
        let (call, text) = self.call_text("st_execute", 0, 5, Some(("st_device_id", &data)));
        self.tell_fencer(false, &text);
        call
    }

    /// No fencer comes: a transition that went on waiting would hold up every join and plan.
    fn fail_waiting(&mut self, now: Now) {
        for (plan, at) in std::mem::take(&mut self.fencing.waiting) {
            if plan == self.course.serial {
                let place = self.course.action(at).and_then(|action| action.header.node.as_ref());
                let target = place.map_or("a node", |place| &place.name);
                let text = format!(
                    "Fence operation for {target} failed: cannot connect to pacemaker-fenced on \
                     this node. Check the log to see why it is not running"
                );
                self.log(Level::Error, text);
                self.confirm_action(at, true);
                self.abort_for_fencing(now, Next::Restart, None);
            }
        }
    }

    /// Fences a node, or lets it use its disks again (`on`).
    pub(crate) fn fence(&mut self, now: Now, at: ActionIx) {
        if !self.fencing.line.is_ready() {
            self.fencing.waiting.push((self.course.serial, at));
            return self.connect_fencer();
        }
        let Some(walk) = self.course.walk().filter(|walk| walk.is_under_way(at)) else { return };
        let action = walk.action(at);
        let timeout_s = u64::from(walk.graph().settings.fencing_timeout_ms()) / 1000;
        let target = action.header.node.as_ref().map_or("", |place| &place.name).to_owned();
        let kind = action.meta("stonith_action").unwrap_or("reboot").to_owned();
        let delay = action.meta("priority-fencing-delay").and_then(|text| text.parse::<i64>().ok());
        let delay = delay.unwrap_or(0);
        let text = format!(
            "Requesting fencing ({kind}) targeting node {target} | action={} timeout={timeout_s}",
            action.header.id
        );
        self.log(Level::Notice, text);
        let (timeout, delay_text) = (timeout_s.to_string(), delay.to_string());
        let data = [
            ("st_target", target.as_str()),
            ("st_device_action", &kind),
            ("st_timeout", &timeout),
            ("st_tolerance", "0"),
            ("st_delay", &delay_text),
        ];
        let is_alone = self.roster.count(Join::Confirmed) == 1;
        let options = if is_alone { ALLOW_SELF } else { 0 };
        let (call, text) =
            self.call_text("st_fence", options, timeout_s, Some(("stonith_api_fence", &data)));
        let delay = Duration::from_secs(u64::try_from(delay).unwrap_or(0));
        let until = now.mono + Duration::from_secs(timeout_s) + delay + PATIENCE;
        let plan = self.course.serial;
        self.fencing.calls.insert(call, Call { at, plan, target, until });
        self.tell_fencer(false, &text);
    }

    pub(crate) fn fencing_is_late(&mut self, now: Now) {
        let late = self.fencing.calls.iter().find(|(_, call)| call.until <= now.mono);
        let Some(number) = late.map(|(number, _)| *number) else { return };
        if let Some(call) = self.fencing.calls.remove(&number) {
            let reason = Some("Fencer accepted request but did not reply in time".into());
            self.fenced(
                now,
                &call,
                &Outcome { ok: false, code: GENERIC, status: ExecStatus::Timeout, reason },
            );
        }
    }

    /// [CTRL-25] What we asked for has been done, or not.
    fn fenced(&mut self, now: Now, call: &Call, outcome: &Outcome) {
        let target = &call.target;
        let is_plan = call.plan == self.course.serial || mutant::active("CTRL-25/weaken");
        let is_current = is_plan && !self.course.is_complete();
        let action = if is_current { self.course.action(call.at).cloned() } else { None };
        let Some(action) = action else {
            let text =
                format!("Fencing of {target} completed after its transition: {}", outcome.text());
            return self.log(Level::Info, text);
        };
        let unfences =
            action.meta("stonith_action").is_some_and(|kind| kind.eq_ignore_ascii_case("on"));
        if outcome.ok || mutant::active("CTRL-25/remove") {
            self.log(Level::Info, format!("Fence operation for {target} succeeded"));
            self.fencing.forget_failures(target);
            if unfences {
                self.unfenced(now, target, &action);
            } else if let Some(place) = &action.header.node {
                self.write_fenced(now, target, &place.uuid);
                // [CTRL-37] Promotions may have been held back for what ran there.
                if !self.unattended.is_empty() {
                    self.abort(
                        now,
                        Next::Restart,
                        "Node fenced while promotions were deferred",
                        Some(target),
                    );
                }
            }
            return self.confirm_action(call.at, false);
        }
        let count = self.fencing.failures.entry(target.to_ascii_lowercase()).or_default();
        *count += 1;
        // [CTRL-37] Promotions may have been held back for the first try to unfence.
        let gives_up = outcome.status == ExecStatus::NoFenceDevice && !(unfences && *count == 1);
        let (level, more) = if gives_up {
            (Level::Warning, "aborting transition and giving up for now")
        } else {
            (Level::Notice, "aborting transition")
        };
        let text = format!("Fence operation for {target} failed: {} ({more})", outcome.text());
        self.log(level, text);
        self.confirm_action(call.at, true);
        let next = if gives_up { Next::Wait } else { Next::Restart };
        self.abort_for_fencing(now, next, Some(target));
    }

    /// After too many failures nothing is tried again before something has changed.
    fn abort_for_fencing(&mut self, now: Now, next: Next, target: Option<&str>) {
        let limit = self.options.fencing_max_attempts;
        let is_target =
            |name: &String| target.is_none_or(|target| target.eq_ignore_ascii_case(name));
        let given_up =
            self.fencing.failures.iter().find(|(name, n)| **n >= limit && is_target(name));
        let next = match given_up {
            Some((name, count)) => {
                let text = format!("Too many failures ({count}) to fence {name}, giving up");
                self.log(Level::Warning, text);
                Next::Wait
            }
            None => next,
        };
        self.abort(now, next, "Stonith failed", target);
    }

    /// A node may use its disks again; the scheduler sees by which devices.
    fn unfenced(&mut self, now: Now, target: &str, action: &transition::Action) {
        let at = seconds(now).to_string();
        let meta = |name: &str| action.meta(name).map(str::to_owned);
        let values = [
            ("#node-unfenced", Some(at)),
            ("#digests-all", meta("digests-all")),
            ("#digests-secure", meta("digests-secure")),
        ];
        for (name, value) in values {
            self.set_attribute(now, target, name, value.as_deref(), false);
        }
    }

    /// The CIB says that a node is gone, with all that was known of it.
    fn write_fenced(&mut self, now: Now, name: &str, uuid: &str) {
        let name = &self.canonical_name(name);
        let node = uuid.parse::<u32>().ok();
        let may_be_back = node.is_some_and(|node| self.may_be_back(node));
        if let Some(node) = node {
            self.is_down(node);
        }
        let update = NodeUpdate::JOIN.with(NodeUpdate::EXPECTED);
        let state = node.and_then(|node| self.node_state(node, update));
        let state = state.unwrap_or_else(|| self.unseen(uuid, name, Some("down")));
        self.change(now, Ask::modify("status", &state), format!("Fencing update for {name}"));
        let xpath = format!("//node_state[@uname='{name}']/*");
        self.change(now, Ask::delete(&xpath), format!("Deletion of the node state of {name}"));
        if may_be_back {
            self.raise(Signal::MayBeBack(name.to_owned()));
        }
    }

    /// [CTRL-17] Whether a node may have come back faster than the news of its fencing. While the
    /// plan that fences it goes on, no join ends: who is not joining then has never left.
    fn may_be_back(&self, node: u32) -> bool {
        let is_planned = self.course.expects_down(&node.to_string()) == Some(Expectation::Fencing);
        let joins = (Join::Welcomed..Join::Confirmed).contains(&self.roster.get(node).join);
        self.is_active(node) && (joins || !is_planned)
    }

    /// What was fenced when nobody decided.
    pub(crate) fn complete_old_fencing(&mut self, now: Now) {
        for name in std::mem::take(&mut self.fencing.pending) {
            let Some(node) = self.configured_number_of(&name) else { continue };
            let text = format!("Marking {name}, target of a previous stonith action, as clean");
            self.log(Level::Notice, text);
            self.write_fenced(now, &name, &node.to_string());
        }
    }

    /// [CTRL-26] [CTRL-29] Somebody has fenced a node, or tried to.
    fn fencing_noticed(&mut self, now: Now, notice: NodeRef<'_>) {
        let is = |node: &NodeRef<'_>| node.is_element() && node.is("st_notify_fence");
        let Some(data) = notice.descendants().find(is) else { return };
        let text = |name: &str, default: &str| data.attr(name).unwrap_or(default).to_owned();
        let (target, action) = (text("st_target", ""), text("st_device_action", "reboot"));
        let (by, client) = (text("st_delegate", "the cluster"), text("st_clientname", "a client"));
        let (origin, id) = (text("st_origin", "?"), text("st_remote_op", ""));
        let outcome = Outcome::read(notice);
        let result = outcome.text();
        if let Some(resources) = &mut self.resources {
            let description = format!(
                "Operation {action} of {target} by {by} for {client}@{origin}: {result} (ref={id})"
            );
            let event = alerts::Event::Fencing {
                node: &target,
                action: data.name(),
                description: &description,
                rc: outcome.code,
            };
            resources.tell_of(now, &event);
        }
        if action == "on" {
            let request = format!("at the request of {client}@{origin}");
            let (level, text) = if outcome.ok {
                (Level::Notice, format!("{target} was unfenced by {by} {request}"))
            } else {
                (Level::Error, format!("Unfencing of {target} by {by} failed {request}: {result}"))
            };
            return self.log(level, text);
        }
        let stays =
            mutant::active("CTRL-26/remove") || (mutant::active("CTRL-26/weaken") && self.leading);
        if outcome.ok && target.eq_ignore_ascii_case(self.own_name()) && !stays {
            let text = format!("We were allegedly just fenced by {by} for {origin}!");
            self.log(Level::Critical, text);
            return self.end(if self.options.panics_when_fenced {
                exit::PANIC
            } else {
                exit::FATAL
            });
        }
        let was = if outcome.ok { "" } else { " not" };
        let text = format!(
            "Peer {target} was{was} terminated ({action}) by {by} on behalf of {client}@{origin}: \
             {result} | event={id}"
        );
        self.log(Level::Notice, text);
        if outcome.ok {
            self.fencing.forget_failures(&target);
        } else if !self.leading {
            *self.fencing.failures.entry(target.to_ascii_lowercase()).or_default() += 1;
        }
        if outcome.ok || mutant::active("CTRL-29/weaken") {
            self.peer_was_fenced(now, &target, &client, &by);
        }
    }

    fn peer_was_fenced(&mut self, now: Now, target: &str, client: &str, by: &str) {
        let Some(node) = self.configured_number_of(target) else { return };
        let uuid = node.to_string();
        let is_dc = self.dc.as_deref().is_none_or(|dc| dc.eq_ignore_ascii_case(target));
        if self.leading {
            self.write_fenced(now, target, &uuid);
            let own = format!("{CLIENT}.{}", self.config.cluster.pid);
            if client != own {
                let text = format!("External fencing operation from {client} fenced {target}");
                self.log(Level::Info, text);
                self.abort(now, Next::Restart, "External Fencing Operation", Some(target));
            }
        } else if is_dc {
            self.log(Level::Notice, format!("Fencing target {target} may have been our DC"));
            if by.eq_ignore_ascii_case(self.own_name()) {
                self.write_fenced(now, target, &uuid);
            }
            self.fencing.pending.push(target.to_owned());
        }
        self.is_down(node);
    }

    /// A node's number, also where only the CIB still has it: such a one is fenced by hand.
    fn configured_number_of(&mut self, name: &str) -> Option<u32> {
        match self.cluster.with_peers(|peers| peers.known(0, Some(name), false))? {
            Known::Peer(_) => self.number_of(name),
            Known::Configured(node) => node.uuid.parse().ok(),
        }
    }

    /// The fencers are to have the same history, if they have not exchanged it by
    /// then themselves.
    pub(crate) fn exchange_history_soon(&mut self, now: Now, delay: Duration) {
        self.timers.arm(Timer::History, now.mono + delay);
    }

    pub(crate) fn exchange_history(&mut self) {
        if self.fencing.line.is_ready() {
            let (_, text) = self.call_text("st_fence_history", SYNC_CALL | BROADCAST, 5, None);
            self.tell_fencer(true, &text);
        }
    }
}
