//! The state that the keepers of a ring replicate, and the scheduling decision that follows from
//! it.

use std::collections::{BTreeMap, BTreeSet};

use sansio::observe::{Node, RingId};
use sansio::wire::Writer;
use sansio::{Cancel, Job};

use super::message::{Message, Status};
use crate::ipc::{self, ViewEvent};

/// The replicated state of one ring. It depends only on the ring's members and on the messages
/// delivered in it, so all keepers have equal boards after the same number of messages.
///
/// Recordings hash the `Debug` text of a [`Plan`], so the names of these fields are stored data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Board {
    pub(super) ring: RingId,
    pub(super) quorate: bool,
    pub(super) members: BTreeSet<Node>,
    /// All configured nodes.
    pub(super) all: BTreeSet<Node>,
    /// The resource's status on each member that has reported one.
    pub(super) status: BTreeMap<Node, Status>,
    /// The nodes that every `Hello` so far has listed as down. `None` before the first `Hello`.
    pub(super) agreed_down: Option<BTreeSet<Node>>,
    /// The nodes that were fenced or left cleanly during this ring.
    pub(super) down: BTreeSet<Node>,
    /// The number of messages delivered in this ring.
    pub(super) count: u64,
}

impl Board {
    pub(super) fn new(view: ViewEvent, all: BTreeSet<Node>) -> Self {
        Self {
            ring: view.ring,
            quorate: view.quorate,
            members: view.members,
            all,
            status: BTreeMap::new(),
            agreed_down: None,
            down: BTreeSet::new(),
            count: 0,
        }
    }

    /// The member with the lowest ID.
    pub(super) fn coordinator(&self) -> Option<Node> {
        self.members.first().copied()
    }

    /// Applies the next delivered message. Returns false if it is a stale request that must be
    /// ignored.
    pub(super) fn apply(&mut self, sender: Node, message: &Message) -> bool {
        self.count += 1;
        match message {
            Message::Hello { status, down } => {
                self.status.insert(sender, *status);
                let agreed = self.agreed_down.take();
                self.agreed_down = Some(match agreed {
                    // [MIN-5] A member may have missed the node's return, so the node counts as
                    // down only if all members agree.
                    Some(agreed) => &agreed & down,
                    None => down.clone(),
                });
            }
            Message::Start(node) => {
                // The coordinator sent this before it learned that another node has the resource.
                if self.holders().any(|holder| holder != *node) {
                    return false;
                }
                self.status.insert(*node, Status::Changing);
            }
            Message::Stop(_) => {}
            Message::Report(status) => {
                self.status.insert(sender, *status);
            }
            Message::Fenced(node) => {
                if !self.members.contains(node) {
                    self.down.insert(*node);
                }
            }
            Message::Leaving => {
                self.down.insert(sender);
            }
        }
        true
    }

    /// The nodes on which the resource is or may be active.
    fn holders(&self) -> impl Iterator<Item = Node> {
        let may_run = |status: &Status| !matches!(status, Status::Stopped | Status::Unknown);
        self.status.iter().filter(move |(_, status)| may_run(status)).map(|(node, _)| *node)
    }

    /// The nodes that cannot be running the resource: all members agree that they are down, or they
    /// were fenced or left during this ring. This includes members that are leaving.
    pub(super) fn known_down(&self) -> BTreeSet<Node> {
        let agreed = self.agreed_down.clone().unwrap_or_default();
        let agreed: BTreeSet<Node> = &agreed - &self.members;
        &agreed | &self.down
    }

    /// [MIN-5] The lost nodes that could still be running the resource.
    pub(super) fn unclean(&self) -> BTreeSet<Node> {
        if sansio::mutant::active("MIN-5/remove") {
            return BTreeSet::new();
        }
        let lost: BTreeSet<Node> = &self.all - &self.members;
        &lost - &self.known_down()
    }

    /// [MIN-7] Whether every member has reported a known status.
    fn is_complete(&self) -> bool {
        let reported = self.status.len();
        if sansio::mutant::active("MIN-7/remove") {
            return reported > 0;
        }
        if sansio::mutant::active("MIN-7/weaken") {
            return reported * 2 > self.members.len();
        }
        let known = |node: &Node| self.status.get(node).is_some_and(|s| *s != Status::Unknown);
        self.members.iter().all(known)
    }

    /// A digest of the board for the `state` checker: 64-bit FNV-1a, in hexadecimal.
    pub(super) fn digest(&self) -> String {
        let mut w = Writer::new();
        ipc::put_ring(&mut w, self.ring).u8(self.quorate.into()).u64(self.count);
        ipc::put_nodes(&mut w, self.members.iter());
        for (node, status) in &self.status {
            w.u32(node.0).u8(status.code());
        }
        ipc::put_nodes(&mut w, self.known_down().iter());
        format!("{:016x}", sansio::Elided::of(&w.finish()).hash)
    }
}

/// What the coordinator should do next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// Do nothing, for this reason.
    Wait(&'static str),
    Fence(BTreeSet<Node>),
    /// Start the resource on this node.
    Start(Node),
    /// Stop the resource on this node, because it is active on another one too.
    Stop(Node),
}

/// The keeper's scheduling job, which computes a [`Decision`] from a snapshot of the board.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan(pub Board);

impl Job for Plan {
    type Outcome = Decision;

    fn kind(&self) -> &'static str {
        "plan"
    }

    fn run(&self, _: &Cancel<'_>) -> Decision {
        decide(&self.0)
    }
}

fn decide(board: &Board) -> Decision {
    if !board.quorate {
        return Decision::Wait("no quorum");
    }
    if !board.is_complete() {
        return Decision::Wait("not every member has reported its resource status");
    }
    let failed = board.status.iter().filter(|(_, status)| **status == Status::Failed);
    let failed: BTreeSet<Node> = failed.map(|(node, _)| *node).collect();
    let to_fence = &board.unclean() | &failed;
    if !to_fence.is_empty() {
        return Decision::Fence(to_fence);
    }
    match board.holders().collect::<Vec<_>>().as_slice() {
        [] => place(board),
        [_] => Decision::Wait("the resource is already placed"),
        [_, rest @ ..] => Decision::Stop(rest[0]),
    }
}

fn place(board: &Board) -> Decision {
    let leaving = board.known_down();
    let candidate = board.members.iter().find(|node| !leaving.contains(node));
    candidate.map_or(Decision::Wait("every member is leaving"), |node| Decision::Start(*node))
}
