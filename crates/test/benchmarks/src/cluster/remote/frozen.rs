//! How long the DC's controller takes to answer while half of the remote nodes are frozen.

use std::io::{BufRead, BufReader, Write};
use std::process::{ExitCode, Stdio};
use std::time::{Duration, Instant};

use ha_xml::Document;
use lab::format_nodes;
use pcmk_client::ipc::{Client, Error};

use super::cluster::{BenchCluster, Setup, Startup, host_of};
use super::report::{Metric, Results};
use crate::Outcome;
use crate::cluster::install_client;

/// The subcommand of the client that runs inside a node.
pub(crate) const PING_CLIENT: &str = "__ping";

/// With this interval and timeout, each connection's monitor fails within 20 s.
const MONITOR_S: u32 = 10;
const PING_INTERVAL: Duration = Duration::from_millis(50);
const HELLO_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) fn measure(setup: &Setup<'_>, results: &mut Results) -> Result<(), String> {
    let sizes = setup.options.sizes;
    let cluster = BenchCluster::with_remotes(setup, sizes.frozen_part_nodes)?;
    let client = install_client(cluster.lab()).map_err(|e| format!("the ping client: {e}"))?;
    cluster.start_daemons()?;
    if let Startup::NotReached(progress) = cluster.add_remotes(MONITOR_S)? {
        for metric in [Metric::PingMedianMs, Metric::PingMaximumMs] {
            results.add_missing(metric, progress.clone());
        }
        return Ok(());
    }
    let frozen: Vec<u32> = cluster.remotes().iter().copied().step_by(2).collect();
    let names: Vec<String> = frozen.iter().map(|node| format!("n{node}")).collect();
    let start_request = format!("local execution of start operation for ({}) ", names.join("|"));
    let starts_before = cluster.count_log_lines(&start_request)?;
    let dc = cluster.dc()?;

    let pings = freeze_and_ping(&cluster, &client, dc, &frozen, sizes.frozen_window)?;
    let mut waits = waits(&pings);
    waits.sort_by_key(|wait| wait.duration);
    let (median, longest) =
        waits.get(waits.len() / 2).zip(waits.last()).ok_or("no ping was sent")?;
    for (metric, wait) in [(Metric::PingMedianMs, median), (Metric::PingMaximumMs, longest)] {
        let seconds = wait.duration.as_secs_f64();
        if wait.is_answered {
            results.add(metric, seconds * 1000.0);
        } else {
            results.add_missing(metric, format!("no answer within {seconds:.1} s"));
        }
    }

    let fenced = cluster.fenced()?;
    let frozen_fenced = frozen.iter().filter(|node| fenced.contains(node)).count();
    results.note(format!(
        "frozen: the DC hosted {} frozen nodes; {frozen_fenced} frozen and {} other nodes fenced, \
         {} reconnects begun, {}",
        frozen.iter().filter(|node| host_of(**node) == dc).count(),
        fenced.len() - frozen_fenced,
        cluster.count_log_lines(&start_request)?.saturating_sub(starts_before),
        cluster.health()?
    ));
    Ok(())
}

fn freeze_and_ping(
    cluster: &BenchCluster,
    program: &str,
    dc: u32,
    frozen: &[u32],
    window: Duration,
) -> Result<Vec<Ping>, String> {
    let failed = |e: std::io::Error| format!("the ping client: {e}");
    let (lab, frozen) = (cluster.lab(), format_nodes(frozen));
    let words = [program, PING_CLIENT, &window.as_secs().to_string()].map(String::from);
    let mut command = lab.command_in(dc, &words)?;
    let mut client =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().map_err(failed)?;
    let mut lines = BufReader::new(client.stdout.take().ok_or("no pipe")?).lines();
    // The client connects first, because a blocked controller would not accept it.
    lines.next().ok_or("the ping client could not connect")?.map_err(failed)?;
    // Fencing reports success but leaves the nodes frozen, so reconnects meet a silent peer too.
    lab.request(&["power", "lie", &frozen])?;
    lab.request(&["freeze", &frozen])?;
    drop(client.stdin.take());
    let parse = |line: String| Ping::parse(&line).ok_or(format!("the ping client printed {line}"));
    let pings = lines.map(|line| parse(line.map_err(failed)?)).collect();
    let status = client.wait().map_err(failed)?;
    if status.success() { pings } else { Err(format!("the ping client failed: {status}")) }
}

/// The wait for one answer. Without an answer, it lasted until the end of the window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Ping {
    duration: Duration,
    is_answered: bool,
}

impl Ping {
    fn parse(line: &str) -> Option<Self> {
        let (micros, is_answered) = line.split_once(' ')?;
        let duration = Duration::from_micros(micros.parse().ok()?);
        Some(Self { duration, is_answered: is_answered.parse().ok()? })
    }
}

/// Adds the pings that became due while the client was waiting. Without them a stall of ten
/// seconds would be one sample among hundreds, and would not move the median.
fn waits(pings: &[Ping]) -> Vec<Ping> {
    let next_due =
        |ping: &Ping| Some(Ping { duration: ping.duration.checked_sub(PING_INTERVAL)?, ..*ping });
    pings.iter().flat_map(|ping| std::iter::successors(Some(*ping), next_due)).collect()
}

/// `benchmarks __ping SECONDS`, inside a node: connects to the controller and prints a line. When
/// stdin is closed, it sends the request of `crmadmin --status` repeatedly and prints each
/// [`Ping`].
pub(crate) fn run_ping_client(args: &[String]) -> Outcome {
    let window = args.first().and_then(|seconds| seconds.parse().ok()).map(Duration::from_secs);
    let window = window.ok_or("usage: benchmarks __ping SECONDS")?;
    let mut controller = connect().map_err(|why| format!("controller: {why}"))?;
    let print = |line: &str| writeln!(std::io::stdout(), "{line}").map_err(|e| e.to_string());
    print("connected")?;
    std::io::stdin().read_line(&mut String::new()).map_err(|e| e.to_string())?;
    let end = Instant::now() + window;
    // The last ping gets a second, so that the end of the window is not mistaken for a stall.
    let deadline = end + Duration::from_secs(1);
    while Instant::now() < end {
        let sent = Instant::now();
        if let Err(why) = ping(&mut controller, deadline) {
            if !matches!(why, Error::Connection(qb_ipc::Error::TimedOut)) {
                eprintln!("benchmarks: the connection to the DC's controller was lost: {why}");
                std::thread::sleep(deadline.saturating_duration_since(Instant::now()));
            }
            print(&format!("{} false", sent.elapsed().as_micros()))?;
            break;
        }
        print(&format!("{} true", sent.elapsed().as_micros()))?;
        std::thread::sleep(PING_INTERVAL.saturating_sub(sent.elapsed()));
    }
    Ok(ExitCode::SUCCESS)
}

fn connect() -> Result<Client, Error> {
    let mut controller = Client::connect("crmd")?;
    let options = format!(
        "<crm_xml><options major_version='0' minor_version='1' client_name='lab' \
         client_uuid='{}'/></crm_xml>",
        std::process::id()
    );
    controller.request(request("hello", &options).as_bytes(), Some(HELLO_TIMEOUT))?;
    // A ping that the controller does not understand must fail here, and not count as a stall.
    ping(&mut controller, Instant::now() + HELLO_TIMEOUT)?;
    Ok(controller)
}

fn ping(controller: &mut Client, deadline: Instant) -> Result<(), Error> {
    let remaining = || Some(deadline.saturating_duration_since(Instant::now()));
    // The response is only an acknowledgement. The answer follows as an event.
    controller.request(request("ping", "").as_bytes(), remaining())?;
    loop {
        let event = Document::parse(&controller.next_event(remaining())?.text);
        if event.is_ok_and(|event| event.root().attr("crm_task") == Some("ping")) {
            return Ok(());
        }
    }
}

fn request(task: &str, body: &str) -> String {
    let pid = std::process::id();
    format!(
        "<create_request_adv origin='lab' t='crmd' version='3.16.1' subt='request' \
         reference='{task}-lab-{pid}' crm_task='{task}' crm_sys_to='crmd' \
         crm_sys_from='{pid}_lab'>{body}</create_request_adv>"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stall_counts_for_each_ping_that_was_due_during_it() {
        let pings = |lines: &[&str]| -> Vec<Ping> {
            lines.iter().map(|line| Ping::parse(line).unwrap()).collect()
        };
        assert_eq!(
            waits(&pings(&["300 true", "120000 false"])),
            pings(&["300 true", "120000 false", "70000 false", "20000 false"])
        );
    }
}
