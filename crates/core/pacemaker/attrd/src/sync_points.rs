//! Clients that wait until their request has been carried out: on this node, or on
//! all whose attribute managers say so.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use messaging::ipc::Text;
use pcmk_types::codes::ExitCode;
use sansio::edge::{Conn, Level};
use sansio::{Mono, Now};

use crate::Attrs;
use crate::message::CONFIRMS;

/// Who has not confirmed until then does not count as having done it.
const PATIENCE: Duration = Duration::from_secs(15);

/// What a client waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Point {
    /// This node has done it.
    Local,
    /// All have.
    Cluster,
}

impl Point {
    pub(crate) fn named(name: &str) -> Option<Self> {
        match name {
            "local" => Some(Self::Local),
            "cluster" => Some(Self::Cluster),
            _ => None,
        }
    }

    fn name(self) -> &'static str {
        match self {
            Self::Local => "local",
            Self::Cluster => "cluster",
        }
    }
}

#[derive(Clone, Debug)]
struct Wait {
    conn: Conn,
    request: Text,
    point: Point,
    /// This node has yet to do it.
    here: bool,
    /// Names in lower case of the peers that have.
    peers: BTreeSet<String>,
    until: Mono,
}

/// All that wait, by the number that stands in the message (`call-id`).
#[derive(Clone, Debug, Default)]
pub(crate) struct Waits {
    last: i32,
    waiting: BTreeMap<i32, Wait>,
}

impl Waits {
    pub(crate) fn next(&self) -> Option<Mono> {
        self.waiting.values().map(|wait| wait.until).min()
    }

    pub(crate) fn forget(&mut self, conn: Conn) {
        self.waiting.retain(|_, wait| wait.conn != conn);
    }
}

impl Attrs {
    /// A client waits from now on; the number of its request.
    pub(crate) fn wait(&mut self, now: Now, conn: Conn, request: &Text, point: Point) -> i32 {
        let own = self.own_name().to_ascii_lowercase();
        let peers = match point {
            Point::Local => BTreeSet::new(),
            Point::Cluster => {
                let able = self
                    .protocols()
                    .filter(|(name, protocol)| *protocol >= CONFIRMS && *name != own);
                able.map(|(name, _)| name.to_owned()).collect()
            }
        };
        self.waits.last = self.waits.last.checked_add(1).unwrap_or(1);
        let until = now.mono + PATIENCE;
        let wait = Wait { conn, request: request.clone(), point, here: true, peers, until };
        self.waits.waiting.insert(self.waits.last, wait);
        self.waits.last
    }

    /// This node has done it.
    pub(crate) fn performed(&mut self, call: i32) {
        if let Some(wait) = self.waits.waiting.get_mut(&call) {
            wait.here = false;
        }
        self.tell_if_done(call);
    }

    /// A peer has.
    pub(crate) fn confirmed(&mut self, call: i32, from: &str) {
        if let Some(wait) = self.waits.waiting.get_mut(&call) {
            wait.peers.remove(&from.to_ascii_lowercase());
        }
        self.tell_if_done(call);
    }

    /// A peer never will.
    pub(crate) fn not_expected(&mut self, name: &str) {
        for call in self.waits.waiting.keys().copied().collect::<Vec<_>>() {
            self.confirmed(call, name);
        }
    }

    fn tell_if_done(&mut self, call: i32) {
        let Some(wait) = self.waits.waiting.get(&call) else { return };
        if !wait.here && wait.peers.is_empty() {
            let (client, point) = (self.client_label(wait.conn), wait.point.name());
            let text = format!("Alerting client {client} for reached {point} sync point");
            self.log(Level::Notice, text);
            self.wait_ends(call, ExitCode::INDETERMINATE);
        }
    }

    pub(crate) fn wait_ends(&mut self, call: i32, status: ExitCode) {
        if let Some(wait) = self.waits.waiting.remove(&call) {
            self.acknowledge(wait.conn, &wait.request, status);
        }
    }

    /// Who has waited too long is told so.
    pub(crate) fn waits_end(&mut self, now: Now) {
        let late = self.waits.waiting.iter().filter(|(_, wait)| wait.until <= now.mono);
        for call in late.map(|(call, _)| *call).collect::<Vec<_>>() {
            self.wait_ends(call, ExitCode::TIMEOUT);
        }
    }
}
