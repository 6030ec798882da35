//! The fencing topology, which specifies the devices that fence a target and their order.
//!
//! A target has up to nine levels, which are tried in ascending order. A level succeeds when all
//! its devices have succeeded, and the next level is tried when one of them fails.

use std::collections::BTreeMap;

use ha_xml::NodeRef;
use pcmk_proto::fencer::parse_int;

const MAX_LEVEL: i32 = 9;

/// Tests whether a POSIX extended regular expression (the first argument) matches a node name.
/// Returns `None` if the expression is invalid.
pub type PatternMatcher = fn(&str, &str) -> Option<bool>;

/// The names and values of each node's permanent attributes, by node name.
type NodeAttributes = BTreeMap<String, Vec<(String, String)>>;

/// The nodes to which a topology level applies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LevelTarget {
    /// `target`: the node with this name.
    Name(String),
    /// `target-pattern`: the nodes whose names match this regular expression.
    Pattern(String),
    /// `target-attribute` and `target-value`: the nodes that have this permanent attribute.
    Attribute(String, String),
}

impl LevelTarget {
    /// The text that identifies the target in the topology, in logs and in notifications.
    pub(crate) fn key(&self) -> String {
        match self {
            Self::Name(text) | Self::Pattern(text) => text.clone(),
            Self::Attribute(name, value) => format!("{name}={value}"),
        }
    }

    pub(crate) fn includes(
        &self,
        node: &str,
        matches: PatternMatcher,
        attributes: &NodeAttributes,
    ) -> bool {
        match self {
            Self::Name(name) => name.eq_ignore_ascii_case(node),
            Self::Pattern(pattern) => matches(pattern, node).unwrap_or(false),
            Self::Attribute(name, value) => {
                let own = attributes.iter().filter(|(it, _)| it.eq_ignore_ascii_case(node));
                own.flat_map(|(_, pairs)| pairs).any(|(n, v)| n == name && v == value)
            }
        }
    }
}

/// A `<fencing-level>` from the CIB or from a client. It is validated when it is added to the
/// topology.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopologyLevel {
    /// `None` if the element specifies no complete target.
    pub target: Option<LevelTarget>,
    /// The level's position in the target's topology, from 1 to 9.
    pub index: i32,
    pub id: Option<String>,
    /// The IDs of its devices, in order of execution.
    pub devices: Vec<String>,
}

impl TopologyLevel {
    /// Reads `<fencing-level>`.
    pub fn read(node: NodeRef<'_>) -> Self {
        let attr = |name: &str| node.attr(name).map(str::to_owned);
        let by_attribute = || attr("target-attribute").zip(attr("target-value"));
        let target = attr("target")
            .map(LevelTarget::Name)
            .or_else(|| attr("target-pattern").map(LevelTarget::Pattern))
            .or_else(|| by_attribute().map(|(name, value)| LevelTarget::Attribute(name, value)));
        let devices = node.attr("devices").unwrap_or_default().split(',');
        let devices = devices.filter(|id| !id.is_empty()).map(str::to_owned).collect();
        let index = node.attr("index").and_then(parse_int).unwrap_or(0);
        Self { target, index, id: attr("id").filter(|id| !id.is_empty()), devices }
    }

    /// Fails if the level could never fence a node.
    pub(crate) fn check_usable(&self, matches: PatternMatcher) -> Result<(), LevelError> {
        match &self.target {
            Some(LevelTarget::Pattern(pattern)) if matches(pattern, "").is_none() => {
                Err(LevelError::InvalidPattern(pattern.clone()))
            }
            _ if self.devices.is_empty() => Err(LevelError::NoDevices),
            _ => Ok(()),
        }
    }

    /// `TARGET[INDEX]`, for logs and notifications.
    pub fn label(&self) -> String {
        let target = self.target.as_ref().map(LevelTarget::key);
        let id = || format!("unknown-{}", self.id.as_deref().unwrap_or("(null)"));
        format!("{}[{}]", target.unwrap_or_else(id), self.index)
    }
}

/// Why a level cannot be added or removed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LevelError {
    #[error("Topology level is invalid without ID")]
    MissingId,
    #[error("Invalid target for topology level '{id}'")]
    InvalidTarget { id: String },
    #[error("Invalid level number '{index}' for topology level '{id}'")]
    InvalidIndex { index: i32, id: String },
    #[error("Invalid level number '{index}' for topology level {id}")]
    InvalidIndexToRemove { index: i32, id: String },
    #[error("Topology level '{id}' is configured in the CIB. Remove it there")]
    Configured { id: String },
    #[error("Topology level has no devices")]
    NoDevices,
    #[error("'{0}' is not a valid regular expression")]
    InvalidPattern(String),
}

/// The levels that were registered for one target specification.
#[derive(Clone, Debug, PartialEq, Eq)]
struct TargetLevels {
    target: LevelTarget,
    levels: BTreeMap<i32, Vec<String>>,
}

/// All registered levels. The targets are in the order of their first levels.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Topology {
    entries: Vec<TargetLevels>,
}

impl Topology {
    /// Adds a level. If the target already has a level with that index, the devices are appended to
    /// it.
    pub(crate) fn add(&mut self, level: &TopologyLevel) -> Result<(), LevelError> {
        let Some(id) = &level.id else { return Err(LevelError::MissingId) };
        let Some(target) = &level.target else {
            return Err(LevelError::InvalidTarget { id: id.clone() });
        };
        if !(1..=MAX_LEVEL).contains(&level.index) {
            return Err(LevelError::InvalidIndex { index: level.index, id: id.clone() });
        }
        if level.devices.is_empty() {
            // As in Pacemaker, a level without devices is ignored. It would make every operation
            // fail.
            return Ok(());
        }
        let at = self.position(target).unwrap_or_else(|| {
            self.entries.push(TargetLevels { target: target.clone(), levels: BTreeMap::new() });
            self.entries.len() - 1
        });
        let levels = &mut self.entries[at].levels;
        levels.entry(level.index).or_default().extend(level.devices.iter().cloned());
        Ok(())
    }

    /// Removes a level, or all levels of its target if its index is 0.
    pub(crate) fn remove(&mut self, level: &TopologyLevel) -> Result<(), LevelError> {
        if !(0..=MAX_LEVEL).contains(&level.index) {
            let id = level.id.clone().unwrap_or_default();
            return Err(LevelError::InvalidIndexToRemove { index: level.index, id });
        }
        let Some(at) = level.target.as_ref().and_then(|it| self.position(it)) else {
            return Ok(());
        };
        self.entries[at].levels.retain(|index, _| level.index != 0 && *index != level.index);
        self.entries.retain(|entry| !entry.levels.is_empty());
        Ok(())
    }

    /// The devices of each level that applies to a target.
    pub(crate) fn levels_for(
        &self,
        target: &str,
        matches: PatternMatcher,
        attributes: &NodeAttributes,
    ) -> Option<&BTreeMap<i32, Vec<String>>> {
        self.select(target, matches, attributes).map(|(_, levels)| levels)
    }

    /// [FENCE-20] The target specification that applies to a node, with its levels. A name takes
    /// precedence over the first pattern or attribute that matches.
    pub(crate) fn select(
        &self,
        target: &str,
        matches: PatternMatcher,
        attributes: &NodeAttributes,
    ) -> Option<(&LevelTarget, &BTreeMap<i32, Vec<String>>)> {
        let rank = |entry: &&TargetLevels| match &entry.target {
            LevelTarget::Name(name) => u8::from(name != target),
            LevelTarget::Pattern(_) | LevelTarget::Attribute(..) => 2,
        };
        let entries =
            self.entries.iter().filter(|it| it.target.includes(target, matches, attributes));
        entries.min_by_key(rank).map(|entry| (&entry.target, &entry.levels))
    }

    fn position(&self, target: &LevelTarget) -> Option<usize> {
        let key = target.key();
        self.entries.iter().position(|entry| entry.target.key() == key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pcmk_proto::fencer::Message;

    fn level(text: &str) -> TopologyLevel {
        let message = Message::parse(format!("<fencing-level {text}/>").as_bytes()).expect("XML");
        TopologyLevel::read(message.node(message.root()))
    }

    #[test]
    fn targets_by_name_pattern_and_attribute() {
        let mut topology = Topology::default();
        for text in [
            "id='1' target='n1' index='1' devices='a,b'",
            "id='2' target='n1' index='2' devices='c'",
            "id='3' target-pattern='^w' index='1' devices='p'",
            "id='4' target-attribute='rack' target-value='7' index='1' devices='r'",
        ] {
            topology.add(&level(text)).expect("a level");
        }
        let attributes =
            BTreeMap::from([("n9".to_owned(), vec![("rack".to_owned(), "7".to_owned())])]);
        let matches: PatternMatcher = |pattern, name| Some(name.starts_with(&pattern[1..]));
        let first = |target| {
            topology.levels_for(target, matches, &attributes).map(|levels| levels[&1].clone())
        };
        assert_eq!(first("N1"), Some(vec!["a".into(), "b".into()]));
        assert_eq!(first("w3"), Some(vec!["p".into()]));
        assert_eq!(first("n9"), Some(vec!["r".into()]));
        assert_eq!(first("N9"), Some(vec!["r".into()]));
        assert_eq!(first("n2"), None);
    }

    #[test]
    fn a_name_in_any_case_precedes_a_pattern() {
        let mut topology = Topology::default();
        for text in [
            "id='1' target-pattern='.*' index='1' devices='all'",
            "id='2' target='n1' index='1' devices='own'",
            "id='3' target='n2' index='1' devices=''",
        ] {
            topology.add(&level(text)).expect("a level");
        }
        let first = |target| {
            topology
                .levels_for(target, |_, _| Some(true), &BTreeMap::new())
                .map(|levels| levels[&1].join(","))
        };
        assert_eq!(first("N1").as_deref(), Some("own"));
        assert_eq!(first("n2").as_deref(), Some("all"), "a level without devices does not count");
    }

    #[test]
    fn the_first_pattern_that_matches_applies() {
        for patterns in [["n3", ".*"], [".*", "n3"]] {
            let mut topology = Topology::default();
            for pattern in patterns {
                let text =
                    format!("id='l' target-pattern='{pattern}' index='1' devices='{pattern}'");
                topology.add(&level(&text)).expect("a level");
            }
            let levels = topology.levels_for("n3", |_, _| Some(true), &BTreeMap::new());
            assert_eq!(levels.expect("a match")[&1], patterns[..1]);
        }
    }

    #[test]
    fn invalid_levels_are_rejected() {
        let mut topology = Topology::default();
        let add = |topology: &mut Topology, text| {
            topology.add(&level(text)).expect_err("refused").to_string()
        };
        assert_eq!(
            add(&mut topology, "target='n1' index='1'"),
            "Topology level is invalid without ID"
        );
        assert_eq!(add(&mut topology, "id='x' index='1'"), "Invalid target for topology level 'x'");
        let text = "Invalid level number '10' for topology level 'x'";
        assert_eq!(add(&mut topology, "id='x' target='n1' index='10'"), text);
        assert_eq!(level("id='x' index='2'").label(), "unknown-x[2]");
    }

    #[test]
    fn levels_are_removed_singly_or_all_at_once() {
        let mut topology = Topology::default();
        for index in 1..=3 {
            topology
                .add(&level(&format!("id='x' target='n1' index='{index}' devices='a'")))
                .expect("one");
        }
        let left = |topology: &Topology| {
            topology.levels_for("n1", |_, _| None, &BTreeMap::new()).map_or(0, BTreeMap::len)
        };
        topology.remove(&level("target='n1' index='2'")).expect("a level");
        assert_eq!(left(&topology), 2);
        topology.remove(&level("target='n1' index='0'")).expect("all");
        assert_eq!(left(&topology), 0);
        assert!(topology.remove(&level("target='n1' index='-1'")).is_err());
    }
}
