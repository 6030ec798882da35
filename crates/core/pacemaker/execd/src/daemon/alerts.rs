//! Runs alert agents, in parallel and as the cluster user.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use agents::standard::{ActionContext, Standard, interpret_exit};
use pcmk_types::ExecStatus;
use sansio::Now;
use sansio::edge::{ChildEvent, Conn, Level, Output, Spawn, SpawnOptions};

use super::errno::{EINVAL, ENOBUFS};
use super::{ChildOwner, Executor, Timer};
use crate::request::Request;

/// How long a shutdown waits for alerts, beyond their longest timeout.
const DRAIN_GRACE: Duration = Duration::from_secs(5);

/// How many alert agents run at once. The rest of the driver's limit on child processes is reserved
/// for resource agents.
const MAX_RUNNING: usize = 512;
/// How many more may run, one for each other alert, so that an agent that hangs does not hold up all.
const RESERVED: usize = 16;
/// How many alerts may be queued in addition to the running ones.
const MAX_WAITING: usize = 20_000;

/// The running and queued alerts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Alerts {
    /// The number of alerts that have been started. Agents receive it as `CRM_alert_node_sequence`.
    sequence: u64,
    running: BTreeMap<u64, Alert>,
    /// The queue of each alert ID. None is empty.
    waiting: BTreeMap<String, VecDeque<Alert>>,
    /// A shutdown has killed the running agents.
    is_abandoned: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Alert {
    id: String,
    client: String,
    path: String,
    timeout_ms: i32,
    /// The client's variables for the agent; empty once it has started.
    variables: Vec<(String, String)>,
}

impl Alerts {
    fn waiting_count(&self) -> usize {
        self.waiting.values().map(VecDeque::len).sum()
    }

    /// Dequeues the oldest run of the alert with the fewest running agents, if there is room.
    fn take_next(&mut self) -> Option<Alert> {
        let running = |id: &String| self.running.values().filter(|it| it.id == *id).count();
        let (count, id) = self.waiting.keys().map(|id| (running(id), id)).min()?;
        let limit = if count == 0 { MAX_RUNNING + RESERVED } else { MAX_RUNNING };
        let id = (self.running.len() < limit).then(|| id.clone())?;
        let queue = self.waiting.get_mut(&id)?;
        let alert = queue.pop_front();
        if queue.is_empty() {
            self.waiting.remove(&id);
        }
        alert
    }

    /// How long a shutdown waits for the running alerts, or `None` if there are none.
    pub(super) fn drain_timeout(&self) -> Option<Duration> {
        let longest_ms = self.running.values().map(|alert| alert.timeout_ms).max()?;
        Some(Duration::from_millis(u64::try_from(longest_ms).unwrap_or(0)) + DRAIN_GRACE)
    }
}

impl Executor {
    /// Handles `lrmd_alert_exec`, and returns the reply's code. During a shutdown, it drops the
    /// alert.
    pub(super) fn queue_alert(&mut self, conn: Conn, request: &Request) -> i32 {
        let Some(data) = request.alert() else { return EINVAL };
        let Some((id, path)) =
            data.owned_attr("lrmd_alert_id").zip(data.owned_attr("lrmd_alert_path"))
        else {
            return EINVAL;
        };
        if self.stopping {
            return 0;
        }
        if self.alerts.waiting.contains_key(&id) && self.alerts.waiting_count() >= MAX_WAITING {
            let text = format!(
                "Cannot send alert {id}: the limit of {MAX_WAITING} waiting alerts is reached"
            );
            self.log(Level::Warning, text);
            return ENOBUFS;
        }
        let client = self.clients.get(conn).map(|client| client.id.clone()).unwrap_or_default();
        let mut variables = data.parameters();
        // Drop what cannot be an environment variable.
        variables.retain(|(name, value)| {
            !name.is_empty() && !name.contains(['=', '\0']) && !value.contains('\0')
        });
        let timeout_ms = data.number("lrmd_timeout");
        let queue = self.alerts.waiting.entry(id.clone()).or_default();
        queue.push_back(Alert { id, client, path, timeout_ms, variables });
        self.start_next_alert();
        0
    }

    /// Starts a waiting alert if there is room. The time in the queue does not count towards its
    /// timeout.
    fn start_next_alert(&mut self) {
        let Some(mut alert) = self.alerts.take_next() else { return };
        self.log(Level::Info, format!("Executing alert {} for {}", alert.id, alert.client));
        self.alerts.sequence += 1;
        let number = self.alerts.sequence;
        let mut env = self.config.places.environment.clone();
        env.extend(std::mem::take(&mut alert.variables));
        for name in ["CRM_notify_node_sequence", "CRM_alert_node_sequence"] {
            env.push((name.to_owned(), number.to_string()));
        }
        let timeout_ms = u64::try_from(alert.timeout_ms).ok().filter(|ms| *ms > 0);
        let child = self.new_child(ChildOwner::Alert(number));
        self.out.push(Output::Spawn(Spawn {
            child,
            program: alert.path.clone(),
            args: Vec::new(),
            env,
            stdin: Vec::new(),
            timeout_ms: timeout_ms.unwrap_or(u64::MAX),
            stdout_max: 0,
            options: SpawnOptions { user: self.config.cluster_user, ..SpawnOptions::default() },
        }));
        self.alerts.running.insert(number, alert);
        debug_assert!(
            self.alerts.waiting.is_empty() || self.alerts.running.len() >= MAX_RUNNING,
            "an alert waits although there is room"
        );
    }

    /// Ends the wait for alerts at shutdown. The running agents are killed, because nothing would
    /// enforce their timeouts. The executor exits when they have, or at the second call.
    pub(super) fn abandon_alerts(&mut self, now: Now) {
        if std::mem::replace(&mut self.alerts.is_abandoned, true) {
            return self.exit();
        }
        let count = self.alerts.running.len() + self.alerts.waiting_count();
        self.log(Level::Warning, format!("Exiting although {count} alerts have not completed"));
        self.alerts.waiting.clear();
        let agents =
            self.children.iter().filter(|(_, owner)| matches!(owner, ChildOwner::Alert(_)));
        agents.for_each(|(child, _)| self.out.push(Output::Kill(*child)));
        self.arm(now.mono + DRAIN_GRACE, Timer::AlertDrain);
    }

    pub(super) fn on_alert_exit(&mut self, number: u64, event: &ChildEvent) {
        let Some(alert) = self.alerts.running.remove(&number) else { return };
        let action = ActionContext {
            standard: Standard::Ocf,
            name: "",
            program: &alert.path,
            timeout_ms: alert.timeout_ms.into(),
            kind: "Alert agent",
        };
        let outcome = interpret_exit(action, event);
        let (id, client) = (&alert.id, &alert.client);
        match (event, outcome.status) {
            (ChildEvent::Exited { code: 0, .. }, _) => {
                self.log(Level::Debug, format!("Alert {id} completed (client {client})"));
            }
            (ChildEvent::Exited { code, .. }, _) => {
                let text = format!("Alert {id} completed but exited with status {code}");
                self.log(Level::Notice, format!("{text} (client {client})"));
            }
            (_, status) => {
                let status = if status == ExecStatus::Done { ExecStatus::Error } else { status };
                let reason = outcome.reason.unwrap_or_default();
                let text = format!("Could not send alert {id}: {status} ({reason})");
                self.log(Level::Notice, format!("{text} (client {client})"));
            }
        }
        self.start_next_alert();
        if self.stopping && self.alerts.running.is_empty() {
            self.exit();
        }
    }
}
