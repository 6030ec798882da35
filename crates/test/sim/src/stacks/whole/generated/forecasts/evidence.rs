//! What the commands would collect on a node of the simulated cluster.

use std::collections::BTreeMap;

use inspect::audit::{CorosyncFacts, Evidence, FencingResult, NodeFacts, SbdFacts};
use sansio::observe::Node;
use sched_model::UnpackOptions;

use crate::World;
use crate::stacks::whole::generated::case::Site;
use crate::stacks::whole::generated::check::Status;
use crate::stacks::whole::generated::config::Config;
use crate::stacks::whole::generated::stack::{SBD_TIMEOUT_MS, has_sbd};

/// Returns `None` if the node has no CIB.
pub(in super::super) fn collect(
    world: &World,
    console: Node,
    config: &Config,
    site: &Site,
    fencing: &[FencingResult],
) -> Option<Evidence> {
    let cib = Status::on(world, console)?.root().document().snapshot();
    let clock = world.clock(console);
    let facts = |node| NodeFacts {
        corosync: Some(corosync_conf(config)),
        sbd: has_sbd(config, site, node).then(|| SbdFacts {
            watchdog_ms: SBD_TIMEOUT_MS.try_into().expect("it is a few seconds"),
            ..SbdFacts::default()
        }),
        fencing: Some(fencing.to_vec()),
        ..NodeFacts::default()
    };
    Some(Evidence {
        cib: Some(cib),
        unpack_options: UnpackOptions {
            now: clock.wall.0 / 1_000_000_000,
            utc_offset_s: clock.utc_offset_s,
            patterns: Some(&system_libs::regex::PosixMatcher),
            ..UnpackOptions::default()
        },
        // The fencing levels of a case name their targets.
        matches: |_, _| None,
        nodes: config
            .cluster_nodes()
            .map(|it| (config.nodes[&it].name.clone(), facts(it)))
            .collect(),
        is_live: false,
        is_joining: false,
        unanswered: BTreeMap::new(),
        metadata: BTreeMap::new(),
    })
}

fn corosync_conf(config: &Config) -> CorosyncFacts {
    let mut settings = BTreeMap::new();
    for (index, node) in config.cluster_nodes().enumerate() {
        settings.insert(format!("nodelist.node.{index}.nodeid"), node.0.to_string());
        settings.insert(format!("nodelist.node.{index}.name"), config.nodes[&node].name.clone());
    }
    if config.cluster_nodes().count() == 2 {
        settings.insert("quorum.two_node".into(), "1".into());
    }
    CorosyncFacts { settings, ..CorosyncFacts::default() }
}
