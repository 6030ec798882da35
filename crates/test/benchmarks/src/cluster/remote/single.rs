//! The parts with one remote node: the time to connect, and the memory of pacemaker-remoted.

use lab::mix::REMOTED;

use super::cluster::{BenchCluster, LOG, Setup, Startup, host_of};
use super::report::{Metric, Results};
use crate::cluster::NODES;

const REMOTE: u32 = NODES + 1;
const MONITOR_S: u32 = 30;

/// Replaces the libraries of pacemaker-remoted with copies in the node's own overlay. PSS divides
/// a page among all processes that map it, and the other nodes of the lab would otherwise carry
/// most of that cost. The C library stays shared, as it is on any machine. Systole loads GnuTLS at
/// run time, so ldd is asked about it separately.
const COPY_LIBRARIES: &str = "set -e; \
    tls=$(ldconfig -p | awk '$1 == \"libgnutls.so.30\" { print $NF; exit }'); \
    needed=$(ldd /usr/sbin/pacemaker-remoted $tls | awk '/=>/ && $1 != \"libc.so.6\" { print $3 }'); \
    for file in $(realpath $tls $needed | sort -u); do cp $file $file.new; mv $file.new $file; done";

/// Restarts the connection several times, and takes each start's duration from its host's log.
/// The CIB cannot provide it, because upstream records an `exec-time` of 0 for connections.
pub(super) fn connect(setup: &Setup<'_>, results: &mut Results) -> Result<(), String> {
    let cluster = BenchCluster::with_remotes(setup, 1)?;
    start(&cluster)?;
    let log = || cluster.shell(host_of(REMOTE), &format!("grep -F ' for n{REMOTE} on ' {LOG}"));
    let count = |text: &str| log().map_or(0, |log| log.matches(text).count());
    for _ in 1..setup.options.sizes.connects {
        for (role, result) in [("Stopped", "Result of stop"), ("Started", "Result of start")] {
            let before = count(result);
            let set_role = format!("--meta --set-parameter target-role --parameter-value {role}");
            cluster.shell(1, &format!("crm_resource --resource n{REMOTE} {set_role}"))?;
            cluster.wait_for(result, || count(result) > before && cluster.is_idle())?;
        }
    }
    for duration_ms in start_durations_ms(&log()?)? {
        results.add(Metric::ConnectMs, duration_ms);
    }
    Ok(())
}

/// Measures all processes of a connected pacemaker-remoted that runs one resource.
pub(super) fn memory(setup: &Setup<'_>, results: &mut Results) -> Result<(), String> {
    let cluster = BenchCluster::with_remotes(setup, 1)?;
    cluster.shell(REMOTE, COPY_LIBRARIES)?;
    start(&cluster)?;
    let script = format!("for p in $(pidof {}); do cat /proc/$p/smaps_rollup; done", REMOTED.name);
    let rollups = cluster.shell(REMOTE, &script)?;
    for (metric, field) in [
        (Metric::RemotedPssMib, "Pss:"),
        (Metric::RemotedRssMib, "Rss:"),
        (Metric::RemotedAnonymousMib, "Pss_Anon:"),
    ] {
        let values = rollups.lines().filter_map(|line| line.strip_prefix(field));
        let sizes_kib = values.filter_map(|value| value.split_whitespace().next()?.parse().ok());
        let total_kib = sizes_kib.reduce(|a: f64, b| a + b);
        let total_kib = total_kib.ok_or_else(|| format!("{} has no {field} line", REMOTED.name))?;
        results.add(metric, total_kib / 1024.0);
    }
    Ok(())
}

fn start(cluster: &BenchCluster) -> Result<(), String> {
    cluster.start_daemons()?;
    match cluster.add_remotes(MONITOR_S)? {
        Startup::Reached(_) => Ok(()),
        Startup::NotReached(progress) => Err(progress),
    }
}

/// The time from each request for a start to its result. Both stacks log the same two messages.
fn start_durations_ms(log: &str) -> Result<Vec<f64>, String> {
    const DAY_MS: f64 = 86_400_000.0;
    let mut durations = Vec::new();
    let mut requested = None;
    for line in log.lines() {
        if line.contains("Requesting local execution of start operation") {
            requested = time_of_day_ms(line);
        } else if line.contains("Result of start operation") {
            if !line.contains(": ok") {
                return Err(format!("a start failed: {line}"));
            }
            let times = requested.take().zip(time_of_day_ms(line));
            let (from, to) = times.ok_or_else(|| format!("no request was logged for: {line}"))?;
            durations.push((to - from).rem_euclid(DAY_MS));
        }
    }
    Ok(durations)
}

/// The time of a line that begins like `Dec 22 19:19:03.895`.
fn time_of_day_ms(line: &str) -> Option<f64> {
    let mut fields = line.split_whitespace().nth(2)?.split(':');
    let seconds = fields.try_fold(0.0, |sum, field| Some(sum * 60.0 + field.parse::<f64>().ok()?));
    seconds.map(|seconds| (seconds * 1000.0).round())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_start_lasts_from_its_request_to_its_result() {
        let log = "Dec  2 23:59:59.900 n1 Requesting local execution of start operation for n4\n\
                   Dec  3 00:00:00.412 n1 Result of start operation for n4 on n1: ok\n";
        assert_eq!(start_durations_ms(log), Ok(vec![512.0]));
        assert!(start_durations_ms(&log.replace(": ok", ": error")).is_err());
        assert!(start_durations_ms(&log.replace("Requesting", "")).is_err());
    }
}
