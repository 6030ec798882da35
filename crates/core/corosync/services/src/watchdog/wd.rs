//! Wd: acts when a resource has failed or is not heard of.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use crate::cmap::{Event, Notice, Store, Value};
use sansio::edge::{Level, Reset, Watchdog};
use sansio::{Mono, Now};

use crate::watchdog::{Output, PREFIX_OF_ALL, number, say, set};

const PART: &str = "WD";
const DEVICE: &str = "resources.watchdog_device";
const TIMEOUT: &str = "resources.watchdog_timeout";
const DEFAULT_TIMEOUT_S: u32 = 6;
const TIMEOUTS_S: std::ops::RangeInclusive<u32> = 2..=120;
const CHECK_MS: u64 = 6000;
const CHECKS_MS: std::ops::RangeInclusive<u64> = 500..=120_000;
/// Types of resources that are found while the daemon runs.
const TYPES: [&str; 2] = ["process", "system"];

/// A resource with a state.
#[derive(Clone, Debug)]
struct Watched {
    name: String,
    /// How long it may be silent, but for half as long again.
    period_ms: u64,
    recovery: String,
    failed: bool,
    /// When `last_updated` changed last, by this daemon's clock: whoever writes
    /// it takes the time from one that a sleep of the machine stops.
    heard_at: Mono,
    check_at: Option<Mono>,
}

#[derive(Clone, Debug)]
pub(crate) struct Wd {
    /// By `resources.TYPE.NAME`.
    watched: BTreeMap<String, Watched>,
    timeout_s: u32,
    /// When the watchdog gets its next sign of life; None: there is none.
    tickle_at: Option<Mono>,
    /// A resource has failed that the machine is not to outlive.
    silent: bool,
}

impl Wd {
    pub(crate) fn new(now: Now, store: &mut Store, out: &mut VecDeque<Output>) -> Self {
        let mut this = Self {
            watched: BTreeMap::new(),
            timeout_s: DEFAULT_TIMEOUT_S,
            tickle_at: None,
            silent: false,
        };
        this.take_timeout(store, out);
        this.open(now, store, out);
        let states = store.iter().filter_map(|(key, _)| path_of_state(key).map(str::to_owned));
        let mut is_any = false;
        for path in states.collect::<Vec<_>>() {
            is_any |= this.watch(now, path, store, out);
        }
        if !is_any {
            say(out, PART, Level::Info, "no resources configured.".into());
        }
        this
    }

    fn open(&mut self, now: Now, store: &Store, out: &mut VecDeque<Output>) {
        match store.text(DEVICE) {
            None => {
                let text = "Watchdog not enabled by configuration".into();
                say(out, PART, Level::Warning, text);
            }
            Some("" | "off") => {
                say(out, PART, Level::Warning, "Watchdog disabled by configuration".into());
            }
            Some(device) => {
                let (device, timeout_s) = (device.to_owned(), self.timeout_s);
                out.push_back(Output::Watchdog(Watchdog::Open { device, timeout_s }));
                self.tickle_later(now);
            }
        }
    }

    fn take_timeout(&mut self, store: &mut Store, out: &mut VecDeque<Output>) {
        match store.value(TIMEOUT).map(Value::as_u32) {
            Some(Some(seconds)) if TIMEOUTS_S.contains(&seconds) => {
                self.timeout_s = seconds;
                return;
            }
            Some(_) => {
                let text = "Set watchdog_timeout is out of range (2..120).".into();
                say(out, PART, Level::Warning, text);
            }
            None => {}
        }
        set(store, TIMEOUT, Value::U32(self.timeout_s));
    }

    fn tickle_later(&mut self, now: Now) {
        let half = Duration::from_millis(u64::from(self.timeout_s) * 500);
        self.tickle_at = Some(now.mono + half);
    }

    /// Begins to watch a resource; whether it says what is to be done.
    fn watch(
        &mut self,
        now: Now,
        path: String,
        store: &mut Store,
        out: &mut VecDeque<Output>,
    ) -> bool {
        let name = path.rsplit('.').next().unwrap_or_default().to_owned();
        let mut watched = Watched {
            name,
            period_ms: CHECK_MS,
            recovery: String::new(),
            failed: false,
            heard_at: now.mono,
            check_at: None,
        };
        let period = format!("{path}.poll_period");
        if number(store, &period).is_none() {
            set(store, &period, Value::U64(CHECK_MS));
        }
        watched.take_period(&path, store, out);
        let is_whole = watched.take_recovery(&path, store, out);
        if is_whole {
            // Whoever looks after it is given time to begin.
            watched.check_after(now, CHECK_MS.max(watched.period_ms * 2));
        }
        self.watched.insert(path, watched);
        is_whole
    }

    pub(crate) fn changed(
        &mut self,
        now: Now,
        notice: &Notice,
        store: &mut Store,
        out: &mut VecDeque<Output>,
    ) {
        if notice.key == TIMEOUT {
            let before = self.timeout_s;
            self.take_timeout(store, out);
            if self.tickle_at.is_some() && self.timeout_s != before {
                let order = Watchdog::SetTimeout { timeout_s: self.timeout_s };
                out.push_back(Output::Watchdog(order));
                self.tickle_later(now);
            }
            return;
        }
        let Some((path, item)) = notice.key.rsplit_once('.') else { return };
        if !self.watched.contains_key(path) {
            let is_new =
                notice.event == Event::Add && path_of_state(&notice.key).is_some_and(is_of_type);
            if is_new {
                self.watch(now, path.to_owned(), store, out);
            }
            return;
        }
        match (notice.event, item) {
            (Event::Delete, "state") => {
                if let Some(watched) = self.watched.remove(path) {
                    let text = format!("resource \"{}\" deleted from cmap!", watched.name);
                    say(out, PART, Level::Warning, text);
                }
            }
            (Event::Delete, _) | (_, "current") => {}
            (_, "last_updated") => {
                if let Some(watched) = self.watched.get_mut(path) {
                    watched.heard_at = now.mono;
                }
            }
            _ => {
                if let Some(watched) = self.watched.get_mut(path) {
                    watched.configure(now, path, store, out);
                }
            }
        }
    }

    pub(crate) fn poll_timeout(&self) -> Option<Mono> {
        let checks = self.watched.values().filter_map(|watched| watched.check_at);
        checks.chain(self.tickle_at).min()
    }

    pub(crate) fn handle_timeout(&mut self, now: Now, store: &Store, out: &mut VecDeque<Output>) {
        for (path, watched) in &mut self.watched {
            if watched.check_at.is_some_and(|at| at <= now.mono) {
                self.silent |= watched.check(now, path, store, out);
            }
        }
        if self.tickle_at.is_some_and(|at| at <= now.mono) {
            if self.silent {
                self.tickle_at = None;
                say(out, PART, Level::Critical, "NOT tickling the watchdog!".into());
            } else {
                out.push_back(Output::Watchdog(Watchdog::Tickle));
                self.tickle_later(now);
            }
        }
    }

    /// A watchdog that waits for a failed resource stays awake.
    pub(crate) fn end(&mut self, out: &mut VecDeque<Output>) {
        if self.tickle_at.take().is_some() {
            out.push_back(Output::Watchdog(Watchdog::Close));
        }
    }
}

impl Watched {
    fn check_after(&mut self, now: Now, ms: u64) {
        self.check_at = Some(now.mono + Duration::from_millis(ms));
    }

    fn take_period(&mut self, path: &str, store: &Store, out: &mut VecDeque<Output>) {
        match number(store, &format!("{path}.poll_period")) {
            Some(ms) if CHECKS_MS.contains(&ms) => self.period_ms = ms,
            Some(ms) => {
                let text = format!("Could NOT use poll_period:{ms} ms for resource {}", self.name);
                say(out, PART, Level::Warning, text);
            }
            None => {}
        }
    }

    fn take_recovery(&mut self, path: &str, store: &Store, out: &mut VecDeque<Output>) -> bool {
        for (item, into) in [("recovery", true), ("state", false)] {
            let Some(text) = store.text(&format!("{path}.{item}")) else {
                let text = format!("resource {} missing a {item} key.", self.name);
                say(out, PART, Level::Warning, text);
                return false;
            };
            if into {
                text.clone_into(&mut self.recovery);
            }
        }
        true
    }

    /// Its keys have changed.
    fn configure(&mut self, now: Now, path: &str, store: &Store, out: &mut VecDeque<Output>) {
        let before = self.period_ms;
        self.take_period(path, store, out);
        let is_whole = self.take_recovery(path, store, out);
        self.check_at = None;
        self.failed = false;
        let is_stopped = store.text(&format!("{path}.state")) == Some("stopped");
        if is_whole && !is_stopped {
            // The longer of the two: whoever looks after it has to get used to it.
            self.check_after(now, self.period_ms.max(before));
        }
    }

    /// Whether the watchdog is to be silent from now on.
    fn check(&mut self, now: Now, path: &str, store: &Store, out: &mut VecDeque<Output>) -> bool {
        if self.is_well(now, path, store, out) {
            self.check_after(now, self.period_ms);
            return false;
        }
        self.check_at = None;
        if std::mem::replace(&mut self.failed, true) {
            return false;
        }
        let text = format!("{} resource \"{}\" failed!", self.recovery, self.name);
        say(out, PART, Level::Critical, text);
        match self.recovery.as_str() {
            "reboot" => out.push_back(Output::Reset(Reset::Reboot)),
            "shutdown" => out.push_back(Output::Reset(Reset::PowerOff)),
            "watchdog" | "quit" => return true,
            _ => {}
        }
        false
    }

    fn is_well(&self, now: Now, path: &str, store: &Store, out: &mut VecDeque<Output>) -> bool {
        let updated = store.value(&format!("{path}.last_updated")).and_then(Value::as_u64);
        let state = store.text(&format!("{path}.state")).filter(|state| *state != "disabled");
        let (Some(updated), Some(state)) = (updated, state) else { return false };
        if updated == 0 {
            return true;
        }
        let until = self.heard_at + Duration::from_millis(self.period_ms * 3 / 2);
        if until < now.mono {
            let late_ms = (now.mono - until).as_millis();
            let period_ms = self.period_ms;
            let text = format!("last_updated {late_ms} ms too late, period:{period_ms}.");
            say(out, PART, Level::Error, text);
            return false;
        }
        state != "failed"
    }
}

/// `resources.TYPE.NAME` of a key that ends in `.state`.
fn path_of_state(key: &str) -> Option<&str> {
    let path = key.strip_suffix(".state")?;
    let mut parts = path.strip_prefix(PREFIX_OF_ALL)?.split('.');
    let (of_type, name) = (parts.next()?, parts.next()?);
    (parts.next().is_none() && !of_type.is_empty() && !name.is_empty()).then_some(path)
}

fn is_of_type(path: &str) -> bool {
    TYPES.iter().any(|of_type| path.split('.').nth(1) == Some(of_type))
}
