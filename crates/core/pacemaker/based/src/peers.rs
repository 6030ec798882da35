//! The connection to the cluster, and the messages to and from the other CIB managers.

use cib::{CallOptions, Operation};
use cib_store::BaseText;
use messaging::cluster::{DaemonType, Destination, ReceivedMessage};
use messaging::cpg::{self, Cluster, Event, Routed, SendError};
use pcmk_types::codes::LegacyCode;
use sansio::edge::{Input, Level};
use sansio::{Mono, Now};

use crate::outbox::Outbox;
use crate::rc;
use crate::reply::Reply;
use crate::request::Request;

pub(crate) struct Peers {
    /// `None` in stand-alone mode.
    cluster: Option<Cluster>,
    /// The local node's name. It is empty until the daemon has joined its process group.
    local_name: String,
    /// The messages for peers, which tests without a cluster examine.
    #[cfg(test)]
    sent: Vec<(Destination, String)>,
}

/// A valid message from the process group. The sender may be this node.
pub(crate) struct PeerMessage {
    pub(crate) request: Request,
    pub(crate) operation: Operation,
    pub(crate) sender: String,
}

impl Peers {
    pub(crate) fn new(config: Option<cpg::Config>) -> Self {
        Self {
            cluster: config.map(Cluster::new),
            local_name: String::new(),
            #[cfg(test)]
            sent: Vec::new(),
        }
    }

    /// Starts to join the process group. A stand-alone daemon only sets its node name to
    /// `localhost`.
    pub(crate) fn connect(&mut self) {
        match &mut self.cluster {
            Some(cluster) => cluster.start(),
            None => self.local_name = "localhost".into(),
        }
    }

    pub(crate) fn on_joined(&mut self, local_name: String) {
        self.local_name = local_name;
    }

    /// Starts to leave the process group. [`Event::Left`] follows, except in stand-alone mode.
    pub(crate) fn leave(&mut self, now: Now) {
        if let Some(cluster) = &mut self.cluster {
            cluster.leave(now);
        }
    }

    pub(crate) fn is_stand_alone(&self) -> bool {
        self.cluster.is_none()
    }

    pub(crate) fn has_joined(&self) -> bool {
        !self.local_name.is_empty()
    }

    pub(crate) fn local_name(&self) -> &str {
        &self.local_name
    }

    /// The number of active CIB managers, including this one.
    pub(crate) fn active_count(&self) -> usize {
        self.cluster.as_ref().map_or(0, |cluster| cluster.peers().active_count())
    }

    /// Consumes an input that belongs to the cluster connection, and returns any other.
    pub(crate) fn take_input(
        &mut self,
        now: Now,
        input: Input<BaseText>,
    ) -> Option<Input<BaseText>> {
        match &mut self.cluster {
            Some(cluster) => cluster.handle_input(now, input),
            None => Some(input),
        }
    }

    /// Passes the connection's outputs on to the driver, up to its next event.
    pub(crate) fn poll_event(&mut self, out: &mut Outbox) -> Option<Event> {
        loop {
            match self.cluster.as_mut()?.poll_output()?.route() {
                Routed::Output(output) => out.push(output),
                Routed::Event(event) => return Some(event),
            }
        }
    }

    pub(crate) fn poll_timeout(&self) -> Option<Mono> {
        self.cluster.as_ref()?.poll_timeout()
    }

    /// Handles a timer of the cluster connection, and returns its name if one was due.
    pub(crate) fn handle_timeout(&mut self, now: Now) -> Option<&'static str> {
        let cluster = self.cluster.as_mut()?;
        cluster.handle_timeout(now);
        cluster.last_timer()
    }

    /// [BASED-15] Decodes a cluster message, or logs why it is dropped.
    pub(crate) fn decode(
        &self,
        message: &ReceivedMessage,
        out: &mut Outbox,
    ) -> Option<PeerMessage> {
        let Some(sender) = self.sender_name(message) else {
            let node = message.node.0;
            let text = format!("Dropping message from node {node}: its name is unknown");
            out.log(Level::Warning, text);
            return None;
        };
        let mut request = match Request::parse(&message.text) {
            Ok(request) => request,
            Err(error) => {
                let text = format!("Dropping message with invalid XML from {sender}: {error}");
                out.log(Level::Error, text);
                return None;
            }
        };
        request.set("src", &sender);
        if request.attr("cib_clientname").is_none() {
            request.set("cib_clientname", &sender);
        }
        let Some(operation) = request.operation() else {
            let name = request.operation_name();
            let text = format!("Ignoring message from {sender}: operation '{name}' is not valid");
            out.log(Level::Error, text);
            return None;
        };
        // A part of a transaction is valid only inside its commit request.
        let is_transaction_part = request.has(CallOptions::TRANSACTION);
        (!is_transaction_part).then_some(PeerMessage { request, operation, sender })
    }

    /// [BASED-10] Sends a client's request to all nodes, or to the one that it names.
    pub(crate) fn forward(
        &mut self,
        now: Now,
        request: &Request,
        out: &mut Outbox,
    ) -> Result<(), LegacyCode> {
        let to = self.destination(request.host()).ok_or(rc::NODE_UNKNOWN)?;
        let text = format!(
            "Forwarding {} operation for section {} to {} (origin=local/{}/{})",
            request.operation_name(),
            request.attr("cib_section").unwrap_or("all"),
            request.host().unwrap_or("all"),
            request.attr("cib_clientname").unwrap_or("unspecified"),
            request.attr("cib_callid").unwrap_or("unspecified"),
        );
        out.log(Level::Info, text);
        let mut delegated = request.clone();
        delegated.set("cib_delegated_from", &self.local_name);
        self.send(now, to, &delegated.to_text(), out).map_err(|error| match error {
            SendError::Full => rc::EAGAIN,
            SendError::Disconnected => rc::ENOTCONN,
            SendError::Message(_) => rc::EMSGSIZE,
        })
    }

    /// Replies to the sender of a message.
    pub(crate) fn reply(&mut self, now: Now, to: &PeerMessage, reply: &Reply, out: &mut Outbox) {
        let Ok(mut message) = Request::parse(reply.to_message(&to.request).as_bytes()) else {
            return;
        };
        message.set("cib_isreplyto", &to.sender);
        self.send_to(now, &to.sender, &message.to_text(), out);
    }

    /// Sends a message to one node, unless that node has left.
    pub(crate) fn send_to(&mut self, now: Now, host: &str, text: &str, out: &mut Outbox) {
        if let Some(to) = self.destination(Some(host)) {
            // A failure has been logged, and the requester retries if it needs the message.
            let _ = self.send(now, to, text, out);
        }
    }

    /// Sends a message, and logs a failure.
    pub(crate) fn send(
        &mut self,
        now: Now,
        to: Destination,
        text: &str,
        out: &mut Outbox,
    ) -> Result<(), SendError> {
        #[cfg(test)]
        self.sent.push((to.clone(), text.to_owned()));
        let Some(cluster) = &mut self.cluster else { return Err(SendError::Disconnected) };
        cluster.send(now, to, DaemonType::CIB, text.as_bytes()).map(|_| ()).inspect_err(|error| {
            out.log(error.level(), format!("Could not send a message to the cluster: {error}"));
        })
    }

    /// The address of the named node, or of all nodes if no name is given. Returns `None` if no
    /// active node has that name.
    pub(crate) fn destination(&self, host: Option<&str>) -> Option<Destination> {
        let Some(host) = host else { return Some(Destination::All) };
        #[cfg(test)]
        if self.cluster.is_none() {
            return Some(Destination::Node { node: 0, name: Some(host.into()) });
        }
        let peers = self.cluster.as_ref()?.peers();
        let is_host = |name: &str| name.eq_ignore_ascii_case(host);
        let (_, peer) = peers
            .iter()
            .find(|(_, peer)| peer.is_active() && peer.name.as_deref().is_some_and(is_host))?;
        let node = peer.node.map_or(0, |node| node.0);
        Some(Destination::Node { node, name: peer.name.clone() })
    }

    fn sender_name(&self, message: &ReceivedMessage) -> Option<String> {
        let nodelist_name = self.cluster.as_ref().and_then(|c| c.peers().listed_name(message.node));
        message.name.clone().or_else(|| nodelist_name.map(str::to_string))
    }

    #[cfg(test)]
    pub(crate) fn take_sent(&mut self) -> Vec<(Destination, String)> {
        std::mem::take(&mut self.sent)
    }
}
