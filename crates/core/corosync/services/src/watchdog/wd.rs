//! The wd service, which runs a resource's recovery when it fails or stops reporting.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use crate::cmap::{Event, Notice, Store, Value};
use sansio::edge::{Level, Reset, WatchdogCommand};
use sansio::{Mono, Now};

use crate::watchdog::{Output, RESOURCES_PREFIX, log, read_number, set_key};

const SUBSYSTEM: &str = "WD";
const DEVICE_KEY: &str = "resources.watchdog_device";
const TIMEOUT_KEY: &str = "resources.watchdog_timeout";
const DEFAULT_TIMEOUT_S: u32 = 6;
const VALID_TIMEOUTS_S: std::ops::RangeInclusive<u32> = 2..=120;
const DEFAULT_PERIOD_MS: u64 = 6000;
const VALID_PERIODS_MS: std::ops::RangeInclusive<u64> = 500..=120_000;
/// The types of resource that can be added at run time.
const DYNAMIC_TYPES: [&str; 2] = ["process", "system"];

/// A resource that has a `state` key.
#[derive(Clone, Debug)]
struct Resource {
    name: String,
    /// The resource fails if it does not report for one and a half times this period.
    period_ms: u64,
    recovery: String,
    failed: bool,
    /// When `last_updated` last changed, by the daemon's clock. The key's value cannot be used,
    /// because the owner's clock stops while the machine is suspended.
    updated_at: Mono,
    check_at: Option<Mono>,
}

#[derive(Clone, Debug)]
pub(crate) struct Wd {
    /// Indexed by `resources.TYPE.NAME`.
    watched: BTreeMap<String, Resource>,
    timeout_s: u32,
    /// When the watchdog is tickled next. `None` if there is no device, or tickling has stopped.
    tickle_at: Option<Mono>,
    /// Whether a resource has failed whose recovery is to let the watchdog expire.
    must_expire: bool,
}

impl Wd {
    pub(crate) fn new(now: Now, store: &mut Store, out: &mut VecDeque<Output>) -> Self {
        let mut this = Self {
            watched: BTreeMap::new(),
            timeout_s: DEFAULT_TIMEOUT_S,
            tickle_at: None,
            must_expire: false,
        };
        this.load_timeout(store, out);
        this.open(now, store, out);
        let states = store.iter().filter_map(|(key, _)| path_of_state(key).map(str::to_owned));
        let mut has_resources = false;
        for path in states.collect::<Vec<_>>() {
            has_resources |= this.watch(now, path, store, out);
        }
        if !has_resources {
            log(out, SUBSYSTEM, Level::Info, "no resources configured.".into());
        }
        this
    }

    fn open(&mut self, now: Now, store: &Store, out: &mut VecDeque<Output>) {
        match store.text(DEVICE_KEY) {
            None => {
                let text = "Watchdog not enabled by configuration".into();
                log(out, SUBSYSTEM, Level::Warning, text);
            }
            Some("" | "off") => {
                log(out, SUBSYSTEM, Level::Warning, "Watchdog disabled by configuration".into());
            }
            Some(device) => {
                let (device, timeout_s) = (device.to_owned(), self.timeout_s);
                out.push_back(Output::Watchdog(WatchdogCommand::Open { device, timeout_s }));
                self.schedule_tickle(now);
            }
        }
    }

    fn load_timeout(&mut self, store: &mut Store, out: &mut VecDeque<Output>) {
        match store.value(TIMEOUT_KEY).map(Value::as_u32) {
            Some(Some(seconds)) if VALID_TIMEOUTS_S.contains(&seconds) => {
                self.timeout_s = seconds;
                return;
            }
            Some(_) => {
                let text = "Set watchdog_timeout is out of range (2..120).".into();
                log(out, SUBSYSTEM, Level::Warning, text);
            }
            None => {}
        }
        set_key(store, TIMEOUT_KEY, Value::U32(self.timeout_s));
    }

    fn schedule_tickle(&mut self, now: Now) {
        let half = Duration::from_millis(u64::from(self.timeout_s) * 500);
        self.tickle_at = Some(now.mono + half);
    }

    /// Starts to watch a resource. Returns whether it has the keys `recovery` and `state`.
    fn watch(
        &mut self,
        now: Now,
        path: String,
        store: &mut Store,
        out: &mut VecDeque<Output>,
    ) -> bool {
        let name = path.rsplit('.').next().unwrap_or_default().to_owned();
        let mut watched = Resource {
            name,
            period_ms: DEFAULT_PERIOD_MS,
            recovery: String::new(),
            failed: false,
            updated_at: now.mono,
            check_at: None,
        };
        let period = format!("{path}.poll_period");
        if read_number(store, &period).is_none() {
            set_key(store, &period, Value::U64(DEFAULT_PERIOD_MS));
        }
        watched.load_period(&path, store, out);
        let is_complete = watched.load_recovery(&path, store, out);
        if is_complete {
            // Give the resource's owner time to start reporting.
            watched.check_after(now, DEFAULT_PERIOD_MS.max(watched.period_ms * 2));
        }
        self.watched.insert(path, watched);
        is_complete
    }

    pub(crate) fn on_key_changed(
        &mut self,
        now: Now,
        notice: &Notice,
        store: &mut Store,
        out: &mut VecDeque<Output>,
    ) {
        if notice.key == TIMEOUT_KEY {
            let before = self.timeout_s;
            self.load_timeout(store, out);
            if self.tickle_at.is_some() && self.timeout_s != before {
                let command = WatchdogCommand::SetTimeout { timeout_s: self.timeout_s };
                out.push_back(Output::Watchdog(command));
                self.schedule_tickle(now);
            }
            return;
        }
        let Some((path, item)) = notice.key.rsplit_once('.') else { return };
        if !self.watched.contains_key(path) {
            let is_new = notice.event == Event::Add
                && path_of_state(&notice.key).is_some_and(has_dynamic_type);
            if is_new {
                self.watch(now, path.to_owned(), store, out);
            }
            return;
        }
        match (notice.event, item) {
            (Event::Delete, "state") => {
                if let Some(watched) = self.watched.remove(path) {
                    let text = format!("resource \"{}\" deleted from cmap!", watched.name);
                    log(out, SUBSYSTEM, Level::Warning, text);
                }
            }
            (Event::Delete, _) | (_, "current") => {}
            (_, "last_updated") => {
                if let Some(watched) = self.watched.get_mut(path) {
                    watched.updated_at = now.mono;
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
                self.must_expire |= watched.check(now, path, store, out);
            }
        }
        if self.tickle_at.is_some_and(|at| at <= now.mono) {
            if self.must_expire {
                self.tickle_at = None;
                log(out, SUBSYSTEM, Level::Critical, "NOT tickling the watchdog!".into());
            } else {
                out.push_back(Output::Watchdog(WatchdogCommand::Tickle));
                self.schedule_tickle(now);
            }
        }
    }

    /// Closes the watchdog, unless tickling has stopped for a failed resource. It must then expire.
    pub(crate) fn shut_down(&mut self, out: &mut VecDeque<Output>) {
        if self.tickle_at.take().is_some() {
            out.push_back(Output::Watchdog(WatchdogCommand::Close));
        }
    }
}

impl Resource {
    fn check_after(&mut self, now: Now, ms: u64) {
        self.check_at = Some(now.mono + Duration::from_millis(ms));
    }

    fn load_period(&mut self, path: &str, store: &Store, out: &mut VecDeque<Output>) {
        match read_number(store, &format!("{path}.poll_period")) {
            Some(ms) if VALID_PERIODS_MS.contains(&ms) => self.period_ms = ms,
            Some(ms) => {
                let text = format!("Could NOT use poll_period:{ms} ms for resource {}", self.name);
                log(out, SUBSYSTEM, Level::Warning, text);
            }
            None => {}
        }
    }

    fn load_recovery(&mut self, path: &str, store: &Store, out: &mut VecDeque<Output>) -> bool {
        for (item, is_recovery) in [("recovery", true), ("state", false)] {
            let Some(text) = store.text(&format!("{path}.{item}")) else {
                let text = format!("resource {} missing a {item} key.", self.name);
                log(out, SUBSYSTEM, Level::Warning, text);
                return false;
            };
            if is_recovery {
                text.clone_into(&mut self.recovery);
            }
        }
        true
    }

    /// Applies a change of the resource's keys.
    fn configure(&mut self, now: Now, path: &str, store: &Store, out: &mut VecDeque<Output>) {
        let before = self.period_ms;
        self.load_period(path, store, out);
        let is_complete = self.load_recovery(path, store, out);
        self.check_at = None;
        self.failed = false;
        let is_stopped = store.text(&format!("{path}.state")) == Some("stopped");
        if is_complete && !is_stopped {
            // Use the longer period once, because the owner may still be reporting at the old one.
            self.check_after(now, self.period_ms.max(before));
        }
    }

    /// Checks the resource and starts its recovery. Returns whether the watchdog must expire.
    fn check(&mut self, now: Now, path: &str, store: &Store, out: &mut VecDeque<Output>) -> bool {
        if self.is_healthy(now, path, store, out) {
            self.check_after(now, self.period_ms);
            return false;
        }
        self.check_at = None;
        if std::mem::replace(&mut self.failed, true) {
            return false;
        }
        let text = format!("{} resource \"{}\" failed!", self.recovery, self.name);
        log(out, SUBSYSTEM, Level::Critical, text);
        match self.recovery.as_str() {
            "reboot" => out.push_back(Output::Reset(Reset::Reboot)),
            "shutdown" => out.push_back(Output::Reset(Reset::PowerOff)),
            "watchdog" | "quit" => return true,
            _ => {}
        }
        false
    }

    fn is_healthy(&self, now: Now, path: &str, store: &Store, out: &mut VecDeque<Output>) -> bool {
        let updated = store.value(&format!("{path}.last_updated")).and_then(Value::as_u64);
        let state = store.text(&format!("{path}.state")).filter(|state| *state != "disabled");
        let (Some(updated), Some(state)) = (updated, state) else { return false };
        if updated == 0 {
            return true;
        }
        let until = self.updated_at + Duration::from_millis(self.period_ms * 3 / 2);
        if until < now.mono {
            let late_ms = (now.mono - until).as_millis();
            let period_ms = self.period_ms;
            let text = format!("last_updated {late_ms} ms too late, period:{period_ms}.");
            log(out, SUBSYSTEM, Level::Error, text);
            return false;
        }
        state != "failed"
    }
}

/// Returns `resources.TYPE.NAME` if the key is that resource's `state`.
fn path_of_state(key: &str) -> Option<&str> {
    let path = key.strip_suffix(".state")?;
    let mut parts = path.strip_prefix(RESOURCES_PREFIX)?.split('.');
    let (resource_type, name) = (parts.next()?, parts.next()?);
    (parts.next().is_none() && !resource_type.is_empty() && !name.is_empty()).then_some(path)
}

fn has_dynamic_type(path: &str) -> bool {
    DYNAMIC_TYPES.iter().any(|resource_type| path.split('.').nth(1) == Some(resource_type))
}
