//! Writes plain text and option lists as roff.

use super::help::{HelpOption, OptionGroup, Spelling};

/// Switches off hyphenation, which splits the option names and paths that readers search for, and
/// justification, which leaves wide gaps around them. The man macros restore both from HY and AD.
const LAYOUT: &str = ".nr HY 0\n.nh\n.ds AD l\n.ad l\n";

/// A page with the layout that all pages share.
pub(super) fn with_layout(page: &str) -> String {
    let mut roff = String::new();
    for line in page.split_inclusive('\n') {
        roff.push_str(line);
        if line.starts_with(".TH ") {
            roff.push_str(LAYOUT);
        }
    }
    roff
}

/// The content of an OPTIONS section. Groups that only select a part of the help come last.
pub(super) fn options(groups: &[OptionGroup]) -> String {
    let prints_help = |option: &HelpOption| option.names().any(|name| name.starts_with("--help"));
    let mut sorted: Vec<&OptionGroup> = groups.iter().collect();
    sorted.sort_by_key(|group| group.options.iter().all(prints_help));
    let mut roff = String::new();
    for group in sorted {
        if groups.len() > 1 {
            roff.push_str(&format!(".SS \"{}\"\n", escape(&group.title)));
        }
        for option in &group.options {
            let spellings: Vec<String> = option.spellings.iter().map(spelling).collect();
            roff.push_str(&item(&spellings.join(", "), &option.description));
        }
    }
    roff
}

fn spelling(Spelling { name, value }: &Spelling) -> String {
    let placeholder = value.trim_start_matches([' ', '=', '[']).trim_end_matches(']');
    match value.split_once(placeholder).filter(|_| !placeholder.is_empty()) {
        Some((open, close)) => {
            format!("{}{open}\\fI{}\\fR{close}", bold(name), escape(placeholder))
        }
        None => bold(name),
    }
}

/// A list item. `tag` is roff and `text` is plain text.
pub(super) fn item(tag: &str, text: &str) -> String {
    format!(".TP\n{tag}\n{}", paragraphs(text, ".IP"))
}

/// Plain text, with the macro `separator` in place of each blank line.
pub(super) fn paragraphs(text: &str, separator: &str) -> String {
    let lines: Vec<&str> = text.lines().map(str::trim).collect();
    let blocks = lines.split(|line| line.is_empty()).filter(|block| !block.is_empty());
    let blocks: Vec<String> = blocks.map(|block| text_line(&block.join(" "))).collect();
    blocks.join(format!("{separator}\n").as_str())
}

pub(super) fn bold(name: &str) -> String {
    format!("\\fB{}\\fR", escape(name))
}

fn text_line(text: &str) -> String {
    let words: Vec<&str> = text.split_whitespace().collect();
    format!("{}\n", escape(&words.join(" ")))
}

/// Escapes text so that it is not read as a request, and so that each character is printed as
/// itself instead of as a typographic variant that a shell would not accept.
pub(super) fn escape(text: &str) -> String {
    let mut roff = String::from(if text.starts_with('.') { "\\&" } else { "" });
    for c in text.chars() {
        match c {
            '\\' => roff.push_str("\\e"),
            '-' => roff.push_str("\\-"),
            '\'' => roff.push_str("\\(aq"),
            '"' => roff.push_str("\\(dq"),
            '`' => roff.push_str("\\(ga"),
            '^' => roff.push_str("\\(ha"),
            '~' => roff.push_str("\\(ti"),
            _ if c.is_ascii() => roff.push(c),
            _ => roff.push_str(&format!("\\[u{:04X}]", u32::from(c))),
        }
    }
    roff
}
