//! [CTRL-82] Tracks the configuration changes that were made while this node had no quorum.

use ha_xml::NodeRef;

use crate::xml::number;

#[derive(Debug, Default)]
pub(crate) struct InquorateChanges {
    base_epoch: Option<u64>,
}

impl InquorateChanges {
    /// The `epoch` after which every change was made without quorum, if there was such a change.
    pub(crate) fn base_epoch(&self) -> Option<u64> {
        self.base_epoch
    }

    /// Takes a notification of the CIB manager.
    pub(crate) fn on_change(&mut self, notification: NodeRef<'_>, is_quorate: bool) {
        let epoch = |end| {
            let patch = notification.child("cib_update_result")?.elements().next()?;
            number::<u64>(patch.child("version")?.child(end)?, "epoch")
        };
        let has_failed = number::<i64>(notification, "cib_rc").is_some_and(|rc| rc < 0);
        if has_failed || epoch("source") == epoch("target") {
            return;
        }
        // The sync of a join can bring changes that were made with quorum.
        let is_sync = notification.attr("cib_op") == Some("cib_replace")
            && matches!(notification.attr("cib_clientname"), Some("crmd" | "pacemaker-controld"));
        self.base_epoch = self.base_epoch.or(epoch("source")).filter(|_| !is_quorate && !is_sync);
    }

    /// Forgets the changes, because a quorate partition has accepted or replaced them.
    pub(crate) fn clear(&mut self) {
        self.base_epoch = None;
    }
}
