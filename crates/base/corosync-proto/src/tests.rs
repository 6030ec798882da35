//! Tests of the client IPC. Where they build bytes by hand, they check the layouts independently of
//! the encoders.

use std::net::{Ipv4Addr, Ipv6Addr};

use sansio::cluster::{Node, RingId};
use sansio::wire::Writer;

use crate::votequorum::InfoFlags;
use crate::{cfg, cmap, cpg, quorum, votequorum};

const RING: RingId = RingId { rep: Node(2), seq: 0x2f };

fn put_padded(out: &mut Writer, value: &[u8], len: usize) {
    out.raw(value).raw(&vec![0; len - value.len()]);
}

#[test]
fn addresses_of_both_families_are_read() {
    let decode = |body: &[u8]| cfg::NodeAddressesReply::decode(body).map(|it| it.addresses);
    let mut out = Writer::new();
    out.u32(2).u32(2).raw(&[10, 0, 0, 7]).raw(&[0; 12]).raw(&[0; 16]);
    let v4 = decode(&out.finish()).unwrap();
    assert_eq!(v4, [Some(Ipv4Addr::new(10, 0, 0, 7).into()), None]);
    out.u32(10).u32(1).raw(&Ipv6Addr::LOCALHOST.octets());
    let v6 = decode(&out.finish()).unwrap();
    assert_eq!(v6, [Some(Ipv6Addr::LOCALHOST.into())]);
    out.u32(2).u32(u32::MAX).raw(&[1; 16]);
    assert!(decode(&out.finish()).is_err());
}

#[test]
fn a_status_is_as_long_as_the_header_says() {
    let mut out = Writer::new();
    out.u32(1).u32(3).raw(&[1, 0, 1, 1, 2, 3, 0, 0]);
    for link in 0..8 {
        out.raw(&[u8::from(link == 1), u8::from(link == 1), 0, 0]).u32(1500);
        put_padded(&mut out, b"10.0.0.1", 256);
        put_padded(&mut out, b"10.0.0.2", 256);
    }
    let bytes = out.finish();
    assert_eq!(bytes.len(), 4176);
    assert!(cfg::NodeStatusReply::decode(&bytes[..4175]).is_err());
    let cfg::NodeStatusReply { node_id, status } =
        cfg::NodeStatusReply::decode(&bytes).unwrap().unwrap();
    assert_eq!((node_id, status.reachable, status.external), (3, true, true));
    assert_eq!([status.onwire_min, status.onwire_max, status.onwire_version], [1, 2, 3]);
    assert!(status.links[1].connected && !status.links[0].enabled);
    assert_eq!(status.links[7].destination, b"10.0.0.2");
}

#[test]
fn members_are_read() {
    let mut out = Writer::new();
    out.u32(4).u32(0);
    put_padded(&mut out, b"cib\0", 128);
    let mut bytes = out.u32(2).u32(77).finish();
    let group = cpg::GroupName::with_nul("cib");
    let entry = cpg::IterationEntry { group, node: Node(2), pid: 77 };
    assert_eq!(cpg::IterationEntry::decode(&bytes), Ok(entry));
    bytes[0] = 129;
    assert!(cpg::IterationEntry::decode(&bytes).is_err());
}

#[test]
fn what_is_known_of_a_node_is_read() {
    let mut out = Writer::new();
    for number in [4, 1, 2, 3, 5, 6, 7, 0x42, 8] {
        out.u32(number);
    }
    put_padded(&mut out, b"Qdevice", 255);
    let bytes = out.finish();
    let info = votequorum::NodeInfo::decode(&bytes).unwrap();
    assert_eq!((info.node_id, info.votes, info.expected_votes), (4, 2, 3));
    assert_eq!((info.highest_expected, info.total_votes, info.quorum), (5, 6, 7));
    assert!(info.flags.contains(InfoFlags::QUORATE | InfoFlags::DEVICE_REGISTERED));
    assert!(!info.flags.contains(InfoFlags::TWO_NODE));
    assert_eq!((info.device_votes, info.device_name), (8, b"Qdevice".to_vec()));
    assert!(votequorum::NodeInfo::decode(&bytes[..bytes.len() - 1]).is_err());
}

#[test]
fn rings_are_read() {
    let bytes = Writer::new().u64(0).u32(2).u32(0).u64(0x2f).u32(0).finish();
    assert_eq!(votequorum::NodeListNotification::decode_ring(&bytes), Ok(RING));
    assert!(votequorum::NodeListNotification::decode_ring(&bytes[..20]).is_err());
}

/// Checks each request's ID and body length, and that it decodes to itself.
macro_rules! assert_requests {
    ($service:ident: $($request:expr => ($id:literal, $len:literal),)+) => {$(
        let (request, frame) = ($request, $request.encode());
        assert_eq!((frame.id, frame.body.len()), ($id, $len), "{request:?}");
        let id = $service::RequestId::from_code(frame.id).unwrap();
        assert_eq!($service::Request::decode(id, &frame.body), Ok(request));
    )+};
}

#[test]
fn requests_have_upstreams_ids_and_sizes() {
    let (node, name, key, payload) = (Node(3), &b"dev"[..], &b"a.key"[..], &b"abc"[..]);
    let group = || cpg::GroupName::with_nul("cib");
    let (ordering, flags) = (cpg::Ordering::AGREED, cpg::JoinFlags::all());
    let (fragment, _) = cpg::Fragment::of(b"abcdef", 3, 3);
    assert_requests! { cpg:
        cpg::Request::Join { group: group(), pid: 7, flags } => (0, 152),
        cpg::Request::Leave { group: group(), pid: 7 } => (1, 144),
        cpg::Request::Mcast { ordering, payload } => (2, 27),
        cpg::Request::IterationInit(cpg::IterationScope::Group(group())) => (5, 144),
        cpg::Request::PartialMcast { ordering, fragment, payload } => (12, 43),
    }
    assert_requests! { cfg:
        cfg::Request::KillNode { node, reason: "why".into() } => (2, 272),
        cfg::Request::TryShutdown(cfg::ShutdownMode::IMMEDIATE) => (3, 8),
        cfg::Request::NodeStatus { node, version: 1 } => (9, 16),
    }
    assert_requests! { votequorum:
        votequorum::Request::SetVotes { node, votes: 2 } => (2, 8),
        votequorum::Request::DeviceUnregister { name } => (6, 256),
        votequorum::Request::DeviceUpdate { old_name: name, new_name: key } => (7, 512),
        votequorum::Request::DevicePoll { name, cast_vote: true, ring: RING } => (8, 280),
        votequorum::Request::DeviceMasterWins { name, allow: true } => (9, 264),
    }
    let flags = cmap::TrackFlags::all();
    assert_requests! { cmap:
        cmap::Request::set(key, &cmap::Value::text("on")) => (0, 282),
        cmap::Request::Get { key, capacity: 16 } => (2, 272),
        cmap::Request::Adjust { key, step: -1 } => (3, 272),
        cmap::Request::TrackAdd { key: Some(key), flags, instance: 5 } => (7, 280),
    }
}

#[test]
fn replies_and_events_decode_to_what_was_encoded() {
    let members = || vec![Node(1), Node(2)];
    let (joined, left) = (vec![Node(2)], vec![Node(5)]);
    let event = quorum::NodeListNotification { ring: RING, members: members(), joined, left };
    assert_eq!(quorum::NodeListNotification::decode(&event.encode().body), Ok(event));
    let event =
        quorum::NotificationV1 { quorate: true, ring: RING, members: members(), idle: None };
    assert_eq!(quorum::NotificationV1::decode(&event.encode().body), Ok(event));
    let event = votequorum::NodeListNotification { context: 7, ring: RING, members: members() };
    assert_eq!(votequorum::NodeListNotification::decode(&event.encode().body), Ok(event));
    let nodes = vec![(Node(1), 2), (Node(0), 0)];
    let event = votequorum::QuorumNotification { context: 7, quorate: true, nodes };
    assert_eq!(votequorum::QuorumNotification::decode(&event.encode().body), Ok(event));
    let event = cpg::RingChange { ring: RING, members: members() };
    assert_eq!(cpg::RingChange::decode(&event.encode().body), Ok(event));
    let list = |pid| vec![cpg::Member { node: Node(1), pid, reason: 0 }; pid as usize];
    let event = cpg::ConfigChange { members: list(3), left: list(2), joined: list(1) };
    let frame = event.encode(&cpg::GroupName::default());
    assert_eq!(cpg::ConfigChange::decode(&frame.body), Ok(event));
    let reply = cpg::MembershipReply { members: list(2) };
    assert_eq!(cpg::MembershipReply::decode(&reply.encode().body), Ok(reply));
    let reply = cfg::RingStatusReply { interfaces: vec![("0 ::1".into(), "OK".into())] };
    assert_eq!(cfg::RingStatusReply::decode(&reply.encode().body), Ok(reply));
}

#[test]
fn only_the_strict_decoder_reads_idle_nodes_and_rejects_node_0() {
    use quorum::Notification;
    let (members, idle) = (vec![Node(1), Node(2)], Some(vec![Node(2)]));
    let mut event = Notification { quorate: true, ring_seq: 9, members, idle };
    assert_eq!(Notification::decode_strict(&event.encode().body).as_ref(), Ok(&event));
    event.members[0] = Node(0);
    let body = event.encode().body;
    assert!(Notification::decode_strict(&body).is_err());
    assert_eq!(Notification::decode(&body), Ok(Notification { idle: None, ..event }));
}
