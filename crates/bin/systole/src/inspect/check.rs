//! `systole check`

mod metadata;
mod migration;
mod text;

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::sync::mpsc::{self, Receiver, TryRecvError};
use std::time::{Duration, Instant};

use ha_xml::Document;
use inspect::audit::{AgentLookup, Evidence, NodeFacts, Report, Severity};

use super::corosync::CorosyncClient;
use super::questions::Question;
use super::{InspectError, cib, facts, output, peers, settings};
use crate::arguments::Args;

/// The exit statuses are those of monitoring plugins.
const EXIT_WARNINGS: u8 = 1;
const EXIT_ERRORS: u8 = 2;
pub(crate) const EXIT_NOT_RUN: u8 = 3;

/// How long [`LocalChecker`] keeps metadata, which changes when an agent is upgraded.
const METADATA_LIFETIME: Duration = Duration::from_secs(600);
/// How long [`LocalChecker`] waits for the local daemons.
const SAMPLE_WAIT: Duration = Duration::from_secs(8);

pub(crate) fn run(args: &Args) -> Result<ExitCode, InspectError> {
    if args.migration {
        let mut result = migration::check(args)?;
        acknowledge(&mut result.report, args)?;
        output::print(args.json, &result, migration::lines)?;
        return Ok(exit_code(&result.report));
    }
    let (file, salt) = (cib::chosen_file(args), peers::random());
    let is_live = file.is_none() && args.corosync_confs.is_empty() && args.sbd_config.is_none();
    let cib = if is_live {
        Some(cib::as_scheduled(cib::live()?))
    } else {
        file.as_deref().map(cib::read).transpose()?
    };
    let (nodes, unanswered, is_remote_node) = if is_live {
        let replies = peers::ask::<NodeFacts>(&Question::Facts { salt }, args.timeout)?;
        let nodes = replies.answers.into_iter().map(|(node, (facts, clock))| {
            (
                node,
                NodeFacts {
                    clock_ahead_ms: if clock.exceeds(0) { clock.ahead_ms } else { 0 },
                    ..facts
                },
            )
        });
        (nodes.collect(), replies.silent, replies.is_only_local)
    } else {
        (facts_in_files(args, salt)?, BTreeMap::new(), false)
    };
    let mut metadata = BTreeMap::new();
    cib.iter().for_each(|cib| metadata::add(cib, &mut metadata));
    let unpack_options =
        cib::unpack_options(cib.as_ref().filter(|_| !is_live).and_then(cib::execution_date));
    let matches = pcmk_daemon::patterns::matches;
    let is_joining = is_live && super::controller::is_joining();
    let evidence =
        Evidence { cib, unpack_options, matches, nodes, is_live, is_joining, unanswered, metadata };
    let mut report = evidence.check()?;
    if is_remote_node {
        let reason = "this is a remote node, so run the check on a cluster node too";
        report.not_checked.push(format!("{}: {reason}", peers::OTHER_NODES));
    }
    acknowledge(&mut report, args)?;
    output::print(args.json, &report, text::lines)?;
    Ok(exit_code(&report))
}

fn acknowledge(report: &mut Report, args: &Args) -> Result<(), InspectError> {
    let mut patterns = args.acknowledged.iter();
    patterns.try_for_each(|pattern| report.acknowledge(pattern)).map_err(InspectError::UnknownCode)
}

fn exit_code(report: &Report) -> ExitCode {
    match report.verdict() {
        None => ExitCode::SUCCESS,
        Some(Severity::Warning) => EXIT_WARNINGS.into(),
        Some(Severity::Error) => EXIT_ERRORS.into(),
    }
}

/// Checks the live cluster with the evidence that an unprivileged user has on this node.
#[derive(Default)]
pub(crate) struct LocalChecker {
    metadata: BTreeMap<String, AgentLookup>,
    metadata_expiry: Option<Instant>,
    /// The channel of the latest sampling thread, which a frozen daemon may still block.
    sampling: Option<Receiver<LocalSample>>,
}

#[derive(Default)]
struct LocalSample {
    node_id: Option<u32>,
    quorate: Option<bool>,
    facts: NodeFacts,
}

impl LocalChecker {
    /// Checks the live `cib`, and collects the other evidence itself. The call can take seconds: it
    /// runs the scheduler once for each node, and each new agent once for its metadata.
    pub(crate) fn check(&mut self, cib: &Document) -> Result<Report, InspectError> {
        if self.metadata_expiry.is_none_or(|expiry| expiry <= Instant::now()) {
            self.metadata.clear();
            self.metadata_expiry = Some(Instant::now() + METADATA_LIFETIME);
        }
        metadata::add(cib, &mut self.metadata);
        let LocalSample { node_id, quorate, mut facts } = self.sample(cib).unwrap_or_default();
        facts.unprivileged_user = Some(super::questions::user_name());
        let name = node_id.and_then(|id| {
            let nodes = cib.root().child("configuration")?.child("nodes")?;
            nodes.child_with_id("node", &id.to_string())?.attr("uname")
        });
        let mut cib = cib.snapshot();
        if quorate == Some(false) {
            cib::note_lack_of_quorum(&mut cib)?;
        }
        let evidence = Evidence {
            cib: Some(cib),
            unpack_options: cib::unpack_options(None),
            matches: pcmk_daemon::patterns::matches,
            nodes: [(name.unwrap_or("localhost").to_owned(), facts)].into(),
            is_live: true,
            is_joining: false,
            unanswered: BTreeMap::new(),
            metadata: self.metadata.clone(),
        };
        let mut report = evidence.check()?;
        report
            .not_checked
            .push("keys, sbd's disks and the other machines: run `systole check` as root".into());
        Ok(report)
    }

    /// Samples this node in a thread, of which there is at most one. Returns `None` on a timeout.
    fn sample(&mut self, cib: &Document) -> Option<LocalSample> {
        if self
            .sampling
            .as_ref()
            .is_some_and(|it| matches!(it.try_recv(), Err(TryRecvError::Empty)))
        {
            return None;
        }
        let ((sender, receiver), cib) = (mpsc::channel(), cib.snapshot());
        let collect = move || {
            let ring = CorosyncClient::connect().and_then(|mut it| it.sample()).ok();
            let (node_id, quorate) = ring.map(|it| (it.local, it.quorate)).unzip();
            let facts = facts::without_privileges(&cib, peers::random());
            let _ = sender.send(LocalSample { node_id, quorate, facts });
        };
        std::thread::Builder::new().spawn(collect).ok()?;
        let sample = receiver.recv_timeout(SAMPLE_WAIT).ok();
        self.sampling = sample.is_none().then_some(receiver);
        sample
    }
}

fn facts_in_files(args: &Args, salt: u64) -> Result<BTreeMap<String, NodeFacts>, InspectError> {
    let mut found: BTreeMap<String, NodeFacts> = BTreeMap::new();
    for path in &args.corosync_confs {
        found.entry(path.display().to_string()).or_default().corosync =
            Some(facts::corosync(&settings::corosync_conf(path)?, salt));
    }
    if let Some(path) = &args.sbd_config {
        found.entry(path.display().to_string()).or_default().sbd = Some(facts::sbd(Some(path))?);
    }
    Ok(found)
}
