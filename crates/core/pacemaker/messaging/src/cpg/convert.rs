//! Converts between Corosync's CPG messages and Pacemaker's conventions and types.

use corosync_proto::cpg::{self, Delivery, GroupName, JoinFlags, Ordering, Request};

use crate::cluster::{ChangeReason, GroupMember, MemberChange};

/// Builds a join request. Pacemaker's daemons count the terminating NUL as part of a group's name.
pub(super) fn join_request(group: &str, pid: u32) -> Request<'static> {
    Request::Join { group: GroupName::with_nul(group), pid, flags: JoinFlags::empty() }
}

pub(super) fn leave_request(group: &str, pid: u32) -> Request<'static> {
    Request::Leave { group: GroupName::with_nul(group), pid }
}

pub(super) fn mcast_request(payload: &[u8]) -> Request<'_> {
    Request::Mcast { ordering: Ordering::AGREED, payload }
}

pub(super) fn sender(delivery: &Delivery<'_>) -> GroupMember {
    GroupMember { node: delivery.node, pid: delivery.pid }
}

pub(super) fn members(list: &[cpg::Member]) -> Vec<GroupMember> {
    list.iter().map(member).collect()
}

/// Converts a list of processes that have joined or left, with their reasons.
pub(super) fn changes(list: &[cpg::Member]) -> Vec<MemberChange> {
    let convert = |entry| MemberChange {
        member: member(entry),
        reason: ChangeReason::from_number(entry.reason),
    };
    list.iter().map(convert).collect()
}

fn member(entry: &cpg::Member) -> GroupMember {
    GroupMember { node: entry.node, pid: entry.pid }
}
