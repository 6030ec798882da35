//! Operations during which a node leaves and rejoins.

use std::time::Duration;

use pcmk_proto::fencer::options;

use super::room::{NOTICE, Room};
use super::talks::{ended, power};

/// [FENCE-33]
#[test]
fn a_reboot_completes_a_watchdog_fencing_unless_the_node_was_idle_before() {
    for was_idle in [false, true] {
        let mut room = Room::new(3, 1, &[]);
        room.configure(|_, configured| configured.watchdog_ms = 10_000);
        if was_idle {
            room.report_idle("n1", 3);
        }
        room.cut(&[&["n1", "n2"], &["n3"]]);
        room.run(NOTICE * 2);
        let call = room.fence("n1", "n3", "reboot");
        room.run(Duration::from_secs(3));
        room.cut(&[]);
        room.run(NOTICE * 2);
        room.report_idle("n1", 3);
        assert_eq!(ended(&mut room, &call), !was_idle);
    }
}

#[test]
fn a_peers_history_does_not_end_an_operation_of_its_owner() {
    let mut room = Room::new(3, 1, &[power("power", &[("pcmk_delay_base", "30s")])]);
    room.kill("n3");
    room.run(NOTICE * 2);
    let call = room.fence("n1", "n3", "reboot");
    for parts in [&[&["n1"][..], &["n2"]][..], &[]] {
        room.run(NOTICE * 2);
        room.cut(parts);
    }
    room.run(NOTICE * 2);
    room.ask("n2", "st_fence_history", options::BROADCAST, "");
    assert!(ended(&mut room, &call));
}
