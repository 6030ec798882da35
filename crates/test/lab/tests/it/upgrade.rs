//! Rolling upgrades from Debian's programs to Systole's while services run, and the rollbacks.

use lab::mix::DAEMONS;
use lab::{Mix, Outcome};

use crate::support::{assert_passed, matrix, on_mix, options, scenario, tree};

/// Runs a scenario of `tests/scenarios/upgrade` that upgrades from one mix to another.
fn run_upgrade(file: &str, from: &str, to: &str) -> Outcome {
    let mut options = options();
    options.mix = Mix::parse(from).unwrap();
    options.upgrade = Some(Mix::parse(to).unwrap());
    options.dist = Some(tree());
    let outcome = lab::run_file(&scenario(&format!("upgrade/{file}")), &options).unwrap();
    assert_passed(&outcome);
    outcome
}

#[test]
fn a_node_of_debians_cluster_is_upgraded_below_its_resources() {
    let outcome = run_upgrade("01-one-node.scn", "reference", "ours");
    assert_eq!(
        outcome.audit_table.matches(" ours ").count(),
        DAEMONS.len(),
        "{}",
        outcome.audit_table
    );
}

/// The older node is the one that runs Debian's programs.
#[test]
fn the_feature_set_is_raised_and_an_older_node_is_refused() {
    run_upgrade("04-feature-set.scn", "n1=ours,n2=ours", "ours");
}

// Each scenario upgrades every node and then rolls every node back.
matrix! {
    run upgrade_and_roll_back;
    mixes { from_upstream: ("reference", "ours"), from_systole: ("ours", "reference"), }
    files { by_standby: "02-standby.scn", in_maintenance_mode: "03-maintenance.scn", }
}

// Without an exchange of programs, the same scenarios restart upstream's nodes.
matrix! {
    run on_mix;
    mixes { upstream_restart: "reference", }
    files {
        by_standby: "upgrade/02-standby.scn",
        in_maintenance_mode: "upgrade/03-maintenance.scn",
    }
}

fn upgrade_and_roll_back(file: &str, (from, to): &(&str, &str)) {
    let outcome = run_upgrade(file, from, to);
    let first = outcome.audit_table.matches(&format!(" {from} ")).count();
    assert_eq!(first, 3 * DAEMONS.len(), "{}", outcome.audit_table);
}
