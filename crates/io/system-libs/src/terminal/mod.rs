//! The terminal that a tool runs on.
//!
//! [`Keys`] lets each key come at once and unseen, until it is dropped; [`size`] says
//! how much room there is, [`kind`] and [`can_be_steered`] what it is. All of it is about
//! standard input and output.

mod sys;

use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};

/// Keys come as they are pressed, and are not shown, for as long as this lives.
#[derive(Debug)]
pub struct Keys {
    before: sys::Mode,
}

impl Keys {
    /// Changes the terminal of standard input.
    ///
    /// # Errors
    /// Standard input is no terminal, or not a living one.
    pub fn take() -> io::Result<Self> {
        let before = sys::mode()?;
        sys::set_mode(&before.with_keys())?;
        Ok(Self { before })
    }
}

impl Drop for Keys {
    fn drop(&mut self) {
        // A terminal that is gone needs nothing back.
        let _ = sys::set_mode(&self.before);
    }
}

/// Prints a prompt to standard error and reads a line from the terminal without showing it.
///
/// # Errors
/// Standard input is not a terminal, or it ended before a line was typed.
pub fn read_password(prompt: &str) -> io::Result<String> {
    let before = sys::mode()?;
    sys::set_mode(&before.without_echo())?;
    let _restore = Keys { before };
    let _ = write!(io::stderr(), "{prompt}");
    let line = io::stdin().lines().next();
    let _ = writeln!(io::stderr());
    line.unwrap_or_else(|| Err(io::ErrorKind::UnexpectedEof.into()))
}

/// Columns and rows of the terminal of standard output, where that is one.
pub fn size() -> Option<(usize, usize)> {
    sys::size()
}

/// Whether standard output is a terminal on which one can write anywhere.
pub fn can_be_steered() -> bool {
    io::stdout().is_terminal() && std::env::var_os("TERM").is_none_or(|kind| kind != "dumb")
}

/// The kind of terminal that `TERM` says, where the system's descriptions have it.
///
/// Source: `terminfo(5)`, "Fetching Compiled Descriptions". What is described there is not used:
/// all terminals of today understand the same.
///
/// # Errors
/// The name of a kind that nobody knows; `unknown` where none is said.
pub fn kind() -> Result<String, String> {
    let said = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
    let kind = said("TERM").ok_or("unknown")?;
    let of_home = said("HOME").map(|home| format!("{home}/.terminfo"));
    let listed = said("TERMINFO_DIRS").unwrap_or_default();
    let folders = said("TERMINFO").into_iter().chain(of_home).map(PathBuf::from);
    let folders = folders.chain(std::env::split_paths(&listed));
    let usual = ["/etc/terminfo", "/lib/terminfo", "/usr/share/terminfo"].map(PathBuf::from);
    if is_described(&kind, &folders.chain(usual).collect::<Vec<_>>()) {
        Ok(kind)
    } else {
        Err(kind)
    }
}

/// Whether one of these folders has a kind of terminal, or none of them has any.
fn is_described(kind: &str, folders: &[PathBuf]) -> bool {
    let Some(first) = kind.chars().next() else { return false };
    let below = [first.to_string(), format!("{:x}", u32::from(first))];
    let has = |folder: &Path| below.iter().any(|below| folder.join(below).join(kind).is_file());
    let is_name = !kind.contains('/');
    let mut entries = folders.iter().filter_map(|folder| std::fs::read_dir(folder).ok());
    is_name
        && (folders.iter().any(|folder| has(folder)) || entries.all(|mut all| all.next().is_none()))
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    #[test]
    fn kinds_of_terminals_are_looked_up() {
        let folder = std::env::temp_dir().join(format!("terminfo-{}", std::process::id()));
        let folders = [PathBuf::from("/nowhere"), folder.clone()];
        assert!(super::is_described("xterm", &folders), "nothing is described");
        std::fs::create_dir_all(folder.join("x")).expect("a folder");
        std::fs::create_dir_all(folder.join("76")).expect("a folder");
        std::fs::write(folder.join("x/xterm"), "").expect("a file");
        std::fs::write(folder.join("76/vt100"), "").expect("a file");
        let known = ["xterm", "vt100", "nonsense", "", "../x/xterm"];
        let known = known.map(|kind| super::is_described(kind, &folders));
        std::fs::remove_dir_all(&folder).expect("gone");
        assert_eq!(known, [true, true, false, false, false]);
    }

    #[test]
    fn a_pipe_is_no_terminal() {
        // Tests have no terminal on standard input; where somebody gives them one, it must
        // be as before afterwards.
        if let Ok(keys) = super::Keys::take() {
            drop(keys);
        } else {
            assert!(super::sys::mode().is_err());
        }
    }
}
