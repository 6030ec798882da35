//! Warnings and notifications that administrators and their tools rely on.

use super::*;

fn two_nodes() -> String {
    let second = "nodelist {\n node {\n  nodeid: 2\n  ring0_addr: 10.0.0.2\n }\n";
    CONF.replace("nodelist {\n", second)
}

impl TestNode {
    /// The warnings that one input causes.
    fn warnings_after(&mut self, input: Input<NoJob>) -> Vec<String> {
        self.outputs.clear();
        self.input(input);
        let warnings = self.outputs.iter().filter_map(|output| match output {
            Output::Log { level: Level::Warning, text, .. } => Some(text.clone()),
            _ => None,
        });
        warnings.collect()
    }
}

fn datagram(host: u8, start: &[u8], len: usize) -> Input<NoJob> {
    let mut bytes = start.to_vec();
    bytes.resize(len, 0);
    Input::Datagram { link: sansio::edge::Link(0), from: ([10, 0, 0, host], 5405).into(), bytes }
}

#[test]
fn foreign_datagrams_are_logged_with_their_sender_once_a_minute() {
    let mut node = TestNode::of(setup(&two_nodes()));
    let cases: [(u8, &[u8], usize, &str); 9] = [
        (2, &[1, 0x82], 64, "unencrypted Kronosnet"),
        (2, &[0xfe, 0xfe], 64, "Corosync 2.3+"),
        (2, b"sysD", 64, "secauth"),
        (2, &[0x70, 0xc0, 4], 64, "unsupported version 4"),
        (2, &[0x70, 0xc0, 3], 5, "too short"),
        (2, &[0x70, 0xc0, 3, 9], 64, "wrong type 9"),
        (2, &[0x70, 0xc0, 3, 0, 0, 2], 20, "malformed"),
        (2, &[0x70, 0xc0, 3, 3, 0, 9], 64, "node ID that is not in the nodelist"),
        (9, &[0x70, 0xc0, 3], 64, "address that is not in the nodelist"),
    ];
    for _minute in 0..2 {
        for (host, start, len, phrase) in cases {
            let warnings = node.warnings_after(datagram(host, start, len));
            let [warning] = warnings.as_slice() else { panic!("{phrase}: {warnings:?}") };
            assert!(warning.contains(phrase), "{warning}");
            assert!(warning.contains(&format!("from 10.0.0.{host} ")), "{warning}");
            assert_eq!(node.warnings_after(datagram(host, start, len)), [""; 0]);
        }
        (0..60).for_each(|_| node.run());
    }
    let hold_cancel = [0x70, 0xc0, 3, 5, 0, 2, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 4];
    assert_eq!(node.warnings_after(datagram(2, &hold_cancel, 25)), [""; 0]);
}

#[test]
fn many_unlisted_senders_neither_flood_the_log_nor_hide_a_peer() {
    let mut node = TestNode::of(setup(&two_nodes()));
    let lines: usize =
        (3..=255).map(|host| node.warnings_after(datagram(host, &[], 64)).len()).sum();
    assert_eq!(lines, 16);
    assert_eq!(node.warnings_after(datagram(2, &[1], 64)).len(), 1);
}

#[test]
fn a_reload_logs_the_warnings_that_are_new() {
    let mut node = running();
    let text = CONF.replace("udpu", "udpu\n secauth: yes");
    for expected in [1, 0] {
        node.input(Input::Reload);
        let warnings = node.warnings_after(Input::ConfigRead(Ok(reading(&text).encode())));
        assert_eq!(warnings.iter().filter(|w| w.contains("clear text")).count(), expected);
    }
}

/// corosync-notifyd takes the process name from the notification itself.
#[test]
fn the_notification_of_a_new_connection_carries_the_process_name() {
    const TRACK_ADD: i32 = 7;
    const SET_MAP: i32 = 9;
    const PREFIX_ADD_DELETE: i64 = 8 | 4 | 1;
    let mut node = running();
    let (tracker, conn, peer) = (Conn(1 << 32), Conn(2 << 32), Credentials::default());
    node.input(Input::Accepted { conn: tracker, service: "cmap".into(), peer });
    node.request(tracker, SET_MAP, 1_i64.to_le_bytes().to_vec());
    let prefix = b"stats.ipcs.";
    let mut track = [&(prefix.len() as u64).to_le_bytes()[..], prefix].concat();
    track.resize(264, 0);
    track.extend([PREFIX_ADD_DELETE, 0].map(i64::to_le_bytes).concat());
    node.request(tracker, TRACK_ADD, track);
    assert!(node.responses(tracker).iter().all(|(_, status)| *status == OK));

    node.input(Input::Accepted { conn, service: "cpg".into(), peer });
    node.input(Input::ClientName { conn, process: "crm_mon".into() });
    let has = |body: &[u8], part: &[u8]| body.windows(part.len()).any(|window| window == part);
    let named = node.outputs.iter().filter_map(|output| match output {
        Output::Frame { frame, .. } if has(&frame.body, b".procname") => {
            Some(has(&frame.body, b"crm_mon\0"))
        }
        _ => None,
    });
    assert_eq!(named.collect::<Vec<_>>(), [true]);
}

#[test]
fn a_recording_hides_the_key_in_any_encoding() {
    let text = CONF.replace("udpu", "udpu\n\u{a0}key: hunter");
    let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [text.clone().into_bytes(), text.replace('\n', "\r").into_bytes(), utf16] {
        let mut setup = setup(CONF);
        setup.source.files.main.bytes = bytes;
        let recorded = Setup::decode(&setup.encode()).unwrap().source.config().unwrap();
        assert_eq!(recorded.keys.text("totem.key"), Some("012345"));
    }
}

#[test]
fn the_join_of_a_leaving_node_is_not_taken_for_an_unlisted_one() {
    let mut node = TestNode::of(setup(&two_nodes()));
    let warnings = node.warnings_after(datagram(2, &[0x70, 0xc0, 3, 3, 0, 0], 64));
    assert!(!warnings.concat().contains("not in the nodelist"), "{warnings:?}");
}
