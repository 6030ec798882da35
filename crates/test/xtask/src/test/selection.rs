//! Which tests a run executes, and why it leaves out the others.
//!
//! A test states its conditions in the reason of its `#[ignore]` attribute. Checks that are not
//! Rust tests pass the same kind of text:
//!
//! | reason | the test runs |
//! |---|---|
//! | none | in the default run |
//! | starts with `long: ` | with `--long` |
//! | contains [`NEEDS_CASES`] | if the cases are present, in either run as above |
//! | anything else | never; CI fails unless `tests/allowed-skips` lists it |
//!
//! The soak is the one exception: only `--group soak` runs it.

use super::ALLOWED_SKIPS;
use super::groups::{self, SOAK_TEST};
use super::report::Results;
use super::skips::AllowedSkips;
use crate::run::Failure;

/// Marks a test that reads upstream's scheduler cases.
pub(crate) const NEEDS_CASES: &str = "needs upstream's scheduler cases";

const LONG: &str = "long: ";

/// Whether this is the default run or a `--long` run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Scope {
    /// The default run.
    #[default]
    Quick,
    /// The long tests whose name contains one of these patterns.
    Long(Vec<String>),
    /// The long tests of one of the [`groups`].
    Group(&'static str),
}

impl Scope {
    pub(crate) fn is_long(&self) -> bool {
        !matches!(self, Self::Quick)
    }
}

/// Everything that decides whether a test runs.
#[derive(Debug, Default)]
pub(crate) struct Selection {
    pub(super) scope: Scope,
    /// Where the scheduler cases were expected and how to provide them, if they are missing.
    pub(super) missing_cases: Option<String>,
    pub(super) allowed: AllowedSkips,
    pub(super) is_ci: bool,
}

impl Selection {
    /// Whether to run a test. `condition` is the reason of its `#[ignore]` attribute. If the test
    /// belongs in this run's report but does not run, it is recorded in `results` as skipped, or as
    /// failed if CI requires it.
    pub(crate) fn should_run(
        &self,
        name: &str,
        condition: Option<&str>,
        results: &mut Results,
    ) -> bool {
        let is_soak = name == SOAK_TEST;
        let is_long = is_soak || condition.is_some_and(|condition| condition.starts_with(LONG));
        let is_in_scope = match &self.scope {
            Scope::Quick => true,
            Scope::Long(patterns) => {
                is_long && !is_soak && patterns.iter().any(|pattern| name.contains(pattern))
            }
            Scope::Group(group) => is_long && groups::of(name) == *group,
        };
        if !is_in_scope {
            return false;
        }
        let Some(condition) = condition else { return true };
        if is_long && !self.scope.is_long() {
            let option = if is_soak { "--group soak" } else { "--long" };
            results.skip(name, &format!("{condition}; run `cargo xtask test {option}`"));
            return false;
        }
        let (reason, is_required) = match &self.missing_cases {
            Some(remedy) if condition.contains(NEEDS_CASES) => (remedy.clone(), true),
            _ if is_long || condition.contains(NEEDS_CASES) => return true,
            _ if self.allowed.allows(name) => (condition.to_owned(), false),
            _ => (format!("ignored ({condition}) and not listed in {ALLOWED_SKIPS}"), true),
        };
        if is_required && self.is_ci {
            results.record(name, Err(Failure(format!("CI requires this test: {reason}"))));
        } else {
            results.skip(name, &reason);
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SLOW: Option<&str> = Some("long: slow");
    const CASES: Option<&str> = Some(NEEDS_CASES);

    fn verdict(selection: &Selection, condition: Option<&str>) -> &'static str {
        let mut results = Results::default();
        let runs = selection.should_run("lab cib::a", condition, &mut results);
        match (runs, results.totals().failed, results.totals().skipped) {
            (true, 0, 0) => "runs",
            (false, 1, 0) => "fails",
            (false, 0, 1) => "skipped",
            (false, 0, 0) => "other run",
            other => panic!("{other:?}"),
        }
    }

    fn long(pattern: &str) -> Selection {
        Selection { scope: Scope::Long(vec![pattern.to_owned()]), ..Selection::default() }
    }

    #[test]
    fn every_test_runs_in_exactly_one_of_the_two_runs() {
        let marks = [None, CASES, SLOW];
        let quick = Selection::default();
        assert_eq!(marks.map(|condition| verdict(&quick, condition)), ["runs", "runs", "skipped"]);
        assert_eq!(
            marks.map(|condition| verdict(&long(""), condition)),
            ["other run", "other run", "runs"]
        );
    }

    #[test]
    fn every_long_test_runs_in_exactly_one_group() {
        let groups_of = |name: &str, condition: Option<&str>| -> Vec<&'static str> {
            let selected = groups::names().filter(|&group| {
                let selection = Selection { scope: Scope::Group(group), ..Selection::default() };
                selection.should_run(name, condition, &mut Results::default())
            });
            selected.collect()
        };
        for (name, group) in [
            ("new-crate a", "long-other"),
            ("lab new_module::a", "lab-other"),
            ("lab libvirt::course_on_systole", "libvirt-course"),
            ("sim stacks::whole::generated::driver::uptime::a", "uptime"),
            ("lab soak::short", "lab-other"),
            (SOAK_TEST, "soak"),
        ] {
            assert_eq!(groups_of(name, SLOW), [group]);
        }
        assert!(groups_of("lab cib::quick", None).is_empty());
    }

    #[test]
    fn neither_ordinary_run_includes_the_soak() {
        for selection in [Selection::default(), long(""), long("soak")] {
            assert!(!selection.should_run(SOAK_TEST, SLOW, &mut Results::default()));
        }
    }

    #[test]
    fn an_area_selects_long_tests_by_name() {
        assert_eq!(verdict(&long("cib"), SLOW), "runs");
        assert_eq!(verdict(&long("fenc"), SLOW), "other run");
    }

    #[test]
    fn missing_cases_skip_a_test_but_fail_it_in_ci() {
        let long_with_cases = format!("long: slow, and {NEEDS_CASES}");
        for (mut selection, condition) in
            [(Selection::default(), CASES), (long(""), Some(long_with_cases.as_str()))]
        {
            selection.missing_cases = Some("set the variable".to_owned());
            assert_eq!(verdict(&selection, condition), "skipped");
            selection.is_ci = true;
            assert_eq!(verdict(&selection, condition), "fails");
        }
    }

    #[test]
    fn any_other_ignored_test_fails_in_ci_unless_it_is_listed() {
        let mut selection = Selection { is_ci: true, ..Selection::default() };
        assert_eq!(verdict(&selection, Some("")), "fails");
        selection.allowed = AllowedSkips::parse("lab cib::a: a benchmark\n");
        assert_eq!(verdict(&selection, Some("a benchmark")), "skipped");
    }
}
