//! The tree of lists and lines that text and HTML output are rendered from.

/// A line, or a list of lines and lists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OutputItem {
    /// A list with a title.
    List {
        /// The title, without the colon that text output adds.
        title: String,
        entries: Vec<OutputItem>,
    },
    /// A single line.
    Item {
        text: String,
        /// The CSS class for HTML output, such as `rsc-ok` or `online`.
        class: Option<&'static str>,
    },
    /// A line that consists of spans, each with an optional CSS class. Text output concatenates
    /// them.
    Spans {
        spans: Vec<(Option<&'static str>, String)>,
        /// The items that are nested below the line.
        entries: Vec<OutputItem>,
    },
    /// A sublist whose title is optional and has no colon. Without a title, HTML output puts the
    /// items directly into the enclosing list.
    Sublist {
        title: Option<String>,
        entries: Vec<OutputItem>,
    },
    /// An unindented line that appears only in text output.
    TextOnly(String),
    Blank,
}

impl OutputItem {
    /// A line without a CSS class.
    pub(crate) fn item(text: impl Into<String>) -> Self {
        Self::Item { text: text.into(), class: None }
    }

    pub fn list(title: impl Into<String>, entries: Vec<Self>) -> Self {
        Self::List { title: title.into(), entries }
    }

    /// Renders the item as text, indented by `depth` levels. Lines below the top level have a
    /// bullet.
    pub fn write(&self, depth: usize, into: &mut String) {
        let indent = |into: &mut String| {
            into.push_str(&"  ".repeat(depth));
            if depth > 0 {
                into.push_str("* ");
            }
        };
        match self {
            Self::Blank => into.push('\n'),
            Self::TextOnly(text) => {
                into.push_str(text);
                into.push('\n');
            }
            Self::Item { text, .. } => {
                indent(into);
                into.push_str(text);
                into.push('\n');
            }
            Self::Sublist { title, entries } => {
                if let Some(title) = title {
                    indent(into);
                    into.push_str(title);
                    into.push('\n');
                }
                for entry in entries {
                    entry.write(depth + 1, into);
                }
            }
            Self::Spans { spans, entries } => {
                indent(into);
                into.extend(spans.iter().map(|(_, text)| text.as_str()));
                into.push('\n');
                for entry in entries {
                    entry.write(depth + 1, into);
                }
            }
            Self::List { title, entries } => {
                indent(into);
                into.push_str(title);
                into.push_str(":\n");
                for entry in entries {
                    entry.write(depth + 1, into);
                }
            }
        }
    }
}

impl OutputItem {
    /// Renders only the lines, without list titles, bullets or indentation.
    pub fn write_plain(&self, into: &mut String) {
        let (line, entries): (Option<&str>, &[Self]) = match self {
            Self::Blank => (Some(""), &[]),
            Self::Item { text, .. } | Self::TextOnly(text) => (Some(text), &[]),
            Self::Sublist { title, entries } => (title.as_deref(), entries),
            Self::Spans { spans, entries } => {
                into.extend(spans.iter().map(|(_, text)| text.as_str()));
                (Some(""), entries)
            }
            Self::List { entries, .. } => (None, entries),
        };
        if let Some(line) = line {
            into.push_str(line);
            into.push('\n');
        }
        entries.iter().for_each(|entry| entry.write_plain(into));
    }
}

/// Appends a section, separated from the previous one by a blank line.
pub(crate) fn join(entries: &mut Vec<OutputItem>, section: Vec<OutputItem>) {
    if !entries.is_empty() && !section.is_empty() {
        entries.push(OutputItem::Blank);
    }
    entries.extend(section);
}
