//! Allows `unsafe` only in the io tier, and in modules of the lab and the fuzz driver that have an
//! exception. Each such module must give a reason, and each block needs a `SAFETY:` comment.

use super::lists::{self, EXCEPTIONS};
use super::scan::{Source, line_of, words};
use super::{Finding, Tree};

const RULE: &str = "unsafe";

/// The maximum number of lines between a `SAFETY:` comment and its block.
const MAX_COMMENT_DISTANCE: usize = 8;

/// The only crates outside io that may have exceptions.
const TEST_CRATES: [&str; 2] = ["crates/test/lab/", "tests/fuzz/src/"];

pub(super) fn check(tree: &Tree) -> Vec<Finding> {
    let entries = lists::exceptions(tree, "unsafe");
    let mut findings = Vec::new();
    let mut needed = Vec::new();
    for (path, source) in &tree.sources {
        let Some(at) = first_use(&source.code) else { continue };
        let is_listed = TEST_CRATES.iter().any(|directory| path.starts_with(directory))
            && entries.iter().any(|e| e.subject == *path);
        if tree.tier_of(path) == Some("io") || is_listed {
            needed.push(path.clone());
            findings.extend(without_reason(path, source));
            continue;
        }
        findings.push(Finding::new(
            format!("{path}:{}", line_of(&source.code, at)),
            RULE,
            "unsafe code outside the io tier",
            format!("use a safe call, or move it to a small module of an io crate (the lab: add `unsafe | {path} | reason` to {EXCEPTIONS})"),
        ));
    }
    findings
        .extend(lists::check_exceptions(RULE, &entries, |entry| needed.contains(&entry.subject)));
    findings
}

/// The offset of the first `unsafe` keyword or override of the `unsafe_code` lint.
fn first_use(code: &str) -> Option<usize> {
    let keyword = words(code).find(|(_, word)| *word == "unsafe").map(|(at, _)| at);
    let switch = ["allow(unsafe_code", "expect(unsafe_code"].iter().filter_map(|s| code.find(s));
    keyword.into_iter().chain(switch).min()
}

/// Finds lint overrides without a reason, and unsafe blocks without a `SAFETY:` comment.
fn without_reason(path: &str, source: &Source) -> Vec<Finding> {
    let mut findings = Vec::new();
    let comments: Vec<&str> = source.comments.lines().collect();
    for (at, _) in source.code.match_indices("(unsafe_code") {
        let line = line_of(&source.code, at);
        let statement = source.code[at..].split(']').next().unwrap_or_default();
        let near = comments[line.saturating_sub(2)..(line + 1).min(comments.len())].iter();
        if !statement.contains("reason") && near.clone().all(|comment| comment.trim().is_empty()) {
            findings.push(Finding::new(
                format!("{path}:{line}"),
                RULE,
                "the module does not say why it is unsafe",
                "add `reason = \"...\"` to the attribute, or a comment beside it",
            ));
        }
    }
    for (at, _) in words(&source.code).filter(|(_, word)| *word == "unsafe") {
        let rest = source.code[at + 6..].trim_start();
        if !rest.starts_with('{') && !rest.starts_with("impl") {
            continue;
        }
        let line = line_of(&source.code, at);
        let near =
            &comments[line.saturating_sub(MAX_COMMENT_DISTANCE + 1)..line.min(comments.len())];
        if !near.iter().any(|comment| comment.contains("SAFETY:")) {
            findings.push(Finding::new(
                format!("{path}:{line}"),
                RULE,
                "an unsafe block without a SAFETY comment",
                "explain above the block why it is sound: `// SAFETY: ...`",
            ));
        }
    }
    findings
}

#[cfg(test)]
mod tests;
