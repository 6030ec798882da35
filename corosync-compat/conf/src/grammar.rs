//! Splits a file into statements.
//!
//! A line opens a section (`name {`), closes one (`}`), sets a key (`key: value`), or is empty or a
//! comment. A line that contains `{` opens a section even if it also contains `:` [CONF-1].

use services::cmap::name;

/// The longest line, in bytes, without its newline.
const MAX_LINE_LEN: usize = 510;

/// A line that is neither empty nor a comment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Statement {
    pub(crate) line: u32,
    pub(crate) kind: StatementKind,
}

/// What a statement does. `path` is the dotted name of the section or key, including the sections
/// that contain it, such as `totem.interface.ttl`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum StatementKind {
    Open { path: String },
    Close { path: String },
    Item { path: String, key: String, value: Vec<u8> },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BadLine {
    pub(crate) line: u32,
    pub(crate) error: GrammarError,
}

/// Why a line is malformed. The messages are upstream's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum GrammarError {
    #[error("Line too long")]
    LineTooLong,
    #[error("Line is not opening or closing section or key value")]
    NotAStatement,
    #[error("Missing section name before opening bracket '{{'")]
    MissingSectionName,
    #[error("Extra characters after opening bracket '{{'")]
    TextAfterOpeningBrace,
    #[error("Extra characters before or after closing bracket '}}'")]
    TextAroundClosingBrace,
    #[error("Missing closing brace")]
    MissingClosingBrace,
    #[error("Unexpected closing brace")]
    UnexpectedClosingBrace,
    #[error("Start of section makes total cmap path too long")]
    SectionPathTooLong,
    #[error("New key makes total cmap path too long")]
    KeyPathTooLong,
}

/// Returns the statements up to the first malformed line, and that line. The caller handles the
/// statements first, because an error in one of them comes earlier in the file.
pub(crate) fn statements(text: &[u8]) -> (Vec<Statement>, Option<BadLine>) {
    let mut splitter = Splitter::default();
    let mut rest = text;
    while !rest.is_empty() {
        splitter.line += 1;
        let end = rest.iter().position(|b| *b == b'\n');
        let (line, has_newline) = (&rest[..end.unwrap_or(rest.len())], end.is_some());
        rest = end.map_or(&[], |end| &rest[end + 1..]);
        if let Err(error) = splitter.add_line(line, has_newline) {
            return (splitter.statements, Some(BadLine { line: splitter.line, error }));
        }
    }
    let bad = (!splitter.open.is_empty())
        .then_some(BadLine { line: splitter.line, error: GrammarError::MissingClosingBrace });
    (splitter.statements, bad)
}

#[derive(Default)]
struct Splitter {
    line: u32,
    /// The paths of the open sections, the innermost last.
    open: Vec<String>,
    statements: Vec<Statement>,
}

impl Splitter {
    fn add_line(&mut self, line: &[u8], has_newline: bool) -> Result<(), GrammarError> {
        let line = before_nul(line, has_newline)?;
        let line = line.strip_suffix(b"\r").unwrap_or(line);
        let line = trim_end(line);
        if matches!(trim_start(line).first(), None | Some(b'#')) {
            return Ok(());
        }
        if let Some((before, after)) = split_at(line, b'{') {
            self.open(before, after)
        } else if let Some((key, value)) = split_at(line, b':') {
            self.item(key, value)
        } else if line.contains(&b'}') {
            self.close(line)
        } else {
            Err(GrammarError::NotAStatement)
        }
    }

    fn open(&mut self, before: &[u8], after: &[u8]) -> Result<(), GrammarError> {
        let section = trim_name(before);
        if section.is_empty() {
            return Err(GrammarError::MissingSectionName);
        }
        if !trim(after).is_empty() {
            return Err(GrammarError::TextAfterOpeningBrace);
        }
        let path = self.path_of(section).ok_or(GrammarError::SectionPathTooLong)?;
        self.open.push(path.clone());
        self.push(StatementKind::Open { path });
        Ok(())
    }

    fn item(&mut self, key: &[u8], value: &[u8]) -> Result<(), GrammarError> {
        let key = trim_name(key);
        let path = self.path_of(key).ok_or(GrammarError::KeyPathTooLong)?;
        let key = String::from_utf8_lossy(key).into_owned();
        self.push(StatementKind::Item { path, key, value: trim(value).to_vec() });
        Ok(())
    }

    fn close(&mut self, line: &[u8]) -> Result<(), GrammarError> {
        if trim(line) != b"}" {
            return Err(GrammarError::TextAroundClosingBrace);
        }
        let path = self.open.pop().ok_or(GrammarError::UnexpectedClosingBrace)?;
        self.push(StatementKind::Close { path });
        Ok(())
    }

    /// The path of `name` in the innermost open section. `None` if it is too long for a cmap key.
    fn path_of(&self, name: &[u8]) -> Option<String> {
        let parent = self.open.last().map_or("", String::as_str);
        if parent.len() + name.len() + 1 >= name::MAX_LEN {
            return None;
        }
        let name = String::from_utf8_lossy(name);
        Some(if parent.is_empty() { name.into_owned() } else { format!("{parent}.{name}") })
    }

    fn push(&mut self, kind: StatementKind) {
        self.statements.push(Statement { line: self.line, kind });
    }
}

/// Returns the line up to its first NUL, or an error if upstream would find it too long. Upstream
/// reads each line as a C string into 512 bytes, so a NUL ends the line and hides its newline,
/// which makes the line look too long.
fn before_nul(line: &[u8], has_newline: bool) -> Result<&[u8], GrammarError> {
    let too_long = Err(GrammarError::LineTooLong);
    match line.iter().position(|b| *b == 0) {
        Some(0) => Ok(&[]),
        Some(_) if has_newline => too_long,
        Some(nul) => Ok(&line[..nul]),
        None if line.len() > MAX_LINE_LEN => too_long,
        None => Ok(line),
    }
}

fn split_at(line: &[u8], mark: u8) -> Option<(&[u8], &[u8])> {
    let at = line.iter().position(|b| *b == mark)?;
    Some((&line[..at], &line[at + 1..]))
}

fn is_blank(byte: u8) -> bool {
    byte == b' ' || byte == b'\t'
}

fn trim_start(text: &[u8]) -> &[u8] {
    &text[text.iter().take_while(|b| is_blank(**b)).count()..]
}

fn trim_end(text: &[u8]) -> &[u8] {
    &text[..text.len() - text.iter().rev().take_while(|b| is_blank(**b)).count()]
}

fn trim(text: &[u8]) -> &[u8] {
    trim_end(trim_start(text))
}

/// Removes blanks around a name, and colons and braces after it. The first character always
/// remains.
fn trim_name(text: &[u8]) -> &[u8] {
    let text = trim_start(text);
    let is_trailing = |b: &u8| is_blank(*b) || *b == b':' || *b == b'{';
    let trailing = text.iter().rev().take_while(|b| is_trailing(b)).count();
    &text[..(text.len() - trailing).max(usize::from(!text.is_empty()))]
}

#[cfg(test)]
mod tests;
