//! How long the cluster takes to notice a failed node, according to corosync.conf.

use serde::Serialize;

use crate::audit::CorosyncFacts;
use crate::failover::seconds;

/// The part of a failover that Corosync's timeouts determine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FailoverTime {
    /// The time from a power loss until the other nodes have excluded the node.
    pub detection_ms: u64,
    /// The same while `fast_failover` is active, if that option is on.
    pub fast_detection_ms: Option<u64>,
    /// `totem.max_pause`
    pub max_pause_ms: Option<u32>,
}

impl FailoverTime {
    /// `None` if the file describes no cluster in which a failover can happen.
    pub(super) fn of(conf: &CorosyncFacts) -> Option<Self> {
        let max_pause_ms = conf.number("totem.max_pause").filter(|ms| *ms > 0);
        let is_fast = conf.settings.get("totem.fast_failover").is_some_and(|it| it == "yes");
        (conf.refusal.is_none() && conf.nodes().len() != 1).then(|| Self {
            detection_ms: u64::from(conf.token_ms) + u64::from(conf.consensus_ms),
            fast_detection_ms: is_fast.then(|| max_pause_ms.unwrap_or(conf.token_ms).into()),
            max_pause_ms,
        })
    }

    /// The time in words, and how to shorten it.
    pub fn lines(&self) -> [String; 2] {
        let fast = self.fast_detection_ms.map(seconds);
        let fast = fast.map(|time| format!(" ({time} while fast_failover is active)"));
        let verb = if self.max_pause_ms.is_some() { "lower" } else { "set Systole's" };
        [
            format!(
                "A failover takes about {}{} to detect the failed node, plus the time to fence it \
                 and to start its resources.",
                seconds(self.detection_ms),
                fast.unwrap_or_default()
            ),
            format!(
                "  To shorten it, {verb} totem.max_pause to the longest pause that a node must survive."
            ),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_timeouts_count_unless_fast_failover_is_active() {
        let mut conf = CorosyncFacts { token_ms: 3650, consensus_ms: 4380, ..Default::default() };
        let text = |conf: &CorosyncFacts| FailoverTime::of(conf).unwrap().lines().concat();
        assert!(text(&conf).contains("about 8.030 s to detect"));
        conf.settings.insert("totem.fast_failover".into(), "yes".into());
        assert!(text(&conf).contains("8.030 s (3.650 s while"));
        conf.settings.insert("nodelist.node.0.name".into(), "n1".into());
        assert_eq!(FailoverTime::of(&conf), None);
    }
}
