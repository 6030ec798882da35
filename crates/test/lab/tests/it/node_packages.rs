//! Runs the scripts of `tests/packages` that make their own node in private namespaces.

use std::path::PathBuf;

use crate::guides::cluster::run_on_host;
use crate::support::tree;

fn rpms() -> PathBuf {
    std::env::var_os("SYSTOLE_RPMS").expect("SYSTOLE_RPMS is set").into()
}

#[test]
#[ignore = "long: builds the programs again with the directories of RHEL"]
fn dnf_switches_to_the_rpms_and_back() {
    run_on_host("dnf.sh", &rpms(), &[]);
}

#[test]
#[ignore = "long: builds the programs again with the directories of RHEL"]
fn the_rpms_have_the_build_defaults_of_rhel() {
    run_on_host("rhel-defaults.sh", &rpms(), &[]);
}

/// `SYSTOLE_CRMSH` can name a checkout of crmsh to test as well.
#[test]
#[ignore = "long: runs sos"]
fn sos_collects_the_cluster_and_crmsh_reads_the_report() {
    let checkout = std::env::var("SYSTOLE_CRMSH").unwrap_or_default();
    run_on_host("support-tools.sh", &tree(), &[&checkout]);
}
