//! Rewrites text with unambiguous syntax errors into well-formed XML.
//!
//! Line breaks are neither added nor removed before the end of the root, so the line numbers of
//! later errors are those of the file. Errors that this pass does not recognize are copied for the
//! strict parser to report.

use std::collections::BTreeSet;

use crate::ParseError;

use crate::file::Ending;
use crate::file::error::{Repair, RepairKind, error_after, line_after, record_repair};

/// The repaired text, without an XML declaration.
pub(crate) fn repair(
    text: &str,
    ending: Ending,
    repairs: &mut Vec<Repair>,
) -> Result<String, ParseError> {
    let out = String::with_capacity(text.len());
    let mut scanner = Scanner { text, at: 0, out, open: Vec::new(), root_seen: false, repairs };
    while scanner.at < text.len() {
        scanner.next_item()?;
    }
    scanner.close_root(ending)?;
    Ok(scanner.out)
}

struct Scanner<'a> {
    text: &'a str,
    at: usize,
    out: String,
    open: Vec<OpenElement<'a>>,
    root_seen: bool,
    repairs: &'a mut Vec<Repair>,
}

struct OpenElement<'a> {
    name: &'a str,
    /// The offset of its start tag.
    at: usize,
    last_child: Option<&'a str>,
}

impl<'a> Scanner<'a> {
    fn next_item(&mut self) -> Result<(), ParseError> {
        let rest = self.rest();
        let starts_with = |start: &str| {
            rest.get(..start.len()).is_some_and(|found| found.eq_ignore_ascii_case(start))
        };
        if starts_with("<!--") {
            self.comment()
        } else if starts_with("<?") {
            self.instruction()
        } else if self.open.is_empty() && self.root_seen {
            self.after_root()
        } else if starts_with("<![CDATA[") {
            self.copy(self.length_through("]]>", "CDATA section")?);
            Ok(())
        } else if starts_with("<!DOCTYPE") && !self.root_seen {
            self.document_type()
        } else if starts_with("</") {
            self.end_tag()
        } else if starts_with("<") {
            self.start_tag()
        } else {
            self.character_data();
            Ok(())
        }
    }

    fn comment(&mut self) -> Result<(), ParseError> {
        let Some((body, _)) = self.rest()["<!--".len()..].split_once("-->") else {
            return Err(self.error("the comment is not closed; end it with -->"));
        };
        // A comment that lost its end would swallow the elements up to the next comment.
        if body.contains("<!--") {
            let reason = "the comment contains another <!--; end it with --> before the next one";
            return Err(self.error(reason));
        }
        if body.contains("--") || body.ends_with('-') {
            self.record_repair(RepairKind::DashesInComment);
        }
        self.out.push_str("<!--");
        let mut chars = body.chars().peekable();
        while let Some(c) = chars.next() {
            self.out.push(if is_control(c) { ' ' } else { c });
            if c == '-' && chars.peek().is_none_or(|next| *next == '-') {
                self.out.push(' ');
            }
        }
        self.out.push_str("-->");
        self.at += body.len() + "<!---->".len();
        Ok(())
    }

    /// Skips a processing instruction or the XML declaration, replacing it with spaces.
    fn instruction(&mut self) -> Result<(), ParseError> {
        let is_declaration = self.rest().starts_with("<?xml ");
        let len = match is_declaration {
            // A declaration has no > of its own, so a forgotten ? does no harm.
            true => self.length_through(">", "XML declaration")?,
            false => self.length_through("?>", "processing instruction")?,
        };
        if is_declaration && self.rest()[1..len].contains('<') {
            return Err(self.error("the XML declaration is not closed; end it with ?>"));
        }
        if is_declaration && self.at > 0 {
            self.record_repair(RepairKind::MisplacedDeclaration);
        }
        self.blank(len);
        Ok(())
    }

    /// Skips a DOCTYPE. Its entities stay undefined, so any use of one is rejected.
    fn document_type(&mut self) -> Result<(), ParseError> {
        let rest = self.rest();
        let (mut at, mut in_subset) = (1, false);
        while let Some(found) =
            rest.get(at..).and_then(|it| it.find(['"', '\'', '[', ']', '<', '>']))
        {
            at += found;
            let through = |end: &str| rest[at + 1..].find(end).map(|len| 1 + len + end.len());
            let len = match rest.as_bytes()[at] {
                b'"' | b'\'' => through(&rest[at..=at]),
                b'<' if !in_subset => None,
                b'<' if rest[at..].starts_with("<!--") => through("-->"),
                b'>' if !in_subset => {
                    self.record_repair(RepairKind::DocumentType);
                    self.blank(at + 1);
                    return Ok(());
                }
                bracket @ (b'[' | b']') => {
                    in_subset = bracket == b'[';
                    Some(1)
                }
                _ => Some(1),
            };
            let Some(len) = len else { break };
            at += len;
        }
        Err(self.error("the DOCTYPE is not closed; remove it"))
    }

    fn start_tag(&mut self) -> Result<(), ParseError> {
        let at = self.at;
        self.copy(1);
        let name = leading_name(self.rest());
        if name.is_empty() {
            return Err(self.error("a name is missing after <; in text, write &lt;"));
        }
        self.copy(name.len());
        self.root_seen = true;
        if let Some(parent) = self.open.last_mut() {
            parent.last_child = Some(name);
        }
        let mut seen = BTreeSet::new();
        loop {
            let spaced = self.spaces();
            let rest = self.rest();
            if rest.starts_with('>') {
                self.copy(1);
                self.open.push(OpenElement { name, at, last_child: None });
                return Ok(());
            }
            if let Some(end) = ["/>", "\\>", "/ >"].into_iter().find(|end| rest.starts_with(end)) {
                if end != "/>" {
                    self.record_repair(RepairKind::StartTag);
                }
                self.at += end.len();
                self.out.push_str("/>");
                return Ok(());
            }
            self.attribute(name, spaced, &mut seen)?;
        }
    }

    fn attribute(
        &mut self,
        element: &str,
        spaced: bool,
        seen: &mut BTreeSet<(&'a str, &'a str)>,
    ) -> Result<(), ParseError> {
        let (start, out_len) = (self.at, self.out.len());
        let name = leading_name(self.rest());
        if name.is_empty() {
            let reason = format!("the tag <{element}> is not closed; check its quotes and its >");
            return Err(self.error(reason));
        }
        if !spaced {
            self.record_repair(RepairKind::StartTag);
            self.out.push(' ');
        }
        self.copy(name.len());
        self.spaces();
        let has_equals = self.rest().starts_with('=');
        self.copy(usize::from(has_equals));
        self.spaces();
        let quote = self.rest().chars().next().filter(|c| has_equals && matches!(c, '"' | '\''));
        let Some(quote) = quote else {
            let reason = format!(
                "attribute {name} has no value in quotes; write {name}=\"...\" with straight \
                 quotes, and check the quotes before it"
            );
            return Err(self.error(reason));
        };
        let value = self.value(name, quote)?;
        // A repetition with another value is ambiguous, so it is left for the parser to reject.
        if !seen.insert((name, value)) {
            self.record_repair(RepairKind::StartTag);
            let len = self.at - start;
            self.at = start;
            self.out.truncate(out_len);
            self.blank(len);
        }
        Ok(())
    }

    /// Copies a value with its quotes, and returns it as the file has it.
    fn value(&mut self, name: &str, quote: char) -> Result<&'a str, ParseError> {
        let value = self.rest()[1..].split_once(quote).map(|(value, _)| value);
        // A `<` after a `>` or a line break is probably the next tag, not text.
        let reaches_next_tag = |value: &&str| {
            value.rsplit_once('<').is_some_and(|(before, _)| before.contains(['>', '\n']))
        };
        let Some(value) = value.filter(|value| !reaches_next_tag(value)) else {
            let reason = format!(
                "the value of attribute {name} is not closed; add the missing {quote}, or write \
                 &lt; for a < inside it"
            );
            return Err(self.error(reason));
        };
        self.copy(1);
        for c in value.chars() {
            match c {
                '<' => self.escape(c, "&lt;"),
                '&' if !starts_reference(self.rest()) => self.escape(c, "&amp;"),
                _ => self.copy(c.len_utf8()),
            }
        }
        self.copy(1);
        Ok(value)
    }

    fn end_tag(&mut self) -> Result<(), ParseError> {
        let name = leading_name(&self.rest()[2..]);
        // Close an unclosed element only if it has no child elements. `<a><b></a>` can only mean an
        // empty b, but any children of b might be meant as its siblings.
        if let [.., parent, inner] = &self.open[..]
            && inner.name != name
            && parent.name == name
            && inner.last_child.is_none()
        {
            self.add_end_tag();
        }
        match self.open.pop() {
            Some(open) if open.name == name => {}
            Some(open) => {
                let reason = format!("found </{name}>, but {}", self.not_closed(&open));
                return Err(self.error(reason));
            }
            None => return Err(self.error(format!("</{name}> has no start tag; remove it"))),
        }
        self.copy(2 + name.len());
        self.spaces();
        if !self.rest().starts_with('>') {
            return Err(self.error(format!("the end tag </{name}> lacks its >")));
        }
        self.copy(1);
        Ok(())
    }

    fn character_data(&mut self) {
        let text = self.rest().split('<').next().unwrap_or_default();
        for c in text.chars() {
            match c {
                '&' if !starts_reference(self.rest()) => self.escape(c, "&amp;"),
                '>' if self.out.ends_with("]]") => self.escape(c, "&gt;"),
                _ if is_control(c) || (self.open.is_empty() && is_invisible(c)) => {
                    self.record_repair(RepairKind::InvisibleCharacter);
                    self.blank(c.len_utf8());
                }
                _ => self.copy(c.len_utf8()),
            }
        }
    }

    /// Skips one character after the root element, unless it starts another element.
    fn after_root(&mut self) -> Result<(), ParseError> {
        let name = self.rest().strip_prefix('<').map(leading_name).unwrap_or_default();
        if !name.is_empty() {
            let reason = format!(
                "<{name}> comes after the end of the root element; move it inside, or remove an \
                 extra end tag before it"
            );
            return Err(self.error(reason));
        }
        let c = self.rest().chars().next().unwrap_or(' ');
        if !c.is_ascii_whitespace() {
            self.record_repair(RepairKind::TrailingText);
        }
        self.at += c.len_utf8();
        Ok(())
    }

    /// Handles elements that are still open at the end of the input. Adds the root's end tag if
    /// only that tag is missing and no element can have been lost with it, and otherwise returns an
    /// error.
    fn close_root(&mut self, ending: Ending) -> Result<(), ParseError> {
        let Some(innermost) = self.open.last() else { return Ok(()) };
        // The status section is the last part of a CIB.
        let is_whole_cib = innermost.name == "cib" && innermost.last_child == Some("status");
        if self.open.len() == 1 && (ending == Ending::Complete || is_whole_cib) {
            self.add_end_tag();
            return Ok(());
        }
        let reason = format!("the input may be truncated: {}", self.not_closed(innermost));
        Err(self.error(reason))
    }

    fn add_end_tag(&mut self) {
        self.record_repair(RepairKind::MissingEndTag);
        if let Some(open) = self.open.pop() {
            self.out.extend(["</", open.name, ">"]);
        }
    }

    fn not_closed(&self, open: &OpenElement<'_>) -> String {
        let (name, line) = (open.name, line_after(&self.text[..open.at]));
        format!("<{name}> of line {line} is not closed; end it with /> or </{name}>")
    }

    /// Copies the white space inside a tag, and returns whether there was any.
    fn spaces(&mut self) -> bool {
        let start = self.at;
        for c in self.rest().chars() {
            if matches!(c, ' ' | '\t' | '\n' | '\r') {
                self.copy(1);
            } else if is_invisible(c) {
                self.record_repair(RepairKind::InvisibleCharacter);
                self.blank(c.len_utf8());
            } else {
                break;
            }
        }
        self.at > start
    }

    fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    /// The length of the construct that starts here and ends with `end`.
    fn length_through(&self, end: &str, construct: &str) -> Result<usize, ParseError> {
        let len = self.rest()[2..].find(end).map(|found| 2 + found + end.len());
        len.ok_or_else(|| self.error(format!("the {construct} is not closed; end it with {end}")))
    }

    fn copy(&mut self, len: usize) {
        self.out.push_str(&self.rest()[..len]);
        self.at += len;
    }

    /// Replaces `len` bytes with spaces, keeping line breaks.
    fn blank(&mut self, len: usize) {
        self.out.extend(self.rest()[..len].chars().map(|c| if c == '\n' { c } else { ' ' }));
        self.at += len;
    }

    fn escape(&mut self, c: char, reference: &str) {
        self.record_repair(RepairKind::UnescapedCharacter);
        self.out.push_str(reference);
        self.at += c.len_utf8();
    }

    fn record_repair(&mut self, kind: RepairKind) {
        record_repair(self.repairs, kind, &self.text[..self.at]);
    }

    fn error(&self, reason: impl Into<String>) -> ParseError {
        error_after(&self.text[..self.at], reason.into())
    }
}

/// The name at the start of `text`. The strict parser validates its characters.
fn leading_name(text: &str) -> &str {
    let is_part = |c: char| match c.is_ascii() {
        true => c.is_ascii_alphanumeric() || matches!(c, '_' | ':' | '-' | '.'),
        false => !is_invisible(c),
    };
    &text[..text.find(|c| !is_part(c)).unwrap_or(text.len())]
}

/// Whether the `&` at the start of `text` begins something like `&name;` or `&#10;`.
fn starts_reference(text: &str) -> bool {
    let after = text[1..].strip_prefix('#').unwrap_or(&text[1..]);
    let name = leading_name(after);
    !name.is_empty() && after[name.len()..].starts_with(';')
}

/// A character that XML forbids everywhere, such as NUL or a form feed.
fn is_control(c: char) -> bool {
    c < ' ' && !matches!(c, '\t' | '\n' | '\r')
}

/// A character that looks like a space or like nothing, such as a no-break space.
fn is_invisible(c: char) -> bool {
    is_control(c)
        || (c.is_whitespace() && !c.is_ascii())
        || matches!(c, '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}')
}
