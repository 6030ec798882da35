//! Reports membership, quorum and message order, as a client of Corosync's quorum and CPG services.

use std::collections::BTreeSet;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use qb_ipc::{BlockingClient, Error};
use sansio::observe::{Event, Node, RingId};

use super::Reporter;
use super::services::{self, CpgEvent, QuorumEvent};
use crate::node::scale_to_nodelist;

/// The interval between attempts to connect to corosync.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);
/// The interval between this probe's multicast messages.
const SEND_INTERVAL: Duration = Duration::from_millis(300);
/// In a larger ring than this, all probes together send one message per [`RING_SEND_INTERVAL`].
const MAX_SMALL_RING: u32 = 16;
const RING_SEND_INTERVAL: Duration = Duration::from_millis(100);
/// The poll timeout, which limits how long a plant can go unnoticed.
const POLL_TIMEOUT_MS: u16 = 100;
const REPLY_TIMEOUT: Option<Duration> = Some(Duration::from_secs(5));

/// Reports for as long as the node runs.
pub(super) fn watch(reporter: &Reporter) -> ! {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    // The epoch identifies this run of the probe. Message numbers continue across restarts of
    // corosync.
    let epoch = u64::try_from(since.as_nanos()).unwrap_or(0);
    let mut number = 0;
    let retry_interval = scale_to_nodelist(RETRY_INTERVAL);
    loop {
        if let Ok(mut session) = Session::open(reporter, epoch, &mut number) {
            // A session ends when corosync exits.
            while session.step().is_ok() {}
        }
        reporter.pause(retry_interval);
    }
}

/// The probe's connections to one run of corosync.
struct Session<'a> {
    reporter: &'a Reporter,
    quorum: BlockingClient,
    cpg: BlockingClient,
    epoch: u64,
    number: &'a mut u64,
    next_send: Instant,
    /// The last reported view and quorum state, each with its ring.
    view: Option<(RingId, BTreeSet<Node>)>,
    quorum_state: Option<(RingId, bool)>,
    /// The membership according to CPG, whose changes are ordered with the deliveries.
    cpg_membership: CpgMembership,
    /// A delivery that the `reorder` plant holds back.
    held: Option<Event>,
}

impl<'a> Session<'a> {
    fn open(reporter: &'a Reporter, epoch: u64, number: &'a mut u64) -> Result<Self, Error> {
        let mut quorum = BlockingClient::connect("quorum", services::MAX_MESSAGE_LEN)?;
        for request in services::quorum_tracking() {
            services::check_status(&quorum.request(request.id, &request.body, REPLY_TIMEOUT)?)?;
        }
        let mut cpg = BlockingClient::connect("cpg", services::MAX_MESSAGE_LEN)?;
        reporter.report(Event::RingUp);
        // A probe that is not in the group neither sends nor receives messages.
        if !reporter.views_only {
            let join = services::cpg_join(std::process::id());
            services::check_status(&cpg.request(join.id, &join.body, REPLY_TIMEOUT)?)?;
        }
        Ok(Session {
            reporter,
            quorum,
            cpg,
            epoch,
            number,
            next_send: Instant::now(),
            view: None,
            quorum_state: None,
            cpg_membership: CpgMembership::default(),
            held: None,
        })
    }

    /// Waits for events and reports them.
    fn step(&mut self) -> Result<(), Error> {
        let readable = PollFlags::POLLIN;
        let mut fds =
            [PollFd::new(self.quorum.fd(), readable), PollFd::new(self.cpg.fd(), readable)];
        // Both connections are read even if poll was interrupted.
        let _ = poll(&mut fds, PollTimeout::from(POLL_TIMEOUT_MS));
        let hangup = PollFlags::POLLHUP | PollFlags::POLLERR;
        let has_hung_up =
            fds.iter().any(|fd| fd.revents().is_some_and(|found| found.intersects(hangup)));
        while let Some(frame) = try_recv_event(&mut self.quorum)? {
            if let Some(event) = services::quorum_event(frame.id, &frame.body) {
                self.on_quorum_event(event);
            }
        }
        while let Some(frame) = try_recv_event(&mut self.cpg)? {
            if let Some(event) = services::cpg_event(frame.id, &frame.body) {
                self.on_cpg_event(event);
            }
        }
        // Check for a hangup explicitly, because there may be no later send that would fail.
        if has_hung_up {
            return Err(Error::Disconnected("corosync has ended".into()));
        }
        self.report_false_view();
        self.send()
    }

    fn on_quorum_event(&mut self, event: QuorumEvent) {
        let (ring, members) = match &event {
            QuorumEvent::Members { ring, members } | QuorumEvent::Quorum { ring, members, .. } => {
                (*ring, members)
            }
        };
        // At startup, the view and the quorum state arrive separately. Quorum is calculated after a
        // ring forms, so the first notification may belong to the previous ring.
        let is_stale = |(last, _): &(RingId, BTreeSet<Node>)| ring.seq < last.seq;
        if self.quorum_state.is_none() && self.view.as_ref().is_some_and(is_stale) {
            return;
        }
        if self.view.as_ref().is_none_or(|(last, _)| *last != ring) && !members.is_empty() {
            self.view = Some((ring, members.clone()));
            self.reporter.report(Event::View { ring, members: members.clone() });
        }
        if let QuorumEvent::Quorum { ring, quorate, members } = event
            && !members.is_empty()
            && self.quorum_state != Some((ring, quorate))
        {
            self.quorum_state = Some((ring, quorate));
            self.reporter.report(Event::Quorum { ring, quorate });
        }
    }

    fn on_cpg_event(&mut self, event: CpgEvent) {
        let (sender, epoch, number) = match event {
            CpgEvent::Ring { ring, members } => {
                self.cpg_membership.ring = Some((ring, members));
                return;
            }
            CpgEvent::Group(nodes) => {
                self.cpg_membership.group = nodes;
                return;
            }
            CpgEvent::Message { sender, epoch, number } => (sender, epoch, number),
        };
        let Some(ring) = self.cpg_membership.complete_ring() else { return };
        let group = services::GROUP.to_string();
        let delivery = Event::Deliver { ring, group, sender, number, epoch };
        if self.held.is_none() && self.reporter.pending_plant().as_deref() == Some("reorder") {
            self.held = Some(delivery);
            self.reporter.clear_plant();
            return;
        }
        self.reporter.report(delivery);
        if let Some(held) = self.held.take() {
            self.reporter.report(held);
        }
    }

    /// Executes the `false-view` plant: reports the current ring with one member missing.
    fn report_false_view(&mut self) {
        if self.reporter.pending_plant().as_deref() != Some("false-view") {
            return;
        }
        let Some((ring, mut members)) = self.view.clone() else { return };
        let own = Node(self.reporter.node);
        let Some(other) = members.iter().rev().find(|n| **n != own).copied() else { return };
        members.remove(&other);
        self.reporter.report(Event::View { ring, members });
        self.reporter.clear_plant();
    }

    /// Sends the next message, but only if every node of the ring has a probe in the group. All
    /// probes then see the ring's messages from the first one on.
    fn send(&mut self) -> Result<(), Error> {
        if Instant::now() < self.next_send || self.cpg_membership.complete_ring().is_none() {
            return Ok(());
        }
        self.next_send =
            Instant::now() + self.reporter.interval(self.cpg_membership.send_interval());
        let request = services::cpg_message(self.epoch, *self.number + 1);
        match self.cpg.send_request(request.id, &request.body) {
            Ok(()) => *self.number += 1,
            // Flow control applies while a membership forms. The next attempt reuses the number.
            Err(Error::Again) => {}
            Err(other) => return Err(other),
        }
        Ok(())
    }
}

/// The current ring, and the nodes that have a probe in the CPG group.
///
/// A message that was queued for the ring can be delivered before the group has learned of the
/// ring's other members. Nodes that do not know its sender yet drop it, as upstream's `cpg.c` does,
/// so it is not part of the ring's agreed order.
#[derive(Default)]
struct CpgMembership {
    ring: Option<(RingId, BTreeSet<Node>)>,
    group: BTreeSet<Node>,
}

impl CpgMembership {
    fn send_interval(&self) -> Duration {
        match u32::try_from(self.group.len()) {
            Ok(nodes) if nodes > MAX_SMALL_RING => RING_SEND_INTERVAL * nodes,
            _ => SEND_INTERVAL,
        }
    }

    /// Returns the ring if each of its nodes has a probe in the group.
    fn complete_ring(&self) -> Option<RingId> {
        let (ring, members) = self.ring.as_ref()?;
        members.is_subset(&self.group).then_some(*ring)
    }
}

/// Returns the next event without blocking.
fn try_recv_event(client: &mut BlockingClient) -> Result<Option<sansio::edge::Frame>, Error> {
    match client.recv_event(Some(Duration::ZERO)) {
        Ok(frame) => Ok(Some(frame)),
        Err(Error::TimedOut | Error::Again) => Ok(None),
        Err(other) => Err(other),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ring_is_whole_when_its_group_is() {
        let nodes = |list: &[u32]| list.iter().copied().map(Node).collect::<BTreeSet<_>>();
        let ring = RingId { rep: Node(1), seq: 34 };
        let mut cpg_membership = CpgMembership::default();
        assert_eq!(cpg_membership.complete_ring(), None);
        cpg_membership.group = nodes(&[3]);
        cpg_membership.ring = Some((ring, nodes(&[1, 2, 3])));
        assert_eq!(cpg_membership.complete_ring(), None);
        cpg_membership.group = nodes(&[1, 2, 3]);
        assert_eq!(cpg_membership.complete_ring(), Some(ring));
        cpg_membership.ring = Some((ring, nodes(&[1, 3])));
        assert_eq!(cpg_membership.complete_ring(), Some(ring));
    }
}
