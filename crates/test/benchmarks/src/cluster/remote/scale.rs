//! Three cluster nodes carry many remote nodes.

use lab::mix::DAEMONS;

use super::cluster::{BenchCluster, Setup, Startup};
use super::report::{Metric, Results};
use crate::cluster::lifecycle::cost;

const MONITOR_S: u32 = 30;

pub(super) fn measure(setup: &Setup<'_>, results: &mut Results) -> Result<(), String> {
    let sizes = setup.options.sizes;
    let cluster = BenchCluster::with_remotes(setup, sizes.scale_nodes)?;
    cluster.start_daemons()?;
    match cluster.add_remotes(MONITOR_S)? {
        Startup::Reached(seconds) => {
            results.add(Metric::StartAllS, seconds);
            let (cpu_percent, pss_mib) = cost(cluster.lab(), sizes.idle)?;
            results.add(Metric::NodeIdleCpuPercent, cpu_percent);
            results.add(Metric::NodePssMib, pss_mib);
            report_highest_pss(&cluster, results)?;
        }
        Startup::NotReached(progress) => {
            results.add_missing(Metric::StartAllS, progress);
            for metric in
                [Metric::NodePssMib, Metric::NodeIdleCpuPercent, Metric::HighestNodePssMib]
            {
                results.add_missing(metric, "not reached".into());
            }
        }
    }
    results.note(format!("scale: {} nodes fenced, {}", cluster.fenced()?.len(), cluster.health()?));
    Ok(())
}

/// Reports the cluster node whose daemons use the most memory, and the share of each daemon.
fn report_highest_pss(cluster: &BenchCluster, results: &mut Results) -> Result<(), String> {
    let (mut highest_mib, mut split) = (0.0_f64, String::new());
    for &node in cluster.members() {
        let (mut total_mib, mut parts) = (0.0_f64, Vec::new());
        for daemon in DAEMONS {
            let mib = daemon_pss_mib(cluster, node, daemon.name)?;
            total_mib += mib;
            parts.push(format!("{} {mib:.1}", daemon.name));
        }
        if total_mib > highest_mib {
            (highest_mib, split) = (total_mib, format!("n{node} ({})", parts.join(", ")));
        }
    }
    results.add(Metric::HighestNodePssMib, highest_mib);
    results.note(format!("scale: the highest PSS is {highest_mib:.1} MiB, on {split}"));
    Ok(())
}

fn daemon_pss_mib(cluster: &BenchCluster, node: u32, name: &str) -> Result<f64, String> {
    let script =
        format!("for p in $(pidof {name}); do cat /proc/$p/smaps_rollup; done | grep ^Pss:");
    let text = cluster.shell(node, &script)?;
    Ok(text.split_whitespace().filter_map(|word| word.parse::<f64>().ok()).sum::<f64>() / 1024.0)
}
