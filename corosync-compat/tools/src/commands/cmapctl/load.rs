//! `corosync-cmapctl -p`: applies the lines of a file.

use std::fs::File;
use std::io::{BufRead, BufReader, Read};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use corosync_client::Cmap;

use super::{Deletions, set};
use crate::output::{Exit, fail, system_text};

/// Like upstream, the tool treats a longer line as several lines.
const MAX_LINE_LEN: u64 = 1023;

/// A parsed line.
#[derive(Debug, PartialEq, Eq)]
pub enum Directive<'a> {
    Nothing,
    Delete(&'a [u8]),
    DeletePrefix(&'a [u8]),
    /// The key, and the type with the value. The key is missing if the line is blank, and the
    /// others are if it has too few words.
    Set(Option<&'a [u8]>, Option<(&'a [u8], &'a [u8])>),
}

/// Reads `name` line by line and applies each line at once. A file that cannot be read is a
/// failure, although upstream exits with 0.
pub(super) fn load(cmap: &mut Cmap, name: &[u8]) -> Result<(), Exit> {
    let file = File::open(Path::new(std::ffi::OsStr::from_bytes(name)))
        .map_err(|e| fail(format!("Couldn't open file.: {}\n", system_text(&e))))?;
    let mut lines = BufReader::new(file);
    let mut line = Vec::new();
    let mut deletions = Deletions::default();
    loop {
        line.clear();
        match lines.by_ref().take(MAX_LINE_LEN).read_until(b'\n', &mut line) {
            Ok(0) => return deletions.result(),
            Ok(_) => apply(cmap, &parse(&line), &mut deletions)?,
            Err(e) => return Err(fail(format!("Could not read file: {}\n", system_text(&e)))),
        }
    }
}

fn apply(
    cmap: &mut Cmap,
    directive: &Directive<'_>,
    deletions: &mut Deletions,
) -> Result<(), Exit> {
    match directive {
        Directive::Nothing => Ok(()),
        Directive::Delete(key) => {
            deletions.delete(cmap, key);
            Ok(())
        }
        Directive::DeletePrefix(prefix) => deletions.delete_prefix(cmap, prefix),
        Directive::Set(Some(key), Some((type_name, value))) => {
            set::set(cmap, key, type_name, value)
        }
        Directive::Set(key, _) => {
            let key = key.unwrap_or(b"(null)");
            Err(fail([b"Both type and value for key ", key, b" are required\n"].concat()))
        }
    }
}

pub fn parse(line: &[u8]) -> Directive<'_> {
    let start = line.iter().position(|b| !matches!(b, b' ' | b'\t')).unwrap_or(line.len());
    let line = &line[start..];
    if matches!(line.first(), Some(b'#' | b'\n')) {
        return Directive::Nothing;
    }
    // Only spaces and newlines separate words. A tab is part of a word.
    let mut words = line.split(|b| matches!(b, b' ' | b'\n')).filter(|word| !word.is_empty());
    let key = words.next();
    match key {
        Some([b'^', b'^', prefix @ ..]) => Directive::DeletePrefix(prefix),
        Some([b'^', key @ ..]) => Directive::Delete(key),
        _ => Directive::Set(key, words.next().zip(words.next())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_say_what_to_do() {
        assert_eq!(parse(b"  # a comment\n"), Directive::Nothing);
        assert_eq!(parse(b" \t\n"), Directive::Nothing);
        assert_eq!(parse(b"^a.b rest\n"), Directive::Delete(b"a.b"));
        assert_eq!(parse(b"^^a.\n"), Directive::DeletePrefix(b"a."));
        let set = Directive::Set(Some(b"a.b"), Some((b"u8", b"1")));
        assert_eq!(parse(b" a.b  u8 1 more\n"), set);
        assert_eq!(parse(b"a.b u8\n"), Directive::Set(Some(b"a.b"), None));
        assert_eq!(parse(b"a.b\tu8 1"), Directive::Set(Some(b"a.b\tu8"), None));
        assert_eq!(parse(b"  "), Directive::Set(None, None));
    }
}
