//! One module for each tool, and the table that maps a program name to its tool.

use pcmk_types::codes::ExitCode;

mod attrd_updater;
mod cibadmin;
mod cibsecret;
mod crm_attribute;
mod crm_diff;
mod crm_error;
mod crm_mon;
mod crm_node;
mod crm_resource;
mod crm_rule;
mod crm_shadow;
mod crm_simulate;
mod crm_ticket;
mod crm_verify;
mod crmadmin;
mod iso8601;
mod stonith_admin;
mod wrappers;

/// A tool's entry point. It receives `argv[0]` and the other arguments.
type EntryPoint = fn(&str, &[String]) -> ExitCode;

const TOOLS: &[(&str, EntryPoint)] = &[
    ("attrd_updater", attrd_updater::run),
    ("cibadmin", cibadmin::run),
    ("cibsecret", cibsecret::run),
    ("crm_attribute", crm_attribute::run),
    ("crm_diff", crm_diff::run),
    ("crm_error", crm_error::run),
    ("crm_node", crm_node::run),
    ("crm_mon", crm_mon::run),
    ("crm_resource", crm_resource::run),
    ("crm_failcount", wrappers::crm_failcount::run),
    ("crm_master", wrappers::crm_master::run),
    ("crm_rule", crm_rule::run),
    ("crm_shadow", crm_shadow::run),
    ("crm_simulate", crm_simulate::run),
    ("crm_standby", wrappers::crm_standby::run),
    ("crm_ticket", crm_ticket::run),
    ("crm_verify", crm_verify::run),
    ("crmadmin", crmadmin::run),
    ("iso8601", iso8601::run),
    ("stonith_admin", stonith_admin::run),
];

pub(crate) fn find(name: &str) -> Option<EntryPoint> {
    TOOLS.iter().find(|(known, _)| *known == name).map(|(_, entry_point)| *entry_point)
}

/// The names of all tools, separated by commas.
pub(crate) fn names() -> String {
    TOOLS.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(", ")
}
