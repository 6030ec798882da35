//! Nodes of earlier releases in a cluster with current ones.
//!
//! The lab's audit compares the build ID of every daemon with the tree of its node, so a node
//! that ran the wrong release would fail the scenario.

use std::path::PathBuf;
use std::process::Command;

use lab::Mix;

use crate::support::{assert_passed, options, scenario, tree};

/// Defines the tests of one release, given the variable that names its tree, and a transport.
macro_rules! release {
    ($module:ident, $variable:literal, $transport:literal) => {
        mod $module {
            crate::support::matrix! {
                run with_released_nodes;
                mixes { on_one_node: [1], on_two_nodes: [1, 2], }
                files {
                    node_killed: "03-node-killed.scn",
                    minority_cut: "04-minority-cut.scn",
                    writers: "cib/01-writers.scn",
                    fencing_by_hand: "fence/02-by-hand.scn",
                }
            }

            /// Each release opens the files that the other one left on the node.
            #[test]
            fn a_released_cluster_is_upgraded_and_rolled_back() {
                with_released_nodes("upgrade/02-standby.scn", &[1, 2, 3]);
            }

            fn with_released_nodes(file: &str, nodes: &[u32]) {
                super::run_mixed($variable, $transport, file, nodes);
            }
        }
    };
}

// This release has no knet.
release!(release_d29b48d, "SYSTOLE_DIST_D29B48D", "udpu");
release!(release_549456fe, "SYSTOLE_DIST_549456FE", "knet");

fn run_mixed(variable: &str, transport: &str, file: &str, nodes: &[u32]) {
    let remedy = format!("{variable} is not set: run `cargo xtask test --long released`");
    let released = PathBuf::from(std::env::var_os(variable).expect(&remedy));
    // Builds are reproducible, so any one daemon may be unchanged since the release.
    let diff = Command::new("diff").arg("-rq").args([&released, &tree()]).output().unwrap();
    assert_eq!(diff.status.code(), Some(1), "the trees must hold different builds: {diff:?}");
    let mut options = options();
    options.mix = Mix::parse("ours").unwrap();
    options.upgrade = Some(options.mix.clone());
    options.transport = Some(transport.into());
    options.dist = Some(tree());
    options.initial_trees = nodes.iter().map(|node| (*node, released.clone())).collect();
    assert_passed(&lab::run_file(&scenario(file), &options).unwrap());
}
