//! Makes a [`Prediction`] before each edit and crash of a run whose forecasts are checked.

use super::{Driver, Timer};
use crate::stacks::whole::generated::case::Trait;
use crate::stacks::whole::generated::check::{Checker, Violation};
use crate::stacks::whole::generated::config::SECOND;
use crate::stacks::whole::generated::forecasts::{Disturbance, Prediction, collect};
use crate::stacks::whole::generated::xml::CONNECTION_TIMES_S;
use crate::stacks::whole::remotes::is_remote;

impl Driver {
    pub(super) fn predict(&mut self, disturbance: &Disturbance<'_>) {
        let console = self.console().filter(|_| self.site.has(Trait::Forecast));
        let (config, fencing) = (self.truth.config(), &self.devices.results);
        let evidence = console.and_then(|it| collect(&self.world, it, config, &self.site, fencing));
        let Some(evidence) = evidence else { return };
        if matches!(disturbance, Disturbance::Crash(node) if is_remote(*node)) {
            self.after(CONNECTION_TIMES_S.iter().sum::<u64>() * SECOND, Timer::RemoteMissed);
        }
        match Prediction::new(&evidence, &self.truth, disturbance) {
            Ok(prediction) => self.prediction = Some(prediction),
            Err(text) => self.report([Violation::new(Checker::Forecast, text)]),
        }
    }

    pub(super) fn note_abort(&mut self) {
        self.prediction.iter_mut().for_each(|it| it.has_abort = true);
    }

    /// Call this when the cluster has settled.
    pub(super) fn check_prediction(&mut self) -> Result<(), Violation> {
        let Some(prediction) = self.prediction.take() else { return Ok(()) };
        let counter = prediction.compare(&self.truth);
        self.world.counters.count(counter.map_err(|it| Violation::new(Checker::Forecast, it))?);
        Ok(())
    }
}
