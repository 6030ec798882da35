//! A tokenizer for XML in the form that Pacemaker writes: elements, comments and indentation, with
//! each attribute as ` name="value"`.
//!
//! It reads each byte once, where the general parser reads it four times. It reports no errors: any
//! other input, valid or not, is left to the general parser.

use triomphe::Arc;

use super::builder::Builder;
use super::{ParseOptions, attrs};
use crate::chars::{ascii_name_len, first_bad_char, is_space, plain_prefix_len};
use crate::document::{AttrRecord, Document};
use crate::names::{Name, starts_with};
use crate::text::TextRef;

/// Parses the source, or returns `None` if the general parser must handle it.
pub(super) fn read(source: &Arc<String>, options: ParseOptions) -> Option<Document> {
    let mut tokenizer = Tokenizer { source, at: 0, builder: Builder::new(source, options) };
    loop {
        tokenizer.indentation()?;
        match tokenizer.rest() {
            [] => return tokenizer.builder.finish(source, source.len()).ok(),
            [b'<', b'/', ..] => tokenizer.end_tag()?,
            [b'<', b'!', b'-', b'-', ..] => tokenizer.comment()?,
            [b'<', ..] => tokenizer.start_tag()?,
            _ => return None,
        }
    }
}

struct Tokenizer<'s> {
    source: &'s str,
    at: usize,
    builder: Builder<'s>,
}

impl<'s> Tokenizer<'s> {
    fn indentation(&mut self) -> Option<()> {
        let start = self.at;
        self.at += self.rest().iter().take_while(|byte| is_space(**byte)).count();
        if self.at > start && self.builder.keeps_text() && !self.builder.is_outside() {
            self.builder.text(&self.source[start..self.at], start).ok()?;
        }
        Some(())
    }

    fn start_tag(&mut self) -> Option<()> {
        let start = self.at;
        let name = self.name()?;
        let (element, node) = self.builder.begin_tag(name, start).ok()?;
        let mut previous = element;
        let is_empty = loop {
            match self.rest() {
                [b' ', ..] => previous = self.attribute(element, previous)?,
                [b'>', ..] => break false,
                [b'/', b'>', ..] => break true,
                _ => return None,
            }
        };
        self.at += 1 + usize::from(is_empty);
        self.builder.finish_tag(node, start, self.at).ok()?;
        if is_empty {
            self.builder.end();
        }
        Some(())
    }

    #[inline]
    fn attribute(&mut self, element: Name, previous: Name) -> Option<Name> {
        let mut name = self.builder.likely_attribute(element, previous);
        if name == Name::NONE || !skip(self.source, &mut self.at, self.builder.names.quoted(name)) {
            let text = self.name()?;
            skip(self.source, &mut self.at, "=\"").then_some(())?;
            name = self.builder.name(text, self.at).ok()?;
            self.builder.update_prediction(element, previous, name);
        }
        if self.builder.seen.insert(name) {
            return None;
        }
        let mut len = plain_prefix_len(self.rest());
        if self.rest().get(len) == Some(&b'"') {
            let value = TextRef::in_source(self.at.try_into().ok()?, len.try_into().ok()?, true);
            self.builder.attrs.push(AttrRecord::new(name, value));
        } else {
            let rest = &self.source[self.at..];
            len = attrs::value(&mut self.builder, name, rest, b'"', self.at).ok()?;
            first_bad_char(&rest[..len]).is_none().then_some(())?;
        }
        self.at += len + 1;
        Some(name)
    }

    fn end_tag(&mut self) -> Option<()> {
        self.at += "</".len();
        let parts = [self.builder.open_name()?, ">"];
        parts.iter().all(|part| skip(self.source, &mut self.at, part)).then_some(())?;
        self.builder.close().ok()
    }

    fn comment(&mut self) -> Option<()> {
        let (text, rest) = self.source[self.at + "<!--".len()..].split_once("--")?;
        self.at = self.source.len() - rest.strip_prefix('>')?.len();
        first_bad_char(text).is_none().then_some(())?;
        self.builder.comment(text).ok()
    }

    /// Skips the `<` or space before a name, and takes the name if it is ASCII. The builder
    /// validates it.
    fn name(&mut self) -> Option<&'s str> {
        let rest = &self.source[self.at + 1..];
        let len = ascii_name_len(rest.as_bytes());
        self.at += 1 + len;
        rest.get(..len)
    }

    #[inline]
    fn rest(&self) -> &'s [u8] {
        &self.source.as_bytes()[self.at..]
    }
}

/// Advances over `expected` if the source continues with it.
#[inline]
fn skip(source: &str, at: &mut usize, expected: &str) -> bool {
    let is_next = starts_with(&source.as_bytes()[*at..], expected.as_bytes());
    *at += if is_next { expected.len() } else { 0 };
    is_next
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Form, NodeRef};

    const SAMPLE: &str = "<!-- a --> <cib epoch=\"1\">\n  <op id=\"a\" operation_key_of_it=\"\"/>\r\n\
        <op id=\"0123456789abcdefg\" operation_key_of_it=\"ä&amp;'>\t\" ie=\"\"> </op><!---->\n</cib>\n";

    /// Whether this tokenizer accepts the text. If so, the general parser must give the same tree.
    fn accepts(text: &str, options: ParseOptions) -> bool {
        let source = Arc::new(text.to_owned());
        let Some(simple) = read(&source, options) else { return false };
        let general = super::super::read(&source, options).expect(text);
        let shown = |document: &Document| {
            let lines: Vec<_> = document.root().descendants().map(NodeRef::line).collect();
            (document.to_text(Form::UNFORMATTED.with_text()), lines)
        };
        assert!(simple.same_as(&general), "{text:?}");
        assert_eq!(shown(&simple), shown(&general), "{text:?}");
        true
    }

    #[test]
    fn agrees_with_the_general_parser_after_any_edit_of_one_character() {
        for options in [ParseOptions::default(), ParseOptions::keeping_text()] {
            assert!(accepts(SAMPLE, options));
            for (at, old) in SAMPLE.char_indices() {
                let (head, tail) = (&SAMPLE[..at], &SAMPLE[at + old.len_utf8()..]);
                accepts(head, options);
                accepts(&[head, tail].concat(), options);
                for new in ('\0'..='\u{80}').chain(['\u{feff}', '\u{ffff}']) {
                    accepts(&format!("{head}{new}{tail}"), options);
                    accepts(&format!("{head}{new}{old}{tail}"), options);
                }
            }
        }
    }

    #[test]
    fn limits_apply() {
        assert!(!accepts(SAMPLE, ParseOptions { max_depth: 1, ..ParseOptions::default() }));
        assert!(!accepts(SAMPLE, ParseOptions { max_attributes: 2, ..ParseOptions::default() }));
    }
}
