//! Builds and parses the messages of a cluster connection.

use ha_xml::{Document, EditError, Form, NodeRef, ParseError, ParseOptions};
use sansio::edge::Frame;

/// The maximum size of a message: the peer's limit of 20 MiB, less an allowance for the header.
pub(crate) const MESSAGE_MAX: usize = (20 << 20) - 1024;

/// Parses a message. Character data is kept, because relayed messages must arrive unchanged.
pub(crate) fn parse(text: &[u8]) -> Result<Document, ParseError> {
    Document::parse_with(text, ParseOptions::keeping_text())
}

/// Serializes an element for sending.
pub(crate) fn bytes(node: NodeRef<'_>) -> Vec<u8> {
    node.to_text(Form::UNFORMATTED.with_text()).into_bytes()
}

/// An element with these attributes.
pub(crate) fn element(name: &str, attrs: &[(&str, &str)]) -> Result<Document, EditError> {
    let mut doc = Document::new(name)?;
    doc.replace_attrs(doc.root().id(), attrs.iter().copied())?;
    Ok(doc)
}

/// Adds a child named `wrapper` that contains a copy of `body`.
pub(crate) fn enclose(
    mut doc: Document,
    wrapper: &str,
    body: NodeRef<'_>,
) -> Result<Document, EditError> {
    let wrapper = doc.add_element(doc.root().id(), wrapper)?;
    doc.insert_copy(wrapper, None, body)?;
    Ok(doc)
}

/// A message of the IPC proxy to the controller.
pub(crate) fn proxy(op: &str, session: &str, more: &[(&str, &str)]) -> Result<Document, EditError> {
    let attrs = [&[("lrmd_ipc_op", op), ("lrmd_ipc_session", session)], more].concat();
    element("lrmd_ipc_proxy", &attrs)
}

/// The frame of the reply to the request with this ID.
pub(crate) fn reply(doc: Document, id: i32) -> Result<Frame, EditError> {
    frame(doc, id, "reply")
}

/// The frame of a notification.
pub(crate) fn notification(doc: Document) -> Result<Frame, EditError> {
    frame(doc, 0, "notify")
}

fn frame(mut doc: Document, id: i32, kind: &str) -> Result<Frame, EditError> {
    let root = doc.root().id();
    doc.set_attr(root, "lrmd_remote_msg_id", &id.to_string())?;
    doc.set_attr(root, "lrmd_remote_msg_type", kind)?;
    Ok(Frame::stream(id, bytes(doc.root())))
}

/// A numeric attribute, or 0 if it is missing or invalid.
pub(crate) fn number(node: NodeRef<'_>, name: &str) -> i32 {
    node.attr(name).and_then(|text| text.trim().parse().ok()).unwrap_or(0)
}
