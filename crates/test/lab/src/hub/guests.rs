//! Power control for nodes that are virtual machines. libvirt is the authority on their state,
//! because `fence_virsh`, a watchdog or the user can switch a guest without the hub.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicI32, Ordering};
use std::thread;
use std::time::Duration;

use sansio::observe::PowerCause;

use super::Hub;
use super::lifecycle::{Incarnation, NodeSlot};
use crate::layout::RunDir;
use crate::procs::{self, Pid};
use crate::spec::Spec;
use crate::vm::libvirt::hypervisor::Hypervisor;
use crate::vm::libvirt::{self, disk, domain};

/// Several emulated guests that share a core need minutes.
const BOOT_TIMEOUT: Duration = Duration::from_secs(600);

/// Builds the disks, starts the hypervisor and defines the guests.
pub(super) fn create(dir: &RunDir, spec: &mut Spec) -> Result<Hypervisor, String> {
    if let Some(packages) = &spec.packages {
        spec.dist = Some(disk::offer_packages(dir, packages)?);
    }
    let spec = &*spec;
    // One at a time: a chroot's mount namespace would keep the other nodes' roots mounted.
    (1..=spec.nodes).try_for_each(|node| disk::create(dir, spec, node))?;
    let address = libvirt::management_address(libvirt::HYPERVISOR);
    super::net::add_bridge(libvirt::MANAGEMENT_BRIDGE, &address, 24)?;
    let hypervisor = Hypervisor::start(dir, spec.base(), spec.nodes)?;
    for node in 1..=spec.nodes {
        let file = dir.node(node).join("domain.xml");
        let written = fs::write(&file, domain::xml(dir, node, domain::has_kvm(), spec.selinux));
        written.map_err(|e| format!("{}: {e}", file.display()))?;
        hypervisor.virsh(&["define", &file.to_string_lossy()])?;
    }
    Ok(hypervisor)
}

impl Hub {
    /// Journals the power changes that the hub did not cause.
    pub(super) fn follow_libvirt(self: &Arc<Self>, hypervisor: Hypervisor) -> Result<(), String> {
        let mut command = hypervisor.command(&["virsh", "event", "--all", "--loop"]);
        let child = command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn();
        let events = child.map_err(|e| format!("virsh event: {e}"))?.stdout.ok_or("no pipe")?;
        let hub = Arc::clone(self);
        thread::spawn(move || {
            let lines = BufReader::new(events).lines().map_while(Result::ok);
            for (node, is_reset) in lines.filter_map(|line| power_event(&line)) {
                let updated = hub.slot(node).and_then(|mut slot| {
                    hub.update_power(hypervisor, node, &mut slot, is_reset, PowerCause::Fault)
                });
                if let Err(why) = updated {
                    eprintln!("lab: {why}");
                }
            }
        });
        Ok(())
    }

    /// Starts a guest. Only an operator waits for it to boot: a power switch answers at once.
    pub(super) fn boot_machine(
        &self,
        hypervisor: Hypervisor,
        node: u32,
        cause: PowerCause,
    ) -> Result<(), String> {
        self.switch_machine(hypervisor, node, true, cause)?;
        let is_ready = || {
            thread::sleep(Duration::from_secs(1));
            let state = self.run_in(node, &["sh", "-c", "systemctl is-system-running --wait || :"]);
            state.is_ok_and(|state| ["running", "degraded"].contains(&state.trim()))
        };
        if cause == PowerCause::Operator && !procs::wait_until(BOOT_TIMEOUT, is_ready) {
            return Err(format!("n{node} does not boot{}", self.console_tail(node)));
        }
        Ok(())
    }

    /// Returns whether the power changed.
    pub(super) fn switch_machine(
        &self,
        hypervisor: Hypervisor,
        node: u32,
        is_on: bool,
        cause: PowerCause,
    ) -> Result<bool, String> {
        let mut slot = self.slot(node)?;
        // libvirt's event for an earlier change may still be queued.
        self.update_power(hypervisor, node, &mut slot, false, PowerCause::Fault)?;
        if slot.incarnation.is_some() == is_on {
            return Ok(false);
        }
        hypervisor.virsh(&[if is_on { "start" } else { "destroy" }, &format!("n{node}")])?;
        self.update_power(hypervisor, node, &mut slot, false, cause).map(|()| true)
    }

    /// Makes the slot and the journal agree with libvirt. A reset keeps the domain's ID.
    fn update_power(
        &self,
        hypervisor: Hypervisor,
        node: u32,
        slot: &mut NodeSlot,
        is_reset: bool,
        cause: PowerCause,
    ) -> Result<(), String> {
        static BOOTS: AtomicI32 = AtomicI32::new(1);
        let id: Option<Pid> =
            hypervisor.virsh(&["domid", &format!("n{node}")])?.trim().parse().ok();
        if slot
            .incarnation
            .take_if(|incarnation| is_reset || Some(incarnation.monitor) != id)
            .is_some()
        {
            self.net().release_port(node);
            self.journal_power(node, false, cause);
        }
        if let (Some(id), None) = (id, &slot.incarnation) {
            let boot = BOOTS.fetch_add(1, Ordering::Relaxed);
            slot.falsely_reported_off = false;
            slot.incarnation = Some(Incarnation::new(id, boot, self.autostart(node).exists()));
            self.journal_power(node, true, cause);
            self.net().connect(node)?;
        }
        Ok(())
    }
}

/// The node of a line of `virsh event` that may change its power, and whether it is a reset.
fn power_event(line: &str) -> Option<(u32, bool)> {
    let mut quoted = line.split('\'').skip(1).step_by(2);
    let (kind, node) = (quoted.next()?, quoted.next()?.strip_prefix('n')?.parse().ok()?);
    ["lifecycle", "reboot"].contains(&kind).then_some((node, kind == "reboot"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_lifecycle_and_reboot_events_concern_the_power() {
        let stopped = "event 'lifecycle' for domain 'n12': Stopped Destroyed";
        assert_eq!(power_event(stopped), Some((12, false)));
        assert_eq!(power_event("event 'reboot' for domain 'n1'"), Some((1, true)));
        assert_eq!(power_event("event 'rtc-change' for domain 'n1': 0"), None);
        assert_eq!(power_event("events received: 3"), None);
    }
}
