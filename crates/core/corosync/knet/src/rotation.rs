//! Decides when a node switches to a new key, and when it drops the old one.

use std::collections::BTreeSet;
use std::time::Duration;

use sansio::Mono;

/// How long each phase waits for members that have not announced it.
const PHASE_TIMEOUT: Duration = Duration::from_secs(10);

/// [KNET-20] The state of a key change. Each node announces phase 1 when it has loaded the new key,
/// and phase 2 when it sends with it. Reading the configuration takes time, so a node waits for all
/// members in both phases.
#[derive(Clone, Debug, Default)]
pub struct Rotation {
    phase: Phase,
    announced: Announcements,
    /// The announcements since the latest reload request. `None` unless a reload is in progress.
    since_request: Option<Announcements>,
}

/// The members that have announced each phase.
#[derive(Clone, Debug, Default)]
struct Announcements {
    loaded: BTreeSet<u32>,
    activated: BTreeSet<u32>,
}

#[derive(Clone, Copy, Debug, Default)]
enum Phase {
    #[default]
    Idle,
    Loaded {
        deadline: Mono,
    },
    Activated {
        deadline: Mono,
    },
}

/// What the local node does next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RotationStep {
    /// Send with the new key, and announce phase 2.
    Activate {
        /// The members that did not load it in time.
        without: Vec<u32>,
    },
    /// Drop the old key.
    Retire,
}

impl Rotation {
    /// A reload has been requested. Announcements may arrive before the local one has completed.
    pub fn on_reload_request(&mut self) {
        if self.deadline().is_none() && self.since_request.is_none() {
            self.announced = Announcements::default();
        }
        self.since_request = Some(Announcements::default());
    }

    /// All requested reloads have completed.
    pub fn on_reloaded(&mut self) {
        self.since_request = None;
    }

    /// A member, which may be the local node, has announced a phase.
    pub fn on_announcement(&mut self, member: u32, phase: u32) {
        for announced in self.since_request.iter_mut().chain([&mut self.announced]) {
            match phase {
                1 => announced.loaded.insert(member),
                2 => announced.activated.insert(member),
                _ => false,
            };
        }
    }

    /// The local node has loaded a new key.
    pub fn begin(&mut self, now: Mono) {
        if self.deadline().is_some() {
            self.announced = self.since_request.clone().unwrap_or_default();
        }
        self.phase = Phase::Loaded { deadline: now + PHASE_TIMEOUT };
    }

    /// When the current phase times out.
    pub fn deadline(&self) -> Option<Mono> {
        match self.phase {
            Phase::Idle => None,
            Phase::Loaded { deadline } | Phase::Activated { deadline } => Some(deadline),
        }
    }

    /// The next step, if its time has come.
    pub fn poll(&mut self, now: Mono, members: &BTreeSet<u32>) -> Option<RotationStep> {
        let is_overdue = self.deadline()? <= now;
        // Until the file is read, an announcement may be about this key or about the next one.
        if self.since_request.is_some() && !is_overdue {
            return None;
        }
        if matches!(self.phase, Phase::Activated { .. }) {
            return (is_overdue || members.is_subset(&self.announced.activated)).then(|| {
                self.phase = Phase::Idle;
                RotationStep::Retire
            });
        }
        let mut without: Vec<u32> = members.difference(&self.announced.loaded).copied().collect();
        // An upstream node that has announced phase 2 accepts only the new key.
        if !self.announced.activated.is_empty() {
            without.clear();
        }
        (is_overdue || without.is_empty()).then(|| {
            self.phase = Phase::Activated { deadline: now + PHASE_TIMEOUT };
            RotationStep::Activate { without }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Mono = Mono(1);

    #[test]
    fn each_phase_waits_for_all_members() {
        let (mut rotation, members) = (Rotation::default(), BTreeSet::from([1, 2]));
        rotation.on_announcement(2, 1);
        assert_eq!(rotation.poll(NOW, &members), None);
        rotation.begin(NOW);
        assert_eq!(rotation.poll(NOW, &members), None);
        rotation.on_announcement(1, 1);
        assert_eq!(rotation.poll(NOW, &members), Some(RotationStep::Activate { without: vec![] }));
        rotation.on_announcement(1, 2);
        assert_eq!(rotation.poll(NOW, &members), None);
        rotation.on_announcement(2, 2);
        assert_eq!(rotation.poll(NOW, &members), Some(RotationStep::Retire));
        assert_eq!(rotation.deadline(), None);
    }

    #[test]
    fn another_reload_during_a_change_keeps_the_announcements() {
        let (mut rotation, members) = (Rotation::default(), BTreeSet::from([1, 2]));
        rotation.begin(NOW);
        rotation.on_announcement(1, 1);
        rotation.on_reload_request();
        rotation.on_announcement(2, 1);
        rotation.on_reloaded();
        assert_eq!(rotation.poll(NOW, &members), Some(RotationStep::Activate { without: vec![] }));
    }

    #[test]
    fn an_early_announcement_of_the_next_key_counts_only_for_that_key() {
        let (mut rotation, members) = (Rotation::default(), BTreeSet::from([1, 2]));
        rotation.begin(NOW);
        rotation.on_announcement(1, 1);
        rotation.on_reload_request();
        rotation.on_announcement(2, 1);
        assert_eq!(rotation.poll(NOW, &members), None);
        rotation.begin(NOW);
        rotation.on_reloaded();
        assert_eq!(rotation.poll(NOW, &members), None);
        rotation.on_announcement(1, 1);
        assert_eq!(rotation.poll(NOW, &members), Some(RotationStep::Activate { without: vec![] }));
    }

    #[test]
    fn a_member_that_never_loads_the_key_is_named_at_the_timeout() {
        let (mut rotation, members) = (Rotation::default(), BTreeSet::from([1, 2]));
        rotation.begin(NOW);
        rotation.on_announcement(1, 1);
        let step = rotation.poll(NOW + PHASE_TIMEOUT, &members);
        assert_eq!(step, Some(RotationStep::Activate { without: vec![2] }));
        assert_eq!(rotation.poll(NOW + 2 * PHASE_TIMEOUT, &members), Some(RotationStep::Retire));
    }
}
