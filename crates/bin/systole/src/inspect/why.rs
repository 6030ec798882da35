//! `systole why`

mod brief;
mod membership;
mod verbose;

use std::collections::BTreeMap;
use std::time::Duration;

use inspect::diagnosis::{Answer, Diagnosis, Overview, Source, Subject, last_fencing};
use pcmk_proto::fencer::HistoryEntry;
use serde::Serialize;

use super::questions::{Question, require_privilege, user_name};
use super::saved_inputs::{self, Decision, Decisions, RepeatedStarts};
use super::{CLIENT_NAME, InspectError, cib, controller, output, peers, times};
use crate::arguments::Args;

/// Up to this product of nodes and resources, the saved inputs are small enough to be searched even
/// without `--at`.
const SMALL_CLUSTER: usize = 1000;
/// How long an answer about the present waits for the fencing history and the other nodes.
const BRIEF_WAIT: Duration = Duration::from_secs(2);
const PARTIAL_CIB: &str = "An ACL may hide a part of the CIB from this user, so this answer can be \
                           wrong. For the whole CIB, run the command as root.";
const NO_STATUS: &str = "The file has no status, so this answer assumes that all nodes have just \
                         joined. For the present state, save the CIB with `cibadmin --query`.";

#[derive(Debug, Default, Serialize)]
struct WhyReport {
    subject: String,
    warnings: Vec<String>,
    /// The root causes of the present state.
    overview: Overview,
    /// Whether `answers` is filled in. The brief text does not need it.
    #[serde(skip)]
    is_detailed: bool,
    /// The explanations of the present state.
    answers: Vec<Answer>,
    last_change: Option<Source>,
    /// Whether `last_change` is a fencing. The node may have joined or left since.
    #[serde(skip)]
    is_last_fencing: bool,
    /// Whether the saved inputs were not searched, although they may explain `last_change`. The
    /// output then suggests `--at`.
    #[serde(skip)]
    has_unread_past: bool,
    /// The past transitions that explain the subject, oldest first.
    transitions: Vec<Decision>,
    repeated_starts: Option<RepeatedStarts>,
    unanswered: BTreeMap<String, String>,
}

/// The latest event of a subject.
struct LastChange {
    change: Source,
    /// Whether a transition has caused it.
    is_scheduled: bool,
    is_fencing: bool,
}

impl LastChange {
    /// Chooses among the fencings, each with whether the DC requested it, and the CIB's last event.
    fn of(fenced: impl Iterator<Item = (Source, bool)>, recorded: Option<Source>) -> Option<Self> {
        let fenced =
            fenced.map(|(change, is_scheduled)| Self { change, is_scheduled, is_fencing: true });
        let recorded =
            recorded.map(|change| Self { change, is_scheduled: true, is_fencing: false });
        fenced.chain(recorded).max_by_key(|it| it.change.time)
    }
}

pub(crate) fn run(args: &Args) -> Result<(), InspectError> {
    let mut report = WhyReport {
        subject: args.subject.clone(),
        is_detailed: args.json || args.verbose,
        ..WhyReport::default()
    };
    if let Some(file) = cib::chosen_file(args) {
        let input = cib::read(&file)?;
        let unpack_options = cib::unpack_options(args.at.or(cib::execution_date(&input)));
        // The scheduler would plan to fence every node of a file without a status.
        let started = inspect::audit::as_started(&input);
        let cib = started.as_ref().unwrap_or(&input);
        let mut diagnosis =
            Diagnosis::new(cib, unpack_options)?.with_expiries(cib, unpack_options).with_lines();
        diagnosis.find_changed_parameters(saved_inputs::before(&file));
        report.add_present(&diagnosis, None)?;
        if started.is_some() {
            report.warnings = vec![NO_STATUS.to_owned()];
        }
    } else if let Some(at) = args.at {
        let state = report.add_past(Some(at), args.timeout)?;
        report.transitions.extend(state);
        // No transition records a fencing that an administrator has requested.
        let history = fencing_history().unwrap_or_default();
        let earlier = history.iter().filter(|entry| entry.completed.0 <= at);
        report.last_change = last_fencing(earlier, &args.subject).map(Source::from);
        report.is_last_fencing = true;
        if report.transitions.is_empty() {
            let notes = peers::unanswered_lines(&report.unanswered).chain(report.warnings);
            let unanswered = notes.map(|line| line + "\nsystole: ").collect();
            return Err(InspectError::NoSavedInput {
                subject: report.subject,
                time: times::show(at),
                unanswered,
            });
        }
    } else {
        report.add_live(args.timeout.unwrap_or(BRIEF_WAIT))?;
    }
    let lines = if args.verbose { WhyReport::verbose_lines } else { WhyReport::brief_lines };
    output::print(args.json, &report, lines)
}

impl WhyReport {
    fn add_present(
        &mut self,
        diagnosis: &Diagnosis,
        fencing: Option<&[HistoryEntry]>,
    ) -> Result<Vec<Subject>, InspectError> {
        let is_named = !self.subject.is_empty();
        let subjects =
            if is_named { diagnosis.subjects(&self.subject) } else { diagnosis.problems() };
        if is_named && subjects.is_empty() {
            return Err(InspectError::UnknownSubject(self.subject.clone()));
        }
        self.warnings = diagnosis.warnings();
        self.overview = diagnosis.overview(&subjects, fencing);
        if self.is_detailed {
            self.answers = subjects.iter().map(|it| diagnosis.explain_with(*it, fencing)).collect();
        }
        Ok(subjects)
    }

    fn add_live(&mut self, timeout: Duration) -> Result<(), InspectError> {
        let sample = membership::sample();
        let cib = cib::as_scheduled(cib::live()?);
        let is_partial =
            require_privilege().is_err() && !inspect::audit::sees_everything(&cib, &user_name());
        let membership = sample.recv_timeout(BRIEF_WAIT).ok().and_then(Result::ok);
        let mut diagnosis = Diagnosis::live(cib, cib::unpack_options(None), membership)?
            .with_joining(controller::is_joining());
        let size = diagnosis.plan().nodes.len() * diagnosis.plan().resources.len();
        let reads_past = size <= SMALL_CLUSTER && require_privilege().is_ok();
        if reads_past {
            diagnosis.find_changed_parameters(saved_inputs::latest());
        }
        let history = fencing_history();
        let subjects = self.add_present(&diagnosis, history.as_deref())?;
        self.warnings.extend(is_partial.then(|| PARTIAL_CIB.to_owned()));
        let history = history.unwrap_or_default();
        if self.subject.is_empty() {
            return Ok(());
        }
        let nodes = subjects.iter().filter(|subject| matches!(subject, Subject::Node(_)));
        let fenced = nodes.filter_map(|node| last_fencing(&history, diagnosis.name(*node)));
        // The stop of a remote node's connection follows its fencing, and explains nothing.
        let is_explained =
            diagnosis.has_fenced_remote(&subjects) && fenced.clone().next().is_some();
        let (recorded, is_certain) =
            diagnosis.last_change(&subjects).filter(|_| !is_explained).unzip();
        if is_certain == Some(false) {
            return if reads_past { self.add_past(None, Some(timeout)).map(drop) } else { Ok(()) };
        }
        let fenced = fenced.map(|it| (it.into(), it.client.starts_with("pacemaker-controld")));
        let Some(LastChange { change, is_scheduled, is_fencing }) =
            LastChange::of(fenced, recorded)
        else {
            return Ok(());
        };
        if is_scheduled && reads_past {
            self.add_past(change.time, Some(timeout))?;
            // The recovery of a failed start can be planned in the second of that start.
            let is_current =
                |it: &Decision| Some(it.time) == change.time || has_planned(it, &change);
            if !self.transitions.iter().any(is_current) {
                self.transitions.clear();
                self.warnings.push(
                    "No node that answered has the scheduler input of the last change.".into(),
                );
            }
        } else {
            self.has_unread_past = is_scheduled;
        }
        self.is_last_fencing = is_fencing;
        self.last_change = Some(change);
        Ok(())
    }

    /// The answer to `systole why` without a name, if there is no problem.
    fn all_clear(&self) -> Option<String> {
        (self.overview.topics.is_empty() && self.transitions.is_empty()).then(|| {
            let subject = match self.warnings.is_empty() {
                true => "Nothing",
                false => "Apart from the warning, nothing",
            };
            format!(
                "{subject} is wrong with any node or resource. `systole check` looks for risks."
            )
        })
    }

    fn last_change_line(&self) -> Option<String> {
        let event = if self.is_last_fencing { "fencing" } else { "change" };
        Some(format!("Last {event}: {}", verbose::source_text(self.last_change.as_ref()?)))
    }

    /// Suggests the command that explains the last change, if this one has not.
    fn past_hint(&self) -> Option<String> {
        let time = times::show(self.last_change.as_ref()?.time.filter(|_| self.has_unread_past)?);
        Some(format!(
            "For the scheduler's reasons, run `systole why {} --at '{time}'`.",
            self.subject
        ))
    }

    /// Adds the transitions of the subject's last change at or before `at`, from the saved inputs
    /// of all nodes. Returns the newest transition that leaves the subject unchanged, unless it is
    /// older than that change.
    fn add_past(
        &mut self,
        at: Option<i64>,
        timeout: Option<Duration>,
    ) -> Result<Option<Decision>, InspectError> {
        let replies = peers::ask::<Decisions>(
            &Question::Decisions { subject: self.subject.clone(), at },
            timeout,
        )?;
        self.unanswered = replies.unanswered();
        let time = |decision: Option<&Decision>| decision.map(|it| it.time);
        // A DC without quorum plans actions too, but those of the other partition took effect. For
        // equal times, prefer the decision that has no warnings.
        let rank =
            |decision: Option<&Decision>| decision.map(|it| (it.time, it.warnings.is_empty()));
        let mut state = None;
        for (node, (mut found, _)) in replies.answers {
            found
                .change
                .iter_mut()
                .chain(&mut found.state)
                .for_each(|decision| decision.dc.clone_from(&node));
            self.warnings.extend(found.gaps.iter().map(|gap| format!("On {node}, {gap}.")));
            self.repeated_starts = self.repeated_starts.take().max(found.repeated_starts);
            if rank(found.change.last()) > rank(self.transitions.last()) {
                self.transitions = found.change;
            }
            if rank(found.state.as_ref()) > rank(state.as_ref()) {
                state = found.state;
            }
        }
        Ok(state.filter(|state| Some(state.time) >= time(self.transitions.last())))
    }
}

/// The fencer's history, unless the fencer cannot be queried.
fn fencing_history() -> Option<Vec<HistoryEntry>> {
    let client = pcmk_client::fencer::Client::connect(CLIENT_NAME, BRIEF_WAIT);
    client.and_then(|mut fencer| fencer.history()).ok()
}

/// Whether `decision` has the action that caused `change`. Only the task and the node of a name
/// such as "start of web on n1" are compared, because instance numbers may have changed.
fn has_planned(decision: &Decision, change: &Source) -> bool {
    let ends = |text: &str| {
        let action = text.split(": ").next()?;
        // The history records a reload as a start.
        let task = action.split(' ').next().filter(|task| !task.starts_with("reload"));
        Some([task.unwrap_or("start"), action.rsplit(' ').next()?].map(String::from))
    };
    let mut actions = decision.answers.iter().flat_map(|answer| &answer.actions);
    // A fencing has no entry in the CIB.
    change.id.is_none() || actions.any(|action| ends(&action.name) == ends(&change.text))
}

#[cfg(test)]
mod tests {
    use inspect::diagnosis::SourceKind;

    use super::*;

    #[test]
    fn only_a_fencing_that_is_later_than_the_recorded_change_is_the_last_event() {
        let at = |time| Source {
            kind: SourceKind::Event,
            id: None,
            text: String::new(),
            line: None,
            time: Some(time),
        };
        let is_fencing = |recorded: Option<i64>| {
            LastChange::of([(at(5), false)].into_iter(), recorded.map(at)).unwrap().is_fencing
        };
        assert_eq!([None, Some(4), Some(5), Some(6)].map(is_fencing), [true, true, false, false]);
    }
}
