//! [CTRL-82] Tracks the configuration changes that were made while this node had no quorum.

use std::fmt;

use ha_xml::NodeRef;

use crate::xml::number;

/// Older runs are dropped, which only makes the higher epoch win.
const MAX_RUNS: usize = 64;

/// Consecutive changes from one node.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Run {
    first_epoch: u64,
    last_epoch: u64,
    origin: String,
}

/// The changes since the last join with quorum, oldest first. Their text form is like `8-9:n1 10-10:n2`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct InquorateChanges(Vec<Run>);

/// The last change of another node's configuration.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LastChange<'a> {
    pub(crate) epoch: u64,
    pub(crate) origin: Option<&'a str>,
    /// Whether a controller has made it, as a new DC does with `dc-version`.
    pub(crate) is_automatic: bool,
}

impl InquorateChanges {
    /// Reads the text form, and ignores malformed runs.
    pub(crate) fn parse(text: &str) -> Self {
        let run = |word: &str| {
            let (epochs, origin) = word.split_once(':')?;
            let (first, last) = epochs.split_once('-')?;
            Some(Run {
                first_epoch: first.parse().ok()?,
                last_epoch: last.parse().ok()?,
                origin: origin.into(),
            })
        };
        Self(text.split(' ').filter_map(run).take(MAX_RUNS).collect())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Takes a notification of the CIB manager.
    pub(crate) fn on_change(&mut self, notification: NodeRef<'_>, is_quorate: bool) {
        let epoch = |end| {
            let patch = notification.child("cib_update_result")?.elements().next()?;
            number::<u64>(patch.child("version")?.child(end)?, "epoch")
        };
        let has_failed = number::<i64>(notification, "cib_rc").is_some_and(|rc| rc < 0);
        let Some((source, target)) = epoch("source").zip(epoch("target")) else { return };
        if has_failed || source == target {
            return;
        }
        // The sync of a join brings another node's configuration. The join's result has its changes,
        // and can arrive first.
        if notification.attr("cib_op") == Some("cib_replace")
            && is_controller(notification.attr("cib_clientname"))
        {
            if self.0.last().is_some_and(|it| it.last_epoch != target) {
                self.0.clear();
            }
            return;
        }
        if is_quorate {
            return;
        }
        let origin = notification.attr("src").unwrap_or_default();
        match self.0.last_mut() {
            Some(run) if run.last_epoch == source && run.origin == origin => {
                run.last_epoch = target;
            }
            _ => self.0.push(Run {
                first_epoch: source.saturating_add(1),
                last_epoch: target,
                origin: origin.into(),
            }),
        }
        self.0.drain(..self.0.len().saturating_sub(MAX_RUNS));
    }

    /// Whether another node has made a change of its own in place of one of these. `epoch` is the
    /// present one of the node that has these changes.
    pub(crate) fn conflict_with(&self, epoch: u64, other: LastChange<'_>) -> bool {
        let Some((first, last)) = self.0.first().zip(self.0.last()) else { return false };
        // Changes between the merge and the join reach both nodes, and hide the earlier origin.
        let shared = epoch.saturating_sub(last.last_epoch);
        let at_merge = other.epoch.saturating_sub(shared);
        let run = self.0.iter().find(|it| (it.first_epoch..=it.last_epoch).contains(&at_merge));
        let is_only_automatic = other.is_automatic && other.epoch == first.first_epoch;
        run.is_some_and(|it| shared > 0 || other.origin != Some(&it.origin)) && !is_only_automatic
    }
}

/// Whether this is a controller's name as a client of the CIB manager.
pub(crate) fn is_controller(client: Option<&str>) -> bool {
    matches!(client, Some("crmd" | "pacemaker-controld"))
}

impl fmt::Display for InquorateChanges {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words =
            self.0.iter().map(|it| format!("{}-{}:{}", it.first_epoch, it.last_epoch, it.origin));
        f.write_str(&Vec::from_iter(words).join(" "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_late_notification_of_a_sync_keeps_the_changes_of_its_result() {
        let sync = b"<notify cib_op='cib_replace' cib_clientname='crmd'><cib_update_result><diff><version>\
            <source epoch='7'/><target epoch='9'/></version></diff></cib_update_result></notify>";
        let mut changes = InquorateChanges::parse("8-9:n2");
        changes.on_change(ha_xml::Document::parse(sync).unwrap().root(), false);
        assert_eq!(changes.to_string(), "8-9:n2");
    }

    #[test]
    fn only_a_change_that_the_node_lacks_is_a_conflict() {
        let changes = InquorateChanges::parse("11-13:n4 14-15:n5");
        for (epoch, other, expected, case) in [
            (15, (10, "n1", false), false, "unchanged since the split"),
            (15, (9, "n1", false), false, "behind at the split"),
            (15, (11, "n1", false), true, "edited"),
            (15, (13, "n4", false), false, "has accepted the first changes"),
            (15, (14, "n1", false), true, "edited after that"),
            (15, (11, "n1", true), false, "only a new dc-version"),
            (15, (12, "n1", true), true, "edited before a new dc-version"),
            (35, (31, "n4", false), true, "edited, and 20 changes since the merge"),
            (35, (30, "n1", false), false, "only 20 changes since the merge"),
        ] {
            let other = LastChange { epoch: other.0, origin: Some(other.1), is_automatic: other.2 };
            assert_eq!(changes.conflict_with(epoch, other), expected, "{case}");
        }
    }
}
