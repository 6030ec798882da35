//! Encodings and invisible characters that editors and web pages leave in a file [CONF-3].
//!
//! This pass runs before the grammar and keeps line numbers. It repairs what has only one
//! possible meaning, and remembers the other unusual characters so that messages can name them.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

use crate::files::SourceFile;

/// Keys that accept any value upstream, and on which all nodes must agree. Repairing such a value
/// in a file that upstream accepts would separate this node from its upstream peers.
const SHARED_KEYS: [&str; 5] =
    ["broadcast", "clear_node_high_bit", "cluster_name", "name", "secauth"];
/// The value of this key is a secret, so it is never changed or described.
const SECRET_KEY: &str = "key";
/// How many lines one warning lists.
const MAX_LISTED_LINES: usize = 5;
const BYTE_ORDER_MARK: char = '\u{feff}';

/// A file that is ready for the grammar.
pub(crate) struct CleanText {
    pub(crate) bytes: Vec<u8>,
    pub(crate) remaining: UnusualCharacters,
    pub(crate) warnings: Vec<String>,
}

/// One character outside printable ASCII for each line that has any.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct UnusualCharacters(BTreeMap<u32, Character>);

/// Decodes a file and repairs its invisible characters.
pub(crate) fn clean(source: &SourceFile) -> CleanText {
    let bytes = decode(&source.bytes);
    let mut pass = RepairPass::run(&bytes, &SHARED_KEYS);
    // Upstream cannot read a file that needs repairs, so no upstream peer depends on its values.
    if !pass.repaired.0.is_empty() {
        pass = RepairPass::run(&bytes, &[]);
    }
    let file = &source.name;
    let mut warnings = Vec::new();
    if utf16_unit_reader(&source.bytes).is_some() {
        warnings.push(format!("{file}: the file is encoded in UTF-16; save it as UTF-8"));
    }
    if let Some(list) = pass.repaired.list_misleading() {
        warnings.push(format!("{file}: ignoring invisible characters: {list}"));
    }
    if let Some(list) = pass.remaining.list_misleading() {
        warnings
            .push(format!("{file}: these unusual characters are read as part of a value: {list}"));
    }
    CleanText { bytes: pass.output, remaining: pass.remaining, warnings }
}

/// Converts UTF-16 to UTF-8 with a byte order mark, and lines that end in a lone carriage return
/// to ordinary lines. Any other text is returned unchanged.
pub fn decode(bytes: &[u8]) -> Cow<'_, [u8]> {
    let mut text = Cow::Borrowed(bytes);
    if let Some(read_unit) = utf16_unit_reader(bytes) {
        let units = bytes.chunks(2).map(|pair| match *pair {
            [first, second] => read_unit([first, second]),
            _ => u16::from(pair[0]),
        });
        let chars = char::decode_utf16(units).map(|c| c.unwrap_or(char::REPLACEMENT_CHARACTER));
        let chars = chars.skip_while(|c| *c == BYTE_ORDER_MARK);
        let decoded: String = std::iter::once(BYTE_ORDER_MARK).chain(chars).collect();
        text = Cow::Owned(decoded.into_bytes());
    }
    if text.contains(&b'\r') && !text.contains(&b'\n') {
        text.to_mut().iter_mut().filter(|byte| **byte == b'\r').for_each(|byte| *byte = b'\n');
    }
    text
}

/// Recognizes UTF-16 by its byte order mark, or by four ASCII characters at the start.
fn utf16_unit_reader(bytes: &[u8]) -> Option<fn([u8; 2]) -> u16> {
    match bytes {
        [0xff, 0xfe, ..] | [1..=127, 0, 1..=127, 0, 1..=127, 0, 1..=127, 0, ..] => {
            Some(u16::from_le_bytes)
        }
        [0xfe, 0xff, ..] | [0, 1..=127, 0, 1..=127, 0, 1..=127, 0, 1..=127, ..] => {
            Some(u16::from_be_bytes)
        }
        _ => None,
    }
}

impl UnusualCharacters {
    /// Names the character that may explain an error: one in the blamed line, or else the first
    /// one in the file that is easily mistaken for ASCII.
    pub(crate) fn hint(&self, line: Option<u32>) -> Option<String> {
        let in_line = line.and_then(|line| self.0.get_key_value(&line));
        let (line, character) = in_line.or_else(|| self.misleading().next())?;
        Some(format!("line {line} contains {character}"))
    }

    fn note(&mut self, line: u32, character: Character) {
        let noted = self.0.entry(line).or_insert(character);
        if !noted.is_misleading() && character.is_misleading() {
            *noted = character;
        }
    }

    fn misleading(&self) -> impl Iterator<Item = (&u32, &Character)> {
        self.0.iter().filter(|(_, character)| character.is_misleading())
    }

    fn list_misleading(&self) -> Option<String> {
        let listed = self.misleading().take(MAX_LISTED_LINES);
        let mut items: Vec<String> =
            listed.map(|(line, character)| format!("{character} in line {line}")).collect();
        let more = self.misleading().count() - items.len();
        if more > 0 {
            items.push(format!("and others in {more} more lines"));
        }
        (!items.is_empty()).then(|| items.join(", "))
    }
}

/// One pass over a file, which copies it and repairs what it may.
#[derive(Default)]
struct RepairPass {
    output: Vec<u8>,
    repaired: UnusualCharacters,
    remaining: UnusualCharacters,
}

impl RepairPass {
    /// Copies `text` and repairs it, except for the values of `literal_keys`.
    fn run(text: &[u8], literal_keys: &[&str]) -> Self {
        let mut pass = Self::default();
        for (number, line) in (1..).zip(text.split_inclusive(|byte| *byte == b'\n')) {
            let ending = line.iter().rev().take_while(|byte| matches!(byte, b'\r' | b'\n')).count();
            let (content, mut ending) = line.split_at(line.len() - ending);
            pass.line(number, content, literal_keys);
            // Converting a file to CRLF twice doubles the carriage return.
            while ending.starts_with(b"\r\r") {
                pass.repaired.note(number, Character::Unicode('\r'));
                ending = &ending[1..];
            }
            pass.output.extend_from_slice(ending);
        }
        pass
    }

    fn line(&mut self, number: u32, line: &[u8], literal_keys: &[&str]) {
        if line.iter().all(|byte| is_plain(char::from(*byte))) {
            return self.output.extend_from_slice(line);
        }
        let start = self.output.len();
        let mark = line.iter().position(|byte| matches!(byte, b'#' | b':'));
        let (before_mark, from_mark) = line.split_at(mark.unwrap_or(line.len()));
        self.copy(number, before_mark, true);
        let key = self.output[start..].trim_ascii();
        let is_comment = key.is_empty() && from_mark.starts_with(b"#");
        if is_comment || key == SECRET_KEY.as_bytes() {
            return self.output.extend_from_slice(from_mark);
        }
        let is_literal = literal_keys.iter().any(|literal| literal.as_bytes() == key);
        self.copy(number, from_mark, !is_literal);
    }

    fn copy(&mut self, number: u32, bytes: &[u8], may_repair: bool) {
        for character in characters(bytes) {
            if let Some(replacement) = character.replacement().filter(|_| may_repair) {
                self.repaired.note(number, character);
                self.output.extend_from_slice(replacement.as_bytes());
                continue;
            }
            match character {
                Character::Byte(byte) => self.output.push(byte),
                Character::Unicode(c) => {
                    self.output.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes());
                }
            }
            if !matches!(character, Character::Unicode(c) if is_plain(c)) {
                self.remaining.note(number, character);
            }
        }
    }
}

fn is_plain(c: char) -> bool {
    c.is_ascii_graphic() || c == ' ' || c == '\t'
}

fn characters(bytes: &[u8]) -> impl Iterator<Item = Character> {
    bytes.utf8_chunks().flat_map(|chunk| {
        let invalid = chunk.invalid().iter().copied().map(Character::Byte);
        chunk.valid().chars().map(Character::Unicode).chain(invalid)
    })
}

/// A character, or a byte that is not valid UTF-8.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Character {
    Unicode(char),
    Byte(u8),
}

impl Character {
    fn replacement(self) -> Option<&'static str> {
        self.class()?.1
    }

    /// Whether a reader would overlook the character or mistake it for ASCII.
    fn is_misleading(self) -> bool {
        self.class().is_some()
    }

    /// The name of a misleading character, and its replacement if it has only one meaning.
    fn class(self) -> Option<(&'static str, Option<&'static str>)> {
        let c = match self {
            Self::Unicode(c) => c,
            // Latin-1 and Windows-1252.
            Self::Byte(0xa0) => '\u{a0}',
            Self::Byte(0x91..=0x94) => '\u{201c}',
            Self::Byte(_) => return None,
        };
        Some(match c {
            BYTE_ORDER_MARK => ("byte order mark", Some("")),
            '\u{a0}' | '\u{202f}' => ("no-break space", Some(" ")),
            '\u{1680}' | '\u{2000}'..='\u{200a}' | '\u{205f}' | '\u{3000}' => {
                ("Unicode space", Some(" "))
            }
            '\u{b}' | '\u{c}' => ("vertical space", Some(" ")),
            '\u{180e}' | '\u{200b}'..='\u{200d}' | '\u{2060}' => ("zero-width character", Some("")),
            '\u{ad}' => ("soft hyphen", Some("")),
            '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => {
                ("text direction mark", Some(""))
            }
            '\u{ab}' | '\u{bb}' | '\u{2018}'..='\u{201f}' => ("typographic quote", None),
            '\u{2010}'..='\u{2015}' | '\u{2212}' => ("typographic dash", None),
            '\u{ff01}'..='\u{ff5e}' => ("full-width character", None),
            '\u{85}' | '\u{2028}' | '\u{2029}' => ("Unicode line break", None),
            char::REPLACEMENT_CHARACTER => ("replacement character", None),
            '\r' => ("carriage return", None),
            c if c.is_control() && c != '\t' => ("control character", None),
            _ => return None,
        })
    }
}

impl fmt::Display for Character {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = self.class().map_or("not ASCII", |(name, _)| name);
        match self {
            Self::Unicode(c) => write!(f, "U+{:04X} ({name})", u32::from(*c)),
            Self::Byte(byte) => write!(f, "byte \\x{byte:02x} ({name})"),
        }
    }
}

#[cfg(test)]
mod tests;
