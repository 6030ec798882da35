//! Handles the requests of votequorum's local clients.

use corosync_proto::quorum::TrackFlags;
use corosync_proto::votequorum::{self, InfoFlags, NodeInfo, Request, RequestId};
use corosync_proto::{Output, Status};
use sansio::Now;
use sansio::cluster::Node;
use sansio::edge::{Channel, Conn, Frame, Level};

use super::{NodeFlags, NodeVotes, Param, TieBreaker, Tracker, VoteQuorum};

impl VoteQuorum {
    pub fn accepted(&mut self, conn: Conn) {
        self.clients.insert(conn, None);
    }

    pub fn closed(&mut self, conn: Conn) {
        self.clients.remove(&conn);
        if self.device.registering == Some(conn) {
            self.device.registering = None;
        }
    }

    pub fn request(&mut self, now: Now, conn: Conn, frame: &Frame) {
        if frame.channel != Channel::Request || !self.clients.contains_key(&conn) {
            return;
        }
        match RequestId::from_code(frame.id).map(|id| Request::decode(id, &frame.body)) {
            Some(Ok(request)) => self.execute(now, conn, request),
            Some(Err(error)) => {
                let text =
                    format!("Invalid request {} from a votequorum client: {error}", frame.id);
                self.log(Level::Warning, text);
                self.reply(conn, Status::InvalidParam);
            }
            None => self.reply(conn, Status::InvalidParam),
        }
    }

    fn execute(&mut self, now: Now, conn: Conn, request: Request<'_>) {
        // The decoder has checked that device names are UTF-8, so nothing is lost.
        let text = String::from_utf8_lossy;
        let status = match request {
            Request::GetInfo { node } => return self.get_info(conn, node),
            Request::SetExpected { votes } => self.set_expected(votes),
            Request::SetVotes { node, votes } => self.set_votes(node, votes),
            Request::TrackStart { context, flags } => self.track_start(conn, context, flags),
            Request::TrackStop => self.track_stop(conn),
            Request::DeviceRegister { name } => match self.register_device(conn, &text(name)) {
                Some(status) => status,
                None => return,
            },
            Request::DeviceUnregister { name } => self.unregister_device(&text(name)),
            Request::DeviceUpdate { old_name, new_name } => {
                self.update_device(&text(old_name), &text(new_name))
            }
            Request::DevicePoll { name, cast_vote, ring } => {
                self.poll_device(now, &text(name), cast_vote, ring)
            }
            Request::DeviceMasterWins { name, allow } => self.set_master_wins(&text(name), allow),
        };
        self.reply(conn, status);
    }

    pub(super) fn reply(&mut self, conn: Conn, status: Status) {
        self.out.push_back(Output::Frame { conn, frame: votequorum::ack(status) });
    }

    fn get_info(&mut self, conn: Conn, node: Node) {
        let node = if node.0 == 0 { self.me } else { node };
        let frame = match self.nodes.get(&node) {
            Some(info) => self.node_info(node, info).encode(),
            None => NodeInfo::error(Status::NotExist),
        };
        self.out.push_back(Output::Frame { conn, frame });
    }

    fn node_info(&self, node: Node, info: &NodeVotes) -> NodeInfo {
        let (mut total_votes, _) = self.member_votes();
        if info.flags.contains(NodeFlags::QDEVICE_CAST_VOTE) {
            total_votes = total_votes.saturating_add(self.device.votes);
        }
        NodeInfo {
            node_id: node.0,
            state: info.state as u32,
            votes: info.votes,
            expected_votes: info.expected_votes,
            highest_expected: self.highest_expected_votes(),
            total_votes,
            quorum: self.quorum,
            flags: self.info_flags(info.flags),
            device_votes: self.device.votes,
            device_name: self.device.name.clone().into_bytes(),
        }
    }

    fn info_flags(&self, node: NodeFlags) -> InfoFlags {
        let flags = [
            (InfoFlags::TWO_NODE, self.two_node),
            (InfoFlags::QUORATE, self.quorate),
            (InfoFlags::WAIT_FOR_ALL, self.wait_for_all),
            (InfoFlags::LAST_MAN_STANDING, self.last_man_standing),
            (InfoFlags::AUTO_TIE_BREAKER, self.tie_breaker != TieBreaker::None),
            (InfoFlags::ALLOW_DOWNSCALE, self.config.allow_downscale),
            (InfoFlags::DEVICE_REGISTERED, node.contains(NodeFlags::QDEVICE_REGISTERED)),
            (InfoFlags::DEVICE_ALIVE, node.contains(NodeFlags::QDEVICE_ALIVE)),
            (InfoFlags::DEVICE_CAST_VOTE, node.contains(NodeFlags::QDEVICE_CAST_VOTE)),
            (InfoFlags::DEVICE_MASTER_WINS, node.contains(NodeFlags::QDEVICE_MASTER_WINS)),
        ];
        flags.into_iter().filter(|(_, is_set)| *is_set).map(|(flag, _)| flag).collect()
    }

    /// [VQ-11] Refuses a number below the votes present, which cannot be the cluster's size, and a
    /// number that would cost this partition its quorum and so stop its resources.
    fn set_expected(&mut self, expected: u32) -> Status {
        // The new number replaces the floor of `allow_downscale`, so check it without that floor.
        let allow_downscale = std::mem::take(&mut self.config.allow_downscale);
        let (quorum, votes) = self.calculate(true, expected);
        self.config.allow_downscale = allow_downscale;
        if expected < votes || (self.quorate && quorum > votes) {
            return Status::InvalidParam;
        }
        if let Some((floor, remedy)) = self.expected_votes_floor().filter(|it| it.0 > expected) {
            let is_unchanged = floor == self.own().expected_votes;
            if is_unchanged || self.calculate(true, floor).0 > votes {
                let text = format!("Cannot expect fewer than {floor} votes: {remedy}");
                self.log(Level::Error, text);
                return Status::InvalidParam;
            }
        }
        self.set_members_expected_votes(expected);
        self.send_reconfigure(Param::ExpectedVotes, self.me, expected);
        Status::Ok
    }

    /// [VQ-11] The number to which every member would raise lower expected votes again, with the
    /// reason and the remedy.
    fn expected_votes_floor(&self) -> Option<(u32, &'static str)> {
        let device = (self.device.votes > 0).then(|| {
            let remedy = "the quorum device counts even while it does not vote. Remove it from \
                          corosync.conf and reload, or give this node more votes with \
                          corosync-quorumtool -v";
            (self.votes_with_device().0, remedy)
        });
        let config = &self.config;
        let is_tracked =
            config.expected_votes_tracking && !config.allow_downscale && !config.highest_seen;
        let tracked = is_tracked.then_some((
            self.tracked_votes,
            "expected_votes_tracking has stored that number. Stop Corosync, and delete \
             /var/lib/corosync/ev_tracking on every node",
        ));
        device.into_iter().chain(tracked).max_by_key(|it| it.0)
    }

    /// [VQ-11] Refuses a change after which the votes present would not reach the quorum, or the
    /// quorum would be less than half of them.
    fn set_votes(&mut self, node: Node, votes: u32) -> Status {
        let node = if node.0 == 0 { self.me } else { node };
        let Some(info) = self.nodes.get_mut(&node) else { return Status::NameNotFound };
        let old_votes = std::mem::replace(&mut info.votes, votes);
        let (quorum, total) = self.calculate(true, 0);
        if quorum < total / 2 || quorum > total {
            if let Some(info) = self.nodes.get_mut(&node) {
                info.votes = old_votes;
            }
            return Status::InvalidParam;
        }
        self.send_reconfigure(Param::NodeVotes, node, votes);
        Status::Ok
    }

    /// Subscribes a client to changes. A client that already tracks still gets the current state,
    /// and then an error.
    fn track_start(&mut self, conn: Conn, context: u64, flags: TrackFlags) -> Status {
        if flags.wants_current_state() {
            let events = [self.node_list_event(context), self.quorum_event(context)];
            self.out.extend(events.map(|frame| Output::Frame { conn, frame }));
        }
        let Some(tracker) = self.clients.get_mut(&conn) else { return Status::Library };
        if tracker.is_some() {
            return Status::Exist;
        }
        if flags.wants_changes() {
            *tracker = Some(Tracker { context });
        }
        Status::Ok
    }

    fn track_stop(&mut self, conn: Conn) -> Status {
        let tracker = self.clients.get_mut(&conn).and_then(Option::take);
        if tracker.is_some() { Status::Ok } else { Status::NotExist }
    }
}
