//! The pauses between CIB queries while a command waits for the cluster, and the progress line that
//! a terminal shows during them.

use std::io::IsTerminal;
use std::time::{Duration, Instant};

use crate::print::print_error_sequences;

/// The limits of a pause. The maximum is upstream's fixed interval.
const MIN_PAUSE: Duration = Duration::from_millis(250);
const MAX_PAUSE: Duration = Duration::from_secs(2);
/// A pause is this many times as long as the last poll took, which limits the load on the CIB
/// manager in a large cluster.
const PAUSE_FACTOR: u32 = 10;
/// A wait that is shorter than this shows no progress line.
const PROGRESS_DELAY: Duration = Duration::from_secs(1);

/// Moves the cursor to the start of the row, and erases the row.
const CLEAR: &str = "\r\x1b[K";
/// Disables line wrapping, because `CLEAR` could not erase a second row.
const NO_WRAP: &str = "\x1b[?7l";
const WRAP: &str = "\x1b[?7h";

pub(super) struct Poller {
    started: Instant,
    poll_started: Instant,
    /// Whether stderr is a terminal that can show the progress line.
    shows_progress: bool,
}

impl Poller {
    pub(super) fn new(quiet: bool) -> Self {
        let supports_escapes = std::env::var_os("TERM").is_some_and(|term| term != "dumb");
        let shows_progress = !quiet && supports_escapes && std::io::stderr().is_terminal();
        Self { started: Instant::now(), poll_started: Instant::now(), shows_progress }
    }

    /// Sleeps until the next poll. During the sleep, a terminal shows what remains to be done.
    pub(super) fn pause(&mut self, remaining: &[String]) {
        let is_shown = self.shows_progress
            && self.started.elapsed() >= PROGRESS_DELAY
            && !remaining.is_empty();
        if is_shown {
            print_error_sequences(&format!(
                "{NO_WRAP}{}{WRAP}",
                progress_line(self.started.elapsed(), remaining)
            ));
        }
        std::thread::sleep(
            (self.poll_started.elapsed() * PAUSE_FACTOR).clamp(MIN_PAUSE, MAX_PAUSE),
        );
        if is_shown {
            print_error_sequences(CLEAR);
        }
        self.poll_started = Instant::now();
    }
}

fn progress_line(waited: Duration, remaining: &[String]) -> String {
    const MAX_NAMES: usize = 3;
    let names =
        remaining[..remaining.len().min(MAX_NAMES)].join(", ").replace(char::is_control, " ");
    let more = match remaining.len().saturating_sub(MAX_NAMES) {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    format!("{}s: waiting for {names}{more}", waited.as_secs())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_lists_three_items_without_control_characters() {
        let remaining = ["a\ton n1", "b\x1b[2J", "c", "d", "e"].map(String::from);
        let line = |count| progress_line(Duration::from_secs(7), &remaining[..count]);
        assert_eq!(line(1), "7s: waiting for a on n1");
        assert_eq!(line(5), "7s: waiting for a on n1, b [2J, c and 2 more");
    }
}
