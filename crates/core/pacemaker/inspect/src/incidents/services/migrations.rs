//! A service that has left its node by a live migration no longer runs there, although its stop on
//! that node is still to come.

use event_journal::Action;
use pcmk_types::key::clone_strip;

use super::{Healthy, Presence, Services};

impl Services {
    /// Records a successful `migrate_to`.
    pub(super) fn on_departure(&mut self, now: i64, action: &Action) {
        self.departures.insert(action.resource.clone(), (action.node.clone(), now));
        // The nodes' clocks can put the arrival first.
        self.leave_source(&action.resource);
    }

    /// Records a successful `migrate_from` that began at `began_ms`. The stop on the source may have
    /// been recorded before it.
    pub(super) fn on_arrival(&mut self, began_ms: i64, action: &Action) {
        let departed_ms = self.departures.get(&action.resource).map(|(_, time_ms)| *time_ms);
        for outage in self.outages_of(&action.resource) {
            let outage = &mut self.outages[outage];
            outage.is_migration =
                outage.began.time_ms >= departed_ms.map_or(began_ms, |it| it.min(began_ms));
        }
    }

    /// Drops the source of an instance's migration, once that instance serves on another node.
    pub(super) fn leave_source(&mut self, instance: &str) {
        let Some((source, _)) = self.departures.get(instance) else { return };
        let Some(service) = self.services.get_mut(&(clone_strip(instance).into(), false)) else {
            return;
        };
        let has_arrived = service.holders.iter().any(|((node, id), presence)| {
            node != source && id == instance && matches!(presence, Presence::Serving { .. })
        });
        if has_arrived {
            service.holders.remove(&(source.clone(), instance.to_owned()));
            self.departures.remove(instance);
        }
    }

    /// Limits a sign of health on a migration's source to the time of the departure.
    pub(super) fn before_departure(&self, node: &str, instance: &str, healthy: Healthy) -> Healthy {
        let departure = self.departures.get(instance).filter(|(source, _)| source == node);
        departure.map_or(healthy, |(_, time_ms)| healthy.min(Healthy::at(*time_ms)))
    }
}
