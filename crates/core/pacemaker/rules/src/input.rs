//! The input of rule evaluation.

use std::collections::BTreeMap;
use std::ops::Range;

use pcmk_types::FeatureSet;
use pcmk_types::time::{LocalClock, Time};

/// A lookup of values by name, such as a node's attributes.
pub trait ValueLookup {
    fn value(&self, name: &str) -> Option<&str>;
}

impl ValueLookup for BTreeMap<String, String> {
    fn value(&self, name: &str) -> Option<&str> {
        self.get(name).map(String::as_str)
    }
}

impl ValueLookup for BTreeMap<&str, &str> {
    fn value(&self, name: &str) -> Option<&str> {
        self.get(name).copied()
    }
}

/// The result of matching a constraint's `rsc-pattern` against a resource's ID.
#[derive(Clone, Copy, Debug)]
pub struct PatternMatch<'a> {
    /// The resource's ID.
    pub text: &'a str,
    /// The byte ranges of the whole match and then of each group. A group that took no part in the
    /// match is `None`.
    pub groups: &'a [Option<Range<usize>>],
}

/// Everything that a rule can test, like Pacemaker's `pcmk_rule_input_t`. An unset field matches
/// nothing.
#[derive(Clone, Copy)]
pub struct RuleInput<'a> {
    /// The time that date expressions are compared with, in local time.
    pub now: Time,
    /// Supplies the day and the UTC offset for dates in the configuration that omit them.
    pub here: LocalClock,
    /// The attributes of the node.
    pub node: Option<&'a dyn ValueLookup>,
    /// The resource's parameters (`value-source="param"`).
    pub parameters: Option<&'a dyn ValueLookup>,
    /// The resource's meta-attributes (`value-source="meta"`).
    pub meta: Option<&'a dyn ValueLookup>,
    /// The class of the resource's agent, such as `ocf`.
    pub standard: Option<&'a str>,
    pub provider: Option<&'a str>,
    /// The type of the resource's agent, such as `IPaddr2`.
    pub agent: Option<&'a str>,
    /// The name of the operation.
    pub operation: Option<&'a str>,
    pub interval_ms: u32,
    /// The match of the constraint's `rsc-pattern`, for `%0` to `%9`.
    pub matched: Option<PatternMatch<'a>>,
    /// The cluster's feature set, which decides whether an invalid part is skipped or fails.
    pub feature_set: FeatureSet,
}

impl RuleInput<'_> {
    /// An input with only the time set.
    pub fn at(now: Time) -> Self {
        Self {
            now,
            here: LocalClock { epoch_s: now.epoch_s(), utc_offset_s: now.offset_s() },
            node: None,
            parameters: None,
            meta: None,
            standard: None,
            provider: None,
            agent: None,
            operation: None,
            interval_ms: 0,
            matched: None,
            feature_set: FeatureSet::DEFAULT,
        }
    }
}

impl PatternMatch<'_> {
    /// Replaces each `%0` to `%9` in `text` with that group's match, or with nothing if the group
    /// did not match [RULE-9]. Returns `None` if there is nothing to replace.
    pub fn replace(&self, text: &str) -> Option<String> {
        if text.is_empty() || self.text.is_empty() {
            return None;
        }
        let mut replaced = String::new();
        let mut is_changed = false;
        let mut rest = text;
        while let Some(at) = rest.find('%') {
            let digit = rest.as_bytes().get(at + 1).filter(|byte| byte.is_ascii_digit());
            let Some(digit) = digit else {
                replaced.push_str(&rest[..=at]);
                rest = &rest[at + 1..];
                continue;
            };
            is_changed = true;
            replaced.push_str(&rest[..at]);
            replaced.push_str(self.group(usize::from(digit - b'0')));
            rest = &rest[at + 2..];
        }
        replaced.push_str(rest);
        is_changed.then_some(replaced)
    }

    fn group(&self, number: usize) -> &str {
        let range = self.groups.get(number).cloned().flatten();
        range.and_then(|range| self.text.get(range)).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_replace_their_numbers() {
        let groups = [Some(0..7), Some(3..7), None, Some(5..99)];
        let matched = PatternMatch { text: "db-main", groups: &groups };
        assert_eq!(matched.replace("site-%1").as_deref(), Some("site-main"));
        assert_eq!(matched.replace("%0%2%3%9%").as_deref(), Some("db-main%"));
        assert_eq!(matched.replace("100% %x"), None);
        assert_eq!(PatternMatch { text: "", groups: &groups }.replace("%1"), None);
    }
}
