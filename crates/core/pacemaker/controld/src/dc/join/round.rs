//! Who takes part: the DC asks all nodes, takes the best of their CIBs for all,
//! and gets the history of their resources.
//!
//! ```text
//!   DC      offer ─────▶          ─▶ best CIB to all ─▶ verdict ─────▶
//!   member         ◀───── request                                ◀───── confirm
//! ```
//!
//! The DC is a member of its own cluster: it asks itself, too.

#[path = "../join.rs"]
mod dc;
#[path = "../../join.rs"]
mod member;

use std::collections::BTreeMap;

/// Ours alone say this in a request to join; whoever does not can speak no more than it does.
const FEATURE_LIMIT: &str = "feature_limit";

/// What a round of joining has brought so far.
#[derive(Clone, Debug, Default)]
pub(crate) struct Round {
    /// Its number.
    pub(crate) id: i32,
    /// Nodes that were asked although they were fenced, and have little time to answer.
    pub(crate) fenced: Vec<u32>,
    /// The newest CIB that was offered.
    best: Option<Best>,
    /// Nodes whose CIB could not be sent, with the round in which that was.
    failed: BTreeMap<String, i32>,
    /// Rounds in a row in which the best CIB could not be reached.
    unreached: u32,
    /// The membership for which nodes were asked, and the newest that was noticed.
    membership: u64,
    noticed: u64,
    /// As a member: the call that reads our CIB's version.
    generation: Option<i32>,
    /// As a member: we have joined before.
    joined_before: bool,
    /// As a member: the ids of the set and the value in which our `standby` stands.
    pub(crate) standby: Option<(String, String)>,
}

/// A CIB by its version.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Best {
    node: String,
    /// `admin_epoch`, `epoch`, `num_updates`; -1 for what is no number.
    version: [i64; 3],
}

impl Round {
    /// A node is gone: its CIB may be had again when it is back.
    pub(crate) fn forgive(&mut self, node: &str) {
        self.failed.remove(&node.to_ascii_lowercase());
    }
}

/// Major and minor number of a feature set.
fn numbers(feature_set: &str) -> Option<(u32, u32)> {
    let mut parts = feature_set.split('.').map(|part| part.trim().parse().ok());
    Some((parts.next()??, parts.next().flatten().unwrap_or(0)))
}

/// Whether a node with a feature set may join a DC with another one
/// (`docs/spec/feature-level.md`).
pub(crate) fn may_join(dc: &str, joiner: &str) -> bool {
    match (numbers(dc), numbers(joiner)) {
        (Some((dc, dc_minor)), Some((joiner, joiner_minor))) => {
            dc == joiner && dc_minor <= joiner_minor
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn joiners_are_not_older_than_the_dc() {
        for (dc, joiner, may) in [
            ("3.16.1", "3.16.1", true),
            ("3.16.1", "3.19.6", true),
            ("3.19.6", "3.16.1", false),
            ("3.16.2", "3.16.1", true),
            ("3.16.1", "4.16.1", false),
            ("3.16.1", "", false),
            ("3.16.1", "x.y", false),
        ] {
            assert_eq!(may_join(dc, joiner), may, "{dc} {joiner}");
        }
    }
}
