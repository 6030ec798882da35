//! Reads the node list and the cluster name from Corosync's cmap, and sets a few keys in it.
//!
//! One request is pending at a time. The node list is read key by key, up to the first index that
//! has no node ID. It is read again shortly after its last change.

use std::time::Duration;

use corosync_proto::cmap::{GetReply, Notification, Request, TrackFlags, Type, Value};
use corosync_proto::{FENCING_PERMIT_KEY, FENCING_PERMIT_LIFETIME, Service, Status};
use sansio::Now;
use sansio::cluster::Node;
use sansio::edge::{Channel, Conn, Frame, Level};
use sansio::wire::Malformed;

use crate::cluster::name_from_nodelist;
use crate::cpg::{Shared, Timer};

/// The connection attempts after which the daemon's start fails.
const MAX_ATTEMPTS: u32 = 5;
/// The delay between the last change of the node list and reading it. A reload changes many keys.
const REREAD_DELAY: Duration = Duration::from_millis(200);
/// Bounds the reading of a corrupt map. No real node list is this long.
const MAX_LISTED_NODES: usize = 1024;
/// The buffer size in a get request. None of the values that are read here is longer.
const MAX_VALUE_LEN: u64 = 4096;

/// The ID and the name of each configured node.
pub(super) type NodeList = Vec<(Node, Option<String>)>;

#[derive(Clone, Debug, Default)]
pub(super) struct CmapClient {
    conn: Option<Conn>,
    connected: bool,
    attempts: u32,
    pending: Option<Pending>,
    /// Whether the node list has been read completely at least once.
    has_read_list: bool,
    /// Whether the list has changed while a request was pending.
    is_outdated: bool,
    /// The nodes that have been read so far.
    nodes: NodeList,
    /// The `name` key of the node that is being read.
    node_name: Option<String>,
    cluster_name: Option<String>,
    debug: Option<String>,
    /// Whether the daemon permits fast failover, which `FENCING_PERMIT_KEY` reports to Corosync.
    requested_permit: bool,
    /// The value of that key that this connection has set.
    sent_permit: bool,
}

/// The request to which the next reply belongs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Pending {
    AuthorizeGroup,
    LoggingDebug,
    TrackNodeList,
    ClusterName,
    NodeId,
    NodeName,
    NodeAddress,
    Permit,
}

/// The result of a get request, in the types that are used here.
enum KeyValue {
    Number(u32),
    Text(String),
    /// The key is missing, or has another type.
    Other,
}

impl CmapClient {
    pub(super) fn owns(&self, conn: Conn) -> bool {
        self.conn == Some(conn)
    }

    pub(super) fn conn(&self) -> Option<Conn> {
        self.conn
    }

    pub(super) fn cluster_name(&self) -> Option<&str> {
        self.cluster_name.as_deref()
    }

    /// Whether cmap is connected, the node list has been read, and no request is pending.
    pub(super) fn is_ready(&self) -> bool {
        self.connected && self.has_read_list && self.pending.is_none()
    }

    /// The value of `logging.debug`. It is read only after a user group has been authorized.
    pub(super) fn debug(&self) -> Option<&str> {
        self.debug.as_deref()
    }

    pub(super) fn connect(&mut self, shared: &mut Shared) {
        self.connected = false;
        self.pending = None;
        self.sent_permit = false;
        self.conn = Some(shared.connect(Service::CMAP));
    }

    /// Reconnects, or reads the node list again.
    pub(super) fn on_timeout(&mut self, shared: &mut Shared) {
        if !self.connected {
            self.connect(shared);
        } else if self.pending.is_none() {
            self.read_list(shared);
        } else {
            self.is_outdated = true;
        }
    }

    pub(super) fn set_permit(&mut self, is_granted: bool) {
        self.requested_permit = is_granted;
    }

    pub(super) fn renew_permit(&mut self, shared: &mut Shared) {
        if self.requested_permit {
            self.sent_permit = false;
            self.resume(shared);
        }
    }

    /// Sends a request that had to wait for the previous one.
    pub(super) fn resume(&mut self, shared: &mut Shared) {
        if !self.connected || self.pending.is_some() {
            return;
        }
        let permit = self.requested_permit;
        if std::mem::replace(&mut self.sent_permit, permit) != permit {
            self.set_u8(shared, Pending::Permit, FENCING_PERMIT_KEY, permit.into());
        } else if std::mem::take(&mut self.is_outdated) {
            self.read_list(shared);
        }
    }

    pub(super) fn connected(&mut self, admit_gid: Option<u32>, shared: &mut Shared) {
        self.connected = true;
        self.attempts = 0;
        match admit_gid {
            Some(gid) => {
                self.set_u8(shared, Pending::AuthorizeGroup, &format!("uidgid.gid.{gid}"), 1);
            }
            None => self.track_list(shared),
        }
    }

    pub(super) fn closed(&mut self, now: Now, reason: &str, shared: &mut Shared) {
        self.conn = None;
        self.connected = false;
        self.attempts += 1;
        if !self.has_read_list && self.attempts >= MAX_ATTEMPTS {
            return shared.fail_start(format!("Corosync's CMAP service is unavailable: {reason}"));
        }
        // Once the list has been read, a lost connection only suspends its updates.
        let text = format!("No connection to Corosync's CMAP service (will retry): {reason}");
        shared.log(Level::Info, text);
        let delay = Duration::from_secs(self.attempts.min(MAX_ATTEMPTS).into());
        shared.timers.arm(Timer::Cmap, now.mono + delay);
    }

    /// Handles a reply or a change notification. Returns the node list if this frame completes it.
    pub(super) fn on_frame(
        &mut self,
        now: Now,
        frame: &Frame,
        shared: &mut Shared,
    ) -> Result<Option<NodeList>, Malformed> {
        if frame.channel == Channel::Event {
            if frame.id == Notification::ID {
                shared.timers.arm(Timer::Cmap, now.mono + REREAD_DELAY);
            }
            return Ok(None);
        }
        let Some(pending) = self.pending.take() else { return Ok(None) };
        if pending == Pending::Permit && self.sent_permit {
            shared.timers.arm(Timer::Permit, now.mono + FENCING_PERMIT_LIFETIME / 2);
        }
        let is_ok = frame.error == Status::Ok.code();
        if frame.error == Status::TryAgain.code() {
            // Corosync is reloading, so read the list again from the start.
            shared.timers.arm(Timer::Cmap, now.mono + REREAD_DELAY);
            return Ok(None);
        }
        match pending {
            Pending::AuthorizeGroup => {
                if !is_ok {
                    let text = format!(
                        "Could not authorize the cluster's group (haclient) with Corosync: error \
                         {}. Daemons that do not run as root may be unable to connect",
                        frame.error
                    );
                    shared.log(Level::Error, text);
                }
                self.get(shared, Pending::LoggingDebug, "logging.debug");
                Ok(None)
            }
            Pending::Permit => Ok(None),
            Pending::TrackNodeList => {
                self.read_list(shared);
                Ok(None)
            }
            _ => {
                let value = if is_ok { KeyValue::decode(&frame.body)? } else { KeyValue::Other };
                Ok(self.on_value(pending, value, shared))
            }
        }
    }

    /// Records a value and requests the next one. Returns the node list after its last entry.
    fn on_value(
        &mut self,
        pending: Pending,
        value: KeyValue,
        shared: &mut Shared,
    ) -> Option<NodeList> {
        let index = self.nodes.len();
        match (pending, value) {
            (Pending::LoggingDebug, value) => {
                self.debug = value.into_text();
                self.track_list(shared);
            }
            (Pending::ClusterName, value) => {
                self.cluster_name = value.into_text();
                self.get_node_key(shared, Pending::NodeId, 0, "nodeid");
            }
            (Pending::NodeId, KeyValue::Number(id)) if index < MAX_LISTED_NODES => {
                self.node_name = None;
                self.nodes.push((Node(id), None));
                self.get_node_key(shared, Pending::NodeName, index, "name");
            }
            (Pending::NodeId, _) => return Some(self.finish_list()),
            (Pending::NodeName, value) => {
                self.node_name = value.into_text();
                self.get_node_key(shared, Pending::NodeAddress, index - 1, "ring0_addr");
            }
            (Pending::NodeAddress, value) => {
                let address = value.into_text();
                let name = name_from_nodelist(self.node_name.as_deref(), address.as_deref());
                if let Some((_, last)) = self.nodes.last_mut() {
                    *last = name;
                }
                self.get_node_key(shared, Pending::NodeId, index, "nodeid");
            }
            (Pending::AuthorizeGroup | Pending::TrackNodeList | Pending::Permit, _) => {}
        }
        None
    }

    fn track_list(&mut self, shared: &mut Shared) {
        let flags = TrackFlags::ALL_EVENTS | TrackFlags::PREFIX;
        let request = Request::TrackAdd { key: Some(b"nodelist.node."), flags, instance: 0 };
        self.request(shared, Pending::TrackNodeList, &request);
    }

    fn read_list(&mut self, shared: &mut Shared) {
        self.nodes.clear();
        self.get(shared, Pending::ClusterName, "totem.cluster_name");
    }

    fn finish_list(&mut self) -> NodeList {
        self.has_read_list = true;
        let mut nodes = std::mem::take(&mut self.nodes);
        nodes.retain(|(node, _)| node.0 > 0);
        nodes
    }

    fn get_node_key(&mut self, shared: &mut Shared, pending: Pending, index: usize, field: &str) {
        self.get(shared, pending, &format!("nodelist.node.{index}.{field}"));
    }

    fn get(&mut self, shared: &mut Shared, pending: Pending, key: &str) {
        let request = Request::Get { key: key.as_bytes(), capacity: MAX_VALUE_LEN };
        self.request(shared, pending, &request);
    }

    fn set_u8(&mut self, shared: &mut Shared, pending: Pending, key: &str, value: u8) {
        self.request(shared, pending, &Request::set(key.as_bytes(), &Value::U8(value)));
    }

    fn request(&mut self, shared: &mut Shared, pending: Pending, request: &Request<'_>) {
        let Some(conn) = self.conn else { return };
        self.pending = Some(pending);
        shared.send(conn, request.encode());
    }
}

impl KeyValue {
    fn decode(body: &[u8]) -> Result<Self, Malformed> {
        let reply = GetReply::decode(body)?;
        Ok(match reply.value_type {
            Some(Type::U32) => Self::Number(reply.to_u32()?),
            Some(Type::Text) => Self::Text(reply.to_str()?.to_owned()),
            _ => Self::Other,
        })
    }

    fn into_text(self) -> Option<String> {
        match self {
            Self::Text(text) => Some(text),
            Self::Number(_) | Self::Other => None,
        }
    }
}
