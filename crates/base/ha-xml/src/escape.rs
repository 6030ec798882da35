//! Escaping for XML and HTML that is written without a [`Document`](crate::Document).

use std::fmt::Write;

/// Which characters become references. `&`, `<` and `>` always do.
///
/// The variants exist because clients compare Systole's output with upstream's byte for byte.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Escape {
    /// Escapes only `&`, `<` and `>`.
    Markup,
    /// Also escapes `"`.
    DoubleQuoted,
    /// Also escapes `"` and `'`.
    AnyQuoted,
    /// Character data as libxml2 writes it: also the carriage return.
    Text,
    /// Like `Text`, and also every character outside ASCII.
    AsciiText,
    /// An attribute value as libxml2 writes it: also `"`, tab, line feed and carriage return.
    Attribute,
}

impl Escape {
    pub fn apply(self, text: &str) -> String {
        let mut escaped = String::with_capacity(text.len());
        self.push(text, &mut escaped);
        escaped
    }

    /// Appends the escaped text to `into`.
    pub fn push(self, text: &str, into: &mut String) {
        for c in text.chars() {
            match (c, self) {
                ('&', _) => into.push_str("&amp;"),
                ('<', _) => into.push_str("&lt;"),
                ('>', _) => into.push_str("&gt;"),
                ('"', Self::DoubleQuoted | Self::AnyQuoted | Self::Attribute) => {
                    into.push_str("&quot;");
                }
                ('\'', Self::AnyQuoted) => into.push_str("&apos;"),
                ('\r', Self::Text | Self::AsciiText | Self::Attribute) => into.push_str("&#13;"),
                ('\n', Self::Attribute) => into.push_str("&#10;"),
                ('\t', Self::Attribute) => into.push_str("&#9;"),
                (c, Self::AsciiText) if !c.is_ascii() => {
                    let _ = write!(into, "&#x{:X};", u32::from(c));
                }
                (c, _) => into.push(c),
            }
        }
    }
}

/// Replaces each control character that XML cannot hold with an octal escape such as `\033`, as
/// Pacemaker does with values from the command line.
pub fn escape_controls(value: &str) -> String {
    let mut escaped = String::with_capacity(value.len());
    for c in value.chars() {
        if c < ' ' && !matches!(c, '\t' | '\n' | '\r') {
            let _ = write!(escaped, "\\{:03o}", u32::from(c));
        } else {
            escaped.push(c);
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_variant_escapes_its_own_characters() {
        for (escape, expected) in [
            (Escape::Markup, "\"'\r\n\té"),
            (Escape::DoubleQuoted, "&quot;'\r\n\té"),
            (Escape::AnyQuoted, "&quot;&apos;\r\n\té"),
            (Escape::Text, "\"'&#13;\n\té"),
            (Escape::AsciiText, "\"'&#13;\n\t&#xE9;"),
            (Escape::Attribute, "&quot;'&#13;&#10;&#9;é"),
        ] {
            assert_eq!(escape.apply("<&>\"'\r\n\té"), format!("&lt;&amp;&gt;{expected}"));
        }
    }
}
