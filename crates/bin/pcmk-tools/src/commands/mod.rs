//! The tools.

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

/// A tool: what it was called as, and its arguments.
type Command = fn(&str, &[String]) -> ExitCode;

const COMMANDS: &[(&str, Command)] = &[
    ("attrd_updater", attrd_updater::run),
    ("cibadmin", cibadmin::run),
    ("cibsecret", cibsecret::run),
    ("crm_attribute", crm_attribute::run),
    ("crm_diff", crm_diff::run),
    ("crm_error", crm_error::run),
    ("crm_node", crm_node::run),
    ("crm_mon", crm_mon::run),
    ("crm_resource", crm_resource::run),
    ("crm_failcount", wrappers::crm_failcount),
    ("crm_master", wrappers::crm_master),
    ("crm_rule", crm_rule::run),
    ("crm_shadow", crm_shadow::run),
    ("crm_simulate", crm_simulate::run),
    ("crm_standby", wrappers::crm_standby),
    ("crm_ticket", crm_ticket::run),
    ("crm_verify", crm_verify::run),
    ("crmadmin", crmadmin::run),
    ("iso8601", iso8601::run),
    ("stonith_admin", stonith_admin::run),
];

/// The tool of a name.
pub(crate) fn find(name: &str) -> Option<Command> {
    COMMANDS.iter().find(|(known, _)| *known == name).map(|(_, command)| *command)
}

/// All names, for a message.
pub(crate) fn names() -> String {
    COMMANDS.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(", ")
}
