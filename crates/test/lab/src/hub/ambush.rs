//! The scenario step `ambush`: a fault that is triggered by a log message. The first node that logs
//! a text in Pacemaker's log immediately loses a daemon or its power.

use std::fs::{self, File};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use sansio::observe::PowerCause;

use super::{Hub, prepare};
use crate::demo::new_lines;
use crate::mix;

/// A file in the share that exists until the fault has been injected.
const ARMED_MARKER: &str = "ambush";
/// The victim name that selects the whole node instead of a daemon.
const POWER: &str = "power";
const POLL_INTERVAL: Duration = Duration::from_millis(1);
const LOG: &str = "/var/log/pacemaker/pacemaker.log";

type LogWatch = Box<dyn FnMut(&Hub) -> bool + Send>;

impl Hub {
    /// Arms the fault for `text` that these nodes log from now on.
    pub(super) fn ambush(
        self: &Arc<Self>,
        nodes: &[u32],
        victim: &str,
        text: &str,
    ) -> Result<(), String> {
        if victim != POWER && mix::daemon(victim).is_none() {
            return Err(format!("there is no daemon {victim}"));
        }
        let marker = self.dir.share().join(ARMED_MARKER);
        File::create_new(&marker).map_err(|e| format!("{}: {e}", marker.display()))?;
        // A guest's watcher blocks for seconds, after which the marker may be the next ambush's.
        let is_armed = Arc::new(AtomicBool::new(true));
        for node in nodes.iter().copied() {
            let mut has_logged = self.watch_log(node, text)?;
            let (hub, marker) = (Arc::clone(self), marker.clone());
            let (victim, is_armed) = (victim.to_owned(), Arc::clone(&is_armed));
            thread::spawn(move || {
                while is_armed.load(Ordering::Relaxed) && marker.exists() {
                    let is_logged = has_logged(&hub);
                    // Only one thread can clear the flag, so only one node is hit.
                    if is_logged && marker.exists() && is_armed.swap(false, Ordering::Relaxed) {
                        let done = match victim.as_str() {
                            POWER => hub.kill(node, PowerCause::Fault).map(drop),
                            daemon => hub.kill_daemon(node, daemon),
                        };
                        let removed = fs::remove_file(&marker).map_err(|e| e.to_string());
                        if let Err(why) = done.and(removed) {
                            eprintln!("lab: the ambush on n{node}: {why}");
                        }
                    }
                    thread::sleep(POLL_INTERVAL);
                }
            });
        }
        Ok(())
    }

    /// Returns a function that checks whether the node has logged `text` since this call.
    fn watch_log(&self, node: u32, text: &str) -> Result<LogWatch, String> {
        let text = text.to_owned();
        if self.hypervisor.is_some() {
            let size = self.run_in(node, &["stat", "--format=%s", LOG])?;
            // Starting ssh is slow, so each call follows the log for some time.
            let script = format!(
                "grep -qF -- \"$0\" <(timeout 10 tail -F -c +{} {LOG} 2>/dev/null)",
                size.trim()
            );
            return Ok(Box::new(move |hub| {
                hub.run_in(node, &["bash", "-c", &script, &text]).is_ok()
            }));
        }
        let log = prepare::disk(&self.dir, self.spec.kind, node).join(LOG.trim_start_matches('/'));
        let mut offset = fs::metadata(&log).map_or(0, |meta| meta.len());
        Ok(Box::new(move |_| new_lines(&log, &mut offset).iter().any(|line| line.contains(&text))))
    }
}
