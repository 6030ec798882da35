//! Targets for the files that Corosync reads.

use std::time::Duration;

use corosync_conf::{Files, Host, Interface, SourceFile};
use datagram_guard::Incarnation;
use membership::{ConfigSource, LogSettings, Membership, Setup};
use sansio::Recorded;
use sansio::cluster::Node;

use super::cluster::{Cluster, Member, conf, setup};

/// Parses the input as a file in uidgid.d and service.d. Then starts a daemon with it as
/// corosync.conf, on a host that has the addresses used in the corpus.
pub(super) fn configuration(bytes: &[u8]) -> bool {
    let interface =
        |address: [u8; 4]| Interface { address: address.into(), prefix_len: 24, name: None };
    let interfaces = vec![interface([10, 7, 0, 1]), interface([10, 8, 0, 1])];
    let host = Host { nodename: "alpha".into(), interfaces, ..Host::default() };
    let extra = || vec![SourceFile { name: "extra".into(), bytes: bytes.to_vec() }];
    let main = || Files::main("corosync.conf", "totem {\nversion: 2\n}\n");
    for files in [Files { uidgid: extra(), ..main() }, Files { service: extra(), ..main() }] {
        let _ = corosync_conf::parse(&files, &host).map_err(|error| error.to_string());
    }
    let mut setup = setup(1, bytes);
    setup.source.host = host;
    assert!(Setup::decode(&setup.encode()).is_ok(), "the recorded setup is unreadable");
    start(setup)
}

/// The first byte selects the format of the rest: `r` for the ring ID, `v` for the tracked votes,
/// `d` for the datagram state, `l` for log settings, `s` for a recorded setup, and `i` for a
/// recorded input, whose first line is its kind.
pub(super) fn stored(bytes: &[u8]) -> bool {
    let tracking = || setup(1, &conf("udpu", "expected_votes_tracking: 1"));
    match bytes {
        [b'r', file @ ..] => start(Setup { stored_ring_id: Some(file.to_vec()), ..tracking() }),
        [b'v', file @ ..] => start(Setup { stored_votes: Some(file.to_vec()), ..tracking() }),
        [b'd', file @ ..] => Incarnation::begin(Node(1), Some(file), 1000).is_ok_and(|next| {
            let last = u64::from_le_bytes(file.try_into().expect("only 8 bytes are accepted"));
            assert!(u64::from_le_bytes(next.bytes()) > last, "an incarnation repeats");
            true
        }),
        [b'l', rest @ ..] => LogSettings::decode(rest).is_ok_and(|settings| {
            assert_eq!(settings.encode(), rest);
            settings.logging().is_ok()
        }),
        [b's', rest @ ..] => Setup::decode(rest).is_ok_and(|setup| {
            assert_eq!(ConfigSource::decode(&setup.source.encode()).as_ref(), Ok(&setup.source));
            start(setup)
        }),
        [b'i', rest @ ..] => rest.iter().position(|byte| *byte == b'\n').is_some_and(|end| {
            Membership::restore(&String::from_utf8_lossy(&rest[..end]), &rest[end + 1..], None)
                .is_ok()
        }),
        _ => false,
    }
}

/// Runs a single daemon for long enough to form its first ring. Returns whether it started.
fn start(setup: Setup) -> bool {
    match Member::daemon(setup) {
        Ok(daemon) => {
            Cluster::new(vec![daemon], Vec::new()).run_for(Duration::from_millis(250));
            true
        }
        Err(error) => {
            assert!(!error.to_string().is_empty());
            false
        }
    }
}
