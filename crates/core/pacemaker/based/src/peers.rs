//! Peers: requests that go out to them, and what comes from them.

use cib::{CallOptions, Operation};
use messaging::cluster::{Destination, Kind, Received};
use messaging::cpg::SendError;
use pcmk_types::FeatureSet;
use sansio::edge::{Conn, Level};
use sansio::{Now, mutant};

use crate::daemon::Timer;
use crate::daemon::execute::{Done, reply};
use crate::reply::wrapped;
use crate::request::Request;
use crate::route::{Peer, peer};
use crate::sync::digest::Pong;
use crate::{Based, rc};
use ha_xml::Element;

/// What an answer with a whole CIB keeps of the request for it.
const KEPT: [&str; 17] = [
    "t",
    "cib_clientid",
    "cib_callopt",
    "cib_callid",
    "cib_op",
    "cib_isreplyto",
    "cib_section",
    "cib_host",
    "cib_rc",
    "cib_delegated_from",
    "cib_object",
    "cib_object_type",
    "cib_update",
    "cib_clientname",
    "cib_user",
    "cib_notify_type",
    "cib_notify_activate",
];

impl Based {
    /// Sends a message to the CIB managers of the cluster.
    pub(crate) fn send(&mut self, now: Now, to: Destination, text: &[u8]) -> Result<(), SendError> {
        #[cfg(test)]
        self.sent.push((to.clone(), String::from_utf8_lossy(text).into_owned()));
        let Some(cluster) = &mut self.cluster else { return Err(SendError::Over) };
        let sent = cluster.send(now, to, Kind::CIB, text).map(|_| ());
        if let Err(why) = &sent {
            self.log(why.level(), format!("Could not send a message to the cluster: {why}"));
        }
        sent
    }

    /// The node of a name, if it is in the cluster.
    fn node(&self, name: &str) -> Option<Destination> {
        #[cfg(test)]
        if self.cluster.is_none() {
            return Some(Destination::Node { node: 0, name: Some(name.into()) });
        }
        let peers = self.cluster.as_ref()?.peers();
        let is = |own: &str| own.eq_ignore_ascii_case(name);
        let (_, peer) = peers
            .iter()
            .find(|(_, peer)| peer.is_active() && peer.name.as_deref().is_some_and(is))?;
        let node = peer.node.map_or(0, |node| node.0);
        Some(Destination::Node { node, name: peer.name.clone() })
    }

    /// Hands a client's request to all nodes, or to the one that it is for.
    pub(crate) fn forward(&mut self, now: Now, conn: Conn, request: &Request) {
        let to = match request.host() {
            None => Destination::All,
            Some(host) => match self.node(host) {
                Some(to) => to,
                None => return self.refuse(conn, request, rc::NODE_UNKNOWN),
            },
        };
        let text = format!(
            "Forwarding {} operation for section {} to {} (origin=local/{}/{})",
            request.name(),
            request.attr("cib_section").unwrap_or("all"),
            request.host().unwrap_or("all"),
            request.attr("cib_clientname").unwrap_or("unspecified"),
            request.attr("cib_callid").unwrap_or("unspecified"),
        );
        self.log(Level::Info, text);
        let mut delegated = request.clone();
        delegated.set("cib_delegated_from", &self.own.clone());
        let code = match self.send(now, to, delegated.to_text().as_bytes()) {
            Ok(()) => return,
            Err(SendError::Full) => rc::EAGAIN,
            Err(SendError::Over) => rc::ENOTCONN,
            Err(SendError::Message(_)) => rc::EMSGSIZE,
        };
        self.refuse(conn, request, code);
    }

    /// A message of the cluster, also of our own.
    pub(crate) fn message(&mut self, now: Now, message: &Received) {
        let Some(from) = self.name_of(message) else {
            let text =
                format!("Dropping message from node {}: its name is unknown", message.node.0);
            return self.log(Level::Warning, text);
        };
        let mut request = match Request::parse(&message.text) {
            Ok(request) => request,
            Err(why) => {
                let text = format!("Dropping message with invalid XML from {from}: {why}");
                return self.log(Level::Error, text);
            }
        };
        request.set("src", &from);
        if request.attr("cib_clientname").is_none() {
            request.set("cib_clientname", &from);
        }
        let Some(operation) = request.operation() else {
            let text = format!(
                "Ignoring message from {from}: operation '{}' is not valid",
                request.name()
            );
            return self.log(Level::Error, text);
        };
        // A part of a transaction never travels alone.
        if request.options().has(CallOptions::TRANSACTION) {
            return;
        }
        self.routed(now, request, operation, &from);
    }

    fn name_of(&self, message: &Received) -> Option<String> {
        let listed = self.cluster.as_ref().and_then(|c| c.peers().listed_name(message.node));
        message.name.clone().or_else(|| listed.map(str::to_string))
    }

    fn routed(&mut self, now: Now, mut request: Request, operation: Operation, from: &str) {
        match peer(operation, &request, &self.own, self.primary) {
            Peer::Ignore => {}
            Peer::Pong => self.pong(now, &request),
            Peer::Forward => self.hand_on(&request),
            Peer::Legacy => {
                let text =
                    format!("Detected legacy {} global update from {from}", operation.name());
                self.log(Level::Warning, text);
                self.ask_for_all(now);
            }
            Peer::UpgradeRefused => {
                let code = request.attr("cib_upgrade_rc").unwrap_or("-22").to_string();
                request.set("cib_rc", &code);
                self.hand_on(&request);
            }
            Peer::Perform { reply, notify } => {
                let done = self.perform(now, &request, operation);
                if reply && !request.options().has(CallOptions::DISCARD_REPLY) {
                    self.reply_to_peer(now, &request, &done, from);
                }
                if let Some(conn) = self.asker_of(&request).filter(|_| notify && !done.later) {
                    self.answer_when_safe(now, conn, &request, done);
                }
            }
        }
    }

    fn reply_to_peer(&mut self, now: Now, request: &Request, done: &Done, to: &str) {
        let Ok(mut answer) = Request::parse(reply(request, done).as_bytes()) else { return };
        answer.set("cib_isreplyto", to);
        self.send_to(now, to, answer.to_text().as_bytes());
    }

    /// Sends a message to a node by its name; to one that has gone, nothing.
    pub(crate) fn send_to(&mut self, now: Now, host: &str, text: &[u8]) {
        if let Some(node) = self.node(host) {
            // What is not sent has been logged; who waits for it asks again.
            let _ = self.send(now, node, text);
        }
    }

    /// An answer for a client of ours, as it came.
    fn hand_on(&mut self, request: &Request) {
        let options = request.options();
        let Some(conn) = self.asker_of(request) else { return };
        if options.has(CallOptions::DISCARD_REPLY) {
            return;
        }
        let asker = self.asker(conn, request);
        if options.has(CallOptions::SYNC_CALL) && asker.request.is_none() {
            // He has his answer, or waits no more: where two nodes take themselves for
            // the primary for a while, both answer.
            return;
        }
        if self.tell(asker, &request.to_text()).is_err() {
            let _ = self.tell(asker, &reply(request, &Done::code(rc::EMSGSIZE)));
        }
    }

    /// Asks all for their digests, if we are the one to ask.
    pub(crate) fn compare_digests(&mut self, now: Now) {
        if !self.primary || self.cluster.is_none() {
            return;
        }
        let number = self.ping.begin();
        let ping = Element::new("ping")
            .with("t", "cib")
            .with("cib_op", "ping")
            .with("cib_ping_id", number.to_string().as_str())
            .with("crm_feature_set", self.level().to_string().as_str());
        if self.send(now, Destination::All, ping.to_message().as_bytes()).is_err() {
            self.timers.arm(Timer::Digest, now.mono + crate::daemon::QUIET);
        }
    }

    /// [BASED-2] A peer with another CIB gets ours, if nothing has changed since
    /// we asked. One with a newer CIB would refuse it: his is asked for.
    fn pong(&mut self, now: Now, request: &Request) {
        let (level, late) = (self.level(), mutant::active("BASED-2/weaken"));
        let pong = self.ping.answered(request.root(), &self.cib, level, late);
        let Pong::Differs { text, is_newer, feature_set } = pong else { return };
        self.log(Level::Notice, text);
        if mutant::active("BASED-2/remove") {
            return;
        }
        match request.attr("src") {
            Some(host) if is_newer => self.request_cib(now, host, feature_set),
            host => drop(self.send_all(now, request, host)),
        }
    }

    /// Answers a ping.
    pub(crate) fn digest_for(&mut self, request: &Request) -> Done {
        let level = self.level();
        let digest = self.cib.digest(level);
        let root = self.cib.document().root();
        let shallow = Element::new(root.name().to_owned()).with_attrs_of(root);
        let answer = Element::new("ping_response")
            .with("crm_feature_set", level.to_string().as_str())
            .with("digest", digest.as_str())
            .with_opt("cib_ping_id", request.attr("cib_ping_id"));
        let answer = answer
            .to_message_around(&format!("<cib_calldata>{}</cib_calldata>", shallow.to_message()));
        let text = format!(
            "Reporting our current digest to {}: {digest} for {}",
            request.attr("src").unwrap_or("?"),
            self.cib.version(),
        );
        self.log(Level::Info, text);
        Done::with_text(answer)
    }

    /// Sends the whole CIB, to one node or to all; returns `cib_rc`.
    pub(crate) fn send_all(&mut self, now: Now, request: &Request, host: Option<&str>) -> i32 {
        let to = match host {
            None => Destination::All,
            Some(host) => match self.node(host) {
                Some(to) => to,
                None => return rc::ENOTCONN,
            },
        };
        let asker = request.attr("src");
        let mut replace = Element::new("copy");
        for name in KEPT {
            let value = match name {
                "cib_op" => Some("cib_replace"),
                "cib_isreplyto" => asker.or(request.attr(name)),
                "cib_host" if host.is_none() => None,
                _ => request.attr(name),
            };
            replace = replace.with_opt(name, value);
        }
        let level = self.level();
        let digest = self.cib.digest(level);
        let replace = replace
            .with_opt("original_cib_op", request.attr("cib_op"))
            .with("cib_update", "true")
            .with("crm_feature_set", level.to_string().as_str())
            .with("digest", digest.as_str());
        let text = replace.to_message_around(&wrapped("cib_calldata", self.cib.document().root()));
        let whom = host.unwrap_or("all peers");
        self.log(Level::Debug, format!("Syncing CIB to {whom}"));
        match self.send(now, to, text.as_bytes()) {
            Ok(()) => 0,
            Err(_) => rc::ENOTCONN,
        }
    }

    /// Requests the whole CIB of one node, which reports this feature set.
    fn request_cib(&mut self, now: Now, host: &str, feature_set: FeatureSet) {
        self.log(
            Level::Notice,
            format!("Requesting the CIB from {host}, which has a newer version"),
        );
        let own = self.own.clone();
        let ask = Element::new("sync-me").with("t", "cib");
        let ask = if feature_set.lacks_sync_one() {
            // The peer sends its CIB to all nodes, as it does in a join.
            let options = CallOptions::DISCARD_REPLY.0.to_string();
            ask.with("cib_op", "cib_sync").with("cib_host", host).with("cib_callopt", &*options)
        } else {
            // The answer would keep a `cib_host`, so only the message's address names the peer.
            ask.with("cib_op", "cib_sync_one")
        };
        let ask = ask.with("cib_delegated_from", own.as_str());
        self.send_to(now, host, ask.to_message().as_bytes());
    }

    /// Asks for the whole CIB of others; patches are of no use until it is there.
    pub(crate) fn ask_for_all(&mut self, now: Now) {
        self.log(Level::Info, "Requesting re-sync from all peers".into());
        self.resync = 1;
        let own = self.own.clone();
        let ask = Element::new("sync-me")
            .with("t", "cib")
            .with("cib_op", "cib_sync_one")
            .with("cib_delegated_from", own.as_str());
        // What is not sent has been logged; the next patch that fails asks again.
        let _ = self.send(now, Destination::All, ask.to_message().as_bytes());
    }
}
