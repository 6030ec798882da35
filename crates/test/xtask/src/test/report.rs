//! Collects test results and formats the final report.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use crate::run::Failure;

/// How many tests passed, failed and did not run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Totals {
    pub(crate) passed: usize,
    /// Tests that failed, including required tests that could not run.
    pub(crate) failed: usize,
    /// Tests that did not run.
    pub(crate) skipped: usize,
}

impl Totals {
    pub(crate) fn count(self) -> usize {
        self.passed + self.failed + self.skipped
    }
}

impl fmt::Display for Totals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} passed, {} failed, {} skipped", self.passed, self.failed, self.skipped)
    }
}

/// The results of one tier. Every test that did not pass is known by name.
#[derive(Debug, Default)]
pub(crate) struct Results {
    passed: usize,
    failed: Vec<String>,
    /// Reason and name.
    skipped: Vec<(String, String)>,
}

impl Results {
    /// Records a test that ran, and prints why it failed.
    pub(crate) fn record(&mut self, name: &str, result: Result<(), Failure>) {
        match result {
            Ok(()) => self.passed += 1,
            Err(failure) => {
                if !failure.0.is_empty() {
                    println!("    FAILED {name}: {failure}");
                }
                self.failed.push(name.to_owned());
            }
        }
    }

    /// Records a test that did not run.
    pub(crate) fn skip(&mut self, name: &str, reason: &str) {
        self.skipped.push((reason.to_owned(), name.to_owned()));
    }

    pub(crate) fn totals(&self) -> Totals {
        Totals { passed: self.passed, failed: self.failed.len(), skipped: self.skipped.len() }
    }
}

/// The results and duration of each tier.
#[derive(Debug, Default)]
pub(crate) struct Report {
    rows: Vec<(&'static str, Results, Duration)>,
}

impl Report {
    pub(crate) fn add(&mut self, tier: &'static str, results: Results, elapsed: Duration) {
        self.rows.push((tier, results, elapsed));
    }

    /// The totals of all tiers.
    pub(crate) fn totals(&self) -> Totals {
        let sum = |count: fn(Totals) -> usize| self.results().map(|r| count(r.totals())).sum();
        Totals { passed: sum(|t| t.passed), failed: sum(|t| t.failed), skipped: sum(|t| t.skipped) }
    }

    fn results(&self) -> impl Iterator<Item = &Results> {
        self.rows.iter().map(|(_, results, _)| results)
    }

    /// The tests that did not run, grouped by reason, and then the tests that failed.
    fn write_names(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut by_reason = BTreeMap::<&str, Vec<&str>>::new();
        for (reason, name) in self.results().flat_map(|results| &results.skipped) {
            by_reason.entry(reason).or_default().push(name);
        }
        let not_run =
            by_reason.into_iter().map(|(reason, names)| (format!("Not run, {reason}"), names));
        let failed = self.results().flat_map(|results| &results.failed).map(String::as_str);
        for (heading, names) in not_run.chain([("FAILED".to_owned(), failed.collect())]) {
            if !names.is_empty() {
                writeln!(f, "{heading}:\n    {}\n", names.join("\n    "))?;
            }
        }
        Ok(())
    }
}

impl fmt::Display for Report {
    /// The names, the table, and the totals alone on the last line.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write_names(f)?;
        writeln!(f, "tier          passed  failed  skipped     time")?;
        let all = ("all", self.totals(), self.rows.iter().map(|(.., elapsed)| *elapsed).sum());
        let rows =
            self.rows.iter().map(|(tier, results, elapsed)| (*tier, results.totals(), *elapsed));
        for (tier, Totals { passed, failed, skipped }, elapsed) in rows.chain([all]) {
            let time = format!("{}:{:02}", elapsed.as_secs() / 60, elapsed.as_secs() % 60);
            writeln!(f, "{tier:<12} {passed:>7} {failed:>7} {skipped:>8} {time:>8}")?;
        }
        write!(f, "{}", self.totals())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_ends_with_the_names_the_table_and_one_line() {
        let (mut check, mut unit) = (Results::default(), Results::default());
        check.record("check tidy", Ok(()));
        check.skip("check rustdoc", "long: slow");
        unit.record("wire a", Err(Failure::already_reported()));
        unit.skip("wire b", "long: slow");
        let mut report = Report::default();
        report.add("check", check, Duration::from_secs(61));
        report.add("unit", unit, Duration::from_secs(2));
        assert_eq!(
            report.to_string(),
            "Not run, long: slow:\n    check rustdoc\n    wire b\n\n\
             FAILED:\n    wire a\n\n\
             tier          passed  failed  skipped     time\n\
             check              1       0        1     1:01\n\
             unit               0       1        1     0:02\n\
             all                1       1        2     1:03\n\
             1 passed, 1 failed, 2 skipped"
        );
    }
}
