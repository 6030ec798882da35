//! [FENCE-32] Stores which nodes have a watchdog, for a start of the cluster without one of them.

use std::collections::BTreeMap;

use sansio::edge::{FileFound, FileStep, FilesId, FilesOutcome, Lane, Level, Output};

use super::Fencer;

const FILE: &str = "watchdog-nodes";
const TEMPORARY: &str = "watchdog-nodes.new";
const FILE_MAX: u64 = 1 << 24;

#[derive(Debug, Default)]
pub(super) struct WatchdogFile {
    /// The file's content, once it has been read.
    stored: Option<BTreeMap<String, bool>>,
    is_busy: bool,
    programs: u64,
}

impl Fencer {
    /// Reads the file when watchdog fencing is first enabled, and rewrites it after each change.
    pub(super) fn sync_watchdog_file(&mut self) {
        let file = &mut self.watchdog_file;
        let known = self.engine.as_ref().and_then(|engine| engine.known_watchdogs());
        let Some(known) = known.filter(|_| !file.is_busy) else { return };
        let steps = match &mut file.stored {
            None => vec![FileStep::Read { name: FILE.into(), max: FILE_MAX }],
            Some(stored) if stored == known => return,
            Some(stored) => {
                stored.clone_from(known);
                vec![
                    FileStep::Create { name: TEMPORARY.into(), mode: 0o644, bytes: encode(known) },
                    FileStep::Rename { from: TEMPORARY.into(), to: FILE.into() },
                    FileStep::SyncFolder,
                ]
            }
        };
        (file.is_busy, file.programs) = (true, file.programs + 1);
        self.out.push(Output::Files { id: FilesId(file.programs), lane: Lane(0), steps });
    }

    pub(super) fn on_watchdog_file(&mut self, outcome: FilesOutcome) {
        self.watchdog_file.is_busy = false;
        if outcome.is_err() {
            let text = format!(
                "Cannot use /var/lib/pacemaker/{FILE}. After a restart, watchdog fencing may fail \
                 for a node that has not joined since"
            );
            self.log(Level::Warning, text);
        }
        if self.watchdog_file.stored.is_none() {
            let stored = match outcome.unwrap_or_default().pop() {
                Some(FileFound::Content(Some(bytes))) => decode(&bytes),
                _ => BTreeMap::new(),
            };
            self.engine.iter_mut().for_each(|engine| engine.restore_watchdogs(stored.clone()));
            self.watchdog_file.stored = Some(stored);
        }
    }
}

fn encode(known: &BTreeMap<String, bool>) -> Vec<u8> {
    let line = |(node, is_armed): (&String, &bool)| {
        format!("{node} {}\n", if *is_armed { "yes" } else { "no" }).into_bytes()
    };
    known.iter().flat_map(line).collect()
}

fn decode(bytes: &[u8]) -> BTreeMap<String, bool> {
    let text = String::from_utf8_lossy(bytes);
    let pairs = text.lines().filter_map(|line| line.split_once(' '));
    pairs.map(|(node, value)| (node.to_ascii_lowercase(), value.trim() == "yes")).collect()
}

#[cfg(test)]
#[test]
fn the_file_has_a_line_for_each_node() {
    let known = decode(b"N1 yes\ndamaged\nn2 no\nn3 ye");
    assert_eq!(encode(&known), b"n1 yes\nn2 no\nn3 no\n");
}
