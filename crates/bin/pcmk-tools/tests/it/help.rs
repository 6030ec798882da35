//! The options that the tools with GLib's command line syntax share.

use crate::{OURS, run};

const TOOLS: [&str; 14] = [
    "attrd_updater",
    "crm_attribute",
    "crm_diff",
    "crm_error",
    "crm_mon",
    "crm_node",
    "crm_resource",
    "crm_rule",
    "crm_simulate",
    "crm_ticket",
    "crm_verify",
    "crmadmin",
    "iso8601",
    "stonith_admin",
];

#[test]
fn a_question_mark_prints_the_help() {
    for tool in TOOLS {
        let (short, long) = (run(OURS, tool, &["-?"]), run(OURS, tool, &["--help"]));
        assert!(short.status.success(), "{tool}: {short:?}");
        assert_eq!(short.stdout, long.stdout, "{tool}");
    }
}
