//! What rules are judged over.

use std::collections::BTreeMap;
use std::ops::Range;

use pcmk_types::FeatureSet;
use pcmk_types::time::{Here, Time};

/// Names with values.
pub trait Values {
    /// The value of a name.
    fn value(&self, name: &str) -> Option<&str>;
}

impl Values for BTreeMap<String, String> {
    fn value(&self, name: &str) -> Option<&str> {
        self.get(name).map(String::as_str)
    }
}

impl Values for BTreeMap<&str, &str> {
    fn value(&self, name: &str) -> Option<&str> {
        self.get(name).copied()
    }
}

/// A resource's name and what the groups of a constraint's `rsc-pattern` matched
/// in it: the whole first, as ranges of bytes. Groups that matched nothing are
/// `None`.
#[derive(Clone, Copy, Debug)]
pub struct Match<'a> {
    /// The resource's name.
    pub text: &'a str,
    /// The whole match, then each group.
    pub groups: &'a [Option<Range<usize>>],
}

/// What is known where a rule is judged. What is not given matches nothing.
#[derive(Clone, Copy)]
pub struct Facts<'a> {
    /// The time that date expressions are compared with, in local time.
    pub now: Time,
    /// For dates in the configuration that leave out the day or the offset.
    pub here: Here,
    /// The attributes of the node.
    pub node: Option<&'a dyn Values>,
    /// The resource's parameters (`value-source="param"`).
    pub parameters: Option<&'a dyn Values>,
    /// The resource's meta-attributes (`value-source="meta"`).
    pub meta: Option<&'a dyn Values>,
    /// Standard of the resource's agent.
    pub standard: Option<&'a str>,
    /// Provider of the resource's agent.
    pub provider: Option<&'a str>,
    /// Type of the resource's agent.
    pub agent: Option<&'a str>,
    /// Name of the operation.
    pub operation: Option<&'a str>,
    /// Interval of the operation.
    pub interval_ms: u32,
    /// What a constraint's pattern matched.
    pub matched: Option<Match<'a>>,
    /// The cluster's feature set, which decides whether an invalid part is skipped or fails.
    pub feature_set: FeatureSet,
}

impl Facts<'_> {
    /// Nothing is known but the time.
    pub fn at(now: Time) -> Self {
        Self {
            now,
            here: Here { epoch_s: now.epoch_s(), utc_offset_s: now.offset_s() },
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

impl Match<'_> {
    /// A text with each `%0` to `%9` replaced by what that group matched, by
    /// nothing where it matched nothing. `None` where there is none to replace.
    pub fn replace(&self, text: &str) -> Option<String> {
        if text.is_empty() || self.text.is_empty() {
            return None;
        }
        let mut replaced = String::new();
        let mut any = false;
        let mut rest = text;
        while let Some(at) = rest.find('%') {
            let digit = rest.as_bytes().get(at + 1).filter(|byte| byte.is_ascii_digit());
            let Some(digit) = digit else {
                replaced.push_str(&rest[..=at]);
                rest = &rest[at + 1..];
                continue;
            };
            any = true;
            replaced.push_str(&rest[..at]);
            replaced.push_str(self.group(usize::from(digit - b'0')));
            rest = &rest[at + 2..];
        }
        replaced.push_str(rest);
        any.then_some(replaced)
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
        let matched = Match { text: "db-main", groups: &groups };
        assert_eq!(matched.replace("site-%1").as_deref(), Some("site-main"));
        assert_eq!(matched.replace("%0%2%3%9%").as_deref(), Some("db-main%"));
        assert_eq!(matched.replace("100% %x"), None);
        assert_eq!(Match { text: "", groups: &groups }.replace("%1"), None);
    }
}
