//! Splits agent metadata into tags and text. Whatever cannot be a tag is text.

use super::ROOT;

/// Elements whose start tags are recognized inside a description or an unterminated value.
const STRUCTURE: [&str; 6] = ["parameter", "action", "longdesc", "shortdesc", "content", "getopt"];
/// The longest reference that is decoded, in bytes, without its `&`.
const MAX_REFERENCE_BYTES: usize = 12;

/// A start tag.
pub(super) struct Tag<'a> {
    pub(super) name: &'a str,
    pub(super) attributes: Vec<(&'a str, String)>,
    /// Whether it ends with `/>`.
    pub(super) is_empty: bool,
}

pub(super) enum Token<'a> {
    Start(Tag<'a>),
    End(&'a str),
    Text(String),
}

/// A construct that extends from one marker to another, such as a comment.
#[derive(Clone, Copy)]
struct Section {
    start: &'static str,
    end: &'static str,
    /// False once a search for `end` has failed, so that the search is not repeated.
    may_end: bool,
}

const COMMENT: usize = 0;
const CDATA: usize = 1;
const INSTRUCTION: usize = 2;

pub(super) struct Scanner<'a> {
    rest: &'a str,
    sections: [Section; 3],
    /// The first irregularity that was found.
    pub(super) repair: Option<&'static str>,
}

impl<'a> Scanner<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        let markers = [("<!--", "-->"), ("<![CDATA[", "]]>"), ("<?", "?>")];
        let sections = markers.map(|(start, end)| Section { start, end, may_end: true });
        Self { rest: text, sections, repair: None }
    }

    /// Skips to `<resource-agent>`, or to the first element if there is none, and reads its start
    /// tag. This skips the XML declaration, a document type and any other output before it.
    pub(super) fn root(&mut self) -> Option<Tag<'a>> {
        let mut first = None;
        while let Some(at) = self.rest.find('<') {
            self.rest = &self.rest[at..];
            if self.section(COMMENT).is_some() {
                continue;
            }
            self.rest = &self.rest[1..];
            match name(self.rest) {
                ROOT => return Some(self.tag()),
                "" => {}
                _ => first = first.or(Some(self.rest)),
            }
        }
        self.rest = first?;
        Some(self.tag())
    }

    /// The next token. In a description, only a structural tag with attributes is a start tag.
    pub(super) fn next(&mut self, in_description: bool) -> Option<Token<'a>> {
        while self.section(COMMENT).or_else(|| self.section(INSTRUCTION)).is_some() {}
        if let Some(text) = self.section(CDATA) {
            return Some(Token::Text(text.to_owned()));
        }
        let Some(after) = self.rest.strip_prefix('<') else {
            let text = self.take_while(|c| c != '<');
            return (!text.is_empty()).then(|| Token::Text(self.unescape(text)));
        };
        self.rest = after;
        if let Some(after) = after.strip_prefix('/').filter(|after| !name(after).is_empty()) {
            self.rest = after;
            let name = self.take_name();
            self.take_while(|c| c != '>' && c != '<');
            self.rest = self.rest.strip_prefix('>').unwrap_or(self.rest);
            return Some(Token::End(name));
        }
        let is_tag = if in_description { is_structure(after) } else { !name(after).is_empty() };
        if is_tag {
            return Some(Token::Start(self.tag()));
        }
        self.note_repair("text contains a '<'");
        Some(Token::Text("<".to_owned()))
    }

    /// Consumes a section if a complete one starts here, and returns its content.
    fn section(&mut self, kind: usize) -> Option<&'a str> {
        let Section { start, end, may_end } = self.sections[kind];
        let inner = self.rest.strip_prefix(start).filter(|_| may_end)?;
        let parts = inner.split_once(end);
        self.sections[kind].may_end = parts.is_some();
        let (content, rest) = parts?;
        self.rest = rest;
        Some(content)
    }

    /// Reads a start tag from its name on.
    fn tag(&mut self) -> Tag<'a> {
        let mut tag = Tag { name: self.take_name(), attributes: Vec::new(), is_empty: false };
        loop {
            self.rest = self.rest.trim_start();
            if let Some(rest) = self.rest.strip_prefix('>') {
                self.rest = rest;
                return tag;
            }
            let Some(next) = self.rest.chars().next().filter(|c| *c != '<') else {
                self.note_repair("a tag is not terminated");
                return tag;
            };
            tag.is_empty = next == '/';
            let name = self.take_name();
            if name.is_empty() {
                self.rest = &self.rest[next.len_utf8()..];
            } else if let Some(rest) = self.rest.trim_start().strip_prefix('=') {
                self.rest = rest.trim_start();
                let value = self.value().replace(['\t', '\n'], " ");
                tag.attributes.push((name, self.unescape(&value)));
            } else {
                self.note_repair("an attribute has no value");
            }
        }
    }

    /// Reads an attribute value, which may lack one or both of its quotes.
    fn value(&mut self) -> &'a str {
        let Some(quote) = self.rest.chars().next().filter(|c| matches!(c, '"' | '\'')) else {
            self.note_repair("an attribute value is not quoted");
            let start = self.rest;
            let word = self.take_while(|c| !c.is_whitespace() && c != '>' && c != '<');
            let word = word.trim_end_matches('/');
            self.rest = &start[word.len()..];
            return word.trim_end_matches(['"', '\'']);
        };
        let inner = &self.rest[1..];
        let ends_value =
            |(at, found): &(usize, &str)| *found != "<" || is_structure(&inner[at + 1..]);
        let end =
            inner.match_indices([quote, '<']).find(ends_value).map_or(inner.len(), |(at, _)| at);
        if let Some(rest) = inner[end..].strip_prefix(quote) {
            self.rest = rest;
            return &inner[..end];
        }
        // The next element has begun, so the value ended with its own tag.
        self.note_repair("an attribute value is not terminated");
        let value = inner[..end].split('>').next().unwrap_or_default().trim_end_matches(['/', ' ']);
        self.rest = &inner[value.len()..];
        value
    }

    /// Decodes character references and the five predefined entities. Any other `&` is text.
    fn unescape(&mut self, text: &str) -> String {
        let mut parts = text.split('&');
        let mut plain = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let reference =
                part.split_once(';').filter(|(name, _)| name.len() <= MAX_REFERENCE_BYTES);
            match reference.and_then(|(name, rest)| Some((decode_reference(name)?, rest))) {
                Some((character, rest)) => {
                    plain.push(character);
                    plain.push_str(rest);
                }
                None => {
                    self.note_repair("an '&' does not start a known entity");
                    plain.push('&');
                    plain.push_str(part);
                }
            }
        }
        plain
    }

    fn take_name(&mut self) -> &'a str {
        let name = name(self.rest);
        self.rest = &self.rest[name.len()..];
        name
    }

    fn take_while(&mut self, wanted: impl Fn(char) -> bool) -> &'a str {
        let end = self.rest.find(|c| !wanted(c)).unwrap_or(self.rest.len());
        let (taken, rest) = self.rest.split_at(end);
        self.rest = rest;
        taken
    }

    fn note_repair(&mut self, defect: &'static str) {
        self.repair.get_or_insert(defect);
    }
}

/// Decodes UTF-8, reads invalid bytes as ISO 8859-1, and drops the characters that XML forbids.
pub(super) fn decode(bytes: &[u8]) -> String {
    let characters = bytes.utf8_chunks().flat_map(|chunk| {
        chunk.valid().chars().chain(chunk.invalid().iter().copied().map(char::from))
    });
    let text: String = characters.filter(|c| is_allowed(*c)).collect();
    text.replace("\r\n", "\n").replace('\r', "\n")
}

/// The XML name at the start of `text`, which is empty if there is none.
fn name(text: &str) -> &str {
    if !text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_') {
        return "";
    }
    let is_name = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-' | '.' | ':');
    &text[..text.find(|c| !is_name(c)).unwrap_or(text.len())]
}

/// Whether the text after a `<` is a structural element's name followed by an attribute.
fn is_structure(text: &str) -> bool {
    let element = name(text);
    if !STRUCTURE.contains(&element) {
        return false;
    }
    let rest = text[element.len()..].trim_start();
    let attribute = name(rest);
    !attribute.is_empty() && rest[attribute.len()..].trim_start().starts_with('=')
}

/// Decodes the reference `&name;`.
fn decode_reference(name: &str) -> Option<char> {
    let number = match name {
        "lt" => return Some('<'),
        "gt" => return Some('>'),
        "amp" => return Some('&'),
        "quot" => return Some('"'),
        "apos" => return Some('\''),
        _ => name.strip_prefix('#')?,
    };
    let code = match number.strip_prefix('x') {
        Some(hex) => u32::from_str_radix(hex, 16),
        None => number.parse(),
    };
    char::from_u32(code.ok()?).filter(|c| is_allowed(*c))
}

fn is_allowed(c: char) -> bool {
    matches!(c, '\t' | '\n' | '\r') || (c >= ' ' && !matches!(c, '\u{fffe}' | '\u{ffff}'))
}
