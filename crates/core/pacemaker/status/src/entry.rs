//! Sections as nested lists, and their text.

/// A line, or a list of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Entry {
    /// A list with its title.
    List {
        /// Without the colon.
        title: String,
        /// What is in it.
        entries: Vec<Entry>,
    },
    /// A line. In HTML of this class, where it has one.
    Item {
        /// Its text.
        text: String,
        /// The class of what it says: `rsc-ok`, `online`, ...
        class: Option<&'static str>,
    },
    /// A line in parts, each with its class, and what stands below it; HTML alone
    /// keeps them apart.
    Spans {
        /// The parts.
        spans: Vec<(Option<&'static str>, String)>,
        /// What stands below.
        entries: Vec<Entry>,
    },
    /// A part of a list: in text a line, and the rest further in; in HTML a list,
    /// or the rest alone where there is no title.
    Part {
        /// What it is called.
        title: Option<String>,
        /// What is in it.
        entries: Vec<Entry>,
    },
    /// A line that belongs to no list; HTML has none of them.
    Aside(String),
    /// An empty line.
    Blank,
}

impl Entry {
    /// A line without a class.
    pub(crate) fn item(text: impl Into<String>) -> Self {
        Self::Item { text: text.into(), class: None }
    }

    /// A list with a title.
    pub fn list(title: impl Into<String>, entries: Vec<Self>) -> Self {
        Self::List { title: title.into(), entries }
    }

    /// As text, `depth` levels in: titles and lines with stars, but for the
    /// outermost.
    pub fn write(&self, depth: usize, into: &mut String) {
        let indent = |into: &mut String| {
            into.push_str(&"  ".repeat(depth));
            if depth > 0 {
                into.push_str("* ");
            }
        };
        match self {
            Self::Blank => into.push('\n'),
            Self::Aside(text) => {
                into.push_str(text);
                into.push('\n');
            }
            Self::Item { text, .. } => {
                indent(into);
                into.push_str(text);
                into.push('\n');
            }
            Self::Part { title, entries } => {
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

impl Entry {
    /// As plain text: the lines alone, without titles, stars and blanks before them.
    pub fn write_plain(&self, into: &mut String) {
        let (line, entries): (Option<&str>, &[Self]) = match self {
            Self::Blank => (Some(""), &[]),
            Self::Item { text, .. } | Self::Aside(text) => (Some(text), &[]),
            Self::Part { title, entries } => (title.as_deref(), entries),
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

/// Puts a section behind others, a blank line between them.
pub(crate) fn join(entries: &mut Vec<Entry>, section: Vec<Entry>) {
    if !entries.is_empty() && !section.is_empty() {
        entries.push(Entry::Blank);
    }
    entries.extend(section);
}
