//! Tools of either kind beside a manager of either kind.

use std::path::Path;

use compare::based::{Mode, Setup};

use crate::OUR_BASED;
use crate::beside::{RunResult, Sandbox, Side, difference};

/// A kind of tools and a kind of manager.
pub(crate) struct Pair {
    pub(crate) tools: Side,
    pub(crate) based: Side,
    pub(crate) place: Sandbox,
}

impl Pair {
    fn start((tools, based): (Side, Side), mode: Mode, prepare: fn(&Path)) -> Self {
        let setup = |files: &Path| {
            prepare(files);
            setup(based, mode, files)
        };
        Self { tools, based, place: Sandbox::live(tools, setup) }
    }

    fn name(&self) -> String {
        let whose = |side| if side == Side::Ours { "our" } else { "Debian's" };
        format!("{} tools on {} manager", whose(self.tools), whose(self.based))
    }
}

/// How a manager of this kind is started.
pub(crate) fn setup(side: Side, mode: Mode, files: &Path) -> Setup {
    let reference = Setup::reference(mode, files);
    match side {
        Side::Ours => Setup { program: OUR_BASED.into(), ..reference },
        Side::Reference => reference,
    }
}

/// All pairs; the last is the reference's tools on the reference's manager.
pub(crate) struct Pairs(Vec<Pair>);

impl Pairs {
    /// Each in a cluster of its own.
    pub(crate) fn new(mode: Mode) -> Self {
        Self::prepared(mode, |_| {})
    }

    /// The same, each on files that are prepared like this.
    pub(crate) fn prepared(mode: Mode, prepare: fn(&Path)) -> Self {
        use Side::{Ours, Reference};
        let kinds = [(Ours, Ours), (Ours, Reference), (Reference, Ours), (Reference, Reference)];
        Self(kinds.into_iter().map(|kinds| Pair::start(kinds, mode, prepare)).collect())
    }

    pub(crate) fn put(&self, name: &str, text: &str) {
        self.0.iter().for_each(|pair| pair.place.put(name, text));
    }

    pub(crate) fn set(&mut self, name: &str, value: &str) {
        self.0.iter_mut().for_each(|pair| pair.place.set(name, value));
    }

    /// Has every pair do something, at the same time.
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

    /// Has every pair do all of it, at the same time, and tells each difference to
    /// what the reference did.
    pub(crate) fn differences(
        &self,
        lines: &[&str],
        run: impl Fn(&Pair, &str) -> RunResult + Sync,
    ) -> Vec<String> {
        let all = self
            .each(|pair| -> Vec<RunResult> { lines.iter().map(|line| run(pair, line)).collect() });
        let (theirs, others) = all.split_last().expect("there are four");
        let mut told = Vec::new();
        for (pair, dids) in self.0.iter().zip(others) {
            for ((line, did), their) in lines.iter().zip(dids).zip(theirs) {
                let found = difference(did, their);
                told.extend(found.map(|found| format!("{}: {line}\n{found}", pair.name())));
            }
        }
        told
    }
}

/// Fails where something differs.
#[track_caller]
pub(crate) fn none(different: &[String]) {
    assert!(different.is_empty(), "{} differ:\n{}", different.len(), different.join("\n"));
}
