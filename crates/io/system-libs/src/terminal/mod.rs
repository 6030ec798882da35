//! The terminal on a tool's standard input and output.
//!
//! [`CbreakMode`] delivers key presses immediately and without echo, and [`read_password`] reads a
//! line without echo. [`size`], [`terminal_type`] and [`supports_cursor_addressing`] describe the
//! terminal.

mod sys;

use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};

/// While this guard lives, key presses are delivered immediately and are not echoed. Dropping it
/// restores the previous mode.
#[derive(Debug)]
pub struct CbreakMode {
    saved: sys::Mode,
}

impl CbreakMode {
    /// Switches the terminal of standard input to cbreak mode.
    ///
    /// # Errors
    /// Standard input is not a terminal, or the terminal has hung up.
    pub fn enable() -> io::Result<Self> {
        let saved = sys::mode()?;
        sys::set_mode(&saved.cbreak())?;
        Ok(Self { saved })
    }
}

impl Drop for CbreakMode {
    fn drop(&mut self) {
        // This fails only if the terminal is gone, and then there is nothing to restore.
        let _ = sys::set_mode(&self.saved);
    }
}

/// Prints a prompt to standard error and reads a line from the terminal without showing it.
///
/// # Errors
/// Standard input is not a terminal, or it ended before a line was typed.
pub fn read_password(prompt: &str) -> io::Result<String> {
    let saved = sys::mode()?;
    sys::set_mode(&saved.without_echo())?;
    let _restore = CbreakMode { saved };
    let _ = write!(io::stderr(), "{prompt}");
    let line = io::stdin().lines().next();
    let _ = writeln!(io::stderr());
    line.unwrap_or_else(|| Err(io::ErrorKind::UnexpectedEof.into()))
}

/// The columns and rows of standard output, if it is a terminal.
pub fn size() -> Option<(usize, usize)> {
    sys::size()
}

/// Whether standard output is a terminal that can position its cursor.
pub fn supports_cursor_addressing() -> bool {
    io::stdout().is_terminal() && std::env::var_os("TERM").is_none_or(|kind| kind != "dumb")
}

/// Why `TERM` is unusable. The message is only the terminal's name as ncurses reports it, for the
/// caller to embed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnknownTerminal {
    /// `TERM` is unset or empty.
    #[error("unknown")]
    Unset,
    /// The terminfo database has no entry for this type.
    #[error("{0}")]
    NoEntry(String),
}

/// The value of `TERM`, if the terminfo database has an entry for it.
///
/// The search path follows `terminfo(5)`, "Fetching Compiled Descriptions". The entry itself is not
/// read, because all current terminals understand the same escape sequences.
///
/// # Errors
/// `TERM` is unset, or names an unknown terminal type.
pub fn terminal_type() -> Result<String, UnknownTerminal> {
    let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
    let term = variable("TERM").ok_or(UnknownTerminal::Unset)?;
    let in_home = variable("HOME").map(|home| format!("{home}/.terminfo"));
    let listed = variable("TERMINFO_DIRS").unwrap_or_default();
    let directories = variable("TERMINFO").into_iter().chain(in_home).map(PathBuf::from);
    let directories = directories.chain(std::env::split_paths(&listed));
    let defaults = ["/etc/terminfo", "/lib/terminfo", "/usr/share/terminfo"].map(PathBuf::from);
    if has_terminfo_entry(&term, &directories.chain(defaults).collect::<Vec<_>>()) {
        Ok(term)
    } else {
        Err(UnknownTerminal::NoEntry(term))
    }
}

/// Whether one of these directories has an entry for the terminal type. If there is no terminfo
/// database at all, every type is accepted.
fn has_terminfo_entry(term: &str, directories: &[PathBuf]) -> bool {
    let Some(first) = term.chars().next() else { return false };
    let subdirs = [first.to_string(), format!("{:x}", u32::from(first))];
    let has =
        |directory: &Path| subdirs.iter().any(|subdir| directory.join(subdir).join(term).is_file());
    let is_name = !term.contains('/');
    let mut entries = directories.iter().filter_map(|directory| std::fs::read_dir(directory).ok());
    is_name
        && (directories.iter().any(|directory| has(directory))
            || entries.all(|mut all| all.next().is_none()))
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    #[test]
    fn kinds_of_terminals_are_looked_up() {
        let temporary = tempfile::tempdir().expect("a temporary directory");
        let directory = temporary.path().join("terminfo");
        let directories = [PathBuf::from("/nowhere"), directory.clone()];
        assert!(super::has_terminfo_entry("xterm", &directories), "nothing is described");
        std::fs::create_dir_all(directory.join("x")).expect("a directory");
        std::fs::create_dir_all(directory.join("76")).expect("a directory");
        std::fs::write(directory.join("x/xterm"), "").expect("a file");
        std::fs::write(directory.join("76/vt100"), "").expect("a file");
        let known = ["xterm", "vt100", "nonsense", "", "../x/xterm"];
        let known = known.map(|kind| super::has_terminfo_entry(kind, &directories));
        assert_eq!(known, [true, true, false, false, false]);
    }

    #[test]
    fn a_pipe_is_no_terminal() {
        // Tests normally have no terminal on standard input. If they do, its mode must be restored
        // afterwards.
        if let Ok(keys) = super::CbreakMode::enable() {
            drop(keys);
        } else {
            assert!(super::sys::mode().is_err());
        }
    }
}
