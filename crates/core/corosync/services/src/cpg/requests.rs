//! Handles the connections and requests of CPG's local clients.

use std::collections::VecDeque;

use corosync_proto::cpg::{
    Ack, Fragment, FragmentKind, GroupName, IterationEntry, IterationHandle, IterationScope,
    JoinFlags, LocalNodeReply, MembershipReply, Reason, Request, RequestError, RequestId,
};
use corosync_proto::{Output, Status, error_reply};
use sansio::cluster::Node;
use sansio::edge::{Channel, Conn, Frame, Level};

use super::{Client, Cpg, Message, Multicast, Process, State};

/// The limit for the open iterations of one connection. A client with more is leaking them.
const MAX_ITERATIONS: usize = 256;

/// [CPG-13] The groups that a restricted client may not join.
const PACEMAKER_GROUPS: [&str; 7] = [
    "attrd",
    "cib",
    "crmd",
    "pacemakerd",
    "stonith-ng",
    "systole-query",
    corosync_proto::IDLE_GROUP,
];

/// Whether a request is held back while the ring synchronizes or its queue is full.
pub(crate) fn is_flow_controlled(id: RequestId) -> bool {
    use RequestId::{IterationFinalize, IterationInit, IterationNext, LocalNode, Membership};
    !matches!(id, Membership | LocalNode | IterationInit | IterationNext | IterationFinalize)
}

impl Cpg {
    pub fn accepted(&mut self, conn: Conn) {
        self.clients.insert(conn, Client::new());
    }

    /// [CPG-13] Keeps a client out of Pacemaker's groups, whose messages bypass the CIB's ACLs.
    pub fn restrict(&mut self, conn: Conn) {
        if let Some(client) = self.clients.get_mut(&conn) {
            client.is_restricted = true;
        }
    }

    /// [CPG-6] A client that disconnects without a leave is reported to its group as PROCDOWN.
    pub fn closed(&mut self, conn: Conn) {
        let Some(client) = self.clients.remove(&conn) else { return };
        let Some(group) = client.group.filter(|_| client.state != State::Leaving) else { return };
        self.send(
            &Message::Leave { group, pid: client.pid, reason: Reason::ProcDown.code() },
            conn,
        );
    }

    pub fn request(&mut self, conn: Conn, frame: &Frame) {
        if frame.channel != Channel::Request || !self.clients.contains_key(&conn) {
            return;
        }
        let id = RequestId::from_code(frame.id);
        let reply = match id.map(|id| Request::decode(id, &frame.body)) {
            Some(Ok(request)) => self.execute(conn, request),
            Some(Err(RequestError::NameTooLong)) => Some(Ack::Join.encode(Status::NameTooLong)),
            Some(Err(RequestError::Malformed(error))) => {
                let text = format!("Invalid request {} from a cpg client: {error}", frame.id);
                self.log(Level::Warning, text);
                // [CPG-7] A multicast has no reply, so the client would mistake an error reply for
                // the reply to its next request.
                (id != Some(RequestId::Mcast)).then(|| error_reply(Status::InvalidParam))
            }
            None => Some(error_reply(Status::InvalidParam)),
        };
        self.out.extend(reply.map(|frame| Output::Frame { conn, frame }));
    }

    /// Returns the reply, if the request has one.
    fn execute(&mut self, conn: Conn, request: Request<'_>) -> Option<Frame> {
        Some(match request {
            Request::Join { group, pid, flags } => {
                Ack::Join.encode(self.join(conn, group, pid, flags))
            }
            Request::Leave { group, pid } => Ack::Leave.encode(self.leave(conn, group, pid)?),
            Request::Mcast { payload, .. } => {
                if self.multicast(conn, payload, None) != Status::Ok {
                    let text = "Dropping a cpg message: the client has not joined a group";
                    self.log(Level::Error, text.into());
                }
                return None;
            }
            // [CPG-11] Unlike an ordinary multicast, this one has a reply.
            Request::ZeroCopyMcast { payload, .. } => {
                Ack::ZeroCopyMcast.encode(self.multicast(conn, payload, None))
            }
            Request::PartialMcast { fragment, payload, .. } => {
                Ack::PartialMcast.encode(self.multicast_fragment(conn, payload, fragment)?)
            }
            Request::Membership { group } => {
                let members = self.processes.iter().filter(|process| process.group == group);
                MembershipReply { members: members.map(Process::to_member).collect() }.encode()
            }
            Request::LocalNode => LocalNodeReply(self.me).encode(),
            Request::IterationInit(scope) => self.start_iteration(conn, &scope)?,
            Request::IterationNext { handle } => {
                let entries = self.clients.get_mut(&conn)?.iterations.get_mut(&handle);
                match entries.map(VecDeque::pop_front) {
                    None => IterationEntry::error(Status::Library),
                    Some(None) => IterationEntry::error(Status::NoSections),
                    Some(Some(entry)) => entry.encode(),
                }
            }
            Request::IterationFinalize { handle } => {
                let was_open = self.clients.get_mut(&conn)?.iterations.remove(&handle).is_some();
                Ack::IterationFinalize.encode(if was_open { Status::Ok } else { Status::Library })
            }
            Request::Finalize => {
                self.clients.get_mut(&conn)?.is_finalized = true;
                Ack::Finalize.encode(Status::Ok)
            }
            // The buffers are files, so the driver handles these requests. They arrive here only
            // under a driver without zero-copy support.
            Request::ZeroCopyAlloc | Request::ZeroCopyFree => error_reply(Status::NotSupported),
        })
    }

    /// Handles a join request. A process can be in a group only once, and it counts as being in the
    /// group until its leave is delivered.
    fn join(&mut self, conn: Conn, group: GroupName, pid: u32, flags: JoinFlags) -> Status {
        let name = group.bytes().strip_suffix(b"\0").unwrap_or(group.bytes());
        if self.clients.get(&conn).is_some_and(|client| client.is_restricted)
            && PACEMAKER_GROUPS.iter().any(|reserved| reserved.as_bytes() == name)
        {
            let text = format!(
                "Refusing process {pid} in group {group}, which is only for root and hacluster"
            );
            self.log(Level::Warning, text);
            return Status::Access;
        }
        let mut open = self.clients.values().filter(|client| !client.is_finalized);
        if open.any(|client| client.pid == pid && client.is_in(&group)) {
            return Status::Exist;
        }
        // The process is still listed for an earlier connection, which has closed or finalized.
        let process = Process { node: self.me, pid, group: group.clone() };
        if self.processes.contains(&process) {
            return Status::TryAgain;
        }
        let Some(client) = self.clients.get_mut(&conn) else { return Status::Library };
        match client.state {
            State::Leaving => Status::Busy,
            State::Joining | State::Joined => Status::Exist,
            State::Unjoined => {
                client.state = State::Joining;
                (client.pid, client.flags) = (pid, flags);
                client.group = Some(group.clone());
                self.send(&Message::Join { group, pid }, conn);
                Status::Ok
            }
        }
    }

    fn leave(&mut self, conn: Conn, group: GroupName, pid: u32) -> Option<Status> {
        let client = self.clients.get_mut(&conn)?;
        Some(match client.state {
            State::Unjoined | State::Leaving => Status::NotExist,
            State::Joining => Status::Busy,
            State::Joined if client.pid != pid || !client.is_in(&group) => Status::NotExist,
            State::Joined => {
                client.state = State::Leaving;
                self.send(&Message::Leave { group, pid, reason: Reason::Leave.code() }, conn);
                Status::Ok
            }
        })
    }

    /// [CPG-4] Returns the connection's group and PID if it may send, which is only while it has
    /// joined or is joining. Its messages are then ordered between its join and its leave, so
    /// receivers never see one from a process that is not a member.
    fn may_send(&self, conn: Conn) -> Option<(GroupName, u32)> {
        let client = self.clients.get(&conn)?;
        let is_member = matches!(client.state, State::Joining | State::Joined);
        let is_member = is_member || sansio::mutant::active("CPG-4/remove");
        let is_weakened = client.state == State::Leaving && sansio::mutant::active("CPG-4/weaken");
        let group = client.group.clone()?;
        (is_member || is_weakened).then_some((group, client.pid))
    }

    fn multicast(&mut self, conn: Conn, payload: &[u8], fragment: Option<Fragment>) -> Status {
        let Some((group, pid)) = self.may_send(conn) else { return Status::NotExist };
        let multicast = Multicast { group, pid, payload, fragment };
        self.out.push_back(Output::agreed(multicast.encode(self.me, conn)));
        Status::Ok
    }

    /// [CPG-10] Refuses a fragment if the group has changed since the first one, because a new
    /// member would have only part of the message. The client then starts again.
    fn multicast_fragment(
        &mut self,
        conn: Conn,
        payload: &[u8],
        fragment: Fragment,
    ) -> Option<Status> {
        let client = self.clients.get_mut(&conn)?;
        if fragment.kind == FragmentKind::FIRST {
            client.changes_at_first_fragment = client.changes;
        }
        if client.changes != client.changes_at_first_fragment {
            return Some(Status::Interrupt);
        }
        Some(self.multicast(conn, payload, Some(fragment)))
    }

    fn start_iteration(&mut self, conn: Conn, scope: &IterationScope) -> Option<Frame> {
        let entries = self.snapshot(scope);
        let client = self.clients.get_mut(&conn)?;
        if client.iterations.len() >= MAX_ITERATIONS {
            let text =
                format!("Refusing a cpg iteration: the limit is {MAX_ITERATIONS} per connection");
            self.log(Level::Warning, text);
            return Some(IterationHandle::error(Status::NoResources));
        }
        let handle = self.next_iteration;
        self.next_iteration += 1;
        client.iterations.insert(handle, entries);
        Some(IterationHandle(handle).encode())
    }

    /// Lists the processes by group, in the order that upstream's tools print: a new group goes to
    /// the front, and each further process goes right after the first of its group.
    fn snapshot(&self, scope: &IterationScope) -> VecDeque<IterationEntry> {
        let mut entries: VecDeque<IterationEntry> = VecDeque::new();
        for Process { node, pid, group } in &self.processes {
            let first = entries.iter().position(|entry| entry.group == *group);
            let (node, pid) = match scope {
                IterationScope::Names if first.is_some() => continue,
                IterationScope::Names => (Node(0), 0),
                IterationScope::Group(selected) if selected != group => continue,
                IterationScope::Group(_) | IterationScope::All => (*node, *pid),
            };
            let entry = IterationEntry { group: group.clone(), node, pid };
            entries.insert(first.map_or(0, |first| first + 1), entry);
        }
        entries
    }
}
