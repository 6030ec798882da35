//! The combinations of either stack's tools with either stack's CIB manager.

use std::path::Path;

use compare::based::{Mode, Setup};

use crate::OUR_BASED;
use crate::beside::{RunResult, Sandbox, Side, difference};

/// One stack's tools with one stack's running CIB manager.
pub(crate) struct Pair {
    pub(crate) tools: Side,
    pub(crate) based: Side,
    pub(crate) sandbox: Sandbox,
}

impl Pair {
    fn start((tools, based): (Side, Side), mode: Mode, prepare: fn(&Path)) -> Self {
        let setup = |files: &Path| {
            prepare(files);
            setup(based, mode, files)
        };
        Self { tools, based, sandbox: Sandbox::live(tools, setup) }
    }

    fn name(&self) -> String {
        let whose = |side| if side == Side::Ours { "our" } else { "Debian's" };
        format!("{} tools on {} manager", whose(self.tools), whose(self.based))
    }
}

/// The setup for this side's CIB manager.
pub(crate) fn setup(side: Side, mode: Mode, files: &Path) -> Setup {
    let reference = Setup::reference(mode, files);
    match side {
        Side::Ours => Setup { program: OUR_BASED.into(), ..reference },
        Side::Reference => reference,
    }
}

/// All four pairs. The last one, Debian's tools with Debian's manager, is the baseline.
pub(crate) struct Pairs(Vec<Pair>);

impl Pairs {
    /// Starts each pair in its own sandbox.
    pub(crate) fn new(mode: Mode) -> Self {
        Self::prepared(mode, |_| {})
    }

    /// Like `new`, but first calls `prepare` on each manager's CIB directory.
    pub(crate) fn prepared(mode: Mode, prepare: fn(&Path)) -> Self {
        use Side::{Ours, Reference};
        let kinds = [(Ours, Ours), (Ours, Reference), (Reference, Ours), (Reference, Reference)];
        Self(kinds.into_iter().map(|kinds| Pair::start(kinds, mode, prepare)).collect())
    }

    pub(crate) fn put(&self, name: &str, text: &str) {
        self.0.iter().for_each(|pair| pair.sandbox.put(name, text));
    }

    pub(crate) fn set(&mut self, name: &str, value: &str) {
        self.0.iter_mut().for_each(|pair| pair.sandbox.set(name, value));
    }

    /// Calls `act` on all pairs in parallel.
    pub(crate) fn each<T: Send>(&self, act: impl Fn(&Pair) -> T + Sync) -> Vec<T> {
        let act = &act;
        std::thread::scope(|scope| {
            let threads: Vec<_> =
                self.0.iter().map(|pair| scope.spawn(move || act(pair))).collect();
            let join = |thread: std::thread::ScopedJoinHandle<'_, T>| {
                thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
            };
            threads.into_iter().map(join).collect()
        })
    }

    /// Runs all lines on every pair in parallel, and describes each difference from the baseline.
    pub(crate) fn differences(
        &self,
        lines: &[&str],
        run: impl Fn(&Pair, &str) -> RunResult + Sync,
    ) -> Vec<String> {
        let all = self
            .each(|pair| -> Vec<RunResult> { lines.iter().map(|line| run(pair, line)).collect() });
        let (theirs, others) = all.split_last().expect("there are four");
        let mut reports = Vec::new();
        for (pair, results) in self.0.iter().zip(others) {
            for ((line, result), their) in lines.iter().zip(results).zip(theirs) {
                let found = difference(result, their);
                reports.extend(found.map(|found| format!("{}: {line}\n{found}", pair.name())));
            }
        }
        reports
    }
}

#[track_caller]
pub(crate) fn assert_no_differences(different: &[String]) {
    assert!(different.is_empty(), "{} differ:\n{}", different.len(), different.join("\n"));
}
