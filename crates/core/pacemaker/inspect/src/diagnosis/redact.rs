//! Masks secrets in exit reasons, which are the only free text that agents put into answers.

use std::collections::BTreeSet;

use ha_xml::{Document, NodeRef};
pub(crate) use pcmk_types::secret::MASK;
use pcmk_types::secret::{Masker, is_secret};

/// Returns a copy of the CIB in which the secrets in all exit reasons are masked.
pub(crate) fn exit_reasons(cib: &Document) -> Document {
    let mut masked = cib.snapshot();
    let Some(name) = cib.find_name("exit-reason") else { return masked };
    let section = |name| cib.root().child(name).into_iter().flat_map(NodeRef::descendants);
    if section("status").all(|entry| entry.attr_by(name).is_none_or(str::is_empty)) {
        return masked;
    }
    let lists = section("status").filter_map(|entry| entry.attr("op-secure-params"));
    let private = BTreeSet::from_iter(lists.flat_map(str::split_whitespace));
    let mut secrets = Masker::new(|name: &str| name != "user" && private.contains(name));
    for pair in section("configuration") {
        if let Some(value) = pair.attr("value") {
            secrets.add_parameter(pair.attr("name").unwrap_or_default(), value.as_bytes());
        }
    }
    for entry in section("status") {
        let Some(reason) = entry.attr_by(name).filter(|reason| !reason.is_empty()) else {
            continue;
        };
        let masked_reason = match is_secret(None, reason) {
            true => "the exit reason is hidden because it may contain a secret".to_owned(),
            false => String::from_utf8_lossy(&secrets.mask_known(reason.as_bytes())).into_owned(),
        };
        if masked.set_attr(entry.id(), "exit-reason", &masked_reason).is_err() {
            masked.remove_attr(entry.id(), "exit-reason");
        }
    }
    masked
}
