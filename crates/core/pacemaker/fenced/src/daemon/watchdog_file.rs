//! [FENCE-32] Stores which nodes have a watchdog. When the cluster starts without one of its nodes,
//! that node cannot report its watchdog, and could otherwise not be fenced with it.

use std::collections::BTreeMap;

use ha_xml::NodeRef;
use pcmk_types::boolean::{is_true, parse_boolean};
use sansio::edge::{FileStep, FileStepResult, FilesId, FilesOutcome, Lane, Level, Output};

use super::{Outputs, log};

const FILE: &str = "watchdog-nodes";
const TEMPORARY: &str = "watchdog-nodes.new";
const MAX_FILE_BYTES: u64 = 1 << 24;

#[derive(Debug, Default)]
pub(super) struct WatchdogFile {
    /// The content that was last read or written, or `None` before the file has been read.
    stored: Option<BTreeMap<String, bool>>,
    /// Whether a read or write is pending.
    is_busy: bool,
    last_request_id: u64,
}

impl WatchdogFile {
    /// Reads the file on the first call, and afterwards rewrites it if it differs from `watchdogs`.
    pub(super) fn sync(&mut self, watchdogs: &BTreeMap<String, bool>, out: &mut Outputs) {
        if !self.is_busy {
            self.sync_at_once(watchdogs, out);
        }
    }

    /// Like [`Self::sync`], but queues the write behind a pending one, because the fencer is exiting.
    pub(super) fn sync_at_once(&mut self, watchdogs: &BTreeMap<String, bool>, out: &mut Outputs) {
        let steps = match &mut self.stored {
            None => vec![FileStep::Read { name: FILE.into(), max: MAX_FILE_BYTES }],
            Some(stored) if stored == watchdogs => return,
            Some(stored) => {
                stored.clone_from(watchdogs);
                vec![
                    FileStep::Create {
                        name: TEMPORARY.into(),
                        mode: 0o644,
                        bytes: encode(watchdogs),
                    },
                    FileStep::Rename { from: TEMPORARY.into(), to: FILE.into() },
                    FileStep::SyncDirectory,
                ]
            }
        };
        self.is_busy = true;
        self.last_request_id += 1;
        out.push(Output::Files { id: FilesId(self.last_request_id), lane: Lane(0), steps });
    }

    /// Handles the completion of a read or write. After the read, returns the file's content. A
    /// missing or unreadable file counts as empty.
    pub(super) fn on_done(
        &mut self,
        outcome: FilesOutcome,
        out: &mut Outputs,
    ) -> Option<BTreeMap<String, bool>> {
        self.is_busy = false;
        if outcome.is_err() {
            let text = format!(
                "Cannot use /var/lib/pacemaker/{FILE}. After a restart, watchdog fencing may fail \
                 for a node that has not joined since"
            );
            log(out, Level::Warning, text);
        }
        if self.stored.is_some() {
            return None;
        }
        self.stored = Some(match outcome.unwrap_or_default().pop() {
            Some(FileStepResult::Content(Some(bytes))) => decode(&bytes),
            _ => BTreeMap::new(),
        });
        self.stored.clone()
    }
}

/// Whether a setting lets the DC approve the shutdown of a node while its services keep running.
/// Rules and precedence are ignored, because a rule can begin to apply at any time.
pub(super) fn may_leave_services(cib: NodeRef<'_>) -> bool {
    let elements = cib.child("configuration").into_iter().flat_map(NodeRef::descendants);
    elements.filter(|it| it.is("nvpair")).any(|pair| match pair.attr("name") {
        Some("maintenance-mode" | "maintenance") => is_true(pair.attr("value")),
        Some("is-managed") => pair.attr("value").and_then(parse_boolean) == Some(false),
        _ => false,
    })
}

fn encode(watchdogs: &BTreeMap<String, bool>) -> Vec<u8> {
    let line = |(node, is_armed): (&String, &bool)| {
        format!("{node} {}\n", if *is_armed { "yes" } else { "no" }).into_bytes()
    };
    watchdogs.iter().flat_map(line).collect()
}

/// Parses the file's `NODE yes|no` lines. Any value other than `yes` counts as no watchdog, so a
/// truncated line is harmless.
fn decode(bytes: &[u8]) -> BTreeMap<String, bool> {
    let text = String::from_utf8_lossy(bytes);
    let pairs = text.lines().filter_map(|line| line.split_once(' '));
    pairs.map(|(node, value)| (node.to_ascii_lowercase(), value.trim() == "yes")).collect()
}

#[cfg(test)]
#[test]
fn the_file_has_a_line_for_each_node() {
    let watchdogs = decode(b"N1 yes\ndamaged\nn2 no\nn3 ye");
    assert_eq!(encode(&watchdogs), b"n1 yes\nn2 no\nn3 no\n");
}

#[cfg(test)]
#[test]
fn maintenance_and_unmanaged_resources_can_leave_services() {
    for (name, value, expected) in [
        ("maintenance-mode", "true", true),
        ("maintenance", "on", true),
        ("maintenance", "off", false),
        ("is-managed", "false", true),
        ("is-managed", "default", false),
        ("standby", "on", false),
    ] {
        let text = format!(
            "<cib><configuration><nvpair name='{name}' value='{value}'/></configuration></cib>"
        );
        let cib = ha_xml::Document::parse(text.as_bytes()).unwrap();
        assert_eq!(may_leave_services(cib.root()), expected, "{name}={value}");
    }
}
