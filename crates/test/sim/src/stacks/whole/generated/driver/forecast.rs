//! Makes a [`Prediction`] before each edit and crash of a run whose forecasts are checked.

use super::{Driver, Timer};
use crate::stacks::whole::generated::case::Trait;
use crate::stacks::whole::generated::check::{Checker, Violation};
use crate::stacks::whole::generated::config::SECOND;
use crate::stacks::whole::generated::forecasts::{COMPARED, Disturbance, Prediction, collect};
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

    fn has_fenced_for_connection(&self) -> bool {
        let config = self.truth.config();
        config.op_defaults.get("on-fail").is_some_and(|it| it == "fence")
            && self.truth.nodes.iter().any(|(id, node)| is_remote(*id) && !node.is_up())
    }

    /// Call this when the cluster has settled.
    pub(super) fn check_prediction(&mut self) -> Result<(), Violation> {
        let Some(prediction) = self.prediction.take() else { return Ok(()) };
        if prediction.has_score_change {
            self.world.counters.count("exempt: forecast with a new promotion score");
            return Ok(());
        }
        let counter = match prediction.compare(&self.truth) {
            Ok(()) => COMPARED,
            Err(_) if prediction.has_abort => "exempt: wrong forecast after an attribute change",
            // Each failed attempt to reconnect then fences a cluster node, which no forecast shows.
            Err(_) if self.has_fenced_for_connection() => {
                "exempt: wrong forecast with on-fail=fence"
            }
            Err(text) => return Err(Violation::new(Checker::Forecast, text)),
        };
        self.world.counters.count(counter);
        Ok(())
    }
}
