//! Prints a result as text or as JSON.

use std::io::{self, Write};

use serde::Serialize;

use super::InspectError;

/// Agents and peers supply parts of the lines, so control characters must not reach a terminal.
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
        Err(why) if why.kind() != io::ErrorKind::BrokenPipe => {
            Err(InspectError::file("standard output".as_ref(), why))
        }
        _ => Ok(()),
    }
}
