//! `crm_failcount`, `crm_master` and `crm_standby`, which are shell scripts in Pacemaker.
//!
//! They keep the scripts' options, defaults and exit statuses. `crm_master` and `crm_standby` call
//! `crm_attribute` in this process. Like the scripts, `crm_failcount` runs `crm_resource` to clear
//! failures, and the local node's name comes from running `crm_node`.

pub(super) mod crm_failcount;
pub(super) mod crm_master;
pub(super) mod crm_standby;
mod script;
