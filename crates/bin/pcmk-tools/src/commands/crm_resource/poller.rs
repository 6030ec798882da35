//! The time between two looks at a cluster, and what a person sees of it meanwhile.

use std::io::IsTerminal;
use std::time::{Duration, Instant};

use crate::print::print_error_sequences;

/// Between two looks: longer where they cost much, up to the reference's pause.
const SHORTEST: Duration = Duration::from_millis(250);
const LONGEST: Duration = Duration::from_secs(2);
/// A pause lasts so many looks, which the CIB manager pays for, too.
const LOOKS_IN_A_PAUSE: u32 = 10;
/// What is over sooner needs no word.
const SILENCE: Duration = Duration::from_secs(1);

/// Back to the row's beginning, and away with what is there.
const CLEAR: &str = "\r\x1b[K";
/// What is too long for the row is cut: a second row could not be taken back.
const NO_WRAP: &str = "\x1b[?7l";
const WRAP: &str = "\x1b[?7h";

/// One wait.
pub(super) struct Waiting {
    begun: Instant,
    woken: Instant,
    /// Somebody looks at a terminal.
    is_watched: bool,
}

impl Waiting {
    pub(super) fn begin(quiet: bool) -> Self {
        let is_steerable = std::env::var_os("TERM").is_some_and(|kind| kind != "dumb");
        let is_watched = !quiet && is_steerable && std::io::stderr().is_terminal();
        Self { begun: Instant::now(), woken: Instant::now(), is_watched }
    }

    /// Sleeps until the next look. A terminal shows for so long what is left, and nothing after.
    pub(super) fn pause(&mut self, left: &[String]) {
        let is_shown = self.is_watched && self.begun.elapsed() >= SILENCE && !left.is_empty();
        if is_shown {
            print_error_sequences(&format!(
                "{NO_WRAP}{}{WRAP}",
                progress(self.begun.elapsed(), left)
            ));
        }
        std::thread::sleep((self.woken.elapsed() * LOOKS_IN_A_PAUSE).clamp(SHORTEST, LONGEST));
        if is_shown {
            print_error_sequences(CLEAR);
        }
        self.woken = Instant::now();
    }
}

fn progress(waited: Duration, left: &[String]) -> String {
    const NAMED: usize = 3;
    let names = left[..left.len().min(NAMED)].join(", ").replace(char::is_control, " ");
    let more = match left.len().saturating_sub(NAMED) {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    format!("{}s: waiting for {names}{more}", waited.as_secs())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_that_are_left_are_named_and_steer_no_terminal() {
        let left = ["a\ton n1", "b\x1b[2J", "c", "d", "e"].map(String::from);
        let said = |count| progress(Duration::from_secs(7), &left[..count]);
        assert_eq!(said(1), "7s: waiting for a on n1");
        assert_eq!(said(5), "7s: waiting for a on n1, b [2J, c and 2 more");
    }
}
