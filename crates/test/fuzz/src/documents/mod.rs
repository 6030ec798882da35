//! Targets for XML, the CIB and the messages that carry them.

mod cib_manager;

use cib::{Call, Cib, Operation};
use cib_store::journal;
use ha_xml::patchset::ApplyChecks;
use ha_xml::xpath::{Evaluation, XPath};
use ha_xml::{Document, Form, Kind, NodeRef, ParseOptions};
use messaging::cluster::{LocalAddress, TEXT_MAX};
use messaging::ipc::Codec;
use pcmk_types::remote_frame::{Decoder, FrameError, MAX_BYTES, Message};
use sansio::cluster::Node;
use sansio::edge::{Channel, Frame};

targets! {
    "xml" => xml,
    "xml_file" => xml_file,
    "xpath" => xpath,
    "patchset" => patchset,
    "cib_request" => cib_request,
    "cib_manager" => cib_manager::run,
    "cib_journal" => cib_journal,
    "cluster_message" => cluster_message,
    "crm_ipc" => crm_ipc,
    "remote_frame" => remote_frame,
}

/// A document that is accepted must survive a round trip.
fn xml(bytes: &[u8]) -> bool {
    let mut is_accepted = false;
    for options in [ParseOptions::default(), ParseOptions::keeping_text()] {
        let Ok(doc) = Document::parse_with(bytes, options) else { continue };
        let text = doc.to_text(Form::UNFORMATTED.with_text());
        let again = Document::parse_with(text.as_bytes(), options).expect("well-formed output");
        // As with libxml2, CDATA sections that dropped text had separated merge in the second read.
        let is_cdata = |node: NodeRef<'_>| node.kind() == Kind::CData;
        let mut nodes = doc.root().descendants();
        if nodes.any(|node| is_cdata(node) && node.next_sibling().is_some_and(is_cdata)) {
            assert_eq!(again.root().text(), doc.root().text());
        } else {
            assert_eq!(again.to_text(Form::UNFORMATTED.with_text()), text);
        }
        is_accepted = true;
    }
    is_accepted
}

/// Anything that the tolerant reader accepts must be written as well-formed XML.
fn xml_file(bytes: &[u8]) -> bool {
    // The limit keeps highly compressed input fast.
    let options = ParseOptions { max_bytes: 1 << 20, ..ParseOptions::default() };
    let argument = str::from_utf8(bytes).ok().map(|it| ha_xml::file::read_argument(it, options));
    let file = ha_xml::file::read(bytes, options);
    let is_accepted = file.is_ok();
    for parsed in argument.into_iter().chain([file]).flatten() {
        let text = parsed.document.to_text(Form::UNFORMATTED);
        Document::parse(text.as_bytes()).expect("the strict parser accepts what was read");
    }
    is_accepted
}

/// Evaluates an expression on a small document with a low step limit.
fn xpath(bytes: &[u8]) -> bool {
    let Ok(Ok(xpath)) = str::from_utf8(bytes).map(XPath::parse) else { return false };
    let doc = b"<cib a='1'><b id='x'><!--c--><c/></b><b id='y' n='2'>t</b></cib>";
    let mut doc = Document::parse(doc).expect("well-formed");
    let _ = Evaluation::new(&doc, 20_000).value(&xpath);
    doc.index_ids(1);
    Evaluation::new(&doc, 20_000).value(&xpath).is_ok()
}

/// The first line is a document, and the rest is a patchset. A failure must leave the document
/// unchanged.
fn patchset(bytes: &[u8]) -> bool {
    let Some((first, patch)) = line_and_document(bytes) else { return false };
    let Ok(mut doc) = Document::parse(first) else { return false };
    let (before, count) = (doc.to_text(Form::UNFORMATTED), doc.count());
    let is_applied =
        ha_xml::patchset::apply(&mut doc, patch.root(), ApplyChecks::default()).is_ok();
    if !is_applied {
        assert_eq!(doc.to_text(Form::UNFORMATTED), before);
    }
    assert!(doc.count() <= count + patch.count());
    is_applied
}

/// The first line is a CIB, and the rest is a request. A failure must leave the CIB unchanged.
fn cib_request(bytes: &[u8]) -> bool {
    let Some((first, request)) = line_and_document(bytes) else { return false };
    let Ok(mut cib) = Cib::parse(first) else { return false };
    cib.index_ids(1);
    let mut has_succeeded = false;
    for user in [None, Some("alice")] {
        let defaults = Call { user, stamp: "now", ..Call::new(Operation::Query) };
        let Some(call) = Call::from_request(request.root(), &defaults) else { return false };
        let before = cib.document().to_text(Form::UNFORMATTED);
        if cib.perform(&call).is_ok() {
            has_succeeded = true;
        } else {
            assert_eq!(cib.document().to_text(Form::UNFORMATTED), before);
        }
    }
    has_succeeded
}

fn line_and_document(bytes: &[u8]) -> Option<(&[u8], Document)> {
    let (line, rest) = bytes.split_at(bytes.iter().position(|byte| *byte == b'\n')?);
    Some((line, Document::parse(rest).ok()?))
}

/// Decodes a CIB journal or its base entry. The complete records must encode to the same bytes.
fn cib_journal(bytes: &[u8]) -> bool {
    if let Ok((id, bases)) = journal::decode_base_entry(bytes) {
        assert_eq!(journal::encode_base_entry(id, &bases), bytes);
    }
    let Ok(journal) = journal::decode(bytes) else { return false };
    let (mut again, mut last) = journal::encode_header(&journal.header);
    assert_eq!(again.len(), journal::HEADER_BYTES);
    for record in &journal.records {
        let body = journal::encode_body(record);
        last = journal::encode_record(&mut again, journal.header.id, last, &body);
    }
    assert!(bytes.starts_with(&again));
    true
}

/// Decodes a message between Pacemaker's daemons, sent by node 2 to node 1.
fn cluster_message(bytes: &[u8]) -> bool {
    let local = LocalAddress { node: Node(1), name: "n1" };
    let decoded = messaging::cluster::Message::decode(bytes, Node(2), 7, local);
    let Ok(Some(read)) = decoded else { return false };
    assert_eq!(read.node, Node(2));
    assert!(read.text.len() < TEXT_MAX && !read.text.contains(&0));
    true
}

/// Decodes a local IPC request to a Pacemaker daemon.
fn crm_ipc(bytes: &[u8]) -> bool {
    let frame = Frame { channel: Channel::Request, id: 1, error: 0, body: bytes.to_vec() };
    let Ok(read) = Codec::default().read(&frame) else { return false };
    assert!(!read.text.contains(&0));
    true
}

/// Decodes the stream of a Pacemaker Remote or remote CIB connection. The result must not depend on
/// how the stream is split into reads.
fn remote_frame(bytes: &[u8]) -> bool {
    let whole = decode_stream(bytes, usize::MAX);
    assert_eq!(whole, decode_stream(bytes, 7));
    assert!(whole.iter().flatten().all(|message| !message.text.contains(&0)));
    whole.is_ok_and(|messages| !messages.is_empty())
}

fn decode_stream(bytes: &[u8], read_len: usize) -> Result<Vec<Message>, FrameError> {
    let mut decoder = Decoder::new(MAX_BYTES);
    let mut messages = Vec::new();
    for mut piece in bytes.chunks(read_len) {
        while !piece.is_empty() {
            messages.extend(decoder.decode(&mut piece)?);
        }
    }
    Ok(messages)
}
