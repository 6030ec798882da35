//! Writes directly to standard output and standard error, regardless of `--output-as`.

use std::borrow::Cow;
use std::io::{Error, ErrorKind, IsTerminal, Write};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

/// The colours of `cibadmin --show-access`.
const COLOURS: [&str; 4] = ["\x1b[0m", "\x1b[31m", "\x1b[32m", "\x1b[34m"];

static LOST_OUTPUT: OnceLock<Error> = OnceLock::new();
static HAS_PRINTED_ERROR: AtomicBool = AtomicBool::new(false);
static HINT: OnceLock<&'static str> = OnceLock::new();

/// The hint for a tool that cannot reach the local daemons.
pub(crate) const NO_CLUSTER: &str =
    "Check that Pacemaker is running on this node: systemctl status pacemaker";

/// Writes to standard output. A closed pipe or terminal is not a failure, but a lack of space
/// is: see [`lost_output`].
pub(crate) fn print(text: &str) {
    print_sequences(&printable(&std::io::stdout(), text));
}

/// Like [`print()`], but does not escape control characters. The caller must have escaped all text
/// that comes from the cluster.
pub(crate) fn print_sequences(text: &str) {
    use ErrorKind::{FileTooLarge, QuotaExceeded, StorageFull};
    let mut out = std::io::stdout().lock();
    if let Err(error) = out.write_all(text.as_bytes()).and_then(|()| out.flush())
        && matches!(error.kind(), StorageFull | QuotaExceeded | FileTooLarge)
    {
        let _ = LOST_OUTPUT.set(error);
    }
}

/// The first error that left the output of [`print()`] incomplete.
pub(crate) fn lost_output() -> Option<&'static Error> {
    LOST_OUTPUT.get()
}

/// Writes to standard error.
pub(crate) fn print_error(text: &str) {
    HAS_PRINTED_ERROR.store(true, Ordering::Relaxed);
    print_error_sequences(&printable(&std::io::stderr(), text));
}

pub(crate) fn has_printed_error() -> bool {
    HAS_PRINTED_ERROR.load(Ordering::Relaxed)
}

/// Like [`print_sequences`], for standard error.
pub(crate) fn print_error_sequences(text: &str) {
    let _ = std::io::stderr().lock().write_all(text.as_bytes());
}

/// Escapes control characters if the target is a terminal, so that names, attributes and agents'
/// messages cannot control it. Files and pipes get the text unchanged.
pub(crate) fn printable<'a>(target: &impl IsTerminal, text: &'a str) -> Cow<'a, str> {
    if text.contains(is_control) && target.is_terminal() {
        escaped(text).into()
    } else {
        text.into()
    }
}

fn is_control(character: char) -> bool {
    character.is_control() && !matches!(character, '\n' | '\t')
}

fn escaped(text: &str) -> String {
    let is_colour = |at: usize| COLOURS.iter().any(|colour| text[at..].starts_with(colour));
    let shown = |(at, character): (usize, char)| match is_control(character) && !is_colour(at) {
        true => format!("\\x{:02x}", u32::from(character)),
        false => character.to_string(),
    };
    text.char_indices().map(shown).collect()
}

/// Records what the user can do about an error. The first hint is kept for [`print_hint`].
pub(crate) fn hint(text: &'static str) {
    let _ = HINT.set(text);
}

/// Prints the recorded hint, but only to a terminal, so that scripts read the same stderr as
/// from Pacemaker's tools.
pub(crate) fn print_hint() {
    if let Some(text) = HINT.get().filter(|_| std::io::stderr().is_terminal()) {
        print_error(&format!("{text}\n"));
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_line_ends_tabs_and_colours_reach_a_terminal() {
        let text = "a\t\x1b[31mb\n\x1b[2J\r\u{9b}";
        assert_eq!(super::escaped(text), "a\t\x1b[31mb\n\\x1b[2J\\x0d\\x9b");
    }
}
