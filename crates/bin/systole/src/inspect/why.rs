//! `systole why`

use std::collections::BTreeMap;
use std::time::Duration;

use inspect::diagnosis::{Answer, Diagnosis, Source, Subject, last_fencing};
use pcmk_proto::fencer::HistoryEntry;
use serde::Serialize;

use super::questions::{Question, require_privilege};
use super::saved_inputs::{Decision, Decisions};
use super::{CLIENT_NAME, InspectError, cib, output, peers, times};
use crate::arguments::Args;

/// Up to this product of nodes and resources, the saved inputs are small enough to be searched even
/// without `--at`.
const SMALL_CLUSTER: usize = 1000;
/// How long an answer about the present waits for the fencing history and the other nodes.
const BRIEF_WAIT: Duration = Duration::from_secs(2);
const NO_STATUS: &str = "The file has no status, so this answer assumes that all nodes have just \
                         joined. For the present state, save the CIB with `cibadmin --query`.";

#[derive(Debug, Default, Serialize)]
struct WhyReport {
    subject: String,
    warnings: Vec<String>,
    /// The explanations of the present state.
    answers: Vec<Answer>,
    last_change: Option<Source>,
    /// Whether the saved inputs were not searched, although they may explain `last_change`. The
    /// output then suggests `--at`.
    #[serde(skip)]
    has_unread_past: bool,
    /// The past transitions that explain the subject, oldest first.
    transitions: Vec<Decision>,
    unanswered: BTreeMap<String, String>,
}

pub(crate) fn run(args: &Args) -> Result<(), InspectError> {
    let mut report = WhyReport { subject: args.subject.clone(), ..WhyReport::default() };
    if let Some(file) = cib::chosen_file(args) {
        let input = cib::read(&file)?;
        let unpack_options = cib::unpack_options(args.at.or(cib::execution_date(&input)));
        // The scheduler would plan to fence every node of a file without a status.
        let started = inspect::audit::as_started(&input);
        report.add_present(
            &Diagnosis::new(started.as_ref().unwrap_or(&input), unpack_options)?.with_lines(),
        )?;
        if started.is_some() {
            report.warnings = vec![NO_STATUS.to_owned()];
        }
    } else if let Some(at) = args.at {
        let state = report.add_past(Some(at), args.timeout)?;
        report.transitions.extend(state);
        // No transition records a fencing that an administrator has requested.
        let history = fencing_history();
        let earlier = history.iter().filter(|entry| entry.completed.0 <= at);
        report.last_change = last_fencing(earlier, &args.subject).map(Source::from);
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
    output::print(args.json, &report, WhyReport::lines)
}

impl WhyReport {
    fn add_present(&mut self, diagnosis: &Diagnosis) -> Result<Vec<Subject>, InspectError> {
        let subjects = diagnosis.subjects(&self.subject);
        if subjects.is_empty() {
            return Err(InspectError::UnknownSubject(self.subject.clone()));
        }
        self.warnings = diagnosis.warnings();
        self.answers = subjects.iter().map(|subject| diagnosis.explain(*subject)).collect();
        Ok(subjects)
    }

    fn add_live(&mut self, timeout: Duration) -> Result<(), InspectError> {
        let diagnosis = Diagnosis::new(&cib::live()?, cib::unpack_options(None))?;
        let subjects = self.add_present(&diagnosis)?;
        let history = fencing_history();
        self.answers.iter_mut().for_each(|answer| answer.note_failed_fencing(&history));
        let changes = subjects.iter().filter_map(|subject| match subject {
            Subject::Node(_) => last_fencing(&history, diagnosis.name(*subject))
                .map(|entry| (entry.into(), entry.client.starts_with("pacemaker-controld"))),
            Subject::Resource(_) => diagnosis.last_change(*subject).map(|change| (change, true)),
        });
        let Some((change, is_scheduled)) = changes.max_by_key(|(change, _)| change.time) else {
            return Ok(());
        };
        let size = diagnosis.plan().nodes.len() * diagnosis.plan().resources.len();
        if is_scheduled && size <= SMALL_CLUSTER && require_privilege().is_ok() {
            self.add_past(change.time, Some(timeout))?;
            if !self.transitions.iter().any(|decision| has_planned(decision, &change)) {
                self.transitions.clear();
                self.warnings.push(
                    "No node that answered has the scheduler input of the last change.".into(),
                );
            }
        } else {
            self.has_unread_past = is_scheduled;
        }
        self.last_change = Some(change);
        Ok(())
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
            if rank(found.change.last()) > rank(self.transitions.last()) {
                self.transitions = found.change;
            }
            if rank(found.state.as_ref()) > rank(state.as_ref()) {
                state = found.state;
            }
        }
        self.unanswered = replies.unanswered;
        Ok(state.filter(|state| Some(state.time) >= time(self.transitions.last())))
    }

    fn lines(&self) -> Vec<String> {
        let mut lines: Vec<String> =
            self.warnings.iter().map(|text| format!("Warning: {text}")).collect();
        for answer in &self.answers {
            lines.extend(answer_lines(answer));
            lines.extend([format!("  Next step: {}", answer.next_step), String::new()]);
        }
        if let Some(change) = &self.last_change {
            lines.push(format!("Last change: {}", source_text(change)));
            let hint = |time| {
                format!(
                    "For the scheduler's reasons, run `systole why {} --at '{}'`.",
                    self.subject,
                    times::show(time)
                )
            };
            lines.extend(change.time.filter(|_| self.has_unread_past).map(hint));
        }
        for Decision { time, dc, file, warnings, answers, .. } in &self.transitions {
            lines.push(format!(
                "At {}, the scheduler on {dc} decided ({}):",
                times::show(*time),
                file.display()
            ));
            lines.extend(warnings.iter().map(|text| format!("  Warning: {text}")));
            for answer in answers {
                lines.extend(answer_lines(answer).iter().map(|line| format!("  {line}")));
                // A past next step is obsolete if there is an answer about the present.
                lines.extend(
                    self.answers.is_empty().then(|| format!("    Next step: {}", answer.next_step)),
                );
            }
            lines.push(String::new());
        }
        lines.extend(peers::unanswered_lines(&self.unanswered));
        lines.pop_if(|line| line.is_empty());
        lines
    }
}

/// The fencer's history, which is empty if the fencer cannot be queried.
fn fencing_history() -> Vec<HistoryEntry> {
    let client = pcmk_client::fencer::Client::connect(CLIENT_NAME, BRIEF_WAIT);
    client.and_then(|mut fencer| fencer.history()).unwrap_or_default()
}

/// Whether `decision` has the action that caused `change`. Only the task and the node of a name
/// such as "start of web on n1" are compared, because instance numbers may have changed.
fn has_planned(decision: &Decision, change: &Source) -> bool {
    let ends = |text: &str| {
        let action = text.split(": ").next()?;
        Some([action.split(' ').next()?, action.rsplit(' ').next()?].map(String::from))
    };
    let mut actions = decision.answers.iter().flat_map(|answer| &answer.actions);
    // A fencing has no entry in the CIB.
    change.id.is_none() || actions.any(|action| ends(&action.name) == ends(&change.text))
}

fn answer_lines(answer: &Answer) -> Vec<String> {
    let mut lines = vec![answer.answer.clone()];
    lines.extend(answer.details.iter().map(|detail| format!("  {detail}")));
    lines.extend(answer.actions.iter().map(|action| match &action.cause {
        Some(cause) => format!("  Action: {}, because {}", action.name, cause.text),
        None => format!("  Action: {}", action.name),
    }));
    for cause in &answer.causes {
        let about = if cause.subject == answer.subject {
            String::new()
        } else {
            format!(" for {}", cause.subject)
        };
        lines.push(format!("  Cause{about}: {}", cause.text));
        lines.extend(cause.sources.iter().map(|source| format!("    {}", source_text(source))));
    }
    lines
}

fn source_text(source: &Source) -> String {
    let line = source.line.map(|line| format!("line {line}: ")).unwrap_or_default();
    let time = source.time.map(|time| format!(", at {}", times::show(time))).unwrap_or_default();
    format!("{line}{}{time}", source.text)
}
