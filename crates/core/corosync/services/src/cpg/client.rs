//! The state of a local client's connection to the CPG service.

use std::collections::{BTreeMap, VecDeque};

use corosync_proto::cpg::{GroupName, IterationEntry, JoinFlags};

/// A connection's membership. Joining and leaving take effect when their ring message is delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Unjoined,
    Leaving,
    Joining,
    Joined,
}

#[derive(Clone, Debug)]
pub(super) struct Client {
    pub(super) state: State,
    pub(super) group: Option<GroupName>,
    /// The PID that the client gave in its join request.
    pub(super) pid: u32,
    pub(super) flags: JoinFlags,
    /// [CPG-13] Whether the client's user is barred from Pacemaker's groups.
    pub(super) is_restricted: bool,
    /// Whether the client has received the ring event that its join flags request.
    pub(super) has_initial_ring: bool,
    /// After `cpg_finalize`, the client gets no more events. Its group is still notified when it
    /// disconnects.
    pub(super) is_finalized: bool,
    /// The number of membership changes that the client has been sent.
    pub(super) changes: u64,
    /// [CPG-10] The value of `changes` when the client sent the first fragment of a message.
    pub(super) changes_at_first_fragment: u64,
    /// The remaining entries of each open iteration, by handle.
    pub(super) iterations: BTreeMap<u64, VecDeque<IterationEntry>>,
}

impl Client {
    pub(super) fn new() -> Self {
        Self {
            state: State::Unjoined,
            group: None,
            pid: 0,
            flags: JoinFlags::empty(),
            is_restricted: false,
            has_initial_ring: false,
            is_finalized: false,
            changes: 0,
            changes_at_first_fragment: 0,
            iterations: BTreeMap::new(),
        }
    }

    pub(super) fn is_in(&self, group: &GroupName) -> bool {
        self.group.as_ref() == Some(group)
    }

    /// A client receives a group's events from the delivery of its join to that of its leave.
    pub(super) fn receives(&self, group: &GroupName) -> bool {
        let is_member = matches!(self.state, State::Joined | State::Leaving);
        is_member && !self.is_finalized && self.is_in(group)
    }
}
