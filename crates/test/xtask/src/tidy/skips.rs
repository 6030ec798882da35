//! Checks `tests/allowed-skips`, the list of tests that CI may skip.
//!
//! A line has the form `PACKAGE TEST: reason`, with the test's name as the test binary lists it.
//! Golden, swap, mixed and checker tests must not be listed.

use super::lists::is_entry;
use super::{Finding, Tree};
use crate::test::ALLOWED_SKIPS;

const RULE: &str = "skips";

/// A test whose name contains one of these words may never be skipped.
const NEVER_SKIPPED: &[&str] = &["golden", "swap", "mixed", "checker"];

pub(super) fn check(tree: &Tree) -> Vec<Finding> {
    let Some(text) = tree.files.get(ALLOWED_SKIPS) else {
        let remedy = "restore the file, even if it has no entries";
        return vec![Finding::new(ALLOWED_SKIPS, RULE, "the file is missing", remedy)];
    };
    let entries = text.lines().enumerate().filter(|(_, line)| is_entry(line));
    entries.filter_map(|(at, line)| check_entry(tree, at + 1, line)).collect()
}

fn check_entry(tree: &Tree, line: usize, text: &str) -> Option<Finding> {
    let location = format!("{ALLOWED_SKIPS}:{line}");
    let report =
        |problem: String, remedy: &str| Some(Finding::new(&location, RULE, problem, remedy));
    let Some((name, _)) = text.split_once(": ").filter(|(_, reason)| !reason.trim().is_empty())
    else {
        return report("the entry has no reason".to_owned(), "PACKAGE TEST: reason");
    };
    let Some((package, test)) = name.split_once(' ') else {
        return report("the entry names no test".to_owned(), "PACKAGE TEST: reason");
    };
    if let Some(word) = NEVER_SKIPPED.iter().find(|word| name.contains(**word)) {
        return report(format!("a {word} test may never be skipped"), "make it run");
    }
    if !has_test(tree, package, test) {
        return report(format!("{package} has no test {test}"), "delete the line");
    }
    None
}

/// Whether the package has a function that is named like the last segment of the test's path.
fn has_test(tree: &Tree, package: &str, test: &str) -> bool {
    let Some(package) = tree.packages.iter().find(|p| p.name == package) else { return false };
    let last = test.rsplit("::").next().unwrap_or(test);
    let own = tree.sources.iter().filter(|(path, _)| path.starts_with(package.directory()));
    own.flat_map(|(_, source)| &source.functions).any(|f| f.path.last().is_some_and(|n| n == last))
}

#[cfg(test)]
mod tests;
