//! Three cluster nodes carry many remote nodes.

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
        }
        Startup::NotReached(progress) => {
            results.add_missing(Metric::StartAllS, progress);
            for metric in [Metric::NodePssMib, Metric::NodeIdleCpuPercent] {
                results.add_missing(metric, "not reached".into());
            }
        }
    }
    results.note(format!("scale: {} nodes fenced, {}", cluster.fenced()?.len(), cluster.health()?));
    Ok(())
}
