//! Which periods count as those in which a node could not act.

use scenario::checkers::Interval;

use super::*;

const EXITS_ON_STOP: Script = |daemon, input| {
    if let Input::Stop = input {
        daemon.emit(Output::Exit { code: 0 });
    }
};

#[test]
fn the_restart_of_one_daemon_does_not_end_the_pause_of_another() {
    let (mut world, log) = world(EXITS_ON_STOP, EXITS_ON_STOP);
    world.run_until(1000 * MS);
    world.pause_daemon(Node(1), "server").unwrap();
    world.stop(Node(1));
    world.run_until(1100 * MS);
    assert_eq!(count(&log, "client Stop"), 1);
    assert!(world.pid(Node(1), 1).is_none());
    world.start(Node(1));
    world.run_until(3000 * MS);
    assert!(world.pid(Node(1), 1).is_some());
    assert_eq!(world.unable(), [Interval { node: Node(1), from: 1000 * MS, to: 3000 * MS }]);
}

#[test]
fn a_node_can_act_again_when_a_paused_daemon_was_killed_and_restarted() {
    let (mut world, _) = world(IDLE, IDLE);
    world.run_until(1000 * MS);
    world.pause_daemon(Node(1), "server").unwrap();
    world.run_until(2000 * MS);
    world.kill_daemon(Node(1), "server").unwrap();
    world.run_until(60_000 * MS);
    let [Interval { from, to, .. }] = world.unable()[..] else { panic!("{:?}", world.unable()) };
    assert_eq!(from, 1000 * MS);
    assert!((2000 * MS..10_000 * MS).contains(&to), "{to}");
}
