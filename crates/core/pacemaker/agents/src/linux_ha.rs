//! Linux-HA fencing plugins, which come with cluster-glue.
//!
//! A plugin is not a program in `/usr/sbin`. A device that uses one is registered with the agent
//! [`WRAPPER`] and the plugin's name in the parameter [`PARAMETER`].
//!
//! Source: `create_device_registration_xml()` of Pacemaker 2.1.9, and `stonith -L`.

/// The fence agent that runs plugins.
pub const WRAPPER: &str = "fence_legacy";
/// The wrapper's parameter that names the plugin.
pub const PARAMETER: &str = "plugin";
/// The namespace of such a device in messages to the fencer.
pub const NAMESPACE: &str = "heartbeat";

/// The plugins that cluster-glue builds as libraries. All others are named `GROUP/NAME`.
const COMPILED: [&str; 19] = [
    "apcmaster",
    "apcmastersnmp",
    "apcsmart",
    "baytech",
    "bladehpi",
    "cyclades",
    "drac3",
    "ibmhmc",
    "ipmilan",
    "meatware",
    "null",
    "nw_rpc100s",
    "rcd_serial",
    "rps10",
    "ssh",
    "suicide",
    "vacm",
    "wti_mpc",
    "wti_nps",
];

/// Whether the type of a `stonith` resource names a plugin, installed or not. The name alone
/// decides, so a program in `/usr/sbin` that happens to have the same name is never run.
pub fn is_plugin(agent: &str) -> bool {
    agent.contains('/') || COMPILED.contains(&agent)
}
