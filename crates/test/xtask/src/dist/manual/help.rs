//! Parses the option list in a program's help.
//!
//! A group title starts in the first column and ends with a colon. An option line starts with two
//! spaces and a dash. It lists the spellings, such as `-f, --file=FILE`, `--show[=HOW]` or
//! `-n NODE`, and the description follows after two or more spaces or on the next line.
//! Continuation lines are indented further. All other lines are ignored.

use std::iter::from_fn;

use crate::run::Failure;

/// The options below one title.
#[derive(Debug)]
pub(super) struct OptionGroup {
    pub(super) title: String,
    pub(super) options: Vec<HelpOption>,
}

/// One option with all its aliases.
#[derive(Debug)]
pub(super) struct HelpOption {
    pub(super) spellings: Vec<Spelling>,
    pub(super) description: String,
}

/// One way to write an option.
#[derive(Debug)]
pub(super) struct Spelling {
    /// The name with its dashes.
    pub(super) name: String,
    /// The text after the name, with its separator: `=FILE`, `[=HOW]`, ` NODE` or nothing.
    pub(super) value: String,
}

impl HelpOption {
    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.spellings.iter().map(|spelling| spelling.name.as_str())
    }

    /// The value of the option. A help shows it only once, usually after the last spelling.
    pub(super) fn value(&self) -> Option<&str> {
        let mut values = self.spellings.iter().map(|spelling| spelling.value.as_str());
        values.find(|value| !value.is_empty())
    }
}

/// The options of all groups.
pub(super) fn options(groups: &[OptionGroup]) -> impl Iterator<Item = &HelpOption> {
    groups.iter().flat_map(|group| &group.options)
}

/// The groups that have options, in the order of the help.
///
/// # Errors
/// When there is no option, or a line looks like an option but does not follow the format.
pub(super) fn parse(help: &str) -> Result<Vec<OptionGroup>, Failure> {
    // Such a line would pass as prose or as a continuation, and its option would be lost.
    let is_misplaced = |line: &&str| {
        indent(line) != 2 && line.trim().starts_with('-') && line.trim().contains("  ")
    };
    if let Some(line) = help.lines().find(is_misplaced) {
        return Err(Failure(format!("the option line {line:?} must start with two spaces")));
    }
    let mut groups = Vec::new();
    let mut group = OptionGroup { title: "Options".to_owned(), options: Vec::new() };
    let mut lines = help.lines().map(str::trim_end).peekable();
    while let Some(line) = lines.next() {
        if line.starts_with("  -") {
            let continuation: Vec<&str> =
                from_fn(|| lines.next_if(|next| indent(next) > 2)).collect();
            group.options.push(parse_option(line.trim_start(), &continuation)?);
        } else if let Some(title) = line.strip_suffix(':').filter(|_| indent(line) == 0) {
            groups.push(group);
            group = OptionGroup { title: title.to_owned(), options: Vec::new() };
        }
    }
    groups.push(group);
    groups.retain(|group| !group.options.is_empty());
    if groups.is_empty() {
        return Err(Failure::new("the help lists no options"));
    }
    Ok(groups)
}

fn parse_option(line: &str, continuation: &[&str]) -> Result<HelpOption, Failure> {
    let (head, start) = line.split_once("  ").unwrap_or((line, ""));
    let spellings: Option<Vec<Spelling>> = head.split(", ").map(parse_spelling).collect();
    let spellings = spellings.ok_or_else(|| {
        Failure(format!(
            "cannot parse the option line {line:?}; expected `-x, --long=VALUE`, two spaces and \
             the description"
        ))
    })?;
    let mut words: Vec<&str> = start.split_whitespace().collect();
    words.extend(continuation.iter().copied().flat_map(str::split_whitespace));
    if words.is_empty() {
        return Err(Failure(format!("the option {head:?} has no description")));
    }
    Ok(HelpOption { spellings, description: words.join(" ") })
}

fn parse_spelling(text: &str) -> Option<Spelling> {
    let (name, value) = text.split_at(text.find([' ', '=', '[']).unwrap_or(text.len()));
    let letters = name.strip_prefix("--").or_else(|| name.strip_prefix('-'))?;
    // Completion scripts put names between single quotes without escaping them.
    let is_name = !letters.is_empty()
        && letters.chars().all(|c| c.is_ascii_alphanumeric() || "-_?$".contains(c));
    // Lowercase words after a value are a description that follows only one space.
    let has_prose =
        value.trim_start().contains(' ') && value.contains(|c: char| c.is_ascii_lowercase());
    (is_name && !has_prose).then(|| Spelling { name: name.to_owned(), value: value.to_owned() })
}

fn indent(line: &str) -> usize {
    line.len() - line.trim_start().len()
}
