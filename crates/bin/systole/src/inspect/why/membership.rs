//! Asks the local Corosync for its members and votes.

use std::sync::mpsc::{Receiver, channel};

use corosync_client::{Cmap, CsError, InfoFlags, Value, Votequorum};
use inspect::diagnosis::Membership;

use crate::inspect::corosync::CorosyncClient;

/// Starts the query on a thread of its own, because a frozen Corosync never answers.
pub(super) fn sample() -> Receiver<Result<Membership, CsError>> {
    let (sender, receiver) = channel();
    std::thread::spawn(move || sender.send(query()));
    receiver
}

fn query() -> Result<Membership, CsError> {
    let mut corosync = CorosyncClient::connect()?;
    let votes = Votequorum::open()?.info(corosync.local_node()?)?;
    let members = corosync.members()?;
    let missing = corosync.node_names().into_iter().filter(|(id, _)| !members.contains(id));
    let waiting = Cmap::open()?.get(b"runtime.votequorum.wait_for_all_status");
    Ok(Membership {
        missing: missing.map(|(_, name)| name).collect(),
        members,
        votes: votes.total_votes,
        expected_votes: votes.highest_expected,
        quorum_votes: votes.quorum,
        is_waiting_for_all: matches!(waiting, Ok(Value::U8(1))),
        lacks_device_vote: votes.flags.contains(InfoFlags::DEVICE_REGISTERED)
            && !votes.flags.contains(InfoFlags::DEVICE_CAST_VOTE),
    })
}
