//! What is known of a cluster at a moment, and how it is shown.

use ha_xml::Document;
use pcmk_types::codes::ExitCode;
use sched_model::{Cluster, Role, View};
use scheduler::Plan;
use status::{Ban, Entry, FenceEvent, Launcher, Report, Sections, health_line, reduce_fencing};

use super::options::{Format, Refusal, Settings};
use super::html::{Head, page};
use crate::commands::crm_simulate::usable;
use crate::reports::tell;
use crate::times::CLOCK;
use crate::{explain, resources};
use ha_xml::Element;

/// What is known of a cluster at a moment.
pub(super) struct Seen {
    pub(super) cib: Document,
    /// A file is shown as upstream shows it, without the planner.
    pub(super) is_live: bool,
    /// Nothing where a file is looked at.
    pub(super) launcher: Option<Launcher>,
    /// This node's name.
    pub(super) here: Option<String>,
    /// The history of fencing, where it is wanted.
    pub(super) fencing: Option<Result<Vec<FenceEvent>, ExitCode>>,
}

/// A cluster as it is shown.
pub(super) enum Shown {
    /// For people.
    Text(String),
    /// A page.
    Page(String),
    /// For programs.
    Elements(Vec<Element>),
    /// In one line, and whether it is well.
    Line(String, bool),
}

/// Shows a cluster.
///
/// # Errors
/// The CIB is of no use.
pub(super) fn show(settings: &Settings, head: &Head, seen: Seen) -> Result<Shown, Refusal> {
    let here = crate::times::here();
    let cib = usable("crm_mon", seen.cib, None)?;
    let view =
        View { now: here.epoch_s, utc_offset_s: here.utc_offset_s, ..crate::sched_view::base() };
    let observed = seen.is_live.then(|| planner::observed(&cib, view));
    let cluster = Cluster::unpack_at(observed.as_ref().unwrap_or(&cib), view);
    let mut cluster = cluster.map_err(|why| (ExitCode::CONFIG, format!("crm_mon: {why}")))?;
    if settings.format != Format::Console {
        tell(&cluster.reports, settings.verbosity);
    }
    if settings.format == Format::Line {
        let (line, is_well) = health_line(&cluster);
        return Ok(Shown::Line(line, is_well));
    }
    let explanation = settings.explains.then(|| explain::of_cib(&cib, view, &explain::Asked::Idle));
    let explanation = explanation.transpose().map_err(|why| (ExitCode::CONFIG, why))?.flatten();
    let (why, why_xml) = explanation.unzip();
    let shows_holds = seen.is_live && settings.sections.any(Sections::RESOURCES);
    let holds = || shows_holds.then(|| explain::holds(&cib, view))?;
    let instances = cluster.count_instances();
    let mut bans = Vec::new();
    if settings.sections.any(Sections::BANS | Sections::TICKETS) {
        // What tickets and constraints say changes what is shown of resources, too.
        let plan = Plan::check(cluster);
        bans = banned(&plan);
        cluster = plan.into_cluster();
    }
    status::include_offline_members(&mut cluster);
    let mut fencing = seen.fencing;
    let is_xml = matches!(settings.format, Format::Xml | Format::OldXml);
    let is_reduced =
        settings.format == Format::Console && !settings.sections.all(Sections::FENCING);
    if let Some(Ok(history)) = fencing.as_mut().filter(|_| is_reduced) {
        reduce_fencing(history);
    }
    let report = Report {
        sections: settings.sections,
        only: resources::only(&cluster, settings.node.as_deref(), settings.resource.as_deref()),
        show: settings.show,
        timing: settings.timing,
        details: settings.show.node_ids,
        instances,
        bans,
        ban_prefix: &settings.ban_prefix,
        fencing,
        launcher: seen.launcher,
        here: seen.here.as_deref(),
        now: here.epoch_s,
        clock: CLOCK,
    };
    Ok(match settings.format {
        _ if is_xml => {
            let elements = report.xml(&mut cluster);
            Shown::Elements(elements.into_iter().chain(why_xml).collect())
        }
        Format::Html => {
            let mut entries = report.html(&mut cluster);
            entries.extend(holds().into_iter().chain(why));
            Shown::Page(page(head, &entries, &[]))
        }
        _ => {
            let mut text = String::new();
            let mut entries = report.text(&mut cluster);
            entries.extend(holds().into_iter().chain(why).flat_map(|list| [Entry::Blank, list]));
            entries.iter().for_each(|entry| entry.write(0, &mut text));
            Shown::Text(text)
        }
    })
}

/// What constraints say against resources on nodes.
fn banned(plan: &Plan) -> Vec<Ban> {
    let locations = plan.configured_locations();
    let bans = locations.flat_map(|location| {
        // The reference puts each node before those that it has found.
        let against = location.nodes.iter().rev().filter(|(_, score)| *score < 0);
        against.map(move |(node, score)| Ban {
            constraint: location.id.to_owned(),
            rsc: location.rsc,
            node: *node,
            score: *score,
            promoted_only: location.role == Role::Promoted,
        })
    });
    bans.collect()
}
