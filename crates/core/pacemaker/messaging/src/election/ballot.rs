//! Votes and answers to them as they travel: the controllers' request, also
//! between attribute managers.

use std::time::Duration;

use ha_xml::{Document, Form, NodeRef};
use pcmk_types::FeatureSet;
use sansio::Wall;

/// What a message says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Ballot {
    pub(crate) kind: Kind,
    /// Whose election it is: the node's id in the CIB.
    pub(crate) owner: String,
    /// Which of the owner's elections.
    pub(crate) round: u32,
    /// The sender's feature set.
    pub(crate) level: FeatureSet,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// The sender wants to be elected; its process is so old.
    Vote { age: Duration },
    /// The sender has nothing against the owner.
    NoVote,
}

impl Ballot {
    /// Reads a message.
    pub(crate) fn read(message: NodeRef<'_>) -> Result<Self, String> {
        let text = |name: &str| message.attr(name).ok_or_else(|| format!("it has no {name}"));
        let task = text("crm_task")?;
        let round = text("election-id")?;
        let round = number(round).and_then(|round| u32::try_from(round).ok());
        let round = round.filter(|round| i32::try_from(*round).is_ok());
        let kind = match task {
            "vote" => Kind::Vote { age: age(message).ok_or("it is missing uptime")? },
            "no-vote" => Kind::NoVote,
            _ => return Err(format!("'{task}' is not a known election op")),
        };
        Ok(Self {
            kind,
            owner: text("election-owner")?.to_owned(),
            round: round.ok_or("its election-id is not a valid number")?,
            level: FeatureSet::parse(text("version")?),
        })
    }

    /// As it is sent: `count` tells the messages of one second apart, `level` is
    /// the feature set that we speak.
    pub(crate) fn to_text(
        &self,
        to: Option<&str>,
        at: Wall,
        count: u32,
        level: FeatureSet,
    ) -> String {
        let task = match self.kind {
            Kind::Vote { .. } => "vote",
            Kind::NoVote => "no-vote",
        };
        let reference = format!("{task}-crmd-{}-{count}", at.0.div_euclid(1_000_000_000));
        let mut doc = Document::new("create_request_adv").expect("a name of XML");
        let root = doc.root().id();
        let mut set = |name: &str, value: &str| {
            // Names of nodes have come in messages, so they can stand in one.
            let _ = doc.set_attr(root, name, value);
        };
        set("origin", "election");
        set("t", "crmd");
        set("version", &level.to_string());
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
        if let Kind::Vote { age } = self.kind {
            set("election-age-sec", &age.as_secs().to_string());
            // Whatever its name says.
            set("election-age-nano-sec", &age.subsec_micros().to_string());
        }
        doc.to_text(Form::UNFORMATTED)
    }
}

/// What the name calls nanoseconds are microseconds.
fn age(message: NodeRef<'_>) -> Option<Duration> {
    let seconds = number(message.attr("election-age-sec")?)?;
    let micros = number(message.attr("election-age-nano-sec")?)?;
    Duration::from_secs(seconds).checked_add(Duration::from_micros(micros))
}

fn number(text: &str) -> Option<u64> {
    text.trim().parse().ok()
}
