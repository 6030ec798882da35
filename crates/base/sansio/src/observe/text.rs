//! The text form of an observation: one line of positional fields, `AT NODE EVENT field...`.
//!
//! An example is `3500000000 n2 view 7.1 1,2,3`. In a text field, such as a group, mark or
//! resource, `%`, white space and control characters are percent-encoded. A lone `%` is the empty
//! text.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use crate::observe::{Event, Node, Observation, PowerCause, RingId, Step};

/// A line that is not a valid observation.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("observation without {wanted}: {line}")]
pub struct ParseError {
    /// Describes the field that is missing or invalid.
    pub wanted: &'static str,
    /// The line, shortened to 120 characters.
    pub line: String,
}

impl fmt::Display for Observation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}", self.at, self.node, self.event)
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Event::RingUp => write!(f, "ring-up"),
            Event::View { ring, members } => {
                let list: Vec<String> = members.iter().map(|n| n.0.to_string()).collect();
                write!(f, "view {ring} {}", list.join(","))
            }
            Event::Quorum { ring, quorate } => {
                write!(f, "quorum {ring} {}", if *quorate { "yes" } else { "no" })
            }
            Event::Deliver { ring, group, sender, number, epoch } => {
                write!(f, "deliver {ring} {sender} {epoch} {number} {}", encode(group))
            }
            Event::Watch { ring, first } => {
                write!(f, "watch {ring} {}", if *first { "first" } else { "on" })
            }
            Event::Start { rsc, step } => write!(f, "start {} {}", step_text(*step), encode(rsc)),
            Event::Stop { rsc, step } => write!(f, "stop {} {}", step_text(*step), encode(rsc)),
            Event::Power { target, on, cause } => {
                write!(f, "power {target} {} {}", on_off(*on), cause_text(*cause))
            }
            Event::Fenced { target, ok } => {
                write!(f, "fenced {target} {}", if *ok { "yes" } else { "no" })
            }
            Event::State { version: (a, e, n), digest } => {
                write!(f, "state {a}.{e}.{n} {}", encode(digest))
            }
            Event::Write { key, number, step } => {
                write!(f, "write {} {number} {}", step_text(*step), encode(key))
            }
            Event::Holds { key, number } => write!(f, "holds {number} {}", encode(key)),
            Event::Left => write!(f, "left"),
            Event::Mark { text } => write!(f, "mark {}", encode(text)),
        }
    }
}

fn step_text(step: Step) -> &'static str {
    match step {
        Step::Begin => "begin",
        Step::Ok => "ok",
        Step::Failed => "failed",
    }
}

fn on_off(on: bool) -> &'static str {
    if on { "on" } else { "off" }
}

fn cause_text(cause: PowerCause) -> &'static str {
    match cause {
        PowerCause::Fence => "fence",
        PowerCause::Fault => "fault",
        PowerCause::Operator => "operator",
    }
}

fn encode(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        if c == '%' || c.is_whitespace() || c.is_control() {
            let mut buf = [0; 4];
            for byte in c.encode_utf8(&mut buf).bytes() {
                out.push_str(&format!("%{byte:02x}"));
            }
        } else {
            out.push(c);
        }
    }
    if out.is_empty() { "%".to_string() } else { out }
}

fn decode(text: &str) -> Option<String> {
    if text == "%" {
        return Some(String::new());
    }
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.bytes();
    while let Some(byte) = rest.next() {
        if byte != b'%' {
            bytes.push(byte);
            continue;
        }
        let (high, low) = (rest.next()?, rest.next()?);
        let hex = |b: u8| (b as char).to_digit(16).and_then(|d| u8::try_from(d).ok());
        bytes.push(hex(high)? << 4 | hex(low)?);
    }
    String::from_utf8(bytes).ok()
}

/// A cursor over the fields of a line. Each method takes a description of its field for the error.
struct Fields<'a> {
    line: &'a str,
    rest: std::str::SplitAsciiWhitespace<'a>,
}

impl<'a> Fields<'a> {
    fn error(&self, wanted: &'static str) -> ParseError {
        ParseError { wanted, line: self.line.chars().take(120).collect() }
    }

    fn word(&mut self, wanted: &'static str) -> Result<&'a str, ParseError> {
        self.rest.next().ok_or_else(|| self.error(wanted))
    }

    fn number(&mut self, wanted: &'static str) -> Result<u64, ParseError> {
        self.word(wanted)?.parse().map_err(|_| self.error(wanted))
    }

    fn node(&mut self, wanted: &'static str) -> Result<Node, ParseError> {
        let digits = self.word(wanted)?.strip_prefix('n').and_then(|d| d.parse().ok());
        digits.map(Node).ok_or_else(|| self.error(wanted))
    }

    fn ring(&mut self) -> Result<RingId, ParseError> {
        let wanted = "a ring id (representative.sequence)";
        let parts = self.word(wanted)?.split_once('.');
        let parsed = parts.and_then(|(rep, seq)| {
            Some(RingId { rep: Node(rep.parse().ok()?), seq: seq.parse().ok()? })
        });
        parsed.ok_or_else(|| self.error(wanted))
    }

    fn choice<T: Copy>(
        &mut self,
        wanted: &'static str,
        known: &[(&str, T)],
    ) -> Result<T, ParseError> {
        let word = self.word(wanted)?;
        let found = known.iter().find(|(name, _)| *name == word);
        found.map(|(_, value)| *value).ok_or_else(|| self.error(wanted))
    }

    fn text(&mut self, wanted: &'static str) -> Result<String, ParseError> {
        decode(self.word(wanted)?).ok_or_else(|| self.error(wanted))
    }

    fn members(&mut self) -> Result<BTreeSet<Node>, ParseError> {
        let wanted = "members (numbers with commas)";
        let list = self.word(wanted)?.split(',').map(|n| n.parse().map(Node));
        list.collect::<Result<_, _>>().map_err(|_| self.error(wanted))
    }
}

const YES_NO: &[(&str, bool)] = &[("yes", true), ("no", false)];
const STEPS: &[(&str, Step)] =
    &[("begin", Step::Begin), ("ok", Step::Ok), ("failed", Step::Failed)];
const CAUSES: &[(&str, PowerCause)] = &[
    ("fence", PowerCause::Fence),
    ("fault", PowerCause::Fault),
    ("operator", PowerCause::Operator),
];

impl FromStr for Observation {
    type Err = ParseError;

    fn from_str(line: &str) -> Result<Self, ParseError> {
        let mut fields = Fields { line, rest: line.split_ascii_whitespace() };
        let at = fields.number("a time in nanoseconds")?;
        let node = fields.node("a node (n1)")?;
        let event = event(&mut fields)?;
        match fields.rest.next() {
            None => Ok(Observation { at, node, event }),
            Some(_) => Err(fields.error("an end after its last field")),
        }
    }
}

fn event(fields: &mut Fields<'_>) -> Result<Event, ParseError> {
    Ok(match fields.word("an event")? {
        "ring-up" => Event::RingUp,
        "view" => Event::View { ring: fields.ring()?, members: fields.members()? },
        "quorum" => {
            Event::Quorum { ring: fields.ring()?, quorate: fields.choice("yes or no", YES_NO)? }
        }
        "deliver" => Event::Deliver {
            ring: fields.ring()?,
            sender: fields.node("a sender")?,
            epoch: fields.number("an epoch")?,
            number: fields.number("a number")?,
            group: fields.text("a group")?,
        },
        "watch" => Event::Watch {
            ring: fields.ring()?,
            first: fields.choice("first or on", &[("first", true), ("on", false)])?,
        },
        "start" => {
            Event::Start { step: fields.choice("a step", STEPS)?, rsc: fields.text("a resource")? }
        }
        "stop" => {
            Event::Stop { step: fields.choice("a step", STEPS)?, rsc: fields.text("a resource")? }
        }
        "power" => Event::Power {
            target: fields.node("a target")?,
            on: fields.choice("on or off", &[("on", true), ("off", false)])?,
            cause: fields.choice("a cause", CAUSES)?,
        },
        "fenced" => Event::Fenced {
            target: fields.node("a target")?,
            ok: fields.choice("yes or no", YES_NO)?,
        },
        "state" => Event::State { version: version(fields)?, digest: fields.text("a digest")? },
        "write" => Event::Write {
            step: fields.choice("a step", STEPS)?,
            number: fields.number("a number")?,
            key: fields.text("a key")?,
        },
        "holds" => Event::Holds { number: fields.number("a number")?, key: fields.text("a key")? },
        "left" => Event::Left,
        "mark" => Event::Mark { text: fields.text("a text")? },
        _ => return Err(fields.error("a known event")),
    })
}

fn version(fields: &mut Fields<'_>) -> Result<(u64, u64, u64), ParseError> {
    let wanted = "a version (admin_epoch.epoch.num_updates)";
    let word = fields.word(wanted)?;
    let parts: Option<Vec<u64>> = word.split('.').map(|p| p.parse().ok()).collect();
    match parts.as_deref() {
        Some([a, e, n]) => Ok((*a, *e, *n)),
        _ => Err(fields.error(wanted)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_event_round_trips_as_text() {
        let ring = RingId { seq: 12, rep: Node(1) };
        let events = [
            Event::RingUp,
            Event::View { ring, members: BTreeSet::from([Node(1), Node(3)]) },
            Event::Quorum { ring, quorate: true },
            Event::Deliver { ring, group: "a b%".into(), sender: Node(3), number: 4, epoch: 9 },
            Event::Watch { ring, first: true },
            Event::Watch { ring, first: false },
            Event::Start { rsc: "vip".into(), step: Step::Begin },
            Event::Stop { rsc: "vip:0".into(), step: Step::Failed },
            Event::Power { target: Node(2), on: false, cause: PowerCause::Fence },
            Event::Fenced { target: Node(2), ok: true },
            Event::State { version: (0, 7, 3), digest: "d41d".into() },
            Event::Write { key: "w1".into(), number: 17, step: Step::Ok },
            Event::Holds { key: "w 1".into(), number: 17 },
            Event::Left,
            Event::Mark { text: "cut 1|2,3 (ü)".into() },
            Event::Mark { text: String::new() },
        ];
        for event in events {
            let observation = Observation { at: 5, node: Node(2), event };
            assert_eq!(observation.to_string().parse(), Ok(observation));
        }
    }

    #[test]
    fn a_parse_error_names_the_expected_field() {
        let wanted = |line: &str| line.parse::<Observation>().unwrap_err().wanted;
        assert_eq!(wanted("x n1 left"), "a time in nanoseconds");
        assert_eq!(wanted("1 x left"), "a node (n1)");
        assert_eq!(wanted("1 n1 vanished"), "a known event");
        assert_eq!(wanted("1 n1 view 3 1"), "a ring id (representative.sequence)");
        assert_eq!(wanted("1 n1 left now"), "an end after its last field");
        assert_eq!(wanted("1 n1 mark %zz"), "a text");
    }
}
