//! Turns a snapshot of the cluster into text, HTML or XML.

use ha_xml::{Document, Element};
use pcmk_types::codes::ExitCode;
use sched_model::{Cluster, Role, UnpackOptions};
use scheduler::Plan;
use status::{
    Ban, FenceEvent, OutputItem, PacemakerdState, Sections, StatusReport, health_line,
    reduce_fencing,
};

use super::args::Format;
use super::error::StatusError;
use super::html::{PageHeader, page};
use super::settings::Settings;
use crate::commands::crm_simulate::upgrade_queried;
use crate::reports::print_reports;
use crate::times::CLOCK;
use crate::{explain, resources};

/// The data from which one status is rendered.
pub(super) struct Snapshot {
    pub(super) cib: Document,
    /// Whether the planner's corrections and holds apply. A file is shown as upstream shows it,
    /// without them.
    pub(super) is_live: bool,
    /// The state of `pacemakerd`, or `None` for a file or a remote CIB.
    pub(super) launcher: Option<PacemakerdState>,
    pub(super) local_node: Option<String>,
    /// The fencer's reply, if the history was requested.
    pub(super) fence_history: Option<Result<Vec<FenceEvent>, ExitCode>>,
}

/// The status in one of the output formats.
pub(super) enum Rendered {
    Text(String),
    Html(String),
    Xml { elements: Vec<Element>, warnings: Vec<String> },
    SimpleStatus { line: String, is_healthy: bool },
}

/// Renders the status in the format of `settings`. Errors in the CIB are logged as `-V` requests.
pub(super) fn render(
    settings: &Settings,
    header: &PageHeader,
    snapshot: Snapshot,
) -> Result<Rendered, StatusError> {
    let clock = crate::times::local_now();
    let cib = upgrade_queried("crm_mon", snapshot.cib)?;
    let (now, utc_offset_s) = (clock.epoch_s, clock.utc_offset_s);
    let unpack_options = UnpackOptions { now, utc_offset_s, ..crate::planning::unpack_options() };
    let observed = snapshot.is_live.then(|| planner::observed(&cib, unpack_options));
    let cluster = Cluster::unpack_with_options(observed.as_ref().unwrap_or(&cib), unpack_options)?;
    if settings.format != Format::Console {
        print_reports(&cluster.reports, settings.verbosity);
    }
    if settings.format == Format::SimpleStatus {
        let (line, is_healthy) = health_line(&cluster);
        return Ok(Rendered::SimpleStatus { line, is_healthy });
    }
    let scope = &explain::ExplainScope::Inactive;
    let explained = settings.explain.then(|| explain::explain_cib(&cib, unpack_options, scope));
    let (explanation, explanation_xml) = explained.transpose()?.flatten().unzip();
    let shows_holds = snapshot.is_live && settings.sections.intersects(Sections::RESOURCES);
    let holds = || shows_holds.then(|| explain::held_actions(&cib, unpack_options))?;
    let instances = cluster.count_instances();
    let (mut cluster, bans) = apply_constraints(cluster, settings.sections);
    status::include_offline_members(&mut cluster);
    let fencing = snapshot.fence_history.map(|reply| reply.map(|it| shown_fencing(settings, it)));
    let report = StatusReport {
        sections: settings.sections,
        filter: resources::status_filter(
            &cluster,
            settings.node.as_deref(),
            settings.resource.as_deref(),
        ),
        show: settings.show,
        timing: settings.timing,
        details: settings.show.node_ids,
        instances,
        bans,
        ban_prefix: &settings.ban_prefix,
        fencing,
        pacemakerd_state: snapshot.launcher,
        local_node: snapshot.local_node.as_deref(),
        now,
        formatters: CLOCK,
    };
    Ok(match settings.format {
        Format::Xml | Format::LegacyXml => {
            let elements = report.xml(&mut cluster).into_iter().chain(explanation_xml).collect();
            // The schema has no element for holds, and the legacy format has none for warnings.
            let held = (settings.format == Format::Xml).then(holds).into_iter().flatten().flatten();
            Rendered::Xml { elements, warnings: held.map(|it| format!("warning: {it}")).collect() }
        }
        Format::Html => {
            let mut entries = report.html(&mut cluster);
            entries.extend(holds().map(explain::held_section).into_iter().chain(explanation));
            Rendered::Html(page(header, &entries, &[]))
        }
        _ => {
            let (mut text, mut entries) = (String::new(), report.text(&mut cluster));
            let lists = holds().map(explain::held_section).into_iter().chain(explanation);
            entries.extend(lists.flat_map(|list| [OutputItem::Blank, list]));
            entries.iter().for_each(|entry| entry.write(0, &mut text));
            Rendered::Text(text)
        }
    })
}

/// The console shows the whole fencing history only on request.
fn shown_fencing(settings: &Settings, mut history: Vec<FenceEvent>) -> Vec<FenceEvent> {
    if settings.format == Format::Console && !settings.sections.contains(Sections::FENCING) {
        reduce_fencing(&mut history);
    }
    history
}

/// Applies the constraints and tickets if a section needs them, and returns the bans. That also
/// changes how resources are shown.
fn apply_constraints(cluster: Cluster, sections: Sections) -> (Cluster, Vec<Ban>) {
    if !sections.intersects(Sections::BANS | Sections::TICKETS) {
        return (cluster, Vec::new());
    }
    let plan = Plan::check(cluster);
    let bans = bans_of(&plan);
    (plan.into_cluster(), bans)
}

/// The location constraints with a negative score, one for each node.
fn bans_of(plan: &Plan) -> Vec<Ban> {
    let locations = plan.configured_locations();
    let bans = locations.flat_map(|location| {
        // Upstream prepends each node to a constraint's list, so the order is reversed.
        let negative = location.nodes.iter().rev().filter(|(_, score)| *score < 0);
        negative.map(move |(node, score)| Ban {
            constraint: location.id.to_owned(),
            rsc: location.rsc,
            node: *node,
            score: *score,
            promoted_only: location.role == Role::Promoted,
        })
    });
    bans.collect()
}

#[cfg(test)]
mod tests {
    use super::super::args::Args;
    use super::super::settings::Context;
    use super::*;

    /// `db` was left running on n2, which has shut down in maintenance mode without fencing.
    const HELD: &str = "<cib validate-with='pacemaker-3.9' epoch='1' admin_epoch='0' \
        num_updates='0' have-quorum='1' dc-uuid='1'><configuration><crm_config>\
        <cluster_property_set id='o'><nvpair id='f' name='stonith-enabled' value='false'/>\
        </cluster_property_set></crm_config><nodes><node id='1' uname='n1'/><node id='2' \
        uname='n2'/></nodes><resources><primitive id='db' class='lsb' type='db'/></resources>\
        <constraints/></configuration><status><node_state id='1' uname='n1' in_ccm='true' \
        crmd='online' join='member' expected='member'/><node_state id='2' uname='n2' \
        in_ccm='false' crmd='offline' join='down' expected='down'><lrm id='2'><lrm_resources>\
        <lrm_resource id='db' class='lsb' type='db'><lrm_rsc_op id='db_last_0' operation='start' \
        interval='0' call-id='2' rc-code='0' op-status='0' transition-key='1:1:0:x'/>\
        </lrm_resource></lrm_resources></lrm></node_state></status></cib>";

    #[test]
    fn a_hold_is_a_warning_in_the_xml_output() {
        let context = Context { reads_file: false, is_cgi_program: false, has_terminal: false };
        let settings = Settings::new(&Args::default(), context).unwrap();
        let warnings = |format| {
            let snapshot = Snapshot {
                cib: Document::parse(HELD.as_bytes()).unwrap(),
                is_live: true,
                launcher: None,
                local_node: None,
                fence_history: None,
            };
            let settings = Settings { format, ..settings.clone() };
            match render(&settings, &PageHeader::default(), snapshot) {
                Ok(Rendered::Xml { warnings, .. }) => warnings,
                _ => panic!("no XML for {format:?}"),
            }
        };
        let held = warnings(Format::Xml);
        assert!(
            matches!(&held[..], [it] if it.starts_with("warning: db is not started")),
            "{held:?}"
        );
        assert_eq!(warnings(Format::LegacyXml), Vec::<String>::new());
    }
}
