//! Makes a controller join as Pacemaker 2.1.5's does: it announces no extension, reads no claims,
//! and its history omits pending actions.
//! The edits keep each message's length, so its headers stay valid.

use ha_xml::{Document, Form};

/// The key of the action before a pending one. Two actions never have the same key.
const EARLIER_KEY: &str = "1:0:0:00000000-0000-4000-8000-000000000000";

pub(super) fn remove_extensions(message: &mut [u8]) {
    if let Some(at) = find(message, " lrmd_wants_claims=") {
        message[at + 1] = b'_';
    }
    if find(message, "crm_task=\"join_").is_none() {
        return;
    }
    for attribute in [" feature_limit=", " probe_queue=", " history_is_complete="] {
        if let Some(at) = find(message, attribute) {
            message[at + 1] = b'_';
        }
    }
    let mut rest = message;
    while let Some(start) = find(rest, "<lrm_rsc_op ") {
        let Some(length) = find(&rest[start..], "/>") else { return };
        let (entry, after) = rest[start..].split_at_mut(length + 2);
        if let Some(text) = without_pending(entry) {
            entry.fill(b' ');
            entry[..text.len()].copy_from_slice(text.as_bytes());
        }
        rest = after;
    }
}

fn find(bytes: &[u8], text: &str) -> Option<usize> {
    bytes.windows(text.len()).position(|window| window == text.as_bytes())
}

/// For a pending action, an entry with the role that the resource had before that action.
fn without_pending(entry: &[u8]) -> Option<String> {
    let pending = Document::parse(entry).ok()?;
    let pending = Some(pending.root()).filter(|it| it.attr("op-status") == Some("-1"))?;
    let is_last = pending.xml_id()?.ends_with("_last_0");
    let previous = match pending.attr("operation")? {
        "start" if is_last => "stop",
        "promote" if is_last => "start",
        _ => return Some(String::new()),
    };
    let kept = ["id", "crm_feature_set", "on_node", "interval", "op-digest"];
    let kept = kept.into_iter().filter_map(|name| Some((name, pending.attr(name)?)));
    let key = pending.attr("transition-key").map(|_| ("transition-key", EARLIER_KEY));
    let result = [("operation", previous), ("call-id", "1"), ("rc-code", "0"), ("op-status", "0")];
    let mut done = Document::new("lrm_rsc_op").ok()?;
    for (name, value) in kept.chain(key).chain(result) {
        done.set_attr(done.root().id(), name, value).ok()?;
    }
    Some(done.to_text(Form::UNFORMATTED))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_join_loses_its_extensions_and_its_pending_start() {
        let mut message = br#"<m crm_task="join_confirm" probe_queue="1"><lrm_rsc_op id="a_last_0"
            operation="start" call-id="-1" rc-code="193" op-status="-1"/></m>"#
            .to_vec();
        remove_extensions(&mut message);
        let message = Document::parse(&message).unwrap();
        assert_eq!(message.root().attr("probe_queue"), None);
        assert_eq!(message.root().child("lrm_rsc_op").unwrap().attr("operation"), Some("stop"));
    }
}
