//! Failures: what they say of the role, and what is to be done.

use pcmk_types::score::INFINITY;
use pcmk_types::{Task, ocf};

use super::entry::Look;
use crate::cluster::Cluster;
use crate::history::EntryId;
use crate::ids::RscIdx;
use crate::reasons::Cause;
use crate::role::{OnFail, Role};

impl Cluster {
    pub(super) fn unpack_failure(
        &mut self,
        look: &Look,
        strategy: OnFail,
        fail_role: Role,
        last_failure: &mut Option<EntryId>,
        on_fail: &mut OnFail,
    ) {
        let rsc = look.rsc;
        *last_failure = Some(look.entry);
        self.failed_because(rsc, look.node);
        let not_installed = look.rc == ocf::NOT_INSTALLED;
        if self.options.symmetric || !not_installed {
            self.tell_unexpected(look);
            self.record_failed(look);
        }
        if on_fail.gravity() < strategy.gravity() {
            *on_fail = strategy;
        }
        match look.task {
            Task::Stop => self.add_score(rsc, look.node, -INFINITY),
            Task::MigrateTo => self.unpack_migrate_to_failure(look),
            Task::MigrateFrom => self.unpack_migrate_from_failure(look),
            Task::Promote => self[rsc].role = Role::Promoted,
            Task::Demote if strategy == OnFail::Block => {
                self[rsc].role = Role::Promoted;
                self[rsc].next_role = Role::Stopped;
            }
            Task::Demote if look.rc == ocf::NOT_RUNNING => self[rsc].role = Role::Stopped,
            Task::Demote => self[rsc].role = Role::Unpromoted,
            _ => {}
        }
        if not_installed && self.histories[look.entry].is_probe() {
            self[rsc].role = Role::Stopped;
        } else {
            self.set_active_if_not(rsc);
        }
        if fail_role != Role::Started && self[rsc].next_role < fail_role {
            self[rsc].next_role = fail_role;
        }
        if fail_role == Role::Stopped {
            if strategy == OnFail::Stop {
                self.because(|cluster| {
                    let failure = cluster.cause_of_entry(look.entry, rsc, look.node);
                    let text = format!("{}, and on-fail for that operation is stop", failure.text);
                    Cause { text, ..failure }
                });
            }
            self.ban_everywhere(rsc);
        }
    }

    fn tell_unexpected(&self, look: &Look) {
        const PLACE: &str = "unpack_rsc_op_failure";
        let entry = &self.histories[look.entry];
        let (rsc, node) = (&self[look.rsc].id, &self[look.node].name);
        let is_probe = entry.is_probe();
        let text = format!(
            "Unexpected result ({}) was recorded for {} of {rsc} on {node} at {} | exit-status={} \
             id={}",
            self.result_of(look),
            if is_probe { "probe" } else { look.task.as_str() },
            self.when(look),
            look.rc,
            entry.id().unwrap_or_default()
        );
        self.reports.warning(PLACE, text);
        if is_probe && !matches!(look.rc, ocf::OK | ocf::NOT_RUNNING | ocf::PROMOTED) {
            let text = format!(
                "If it is not possible for {rsc} to run on {node}, see the resource-discovery \
                 option for location constraints"
            );
            self.reports.notice(PLACE, text);
        }
    }

    fn ban_everywhere(&mut self, rsc: RscIdx) {
        let parent = self.uber_parent(rsc);
        let banned = self.banned_everywhere();
        let whom = if self.is_anonymous_clone(parent) { parent } else { rsc };
        self[whom].allowed = banned;
        self.settle(whom);
    }
}
