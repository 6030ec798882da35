//! `crm_simulate`: what a cluster would do, and what would come of it.
//!
//! Behaviour as of Pacemaker 2.1.9. The CIB is read ([`input`]), changed as if something
//! had happened ([`inject`]), planned, and the plan is run in thought ([`mod@execute`]); all
//! changes are made to a copy ([`imagined`]) that may be saved.

mod execute;
mod imagined;
mod inject;
mod options;
mod profile;
mod printer;
mod input;

use ha_xml::{Document, Form};
use pcmk_types::codes::{ExitCode, ReturnCode};
use pcmk_types::time::{Here, Style, Time};
use sched_model::{Cluster, View};
use scheduler::{Plan, Telling};

use crate::common::{Started, Tool};
use crate::output::Output;
use crate::print::print_error;
use ha_xml::Element;
use imagined::Imagined;
use options::{Extent, GROUPS, OPTIONS, Settings, Source};
use printer::{Lines, Log, Screen, Sections};

pub(crate) use input::usable;

/// Why it ends: the status, and what is said on standard error.
type Failure = (ExitCode, String);

pub(crate) fn run(called: &str, args: &[String]) -> ExitCode {
    let tool = Tool {
        called,
        name: "crm_simulate",
        arguments: "",
        summary: "predict the cluster's actions without executing them",
        verbose_help: "Print errors found in the CIB, and number the actions in the DOT graph; \
                       repeat for more",
        groups: GROUPS,
        options: OPTIONS,
    };
    let Started { given, mut output } = match tool.start(args) {
        Ok(started) => started,
        Err(ended) => return ended,
    };
    let settings = match Settings::of(&given) {
        Ok(settings) => settings,
        Err((code, why)) => return output.finish(tool.fail(code, &why)),
    };
    choose_page_size(&settings.source);
    let code = match simulate(&settings, &mut output) {
        Ok(()) => ExitCode::OK,
        Err((code, why)) => {
            print_error(&format!("{why}\n"));
            code
        }
    };
    output.finish(code)
}

/// The allocator asks for pages of 2 MiB. They save a large cluster thousands of page faults, but
/// would double what a small one occupies.
fn choose_page_size(source: &Source) {
    let is_large = |path| std::fs::metadata(path).is_ok_and(|file| file.len() > 2 << 20);
    if !matches!(source, Source::File(path) if is_large(path)) {
        let _ = nix::sys::prctl::set_thp_disable(true);
    }
}

fn simulate(settings: &Settings<'_>, output: &mut Output) -> Result<(), Failure> {
    let quiet = settings.quiet;
    let fancy = !(quiet && settings.scores);
    let log = Log::new(settings.given);
    let mut screen = Screen { output, quiet, fancy, printed: false, log };
    if let Some(folder) = settings.given.value("profile") {
        profile::run(folder, settings, &mut screen);
        return Ok(());
    }
    let in_place = settings.in_place_file();
    let document = match &in_place {
        // A query would leave out what ACLs hide from CIB_user, and saving would then delete it.
        Some(file) => input::read(&Source::File(file.clone()), settings.feature_set)?,
        None => input::read(&settings.source, settings.feature_set)?,
    };
    if in_place.is_none() && settings.given.has("in-place") {
        print_error("crm_simulate: --in-place has no effect without a file or shadow copy\n");
    }
    let saved = in_place.as_deref().or(settings.given.value("save-output"));
    if let Some(file) = saved {
        // It is there also when nothing comes of the rest.
        input::save(file, &document).map_err(|why| not_created(file, &why))?;
    }
    let stated = sched_model::feature_set_of(&document).unwrap_or_default();
    let mut imagined = Imagined::new(document, settings.feature_set.unwrap_or(stated));
    let result = work(settings, &mut imagined, &mut screen);
    if let Some(file) = saved.filter(|_| imagined.is_changed()) {
        let written = input::save(file, imagined.document());
        written.map_err(|why| not_created(file, &why))?;
    }
    leave(settings, imagined);
    result
}

fn system_code(why: &std::io::Error) -> ReturnCode {
    why.raw_os_error().map_or(ReturnCode::ERROR, ReturnCode)
}

fn not_created(file: &str, why: &std::io::Error) -> Failure {
    let code = system_code(why);
    let text = why.raw_os_error().map_or_else(|| why.to_string(), |_| code.text());
    (code.exit(), format!("crm_simulate: Could not create '{file}': {text}"))
}

/// Shows the cluster, changes it, plans, runs the plan, as far as was asked for.
fn work(
    settings: &Settings<'_>,
    imagined: &mut Imagined,
    screen: &mut Screen<'_>,
) -> Result<(), Failure> {
    let moment = Moment::of(imagined.document(), settings.given.value("set-datetime"));
    let mut cluster = read(imagined.document(), settings, &moment, screen)?;
    if screen.talks() {
        printer::head(&cluster, screen);
        let sections = sections(settings, true);
        let (entries, element) = printer::cluster(&mut cluster, "cluster_status", sections);
        screen.list("Current cluster status", entries, element);
    }
    if inject::is_asked_for(settings) {
        let mut said = Lines::default();
        let done = inject::all(settings, imagined, &cluster, moment.clock, &mut said);
        screen.lines("Performing Requested Modifications", "modifications", said);
        done?;
        cluster = read(imagined.document(), settings, &moment, screen)?;
    }
    if let Some(file) = settings.given.value("save-input") {
        input::save(file, imagined.document())
            .map_err(|why| (system_code(&why).exit(), format!("crm_simulate: {file}: {why}")))?;
    }
    if settings.extent == Extent::Status {
        return Ok(());
    }
    let telling = Telling { scores: settings.scores, utilization: settings.utilization };
    let known = cluster.reports.count();
    let mut plan = crate::planning::plan(cluster, telling);
    screen.log.tell(&plan.cluster().reports, known);
    tell(settings, &plan, screen);
    save_graph(settings, &plan)?;
    if screen.talks() {
        let (entries, element) = printer::summary(&mut plan);
        screen.list("Transition Summary", entries, element);
    }
    explain(settings, &plan, screen)?;
    let done = match settings.extent {
        Extent::Plan => Ok(()),
        _ => execute(settings, imagined, &plan, &moment, screen),
    };
    leave(settings, plan);
    done
}

/// Leaves what was worked on to the end of the program, which frees it at once: piece by
/// piece that takes as long as a seventh of a plan. Not where there is a next input.
fn leave<T>(settings: &Settings<'_>, worked_on: T) {
    if settings.given.value("profile").is_some() {
        drop(worked_on);
    } else {
        std::mem::forget(worked_on);
    }
}

/// Says why the plan is as it is, where that was asked for.
fn explain(settings: &Settings<'_>, plan: &Plan, screen: &mut Screen<'_>) -> Result<(), Failure> {
    let (Some(asked), Some(explanation)) = (&settings.explain, plan.explanation()) else {
        return Ok(());
    };
    match crate::explain::explained(plan, &explanation, asked) {
        Ok((entries, element)) => {
            screen.list("Explanation", entries, element);
            Ok(())
        }
        Err(unknown) => {
            Err((ExitCode(105), format!("crm_simulate: there is no resource '{unknown}'")))
        }
    }
}

/// The CIB that a cluster has when it has done all that it would do now; nothing where
/// that cannot be done.
pub(crate) fn outcome(cluster: &Cluster) -> Option<Document> {
    let mut imagined = Imagined::new(cluster.document.snapshot(), cluster.feature_set);
    let plan = crate::planning::plan(cluster.clone(), Telling::default());
    let mut said = Lines::default();
    let (cluster, graph) = (plan.cluster(), plan.graph());
    execute::run(&mut imagined, cluster, graph, Vec::new(), cluster.now, &mut said).ok()?;
    Some(imagined.document().snapshot())
}

/// Runs the plan in thought, and shows what comes of it.
fn execute(
    settings: &Settings<'_>,
    imagined: &mut Imagined,
    plan: &Plan,
    moment: &Moment,
    screen: &mut Screen<'_>,
) -> Result<(), Failure> {
    let mut said = Lines::default();
    let failing = settings.all("op-fail").collect();
    let (cluster, graph) = (plan.cluster(), plan.graph());
    let ran = execute::run(imagined, cluster, graph, failing, moment.clock, &mut said);
    screen.lines("Executing Cluster Transition", "transition", said);
    let complete = ran?;
    if screen.talks() {
        let mut cluster = read(imagined.document(), settings, moment, screen)?;
        let sections = sections(settings, false);
        let (entries, element) = printer::cluster(&mut cluster, "revised_cluster_status", sections);
        screen.list("Revised Cluster Status", entries, element);
        leave(settings, cluster);
    }
    if complete {
        Ok(())
    } else {
        let code = ReturnCode::INVALID_TRANSITION;
        Err((code.exit(), format!("crm_simulate: {}", code.text())))
    }
}

fn sections(settings: &Settings<'_>, pending: bool) -> Sections {
    let given = settings.given;
    let (attributes, failures) = (given.has("show-attrs"), given.has("show-failcounts"));
    Sections { pending, attributes, failures }
}

/// The time at which the cluster is looked at, and that of the machine, in seconds since
/// 1970.
struct Moment {
    now: i64,
    clock: i64,
    /// How far the machine's time is east of UTC, in seconds.
    utc_offset_s: i32,
    /// What is told of that.
    said: Option<String>,
}

impl Moment {
    /// The time that was set, or that of the CIB, or the present.
    fn of(document: &Document, set: Option<&str>) -> Self {
        let now = host::now();
        let clock = now.wall.0.div_euclid(1_000_000_000);
        let utc_offset_s = now.utc_offset_s;
        if let Some(text) = set {
            let here = Here { epoch_s: clock, utc_offset_s };
            let time = Time::parse(text, here).map(Time::epoch_s);
            if let Err(why) = &time {
                // As in the reference, it is the present then.
                print_error(&format!(
                    "crm_simulate: invalid --set-datetime, using the current time: {why}\n"
                ));
            }
            let said = Some(format!("Setting effective cluster time: {text}"));
            return Self { now: time.unwrap_or(clock), clock, utc_offset_s, said };
        }
        let original = document.root().attr("execution-date");
        let original = original.and_then(|text| text.parse::<i64>().ok());
        let Some(original) = original.filter(|original| *original != 0) else {
            return Self { now: clock, clock, utc_offset_s, said: None };
        };
        let when = Time::from_epoch(original).show(Style::UTC);
        let said = Some(format!("Using the original execution date of: {when}"));
        Self { now: original, clock, utc_offset_s, said }
    }

    /// How a CIB is looked at; private parameters are known of a running cluster only.
    fn view(&self, settings: &Settings<'_>) -> View {
        let (now, utc_offset_s, feature_set) = (self.now, self.utc_offset_s, settings.feature_set);
        let sanitized = settings.source != Source::Live;
        View { now, utc_offset_s, sanitized, feature_set, ..crate::sched_view::base() }
    }
}

/// Reads the cluster in a document.
fn read(
    document: &Document,
    settings: &Settings<'_>,
    moment: &Moment,
    screen: &mut Screen<'_>,
) -> Result<Cluster, Failure> {
    moment.said.iter().for_each(|said| screen.info(said));
    let view = View { said: screen.log.said, ..moment.view(settings) };
    let is_live = settings.source == Source::Live
        && crate::cib_source::Place::of_environment() == crate::cib_source::Place::Live;
    let live = is_live.then(|| planner::predicted(document, view));
    let document = live.as_ref().unwrap_or(document);
    let cluster = match settings.explain {
        Some(_) => Cluster::unpack_with_reasons(document, view),
        None => Cluster::unpack_at(document, view),
    };
    let cluster = cluster.map_err(|why| (ExitCode::ERROR, format!("crm_simulate: {why}")))?;
    screen.log.tell(&cluster.reports, 0);
    cluster.messages.iter().for_each(|message| screen.info(message));
    Ok(cluster)
}

/// Scores and capacities.
fn tell(settings: &Settings<'_>, plan: &Plan, screen: &mut Screen<'_>) {
    let (title, name) = match (settings.scores, settings.utilization) {
        (true, true) => {
            ("Assignment Scores and Utilization Information", "allocations_utilizations")
        }
        (true, false) => ("Assignment Scores", "allocations"),
        (false, true) => ("Utilization Information", "utilizations"),
        (false, false) => return,
    };
    let (entries, elements) = printer::told(plan.told(), screen.quiet);
    screen.list(title, entries, Element::new(name).with_children(elements));
}

fn save_graph(settings: &Settings<'_>, plan: &Plan) -> Result<(), Failure> {
    let failed = |code: ReturnCode, why: String| (code.exit(), format!("crm_simulate: {why}"));
    if let Some(path) = settings.given.value("save-graph") {
        let graph = plan.graph().to_document();
        let graph = graph.map_err(|why| failed(ReturnCode::GRAPH_ERROR, why.to_string()))?;
        std::fs::write(path, graph.to_text(Form::FORMATTED))
            .map_err(|why| failed(ReturnCode::GRAPH_ERROR, format!("{path}: {why}")))?;
    }
    if let Some(path) = settings.given.value("save-dotfile") {
        let (all, verbose) = (settings.given.has("all-actions"), settings.given.has("verbose"));
        std::fs::write(path, plan.drawing(all, verbose))
            .map_err(|why| failed(ReturnCode::DOT_ERROR, format!("{path}: {why}")))?;
    }
    Ok(())
}
