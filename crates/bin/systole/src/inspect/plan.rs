//! `systole plan`

use std::collections::BTreeMap;
use std::path::Path;
use std::process::ExitCode;

use ha_xml::{Document, NodeRef};
use inspect::audit::{Evidence, NodeFacts, agent_name, agents_in};
use inspect::forecast::{self, Change, Forecast, Impact, Proposal, Request, Step};
use pcmk_client::local_agents::{InstalledAgents, NoUnits};

use super::questions::{self, Question};
use super::{InspectError, cib, controller, facts, output, peers, settings};
use crate::arguments::Args;

const EXIT_INTERRUPTION: u8 = 1;
const EXIT_OUTAGE: u8 = 2;
/// How many edits are listed without `--verbose`.
const EDITS_MAX: usize = 20;

/// The cluster as it is, and what had to be assumed about it.
struct Present {
    cib: Document,
    evidence: Evidence,
    assumptions: Vec<String>,
}

pub(crate) fn run(args: &Args) -> Result<ExitCode, InspectError> {
    let file = args.proposal.as_deref().map(cib::read_xml).transpose()?;
    let Present { cib, mut evidence, assumptions } = match cib::chosen_file(args) {
        Some(path) => saved(&path, args)?,
        None => live(args)?,
    };
    let proposal = file.zip(args.proposal.as_deref()).map(|(file, path)| {
        Proposal::new(&cib, &file).map_err(|error| InspectError::file(path, error))
    });
    let proposal = proposal.transpose()?;
    // The CIB manager validates the file against the stored schema, so the upgrade comes second.
    let cib = cib::as_scheduled(cib);
    if proposal.as_ref().is_some_and(|it| it.changes_fence_devices(&cib)) {
        // The fencers have answered for the devices that they have now.
        for facts in evidence.nodes.values_mut() {
            (facts.fence_devices, facts.fencing) = Default::default();
        }
    }
    let request = Request {
        proposal: proposal.as_ref(),
        standby: args.standby.clone(),
        fail: args.fail.clone(),
    };
    let mut forecast = request.forecast(&evidence, &cib)?;
    forecast.assumptions.extend(assumptions);
    if let Some(proposal) = proposal.as_ref().filter(|_| evidence.is_live) {
        note_missing_agents(&mut forecast, &cib, proposal);
    }
    output::print(args.json, &forecast, |forecast| lines(forecast, args))?;
    Ok(match forecast.impact {
        Impact::None => ExitCode::SUCCESS,
        Impact::Interruption => EXIT_INTERRUPTION.into(),
        Impact::Outage => EXIT_OUTAGE.into(),
    })
}

fn live(args: &Args) -> Result<Present, InspectError> {
    // This also rules out a forecast from the part of the CIB that an ACL shows.
    questions::require_privilege()?;
    let replies =
        peers::ask::<NodeFacts>(&Question::Facts { salt: peers::random() }, args.timeout)?;
    // The query can take seconds, so the status is read after it.
    let cib = cib::live()?;
    if !forecast::has_dc(&cib) {
        return Err(InspectError::NoDc);
    }
    let assumptions = replies.unanswered().into_iter().map(|(node, reason)| {
        format!("The CIB is right about {node}, which did not answer: {reason}.")
    });
    let joining = "The local CIB is current, although this node is waiting to join the DC.";
    let assumptions = assumptions.chain(controller::is_joining().then(|| joining.to_owned()));
    let assumptions = assumptions.chain(forecast::other_dc_assumption(&cib)).collect();
    let nodes = replies.answers.into_iter().map(|(node, (facts, _))| (node, facts)).collect();
    Ok(Present { evidence: Evidence { is_live: true, ..evidence(nodes, None) }, cib, assumptions })
}

fn saved(path: &Path, args: &Args) -> Result<Present, InspectError> {
    let cib = cib::read(path)?;
    let mut assumptions = Vec::new();
    if args.xml_file.is_none() {
        if args
            .proposal
            .as_ref()
            .is_some_and(|it| it.canonicalize().ok() == path.canonicalize().ok())
        {
            let problem = "CIB_file names this file too, so it would be compared with itself. \
                           Unset that variable";
            return Err(InspectError::file(path, problem));
        }
        assumptions.push(format!("The cluster is as in {}, which CIB_file names.", path.display()));
    }
    let conf = args.corosync_confs.first().map(|path| settings::corosync_conf(path)).transpose()?;
    let facts = NodeFacts {
        corosync: conf.map(|conf| facts::corosync(&conf, peers::random())),
        sbd: args.sbd_config.as_deref().map(|path| facts::sbd(Some(path))).transpose()?,
        ..NodeFacts::default()
    };
    let evidence =
        evidence([(path.display().to_string(), facts)].into(), cib::execution_date(&cib));
    let started = forecast::assumed_state(&evidence, &cib)?;
    assumptions.extend(started.is_some().then(|| {
        format!(
            "{} has no status, so the cluster is taken as newly started, without tickets or \
             transient attributes. A reload is shown as a restart.",
            path.display()
        )
    }));
    Ok(Present { cib: started.unwrap_or(cib), evidence, assumptions })
}

fn evidence(nodes: BTreeMap<String, NodeFacts>, time: Option<i64>) -> Evidence {
    Evidence {
        cib: None,
        unpack_options: cib::unpack_options(time),
        matches: pcmk_daemon::patterns::matches,
        nodes,
        is_live: false,
        is_joining: false,
        unanswered: BTreeMap::new(),
        metadata: BTreeMap::new(),
    }
}

/// A new OCF or fence agent that this node lacks is taken to be missing on all nodes.
fn note_missing_agents(forecast: &mut Forecast, present: &Document, proposal: &Proposal) {
    let new = &agents_in(proposal.cib()) - &agents_in(present);
    let missing = new.into_iter().filter(|&(class, provider, name)| {
        ["ocf", "stonith"].contains(&class)
            && !InstalledAgents { units: &NoUnits }.exists(class, provider, name)
    });
    for agent @ (class, provider, kind) in missing {
        let name = agent_name(agent);
        forecast.warnings.push(format!(
            "{name} is not installed on this node. Where it is missing, its resources and those \
             that need them will not start."
        ));
        let users = proposal.cib().root().descendants().filter(|it| {
            it.is("primitive")
                && class == "ocf"
                && [it.attr("provider"), it.attr("type")] == [provider, Some(kind)]
        });
        for id in users.filter_map(NodeRef::xml_id) {
            forecast.prevent_restart(id, &format!("{name} is not installed on this node"));
        }
    }
}

fn lines(forecast: &Forecast, args: &Args) -> Vec<String> {
    let mut lines = vec![headline(forecast)];
    let mut section = |title: &str, entries: Vec<String>| {
        if !entries.is_empty() {
            lines.extend([String::new(), format!("{title}:")]);
            lines.extend(entries.iter().map(|entry| format!("  {entry}")));
        }
    };
    section("Warnings", forecast.warnings.clone());
    section("Effects", change_lines(&forecast.changes));
    section("Would happen anyway", change_lines(&forecast.anyway));
    section("Would no longer happen", change_lines(&forecast.averted));
    let mut edits = forecast.edits.clone();
    if edits.is_empty() && args.proposal.is_some() {
        edits.push("has the same configuration as the cluster".into());
    } else if edits.len() > EDITS_MAX && !args.verbose {
        let rest = edits.split_off(EDITS_MAX);
        edits.push(format!("has {} more edits, which --verbose lists", rest.len()));
    }
    section("The file", edits);
    for (number, steps) in (1..).zip(&forecast.transitions).filter(|_| args.verbose) {
        let line = |Step { action, resource, node }: &Step| match resource {
            Some(resource) => format!("{action} {resource} on {node}"),
            None => format!("{action} {node}"),
        };
        section(&format!("Transition {number}"), steps.iter().map(line).collect());
    }
    section("Assumed", forecast.assumptions.clone());
    lines
}

fn headline(forecast: &Forecast) -> String {
    let twice = Some(forecast.may_run_twice.join(", ")).filter(|it| !it.is_empty());
    let mut sentences = Vec::from_iter(
        twice.map(|names| format!("Could run twice, because a lost node is not fenced: {names}.")),
    );
    for (impact, title) in
        [(Impact::Outage, "Would stay down"), (Impact::Interruption, "Would be interrupted")]
    {
        let names = forecast.affected(impact);
        sentences.extend((!names.is_empty()).then(|| format!("{title}: {}.", names.join(", "))));
    }
    if !sentences.is_empty() {
        sentences.join(" ")
    } else if forecast.changes.iter().all(|it| it.impact < forecast.impact)
        && forecast.impact != Impact::None
    {
        "Services may be interrupted. See the warnings.".into()
    } else if forecast.anyway.iter().any(|change| change.impact != Impact::None) {
        "No service would be interrupted, apart from what would happen anyway.".into()
    } else {
        "No service would be interrupted.".into()
    }
}

/// One entry for all subjects to which the same happens for the same reasons.
fn change_lines(changes: &[Change]) -> Vec<String> {
    let mut entries: Vec<(_, Vec<&str>)> = Vec::new();
    for change in changes {
        let key = (change.predicate(), &change.reasons, &change.edits);
        match entries.iter_mut().find(|(known, _)| *known == key) {
            Some((_, subjects)) => subjects.push(&change.subject),
            None => entries.push((key, vec![&change.subject])),
        }
    }
    let mut lines = Vec::new();
    for ((predicate, reasons, edits), subjects) in entries {
        let colon = if reasons.is_empty() { "" } else { ": " };
        lines.push(format!(
            "{} would {predicate}{colon}{}.",
            subjects.join(", "),
            reasons.join("; ")
        ));
        lines.extend(
            (!edits.is_empty()).then(|| format!("  Because the file {}.", edits.join(", and "))),
        );
    }
    lines
}
