//! Mon: the load and the memory of this machine, once a limit is set for them.

use std::collections::VecDeque;
use std::time::Duration;

use crate::cmap::{Event, Notice, Store, Value};
use sansio::edge::{Level, Machine};
use sansio::{Mono, Now};

use crate::watchdog::{Output, number, say, set};

const PART: &str = "MON";
const PERIOD_MS: u64 = 3000;
const PERIODS_MS: std::ops::RangeInclusive<u64> = 500..=120_000;

const RUNNING: &str = "running";
const FAILED: &str = "failed";
const STOPPED: &str = "stopped";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum What {
    MemoryUsed,
    Load15Min,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Stopped,
    Running,
    Failed,
}

/// One reading of the machine that is watched.
#[derive(Clone, Debug)]
struct Monitor {
    what: What,
    period_ms: u64,
    /// The most that is well; None: nobody looks.
    max: Option<f64>,
    state: State,
    next: Option<Mono>,
    /// A reading was asked for.
    is_asked: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Mon {
    monitors: [Monitor; 2],
}

impl Mon {
    pub(crate) fn new(now: Now, store: &mut Store, out: &mut VecDeque<Output>) -> Self {
        let monitors = [What::MemoryUsed, What::Load15Min].map(|what| {
            let mut monitor = Monitor::new(what);
            let zero = if what == What::MemoryUsed { Value::I32(0) } else { Value::Double(0.0) };
            set(store, &monitor.key("current"), zero);
            set(store, &monitor.key("last_updated"), Value::U64(0));
            set(store, &monitor.key("state"), Value::text(STOPPED));
            if number(store, &monitor.key("poll_period")).is_none() {
                set(store, &monitor.key("poll_period"), Value::U64(PERIOD_MS));
            }
            monitor.configure(now, store, out);
            monitor
        });
        Self { monitors }
    }

    pub(crate) fn changed(
        &mut self,
        now: Now,
        notice: &Notice,
        store: &mut Store,
        out: &mut VecDeque<Output>,
    ) {
        let Some((path, item)) = notice.key.rsplit_once('.') else { return };
        let of_path = |monitor: &&mut Monitor| monitor.path() == path;
        let Some(monitor) = self.monitors.iter_mut().find(of_path) else { return };
        if notice.event == Event::Delete {
            let text = format!("resource \"{}\" deleted from cmap!", monitor.name());
            say(out, PART, Level::Warning, text);
        }
        if item == "max" || item == "poll_period" || notice.event == Event::Delete {
            monitor.configure(now, store, out);
        }
    }

    /// Both may have asked for it.
    pub(crate) fn read(&mut self, now: Now, machine: Machine, store: &mut Store) {
        for monitor in self.monitors.iter_mut().filter(|monitor| monitor.is_asked) {
            monitor.is_asked = false;
            monitor.take(now, machine, store);
        }
    }

    pub(crate) fn poll_timeout(&self) -> Option<Mono> {
        self.monitors.iter().filter_map(|monitor| monitor.next).min()
    }

    pub(crate) fn handle_timeout(&mut self, now: Now, out: &mut VecDeque<Output>) {
        for monitor in &mut self.monitors {
            if monitor.next.is_some_and(|at| at <= now.mono) {
                monitor.ask(now, out);
            }
        }
    }
}

impl Monitor {
    fn new(what: What) -> Self {
        Self {
            what,
            period_ms: PERIOD_MS,
            max: None,
            state: State::Stopped,
            next: None,
            is_asked: false,
        }
    }

    fn name(&self) -> &'static str {
        match self.what {
            What::MemoryUsed => "memory_used",
            What::Load15Min => "load_15min",
        }
    }

    fn path(&self) -> String {
        format!("resources.system.{}", self.name())
    }

    fn key(&self, item: &str) -> String {
        format!("resources.system.{}.{item}", self.name())
    }

    /// Takes its keys over; with a limit it runs, and looks at once.
    fn configure(&mut self, now: Now, store: &mut Store, out: &mut VecDeque<Output>) {
        match number(store, &self.key("poll_period")) {
            Some(ms) if PERIODS_MS.contains(&ms) => self.period_ms = ms,
            Some(ms) => {
                let name = self.name();
                let text = format!("Could NOT use poll_period:{ms} ms for resource {name}");
                say(out, PART, Level::Warning, text);
            }
            None => {}
        }
        self.max = self.limit(store);
        self.next = None;
        if self.max.is_some() {
            self.enter(State::Running, store);
            self.ask(now, out);
        } else {
            self.is_asked = false;
            self.enter(State::Stopped, store);
        }
    }

    fn limit(&self, store: &Store) -> Option<f64> {
        let value = store.value(&self.key("max"))?;
        let text = value.as_text().map(str::trim);
        match self.what {
            What::MemoryUsed => {
                let whole = match value {
                    Value::I32(whole) => Some(*whole),
                    _ => text?.parse().ok(),
                };
                whole.map(f64::from)
            }
            What::Load15Min => match value {
                Value::Double(load) => Some(*load),
                _ => text?.parse().ok(),
            },
        }
    }

    fn ask(&mut self, now: Now, out: &mut VecDeque<Output>) {
        self.next = Some(now.mono + Duration::from_millis(self.period_ms));
        self.is_asked = true;
        if !out.contains(&Output::ReadMachine) {
            out.push_back(Output::ReadMachine);
        }
    }

    fn take(&mut self, now: Now, machine: Machine, store: &mut Store) {
        let (current, value) = match self.what {
            What::MemoryUsed => {
                let percent = machine.memory_used_percent;
                (f64::from(percent), Value::U32(percent))
            }
            What::Load15Min => {
                let load = f64::from(machine.load_15min_hundredths) / 100.0;
                (load, Value::Double(load))
            }
        };
        // Nothing at all is no reading.
        if current <= 0.0 {
            return;
        }
        set(store, &self.key("current"), value);
        set(store, &self.key("last_updated"), Value::U64(now.mono.0));
        if self.max.is_some_and(|max| current > max) {
            self.enter(State::Failed, store);
        }
    }

    fn enter(&mut self, state: State, store: &mut Store) {
        if std::mem::replace(&mut self.state, state) == state {
            return;
        }
        let text = match state {
            State::Stopped => STOPPED,
            State::Running => RUNNING,
            State::Failed => FAILED,
        };
        set(store, &self.key("state"), Value::text(text));
    }
}
