//! Standard output and standard error of tools that have but one format.

use std::io::{Error, ErrorKind, Write};
use std::sync::OnceLock;

static LOST_OUTPUT: OnceLock<Error> = OnceLock::new();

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
