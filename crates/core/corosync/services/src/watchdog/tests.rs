use sansio::{Mono, Wall};

use super::*;
use crate::cmap::Value;

struct Node {
    now: Now,
    store: Store,
    resources: Resources,
}

impl Node {
    fn new(keys: &[(&str, &str)]) -> Self {
        let mut store = Store::new();
        for (key, text) in keys {
            store.set(key, Value::text(text)).unwrap();
        }
        let now = Now { mono: Mono(1), wall: Wall(1_000_000_000), ..Now::default() };
        let resources = Resources::new(now, &mut store);
        let mut this = Self { now, store, resources };
        this.follow();
        this
    }

    /// The map tells; what was said is kept.
    fn follow(&mut self) {
        while let Some(notice) = self.store.poll_notice() {
            if self.resources.tracks(&notice) {
                self.resources.changed(self.now, &notice, &mut self.store);
            }
        }
    }

    fn set(&mut self, key: &str, value: Value) {
        self.store.set(key, value).unwrap();
        self.follow();
    }

    fn after_ms(&mut self, ms: u64) -> Vec<Output> {
        let end = self.now.mono + std::time::Duration::from_millis(ms);
        let mut said = self.said();
        while let Some(at) = self.resources.poll_timeout().filter(|at| *at <= end) {
            let passed = at.0.saturating_sub(self.now.mono.0);
            self.now.wall.0 += i64::try_from(passed).unwrap();
            self.now.mono = at;
            self.resources.handle_timeout(self.now, &mut self.store);
            self.follow();
            said.extend(self.said());
        }
        let passed = end.0.saturating_sub(self.now.mono.0);
        self.now.wall.0 += i64::try_from(passed).unwrap();
        self.now.mono = end;
        said
    }

    fn said(&mut self) -> Vec<Output> {
        std::iter::from_fn(|| self.resources.poll_output()).collect()
    }

    fn read(&mut self, load_15min_hundredths: u32, memory_used_percent: u32) {
        let machine = Machine { load_15min_hundredths, memory_used_percent };
        self.resources.read(self.now, machine, &mut self.store);
        self.follow();
    }

    fn text(&self, key: &str) -> Option<&str> {
        self.store.text(key)
    }
}

const LOAD: &str = "resources.system.load_15min";

fn lines(said: &[Output]) -> Vec<&str> {
    said.iter()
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
    let said = node.after_ms(60_000);
    assert!(!said.contains(&Output::ReadMachine), "{said:?}");
    let expected = [
        "Watchdog not enabled by configuration",
        "resource load_15min missing a recovery key.",
        "resource memory_used missing a recovery key.",
        "no resources configured.",
    ];
    assert_eq!(lines(&said), expected);
}

#[test]
fn a_load_above_its_limit_fails_and_is_recovered_once() {
    let max = format!("{LOAD}.max");
    let recovery = format!("{LOAD}.recovery");
    let mut node = Node::new(&[(&max, "8.5"), (&recovery, "reboot")]);
    assert!(node.said().contains(&Output::ReadMachine));
    node.read(850, 40);
    assert_eq!(node.text(&format!("{LOAD}.state")), Some("running"));
    assert_eq!(node.store.value(&format!("{LOAD}.current")), Some(&Value::Double(8.5)));
    assert!(node.after_ms(3000).contains(&Output::ReadMachine));
    node.read(851, 40);
    assert_eq!(node.text(&format!("{LOAD}.state")), Some("failed"));
    let mut said = Vec::new();
    for _ in 0..6 {
        said.extend(node.after_ms(3000));
        node.read(851, 40);
    }
    let resets = said.iter().filter(|output| **output == Output::Reset(Reset::Reboot)).count();
    assert_eq!(resets, 1, "{said:?}");
}

#[test]
fn limits_come_go_and_change_while_running() {
    let mut node = Node::new(&[]);
    node.said();
    node.set("resources.system.memory_used.max", Value::text("90"));
    assert!(node.said().contains(&Output::ReadMachine));
    node.read(1, 91);
    assert_eq!(node.text("resources.system.memory_used.state"), Some("failed"));
    node.set("resources.system.memory_used.max", Value::text("95"));
    assert_eq!(node.text("resources.system.memory_used.state"), Some("running"));
    node.set("resources.system.memory_used.poll_period", Value::text("100"));
    let said = node.said();
    assert!(lines(&said).iter().any(|line| line.contains("poll_period:100 ms")), "{said:?}");
    node.store.delete("resources.system.memory_used.max").unwrap();
    node.follow();
    assert_eq!(node.text("resources.system.memory_used.state"), Some("stopped"));
    node.said();
    assert!(!node.after_ms(60_000).contains(&Output::ReadMachine));
}

/// Where the clock stands that libsam takes: nowhere near the daemon's.
const SAMS_CLOCK: u64 = 77;

/// What libsam writes for a process.
fn process(node: &mut Node, recovery: &str) {
    let path = "resources.process.4711";
    node.set(&format!("{path}.recovery"), Value::text(recovery));
    node.set(&format!("{path}.poll_period"), Value::U64(1000));
    node.set(&format!("{path}.last_updated"), Value::U64(SAMS_CLOCK));
    node.set(&format!("{path}.state"), Value::text("running"));
}

#[test]
fn a_process_that_is_not_heard_of_silences_the_watchdog() {
    let mut node = Node::new(&[("resources.watchdog_device", "/dev/watchdog")]);
    process(&mut node, "watchdog");
    let open = Watchdog::Open { device: "/dev/watchdog".into(), timeout_s: 6 };
    assert!(node.said().contains(&Output::Watchdog(open)));
    assert_eq!(node.after_ms(3000), [Output::Watchdog(Watchdog::Tickle)]);
    let said = node.after_ms(60_000);
    let lines = lines(&said);
    let failed = "watchdog resource \"4711\" failed!";
    assert_eq!(lines.iter().filter(|line| **line == failed).count(), 1, "{lines:?}");
    assert_eq!(lines.last(), Some(&"NOT tickling the watchdog!"));
    let is_critical =
        |o: &&Output| matches!(o, Output::Log { level: sansio::edge::Level::Critical, .. });
    assert_eq!(said.iter().filter(is_critical).count(), 2, "{said:?}");
    let tickles = said.iter().filter(|o| **o == Output::Watchdog(Watchdog::Tickle)).count();
    assert!(tickles <= 2, "{said:?}");
}

#[test]
fn a_process_that_writes_or_goes_is_well() {
    let mut node = Node::new(&[("resources.watchdog_device", "/dev/watchdog")]);
    process(&mut node, "watchdog");
    for _ in 0..40 {
        let said = node.after_ms(1000);
        assert!(!lines(&said).iter().any(|line| line.contains("failed")), "{said:?}");
        let updated = Value::U64(SAMS_CLOCK + node.now.mono.0);
        node.set("resources.process.4711.last_updated", updated);
    }
    node.store.delete("resources.process.4711.state").unwrap();
    node.follow();
    let said = node.after_ms(60_000);
    assert!(!lines(&said).iter().any(|line| line.contains("failed")), "{said:?}");
    node.resources.end();
    assert_eq!(node.said(), [Output::Watchdog(Watchdog::Close)]);
}

#[test]
fn a_timeout_out_of_range_is_put_back() {
    let mut node = Node::new(&[("resources.watchdog_device", "/dev/watchdog")]);
    node.said();
    node.set("resources.watchdog_timeout", Value::U32(1));
    assert_eq!(node.store.value("resources.watchdog_timeout"), Some(&Value::U32(6)));
    node.said();
    node.set("resources.watchdog_timeout", Value::U32(30));
    assert_eq!(node.said(), [Output::Watchdog(Watchdog::SetTimeout { timeout_s: 30 })]);
}
