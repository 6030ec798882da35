//! Gets the incidents of `systole timeline` for the page.
//!
//! Only root and the cluster user may query the nodes. Before the server drops its privileges, it
//! therefore starts a child as the cluster user. The child answers each line on its standard input
//! with the incidents, which have no agent output, and takes no other input.

use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

use inspect::dashboard::IncidentSample;
use nix::unistd::{User, geteuid};
use pcmk_client::ipc::CLUSTER_USER;

use super::collect::Collectors;
use crate::arguments::SERVE_INCIDENTS;
use crate::inspect::{InspectError, timeline, times};

const MAX_INCIDENTS: usize = 50;
const TIMEOUT: Duration = Duration::from_secs(5);
/// Every node reads its journal for each query, and every node may run a server. The rest between
/// two queries therefore grows with the cluster.
const REST_PER_NODE: Duration = Duration::from_secs(2);
/// How often an unchanged cluster is queried, and one with an incident that is still pending.
const IDLE_INTERVAL: Duration = Duration::from_secs(600);
const PENDING_INTERVAL: Duration = Duration::from_secs(10);

/// Returns `None` unless this process runs as root.
pub(super) fn spawn_child() -> io::Result<Option<Child>> {
    let user = User::from_name(CLUSTER_USER)?.filter(|_| geteuid().is_root());
    let Some(user) = user else { return Ok(None) };
    let mut command = Command::new(std::env::current_exe()?);
    command.arg(SERVE_INCIDENTS).uid(user.uid.as_raw()).gid(user.gid.as_raw()).current_dir("/");
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().map(Some)
}

/// The child's main function. It returns when the server has exited.
pub(crate) fn serve() -> Result<(), InspectError> {
    for request in io::stdin().lines() {
        request?;
        let sample = timeline::collect(None, None, Some(TIMEOUT)).ok().map(|found| {
            let time_ms = times::now_ms();
            let mut incidents =
                inspect::incidents::incidents(found.entries, time_ms, !found.unanswered.is_empty());
            incidents.drain(..incidents.len().saturating_sub(MAX_INCIDENTS));
            let is_incomplete = !found.warnings.is_empty() || !found.unanswered.is_empty();
            IncidentSample { time_ms, incidents, is_incomplete }
        });
        writeln!(io::stdout(), "{}", serde_json::to_string(&sample).map_err(io::Error::from)?)?;
    }
    Ok(())
}

pub(super) fn follow(collectors: &Arc<Collectors>, mut child: Child) -> io::Result<()> {
    let collectors = Arc::clone(collectors);
    std::thread::Builder::new().name("incidents".into()).spawn(move || {
        if let Err(error) = query_after_changes(&collectors, &mut child) {
            eprintln!("systole: incidents are no longer shown: {error}; restart the server");
        }
        collectors.dashboard().incidents = None;
        child.wait()
    })?;
    Ok(())
}

fn query_after_changes(collectors: &Collectors, child: &mut Child) -> io::Result<()> {
    let pipes = child.stdin.take().zip(child.stdout.take());
    let (mut requests, replies) = pipes.ok_or(io::ErrorKind::BrokenPipe)?;
    let mut replies = BufReader::new(replies).lines();
    let state = || {
        let dashboard = collectors.dashboard();
        let members = dashboard.ring.result.as_ref().map(|ring| ring.members.clone()).ok();
        (dashboard.history.as_ref().map(|history| history.cib_updates), members)
    };
    loop {
        let (queried, asked_at) = (state(), Instant::now());
        writeln!(requests)?;
        let reply = replies.next().ok_or(io::ErrorKind::UnexpectedEof)??;
        let sample: Option<IncidentSample> = serde_json::from_str(&reply)?;
        let is_pending = sample.as_ref().is_none_or(|sample| {
            sample.incidents.iter().any(|it| it.outcome == inspect::incidents::Outcome::Pending)
        });
        collectors.dashboard().incidents = sample;
        let nodes = queried.1.as_ref().map_or(1, Vec::len);
        sleep(REST_PER_NODE * u32::try_from(nodes.max(1)).unwrap_or(1));
        let interval = if is_pending { PENDING_INTERVAL } else { IDLE_INTERVAL };
        while state() == queried && asked_at.elapsed() < interval {
            sleep(Duration::from_secs(1));
        }
    }
}
