//! Reports the version of the node's copy of the CIB, and a digest of the content that must be the
//! same on all nodes.

use std::collections::BTreeMap;
use std::time::Duration;

use sansio::observe::Event;

use super::{Reporter, writers};
use crate::tool;

/// Each poll queries only the local CIB manager.
const POLL_INTERVAL: Duration = Duration::from_millis(400);

/// Attributes that describe the last change and differ between nodes. Upstream omits them from its
/// own digest too.
const NODE_LOCAL_ATTRIBUTES: &[&str] =
    &["cib-last-written", "update-origin", "update-client", "update-user", "crm-debug-origin"];

pub(super) fn watch(reporter: &Reporter) {
    let mut last = None;
    let mut held = BTreeMap::new();
    loop {
        if let Ok(text) = tool::run("cibadmin", &["--query", "--local"])
            && let Some(version) = version(&text)
        {
            let mut state = (version, digest(&text));
            if reporter.pending_plant().as_deref() == Some("false-state") {
                state.1.insert_str(0, "false");
                reporter.clear_plant();
            }
            for (key, number) in writers::written_numbers(&text) {
                if held.get(&key) != Some(&number) {
                    reporter.report(Event::Holds { key: key.clone(), number });
                    held.insert(key, number);
                }
            }
            if last.as_ref() != Some(&state) {
                reporter.report(Event::State { version: state.0, digest: state.1.clone() });
            }
            last = Some(state);
        } else {
            last = None;
            held.clear();
        }
        reporter.pause(POLL_INTERVAL);
    }
}

/// `admin_epoch.epoch.num_updates` of the outermost element.
fn version(cib: &str) -> Option<(u64, u64, u64)> {
    let start = cib.find("<cib ")?;
    let tag = &cib[start..start + cib[start..].find('>')?];
    let number = |name: &str| {
        let at = tag.find(&format!(" {name}=\""))? + name.len() + 3;
        tag[at..].split('"').next()?.parse().ok()
    };
    Some((number("admin_epoch")?, number("epoch")?, number("num_updates")?))
}

/// An FNV-1a hash of the CIB without [`NODE_LOCAL_ATTRIBUTES`].
fn digest(cib: &str) -> String {
    let mut hash: u64 = 0xcbf2_9ce4_8422_2325;
    for byte in without_local(cib).bytes() {
        hash = (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    }
    format!("{hash:016x}")
}

fn without_local(cib: &str) -> String {
    let mut text = cib.to_string();
    for name in NODE_LOCAL_ATTRIBUTES {
        let wanted = format!(" {name}=\"");
        while let Some(start) = text.find(&wanted) {
            let value = start + wanted.len();
            let Some(length) = text[value..].find('"') else { break };
            text.replace_range(start..=value + length, "");
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    const CIB: &str = "<cib crm_feature_set=\"3.16.1\" epoch=\"7\" num_updates=\"12\" admin_epoch=\"0\" \
         cib-last-written=\"Sat\" update-origin=\"n1\" dc-uuid=\"1\">\n<status/></cib>\n";

    #[test]
    fn the_version_is_read_from_the_outermost_element() {
        assert_eq!(version(CIB), Some((0, 7, 12)));
        assert_eq!(version("<cib epoch=\"1\">"), None);
        assert_eq!(version("could not connect"), None);
    }

    #[test]
    fn the_digest_ignores_only_node_local_attributes() {
        assert_eq!(digest(CIB), digest(&CIB.replace("\"n1\"", "\"n2\"").replace("Sat", "Sun")));
        assert_ne!(digest(CIB), digest(&CIB.replace("dc-uuid=\"1\"", "dc-uuid=\"2\"")));
    }
}
