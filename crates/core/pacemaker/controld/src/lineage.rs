//! [CTRL-82] Tracks which changes of the configuration were made with quorum.

use ha_xml::NodeRef;

use crate::message::CrmMessage;
use crate::xml::number;

/// The XML attributes of a join request, and of a result for the CIB that was synced.
const BASE: &str = "inquorate_since_epoch";
const LAST_EDIT: &str = "quorate_edit_epoch";

/// What this controller knows about the changes that have led to its node's configuration.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Lineage {
    /// The `epoch` before the first change without quorum, since the last join with quorum.
    base: Option<u64>,
    /// The `epoch` after the last change with quorum, unless a controller has made it.
    last_edit: Option<u64>,
}

impl Lineage {
    pub(crate) fn read(message: NodeRef<'_>) -> Self {
        Self { base: number(message, BASE), last_edit: number(message, LAST_EDIT) }
    }

    pub(crate) fn add_to(self, message: CrmMessage) -> CrmMessage {
        let [base, last_edit] = [self.base, self.last_edit].map(|it| it.map(|it| it.to_string()));
        message.with_optional(BASE, base.as_deref()).with_optional(LAST_EDIT, last_edit.as_deref())
    }

    /// Takes a notification of the CIB manager that has changed the epoch from `source` to `target`.
    pub(crate) fn on_change(
        &mut self,
        notification: NodeRef<'_>,
        (source, target): (u64, u64),
        is_quorate: bool,
    ) {
        if target < source {
            // `admin_epoch` was raised, and earlier epochs are not comparable.
            *self = Self::default();
            return;
        }
        let is_controller =
            matches!(notification.attr("cib_clientname"), Some("crmd" | "pacemaker-controld"));
        let is_sync = is_controller && notification.attr("cib_op") == Some("cib_replace");
        if is_quorate && !is_controller {
            self.last_edit = Some(target);
        } else if !is_quorate && !is_sync {
            self.base.get_or_insert(source);
        }
    }

    /// Adopts the lineage of the CIB that a join has synced. A quorate partition has accepted that CIB.
    pub(crate) fn on_join(&mut self, synced: Self, is_quorate: bool) {
        self.base = synced.base.filter(|_| !is_quorate);
        self.last_edit = self.last_edit.max(synced.last_edit);
    }

    /// Whether this configuration has changes without quorum, and lacks an edit that `other` has
    /// made with quorum meanwhile.
    pub(crate) fn lacks_edit_of(self, other: Self, other_has_kept_quorum: bool) -> bool {
        let Some(base) = self.base else { return false };
        // An edit after the merge reaches both nodes. But `base` can also be left from long ago,
        // because a node does not join again when its partition gains quorum. Another node that was
        // away is then only behind.
        let has_later_edit = self.last_edit > Some(base);
        other.last_edit > Some(base)
            && other.last_edit != self.last_edit
            && (other_has_kept_quorum || !has_later_edit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_edit_with_quorum_after_the_split_is_a_conflict() {
        for (own_edit, other_edit, has_kept_quorum, expected, case) in [
            (Some(9), Some(9), true, false, "no edit since the split"),
            (None, None, true, false, "a new cluster, with only the controllers' changes"),
            (None, None, false, false, "a restarted node"),
            (Some(9), Some(11), true, true, "an edit"),
            (Some(9), Some(11), false, true, "an edit before the majority has lost quorum"),
            (Some(35), Some(31), true, true, "edits after the merge"),
            (Some(150), Some(150), true, false, "the same configuration"),
            (Some(150), Some(148), false, false, "a node that was away"),
        ] {
            let own = Lineage { base: Some(10), last_edit: own_edit };
            let other = Lineage { base: None, last_edit: other_edit };
            assert_eq!(own.lacks_edit_of(other, has_kept_quorum), expected, "{case}");
        }
    }
}
