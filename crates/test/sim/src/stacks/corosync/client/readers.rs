//! The client's other conversations: quorum and votes, the map, status.

use corosync_proto::{Layout, Service, Status};
use sansio::Rng;
use sansio::edge::{Channel, Frame};
use sansio::observe::Node;
use sansio::wire::Writer;

use super::{Body, Lines};
use crate::engine::CFG_RELOAD;

const TRACK_CHANGES: u32 = 2;

const QUORUM_TRACKSTART: i32 = 1;
const QUORUM_MODEL: i32 = 4;
const QUORUM_VIEW: i32 = 6;

const VOTES_INFO: i32 = 0;
const VOTES_EXPECT: i32 = 1;
const VOTES_TRACKSTART: i32 = 3;
const VOTES_INFO_ANSWER: i32 = 1;
const TWO_NODE: u32 = 1;

const MAP_SET: i32 = 0;
const MAP_GET: i32 = 2;
const MAP_U32: u8 = 6;

const CFG_RING_STATUS: i32 = 0;
const CFG_TRY_SHUTDOWN: i32 = 3;
const CFG_REPLY: i32 = 4;
const CFG_LOCAL: i32 = 6;
const CFG_NODE_STATUS: i32 = 9;
const CFG_TRACK: i32 = 10;
const CFG_LOCAL_ANSWER: i32 = 12;
const CFG_TEST_SHUTDOWN: i32 = 10;

/// What it knows of the other services.
#[derive(Debug)]
pub(super) struct Readers {
    me: Node,
    /// The ring of the last verdict that it was told.
    last_seq: u64,
    /// A value that it set in the map, and one that it is setting.
    set: Option<u32>,
    /// The key that it asked for last.
    asked: Option<Asked>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Asked {
    ThisNode,
    Own,
}

impl Readers {
    pub(super) fn new(me: Node) -> Self {
        Self { me, last_seq: 0, set: None, asked: None }
    }

    pub(super) fn connected(&mut self, service: Service, lines: &mut Lines) {
        match service {
            Service::QUORUM => {
                lines.request(service, QUORUM_MODEL, Layout::response(32).u32(24, 1).finish());
                let body = Layout::response(32).u32(24, TRACK_CHANGES).finish();
                lines.request(service, QUORUM_TRACKSTART, body);
            }
            Service::VOTEQUORUM => {
                let body = Layout::response(40).u64(24, 7).u32(32, TRACK_CHANGES);
                lines.request(service, VOTES_TRACKSTART, body.finish());
            }
            Service::CFG => lines.request(service, CFG_TRACK, Layout::response(32).finish()),
            _ => {}
        }
    }

    pub(super) fn closed(&mut self, service: Service) {
        match service {
            Service::QUORUM => self.last_seq = 0,
            Service::CMAP => (self.set, self.asked) = (None, None),
            _ => {}
        }
    }

    /// Asks something of somebody.
    pub(super) fn ask(&mut self, lines: &mut Lines, rng: &mut Rng) {
        let services = [Service::VOTEQUORUM, Service::VOTEQUORUM, Service::CMAP, Service::CFG];
        let service = rng.pick(&services).copied().unwrap_or(Service::CFG);
        if !lines.is_free(service) {
            return;
        }
        match service {
            Service::VOTEQUORUM => {
                lines.request(service, VOTES_INFO, Layout::response(32).finish());
            }
            Service::CMAP if self.asked.is_none() => self.ask_map(lines, rng),
            Service::CFG => {
                let id = [CFG_LOCAL, CFG_RING_STATUS, CFG_NODE_STATUS];
                let id = rng.pick(&id).copied().unwrap_or(CFG_LOCAL);
                let body = Layout::response(40).u32(24, self.me.0).u32(32, 1);
                lines.request(service, id, body.finish());
            }
            _ => {}
        }
    }

    fn ask_map(&mut self, lines: &mut Lines, rng: &mut Rng) {
        let own = format!("sim.client{}", self.me.0);
        match rng.below(3) {
            0 => {
                let value = u32::try_from(rng.below(1 << 20)).unwrap_or(0);
                self.set = Some(value);
                let mut w = map_name(&own);
                w.u64(4).u8(MAP_U32).raw(&[0; 7]).u32(value);
                lines.request(Service::CMAP, MAP_SET, w.finish());
            }
            1 if self.set.is_some() => {
                self.asked = Some(Asked::Own);
                let mut w = map_name(&own);
                lines.request(Service::CMAP, MAP_GET, w.u64(4).finish());
            }
            _ => {
                self.asked = Some(Asked::ThisNode);
                let mut w = map_name("runtime.votequorum.this_node_id");
                lines.request(Service::CMAP, MAP_GET, w.u64(4).finish());
            }
        }
    }

    /// `corosync-quorumtool -e`.
    pub(super) fn expect_votes(&mut self, votes: u32, lines: &mut Lines) {
        let body = Layout::response(32).u32(24, votes).finish();
        lines.request(Service::VOTEQUORUM, VOTES_EXPECT, body);
    }

    /// `corosync-cfgtool -R`.
    pub(super) fn reload(&mut self, lines: &mut Lines) {
        lines.request(Service::CFG, CFG_RELOAD, Layout::response(24).finish());
    }

    /// `corosync-cfgtool -H`: flags 0 asks the others, 1 does not mind what they
    /// say, 2 does not ask.
    pub(super) fn shut_down(&mut self, flags: u32, lines: &mut Lines) {
        let body = Layout::response(32).u32(24, flags).finish();
        lines.request(Service::CFG, CFG_TRY_SHUTDOWN, body);
    }

    pub(super) fn frame(&mut self, service: Service, frame: &Frame, lines: &mut Lines) {
        let body = Body(&frame.body);
        let is_ok = frame.error == Status::Ok.code();
        match (service, frame.channel, frame.id) {
            (Service::QUORUM, Channel::Event, QUORUM_VIEW) => self.view(body),
            (Service::VOTEQUORUM, Channel::Response, VOTES_INFO_ANSWER) if is_ok => info(body),
            (Service::CMAP, Channel::Response, MAP_GET) => self.got(frame),
            (Service::CFG, Channel::Response, CFG_LOCAL_ANSWER) => {
                assert_eq!(body.u32(24), self.me.0, "answers: cfg names another node");
            }
            (Service::CFG, Channel::Event, CFG_TEST_SHUTDOWN) => {
                let yes = Layout::response(32).u32(24, 1).finish();
                lines.request(Service::CFG, CFG_REPLY, yes);
            }
            _ => {}
        }
    }

    /// A verdict: on one connection its rings grow, and this node is a member.
    fn view(&mut self, body: Body<'_>) {
        let (ring, count) = (body.ring(32), body.count(48));
        assert!(ring.seq >= self.last_seq, "views: quorum tells ring {ring} late");
        self.last_seq = ring.seq;
        let is_member = body.nodes(52, count).any(|node| node == self.me);
        assert!(count == 0 || is_member, "views: {} is not in its own ring {ring}", self.me);
    }

    fn got(&mut self, frame: &Frame) {
        let Some(asked) = self.asked.take() else { return };
        let wanted = match asked {
            Asked::ThisNode => Some(self.me.0),
            Asked::Own => self.set,
        };
        let is_ok = frame.error == Status::Ok.code();
        let value = frame.body.get(16..20).and_then(|b| b.try_into().ok()).map(u32::from_le_bytes);
        assert!(is_ok && value == wanted, "answers: the map has {value:?}, not {wanted:?}");
    }
}

/// What tools print of the votes: the quorum is more than half of what is there;
/// with two_node one of two is enough.
fn info(body: Body<'_>) {
    let (total, quorum, flags) = (body.u32(44), body.u32(48), body.u32(52));
    let two_node = flags & TWO_NODE != 0 && total <= 2;
    let enough = quorum > total / 2;
    assert!(enough || two_node, "quorum: {quorum} votes are said to be enough of {total}");
}

fn map_name(key: &str) -> Writer {
    let mut w = Writer::new();
    let mut field = [0; 256];
    field[..key.len()].copy_from_slice(key.as_bytes());
    w.u64(key.len() as u64).raw(&field);
    w
}
