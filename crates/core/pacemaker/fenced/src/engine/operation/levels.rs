//! Steps an operation through the levels and devices of its target's topology (FENCE-3).

use std::sync::Arc;

use pcmk_proto::fencer::options;
use sansio::edge::Level;
use sansio::{Now, mutant};

use super::Phase;
use crate::engine::Engine;

impl Engine {
    /// Selects the first topology level if the target has a topology. Returns false if it has one,
    /// but no level can be selected.
    pub(super) fn select_first_level(&mut self, id: &Arc<str>) -> bool {
        let target = self.operations.get(id).and_then(|operation| operation.target.as_deref());
        target.and_then(|target| self.levels_for(target)).is_none() || self.next_level(id)
    }

    /// Selects the target's next topology level. Returns false if none is left.
    pub(super) fn next_level(&mut self, id: &Arc<str>) -> bool {
        self.undo_remap(id);
        let Some(operation) = self.operations.get(id) else { return false };
        let Some(target) = operation.target.clone() else { return false };
        let levels = self.levels_for(&target);
        let current = operation.progress.level;
        let next = levels.and_then(|levels| levels.range(current + 1..).next());
        let next = next.map(|(level, devices)| (*level, devices.clone()));
        let Some(operation) = self.operations.get_mut(id) else { return false };
        operation.requester.options |= options::TOPOLOGY;
        let Some((level, devices)) = next else {
            let (target, client) =
                (operation.target_name().to_owned(), operation.requester.label().to_owned());
            let text = format!("All fencing options targeting {target} for client {client} failed");
            self.log(Level::Info, text);
            return false;
        };
        if operation.progress.last_delegate.is_some() && operation.delay_s > 0 {
            // The requested delay applies once, to the first level that is executed.
            operation.delay_s = 0;
        }
        let has_several_devices = devices.len() > 1;
        let progress = &mut operation.progress;
        (progress.level, progress.devices, progress.device_index) = (level, devices, 0);
        // [FENCE-3] Rebooting one power feed after the other would never cut the target's power.
        if has_several_devices && operation.action == "reboot" {
            operation.progress.phase = Phase::Off;
            let text = format!("Remapping multiple-device reboot targeting {target} to 'off'");
            self.log(Level::Info, text);
        }
        true
    }

    /// [FENCE-3] Continues with the next device of the current topology level, or completes the
    /// operation after the last one.
    ///
    /// A level succeeds only when all its devices have, because each of them may control a separate
    /// power feed. For the same reason, a remapped reboot switches all devices off before it
    /// switches the first one on.
    pub(super) fn advance_in_level(&mut self, now: Now, id: &Arc<str>) {
        let Some(operation) = self.operations.get_mut(id) else { return };
        debug_assert!(operation.has_topology(), "only a topology has levels");
        if operation.delay_s > 0 {
            // The requested delay applies only to the first device.
            operation.delay_s = 0;
        }
        if self.repeat_if_unfenced(now, id) {
            return;
        }
        let Some(operation) = self.operations.get_mut(id) else { return };
        let is_unfencing = operation.is_unfencing();
        let progress = &mut operation.progress;
        let done = progress.current_device().map(str::to_owned);
        progress.device_index += 1;
        if is_unfencing {
            progress.required_devices.retain(|device| Some(device) != done.as_ref());
            if progress.current_device().is_none() {
                // [FENCE-2] Required devices that the level does not contain follow its last
                // device.
                let required = std::mem::take(&mut progress.required_devices);
                progress.devices.extend(required);
            }
        }
        let is_mutated = mutant::active("FENCE-3/remove")
            || (mutant::active("FENCE-3/weaken") && progress.phase == Phase::Off);
        let all_are_off = progress.current_device().is_none() && progress.phase == Phase::Off;
        if all_are_off {
            // Skip the devices with automatic unfencing, which runs when the node rejoins.
            let automatic = std::mem::take(&mut progress.required_devices);
            progress.devices.retain(|device| !automatic.contains(device));
            (progress.phase, progress.device_index) = (Phase::On, 0);
        }
        let has_next = progress.current_device().is_some() && !is_mutated;
        if all_are_off {
            let (target, client) = (operation.target_name(), operation.requester.label());
            let text = format!(
                "Remapped 'off' targeting {target} complete, remapping to 'on' for {client}"
            );
            self.log(Level::Info, text);
        }
        if has_next {
            self.request_next_action(now, id, None);
        } else {
            self.succeed(now, id);
        }
    }

    /// Turns an operation that was remapped to `off` and `on` back into a reboot.
    pub(super) fn undo_remap(&mut self, id: &Arc<str>) {
        let Some(operation) = self.operations.get_mut(id) else { return };
        if std::mem::take(&mut operation.progress.phase) != Phase::Requested {
            let (target, client) = (operation.target_name(), operation.requester.label());
            let text = format!("Undoing remap of reboot targeting {target} for {client}");
            self.log(Level::Info, text);
        }
    }
}
