//! Schema upgrades [BASED-12], and requests for schema files.

use cib::{Cib, Operation};
use ha_xml::{Document, Element, Form};
use messaging::cluster::Destination;
use pcmk_types::codes::LegacyCode;
use sansio::Now;
use sansio::edge::Level;
use schema::Version;

use crate::local_cib::LocalCib;
use crate::outbox::Outbox;
use crate::peers::Peers;
use crate::rc;
use crate::reply::{Reply, Timing};
use crate::request::Request;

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
