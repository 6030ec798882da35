//! The list of cases that a comparison must keep passing.
//!
//! Each line names a case, followed by the artefacts in which it is known to differ. Any other
//! difference fails. A known difference that disappears also fails until the list is updated,
//! because it could otherwise return unnoticed.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use crate::run::Failure;

/// The artefacts in which a case differs.
pub(crate) type Differences = BTreeSet<&'static str>;

/// The content of a ratchet file.
#[derive(Debug, Default)]
pub(crate) struct Ratchet {
    comments: Vec<String>,
    known: BTreeMap<String, BTreeSet<String>>,
}

impl Ratchet {
    /// # Errors
    /// When the file is missing or lists no case.
    pub(crate) fn read(path: &Path) -> Result<Self, Failure> {
        let failed = |why: String| Failure(format!("{}: {why}; restore it", path.display()));
        let ratchet =
            Self::parse(&std::fs::read_to_string(path).map_err(|e| failed(e.to_string()))?);
        if ratchet.known.is_empty() {
            return Err(failed("it lists no case".to_owned()));
        }
        Ok(ratchet)
    }

    fn parse(text: &str) -> Self {
        let (comments, lines): (Vec<&str>, _) = text.lines().partition(|l| l.starts_with('#'));
        let entry = |line: &str| {
            let mut words = line.split_whitespace().map(str::to_owned);
            Some((words.next()?, words.collect()))
        };
        let comments = comments.into_iter().map(str::to_owned).collect();
        Self { comments, known: lines.into_iter().filter_map(entry).collect() }
    }

    /// The names of the listed cases, sorted.
    pub(crate) fn cases(&self) -> impl Iterator<Item = &String> {
        self.known.keys()
    }

    /// Compares a listed case with its entry.
    ///
    /// # Errors
    /// When it differs in other artefacts than the entry names.
    pub(crate) fn check(&self, case: &str, found: &Differences) -> Result<(), Failure> {
        let known = self.known.get(case).ok_or_else(|| Failure::new("is not listed"))?;
        let new: Vec<&str> = found.iter().copied().filter(|name| !known.contains(*name)).collect();
        if !new.is_empty() {
            return Err(Failure(format!("differs in {}", new.join(", "))));
        }
        match known.iter().find(|name| !found.contains(name.as_str())) {
            Some(name) => Err(Failure(format!("no longer differs in {name}; run --update"))),
            None => Ok(()),
        }
    }

    /// The text of the file with the entries of these cases replaced.
    pub(crate) fn updated(mut self, results: &BTreeMap<String, Differences>) -> String {
        for (case, found) in results {
            self.known.insert(case.clone(), found.iter().map(|name| (*name).to_owned()).collect());
        }
        let line = |(case, known): (String, BTreeSet<String>)| {
            [case].into_iter().chain(known).collect::<Vec<_>>().join(" ")
        };
        let lines = self.comments.into_iter().chain(self.known.into_iter().map(line));
        lines.map(|line| line + "\n").collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "# heading\nequal\nknown graph\n";

    fn check(case: &str, found: &[&'static str]) -> Result<(), String> {
        Ratchet::parse(TEXT).check(case, &found.iter().copied().collect()).map_err(|why| why.0)
    }

    #[test]
    fn a_fix_in_one_case_does_not_hide_a_regression_in_another() {
        assert_eq!(check("equal", &["graph"]), Err("differs in graph".into()));
        assert!(check("known", &[]).unwrap_err().starts_with("no longer differs in graph"));
        assert_eq!(check("known", &["graph", "dot"]), Err("differs in dot".into()));
        assert_eq!(check("known", &["graph"]), Ok(()));
    }

    #[test]
    fn a_missing_or_empty_file_is_an_error() {
        assert!(Ratchet::read(Path::new("/nonexistent")).is_err());
        assert!(Ratchet::read(Path::new("/dev/null")).is_err());
    }

    #[test]
    fn an_update_keeps_comments_and_other_cases() {
        let results = [("known", vec![]), ("new", vec!["dot"])];
        let results = results.map(|(case, found)| (case.to_owned(), found.into_iter().collect()));
        let text = Ratchet::parse(TEXT).updated(&results.into());
        assert_eq!(text, "# heading\nequal\nknown\nnew dot\n");
    }
}
