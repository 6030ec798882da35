//! Injects deliberate safety violations ("plants") into a lab cluster, such as starting a resource
//! twice. They show that each scenario checker detects its violation on real nodes.

use std::fs;

use scenario::Plant;

use crate::cluster::LabCluster;
use crate::{NODE_SHARE, agents};

/// A subdirectory of the directory that the lab shares with its nodes. It has a file for each node
/// whose probe must report something false. This probe is the lab's process that records the state
/// of a node's cluster services, not Pacemaker's probe operation.
pub(crate) const MISREPORT_DIR: &str = "misreport";

/// Plants a violation on one node.
pub(crate) fn plant(cluster: &LabCluster, plant: Plant, node: u32) -> Result<(), String> {
    match plant {
        Plant::DoubleStart | Plant::UnfencedStart => start_by_hand(cluster, node),
        Plant::KeepRunning => ignore_stops(cluster, node),
        Plant::FalseQuorum => {
            // With one expected vote, a partitioned minority becomes quorate on its own.
            cluster.lab.run_in(node, &["corosync-quorumtool", "-e", "1"]).map(drop)
        }
        Plant::FalseView | Plant::Reorder | Plant::FalseState | Plant::FalseAck => {
            misreport(cluster, plant, node)
        }
        Plant::FalseFence => cluster.lab.request(&["power", "lie", &node.to_string()]).map(drop),
    }
}

/// Starts the scenario's first resource by calling its agent directly, bypassing the cluster.
fn start_by_hand(cluster: &LabCluster, node: u32) -> Result<(), String> {
    let resource = cluster.resources.first().ok_or("the scenario has no resource to start")?;
    let mut words = vec!["env".to_string(), "OCF_ROOT=/usr/lib/ocf".into()];
    words.push(format!("OCF_RESOURCE_INSTANCE={}", resource.id));
    for (name, value) in &resource.params {
        words
            .push(format!("OCF_RESKEY_{name}={}", value.replace("{net}", &crate::NET.to_string())));
    }
    words.push(agents::path(&resource.agent)?.display().to_string());
    words.push("start".into());
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    cluster.lab.run_in(node, &words).map(drop)
}

/// Makes the agent wrappers report success for a stop without executing it.
fn ignore_stops(cluster: &LabCluster, node: u32) -> Result<(), String> {
    write_control_file(cluster, agents::IGNORE_STOPS_DIR, node, "")
}

/// Makes the node's probe process falsify one report. It checks for the file before each report.
fn misreport(cluster: &LabCluster, plant: Plant, node: u32) -> Result<(), String> {
    write_control_file(cluster, MISREPORT_DIR, node, &plant.to_string())
}

fn write_control_file(
    cluster: &LabCluster,
    dir: &str,
    node: u32,
    text: &str,
) -> Result<(), String> {
    let directory = cluster.lab.dir().share().join(dir);
    let written = fs::create_dir_all(&directory)
        .and_then(|()| fs::write(directory.join(format!("n{node}")), text));
    written.map_err(|e| format!("{NODE_SHARE}/{dir}: {e}"))
}
