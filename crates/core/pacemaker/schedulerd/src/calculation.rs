//! One calculation: from a request to its reply, the saved input and the log.

use ha_xml::{Document, EditError, NodeRef, digest};
use pcmk_types::FeatureSet;
use sansio::edge::Level;
use sched_model::report::{Kind, Report, Reports};
use sched_model::{Cluster, NodeIdx, Patterns, RscFlags, View};
use scheduler::{Plan, Telling};
use schema::Version;
use status::{Planned, Show};

use crate::reply::{Reply, Verdict};
use crate::{InputEncoder, Series, compression};

/// The language that documents have at least.
const OLDEST_USABLE: Version = Version::new(3, 0);
/// Lines about resources that are logged of one transition.
const MOST_LINES: usize = 10_000;

/// A request with what the daemon knows when it is its turn.
#[derive(Clone, Debug)]
pub struct Calculation {
    /// The whole request.
    pub request: Document,
    /// The number that the transition gets.
    pub transition: u32,
    /// Seconds since the epoch.
    pub now: i64,
    /// How far local time is east of UTC, in seconds.
    pub utc_offset_s: i32,
    /// The next number of each series.
    pub next: [u32; 3],
    /// The digest of the input before this one, and the file in which that was kept.
    pub before: Option<(String, Option<String>)>,
    /// Which warnings have been told ([`Reports::said`]).
    pub said: u32,
    /// The matcher for `rsc-pattern`.
    pub patterns: &'static dyn Patterns,
    /// Encodes the input for saving.
    pub encode: InputEncoder,
}

impl PartialEq for Calculation {
    fn eq(&self, other: &Self) -> bool {
        let plain =
            |this: &Self| (this.transition, this.now, this.utc_offset_s, this.next, this.said);
        plain(self) == plain(other)
            && self.before == other.before
            && self.request.same_as(&other.request)
    }
}

/// What came of a calculation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    /// The reply's text; none where the request cannot be answered.
    pub reply: Option<Vec<u8>>,
    /// A graph has been made, and its number is used.
    pub counted: bool,
    /// The digest of the input, and the file in which it is kept.
    pub seen: Option<(String, Option<String>)>,
    /// Set if the input is to be saved: the series, its number of files, and for a small input the
    /// file's content.
    pub keep: Option<(Series, i32, Option<Vec<u8>>)>,
    /// Which warnings have been told by now.
    pub said: u32,
    /// For the log, in this order.
    pub log: Vec<(Level, String)>,
}

/// What was found out about an input.
struct Found {
    reply: Reply,
    reports: Vec<Report>,
    said: u32,
    /// Options of the series, where there was a cluster to read them from.
    maxima: [i32; 3],
    /// What happens, line by line.
    actions: Vec<String>,
    counted: bool,
}

impl Calculation {
    pub(crate) fn run(&self) -> Outcome {
        self.outcome().unwrap_or_else(|why| Outcome {
            seen: self.before.clone(),
            said: self.said,
            log: vec![(
                Level::Error,
                format!("Could not build the reply to a scheduler request: {why}"),
            )],
            ..Outcome::default()
        })
    }

    fn outcome(&self) -> Result<Outcome, EditError> {
        let Some(cib) = input(self.request.root()) else {
            return Ok(Outcome {
                seen: self.before.clone(),
                said: self.said,
                log: vec![(
                    Level::Warning,
                    "Ignoring a scheduler request that contains no CIB".into(),
                )],
                ..Outcome::default()
            });
        };
        let cib = Document::from_node(cib);
        let digest = digest::v2(cib.root(), ha_xml::Escaping::default()).to_string();
        let found = self.plan(&cib)?;
        let have = |kind| found.reports.iter().any(|report| report.kind == kind);
        let mut verdict = Verdict {
            file: None,
            errors: have(Kind::Error),
            warnings: have(Kind::Warning),
            config_errors: have(Kind::ConfigError),
            config_warnings: have(Kind::ConfigWarning),
        };
        let series = if verdict.errors || verdict.config_errors {
            Series::Error
        } else if verdict.warnings || verdict.config_warnings {
            Series::Warning
        } else {
            Series::Input
        };
        let max = found.maxima[series.at()];
        let same =
            self.before.as_ref().is_some_and(|(before, _)| found.counted && *before == digest);
        verdict.file = match &self.before {
            _ if max == 0 => None,
            Some((_, file)) if same => file.clone(),
            _ => Some(series.path(self.next[series.at()])),
        };
        let mut log = lines(&found);
        let number =
            if found.counted { self.number(level_of(cib.root())) } else { self.transition };
        log.extend(Self::conclusion(&verdict, number, same, max));
        let keep = (max != 0 && !same).then(|| {
            let is_small = compression::is_small(cib.root());
            (series, max, is_small.then(|| (self.encode)(cib, self.now)))
        });
        let digest = match &self.before {
            // An input that cannot be read is no other than the one before.
            Some((before, _)) if !found.counted => Some(before.clone()),
            None if !found.counted => None,
            _ => Some(digest),
        };
        Ok(Outcome {
            seen: digest.map(|digest| (digest, verdict.file.clone())),
            reply: Some(found.reply.text(&verdict)?),
            counted: found.counted,
            keep,
            said: found.said,
            log,
        })
    }

    /// The sentences by which a transition is found again in logs.
    fn conclusion(verdict: &Verdict, number: u32, same: bool, max: i32) -> Vec<(Level, String)> {
        let (level, how) = if verdict.errors || verdict.config_errors {
            (Level::Error, " (with errors)")
        } else if verdict.warnings || verdict.config_warnings {
            (Level::Warning, " (with warnings)")
        } else {
            (Level::Notice, "")
        };
        let place = verdict.file.as_ref().map(|file| format!(", saving inputs in {file}"));
        let place = place.unwrap_or_default();
        let mut lines = vec![(level, format!("Calculated transition {number}{how}{place}"))];
        if verdict.config_errors {
            let text = "Configuration errors found during scheduler processing,  please run \
                        \"crm_verify -L\" to identify issues";
            lines.push((Level::Notice, text.into()));
        }
        if max == 0 {
            let text = "Not saving input to disk (disabled by configuration)";
            lines.push((Level::Debug, text.into()));
        } else if same {
            let text = "Input has not changed since last time, not saving to disk";
            lines.push((Level::Info, text.into()));
        }
        lines
    }

    /// The transition's number in the graph. Pacemaker 3's controller takes 0 for "none".
    fn number(&self, feature_set: FeatureSet) -> u32 {
        self.transition.saturating_add(feature_set.has_pacemaker_3_graph().into())
    }

    fn plan(&self, cib: &Document) -> Result<Found, EditError> {
        let reports = Reports::after(self.said);
        let level = level_of(cib.root());
        let mut reply = Reply::to(self.request.root(), &level.to_string())?;
        let mut cib = cib.snapshot();
        let usable = make_usable(&mut cib, &reports);
        let view = View {
            now: self.now,
            utc_offset_s: self.utc_offset_s,
            sanitized: false,
            said: reports.said(),
            without_status: false,
            patterns: Some(self.patterns),
            with_info: true,
            feature_set: None,
        };
        let cluster = match usable.then(|| Cluster::unpack_at(&cib, view)) {
            Some(Ok(cluster)) => cluster,
            Some(Err(why)) => {
                reports.config_error(
                    "cluster_status",
                    format!(
                        "Can't process CIB with feature set '{}' greater than our own '{}'",
                        why.feature_set,
                        FeatureSet::HIGHEST
                    ),
                );
                return without_plan(reply, &reports);
            }
            None => return without_plan(reply, &reports),
        };
        let mut all = reports.list();
        let mut cluster = cluster;
        cluster.feature_set = level;
        log_resources(&cluster);
        let mut plan = Plan::make(cluster, Telling::default());
        let actions = told(&mut plan);
        let (document, place) = reply.place();
        plan.graph().write_into(document, place)?;
        let graph = document.node(place).child("transition_graph").map(NodeRef::id);
        if let Some(graph) = graph {
            document.set_attr(graph, "transition_id", &self.number(level).to_string())?;
        }
        let cluster = plan.cluster();
        all.extend(cluster.reports.list());
        let maxima =
            Series::ALL.map(|series| series.max_files(Some(cluster.options.raw(series.option()))));
        let said = cluster.reports.said();
        Ok(Found { reply, reports: all, said, maxima, actions, counted: true })
    }
}

/// The answer where nothing can be planned: nothing is to be done.
fn without_plan(mut reply: Reply, reports: &Reports) -> Result<Found, EditError> {
    reply.empty_graph()?;
    Ok(Found {
        reply,
        reports: reports.list(),
        said: reports.said(),
        maxima: Series::ALL.map(Series::default_max),
        actions: Vec::new(),
        counted: false,
    })
}

/// The CIB in a request.
pub(crate) fn input(request: NodeRef<'_>) -> Option<NodeRef<'_>> {
    request.child("crm_xml")?.elements().next()
}

/// The feature set that the cluster has, within what is spoken here.
fn level_of(cib: NodeRef<'_>) -> FeatureSet {
    let stated = cib.attr("crm_feature_set").map(FeatureSet::parse);
    stated.unwrap_or_default().clamp(FeatureSet::LOWEST, FeatureSet::HIGHEST)
}

/// Brings an old CIB to the language of today, where it is too old; says whether it can
/// be used.
fn make_usable(cib: &mut Document, reports: &Reports) -> bool {
    const PLACE: &str = "cli_config_update";
    let named = cib.root().attr("validate-with").map(str::to_owned);
    reports.deprecated_schema(named.as_deref());
    let version = named.as_deref().and_then(Version::named);
    let is_other = named
        .as_deref()
        .is_some_and(|name| schema::disables_validation(name) || name == "pacemaker-next");
    if is_other || version.is_some_and(|version| version >= OLDEST_USABLE) {
        return true;
    }
    let newest = Version::V3_10;
    let claimed = named.as_deref().unwrap_or("no");
    let oldest = OLDEST_USABLE.name();
    let unnamed = named.is_none().then(|| cib.snapshot());
    let why = match schema::upgrade(cib, newest) {
        Ok(upgraded) if upgraded.to.is_some_and(|to| to >= OLDEST_USABLE) => {
            if let Some(to) = upgraded.to.filter(|to| *to < newest) {
                reports.config_warning(
                    PLACE,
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
    if let Some(original) = unnamed {
        // A CIB that names no schema and fits none is used unchecked, as upstream does.
        *cib = original;
        return true;
    }
    let text = format!(
        "Cannot upgrade configuration (claiming {claimed} schema) to at least {oldest} because {why}"
    );
    reports.config_error(PLACE, text);
    false
}

/// [SCHEDD-10] Adds the state of each resource to the info-level reports, as `crm_mon` shows it.
fn log_resources(cluster: &Cluster) {
    let show = Show { pending: true, ..Show::SIMULATION };
    for rsc in cluster.top.iter().copied().take_while(|_| cluster.reports.wants_info()) {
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

/// What happens to nodes and resources, line by line.
fn told(plan: &mut Plan) -> Vec<String> {
    let mut lines: Vec<String> = plan
        .node_changes()
        .into_iter()
        .map(|change| match change.reason {
            Some(reason) => format!(" * {} {} '{reason}'", change.task, change.node),
            None => format!(" * {} {}", change.task, change.node),
        })
        .collect();
    let changes = plan.changes();
    let cluster = plan.cluster();
    let name = |node: Option<NodeIdx>| node.map(|node| &*cluster[node].name);
    let planned: Vec<Planned<'_>> = changes
        .iter()
        .take(MOST_LINES)
        .map(|change| Planned {
            change: change.change,
            resource: &cluster[change.rsc].id,
            role: cluster[change.rsc].role,
            next_role: cluster[change.rsc].next_role,
            from: name(change.from),
            to: name(change.to),
            reason: change.reason.as_deref(),
            blocked: change.blocked,
        })
        .collect();
    lines.extend(status::planned(&planned).into_iter().filter_map(|entry| match entry {
        status::Entry::Item { text, .. } => Some(format!("Actions: {text}")),
        _ => None,
    }));
    lines
}

/// What was found, for the log.
fn lines(found: &Found) -> Vec<(Level, String)> {
    let level = |kind| match kind {
        Kind::ConfigError | Kind::Error | Kind::Complaint => Level::Error,
        Kind::ConfigWarning | Kind::Warning | Kind::Remark => Level::Warning,
        Kind::Notice => Level::Notice,
        Kind::Info => Level::Info,
    };
    let reports = found.reports.iter().map(|report| (level(report.kind), report.text.clone()));
    let actions = found.actions.iter().map(|line| (Level::Notice, line.clone()));
    reports.chain(actions).collect()
}
