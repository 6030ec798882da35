//! The node list and the cluster's name, from the membership daemon's map.
//!
//! The walk asks for one key after the other: the nodes' indices are contiguous,
//! the first that is missing ends it. When a key of the list changes, it walks
//! again, once it is quiet.

use std::time::Duration;

use crate::cluster::name_from_nodelist;
use corosync_proto::{FENCING_PERMIT_KEY, Status};
use sansio::Now;
use sansio::cluster::Node;
use sansio::edge::{Channel, Conn, Frame, Level};
use sansio::wire::Malformed;

use crate::cpg::layout::cmap::{self, Value};
use crate::cpg::{Shared, Timer};

/// Tries to connect before the start is given up.
const ATTEMPTS: u32 = 5;
/// After the last change of a key the list is read again.
const QUIET: Duration = Duration::from_millis(200);
/// Lists are shorter, or the map makes fun of us.
const NODES_MAX: usize = 1024;

pub(crate) type NodeList = Vec<(Node, Option<String>)>;

/// See the module's header.
#[derive(Clone, Debug, Default)]
pub(crate) struct Names {
    conn: Option<Conn>,
    connected: bool,
    attempts: u32,
    /// What the next response answers; one request is under way at a time.
    asked: Option<Ask>,
    walked: bool,
    /// The list has changed while a request was pending.
    is_outdated: bool,
    nodes: NodeList,
    name: Option<String>,
    cluster_name: Option<String>,
    debug: Option<String>,
    /// The fencing permit that the owner wants, and the one that this connection has set.
    wanted_permit: bool,
    sent_permit: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ask {
    Admit,
    Debug,
    Track,
    ClusterName,
    Number,
    Name,
    Address,
    Permit,
}

impl Names {
    pub(crate) fn is(&self, conn: Conn) -> bool {
        self.conn == Some(conn)
    }

    pub(crate) fn conn(&self) -> Option<Conn> {
        self.conn
    }

    pub(crate) fn cluster_name(&self) -> Option<&str> {
        self.cluster_name.as_deref()
    }

    /// Whether the map is there and the list is no older than the connection.
    pub(crate) fn is_settled(&self) -> bool {
        self.connected && self.walked && self.asked.is_none()
    }

    /// `logging.debug`, where the cluster's group was admitted.
    pub(crate) fn debug(&self) -> Option<&str> {
        self.debug.as_deref()
    }

    pub(crate) fn connect(&mut self, shared: &mut Shared) {
        self.connected = false;
        self.asked = None;
        self.sent_permit = false;
        self.conn = Some(shared.connect("cmap"));
    }

    /// The timer: connects, or walks.
    pub(crate) fn again(&mut self, shared: &mut Shared) {
        if !self.connected {
            self.connect(shared);
        } else if self.asked.is_none() {
            self.walk(shared);
        } else {
            self.is_outdated = true;
        }
    }

    pub(crate) fn set_permit(&mut self, is_granted: bool) {
        self.wanted_permit = is_granted;
    }

    /// Sends a request that had to wait for the previous one.
    pub(crate) fn resume(&mut self, shared: &mut Shared) {
        if !self.connected || self.asked.is_some() {
            return;
        }
        if std::mem::replace(&mut self.sent_permit, self.wanted_permit) != self.wanted_permit {
            let body = cmap::set_u8(FENCING_PERMIT_KEY, self.wanted_permit.into());
            self.request(shared, Ask::Permit, cmap::SET, body);
        } else if std::mem::take(&mut self.is_outdated) {
            self.walk(shared);
        }
    }

    pub(crate) fn connected(&mut self, admit_gid: Option<u32>, shared: &mut Shared) {
        self.connected = true;
        self.attempts = 0;
        match admit_gid {
            Some(gid) => {
                let key = format!("uidgid.gid.{gid}");
                self.request(shared, Ask::Admit, cmap::SET, cmap::set_u8(&key, 1));
            }
            None => self.track(shared),
        }
    }

    pub(crate) fn closed(&mut self, now: Now, why: &str, shared: &mut Shared) {
        self.conn = None;
        self.connected = false;
        self.attempts += 1;
        if !self.walked && self.attempts >= ATTEMPTS {
            return shared.refuse(format!("Corosync's CMAP service is unavailable: {why}"));
        }
        // Once the list is known, losing the map costs only news of it.
        let text = format!("No connection to Corosync's CMAP service (will retry): {why}");
        shared.log(Level::Info, text);
        let delay = Duration::from_secs(self.attempts.min(ATTEMPTS).into());
        shared.timers.arm(Timer::Names, now.mono + delay);
    }

    fn track(&mut self, shared: &mut Shared) {
        self.request(shared, Ask::Track, cmap::TRACK_ADD, cmap::track("nodelist.node."));
    }

    fn walk(&mut self, shared: &mut Shared) {
        self.nodes.clear();
        self.get(shared, Ask::ClusterName, "totem.cluster_name");
    }

    fn get(&mut self, shared: &mut Shared, ask: Ask, key: &str) {
        self.request(shared, ask, cmap::GET, cmap::get(key));
    }

    fn get_of_node(&mut self, shared: &mut Shared, ask: Ask, index: usize, key: &str) {
        self.get(shared, ask, &format!("nodelist.node.{index}.{key}"));
    }

    fn request(&mut self, shared: &mut Shared, ask: Ask, id: i32, body: Vec<u8>) {
        let Some(conn) = self.conn else { return };
        self.asked = Some(ask);
        shared.request(conn, id, body);
    }

    /// The list, when a walk has come to its end.
    pub(crate) fn frame(
        &mut self,
        now: Now,
        frame: &Frame,
        shared: &mut Shared,
    ) -> Result<Option<NodeList>, Malformed> {
        if frame.channel == Channel::Event {
            if frame.id == cmap::CHANGED {
                shared.timers.arm(Timer::Names, now.mono + QUIET);
            }
            return Ok(None);
        }
        let Some(asked) = self.asked.take() else { return Ok(None) };
        let found = frame.error == Status::Ok.code();
        if frame.error == Status::TryAgain.code() {
            // The map is busy with a reload; all is asked anew.
            shared.timers.arm(Timer::Names, now.mono + QUIET);
            return Ok(None);
        }
        match asked {
            Ask::Admit => {
                if !found {
                    let text = format!(
                        "Could not authorize the cluster's group (haclient) with Corosync: error \
                         {}. Daemons that do not run as root may be unable to connect",
                        frame.error
                    );
                    shared.log(Level::Error, text);
                }
                self.get(shared, Ask::Debug, "logging.debug");
                Ok(None)
            }
            Ask::Permit => Ok(None),
            Ask::Track => {
                self.walk(shared);
                Ok(None)
            }
            _ => {
                let value = if found { cmap::value(&frame.body)? } else { Value::Other };
                Ok(self.answered(asked, value, shared))
            }
        }
    }

    fn answered(&mut self, asked: Ask, value: Value, shared: &mut Shared) -> Option<NodeList> {
        let index = self.nodes.len();
        match (asked, value) {
            (Ask::Debug, value) => {
                self.debug = text(value);
                self.track(shared);
            }
            (Ask::ClusterName, value) => {
                self.cluster_name = text(value);
                self.get_of_node(shared, Ask::Number, 0, "nodeid");
            }
            (Ask::Number, Value::Number(number)) if index < NODES_MAX => {
                self.name = None;
                self.nodes.push((Node(number), None));
                self.get_of_node(shared, Ask::Name, index, "name");
            }
            (Ask::Number, _) => return Some(self.walk_ends()),
            (Ask::Name, value) => {
                self.name = text(value);
                self.get_of_node(shared, Ask::Address, index - 1, "ring0_addr");
            }
            (Ask::Address, value) => {
                let name = name_from_nodelist(self.name.as_deref(), text(value).as_deref());
                if let Some((_, last)) = self.nodes.last_mut() {
                    *last = name;
                }
                self.get_of_node(shared, Ask::Number, index, "nodeid");
            }
            (Ask::Admit | Ask::Track | Ask::Permit, _) => {}
        }
        None
    }

    fn walk_ends(&mut self) -> NodeList {
        self.walked = true;
        let mut nodes = std::mem::take(&mut self.nodes);
        nodes.retain(|(node, _)| node.0 > 0);
        nodes
    }
}

fn text(value: Value) -> Option<String> {
    match value {
        Value::Text(text) => Some(text),
        Value::Number(_) | Value::Other => None,
    }
}
