//! Executes the requests of clients. A request that changes values is only broadcast here. It is
//! applied in `peer_messages` when CPG delivers it [ATTR-1].

use messaging::cluster::Destination;
use pcmk_types::codes::ExitCode;
use sansio::Now;
use sansio::edge::{Conn, Frame, Level};

use super::AttributeManager;
use crate::access::{self, Denial};
use crate::message::{CONFIRM_VERSION, MULTI_UPDATE_VERSION, Message, Task};
use crate::request::{RequestError, Resolver};
use crate::sync_points::{ReplyTo, SyncPoint};
use crate::update::{UpdateKind, is_restricted};

impl AttributeManager {
    pub(super) fn on_client_frame(&mut self, now: Now, conn: Conn, frame: &Frame) {
        let Some((reply_to, request)) = self.server.decode(&mut self.out, conn, frame) else {
            return;
        };
        for (reply_to, request) in self.held.push(reply_to, request) {
            self.check_request(now, reply_to, request);
        }
    }

    pub(super) fn release_requests(&mut self, now: Now) {
        for (reply_to, request) in self.held.release() {
            self.check_request(now, reply_to, request);
        }
    }

    /// Executes a client's request, after an access check if it needs one [ATTR-18].
    fn check_request(&mut self, now: Now, reply_to: ReplyTo, mut request: Message) {
        if self.config.stand_alone || !is_restricted(access::user_of(&request)) {
            return self.execute_request(now, reply_to, request);
        }
        let (table, cluster, patterns) = (&self.table, &self.cluster, &*self.config.patterns);
        let resolver = Resolver { table, cluster, patterns };
        let Some(targets) = access::targets(&mut self.out, resolver, &mut request) else {
            return self.execute_request(now, reply_to, request);
        };
        if targets.is_empty() {
            // The request affects nothing now, but a broadcast of it could still affect an update
            // that is in flight.
            return self.server.acknowledge(&mut self.out, reply_to, ExitCode::INDETERMINATE);
        }
        let result = self.access.start(now, &mut self.cib, resolver, &targets, reply_to, request);
        if let Err(denial) = result {
            self.deny_request(&denial);
        }
    }

    pub(super) fn deny_request(&mut self, Denial { reply_to, user, error }: &Denial) {
        let text = format!("Refused a request from user {user} to access node attributes: {error}");
        self.out.log(Level::Warning, text);
        self.server.acknowledge(&mut self.out, *reply_to, error.status());
    }

    /// Executes a request that has passed its access check or needs none.
    pub(super) fn execute_request(&mut self, now: Now, reply_to: ReplyTo, mut request: Message) {
        match request.task() {
            Some(Task::Update | Task::UpdateBoth | Task::UpdateDelay) => {
                self.acknowledge_or_wait(now, reply_to, &mut request);
                self.request_update(now, reply_to.conn, request);
            }
            Some(Task::ClearFailure) => {
                self.acknowledge_or_wait(now, reply_to, &mut request);
                self.broadcast_request(now, request);
            }
            Some(Task::Query) => self.answer_query(reply_to, &request),
            Some(Task::Refresh) => {
                self.server.acknowledge(&mut self.out, reply_to, ExitCode::INDETERMINATE);
                self.out.log(Level::Info, "Updating all attributes");
                self.cib_writer(now).refresh();
            }
            Some(Task::PeerRemove) => {
                self.server.acknowledge(&mut self.out, reply_to, ExitCode::INDETERMINATE);
                self.request_removal(now, request);
            }
            Some(Task::Sync | Task::SyncResponse | Task::Confirm | Task::Flush) | None => {
                let text = format!("Unknown IPC request {} from a client", request.task_name());
                self.out.log(Level::Error, text);
                self.server.acknowledge(&mut self.out, reply_to, ExitCode::PROTOCOL);
            }
        }
    }

    fn acknowledge_or_wait(&mut self, now: Now, reply_to: ReplyTo, request: &mut Message) {
        let local_name = self.cluster.local_name();
        let confirming_peers = self.table.protocol_versions().filter_map(|(name, version)| {
            (version >= CONFIRM_VERSION && !name.eq_ignore_ascii_case(local_name)).then_some(name)
        });
        self.server.acknowledge_or_wait(&mut self.out, now, reply_to, request, confirming_peers);
    }

    fn request_update(&mut self, now: Now, conn: Conn, request: Message) {
        let (call_id, task) = (request.call_id(), request.task_name().to_owned());
        if let Err(error) = self.broadcast_update(now, request) {
            let client = self.server.label(conn);
            let text = format!("Processed {task} request from client {client}: Error ({error})");
            self.out.log(Level::Warning, text);
            self.server.cancel_wait(&mut self.out, call_id, ExitCode::NOSUCH);
        }
    }

    /// Resolves the pattern, node names and increments of an update request, and broadcasts it.
    fn broadcast_update(&mut self, now: Now, mut request: Message) -> Result<(), RequestError> {
        if !request.has_children() {
            if request.attr("attr_name").is_some() {
                self.resolver().complete(&mut request)?;
                self.broadcast_request(now, request);
                return Ok(());
            }
            self.resolver().expand_pattern(&mut request)?;
        }
        let parts = request.parts();
        let Some(&last_part) = parts.last() else {
            // A pattern without matches is not an error.
            self.server.cancel_wait(&mut self.out, request.call_id(), ExitCode::INDETERMINATE);
            return Ok(());
        };
        if self.table.lowest_protocol_version() >= MULTI_UPDATE_VERSION {
            for part in parts {
                self.resolver().complete_part(&mut request, part)?;
            }
            self.broadcast_request(now, request);
            return Ok(());
        }
        // [ATTR-15] A peer cannot read several updates in one message.
        for part in parts {
            let mut single = request.extract_part(part);
            UpdateKind::from_task(single.attr("task")).ok_or(RequestError::PartNotAnUpdate)?;
            if part != last_part {
                // The sync point is reached when the last update has been applied.
                single.remove("call-id");
            }
            self.resolver().complete(&mut single)?;
            self.broadcast_request(now, single);
        }
        Ok(())
    }

    fn request_removal(&mut self, now: Now, mut request: Message) {
        let Some(host) = self.resolver().node_to_remove(&request) else {
            let text = "Ignoring a request to remove the attributes of an unknown node";
            return self.out.log(Level::Info, text);
        };
        request.set("attr_host", &host);
        request.remove("call-id");
        self.broadcast_request(now, request);
    }

    fn answer_query(&mut self, reply_to: ReplyTo, request: &Message) {
        let Some(name) = request.attr("attr_name") else {
            self.out.log(Level::Warning, "Ignoring client query without an attribute name");
            return self.server.acknowledge(&mut self.out, reply_to, ExitCode::PROTOCOL);
        };
        let reply = self.resolver().query_reply(name, request.attr("attr_host"));
        self.server.respond(&mut self.out, reply_to, &reply.to_xml());
    }

    fn broadcast_request(&mut self, now: Now, mut request: Message) {
        // [ATTR-16] Peers would mistake a request with this field for this node's election vote.
        request.remove("crm_task");
        let call_id = request.call_id();
        let confirm = SyncPoint::of(&request) == Some(SyncPoint::Cluster);
        if !self.send(now, Destination::All, request, confirm) {
            self.server.cancel_wait(&mut self.out, call_id, ExitCode::DISCONNECT);
        }
    }

    fn resolver(&self) -> Resolver<'_> {
        Resolver { table: &self.table, cluster: &self.cluster, patterns: &*self.config.patterns }
    }
}
