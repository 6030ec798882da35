//! `systole check`

use std::collections::BTreeMap;
use std::path::Path;
use std::process::ExitCode;

use agents::{Metadata, Standard};
use ha_xml::Document;
use inspect::audit::{Evidence, NodeFacts, Report, Severity};
use pcmk_client::local_agents::{InstalledAgents, NoUnits};

use super::questions::Question;
use super::{InspectError, cib, facts, output, peers, settings};
use crate::arguments::Args;

/// The exit statuses are those of monitoring plugins.
const EXIT_WARNINGS: u8 = 1;
const EXIT_ERRORS: u8 = 2;
pub(crate) const EXIT_NOT_RUN: u8 = 3;

pub(crate) fn run(args: &Args) -> Result<ExitCode, InspectError> {
    let (file, salt) = (cib::chosen_file(args), peers::random());
    let is_live = file.is_none() && args.corosync_confs.is_empty() && args.sbd_config.is_none();
    let cib =
        if is_live { Some(cib::live()?) } else { file.as_deref().map(cib::read).transpose()? };
    let (nodes, unanswered) = if is_live {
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
        (nodes.collect(), replies.unanswered)
    } else {
        (facts_in_files(args, salt)?, BTreeMap::new())
    };
    let mut metadata = BTreeMap::new();
    cib.iter().for_each(|cib| add_metadata(cib, &mut metadata));
    let unpack_options =
        cib::unpack_options(cib.as_ref().filter(|_| !is_live).and_then(cib::execution_date));
    let matches = pcmk_daemon::patterns::matches;
    let report =
        Evidence { cib, unpack_options, matches, nodes, is_live, unanswered, metadata }.check()?;
    output::print(args.json, &report, lines)?;
    Ok(match report.verdict() {
        None => ExitCode::SUCCESS,
        Some(Severity::Warning) => EXIT_WARNINGS.into(),
        Some(Severity::Error) => EXIT_ERRORS.into(),
    })
}

/// Checks the live cluster with the evidence that an unprivileged user has on this node.
#[derive(Default)]
pub(crate) struct LocalChecker {
    metadata: BTreeMap<String, Metadata>,
}

impl LocalChecker {
    /// Checks the live `cib`, and collects the other evidence itself. The call can take seconds: it
    /// runs the scheduler once for each node, and each new agent once for its metadata.
    pub(crate) fn check(&mut self, cib: &Document) -> Result<Report, InspectError> {
        add_metadata(cib, &mut self.metadata);
        let conf = settings::corosync_conf(settings::COROSYNC_CONF.as_ref()).ok();
        let corosync = conf.map(|conf| facts::corosync(&conf, peers::random()));
        let evidence = Evidence {
            cib: Some(cib.snapshot()),
            unpack_options: cib::unpack_options(None),
            matches: pcmk_daemon::patterns::matches,
            nodes: [("this node".to_owned(), NodeFacts { corosync, ..NodeFacts::default() })]
                .into(),
            is_live: true,
            unanswered: BTreeMap::new(),
            metadata: self.metadata.clone(),
        };
        let mut report = evidence.check()?;
        report
            .not_checked
            .push("keys, sbd and the other nodes: run `systole check` as root".into());
        Ok(report)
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

fn add_metadata(cib: &Document, known: &mut BTreeMap<String, Metadata>) {
    let environment = [("PATH".to_owned(), "/usr/sbin:/usr/bin:/sbin:/bin".to_owned())];
    // A CIB from elsewhere must not be able to run a program outside the agents' directory.
    let is_plain = |name: &str| Path::new(name).file_name().is_some_and(|file| file == name);
    let agents = inspect::audit::agents_in(cib).into_iter().filter(|(class, provider, name)| {
        *class == "ocf" && provider.is_some_and(is_plain) && is_plain(name)
    });
    let unknown = agents.filter(|agent| !known.contains_key(&inspect::audit::agent_name(*agent)));
    let described = unknown.filter_map(|agent| {
        let text = InstalledAgents { units: &NoUnits }.metadata(
            agent.0,
            agent.1,
            agent.2,
            &environment,
        )?;
        Some((
            inspect::audit::agent_name(agent),
            Metadata::parse(Standard::Ocf, &text).ok()?.metadata,
        ))
    });
    let described: Vec<_> = described.collect();
    known.extend(described);
}

fn lines(report: &Report) -> Vec<String> {
    let mut lines = Vec::new();
    for finding in &report.findings {
        let severity = if finding.severity == Severity::Error { "error" } else { "warning" };
        lines.extend([
            format!("{severity} [{}]: {}", finding.code, finding.message),
            format!("  {}", finding.next_step),
            String::new(),
        ]);
    }
    lines.extend(
        report
            .node_failures
            .iter()
            .map(|impact| format!("If {} failed now, {}.", impact.node, impact.summary())),
    );
    lines.extend(report.not_checked.iter().map(|what| format!("Not checked: {what}.")));
    let errors =
        report.findings.iter().filter(|finding| finding.severity == Severity::Error).count();
    lines.push(match report.findings.len() {
        0 => "No problems found.".to_owned(),
        all => format!("Errors: {errors}. Warnings: {}.", all - errors),
    });
    lines
}
