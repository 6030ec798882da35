//! Messages as they are written.

use ha_xml::{Form, NodeRef};

/// An element with what is in it, in a wrapper.
pub(crate) fn wrapped(wrapper: &str, node: NodeRef<'_>) -> String {
    let mut text = String::with_capacity(2048);
    text.extend(["<", wrapper, ">"]);
    node.write(Form::UNFORMATTED.with_text(), &mut text);
    text.push_str("</");
    text.push_str(wrapper);
    text.push('>');
    text
}
