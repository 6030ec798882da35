//! A fault that waits for its moment: who says something in Pacemaker's log first
//! loses a daemon, or the power, at once.

use std::fs::{self, File};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use sansio::observe::PowerCause;

use super::{Hub, prepare};
use crate::demo::new_lines;
use crate::mix;

/// In the share as long as nothing has happened.
const WAITS: &str = "ambush";
/// The victim that is the whole node.
const POWER: &str = "power";
const PAUSE: Duration = Duration::from_millis(1);
const LOG: &str = "/var/log/pacemaker/pacemaker.log";

type LogWatch = Box<dyn FnMut(&Hub) -> bool + Send>;

impl Hub {
    /// Waits for `text` in the logs of these nodes from now on.
    pub(super) fn ambush(
        self: &Arc<Self>,
        nodes: &[u32],
        victim: &str,
        text: &str,
    ) -> Result<(), String> {
        if victim != POWER && mix::daemon(victim).is_none() {
            return Err(format!("there is no daemon {victim}"));
        }
        let waits = self.dir.share().join(WAITS);
        File::create_new(&waits).map_err(|e| format!("{}: {e}", waits.display()))?;
        for node in nodes.iter().copied() {
            let mut finds = self.watch_log(node, text)?;
            let (hub, waits) = (Arc::clone(self), waits.clone());
            let victim = victim.to_owned();
            thread::spawn(move || {
                while waits.exists() {
                    let said = finds(&hub);
                    // Whoever takes the file away is the first.
                    if said && fs::remove_file(&waits).is_ok() {
                        let done = match victim.as_str() {
                            POWER => hub.kill(node, PowerCause::Fault).map(drop),
                            daemon => hub.kill_daemon(node, daemon),
                        };
                        if let Err(why) = done {
                            eprintln!("lab: the ambush on n{node}: {why}");
                        }
                    }
                    thread::sleep(PAUSE);
                }
            });
        }
        Ok(())
    }

    /// Returns a function that tells whether the node has logged `text` since this call.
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
