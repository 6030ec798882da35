//! Checks the requirements that docs/spec/*.md define and that code and tests cite.
//!
//! A *safety* requirement names the function that enforces it. That function's file must contain
//! two mutants: one removes the rule, and one weakens it.
//!
//! A requirement is a paragraph that begins with `**ID**`, where an ID consists of capitals and a
//! number (`MIN-2`). A safety requirement continues with
//! `` (safety; enforced by `module::function`) ``.

use std::collections::{BTreeMap, BTreeSet};

use super::scan::{Function, line_of, words};
use super::{Finding, Tree};

const RULE: &str = "requirements";

/// The kinds of mutants that every safety requirement must have.
const MUTANTS: &[&str] = &["remove", "weaken"];

/// A requirement as its document states it.
#[derive(Debug)]
struct Requirement {
    id: String,
    location: String,
    /// The functions that enforce it, or `None` if it is not a safety requirement.
    enforcers: Option<Vec<String>>,
}

/// A call of `mutant::active` in the sources.
#[derive(Debug)]
struct Mutant {
    name: String,
    path: String,
    offset: usize,
}

pub(super) fn check(tree: &Tree) -> Vec<Finding> {
    let requirements = requirements(tree);
    let mutants = mutants(tree);
    let mut findings = duplicate_ids(&requirements);
    for requirement in &requirements {
        findings.extend(check_enforcement(tree, requirement, &mutants));
    }
    findings.extend(mutants.iter().filter_map(|m| orphan(tree, m, &requirements)));
    findings.extend(unknown_citations(tree, &requirements));
    findings
}

/// All requirements of all documents.
fn requirements(tree: &Tree) -> Vec<Requirement> {
    let mut found = Vec::new();
    for (path, text) in tree.files.iter().filter(|(path, _)| is_spec(path)) {
        let mut starts_paragraph = true;
        for (at, line) in text.lines().enumerate() {
            // The `**` is trimmed together with any list marker, so look for it in the prefix.
            let start = line.trim_start_matches(['-', '*', ' ']);
            let marker = &line[..line.len() - start.len()];
            if marker.ends_with("**") && (starts_paragraph || marker.contains('-')) {
                let rest = text.lines().skip(at + 1).take_while(|line| !line.trim().is_empty());
                let paragraph: Vec<&str> = std::iter::once(start).chain(rest).collect();
                found.extend(requirement(&paragraph.join(" "), format!("{path}:{}", at + 1)));
            }
            starts_paragraph = line.trim().is_empty() || line.starts_with('#');
        }
    }
    found
}

fn is_spec(path: &str) -> bool {
    path.starts_with("docs/spec/") && path.ends_with(".md")
}

/// Parses a requirement from its paragraph, which starts after the opening `**`.
fn requirement(paragraph: &str, location: String) -> Option<Requirement> {
    let (id, rest) = paragraph.split_once("**")?;
    if !is_id(id) {
        return None;
    }
    let annotation = annotation(rest.trim_start());
    let is_safety = words(annotation).next().is_some_and(|(_, word)| word == "safety");
    let quoted = annotation.split('`').skip(1).step_by(2);
    let enforcers: Vec<String> =
        quoted.map(|name| name.trim_end_matches("()").to_owned()).collect();
    Some(Requirement { id: id.to_owned(), location, enforcers: is_safety.then_some(enforcers) })
}

/// The content of the parentheses at the start of `text`, or nothing. A parenthesis inside
/// backticks does not close them.
fn annotation(text: &str) -> &str {
    let Some(inside) = text.strip_prefix('(') else { return "" };
    let mut is_quoted = false;
    let end = inside.find(|c| {
        is_quoted ^= c == '`';
        c == ')' && !is_quoted
    });
    &inside[..end.unwrap_or(0)]
}

/// Whether `text` is a requirement ID: capitals, a dash and digits.
fn is_id(text: &str) -> bool {
    text.split_once('-').is_some_and(|(word, number)| {
        word.len() > 1
            && word.chars().all(|c| c.is_ascii_uppercase())
            && !number.is_empty()
            && number.chars().all(|c| c.is_ascii_digit())
    })
}

fn duplicate_ids(requirements: &[Requirement]) -> Vec<Finding> {
    let mut seen: BTreeMap<&str, &str> = BTreeMap::new();
    let mut findings = Vec::new();
    for Requirement { id, location, .. } in requirements {
        if let Some(first) = seen.insert(id, location) {
            let problem = format!("{id} is already defined at {first}");
            findings.push(Finding::new(location, RULE, problem, "give it the next free number"));
        }
    }
    findings
}

/// Checks that a safety requirement's functions exist, and that their files contain both mutants.
fn check_enforcement(tree: &Tree, requirement: &Requirement, mutants: &[Mutant]) -> Vec<Finding> {
    let Requirement { id, location, enforcers: Some(enforcers) } = requirement else {
        return Vec::new();
    };
    let mut findings = Vec::new();
    let mut report = |problem: String, remedy: &str| {
        findings.push(Finding::new(location, RULE, problem, remedy));
    };
    if enforcers.is_empty() {
        report(
            format!("{id} is a safety requirement and names no function that enforces it"),
            "(safety; enforced by `module::function`)",
        );
        return findings;
    }
    let mut files = BTreeSet::new();
    for name in enforcers {
        let defining_files = files_with(tree, name);
        if defining_files.is_empty() {
            report(
                format!("{id} names {name}, which no crate defines"),
                "use the function's current name",
            );
        }
        files.extend(defining_files);
    }
    for kind in MUTANTS {
        let name = format!("{id}/{kind}");
        let mut candidates = mutants.iter().filter(|mutant| mutant.name == name);
        if !candidates.any(|mutant| files.contains(&mutant.path)) {
            report(
                format!("{id} has no mutant {name:?} beside {}", enforcers.join(", ")),
                "call `mutant::active` with this name where the function enforces the rule",
            );
        }
    }
    findings
}

/// The files that define a function whose path ends with `name`.
fn files_with(tree: &Tree, name: &str) -> BTreeSet<String> {
    let wanted: Vec<&str> = name.split("::").collect();
    let mut found = BTreeSet::new();
    for (path, source) in &tree.sources {
        let modules = module_path(tree, path);
        let is_wanted = |function: &Function| {
            let whole = modules.iter().chain(&function.path).map(String::as_str);
            whole.collect::<Vec<&str>>().ends_with(&wanted)
        };
        if source.functions.iter().any(is_wanted) {
            found.insert(path.clone());
        }
    }
    found
}

/// The module path of a file, starting with its crate's name.
fn module_path(tree: &Tree, path: &str) -> Vec<String> {
    let Some(package) = tree.owner(path) else { return Vec::new() };
    let inside = path.strip_prefix(package.directory()).unwrap_or(path);
    let inside = inside.strip_prefix("src/").unwrap_or(inside).trim_end_matches(".rs");
    let modules = inside.split('/').filter(|part| !matches!(*part, "lib" | "main" | "mod"));
    std::iter::once(package.name.replace('-', "_")).chain(modules.map(str::to_owned)).collect()
}

/// All calls of `mutant::active` with a literal name.
fn mutants(tree: &Tree) -> Vec<Mutant> {
    let mut found = Vec::new();
    for (path, source) in &tree.sources {
        for (offset, call) in source.code.match_indices("mutant::active(") {
            let Some(argument) = tree.files.get(path).map(|text| &text[offset + call.len()..])
            else {
                continue;
            };
            let literal = argument.trim_start().strip_prefix('"').and_then(|a| a.split_once('"'));
            let name = literal.map_or(String::new(), |(name, _)| name.to_owned());
            found.push(Mutant { name, path: path.clone(), offset });
        }
    }
    found
}

/// A mutant that belongs to no safety requirement.
fn orphan(tree: &Tree, mutant: &Mutant, requirements: &[Requirement]) -> Option<Finding> {
    let owner = mutant.name.split_once('/').filter(|(id, kind)| {
        let is_known = |r: &Requirement| r.id == *id && r.enforcers.is_some();
        MUTANTS.contains(kind) && requirements.iter().any(is_known)
    });
    if owner.is_some() {
        return None;
    }
    let line = line_of(&tree.sources[&mutant.path].code, mutant.offset);
    Some(Finding::new(
        format!("{}:{line}", mutant.path),
        RULE,
        format!("the mutant {:?} belongs to no safety requirement", mutant.name),
        "name it ID/remove or ID/weaken after a requirement of docs/spec, as a literal",
    ))
}

/// Finds IDs that a comment cites as `[ID]` but no document defines. Only prefixes that occur in
/// docs/spec are checked, so that `[UTF-8]` is not reported.
fn unknown_citations(tree: &Tree, requirements: &[Requirement]) -> Vec<Finding> {
    let family = |id: &str| id.split('-').next().unwrap_or_default().to_owned();
    let families: BTreeSet<String> = requirements.iter().map(|r| family(&r.id)).collect();
    let known: BTreeSet<&str> = requirements.iter().map(|r| r.id.as_str()).collect();
    let mut findings = Vec::new();
    for (path, source) in &tree.sources {
        for (at, _) in source.comments.match_indices('[') {
            let Some((id, _)) = source.comments[at + 1..].split_once(']') else { continue };
            if is_id(id) && families.contains(&family(id)) && !known.contains(id) {
                let location = format!("{path}:{}", line_of(&source.comments, at));
                let problem = format!("cites {id}, which no document defines");
                findings.push(Finding::new(
                    location,
                    RULE,
                    problem,
                    "cite a requirement of docs/spec",
                ));
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests;
