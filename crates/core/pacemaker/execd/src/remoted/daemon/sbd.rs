//! The service `pacemakerd` for sbd, which does not guard a node before that service has answered.
//!
//! Upstream's daemon refuses the service to all clients. Since version 1.4.2, sbd then waits for
//! it for ever, and a node that has lost the cluster is not reset.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ha_xml::{Document, EditError, NodeRef};
use messaging::ipc::{Clients, Codec, Flags, acknowledgement};
use pcmk_proto::executor::ActionResult;
use pcmk_types::codes::ExitCode;
use pcmk_types::{ExecStatus, FeatureSet, Task, ocf};
use sansio::edge::{Conn, Credentials, Frame, Input, Level, Output};
use sansio::{Now, mutant};

use super::proxy::NumericUsers;
use super::{Phase, Remoted, Timer};
use crate::remoted::message;

/// How long an exit waits for sbd's next ping. sbd sends one every second by default.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct SbdLink {
    clients: Clients,
    /// For each sbd client, whether a controller has been connected at any time since the client
    /// connected.
    has_seen_cluster: BTreeMap<Conn, bool>,
    /// The resources that may be running.
    active: BTreeSet<String>,
    /// Whether the daemon is exiting in maintenance mode, where resources are meant to keep
    /// running.
    is_unmanaged: bool,
}

impl SbdLink {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            clients: Clients::new(Codec::default(), None, seed),
            has_seen_cluster: BTreeMap::new(),
            active: BTreeSet::new(),
            is_unmanaged: false,
        }
    }

    pub(super) fn owns(&self, conn: Conn) -> bool {
        self.has_seen_cluster.contains_key(&conn)
    }

    /// Registers a client, which is sbd because the driver admits no other to this service.
    /// `is_connected` is whether a controller is connected.
    pub(super) fn accept(&mut self, conn: Conn, peer: Credentials, is_connected: bool) {
        self.clients.accepted(conn, crate::remoted::SBD_SERVICE, peer, &NumericUsers);
        self.has_seen_cluster.insert(conn, is_connected);
    }

    /// Records for all clients that a controller has connected. This cannot wait for sbd's next
    /// ping, because sbd may begin to guard the node before then.
    pub(super) fn on_controller(&mut self) {
        self.has_seen_cluster.values_mut().for_each(|has_seen| *has_seen = true);
    }

    pub(super) fn leave_unmanaged(&mut self) {
        self.is_unmanaged = true;
    }

    /// Marks a resource as active if the request starts, promotes or migrates it here. This cannot
    /// wait for the result, which is not reported if the connection is lost.
    pub(super) fn note_request(&mut self, request: NodeRef<'_>) {
        let data = request.child("lrmd_calldata").and_then(|data| data.elements().next());
        let activates = |data: &NodeRef<'_>| {
            matches!(
                data.attr("lrmd_rsc_action").map(Task::from),
                Some(Task::Start | Task::Promote | Task::MigrateFrom)
            ) && !mutant::active("RMD-12/weaken")
        };
        let resource = data.filter(activates).and_then(|data| data.attr("lrmd_rsc_id"));
        self.active.extend(resource.map(str::to_owned));
    }

    /// Updates the active resources from the result of a stop or a probe.
    pub(super) fn note_event(&mut self, event: NodeRef<'_>) {
        let Some(result) = ActionResult::read(event) else { return };
        let is_done = result.status == ExecStatus::Done;
        let is_stopped = match (&result.action, result.interval_ms) {
            (Task::Stop, _) => is_done && result.exit == ocf::OK,
            (Task::Monitor, 0) => {
                result.exit == ocf::NOT_INSTALLED || (is_done && result.exit == ocf::NOT_RUNNING)
            }
            _ => return,
        };
        if is_stopped {
            self.active.remove(&result.rsc);
        } else {
            self.active.insert(result.rsc);
        }
    }

    pub(super) fn is_safe_to_release(&self) -> bool {
        self.active.is_empty() || self.is_unmanaged || mutant::active("RMD-12/remove")
    }

    fn is_guarding(&self) -> bool {
        self.has_seen_cluster.values().any(|has_seen| *has_seen)
    }
}

impl Remoted {
    pub(super) fn sbd_request(&mut self, now: Now, conn: Conn, frame: &Frame) {
        let Ok(text) = self.sbd.clients.request(conn, frame) else { return };
        let request = message::parse(&text.text).ok();
        let ping = request.filter(|request| request.root().attr("crm_task") == Some("ping"));
        let status = if ping.is_some() { ExitCode::INDETERMINATE } else { ExitCode::INVALID_PARAM };
        let ack = acknowledgement(text.flags, "ack", "remoted", None, status).and_then(|ack| {
            self.sbd.clients.response(conn, text.id, Flags::SERVER_EVENT, ack.as_bytes()).ok()
        });
        let reply = ping.and_then(|ping| {
            let reply = ping_reply(now, ping.root(), self.state_for_sbd(conn)).ok()?;
            self.sbd.clients.event(Flags::NONE, &message::bytes(reply.root())).ok()
        });
        for frame in ack.into_iter().chain(reply) {
            self.out.push(Output::Frame { conn, frame });
        }
    }

    /// [RMD-12] The `pacemakerd_state` to report to an sbd client. While it is `running`, sbd
    /// resets the node if it cannot reach the CIB. `shutdown_complete` makes sbd stop guarding the
    /// node until the cluster connects again.
    fn state_for_sbd(&mut self, conn: Conn) -> &'static str {
        let is_connected = self.controller().is_some() && self.phase != Phase::Exiting;
        let has_seen_cluster = self.sbd.has_seen_cluster.get(&conn) == Some(&true);
        if has_seen_cluster && !is_connected && self.sbd.is_safe_to_release() {
            self.log(Level::Notice, "Telling sbd that this node needs no reset".into());
            return "shutdown_complete";
        }
        "running"
    }

    pub(super) fn sbd_closed(&mut self, now: Now, conn: Conn) {
        self.sbd.clients.closed(conn);
        let was_guarding = self.sbd.has_seen_cluster.remove(&conn) == Some(true);
        if was_guarding && self.phase == Phase::Exiting && !self.sbd.is_guarding() {
            self.timers.disarm(Timer::SbdRelease);
            self.delegate(now, Input::Stop);
        }
    }

    /// Starts to wait until sbd has learned of a clean exit. Returns false if there is no need.
    pub(super) fn await_sbd(&mut self, now: Now) -> bool {
        let waits = self.sbd.is_guarding() && self.sbd.is_safe_to_release();
        if waits {
            self.timers.arm(Timer::SbdRelease, now.mono + RELEASE_TIMEOUT);
        }
        waits
    }
}

fn ping_reply(now: Now, request: NodeRef<'_>, state: &str) -> Result<Document, EditError> {
    let of_request = |name| request.attr(name).unwrap_or_default();
    let header = [
        ("t", "crmd"),
        ("version", FeatureSet::DEFAULT_TEXT),
        ("subt", "response"),
        ("reference", of_request("reference")),
        ("crm_task", "ping"),
        ("crm_sys_to", of_request("crm_sys_from")),
        ("crm_sys_from", of_request("crm_sys_to")),
    ];
    let seconds = (now.wall.0 / 1_000_000_000).to_string();
    let body = [
        ("crm_subsystem", of_request("crm_sys_to")),
        ("pacemakerd_state", state),
        ("crm-timestamp", &seconds),
        ("result", "ok"),
    ];
    let body = message::element("ping_response", &body)?;
    message::enclose(message::element("create_reply_adv", &header)?, "crm_xml", body.root())
}
