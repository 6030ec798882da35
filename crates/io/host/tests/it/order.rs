//! The order in which the event loop handles deadlines, pauses and inputs.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;

use crate::daemon::Daemon;

#[test]
fn replies_stay_in_order_between_ticks() {
    let daemon = Daemon::start(&["period=20"]);
    for n in 0..200 {
        assert_eq!(daemon.request(&format!("echo {n}")), format!("echo {n}"));
    }
    daemon.send("send 100");
    for n in 0..100 {
        assert_eq!(daemon.receive(), n.to_string());
    }
}

#[test]
fn a_deadline_that_passed_in_a_long_handler_comes_before_the_next_input() {
    let daemon = Daemon::start(&["period=50"]);
    let (before, ..) = daemon.stats();
    // Both datagrams are read in one batch, and the tick must be handled between them.
    daemon.send("sleep 120");
    let (after, late, _) = daemon.stats();
    assert!(after > before, "{before} {after}");
    assert!(late >= Duration::from_millis(20), "{late:?}");
}

#[test]
fn a_pause_is_reported_after_deadlines_and_before_other_inputs() {
    let daemon = Daemon::start(&["period=100", "pause=300"]);
    assert_eq!(daemon.request("hello"), "hello");
    daemon.stop();
    for n in 0..5 {
        daemon.send(&format!("queued {n}"));
    }
    std::thread::sleep(Duration::from_millis(700));
    daemon.signal(Signal::SIGCONT);
    let paused = daemon.receive();
    let words: Vec<&str> = paused.split(' ').collect();
    assert_eq!((words[0], words[2]), ("paused", "ticked"), "{paused}");
    assert!(words[1].parse::<u64>().unwrap() >= 600, "{paused}");
    for n in 0..5 {
        assert_eq!(daemon.receive(), format!("queued {n}"));
    }
}

#[test]
fn an_idle_process_without_deadlines_sees_its_pause_too_and_no_false_ones() {
    let daemon = Daemon::start(&["pause=400"]);
    assert_eq!(daemon.request("hello"), "hello");
    // Being idle for longer than the limit is not a pause.
    std::thread::sleep(Duration::from_millis(900));
    assert_eq!(daemon.request("still here"), "still here");
    daemon.stop();
    std::thread::sleep(Duration::from_millis(900));
    daemon.signal(Signal::SIGCONT);
    assert!(daemon.receive().starts_with("paused "));
}

#[test]
fn a_flood_of_datagrams_starves_neither_ticks_nor_children() {
    let daemon = Daemon::start(&["period=20"]);
    daemon.send("spawn 1 20000 10 - /bin/sh -c sleep\u{a0}1.5;echo\u{a0}through");
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            // The deadline ends the flood if the assertion below fails.
            let end = Instant::now() + Duration::from_secs(60);
            while !stop.load(Ordering::Relaxed) && Instant::now() < end {
                // This command has no reply, which could displace the child's result.
                daemon.send("sleep 0");
            }
        });
        assert_eq!(daemon.receive(), "child 1 exited 0 through\n");
        stop.store(true, Ordering::Relaxed);
    });
    // The daemon handles the queued datagrams before it answers.
    let (ticks, _, inputs) = daemon.stats();
    assert!(ticks >= 25, "{ticks} ticks");
    assert!(inputs > 1000, "{inputs} inputs");
}
