//! The Debian suites that full nodes can run instead of this machine's release.

use std::collections::BTreeMap;
use std::str::FromStr;

/// A suite of Debian that has Pacemaker 3.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Suite {
    /// Debian 13, with Pacemaker 3.0.0.
    Trixie,
    /// Debian testing, with Pacemaker 3.0.1 or later.
    Forky,
    /// Debian unstable, with Pacemaker 3.0.2 or later.
    Sid,
}

impl Suite {
    /// The name of the suite in apt's sources.
    pub fn codename(self) -> &'static str {
        match self {
            Suite::Trixie => "trixie",
            Suite::Forky => "forky",
            Suite::Sid => "sid",
        }
    }

    /// The lowest feature set that the suite's Pacemaker can have.
    pub fn feature_set(self) -> &'static str {
        match self {
            Suite::Trixie => "3.20.0",
            Suite::Forky => "3.20.1",
            Suite::Sid => "3.20.5",
        }
    }

    /// Assigns this suite to the nodes from 1 to `nodes`.
    pub fn on_all(self, nodes: u32) -> BTreeMap<u32, Suite> {
        (1..=nodes).map(|node| (node, self)).collect()
    }
}

impl FromStr for Suite {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let known = [Suite::Trixie, Suite::Forky, Suite::Sid];
        let found = known.into_iter().find(|suite| suite.codename() == text);
        found.ok_or_else(|| format!("\"{text}\": a suite is trixie, forky or sid"))
    }
}

/// Resolves comma-separated rules, such as `trixie` or `n2=trixie,n3=sid`. A later rule wins.
pub(crate) fn assign(rules: &str, nodes: u32) -> Result<BTreeMap<u32, Suite>, String> {
    let mut suites = BTreeMap::new();
    for rule in rules.split(',').filter(|rule| !rule.is_empty()) {
        let Some((name, suite)) = rule.split_once('=') else {
            suites = rule.parse::<Suite>()?.on_all(nodes);
            continue;
        };
        let node = name.strip_prefix('n').and_then(|number| number.parse().ok());
        let node = node.filter(|node| (1..=nodes).contains(node));
        let node = node.ok_or_else(|| format!("\"{rule}\": the nodes are n1 to n{nodes}"))?;
        suites.insert(node, suite.parse()?);
    }
    Ok(suites)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_rule_wins() {
        let suites = assign("trixie,n2=sid", 2).unwrap();
        assert_eq!(suites, BTreeMap::from([(1, Suite::Trixie), (2, Suite::Sid)]));
        assert_eq!(assign("", 2).unwrap(), BTreeMap::new());
        assert!(assign("n3=sid", 2).unwrap_err().contains("n1 to n2"));
        assert!(assign("buster", 2).unwrap_err().contains("a suite is"));
    }
}
