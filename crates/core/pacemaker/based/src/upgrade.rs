//! Schema upgrades [BASED-12], and requests for schema files.

use std::collections::VecDeque;
use std::time::Duration;

use cib::{Cib, Operation};
use ha_xml::{Document, Element, Form};
use messaging::cluster::Destination;
use pcmk_types::codes::LegacyCode;
use sansio::edge::Level;
use sansio::{Mono, Now};
use schema::Version;

use crate::clients::Clients;
use crate::local_cib::LocalCib;
use crate::outbox::Outbox;
use crate::peers::Peers;
use crate::rc;
use crate::reply::{Reply, Timing};
use crate::request::Request;

/// How long a client waits for the primary's decision.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);
const MAX_PENDING: usize = 1024;

/// The upgrades that this node has forwarded for its clients. No node answers such a request if the
/// partition has no primary when it is delivered, or if the primary is lost before it decides.
#[derive(Debug, Default)]
pub(crate) struct PendingUpgrades {
    /// The deadline of each request and the reply to send then, oldest first.
    timeouts: VecDeque<(Mono, Request)>,
}

impl PendingUpgrades {
    /// Starts the timeout of a request that is about to be forwarded.
    pub(crate) fn start(
        &mut self,
        now: Now,
        request: &Request,
        out: &mut Outbox,
    ) -> Result<(), LegacyCode> {
        if self.timeouts.len() >= MAX_PENDING {
            let text = format!("Rejecting upgrade request: {MAX_PENDING} are already pending");
            out.log(Level::Warning, text);
            return Err(rc::EAGAIN);
        }
        let reply = Reply::new(rc::ETIME).to_message(request);
        let reply = Request::parse(reply.as_bytes()).map_err(|_| rc::EMSGSIZE)?;
        self.timeouts.push_back((now.mono + TIMEOUT, reply));
        Ok(())
    }

    /// Ends the call that `message` belongs to. Returns whether its client still needs a reply.
    pub(crate) fn finish(&mut self, message: &Request) -> bool {
        let index = self.timeouts.iter().position(|(_, reply)| {
            ["cib_clientid", "cib_callid"].into_iter().all(|id| reply.attr(id) == message.attr(id))
        });
        index.and_then(|index| self.timeouts.remove(index)).is_some()
    }

    pub(crate) fn next_deadline(&self) -> Option<Mono> {
        self.timeouts.front().map(|(deadline, _)| *deadline)
    }

    /// Fails the oldest request.
    pub(crate) fn on_timeout(&mut self, clients: &mut Clients, out: &mut Outbox) {
        if let Some((_, reply)) = self.timeouts.pop_front() {
            out.log(Level::Warning, "Upgrade request timed out: no DC has answered it");
            clients.relay_reply(&reply, out);
        }
    }
}

/// Handles an upgrade request without a target schema on the primary. Determines the target and
/// asks all nodes to upgrade to it, or notifies the client's node that the upgrade is rejected.
pub(crate) fn coordinate(
    now: Now,
    request: &Request,
    cib: &LocalCib,
    peers: &mut Peers,
    out: &mut Outbox,
) -> Reply {
    let host = request.origin().unwrap_or_default();
    let message = Element::new("cib_process_upgrade_server")
        .with("t", "cib")
        .with("cib_op", "cib_upgrade")
        .with("cib_delegated_from", host)
        .with_opt("cib_clientid", request.attr("cib_clientid"))
        .with_opt("cib_callopt", request.attr("cib_callopt"))
        .with_opt("cib_callid", request.attr("cib_callid"));
    match target_schema(now, request, cib) {
        Ok(schema) => {
            out.log(Level::Notice, format!("Upgrade request from {host} verified"));
            let message = message.with("cib_schema_max", schema.as_str());
            match peers.send(now, Destination::All, &message.to_message(), out) {
                // The client's node replies when it executes the message.
                Ok(()) => Reply::ok().with_timing(Timing::Deferred),
                Err(_) => Reply::new(rc::ENOTCONN),
            }
        }
        Err(code) => {
            out.log(Level::Info, format!("Rejecting upgrade request from {host}: {}", code.text()));
            if !host.eq_ignore_ascii_case(peers.local_name()) {
                let message = message
                    .with("cib_isreplyto", host)
                    .with("cib_upgrade_rc", code.0.to_string().as_str());
                peers.send_to(now, host, &message.to_message(), out);
            }
            Reply::new(code)
        }
    }
}

/// Finds the schema that an upgrade results in, by upgrading a copy of the CIB.
fn target_schema(now: Now, request: &Request, cib: &LocalCib) -> Result<String, LegacyCode> {
    fn schema_of(cib: &Cib) -> Option<&str> {
        cib.document().root().attr("validate-with")
    }
    let mut copy = cib.get().clone();
    let outcome = cib.simulate(&mut copy, now, request, Operation::Upgrade, None);
    if !outcome.is_ok() {
        return Err(outcome.code);
    }
    let target = schema_of(&copy).filter(|target| Some(*target) != schema_of(cib.get()));
    target.map(str::to_string).ok_or(rc::SCHEMA_UNCHANGED)
}

/// Replies to `cib_schemas` with the files of the schemas that are newer than the requester's.
pub(crate) fn schemas_reply(request: &Request, newest: Version, out: &mut Outbox) -> Reply {
    let Some(version) = request.data().and_then(|data| data.attr("version")) else {
        out.log(Level::Warning, "Rejecting schema request without a version");
        return Reply::new(rc::EPROTO);
    };
    let version = Version::from_name(version.trim_end_matches(".rng"));
    match version.and_then(|version| schema_files(version, newest)) {
        Some(files) => Reply::ok().with_text(files),
        None => Reply::new(rc::EPROTO),
    }
}

/// A `<schemas>` element with the RELAX NG file of each version above `after`, up to `newest`.
/// Returns `None` if they do not fit in an XML document.
fn schema_files(after: Version, newest: Version) -> Option<String> {
    let mut doc = Document::new("schemas").ok()?;
    let root = doc.root().id();
    let newer = schema::VERSIONS.into_iter().filter(|v| *v > after && *v <= newest);
    for version in newer {
        let element = doc.add_element(root, "schema").ok()?;
        doc.set_attr(element, "version", &version.name()).ok()?;
        let file = doc.add_element(element, "file").ok()?;
        doc.set_attr(file, "path", &format!("{}.rng", version.name())).ok()?;
        let text = schema::rng(version);
        doc.insert_content(file, None, ha_xml::Kind::CData, &text).ok()?;
    }
    Some(doc.to_text(Form::UNFORMATTED.with_text()))
}
