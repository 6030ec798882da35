//! Masks secrets in exit reasons, which are the only free text that agents put into answers.

use std::cmp::Reverse;

use cib::is_secret;
use ha_xml::{Document, NodeRef};

pub(crate) const MASK: &str = "*****";
/// Shorter values, such as the 1 of `use_key=1`, would match all over the text.
const SECRET_LEN_MIN: usize = 4;

pub(crate) fn exit_reasons(cib: &Document) -> Document {
    let mut masked = cib.snapshot();
    let Some(name) = cib.find_name("exit-reason") else { return masked };
    let section = |name| cib.root().child(name).into_iter().flat_map(NodeRef::descendants);
    let pairs =
        section("configuration").filter_map(|pair| Some((pair.attr("value")?, pair.attr("name"))));
    let pairs =
        pairs.filter(|(value, name)| value.len() >= SECRET_LEN_MIN && is_secret(*name, value));
    let mut secrets: Vec<&str> = pairs.map(|(value, _)| value).collect();
    let options = secrets
        .iter()
        .flat_map(|value| value.split([' ', ',', ';', '&']))
        .filter_map(|it| it.split_once('='));
    let embedded = options
        .filter(|(name, value)| value.len() >= SECRET_LEN_MIN && is_secret(Some(name), value));
    secrets.extend(embedded.map(|(_, value)| value).collect::<Vec<_>>());
    // One secret may contain another.
    secrets.sort_by_key(|secret| Reverse(secret.len()));
    for entry in section("status") {
        let Some(reason) = entry.attr_by(name).filter(|reason| !reason.is_empty()) else {
            continue;
        };
        let shown = match is_secret(None, reason) {
            true => "the exit reason is hidden because it may contain a secret".to_owned(),
            false => {
                secrets.iter().fold(reason.to_owned(), |text, secret| text.replace(secret, MASK))
            }
        };
        if masked.set_attr(entry.id(), "exit-reason", &shown).is_err() {
            masked.remove_attr(entry.id(), "exit-reason");
        }
    }
    masked
}
