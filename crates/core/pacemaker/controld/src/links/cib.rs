//! The link to the CIB manager: requests with timeouts, and change notifications.

mod batch;
mod mirror;
mod purpose;
mod replacements;

use std::collections::BTreeMap;
use std::time::Duration;

use ha_xml::{Document, NodeRef};
use messaging::ipc::{Codec, Flags};
pub(crate) use pcmk_proto::cib::transaction;
use pcmk_proto::cib::{
    Call, CallOptions, DIFF_NOTIFY, Incoming, REFRESH_NOTIFY, SERVICE_SHARED_MEMORY, registration,
    subscription, subscription_without_history,
};
use pcmk_types::codes::LegacyCode;
use sansio::edge::{Channel, Frame, Level};
use sansio::{Mono, mutant};

use self::batch::{HistoryBatch, RequestId};
pub(crate) use self::batch::{HistoryUpdate, batch_scale};
use self::mirror::CibMirror;
pub(crate) use self::purpose::Purpose;
pub(crate) use self::replacements::Replacement;
use self::replacements::Replacements;
use super::ipc::{IpcLink, LinkInput, QUICK_ATTEMPTS, STARTUP_ATTEMPTS, Stage};
use crate::fsm::Fsm;
use crate::runtime::{LinkId, Runtime, Timer};

/// The attempts to connect before the controller exits.
const ATTEMPTS: u32 = QUICK_ATTEMPTS + STARTUP_ATTEMPTS;
/// The timeout of a request grows with the cluster.
const TIMEOUT_MIN: Duration = Duration::from_secs(30);
const TIMEOUT_PER_NODE: Duration = Duration::from_secs(10);
const ETIME: i32 = -62;
const ENXIO: i32 = -6;
pub(crate) const EACCES: i32 = -13;

pub(crate) type CibRequest<'a> = Call<'a, NodeRef<'a>>;

#[derive(Debug)]
pub(crate) enum CibEvent {
    /// The controller is registered and subscribed.
    Ready,
    Notification(Document),
    Reply(Purpose, CibReply),
}

/// The result of a request.
#[derive(Debug)]
pub(crate) struct CibReply {
    pub(crate) call: i32,
    /// A legacy return code: negative for a failure.
    pub(crate) rc: i32,
    pub(crate) message: Option<Document>,
}

impl CibReply {
    /// What a query found.
    pub(crate) fn output(&self) -> Option<NodeRef<'_>> {
        Incoming(self.message.as_ref()?.root()).output()
    }

    pub(crate) fn is_ok(&self) -> bool {
        self.rc >= 0
    }

    /// Whether the XPath of a query has matched nothing.
    pub(crate) fn is_no_match(&self) -> bool {
        self.rc == ENXIO
    }

    /// The description of `rc`.
    pub(crate) fn error(&self) -> String {
        LegacyCode(self.rc).text()
    }
}

#[derive(Debug)]
struct PendingCall {
    purpose: Purpose,
    deadline: Mono,
}

#[derive(Debug)]
pub(crate) struct CibLink {
    ipc: IpcLink,
    client_id: String,
    /// The subscriptions that are not acknowledged yet.
    pending_subscriptions: u32,
    has_refresh_notifications: bool,
    pending: BTreeMap<i32, PendingCall>,
    batch: HistoryBatch,
    /// Set only while `batch` is empty.
    replacements: Option<Replacements>,
    mirror: CibMirror,
    last_call: i32,
    active_nodes: u32,
}

impl CibLink {
    pub(crate) fn new(codec: Codec) -> Self {
        Self {
            ipc: IpcLink::new(LinkId::Cib, SERVICE_SHARED_MEMORY, "the CIB manager", codec),
            client_id: String::new(),
            pending_subscriptions: 0,
            has_refresh_notifications: false,
            pending: BTreeMap::new(),
            batch: HistoryBatch::default(),
            replacements: None,
            mirror: CibMirror::default(),
            last_call: 0,
            active_nodes: 0,
        }
    }

    pub(crate) fn connect(&mut self, rt: &mut Runtime) {
        self.ipc.connect(rt);
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.ipc.is_ready()
    }

    /// Whether the CIB manager reports a replacement by `cib_refresh_notify`, as up to 2.1.8.
    pub(crate) fn has_refresh_notifications(&self) -> bool {
        self.has_refresh_notifications
    }

    /// Whether a query of the CIB might miss an update that this controller has sent.
    pub(crate) fn has_pending_updates(&self) -> bool {
        self.history_deadline().is_some()
            || self.pending.values().any(|call| call.purpose.affects_scheduling())
    }

    pub(crate) fn is_pending(&self, purpose: &Purpose) -> bool {
        self.pending.values().any(|call| call.purpose == *purpose)
    }

    /// Stops waiting for the reply to a call. Returns whether it was pending.
    pub(crate) fn cancel(&mut self, call: i32) -> bool {
        self.pending.remove(&call).is_some()
    }

    /// Scales the timeout of later requests.
    pub(crate) fn set_active_nodes(&mut self, count: usize) {
        self.active_nodes = u32::try_from(count).unwrap_or(u32::MAX);
    }

    /// Lets history entries wait for the queued probes, which are returned at this time.
    pub(crate) fn expect_probes(&mut self, until: Option<Mono>) {
        self.batch.queue_deadline = until;
    }

    /// Sends a request and returns its call ID. The reply comes back with `purpose`.
    pub(crate) fn send(
        &mut self,
        rt: &mut Runtime,
        request: CibRequest<'_>,
        purpose: Purpose,
    ) -> i32 {
        // Requests keep their order.
        self.flush_history(rt);
        self.send_now(rt, request, purpose)
    }

    /// Sends a request whose result the controller does not learn.
    pub(crate) fn send_without_reply(&mut self, rt: &mut Runtime, request: CibRequest<'_>) {
        let purpose = Purpose::Update(request.operation.to_string());
        let call = self.send(rt, request.with(CallOptions::DISCARD_REPLY), purpose);
        self.pending.remove(&call);
    }

    fn send_now(&mut self, rt: &mut Runtime, request: CibRequest<'_>, purpose: Purpose) -> i32 {
        self.last_call = messaging::counter::next(self.last_call);
        let call = self.last_call;
        if !self.is_ready() {
            let operation = request.operation;
            let text = format!(
                "Not connected to the CIB manager, skipping {operation} request: {purpose}"
            );
            rt.log(Level::Info, text);
            return call;
        }
        let is_sent = self.ipc.send(rt, Flags::NONE, &request.to_xml(&self.client_id, call));
        let scaled = TIMEOUT_PER_NODE * self.active_nodes.saturating_add(1).min(1000);
        // A request that cannot be sent fails at once, so that no part continues as if it were done.
        let timeout = if is_sent { TIMEOUT_MIN.max(scaled) } else { Duration::ZERO };
        self.pending.insert(call, PendingCall { purpose, deadline: rt.now().mono + timeout });
        call
    }

    /// Queries the whole CIB for the scheduler, and returns the call ID.
    pub(crate) fn query_input(&mut self, rt: &mut Runtime) -> i32 {
        let offer = self.mirror.offer();
        let query =
            CibRequest { data: Some(offer.root()), ..CibRequest::local(cib::Operation::Query) };
        self.send(rt, query, Purpose::SchedulerInput)
    }

    /// The CIB in a reply to [`CibLink::query_input`]. The next delta builds on it, so the DC also
    /// passes the replies that it no longer needs.
    pub(crate) fn read_input(&mut self, reply: &CibReply) -> Result<Document, String> {
        self.mirror.update(reply)
    }

    /// Sends an update whose failure is only logged, with this description.
    pub(crate) fn update(
        &mut self,
        rt: &mut Runtime,
        request: CibRequest<'_>,
        description: impl Into<String>,
    ) {
        self.send(rt, request, Purpose::Update(description.into()));
    }

    /// Records a monitor or a start, together with others if they are about to complete.
    pub(crate) fn record(&mut self, rt: &mut Runtime, update: HistoryUpdate, request: RequestId) {
        if self.batch.conflicts_with(&update) || self.replacements.is_some() {
            self.flush_history(rt);
        }
        if !self.batch.accepts(rt.now().mono, &update) {
            return self.send_history(rt, update.status(), vec![request]);
        }
        self.batch.add(rt.now(), self.active_nodes, update, request);
        if self.batch.deadline() <= Some(rt.now().mono) {
            self.flush_history(rt);
        }
    }

    /// Replaces the history of a node that has joined, at the next [`CibLink::flush_history`].
    pub(crate) fn replace_history(&mut self, rt: &mut Runtime, next: &Replacement<'_>) {
        if !self.replacements.as_ref().is_some_and(|held| held.accepts(next)) {
            self.flush_history(rt);
        }
        self.replacements.get_or_insert_with(|| Replacements::new(rt.now().mono)).add(next);
    }

    /// When [`CibLink::flush_history`] is due.
    pub(crate) fn history_deadline(&self) -> Option<Mono> {
        self.batch.deadline().or(self.replacements.as_ref().map(|held| held.deadline))
    }

    pub(crate) fn flush_history(&mut self, rt: &mut Runtime) {
        if let Some(held) = self.replacements.take() {
            self.send_replacements(rt, held);
        }
        if let Some((status, requests)) = self.batch.take() {
            self.send_history(rt, &status, requests);
        }
    }

    fn send_replacements(&mut self, rt: &mut Runtime, held: Replacements) {
        let xpath = held.xpaths.join("|");
        let (deletion, update) =
            (CibRequest::delete_all(&xpath), CibRequest::modify("status", &held.status));
        if held.has_transactions {
            // In a transaction, no client ever sees a node without its resources.
            let both = transaction(&[deletion, update]);
            let commit = CibRequest::local(cib::Operation::CommitTransaction);
            let commit = CibRequest { data: Some(both.root()), ..commit };
            self.send_now(rt, commit, Purpose::History(held.names));
        } else {
            let description = format!("Deletion of resource history of {}", held.names.join(", "));
            self.send_now(rt, deletion, Purpose::Update(description));
            self.send_now(rt, update, Purpose::History(held.names));
        }
    }

    fn send_history(&mut self, rt: &mut Runtime, status: &Document, requests: Vec<RequestId>) {
        let options = CallOptions::CAN_CREATE;
        let request = CibRequest { options, ..CibRequest::modify("status", status) };
        self.send_now(rt, request, Purpose::Resources(requests));
    }

    /// Sets whether notifications include action results, which only the DC needs. The change
    /// applies before the CIB manager reads any later request.
    pub(crate) fn follow_history(&mut self, rt: &mut Runtime, is_wanted: bool) {
        self.mirror = CibMirror::default();
        let text = match is_wanted {
            true => subscription(DIFF_NOTIFY, true),
            false => subscription_without_history(DIFF_NOTIFY),
        };
        if self.is_ready() {
            self.ipc.send(rt, Flags::CLIENT_RESPONSE, &text);
        }
    }

    pub(crate) fn deadline(&self) -> Option<Mono> {
        self.pending.values().map(|call| call.deadline).min()
    }

    /// Fails one request that has timed out.
    pub(crate) fn expire(&mut self, rt: &mut Runtime) -> Option<CibEvent> {
        let (&call, _) = self.pending.iter().find(|(_, call)| call.deadline <= rt.now().mono)?;
        let purpose = self.pending.remove(&call)?.purpose;
        rt.log(Level::Error, format!("Request to the CIB manager timed out: {purpose}"));
        Some(CibEvent::Reply(purpose, CibReply { call, rc: ETIME, message: None }))
    }

    pub(crate) fn handle(
        &mut self,
        rt: &mut Runtime,
        fsm: &Fsm,
        input: LinkInput<'_>,
    ) -> Option<CibEvent> {
        match input {
            LinkInput::Connected => self.register(rt),
            LinkInput::Frame(frame) => return self.on_frame(rt, fsm, frame),
            LinkInput::Closed(reason) => self.on_closed(rt, fsm, reason),
        }
        None
    }

    fn register(&mut self, rt: &mut Runtime) {
        self.ipc.mark_registering();
        // A new CIB manager does not acknowledge the subscriptions that were sent to its
        // predecessor.
        self.pending_subscriptions = 0;
        self.ipc.send(rt, Flags::CLIENT_RESPONSE, &registration("crmd"));
    }

    fn subscribe(&mut self, rt: &mut Runtime) {
        for kind in [DIFF_NOTIFY, REFRESH_NOTIFY] {
            self.pending_subscriptions += 1;
            self.ipc.send(rt, Flags::CLIENT_RESPONSE, &subscription_without_history(kind));
        }
    }

    fn on_frame(&mut self, rt: &mut Runtime, fsm: &Fsm, frame: &Frame) -> Option<CibEvent> {
        let message = self.ipc.receive(rt, frame)?;
        let incoming = Incoming(message.root());
        if frame.channel == Channel::Response {
            return self.on_handshake_response(rt, fsm, incoming);
        }
        if incoming.is_notification() {
            return Some(CibEvent::Notification(message));
        }
        let call = incoming.call_id()?;
        let purpose = self.pending.remove(&call)?.purpose;
        let rc = incoming.result().map_or(0, |code| code.0);
        Some(CibEvent::Reply(purpose, CibReply { call, rc, message: Some(message) }))
    }

    fn on_handshake_response(
        &mut self,
        rt: &mut Runtime,
        fsm: &Fsm,
        response: Incoming<'_>,
    ) -> Option<CibEvent> {
        if self.ipc.stage() != Stage::Registering {
            return None;
        }
        if self.pending_subscriptions > 0 {
            self.pending_subscriptions -= 1;
            // The last acknowledgement is that of `cib_refresh_notify`.
            self.has_refresh_notifications = response.accepts_subscription();
            if self.pending_subscriptions == 0 {
                self.ipc.mark_ready();
                return Some(CibEvent::Ready);
            }
        } else if let Some(id) = response.client_id() {
            id.clone_into(&mut self.client_id);
            self.subscribe(rt);
        } else {
            let reason = "the CIB manager rejected the registration";
            self.ipc.close(rt, reason);
            self.on_closed(rt, fsm, reason);
        }
        None
    }

    /// [CTRL-32] The controller exits if it loses an established connection.
    fn on_closed(&mut self, rt: &mut Runtime, fsm: &Fsm, reason: &str) {
        let was_ready = self.ipc.mark_closed(rt);
        self.pending.clear();
        if fsm.is_stopping() {
            return;
        }
        if was_ready && !mutant::active("CTRL-32/weaken") {
            let text = format!("Lost connection to the CIB manager, shutting down: {reason}");
            return rt.fail(Level::Critical, text);
        }
        let attempts = self.ipc.attempts();
        if attempts >= ATTEMPTS {
            let text = format!("Could not complete CIB registration {attempts} times: {reason}");
            return rt.fail(Level::Error, text);
        }
        let level = if attempts > QUICK_ATTEMPTS + 3 { Level::Warning } else { Level::Info };
        rt.log(level, format!("Couldn't complete CIB registration {attempts} times, retrying"));
        rt.arm(Timer::CibRetry, self.ipc.retry_delay());
    }

    #[cfg(test)]
    pub(crate) fn ipc_mut(&mut self) -> &mut IpcLink {
        &mut self.ipc
    }
}
