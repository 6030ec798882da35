//! What each part of the controller may read and change.

use super::Controller;
use crate::dc::dispatch::Dispatcher;
use crate::dc::fencing::Fencing;
use crate::dc::join::DcJoin;
use crate::dc::remote_watch::Watch;
use crate::dc::results::Results;
use crate::dc::scheduling::Scheduler;
use crate::dc::transition::Abort;
use crate::join::MemberJoin;
use crate::membership::Membership;
use crate::probe_queue::ProbeQueue;
use crate::reconcile::Reconciler;
use crate::remote::Remote;
use crate::remote::status::RemoteStatus;

impl Controller {
    pub(super) fn membership(&mut self) -> Membership<'_> {
        let Self { rt, fsm, options, nodes, cib, attrd, round, transition, .. } = self;
        Membership { rt, fsm, options, nodes, cib, attrd, round, transition }
    }

    pub(super) fn member_join(&mut self) -> MemberJoin<'_> {
        let Self { join: state, rt, fsm, options, nodes, cib, attrd, executors, throttle, .. } =
            self;
        MemberJoin { state, rt, fsm, options, nodes, cib, attrd, executors, throttle }
    }

    pub(super) fn dc_join(&mut self) -> DcJoin<'_> {
        let Self { round, rt, fsm, options, nodes, cib, executors, transition, .. } = self;
        DcJoin { round, rt, fsm, options, nodes, cib, executors, transition }
    }

    pub(super) fn scheduler(&mut self) -> Scheduler<'_> {
        let Self {
            rt,
            fsm,
            nodes,
            cib,
            attrd,
            scheduler: link,
            transition,
            crash_report,
            planner,
            fencing,
            watchdog,
            absences,
            snapshots,
            ..
        } = self;
        Scheduler {
            rt,
            fsm,
            nodes,
            cib,
            attrd,
            link,
            transition,
            crash_report,
            planner,
            fencing,
            watchdog,
            absences,
            snapshots,
        }
    }

    pub(super) fn reconciler(&mut self) -> Reconciler<'_> {
        let Self { reconciliation: schedule, rt, fsm, cib, executors, .. } = self;
        Reconciler { schedule, rt, fsm, cib, executors }
    }

    pub(super) fn dispatcher(&mut self) -> Dispatcher<'_> {
        let Self { rt, fsm, nodes, executors, transition, .. } = self;
        Dispatcher { rt, fsm, nodes, executors, transition }
    }

    pub(super) fn probe_queue(&mut self) -> ProbeQueue<'_> {
        let Self { probes: state, rt, fsm, nodes, executors, .. } = self;
        ProbeQueue { state, rt, fsm, nodes, executors }
    }

    pub(super) fn results(&mut self) -> Results<'_> {
        let Self { rt, fsm, nodes, cib, attrd, transition, .. } = self;
        Results { rt, fsm, nodes, cib, attrd, transition }
    }

    pub(super) fn fencing(&mut self) -> Fencing<'_> {
        let Self { fencing, rt, fsm, options, nodes, cib, attrd, fencer, transition, .. } = self;
        Fencing { state: fencing, rt, fsm, options, nodes, cib, attrd, link: fencer, transition }
    }

    pub(super) fn remote(&mut self) -> Remote<'_> {
        let Self { remotes, rt, fsm, options, nodes, cib, attrd, executors, watchdog, .. } = self;
        let status = RemoteStatus { rt, fsm, options, nodes, cib, attrd };
        Remote { state: remotes, status, executors, watchdog }
    }

    pub(super) fn remote_status(&mut self) -> RemoteStatus<'_> {
        let Self { rt, fsm, options, nodes, cib, attrd, .. } = self;
        RemoteStatus { rt, fsm, options, nodes, cib, attrd }
    }

    pub(super) fn remote_watch(&mut self) -> Watch<'_> {
        let Self { absences: state, rt, fsm, nodes, cib, transition, .. } = self;
        Watch { state, rt, fsm, nodes, cib, transition }
    }

    pub(super) fn abort(&mut self, abort: Abort<'_>) {
        self.transition.abort(&mut self.rt, &mut self.fsm, abort);
    }
}
