//! Prints a result as text or as JSON.

use std::io::{self, Write};

use serde::Serialize;

use super::InspectError;

/// Prints `result` as JSON, or as the text that `lines` returns. Control characters in the text
/// become spaces, because agents and peers supply parts of it.
pub(crate) fn print<T: Serialize>(
    json: bool,
    result: &T,
    lines: impl FnOnce(&T) -> Vec<String>,
) -> Result<(), InspectError> {
    let text = match json {
        true => serde_json::to_string_pretty(result).map_err(io::Error::from)? + "\n",
        false => {
            lines(result).iter().map(|line| line.replace(char::is_control, " ") + "\n").collect()
        }
    };
    match io::stdout().write_all(text.as_bytes()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            Err(InspectError::file("standard output".as_ref(), error))
        }
        _ => Ok(()),
    }
}
