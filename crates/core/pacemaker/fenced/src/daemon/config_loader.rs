//! Runs the job that reads the configuration after each change, and gives its result to the engine.

use std::time::Duration;

use ha_xml::Document;
use sansio::edge::{Level, Output};
use sansio::{JobId, JobSlot, Mono, Now};

use super::{Outputs, log};
use crate::engine::{Engine, FencingConfig};
use crate::read_config::{ReadConfigError, ReadConfigJob};

/// The longest wait for a date rule before the wall clock is read again, because it can be stepped.
const CLOCK_CHECK: Duration = Duration::from_secs(60);

/// Schedules the jobs that read the configuration. At most one job runs at a time, and changes
/// during a job cause one further job.
#[derive(Default)]
pub(super) struct ConfigLoader {
    patterns: Option<&'static dyn sched_model::RegexMatcher>,
    job: JobSlot,
    /// Whether the configuration has changed since the latest job started.
    is_outdated: bool,
    /// When a date rule may change the configuration, in seconds since the epoch, and when to check
    /// whether that time has come.
    expiry: Option<(i64, Mono)>,
    /// The latest log lines about ignored devices. They are logged again only if they change.
    ignored_devices: Vec<String>,
}

impl ConfigLoader {
    pub(super) fn set_patterns(&mut self, patterns: &'static dyn sched_model::RegexMatcher) {
        self.patterns = Some(patterns);
    }

    pub(super) fn invalidate(&mut self) {
        self.is_outdated = true;
    }

    /// [FENCE-10] Invalidates the configuration if the time of a date rule has come.
    pub(super) fn check_expiry(&mut self, now: Now) {
        if let Some((at, _)) = self.expiry.take() {
            self.expire_at(now, at);
        }
    }

    pub(super) fn poll_timeout(&self) -> Option<Mono> {
        self.expiry.map(|(_, check_at)| check_at)
    }

    fn expire_at(&mut self, now: Now, epoch_s: i64) {
        let left_ns = epoch_s.saturating_mul(1_000_000_000).saturating_sub(now.wall.0);
        match u64::try_from(left_ns) {
            Ok(left_ns @ 1..) => {
                let wait = Duration::from_nanos(left_ns).min(CLOCK_CHECK);
                self.expiry = Some((epoch_s, now.mono + wait));
            }
            _ => self.is_outdated = true,
        }
    }

    /// Returns whether the configuration has changed and no job is running, and if so clears
    /// `is_outdated`. The caller must then call [`ConfigLoader::start`] if it has a CIB.
    pub(super) fn take_pending_reload(&mut self) -> bool {
        !self.job.is_busy() && std::mem::take(&mut self.is_outdated)
    }

    pub(super) fn start(
        &mut self,
        now: Now,
        cib: &Document,
        sbd_timeout_ms: Option<u64>,
        engine: &mut Engine,
        out: &mut Outputs,
    ) {
        let job = ReadConfigJob {
            cib: cib.snapshot(),
            patterns: self.patterns,
            node_name: engine.node_name().to_owned(),
            now: now.wall.0.div_euclid(1_000_000_000),
            utc_offset_s: now.utc_offset_s,
            sbd_timeout_ms,
        };
        if let Some(id) = self.job.start(0) {
            engine.begin_config_read();
            out.push(Output::Job { id, job });
        }
    }

    pub(super) fn on_job_done(
        &mut self,
        now: Now,
        id: JobId,
        outcome: Result<FencingConfig, ReadConfigError>,
        engine: Option<&mut Engine>,
        out: &mut Outputs,
    ) {
        if !self.job.finish(id, 0) {
            return;
        }
        self.expiry = None;
        if let Ok(FencingConfig { expires_at: Some(at), .. }) = outcome {
            self.expire_at(now, at);
        }
        match &outcome {
            Ok(config) if config.ignored_devices == self.ignored_devices => {}
            Ok(config) => {
                self.ignored_devices.clone_from(&config.ignored_devices);
                for line in &self.ignored_devices {
                    log(out, Level::Info, line);
                }
            }
            Err(error) => {
                let text = format!(
                    "Keeping the current fence devices because the CIB could not be read: {error}"
                );
                log(out, Level::Error, text);
            }
        }
        if let Some(engine) = engine {
            engine.apply_config(now, outcome.ok());
        }
    }
}

#[cfg(test)]
mod tests {
    use sansio::Wall;

    use super::*;

    fn at(mono_s: u64, wall_s: i64) -> Now {
        let mono = Mono(0) + Duration::from_secs(mono_s);
        Now { mono, wall: Wall(wall_s * 1_000_000_000), utc_offset_s: 0 }
    }

    /// [FENCE-10]
    #[test]
    fn a_date_rule_causes_one_reload_even_if_the_clock_is_stepped() {
        for end in [at(100, 100), at(61, 5000)] {
            let mut loader = ConfigLoader::default();
            let id = loader.job.start(0).expect("no job runs");
            let config = FencingConfig { expires_at: Some(100), ..FencingConfig::default() };
            loader.on_job_done(at(0, 0), id, Ok(config), None, &mut Outputs::with_bound(8));
            assert_eq!(loader.poll_timeout(), Some(at(60, 0).mono));
            loader.check_expiry(at(60, 60));
            assert_eq!(loader.poll_timeout(), Some(at(100, 0).mono));
            assert!(!loader.take_pending_reload());
            loader.check_expiry(end);
            assert!(loader.take_pending_reload());
            assert_eq!(loader.poll_timeout(), None);
        }
    }
}
