//! Runs the job that reads the configuration after each change, and gives its result to the engine.

use ha_xml::Document;
use sansio::edge::{Level, Output};
use sansio::{JobId, JobSlot, Now};

use super::{Outputs, log};
use crate::engine::{Engine, FencingConfig};
use crate::read_config::{ReadConfigError, ReadConfigJob};

/// Schedules the jobs that read the configuration. At most one job runs at a time, and changes
/// during a job cause one further job.
#[derive(Default)]
pub(super) struct ConfigLoader {
    patterns: Option<&'static dyn sched_model::RegexMatcher>,
    job: JobSlot,
    /// Whether the configuration has changed since the latest job started.
    is_outdated: bool,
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
