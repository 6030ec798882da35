//! Replay of a core that queries the machine.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use sansio::edge::{self, Input, Output};
use sansio::{Core, NoJob, Record, RecordError, Recorded, Secrets};

use super::*;
use crate::{Config, Recorder};

thread_local! {
    static MACHINE_CALLS: Cell<u8> = const { Cell::new(0) };
}

/// Queries the machine when it is built and at each input, and outputs the answer.
pub(super) struct QueryingCore(Option<Output<NoJob>>);

impl QueryingCore {
    fn new() -> Self {
        let answer = tape::query_one(format_args!("calls"), || {
            MACHINE_CALLS.set(MACHINE_CALLS.get() + 1);
            Some(MACHINE_CALLS.get())
        });
        Self(answer.map(|code| Output::Exit { code }))
    }
}

impl Core for QueryingCore {
    type Input = Input<NoJob>;
    type Output = Output<NoJob>;

    fn handle(&mut self, _: Now, _: Self::Input) {
        *self = Self::new();
    }

    fn handle_timeout(&mut self, _: Now) {}

    fn poll_output(&mut self) -> Option<Self::Output> {
        self.0.take()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        None
    }
}

impl Recorded for QueryingCore {
    fn redact(input: &Self::Input, _: &mut Secrets) -> Record {
        edge::record(input, |never| match *never {})
    }

    fn restore(
        kind: &str,
        body: &[u8],
        elided: Option<Elided>,
    ) -> Result<Self::Input, RecordError> {
        edge::restore_without_jobs(kind, body, elided)
    }
}

impl Daemon for QueryingCore {
    type Jobs = NoJob;
}

/// Records a start and two inputs, lets `edit` change the entries, and replays them.
fn replay_after(edit: impl FnOnce(&mut Vec<Kind>)) -> Report {
    let scratch = tempfile::tempdir().unwrap();
    let config = Config { segments: 1, ..Config::in_directory(scratch.path().into()) };
    let mut recorder =
        Recorder::start(config, Header::default(), |_| false, Arc::default()).unwrap();
    tape::start_recording();
    let (now, mut core) = (Now::default(), QueryingCore::new());
    recorder.process_start(now, &core);
    for step in 0..3 {
        if step > 0 {
            recorder.input(now, &core, &Input::Reload);
            core.handle(now, Input::Reload);
        }
        let (mut digest, output) = (Digest::default(), core.poll_output().unwrap());
        digest.add_from(&core, &output);
        recorder.outputs(now.mono, digest);
    }
    recorder.finish("exit 0", Duration::from_secs(60));

    let files = segments(scratch.path()).unwrap();
    let Segment { header, mut entries, .. } = read(&files[0]).unwrap();
    edit(&mut entries);
    let mut bytes = format::MAGIC.to_vec();
    format::encode(Kind::Header(header), &mut bytes);
    entries.into_iter().for_each(|entry| format::encode(entry, &mut bytes));
    std::fs::write(&files[0], bytes).unwrap();

    let calls = MACHINE_CALLS.get();
    let report = replay(&files, |_, _| Ok(QueryingCore::new()), |_| {});
    assert_eq!(MACHINE_CALLS.get(), calls, "the replay queried the machine");
    report
}

/// The only difference after `edit` has changed the answers of the first input.
fn difference_after(edit: fn(&mut Vec<Answer>)) -> String {
    let mut report = replay_after(|entries| match &mut entries[2] {
        Kind::Outputs(outputs) => edit(&mut outputs.answers),
        other => panic!("{other:?}"),
    });
    assert_eq!(report.differences.len(), 1, "{report:?}");
    report.differences.remove(0)
}

#[test]
fn a_replay_receives_the_recorded_answers() {
    let report = replay_after(|_| {});
    assert_eq!(report, Report { inputs: 2, outputs: 3, verified: 3, ..Report::default() });
}

#[test]
fn a_changed_answer_is_a_difference() {
    let text = difference_after(|answers| answers[0].values = vec!["99".into()]);
    assert_eq!(text, "record 1: the content of the 1 outputs differs from the recording");
}

#[test]
fn a_mismatch_of_queries_is_a_difference() {
    let check = |edit, expected: &str| {
        let text = difference_after(edit);
        assert!(text.starts_with("record 1: ") && text.contains(expected), "{text}");
    };
    check(Vec::clear, "the recording has no such query");
    check(|answers| answers[0].query = "load".into(), "the recording has \"load\"");
    check(|answers| answers.push(answers[0].clone()), "did not make the recorded query");
    check(|answers| answers[0].values = vec!["many".into()], "is not valid");
}

#[test]
fn the_unwritten_answers_of_a_killed_daemon_are_no_difference() {
    let report = replay_after(|entries| entries.truncate(4));
    assert!(report.is_same() && report.inputs == 2 && report.verified == 2, "{report:?}");
}
