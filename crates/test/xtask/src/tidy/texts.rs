//! Finds unfinished code, leftover markers, machine-specific paths and broken links.

use super::scan::{is_word, line_of, words};
use super::{Finding, Tree};

const RULE: &str = "texts";

/// Macros that are placeholders for unwritten code.
const PLACEHOLDER_MACROS: &[&str] = &["todo", "unimplemented"];

/// Markers of unfinished work. They are split because this file is checked too.
const WORK_MARKERS: [&str; 2] = [concat!("FIX", "ME"), concat!("XX", "X")];

/// The prefix of paths that exist only on the development machine.
const MACHINE_PATH: &str = concat!("/wo", "rk/");

pub(super) fn check(tree: &Tree) -> Vec<Finding> {
    let mut findings = placeholder_macros(tree);
    findings.extend(work_markers(tree));
    findings.extend(machine_paths(tree));
    for (path, text) in tree.files.iter().filter(|(path, _)| is_document(path)) {
        findings.extend(dead_links(tree, path, text));
    }
    findings
}

fn is_document(path: &str) -> bool {
    path.ends_with(".md") && (path.starts_with("docs/") || !path.contains('/'))
}

fn placeholder_macros(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, source) in &tree.sources {
        for (at, word) in words(&source.code).filter(|(_, word)| PLACEHOLDER_MACROS.contains(word))
        {
            if source.code[at + word.len()..].starts_with('!') {
                let location = format!("{path}:{}", line_of(&source.code, at));
                findings.push(Finding::new(location, RULE, format!("{word}!"), "write the code"));
            }
        }
    }
    findings
}

/// Finds markers in the comments of Rust files, and anywhere in other files.
fn work_markers(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, text) in &tree.files {
        let text = tree.sources.get(path).map_or(text, |source| &source.comments);
        for (at, word) in words(text).filter(|(_, word)| WORK_MARKERS.contains(word)) {
            let location = format!("{path}:{}", line_of(text, at));
            let remedy = "finish the work, or open an issue and describe the limitation here";
            findings.push(Finding::new(location, RULE, format!("the mark {word}"), remedy));
        }
    }
    findings
}

fn machine_paths(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, text) in &tree.files {
        for (at, _) in text.match_indices(MACHINE_PATH) {
            let before = text[..at].chars().next_back().unwrap_or(' ');
            if is_word(before) || matches!(before, '.' | '-' | '}' | '~') {
                continue;
            }
            findings.push(Finding::new(
                format!("{path}:{}", line_of(text, at)),
                RULE,
                "a machine-specific path",
                "use a path relative to the repository root, or take it as an argument",
            ));
        }
    }
    findings
}

/// Finds links to missing files or headings.
fn dead_links(tree: &Tree, path: &str, text: &str) -> Vec<Finding> {
    let mut findings = Vec::new();
    let prose = without_code(text);
    for (at, _) in prose.match_indices("](") {
        let Some((target, _)) = prose[at + 2..].split_once([')', ' ', '\n']) else { continue };
        if target.contains("://") || target.starts_with("mailto:") {
            continue;
        }
        let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
        let file = if file.is_empty() { path.to_owned() } else { resolve(path, file) };
        let is_dead = match tree.files.get(&file) {
            Some(linked) if !anchor.is_empty() && file.ends_with(".md") => {
                !has_anchor(linked, anchor)
            }
            Some(_) => false,
            None => !tree.exists(&file),
        };
        if is_dead {
            let location = format!("{path}:{}", line_of(&prose, at));
            let problem = format!("the link {target} is broken");
            findings.push(Finding::new(
                location,
                RULE,
                problem,
                "link to an existing file and heading",
            ));
        }
    }
    findings
}

/// The text with code blocks and quoted code blanked.
fn without_code(text: &str) -> String {
    let mut prose = String::with_capacity(text.len());
    let mut in_block = false;
    for line in text.split_inclusive('\n') {
        if line.trim_start().starts_with("```") {
            in_block = !in_block;
            prose.push('\n');
        } else if in_block {
            prose.push('\n');
        } else {
            let outside = line.split('`').step_by(2);
            prose.push_str(&outside.collect::<Vec<&str>>().join("`"));
        }
    }
    prose
}

/// Converts a link that is relative to a document into a path from the repository's root.
fn resolve(document: &str, link: &str) -> String {
    let mut parts: Vec<&str> = document.split('/').collect();
    parts.pop();
    for part in link.split('/') {
        match part {
            "" | "." => {}
            ".." if parts.pop().is_some() => {}
            part => parts.push(part),
        }
    }
    parts.join("/")
}

/// Whether a document has a heading that renders with this anchor.
fn has_anchor(markdown: &str, anchor: &str) -> bool {
    let headings = markdown.lines().filter(|line| line.starts_with('#'));
    headings.map(slug).any(|slug| slug == anchor)
}

/// A heading's anchor: lower case, spaces as dashes, no punctuation.
fn slug(heading: &str) -> String {
    let text = heading.trim_start_matches('#').trim().to_lowercase();
    let kept = text.chars().filter(|c| is_word(*c) || matches!(c, '-' | ' '));
    kept.map(|c| if c == ' ' { '-' } else { c }).collect()
}

#[cfg(test)]
mod tests;
