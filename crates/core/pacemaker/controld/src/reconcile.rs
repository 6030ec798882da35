//! [CLAIM-9] Decides when the histories of this controller's nodes are compared with the CIB.

use std::collections::BTreeMap;
use std::time::Duration;

use cib::CallOptions;

use crate::executors::Executors;
use crate::fsm::Fsm;
use crate::links::cib::{CibLink, CibReply, CibRequest, Purpose};
use crate::runtime::{Runtime, Timer};

/// Systole's message from the DC: it has written the receiver's history, or has ended a transition
/// without sending all notifications.
pub(crate) const TASK: &str = "verify_history";

const FIRST_DELAY: Duration = Duration::from_millis(50);
const RETRY_DELAY: Duration = Duration::from_secs(2);
const PERIOD: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(crate) struct Schedule {
    /// The time until the next comparison. It grows to [`PERIOD`] after each join.
    delay: Duration,
    /// For each node, the revision of the history that was sent at the last join.
    joined_revisions: BTreeMap<String, u64>,
}

impl Schedule {
    /// Whether the last join is some seconds ago, so that its updates have reached the CIB.
    pub(crate) fn is_quiet(&self) -> bool {
        self.delay >= RETRY_DELAY
    }
}

pub(crate) struct Reconciler<'a> {
    pub(crate) schedule: &'a mut Schedule,
    pub(crate) rt: &'a mut Runtime,
    pub(crate) fsm: &'a Fsm,
    pub(crate) cib: &'a mut CibLink,
    pub(crate) executors: &'a mut Executors,
}

impl Reconciler<'_> {
    /// Records the revisions of the histories that this node has just sent in its join, and
    /// schedules a comparison. The DC's update overwrites every result that is recorded in the
    /// meantime.
    pub(crate) fn on_join_confirmed(&mut self) {
        let connected = self.executors.connected();
        self.schedule.joined_revisions =
            connected.map(|(node, it)| (node.to_owned(), it.revision())).collect();
        self.restart();
    }

    pub(crate) fn on_request(&mut self) {
        self.executors.connected().for_each(|(_, it)| it.report_owed_notifications());
        self.restart();
    }

    pub(crate) fn on_timer(&mut self) {
        let is_periodic = self.schedule.delay >= PERIOD;
        self.schedule.delay = PERIOD.min(self.schedule.delay * 4);
        self.rt.arm(Timer::Reconcile, self.schedule.delay);
        if !self.is_allowed() {
            return self.retry();
        }
        let mut is_complete = true;
        for (node, resources) in self.executors.connected() {
            let revision = resources.revision();
            if !is_periodic
                && self.schedule.joined_revisions.get(node).is_none_or(|it| *it == revision)
            {
                continue;
            }
            let Some(xpath) = resources.history_query() else {
                is_complete = false;
                continue;
            };
            let query = CibRequest::query(&xpath).with(CallOptions::XPATH);
            self.cib.send(self.rt, query, Purpose::OwnHistory { node: node.to_owned(), revision });
        }
        if !is_complete {
            self.retry();
        }
    }

    pub(crate) fn on_reply(&mut self, node: &str, revision: u64, reply: &CibReply) {
        let is_usable = self.is_allowed() && (reply.is_ok() || reply.is_no_match());
        let found = self.executors.connected().find(|(name, _)| *name == node);
        match found.filter(|(_, resources)| is_usable && resources.revision() == revision) {
            Some((_, resources)) => resources.reconcile(self.rt.now(), reply.output()),
            None => self.retry(),
        }
    }

    fn is_allowed(&self) -> bool {
        self.fsm.state().is_settled()
    }

    fn restart(&mut self) {
        self.schedule.delay = FIRST_DELAY;
        self.rt.arm(Timer::Reconcile, FIRST_DELAY);
    }

    fn retry(&mut self) {
        if !self.fsm.is_stopping() {
            self.rt.arm(Timer::Reconcile, self.schedule.delay.min(RETRY_DELAY));
        }
    }
}
