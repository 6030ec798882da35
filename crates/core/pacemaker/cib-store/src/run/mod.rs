//! While the daemon runs: changes into the journal at once, into `cib.xml` soon.
//!
//! `journal` and `base` each have one program of steps under way at most, on a
//! lane of their own; what neither may do while the other is in the middle of
//! something is written at [`Run::may_replace_journal`] and
//! [`Run::may_replace_base`].

mod base;
mod check;
mod journal;
mod state;

use std::time::Duration;

use ha_xml::Document;
use sansio::edge::{FileStep, FilesId, FilesOutcome, Lane, Level};
use sansio::{Mono, Now, Outbox, TimerTable};

pub use base::BaseJob;

use crate::start::Outcome;
use crate::{BASE_LANE, Change, Config, Durability, Fault, Input, Output, say};
use base::Bases;
use check::Checks;
use journal::Lines;

/// How long a change may be in the journal alone before its `cib.xml` is begun.
const BEHIND: Duration = Duration::from_millis(700);
/// When a disk that failed is tried again.
const RETRY: Duration = Duration::from_secs(2);
/// How long a disk may take to answer before it is called silent.
const SILENT: Duration = Duration::from_secs(5);
/// How long the end waits for the disk.
const FAREWELL: Duration = Duration::from_secs(5);

sansio::timers! {
    /// What a store waits for.
    pub(crate) enum Timer {
        /// `cib.xml` is to follow.
        Base => "store-base",
        /// A disk that failed is tried again.
        Retry => "store-retry",
        /// A journal of no use is removed, which failed.
        Tidy => "store-tidy",
        /// A disk may be silent.
        Silent => "store-silent",
        /// The end waits no longer.
        Farewell => "store-farewell",
    }
}

/// A store that has started.
#[derive(Clone, Debug)]
pub(crate) struct Run {
    config: Config,
    /// The CIB after the last change, and that change's number.
    cib: Document,
    number: u64,
    durable: u64,
    lines: Lines,
    bases: Bases,
    checks: Checks,
    /// No change counts as durable before a base that holds this one: the
    /// journal cannot be gone on with, or there is nothing to write it behind.
    need: Option<u64>,
    /// Why the disk is not trusted now.
    failing: Option<Fault>,
    state: Durability,
    /// Nothing is written before the CIB is judged, or another takes its place.
    held: bool,
    stopping: bool,
    ended: bool,
    timers: TimerTable<Timer>,
    files: u64,
}

type Out = Outbox<Output>;

impl Run {
    pub(crate) fn new(
        now: Now,
        config: &Config,
        files: u64,
        outcome: Outcome,
        out: &mut Out,
    ) -> Self {
        let Outcome { started, steps, said, disk, base, old_journal, number } = outcome;
        let mut run = Self {
            config: config.clone(),
            cib: started.cib.snapshot(),
            number,
            durable: number,
            lines: Lines::new(old_journal.map(|(id, _)| id)),
            bases: Bases::new(disk, base, old_journal.map(|(_, base)| base), number),
            checks: Checks::default(),
            need: base.is_none().then_some(number),
            failing: None,
            state: Durability::Durable,
            held: true,
            stopping: false,
            ended: false,
            timers: TimerTable::new(),
            files,
        };
        for (level, text) in said {
            out.push(Output::Log { level, text });
        }
        if !config.writes {
            run.state =
                Durability::Off("the CIB manager was started with disk writes disabled".into());
        } else if !steps.is_empty() {
            let aside = steps.iter().rposition(|step| matches!(step, FileStep::Rename { .. }));
            run.bases.tidying = Some((run.ask(BASE_LANE, steps, out), aside));
            run.bases.began(now);
            run.watch(now);
        }
        out.push(Output::Started(Box::new(started)));
        out.push(Output::State(run.state.clone()));
        run
    }

    pub(crate) fn last_change(&self) -> u64 {
        self.number
    }

    pub(crate) fn durability(&self) -> &Durability {
        &self.state
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.ended
    }

    pub(crate) fn poll_timeout(&self) -> Option<Mono> {
        self.timers.next()
    }

    pub(crate) fn handle(&mut self, now: Now, input: Input, out: &mut Out) {
        match input {
            Input::Files { id, outcome } => self.files_done(now, id, &outcome, out),
            Input::Judged { valid: true } => self.held = false,
            Input::Judged { valid: false } => {
                out.push(Output::Log { level: Level::Error, text: say::invalid(&self.config) });
            }
            Input::Changed(change) => self.changed(now, &change, out),
            Input::BaseMade { id, base } => self.base_made(id, base),
            Input::BaseFailed { id, why } => self.base_not_made(now, id, &why, out),
            Input::Stop => self.stop(now, out),
        }
        self.go_on(now, out);
    }

    pub(crate) fn handle_timeout(&mut self, now: Now, out: &mut Out) {
        match self.timers.pop_due(now.mono) {
            Some(Timer::Base) => self.bases.due = !self.is_all_in_base(),
            Some(Timer::Farewell) => self.end(true, out),
            Some(Timer::Retry | Timer::Tidy | Timer::Silent) | None => {}
        }
        self.go_on(now, out);
    }

    fn changed(&mut self, now: Now, change: &Change, out: &mut Out) {
        self.number += 1;
        self.cib = change.after.snapshot();
        if self.is_off() {
            self.durable_up_to(self.number, out);
            return;
        }
        if self.held || self.bases.in_force.is_none() || self.bases.is_becoming_empty() {
            self.held = false;
            self.need = Some(self.number);
        }
        self.lines.take(&crate::change::record(change, self.number));
        if let Some(durable) = journal::durable_at_once(self.number) {
            self.durable_up_to(durable, out);
        }
        self.timers.arm_if_idle(Timer::Base, now.mono + BEHIND);
    }

    fn is_off(&self) -> bool {
        matches!(self.state, Durability::Off(_))
    }

    /// Begins whatever can be begun now.
    fn go_on(&mut self, now: Now, out: &mut Out) {
        if !self.held && !self.is_off() && !self.ended {
            self.make_base(now, out);
            self.write_base(now, out);
            self.write_journal(now, out);
        }
        self.finish(out);
        self.watch(now);
        self.judge(now, out);
    }

    fn durable_up_to(&mut self, number: u64, out: &mut Out) {
        if number > self.durable {
            self.durable = number;
            out.push(Output::Durable(number));
        }
    }

    fn ask(&mut self, lane: Lane, steps: Vec<FileStep>, out: &mut Out) -> FilesId {
        self.files += 1;
        let id = FilesId(self.files);
        out.push(Output::Files { id, lane, steps });
        id
    }

    fn files_done(&mut self, now: Now, id: FilesId, outcome: &FilesOutcome, out: &mut Out) {
        if self.lines.is_about(id) {
            self.journal_done(now, outcome, out);
        } else if self.bases.is_about(id) {
            self.base_done(now, outcome, out);
        } else if self.checks.is_about(id) {
            self.check_done(now, id, outcome, out);
        } else if let Some((_, aside)) = self.bases.tidying.take_if(|(of, _)| *of == id) {
            // What is left over does no harm; what is in the way does.
            if let Err(failed) = outcome
                && aside.is_some_and(|last| failed.step as usize <= last)
            {
                let why = say::cannot_set_aside(&self.config, *failed);
                self.switch_off(why, out);
            }
        }
    }

    /// Whether everything is in `cib.xml`.
    fn is_all_in_base(&self) -> bool {
        self.need.is_none() && self.bases.written == Some(self.number)
    }

    fn stop(&mut self, now: Now, out: &mut Out) {
        self.stopping = true;
        if self.is_off() || self.held {
            self.end(false, out);
        } else {
            self.timers.arm(Timer::Farewell, now.mono + FAREWELL);
        }
    }

    /// The end, once there is nothing left to write.
    fn finish(&mut self, out: &mut Out) {
        let is_idle = self.bases.is_idle() && self.lines.is_idle();
        if self.stopping && !self.ended && is_idle {
            if self.is_off() || (self.is_all_in_base() && !self.lines.is_on_disk()) {
                self.end(false, out);
            } else if self.failing.is_some() {
                self.end(true, out);
            }
        }
    }

    fn end(&mut self, gives_up: bool, out: &mut Out) {
        if gives_up && !self.is_all_in_base() {
            let text = say::not_finished(&self.config, self.number - self.durable);
            out.push(Output::Log { level: Level::Error, text });
        }
        self.ended = true;
        self.timers.clear();
        out.push(Output::Stopped);
    }
}
