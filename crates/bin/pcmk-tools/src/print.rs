//! Standard output and standard error of tools that have but one format.

use std::io::{Error, ErrorKind, IsTerminal, Write};
use std::sync::OnceLock;

static LOST_OUTPUT: OnceLock<Error> = OnceLock::new();
static HINT: OnceLock<&'static str> = OnceLock::new();

/// The hint for a tool that cannot reach the local daemons.
pub(crate) const NO_CLUSTER: &str =
    "Check that Pacemaker is running on this node: systemctl status pacemaker";

/// Writes to standard output. A closed pipe or terminal is not a failure, but a lack of space
/// is: see [`lost_output`].
pub(crate) fn print(text: &str) {
    use ErrorKind::{FileTooLarge, QuotaExceeded, StorageFull};
    let mut out = std::io::stdout().lock();
    if let Err(why) = out.write_all(text.as_bytes()).and_then(|()| out.flush())
        && matches!(why.kind(), StorageFull | QuotaExceeded | FileTooLarge)
    {
        let _ = LOST_OUTPUT.set(why);
    }
}

/// The first error that left the output of [`print()`] incomplete.
pub(crate) fn lost_output() -> Option<&'static Error> {
    LOST_OUTPUT.get()
}

/// Writes to standard error.
pub(crate) fn print_error(text: &str) {
    let _ = std::io::stderr().lock().write_all(text.as_bytes());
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
