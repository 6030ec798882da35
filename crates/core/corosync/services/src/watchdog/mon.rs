//! The mon service, which samples the load and the memory use once a limit is set for them.

use std::collections::VecDeque;
use std::time::Duration;

use crate::cmap::{Event, Notice, Store, Value};
use sansio::edge::{Level, MachineLoad};
use sansio::{Mono, Now};

use crate::watchdog::{Output, log, read_number, set_key};

const SUBSYSTEM: &str = "MON";
const DEFAULT_PERIOD_MS: u64 = 3000;
const VALID_PERIODS_MS: std::ops::RangeInclusive<u64> = 500..=120_000;

const RUNNING: &str = "running";
const FAILED: &str = "failed";
const STOPPED: &str = "stopped";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Metric {
    MemoryUsed,
    Load15Min,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Stopped,
    Running,
    Failed,
}

/// Monitors one metric.
#[derive(Clone, Debug)]
struct Monitor {
    metric: Metric,
    period_ms: u64,
    /// The highest acceptable value. Without one, the monitor is stopped.
    max: Option<f64>,
    state: State,
    next_sample_at: Option<Mono>,
    /// Whether the monitor has requested a sample and not received it yet.
    awaits_sample: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Mon {
    monitors: [Monitor; 2],
}

impl Mon {
    pub(crate) fn new(now: Now, store: &mut Store, out: &mut VecDeque<Output>) -> Self {
        let monitors = [Metric::MemoryUsed, Metric::Load15Min].map(|metric| {
            let mut monitor = Monitor::new(metric);
            let zero =
                if metric == Metric::MemoryUsed { Value::I32(0) } else { Value::Double(0.0) };
            set_key(store, &monitor.key("current"), zero);
            set_key(store, &monitor.key("last_updated"), Value::U64(0));
            set_key(store, &monitor.key("state"), Value::text(STOPPED));
            if read_number(store, &monitor.key("poll_period")).is_none() {
                set_key(store, &monitor.key("poll_period"), Value::U64(DEFAULT_PERIOD_MS));
            }
            monitor.configure(now, store, out);
            monitor
        });
        Self { monitors }
    }

    pub(crate) fn on_key_changed(
        &mut self,
        now: Now,
        notice: &Notice,
        store: &mut Store,
        out: &mut VecDeque<Output>,
    ) {
        let Some((path, item)) = notice.key.rsplit_once('.') else { return };
        let has_path = |monitor: &&mut Monitor| monitor.path() == path;
        let Some(monitor) = self.monitors.iter_mut().find(has_path) else { return };
        if notice.event == Event::Delete {
            let text = format!("resource \"{}\" deleted from cmap!", monitor.name());
            log(out, SUBSYSTEM, Level::Warning, text);
        }
        if item == "max" || item == "poll_period" || notice.event == Event::Delete {
            monitor.configure(now, store, out);
        }
    }

    /// Passes a sample to each monitor that has requested one.
    pub(crate) fn on_sample(&mut self, now: Now, machine: MachineLoad, store: &mut Store) {
        for monitor in self.monitors.iter_mut().filter(|monitor| monitor.awaits_sample) {
            monitor.awaits_sample = false;
            monitor.record_sample(now, machine, store);
        }
    }

    pub(crate) fn poll_timeout(&self) -> Option<Mono> {
        self.monitors.iter().filter_map(|monitor| monitor.next_sample_at).min()
    }

    pub(crate) fn handle_timeout(&mut self, now: Now, out: &mut VecDeque<Output>) {
        for monitor in &mut self.monitors {
            if monitor.next_sample_at.is_some_and(|at| at <= now.mono) {
                monitor.request_sample(now, out);
            }
        }
    }
}

impl Monitor {
    fn new(metric: Metric) -> Self {
        Self {
            metric,
            period_ms: DEFAULT_PERIOD_MS,
            max: None,
            state: State::Stopped,
            next_sample_at: None,
            awaits_sample: false,
        }
    }

    fn name(&self) -> &'static str {
        match self.metric {
            Metric::MemoryUsed => "memory_used",
            Metric::Load15Min => "load_15min",
        }
    }

    fn path(&self) -> String {
        format!("resources.system.{}", self.name())
    }

    fn key(&self, item: &str) -> String {
        format!("resources.system.{}.{item}", self.name())
    }

    /// Reads the monitor's keys. If it has a limit, it starts and requests a sample at once.
    fn configure(&mut self, now: Now, store: &mut Store, out: &mut VecDeque<Output>) {
        match read_number(store, &self.key("poll_period")) {
            Some(ms) if VALID_PERIODS_MS.contains(&ms) => self.period_ms = ms,
            Some(ms) => {
                let name = self.name();
                let text = format!("Could NOT use poll_period:{ms} ms for resource {name}");
                log(out, SUBSYSTEM, Level::Warning, text);
            }
            None => {}
        }
        self.max = self.limit(store);
        self.next_sample_at = None;
        if self.max.is_some() {
            self.set_state(State::Running, store);
            self.request_sample(now, out);
        } else {
            self.awaits_sample = false;
            self.set_state(State::Stopped, store);
        }
    }

    fn limit(&self, store: &Store) -> Option<f64> {
        let value = store.value(&self.key("max"))?;
        let text = value.as_text().map(str::trim);
        match self.metric {
            Metric::MemoryUsed => {
                let percent = match value {
                    Value::I32(percent) => Some(*percent),
                    _ => text?.parse().ok(),
                };
                percent.map(f64::from)
            }
            Metric::Load15Min => match value {
                Value::Double(load) => Some(*load),
                _ => text?.parse().ok(),
            },
        }
    }

    fn request_sample(&mut self, now: Now, out: &mut VecDeque<Output>) {
        self.next_sample_at = Some(now.mono + Duration::from_millis(self.period_ms));
        self.awaits_sample = true;
        if !out.contains(&Output::ReadMachine) {
            out.push_back(Output::ReadMachine);
        }
    }

    fn record_sample(&mut self, now: Now, machine: MachineLoad, store: &mut Store) {
        let (current, value) = match self.metric {
            Metric::MemoryUsed => {
                let percent = machine.memory_used_percent;
                (f64::from(percent), Value::U32(percent))
            }
            Metric::Load15Min => {
                let load = f64::from(machine.load_15min_hundredths) / 100.0;
                (load, Value::Double(load))
            }
        };
        // A value of 0 means that the metric could not be read.
        if current <= 0.0 {
            return;
        }
        set_key(store, &self.key("current"), value);
        set_key(store, &self.key("last_updated"), Value::U64(now.mono.0));
        if self.max.is_some_and(|max| current > max) {
            self.set_state(State::Failed, store);
        }
    }

    fn set_state(&mut self, state: State, store: &mut Store) {
        if std::mem::replace(&mut self.state, state) == state {
            return;
        }
        let text = match state {
            State::Stopped => STOPPED,
            State::Running => RUNNING,
            State::Failed => FAILED,
        };
        set_key(store, &self.key("state"), Value::text(text));
    }
}
