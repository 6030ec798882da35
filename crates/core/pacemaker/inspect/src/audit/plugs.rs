//! Finds nodes that fence devices map to the same outlet, virtual machine or management controller.

use std::collections::{BTreeMap, BTreeSet};

use agents::fence::{DeviceDefinition, parse_host_map};
use pcmk_types::secret::CIB_SECRET;

use crate::audit::Report;
use crate::audit::report::list;

/// The agents for a controller that powers only its own machine, whatever the target is.
#[rustfmt::skip]
const SINGLE_MACHINE: [&str; 14] = [
    "fence_ipmilan", "fence_ipmilanplus", "fence_idrac", "fence_imm", "fence_redfish", "fence_amt",
    "fence_ilo", "fence_ilo2", "fence_ilo3", "fence_ilo4", "fence_ilo5", "fence_ilo3_ssh",
    "fence_ilo4_ssh", "fence_ilo5_ssh",
];
/// The starts of the names of the parameters that do not select the hardware.
const INCIDENTAL: [&str; 9] =
    ["pcmk_", "delay", "passw", "login", "username", "power_", "lanplus", "plug", "port"];

/// `uses` has each device with each node that it is configured to fence.
pub(crate) fn check<'a>(
    uses: impl Iterator<Item = (&'a DeviceDefinition, &'a str)>,
    report: &mut Report,
) {
    let mut by_plug: BTreeMap<_, [BTreeSet<&str>; 2]> = BTreeMap::new();
    for (device, target) in uses.filter(|(device, _)| device.agent.starts_with("fence_")) {
        let hardware: BTreeMap<&str, &str> = device
            .params
            .iter()
            .filter(|(name, _)| {
                !INCIDENTAL.iter().any(|it| name.starts_with(it)) && !name.starts_with("CRM_meta")
            })
            .map(|(name, value)| {
                (if name == "ipaddr" { "ip" } else { name.as_str() }, value.as_str())
            })
            .collect();
        let Some(plugs) = plugs(device, target, hardware.contains_key("ip")) else { continue };
        // Secrets cannot be compared, so such a device is compared only with itself.
        let has_secret = plugs == CIB_SECRET || hardware.values().any(|it| *it == CIB_SECRET);
        let scope = if has_secret { &device.id } else { &device.agent };
        for plug in plugs.split(',') {
            let [devices, targets] =
                by_plug.entry((scope, hardware.clone(), plug.to_owned())).or_default();
            devices.insert(pcmk_types::key::clone_strip(&device.id));
            targets.insert(target);
        }
    }
    for [devices, targets] in by_plug.into_values().map(|sets| sets.map(Vec::from_iter)) {
        if targets.len() > 1 {
            let message = format!(
                "The nodes {} have the same plug or address in {}, so fencing can hit the wrong \
                 node and still report success.",
                list(&targets),
                list(&devices)
            );
            let step = "Give each node its own plug in pcmk_host_map, or its own device.";
            report.error("shared-plug", devices[0], message, step);
        }
    }
}

/// The comma-separated plugs that the agent switches for `target`, or `None` if that is unknown.
fn plugs(device: &DeviceDefinition, target: &str, has_address: bool) -> Option<String> {
    let argument = device.param("pcmk_host_argument");
    let is_custom = argument.is_some_and(|it| !["plug", "port", "none"].contains(&it));
    if has_address && !is_custom && SINGLE_MACHINE.contains(&device.agent.as_str()) {
        return Some(String::new());
    }
    // The wrapper of the Linux-HA plugins passes `port` on as a network port.
    let has_plug = !is_custom && device.agent != "fence_legacy";
    let fixed = device.param("plug").or(device.param("port"));
    if let Some(plug) = fixed.filter(|it| has_plug && !it.is_empty() && *it != "dynamic") {
        return Some(plug.to_owned());
    }
    let mut map = parse_host_map(device.param("pcmk_host_map").unwrap_or_default());
    let plug = map.remove(&target.to_ascii_lowercase()).unwrap_or_else(|| target.to_owned());
    (argument != Some("none")).then_some(plug)
}
