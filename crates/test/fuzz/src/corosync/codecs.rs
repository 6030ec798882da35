//! Round trips of the services' messages, and the parsers of Corosync's clients and tools.

use corosync_proto::{Service, cfg, cmap, cpg, quorum, votequorum};
use corosync_tools::commands::cmapctl;
use corosync_tools::numbers;
use sansio::cluster::Node;
use sansio::edge::Conn;
use services::cfg::ballot::Ballot;

/// Decodes a ring message, and returns `None` if it is malformed.
pub(super) fn service_message(service: Service, bytes: &[u8]) -> Option<()> {
    match service {
        Service::CMAP => {
            use services::cmap::sync::Message;
            let _ = Message::decode(bytes, true);
            Message::decode(bytes, false).ok()?;
        }
        Service::CFG => {
            use services::cfg::Message;
            if let Message::Ballot(payload) = Message::decode(bytes).ok()? {
                let ballot = Ballot::decode(&payload).ok()?;
                assert_eq!(Ballot::decode(&ballot.encode()), Ok(ballot));
            }
        }
        Service::CPG => {
            use services::cpg::Message;
            let message = Message::decode(bytes).ok()?;
            assert_eq!(Message::decode(&message.encode(Node(1), Conn(1))), Ok(message));
        }
        Service::VOTEQUORUM => {
            use services::votequorum::Message;
            let message = Message::decode(bytes).ok()?;
            assert_eq!(Message::decode(&message.encode()), Ok(message));
        }
        _ => return None,
    }
    Some(())
}

/// Decodes a client's request, and returns `None` if it is malformed.
pub(super) fn request(service: Service, id: i32, body: &[u8]) -> Option<()> {
    macro_rules! round_trip {
        ($module:ident $(, except $lossy:pat)?) => {{
            let kind = $module::RequestId::from_code(id)?;
            let request = $module::Request::decode(kind, body).ok()?;
            let frame = request.encode();
            let again = $module::Request::decode(kind, &frame.body).ok();
            assert_eq!(frame.id, id);
            assert!(again.as_ref() == Some(&request) $(|| matches!(request, $lossy))?);
        }};
    }
    match service {
        // The encoder writes an empty key like an absent one.
        Service::CMAP => round_trip!(cmap, except cmap::Request::TrackAdd { key: Some([]), .. }),
        // Replacing invalid UTF-8 can make the reason longer than its field.
        Service::CFG => round_trip!(cfg, except cfg::Request::KillNode { .. }),
        Service::CPG => {
            use cpg::zero_copy::{alloc_path, free_handle, mcast_handle, payload_len};
            assert!(alloc_path(body).is_none_or(|path| !path.contains(&0)));
            let _ = (free_handle(body), mcast_handle(body), payload_len(body));
            round_trip!(cpg);
        }
        Service::QUORUM => round_trip!(quorum),
        Service::VOTEQUORUM => round_trip!(votequorum),
        _ => return None,
    }
    Some(())
}

/// Gives the input to the decoder of every reply and event, and to the tools' text parsers.
pub(super) fn client(bytes: &[u8]) -> bool {
    macro_rules! round_trip {
        ($reply:ty) => {
            <$reply>::decode(bytes)
                .inspect(|it| assert_eq!(<$reply>::decode(&it.encode().body).as_ref(), Ok(it)))
                .is_ok()
        };
    }
    tool_text(bytes);
    for value_type in cmap::Type::ALL {
        let value = cmap::Value::from_daemon(value_type, bytes);
        assert!(value.is_none_or(|value| value.value_type() == value_type));
    }
    let decoded = [
        cfg::RingStatusReply::decode(bytes).is_ok(),
        cfg::NodeAddressesReply::decode(bytes).is_ok(),
        cfg::NodeStatusReply::decode(bytes).is_ok(),
        cfg::LocalNodeReply::decode(bytes).is_ok(),
        cfg::TestShutdown::decode(bytes).is_ok(),
        cmap::HandleReply::decode(bytes).is_ok(),
        cmap::GetReply::decode(bytes).is_ok(),
        cmap::GetReply::decode_header(bytes).is_ok(),
        cmap::Entry::decode(bytes).is_ok(),
        cmap::Notification::decode(bytes).is_ok(),
        cpg::MembershipReply::decode(bytes).is_ok(),
        cpg::LocalNodeReply::decode(bytes).is_ok(),
        cpg::IterationHandle::decode(bytes).is_ok(),
        round_trip!(cpg::IterationEntry),
        cpg::ConfigChange::decode(bytes).is_ok(),
        cpg::Delivery::decode(bytes).is_ok(),
        cpg::Delivery::decode_fragment(bytes).is_ok(),
        cpg::RingChange::decode(bytes).is_ok(),
        round_trip!(quorum::QuorateReply),
        round_trip!(quorum::QuorumType),
        round_trip!(quorum::Notification),
        quorum::Notification::decode_strict(bytes).is_ok(),
        round_trip!(quorum::NotificationV1),
        round_trip!(quorum::NodeListNotification),
        votequorum::NodeInfo::decode(bytes).is_ok(),
        round_trip!(votequorum::QuorumNotification),
        round_trip!(votequorum::ExpectedVotesNotification),
        round_trip!(votequorum::NodeListNotification),
    ];
    decoded.contains(&true)
}

/// Parses the input as a number, and as a line of a file for `corosync-cmapctl -p`.
fn tool_text(bytes: &[u8]) {
    let integer = numbers::parse_integer(bytes, i64::MIN, i64::MAX);
    if let Ok(Ok(expected)) = str::from_utf8(bytes).map(str::parse::<i64>) {
        assert_eq!(integer, Some(expected));
    }
    assert!(integer.is_none() || integer == numbers::scan_i64(bytes));
    assert_eq!(numbers::scan_u64(bytes).is_some(), numbers::scan_i64(bytes).is_some());
    assert_eq!(numbers::scan_float(bytes).is_some(), numbers::scan_float32(bytes).is_some());
    if let cmapctl::Directive::Set(Some(key), _) = cmapctl::parse_directive(bytes) {
        assert!(!key.is_empty() && !key.contains(&b' '));
    }
}
