//! One scheduler run: turns a request into the reply, the input to save and the log lines.

use event_journal::{Decision, Event};
use ha_xml::{Document, EditError, NodeId, NodeRef, digest};
use pcmk_types::FeatureSet;
use sansio::edge::Level;
use sched_model::report::{Report, ReportKind, Reports};
use sched_model::{Cluster, RegexMatcher, RscFlags, UnpackOptions};
use scheduler::{Plan, ScoreLogOptions};
use schema::Version;
use status::ShowOptions;

use crate::changes::describe_changes;
use crate::reply::{Reply, ReplySummary};
use crate::request::{input_serial, request_cib};
use crate::{Blocks, InputEncoder, Series, compression};

/// A CIB with an older schema is upgraded before it is used.
const OLDEST_USABLE_SCHEMA: Version = Version::new(3, 0);

/// A `pe_calc` request, with the daemon's state at the time when its calculation starts.
#[derive(Clone, Debug)]
pub struct Calculation {
    /// The whole request message, including the CIB.
    pub request: Document,
    /// How many graphs this daemon has produced, which determines the transition number.
    pub transition: u32,
    /// The time of the calculation, in seconds since the epoch.
    pub now: i64,
    /// How far local time is east of UTC, in seconds.
    pub utc_offset_s: i32,
    /// The next file number of each series, by [`Series::index`].
    pub next_numbers: [u32; 3],
    pub last_input: Option<LastInput>,
    /// The warnings that are logged only once and have been logged, as the bit set of [`Reports`].
    pub warned_once: u32,
    /// The matcher for `rsc-pattern`.
    pub patterns: &'static dyn RegexMatcher,
    /// Encodes the input for saving.
    pub encode: InputEncoder,
}

impl PartialEq for Calculation {
    fn eq(&self, other: &Self) -> bool {
        let plain = |this: &Self| {
            (this.transition, this.now, this.utc_offset_s, this.next_numbers, this.warned_once)
        };
        plain(self) == plain(other)
            && self.last_input == other.last_input
            && self.request.same_as(&other.request)
    }
}

/// The result of a [`Calculation`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CalculationResult {
    /// The reply's XML, or `None` if the request cannot be answered.
    pub reply: Option<Vec<u8>>,
    /// Whether the scheduler has run and used a transition number. An unusable CIB uses none.
    pub has_run: bool,
    /// What the next calculation compares its input with.
    pub last_input: Option<LastInput>,
    /// Set if the input must be saved.
    pub to_save: Option<InputToSave>,
    /// The updated [`Calculation::warned_once`].
    pub warned_once: u32,
    /// The lines to log, in order.
    pub log: Vec<(Level, String)>,
    /// The decision for the event journal in its encoded form, unless nothing is to change.
    pub event: Option<String>,
}

/// The latest usable input. [SCHEDD-4] An identical input is not saved again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LastInput {
    /// The input's digest, or its serial number if the client sends deltas.
    pub digest: String,
    /// The file that the latest reply has named, unless saving was disabled.
    pub path: Option<String>,
}

/// An input that the daemon must save.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InputToSave {
    pub series: Series,
    /// The number of files after which the series wraps. A negative value means no limit.
    pub max_files: i32,
    /// The file's content, or `None` for a large input, which is compressed after the reply.
    pub content: Option<Vec<u8>>,
}

/// The result of running the scheduler on a CIB, or of finding the CIB unusable.
struct SchedulerRun {
    reply: Reply,
    reports: Vec<Report>,
    warned_once: u32,
    /// The configured file limit of each series, or the defaults if the CIB was unusable.
    max_files: [i32; 3],
    /// The log lines about the scheduled actions.
    actions: Vec<String>,
    decision: Decision,
    has_run: bool,
}

impl Calculation {
    pub(crate) fn run(&self) -> CalculationResult {
        self.outcome().unwrap_or_else(|error| CalculationResult {
            last_input: self.last_input.clone(),
            warned_once: self.warned_once,
            log: vec![(
                Level::Error,
                format!("Could not build the reply to a scheduler request: {error}"),
            )],
            ..CalculationResult::default()
        })
    }

    fn outcome(&self) -> Result<CalculationResult, EditError> {
        let Some(cib) = request_cib(self.request.root()) else {
            return Ok(CalculationResult {
                last_input: self.last_input.clone(),
                warned_once: self.warned_once,
                log: vec![(
                    Level::Warning,
                    "Ignoring a scheduler request that contains no CIB".into(),
                )],
                ..CalculationResult::default()
            });
        };
        let cib = Document::sharing_node(cib);
        let digest = match input_serial(self.request.root()) {
            Some(serial) => serial.to_owned(),
            None => digest::v2(cib.root(), ha_xml::Escaping::default()).to_string(),
        };
        let run = self.plan(&cib)?;
        let has_report = |kind| run.reports.iter().any(|report| report.kind == kind);
        let mut summary = ReplySummary {
            file: None,
            errors: has_report(ReportKind::Error),
            warnings: has_report(ReportKind::Warning),
            config_errors: has_report(ReportKind::ConfigError),
            config_warnings: has_report(ReportKind::ConfigWarning),
        };
        let series = if summary.errors || summary.config_errors {
            Series::Error
        } else if summary.warnings || summary.config_warnings {
            Series::Warning
        } else {
            Series::Input
        };
        let max = run.max_files[series.index()];
        let is_unchanged =
            self.last_input.as_ref().is_some_and(|last| run.has_run && last.digest == digest);
        summary.file = match &self.last_input {
            _ if max == 0 => None,
            Some(last) if is_unchanged => last.path.clone(),
            _ => Some(series.path(self.next_numbers[series.index()])),
        };
        let mut log = log_lines(&run);
        let number =
            if run.has_run { self.number(feature_set_of(cib.root())) } else { self.transition };
        log.extend(Self::summary_lines(&summary, number, is_unchanged, max));
        let to_save = (max != 0 && !is_unchanged).then(|| {
            let is_small = compression::is_small(cib.root());
            let content = is_small.then(|| (self.encode)(cib, self.now, &mut Blocks::default()));
            InputToSave { series, max_files: max, content }
        });
        let digest = match &self.last_input {
            // An unusable CIB leaves the previous digest in place.
            Some(last) if !run.has_run => Some(last.digest.clone()),
            None if !run.has_run => None,
            _ => Some(digest),
        };
        Ok(CalculationResult {
            event: (run.decision != Decision::default())
                .then(|| Event::Decision(run.decision).to_json()),
            last_input: digest.map(|digest| LastInput { digest, path: summary.file.clone() }),
            reply: Some(run.reply.finish(&summary)?),
            has_run: run.has_run,
            to_save,
            warned_once: run.warned_once,
            log,
        })
    }

    /// The `Calculated transition` line, which administrators search for, and the notes that follow
    /// it.
    fn summary_lines(
        summary: &ReplySummary,
        number: u32,
        is_unchanged: bool,
        max: i32,
    ) -> Vec<(Level, String)> {
        let (level, severity) = if summary.errors || summary.config_errors {
            (Level::Error, " (with errors)")
        } else if summary.warnings || summary.config_warnings {
            (Level::Warning, " (with warnings)")
        } else {
            (Level::Notice, "")
        };
        let location = summary.file.as_ref().map(|file| format!(", saving inputs in {file}"));
        let location = location.unwrap_or_default();
        let mut lines =
            vec![(level, format!("Calculated transition {number}{severity}{location}"))];
        if summary.config_errors {
            let text = "Configuration errors found during scheduler processing,  please run \
                        \"crm_verify -L\" to identify issues";
            lines.push((Level::Notice, text.into()));
        }
        if max == 0 {
            let text = "Not saving input to disk (disabled by configuration)";
            lines.push((Level::Debug, text.into()));
        } else if is_unchanged {
            let text = "Input has not changed since last time, not saving to disk";
            lines.push((Level::Info, text.into()));
        }
        lines
    }

    /// The transition's number in the graph. Pacemaker 3's controller treats 0 as "none".
    fn number(&self, feature_set: FeatureSet) -> u32 {
        if feature_set.has_pacemaker_3_graph() {
            self.transition % messaging::counter::INT_MAX + 1
        } else {
            self.transition
        }
    }

    /// Upgrades and unpacks the CIB, runs the scheduler, and adds the graph to the reply.
    fn plan(&self, cib: &Document) -> Result<SchedulerRun, EditError> {
        let reports = Reports::with_warned_once(self.warned_once);
        let feature_set = feature_set_of(cib.root());
        let mut reply = Reply::new(self.request.root(), &feature_set.to_string())?;
        let mut cib = cib.snapshot();
        let usable = upgrade_if_needed(&mut cib, &reports);
        let options = UnpackOptions {
            now: self.now,
            utc_offset_s: self.utc_offset_s,
            sanitized: false,
            warned_once: reports.warned_once(),
            without_status: false,
            patterns: Some(self.patterns),
            with_info: true,
            feature_set: None,
        };
        let cluster = match usable.then(|| Cluster::unpack_with_options(&cib, options)) {
            Some(Ok(cluster)) => cluster,
            Some(Err(error)) => {
                reports.config_error(
                    "cluster_status",
                    format!(
                        "Can't process CIB with feature set '{}' greater than our own '{}'",
                        error.feature_set,
                        FeatureSet::HIGHEST
                    ),
                );
                return empty_run(reply, &reports);
            }
            None => return empty_run(reply, &reports),
        };
        let mut all_reports = reports.list();
        let mut cluster = cluster;
        cluster.feature_set = feature_set;
        log_resources(&cluster);
        let mut plan = Plan::make(cluster, ScoreLogOptions::default());
        let (actions, decision) = describe_changes(&mut plan);
        let (document, parent) = reply.graph_parent();
        plan.graph().write_into(document, parent)?;
        let graph = document.node(parent).child("transition_graph").map(NodeRef::id);
        if let Some(graph) = graph {
            document.set_attr(graph, "transition_id", &self.number(feature_set).to_string())?;
            if !feature_set.has_reload_agent() {
                rename_reloads(document, graph)?;
            }
        }
        let cluster = plan.cluster();
        all_reports.extend(cluster.reports.list());
        let max_files =
            Series::ALL.map(|series| series.max_files(Some(cluster.options.raw(series.option()))));
        let warned_once = cluster.reports.warned_once();
        Ok(SchedulerRun {
            reply,
            reports: all_reports,
            warned_once,
            max_files,
            actions,
            decision,
            has_run: true,
        })
    }
}

/// Gives each `reload-agent` action its older name. A controller before Pacemaker 2.1.0 would pass
/// the newer name to the agent, and record the result as a failure.
fn rename_reloads(document: &mut Document, graph: NodeId) -> Result<(), EditError> {
    let mut renamed = Vec::new();
    for action in document.node(graph).descendants() {
        if action.is("rsc_op") && action.attr("operation") == Some("reload-agent") {
            renamed.push((action.id(), "operation", "reload".to_owned()));
            for name in ["operation_key", "internal_operation_key"] {
                let rsc = action.attr(name).and_then(|key| key.strip_suffix("_reload-agent_0"));
                renamed.extend(rsc.map(|rsc| (action.id(), name, format!("{rsc}_reload_0"))));
            }
        }
    }
    for (action, name, value) in renamed {
        document.set_attr(action, name, &value)?;
    }
    Ok(())
}

/// [SCHEDD-7] The result for an unusable CIB: an empty graph.
fn empty_run(mut reply: Reply, reports: &Reports) -> Result<SchedulerRun, EditError> {
    reply.add_empty_graph()?;
    Ok(SchedulerRun {
        reply,
        reports: reports.list(),
        warned_once: reports.warned_once(),
        max_files: Series::ALL.map(Series::default_max),
        actions: Vec::new(),
        decision: Decision::default(),
        has_run: false,
    })
}

/// [SCHEDD-6] The CIB's feature set, limited to the supported range.
fn feature_set_of(cib: NodeRef<'_>) -> FeatureSet {
    let stated = cib.attr("crm_feature_set").map(FeatureSet::parse);
    stated.unwrap_or_default().in_effect().min(FeatureSet::HIGHEST)
}

/// Upgrades the CIB in memory if its schema is too old. Returns whether the CIB is usable.
fn upgrade_if_needed(cib: &mut Document, reports: &Reports) -> bool {
    const FUNCTION: &str = "cli_config_update";
    let schema_name = cib.root().attr("validate-with").map(str::to_owned);
    reports.warn_if_schema_deprecated(schema_name.as_deref());
    let version = schema_name.as_deref().and_then(Version::from_name);
    let needs_no_upgrade = schema_name
        .as_deref()
        .is_some_and(|name| schema::disables_validation(name) || name == "pacemaker-next");
    if needs_no_upgrade || version.is_some_and(|version| version >= OLDEST_USABLE_SCHEMA) {
        return true;
    }
    let newest = Version::V3_10;
    let claimed = schema_name.as_deref().unwrap_or("no");
    let oldest = OLDEST_USABLE_SCHEMA.name();
    let backup = schema_name.is_none().then(|| cib.snapshot());
    let reason = match schema::upgrade(cib, newest) {
        Ok(upgraded) if upgraded.to.is_some_and(|to| to >= OLDEST_USABLE_SCHEMA) => {
            if let Some(to) = upgraded.to.filter(|to| *to < newest) {
                reports.config_warning(
                    FUNCTION,
                    format!(
                        "Configuration with {claimed} schema was internally upgraded to \
                         acceptable (but not most recent) {}",
                        to.name()
                    ),
                );
            }
            return true;
        }
        Ok(upgraded) => {
            let to = upgraded.to.map_or("unspecified version".into(), Version::name);
            format!("it would not upgrade past {to}")
        }
        Err(_) => {
            let from = version.map_or("the first".into(), Version::name);
            format!("it does not validate with any schema from {from} to the latest")
        }
    };
    if let Some(original) = backup {
        // A CIB that names no schema and fits none is used unchecked, as upstream does.
        *cib = original;
        return true;
    }
    let text = format!(
        "Cannot upgrade configuration (claiming {claimed} schema) to at least {oldest} \
         because {reason}"
    );
    reports.config_error(FUNCTION, text);
    false
}

/// [SCHEDD-10] Adds the state of each resource to the info-level reports, as `crm_mon` shows it.
fn log_resources(cluster: &Cluster) {
    let show = ShowOptions { pending: true, ..ShowOptions::SIMULATION };
    for rsc in cluster.top_level.iter().copied().take_while(|_| cluster.reports.wants_info()) {
        if cluster[rsc].is(RscFlags::REMOVED) && !cluster.is_active(rsc, false) {
            continue;
        }
        let mut text = String::new();
        for entry in status::resource_entry(cluster, rsc, show) {
            entry.write(1, &mut text);
        }
        for line in text.lines() {
            let line = line.trim_start_matches([' ', '*']);
            cluster.reports.info("log_resource_details", || line.to_owned());
        }
    }
}

/// The scheduler's reports and the scheduled actions, with their log levels.
fn log_lines(run: &SchedulerRun) -> Vec<(Level, String)> {
    let level = |kind| match kind {
        ReportKind::ConfigError | ReportKind::Error | ReportKind::LogOnlyError => Level::Error,
        ReportKind::ConfigWarning | ReportKind::Warning | ReportKind::LogOnlyWarning => {
            Level::Warning
        }
        ReportKind::Notice => Level::Notice,
        ReportKind::Info => Level::Info,
    };
    let reports = run.reports.iter().map(|report| (level(report.kind), report.text.clone()));
    let actions = run.actions.iter().map(|line| (Level::Notice, line.clone()));
    reports.chain(actions).collect()
}
