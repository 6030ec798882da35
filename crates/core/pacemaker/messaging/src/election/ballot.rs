//! The XML of `vote` and `no-vote` messages. They have the form of a controller request, even
//! between attribute managers.

use std::time::Duration;

use ha_xml::{Document, Form, NodeRef};
use pcmk_types::FeatureSet;
use sansio::Wall;

const LATE_ANSWERS: &str = "election-late-answers";

/// A `vote` or `no-vote` message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Ballot {
    pub(super) kind: BallotKind,
    /// The CIB node ID of the candidate that started the round.
    pub(super) owner: String,
    /// The value of that candidate's round counter.
    pub(super) round: u32,
    /// The sender's feature set.
    pub(super) feature_set: FeatureSet,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BallotKind {
    /// The sender is a candidate, and its process has used this much user CPU time.
    Vote {
        cpu_time: Duration,
        /// [ELECT-7] Upstream's controller drops its DC if an answer arrives after the election.
        accepts_late_answers: bool,
    },
    /// The sender concedes to the owner of the round.
    NoVote,
}

/// Why an election message is ignored [ELECT-6].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum BallotError {
    #[error("it has no {0}")]
    MissingField(&'static str),
    #[error("it is missing uptime")]
    InvalidCpuTime,
    #[error("'{0}' is not a known election op")]
    UnknownTask(String),
    #[error("its election-id is not a valid number")]
    InvalidRound,
}

impl Ballot {
    pub(super) fn parse(message: NodeRef<'_>) -> Result<Self, BallotError> {
        let field = |name| message.attr(name).ok_or(BallotError::MissingField(name));
        let task = field("crm_task")?;
        let round = parse_number(field("election-id")?).and_then(|round| i32::try_from(round).ok());
        let kind = match task {
            "vote" => BallotKind::Vote {
                cpu_time: parse_cpu_time(message).ok_or(BallotError::InvalidCpuTime)?,
                accepts_late_answers: message.attr(LATE_ANSWERS).is_some(),
            },
            "no-vote" => BallotKind::NoVote,
            _ => return Err(BallotError::UnknownTask(task.to_owned())),
        };
        Ok(Self {
            kind,
            owner: field("election-owner")?.to_owned(),
            round: round.ok_or(BallotError::InvalidRound)?.cast_unsigned(),
            feature_set: FeatureSet::parse(field("version")?),
        })
    }

    /// Serializes the message. `sequence` distinguishes the references of messages that are sent
    /// within the same second.
    pub(super) fn to_xml(&self, to: Option<&str>, now: Wall, sequence: u32) -> String {
        let task = match self.kind {
            BallotKind::Vote { .. } => "vote",
            BallotKind::NoVote => "no-vote",
        };
        let reference = format!("{task}-crmd-{}-{sequence}", now.0.div_euclid(1_000_000_000));
        let mut doc = Document::new("create_request_adv").expect("a name of XML");
        let root = doc.root().id();
        let mut set = |name: &str, value: &str| {
            // Node names and IDs arrived in messages, so they are valid attribute values.
            let _ = doc.set_attr(root, name, value);
        };
        set("origin", "election");
        set("t", "crmd");
        set("version", &self.feature_set.to_string());
        set("subt", "request");
        set("reference", &reference);
        set("crm_task", task);
        set("crm_sys_to", "crmd");
        set("crm_sys_from", "crmd");
        if let Some(to) = to {
            set("crm_host_to", to);
        }
        set("election-owner", &self.owner);
        set("election-id", &self.round.to_string());
        if let BallotKind::Vote { cpu_time, accepts_late_answers } = self.kind {
            set("election-age-sec", &cpu_time.as_secs().to_string());
            // Despite its name, this field holds microseconds.
            set("election-age-nano-sec", &cpu_time.subsec_micros().to_string());
            if accepts_late_answers {
                set(LATE_ANSWERS, "true");
            }
        }
        doc.to_text(Form::UNFORMATTED)
    }
}

fn parse_cpu_time(message: NodeRef<'_>) -> Option<Duration> {
    let seconds = parse_number(message.attr("election-age-sec")?)?;
    // Despite its name, this field holds microseconds.
    let micros = parse_number(message.attr("election-age-nano-sec")?)?;
    Duration::from_secs(seconds).checked_add(Duration::from_micros(micros))
}

fn parse_number(text: &str) -> Option<u64> {
    text.trim().parse().ok()
}
