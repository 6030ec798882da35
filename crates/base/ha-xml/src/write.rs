//! Serializes a tree byte for byte as Pacemaker does.

use pcmk_types::FeatureSet;

use crate::chars::is_plain;
use crate::document::{AttrRecord, Document, NodeRef};
use crate::names::Name;

/// How values are escaped, which also affects digests. All variants write printable ASCII other
/// than `<>&"'` unchanged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Escaping {
    /// Pacemaker 2.1.8 and later (feature set 3.19.5). Control characters become numeric
    /// references, and character data is escaped too.
    #[default]
    Current,
    /// Pacemaker up to 2.1.7. A tab becomes four spaces, other control characters become backslash
    /// escapes, and an apostrophe is escaped. Character data is not escaped, and **neither is
    /// anything after a value's first non-ASCII character**. The output may therefore be malformed,
    /// but those peers compute their digests over it.
    Legacy,
    /// Pacemaker up to 2.1.2. This is [`Self::Legacy`], except that the whole value is escaped, and
    /// each byte of a non-ASCII character becomes an octal escape, sign-extended as on x86.
    Octal,
}

impl Escaping {
    /// The escaping that nodes with this feature set use.
    pub fn of(feature_set: FeatureSet) -> Self {
        match feature_set.in_effect() {
            it if it.has_current_escaping() => Self::Current,
            it if it.has_utf8_values() => Self::Legacy,
            _ => Self::Octal,
        }
    }
}

/// The options of serialization.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Form {
    /// Write one node per line, indented by two spaces per level, instead of a single line.
    pub formatted: bool,
    /// Include character data.
    pub text: bool,
    /// Omit the attributes that record the last update: `crm-debug-origin`, `cib-last-written`,
    /// `update-origin`, `update-client` and `update-user`.
    pub filtered: bool,
    pub escaping: Escaping,
}

impl Form {
    /// One node per line, as Pacemaker writes files and prints XML.
    pub const FORMATTED: Self =
        Self { formatted: true, text: false, filtered: false, escaping: Escaping::Current };
    /// A single line, as Pacemaker sends and digests XML.
    pub const UNFORMATTED: Self = Self { formatted: false, ..Self::FORMATTED };

    /// Includes character data.
    #[must_use]
    pub fn with_text(self) -> Self {
        Self { text: true, ..self }
    }

    #[must_use]
    pub fn escaped(self, escaping: Escaping) -> Self {
        Self { escaping, ..self }
    }

    /// Omits the attributes that record the last update.
    #[must_use]
    pub fn filtered(self) -> Self {
        Self { filtered: true, ..self }
    }
}

/// The attributes that a filtered form omits.
pub(crate) const FILTERED_ATTRIBUTES: [&str; 5] =
    ["crm-debug-origin", "cib-last-written", "update-origin", "update-client", "update-user"];

impl Document {
    /// The whole document as text.
    ///
    /// ```
    /// use ha_xml::{Document, Form};
    /// let doc = Document::parse(b"<a b='1'><c/></a>").unwrap();
    /// assert_eq!(doc.to_text(Form::UNFORMATTED), r#"<a b="1"><c/></a>"#);
    /// assert_eq!(doc.to_text(Form::FORMATTED), "<a b=\"1\">\n  <c/>\n</a>\n");
    /// ```
    pub fn to_text(&self, form: Form) -> String {
        let mut text = String::with_capacity(self.texts_bytes() + self.count() * 16 + 64);
        self.root().write(form, &mut text);
        text
    }
}

impl NodeRef<'_> {
    /// This node and its descendants as text.
    pub fn to_text(self, form: Form) -> String {
        let mut text = String::with_capacity(512);
        self.write(form, &mut text);
        text
    }

    /// Appends this node and its descendants to `into`.
    pub fn write(self, form: Form, into: &mut String) {
        self.write_at(form, 0, into);
    }

    /// Like [`NodeRef::write`], but indented by `depth` levels.
    pub fn write_at(self, form: Form, depth: usize, into: &mut String) {
        let mut writer = Writer { doc: self.document(), form, filter: [None; 5], into, depth };
        if form.filtered {
            writer.filter = FILTERED_ATTRIBUTES.map(|name| writer.doc.find_name(name));
        }
        writer.tree(self);
    }
}

struct Writer<'a, 'o> {
    doc: &'a Document,
    form: Form,
    filter: [Option<Name>; 5],
    into: &'o mut String,
    depth: usize,
}

impl Writer<'_, '_> {
    fn tree(&mut self, top: NodeRef<'_>) {
        let mut node = top;
        loop {
            self.open(node);
            if let Some(child) = node.first_child() {
                self.depth += 1;
                node = child;
                continue;
            }
            while node != top && node.next_sibling().is_none() {
                node = node.parent().expect("below the top");
                self.depth -= 1;
                self.close(node);
            }
            if node == top {
                return;
            }
            node = node.next_sibling().expect("checked above");
        }
    }

    fn open(&mut self, node: NodeRef<'_>) {
        match node.name_number() {
            Name::TEXT if !self.form.text => {}
            Name::TEXT => {
                self.indent();
                push_text(self.into, node.content(), self.form.escaping);
                self.end_line();
            }
            Name::CDATA => {
                // The parser merges adjacent sections, so the content may contain the terminator.
                let content = node.content().replace("]]>", "]]]]><![CDATA[>");
                self.wrapped("<![CDATA[", &content, "]]>");
            }
            Name::COMMENT => self.wrapped("<!--", node.content(), "-->"),
            _ => {
                self.indent();
                self.into.push('<');
                self.into.push_str(node.name());
                for attr in self.doc.attr_records(self.doc.record(node.id())) {
                    self.attr(*attr);
                }
                self.into.push_str(if node.first_child().is_none() { "/>" } else { ">" });
                self.end_line();
            }
        }
    }

    fn close(&mut self, node: NodeRef<'_>) {
        self.indent();
        self.into.push_str("</");
        self.into.push_str(node.name());
        self.into.push('>');
        self.end_line();
    }

    fn attr(&mut self, attr: AttrRecord) {
        if self.form.filtered && self.filter.contains(&Some(attr.name)) {
            return;
        }
        self.into.push_str(self.doc.names().quoted(attr.name));
        let value = self.doc.value(attr);
        if attr.value().is_plain() {
            self.into.push_str(value);
        } else {
            push_value(self.into, value, self.form.escaping);
        }
        self.into.push('"');
    }

    fn wrapped(&mut self, before: &str, content: &str, after: &str) {
        self.indent();
        self.into.extend([before, content, after]);
        self.end_line();
    }

    fn indent(&mut self) {
        const SPACES: &str = "                                ";
        if self.form.formatted {
            let mut remaining = self.depth * 2;
            while remaining > 0 {
                let part = remaining.min(SPACES.len());
                self.into.push_str(&SPACES[..part]);
                remaining -= part;
            }
        }
    }

    fn end_line(&mut self) {
        if self.form.formatted {
            self.into.push('\n');
        }
    }
}

/// Appends an attribute's value, escaped.
pub(crate) fn push_value(into: &mut String, value: &str, escaping: Escaping) {
    let mut rest = value;
    while let Some(at) = rest.bytes().position(|b| !is_plain(b)) {
        into.push_str(&rest[..at]);
        rest = &rest[at..];
        let c = rest.chars().next().expect("found above");
        match (c, escaping) {
            ('<', _) => into.push_str("&lt;"),
            ('>', _) => into.push_str("&gt;"),
            ('&', _) => into.push_str("&amp;"),
            ('"', _) => into.push_str("&quot;"),
            ('\'', Escaping::Legacy | Escaping::Octal) => into.push_str("&apos;"),
            ('\t', Escaping::Legacy | Escaping::Octal) => into.push_str("    "),
            ('\n', Escaping::Legacy | Escaping::Octal) => into.push_str("\\n"),
            ('\r', Escaping::Legacy | Escaping::Octal) => into.push_str("\\r"),
            (c, Escaping::Legacy | Escaping::Octal) if c.is_ascii_control() => {
                into.push_str(&format!("\\{:03o}", u32::from(c)));
            }
            (c, Escaping::Legacy) if !c.is_ascii() => return into.push_str(rest),
            (c, Escaping::Octal) if !c.is_ascii() => {
                for byte in rest[..c.len_utf8()].bytes() {
                    into.push_str(&format!("\\{:o}", i32::from(byte.cast_signed())));
                }
            }
            (c, Escaping::Current) if c.is_ascii_control() => {
                into.push_str(&format!("&#x{:02X};", u32::from(c)));
            }
            (c, _) => into.push(c),
        }
        rest = &rest[c.len_utf8()..];
    }
    into.push_str(rest);
}

/// Appends character data, which only the current escaping escapes.
fn push_text(into: &mut String, text: &str, escaping: Escaping) {
    if escaping != Escaping::Current {
        return into.push_str(text);
    }
    let mut rest = text;
    let special = |c: char| {
        matches!(c, '<' | '>' | '&') || (c.is_ascii_control() && !matches!(c, '\n' | '\t'))
    };
    while let Some(at) = rest.find(special) {
        into.push_str(&rest[..at]);
        let c = rest[at..].chars().next().expect("found above");
        match c {
            '<' => into.push_str("&lt;"),
            '>' => into.push_str("&gt;"),
            '&' => into.push_str("&amp;"),
            c => into.push_str(&format!("&#x{:02X};", u32::from(c))),
        }
        rest = &rest[at + 1..];
    }
    into.push_str(rest);
}

#[cfg(test)]
mod tests;
