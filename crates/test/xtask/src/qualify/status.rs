//! Derives the status of a part from its recorded runs.

use super::parts::Part;
use super::records::RunRecord;

pub(super) struct PartStatus<'a> {
    part: &'a Part,
    fingerprint: u64,
    /// The oldest first.
    runs: Vec<RunRecord>,
}

impl<'a> PartStatus<'a> {
    pub(super) fn new(part: &'a Part, fingerprint: u64, runs: Vec<RunRecord>) -> Self {
        Self { part, fingerprint, runs }
    }

    pub(super) fn has_passed(&self) -> bool {
        self.current().is_some_and(|run| run.passed)
    }

    pub(super) fn heading() -> String {
        format_row(["part", "result", "commit", "date", "minutes", "failures on record"])
    }

    pub(super) fn row(&self) -> String {
        let Some(run) = self.shown() else {
            return format_row([&self.part.name, "not run", "", "", "", ""]);
        };
        let outcome = if run.passed { "passed" } else { "FAILED" };
        let result = match self.current() {
            Some(_) => outcome.to_owned(),
            None if run.fingerprint == self.fingerprint => format!("{outcome} with other commands"),
            None => format!("{outcome} on older product code"),
        };
        let day = run.date.split('T').next().unwrap_or_default();
        let minutes = run.seconds.div_ceil(60).to_string();
        format_row([&self.part.name, &result, &run.commit, day, &minutes, &self.failures()])
    }

    /// The measurements of the run in [`Self::row`], with its commit.
    pub(super) fn measurements(&self) -> Option<String> {
        let run = self.shown()?;
        Some(format!("{:<24} {:<11} {}", self.part.name, run.commit, run.measurements.as_ref()?))
    }

    fn shown(&self) -> Option<&RunRecord> {
        self.current().or(self.runs.last())
    }

    /// The latest run of the part's present commands on the present product code.
    fn current(&self) -> Option<&RunRecord> {
        let commands = self.part.command_line();
        let mut runs = self.runs.iter();
        runs.rfind(|run| run.fingerprint == self.fingerprint && run.command_line == commands)
    }

    fn failures(&self) -> String {
        let describe = |run: &RunRecord| {
            let mark =
                if run.fingerprint == self.fingerprint { " (this product code)" } else { "" };
            format!("{}{mark}", run.commit)
        };
        self.runs.iter().filter(|run| !run.passed).map(describe).collect::<Vec<_>>().join(", ")
    }
}

fn format_row([part, result, commit, date, minutes, failures]: [&str; 6]) -> String {
    let row = format!("{part:<24} {result:<29} {commit:<11} {date:<10} {minutes:>7}  {failures}");
    row.trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each run is its fingerprint, command and result. The present ones are 2 and `x`.
    #[track_caller]
    fn assert_status(runs: &[(u64, &str, bool)], has_passed: bool, row: &str) {
        let runs = runs.iter().map(|&(fingerprint, command, passed)| RunRecord {
            passed,
            commit: format!("c{fingerprint}"),
            fingerprint,
            seconds: 290,
            command_line: command.to_owned(),
            ..RunRecord::default()
        });
        let part = Part::independent("a", "x".to_owned());
        let status = PartStatus::new(&part, 2, runs.collect());
        assert_eq!(status.has_passed(), has_passed);
        assert_eq!(status.row().split_whitespace().collect::<Vec<_>>().join(" "), row);
    }

    #[test]
    fn a_pass_counts_only_for_its_product_code_and_commands() {
        assert_status(&[], false, "a not run");
        assert_status(&[(1, "x", true)], false, "a passed on older product code c1 5");
        assert_status(&[(2, "y", true)], false, "a passed with other commands c2 5");
        assert_status(&[(2, "x", true), (1, "x", true)], true, "a passed c2 5");
    }

    #[test]
    fn the_latest_run_decides_and_failures_stay_visible() {
        let (old, failed, passed) = ((1, "x", false), (2, "x", false), (2, "x", true));
        assert_status(&[old, failed, passed], true, "a passed c2 5 c1, c2 (this product code)");
        assert_status(&[passed, failed], false, "a FAILED c2 5 c2 (this product code)");
    }
}
