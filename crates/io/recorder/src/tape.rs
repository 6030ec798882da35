//! The tape: records and replays the machine's answers to a core's synchronous queries.
//!
//! Some facts, such as a user's name or the load, are needed in the middle of a handler. A core
//! queries them through a trait or a function pointer, whose implementation calls [`query`]. In a
//! daemon that records, the answers are stored with the outputs of the input or deadline that
//! caused the queries. In a replay they come from the recording, and the machine is not queried.
//!
//! The tape belongs to the thread that drives the core, because a function pointer cannot carry a
//! handle. Jobs run on other threads and need no tape: their whole outcome is recorded.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::fmt;
use std::str::FromStr;

use crate::format::Answer;

thread_local! {
    static TAPE: RefCell<Tape> = const { RefCell::new(Tape::Off) };
}

enum Tape {
    Off,
    Recording(Vec<Answer>),
    Playing(Playback),
}

struct Playback {
    answers: VecDeque<Answer>,
    mismatch: Option<Mismatch>,
}

/// How the queries of a replayed core differ from the recorded ones.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Mismatch {
    #[error("the core queried \"{query}\", but the recording has no such query")]
    Unrecorded { query: String },
    #[error("the core queried \"{query}\", but the recording has \"{recorded}\"")]
    Different { query: String, recorded: String },
    #[error("the core did not make the recorded query \"{recorded}\"")]
    NotQueried { recorded: String },
    #[error("the recorded answer to \"{query}\" is not valid")]
    Unreadable { query: String },
}

/// Answers a query with the values that `machine` returns, or with the recorded ones in a replay.
///
/// `description` must name the query and its arguments. Neither it nor the values may be secret. If
/// a replay has no matching answer, the result is empty and the replay reports a difference.
pub fn query<T: ToString + FromStr>(
    description: fmt::Arguments<'_>,
    machine: impl FnOnce() -> Vec<T>,
) -> Vec<T> {
    let played = TAPE.with_borrow_mut(|tape| match tape {
        Tape::Playing(playback) => Some(playback.answer(description.to_string())),
        Tape::Off | Tape::Recording(_) => None,
    });
    if let Some(values) = played {
        return values;
    }
    let values = machine();
    TAPE.with_borrow_mut(|tape| {
        if let Tape::Recording(answers) = tape {
            let values = values.iter().map(T::to_string).collect();
            answers.push(Answer { query: description.to_string(), values });
        }
    });
    values
}

/// Like [`query`], for a query that has at most one value.
pub fn query_one<T: ToString + FromStr>(
    description: fmt::Arguments<'_>,
    machine: impl FnOnce() -> Option<T>,
) -> Option<T> {
    query(description, || machine().into_iter().collect()).pop()
}

/// Records this thread's answers from now on. Call it before the core is built, because its
/// constructor may make queries too.
pub fn start_recording() {
    TAPE.set(Tape::Recording(Vec::new()));
}

/// Takes the answers that were recorded since the last call.
pub(crate) fn take() -> Vec<Answer> {
    TAPE.with_borrow_mut(|tape| match tape {
        Tape::Recording(answers) => std::mem::take(answers),
        Tape::Off | Tape::Playing(_) => Vec::new(),
    })
}

/// Answers this thread's queries from `answers`, until [`stop`].
pub(crate) fn play(answers: &[Answer]) {
    let answers = answers.iter().cloned().collect();
    TAPE.set(Tape::Playing(Playback { answers, mismatch: None }));
}

/// Ends a playback, and returns its first mismatch.
pub(crate) fn stop() -> Option<Mismatch> {
    let Tape::Playing(Playback { mut answers, mismatch }) = TAPE.replace(Tape::Off) else {
        return None;
    };
    mismatch.or_else(|| Some(Mismatch::NotQueried { recorded: answers.pop_front()?.query }))
}

impl Playback {
    fn answer<T: FromStr>(&mut self, query: String) -> Vec<T> {
        let mismatch = match self.answers.pop_front() {
            None => Mismatch::Unrecorded { query },
            Some(answer) if answer.query != query => {
                Mismatch::Different { query, recorded: answer.query }
            }
            Some(answer) => match answer.values.iter().map(|value| value.parse()).collect() {
                Ok(values) => return values,
                Err(_) => Mismatch::Unreadable { query },
            },
        };
        self.mismatch.get_or_insert(mismatch);
        Vec::new()
    }
}
