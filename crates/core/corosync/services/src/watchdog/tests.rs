use sansio::{Mono, Wall};

use super::*;
use crate::cmap::Value;

struct Node {
    now: Now,
    store: Store,
    resources: ResourceWatchdog,
}

impl Node {
    fn new(keys: &[(&str, &str)]) -> Self {
        let mut store = Store::new();
        for (key, text) in keys {
            store.set(key, Value::text(text)).unwrap();
        }
        let now = Now { mono: Mono(1), wall: Wall(1_000_000_000), ..Now::default() };
        let resources = ResourceWatchdog::new(now, &mut store);
        let mut this = Self { now, store, resources };
        this.deliver_notices();
        this
    }

    /// Passes the store's notices to the services.
    fn deliver_notices(&mut self) {
        while let Some(notice) = self.store.poll_notice() {
            if self.resources.tracks(&notice) {
                self.resources.on_key_changed(self.now, &notice, &mut self.store);
            }
        }
    }

    fn set(&mut self, key: &str, value: Value) {
        self.store.set(key, value).unwrap();
        self.deliver_notices();
    }

    fn after_ms(&mut self, ms: u64) -> Vec<Output> {
        let end = self.now.mono + std::time::Duration::from_millis(ms);
        let mut outputs = self.outputs();
        while let Some(at) = self.resources.poll_timeout().filter(|at| *at <= end) {
            let passed = at.0.saturating_sub(self.now.mono.0);
            self.now.wall.0 += i64::try_from(passed).unwrap();
            self.now.mono = at;
            self.resources.handle_timeout(self.now, &mut self.store);
            self.deliver_notices();
            outputs.extend(self.outputs());
        }
        let passed = end.0.saturating_sub(self.now.mono.0);
        self.now.wall.0 += i64::try_from(passed).unwrap();
        self.now.mono = end;
        outputs
    }

    fn outputs(&mut self) -> Vec<Output> {
        std::iter::from_fn(|| self.resources.poll_output()).collect()
    }

    fn read(&mut self, load_15min_hundredths: u32, memory_used_percent: u32) {
        let machine = MachineLoad { load_15min_hundredths, memory_used_percent };
        self.resources.on_sample(self.now, machine, &mut self.store);
        self.deliver_notices();
    }

    fn text(&self, key: &str) -> Option<&str> {
        self.store.text(key)
    }
}

const LOAD: &str = "resources.system.load_15min";

fn lines(outputs: &[Output]) -> Vec<&str> {
    outputs
        .iter()
        .filter_map(|output| match output {
            Output::Log { text, .. } => Some(text.as_str()),
            _ => None,
        })
        .collect()
}

#[test]
fn without_limits_nothing_is_read() {
    let mut node = Node::new(&[]);
    assert_eq!(node.text(&format!("{LOAD}.state")), Some("stopped"));
    assert_eq!(node.store.value("resources.watchdog_timeout"), Some(&Value::U32(6)));
    let outputs = node.after_ms(60_000);
    assert!(!outputs.contains(&Output::ReadMachine), "{outputs:?}");
    let expected = [
        "Watchdog not enabled by configuration",
        "resource load_15min missing a recovery key.",
        "resource memory_used missing a recovery key.",
        "no resources configured.",
    ];
    assert_eq!(lines(&outputs), expected);
}

#[test]
fn a_load_above_its_limit_fails_and_is_recovered_once() {
    let max = format!("{LOAD}.max");
    let recovery = format!("{LOAD}.recovery");
    let mut node = Node::new(&[(&max, "8.5"), (&recovery, "reboot")]);
    assert!(node.outputs().contains(&Output::ReadMachine));
    node.read(850, 40);
    assert_eq!(node.text(&format!("{LOAD}.state")), Some("running"));
    assert_eq!(node.store.value(&format!("{LOAD}.current")), Some(&Value::Double(8.5)));
    assert!(node.after_ms(3000).contains(&Output::ReadMachine));
    node.read(851, 40);
    assert_eq!(node.text(&format!("{LOAD}.state")), Some("failed"));
    let mut outputs = Vec::new();
    for _ in 0..6 {
        outputs.extend(node.after_ms(3000));
        node.read(851, 40);
    }
    let resets = outputs.iter().filter(|output| **output == Output::Reset(Reset::Reboot)).count();
    assert_eq!(resets, 1, "{outputs:?}");
}

#[test]
fn limits_are_added_changed_and_removed_at_runtime() {
    let mut node = Node::new(&[]);
    node.outputs();
    node.set("resources.system.memory_used.max", Value::text("90"));
    assert!(node.outputs().contains(&Output::ReadMachine));
    node.read(1, 91);
    assert_eq!(node.text("resources.system.memory_used.state"), Some("failed"));
    node.set("resources.system.memory_used.max", Value::text("95"));
    assert_eq!(node.text("resources.system.memory_used.state"), Some("running"));
    node.set("resources.system.memory_used.poll_period", Value::text("100"));
    let outputs = node.outputs();
    assert!(lines(&outputs).iter().any(|line| line.contains("poll_period:100 ms")), "{outputs:?}");
    node.store.delete("resources.system.memory_used.max").unwrap();
    node.deliver_notices();
    assert_eq!(node.text("resources.system.memory_used.state"), Some("stopped"));
    node.outputs();
    assert!(!node.after_ms(60_000).contains(&Output::ReadMachine));
}

/// A time on libsam's clock, which is unrelated to the daemon's.
const SAMS_CLOCK: u64 = 77;

/// Sets the keys that libsam sets for a process.
fn process(node: &mut Node, recovery: &str) {
    let path = "resources.process.4711";
    node.set(&format!("{path}.recovery"), Value::text(recovery));
    node.set(&format!("{path}.poll_period"), Value::U64(1000));
    node.set(&format!("{path}.last_updated"), Value::U64(SAMS_CLOCK));
    node.set(&format!("{path}.state"), Value::text("running"));
}

#[test]
fn a_process_that_stops_reporting_lets_the_watchdog_expire() {
    let mut node = Node::new(&[("resources.watchdog_device", "/dev/watchdog")]);
    process(&mut node, "watchdog");
    let open = WatchdogCommand::Open { device: "/dev/watchdog".into(), timeout_s: 6 };
    assert!(node.outputs().contains(&Output::Watchdog(open)));
    assert_eq!(node.after_ms(3000), [Output::Watchdog(WatchdogCommand::Tickle)]);
    let outputs = node.after_ms(60_000);
    let lines = lines(&outputs);
    let failed = "watchdog resource \"4711\" failed!";
    assert_eq!(lines.iter().filter(|line| **line == failed).count(), 1, "{lines:?}");
    assert_eq!(lines.last(), Some(&"NOT tickling the watchdog!"));
    let is_critical =
        |o: &&Output| matches!(o, Output::Log { level: sansio::edge::Level::Critical, .. });
    assert_eq!(outputs.iter().filter(is_critical).count(), 2, "{outputs:?}");
    let tickles =
        outputs.iter().filter(|o| **o == Output::Watchdog(WatchdogCommand::Tickle)).count();
    assert!(tickles <= 2, "{outputs:?}");
}

#[test]
fn a_process_that_reports_or_is_removed_does_not_fail() {
    let mut node = Node::new(&[("resources.watchdog_device", "/dev/watchdog")]);
    process(&mut node, "watchdog");
    for _ in 0..40 {
        let outputs = node.after_ms(1000);
        assert!(!lines(&outputs).iter().any(|line| line.contains("failed")), "{outputs:?}");
        let updated = Value::U64(SAMS_CLOCK + node.now.mono.0);
        node.set("resources.process.4711.last_updated", updated);
    }
    node.store.delete("resources.process.4711.state").unwrap();
    node.deliver_notices();
    let outputs = node.after_ms(60_000);
    assert!(!lines(&outputs).iter().any(|line| line.contains("failed")), "{outputs:?}");
    node.resources.shut_down();
    assert_eq!(node.outputs(), [Output::Watchdog(WatchdogCommand::Close)]);
}

#[test]
fn a_timeout_out_of_range_is_put_back() {
    let mut node = Node::new(&[("resources.watchdog_device", "/dev/watchdog")]);
    node.outputs();
    node.set("resources.watchdog_timeout", Value::U32(1));
    assert_eq!(node.store.value("resources.watchdog_timeout"), Some(&Value::U32(6)));
    node.outputs();
    node.set("resources.watchdog_timeout", Value::U32(30));
    assert_eq!(node.outputs(), [Output::Watchdog(WatchdogCommand::SetTimeout { timeout_s: 30 })]);
}
