//! The default command: shows the status, injects events, runs the scheduler and simulates the
//! transition, as far as the options request.

use std::hash::{BuildHasher, RandomState};
use std::path::Path;

use ha_xml::{Document, Element, Form};
use planner::simulation::SimulatedCib;
use sched_model::{Cluster, UnpackOptions};
use scheduler::Plan;
use transition::PassStatus;

use super::args::{Args, Source, Stage};
use super::clock::SimulationClock;
use super::error::CommandError;
use super::printer::Printer;
use super::sections::{self, StatusSections};
use super::transcript::Transcript;
use super::{inject, input};
use crate::cib_source::{self, CibLocation};
use crate::print::print_error;

pub(super) fn run(args: &Args<'_>, printer: Printer<'_>) -> Result<(), CommandError> {
    let in_place = args.in_place_file();
    let document = match &in_place {
        // A query would leave out what ACLs hide from CIB_user, and saving would then delete it.
        Some(file) => input::read(&Source::File(file.clone()), args.feature_set)?,
        None => input::read(&args.source, args.feature_set)?,
    };
    if in_place.is_none() && args.in_place {
        print_error("crm_simulate: --in-place has no effect without a file or shadow copy\n");
    }
    let output_file = in_place.as_deref().or(args.save_output);
    if let Some(path) = output_file {
        // The file must exist even if the simulation changes nothing, or fails.
        save_output(path, &document)?;
    }
    let stated = sched_model::feature_set_of(&document).unwrap_or_default();
    let clock = SimulationClock::new(&document, args.datetime);
    let cib = SimulatedCib::new(document, args.feature_set.unwrap_or(stated))
        .with_index_seed(RandomState::new().hash_one(()));
    let mut simulation = Simulation { args, printer, cib, clock };
    let result = simulation.run_stages();
    if let Some(path) = output_file.filter(|_| simulation.cib.is_changed()) {
        save_output(path, simulation.cib.document())?;
    }
    leak(simulation.cib);
    result
}

struct Simulation<'a, 'out> {
    args: &'a Args<'a>,
    printer: Printer<'out>,
    cib: SimulatedCib,
    clock: SimulationClock,
}

impl Simulation<'_, '_> {
    fn run_stages(&mut self) -> Result<(), CommandError> {
        let args = self.args;
        let mut cluster = self.unpack()?;
        if self.printer.prints_all_sections() {
            self.printer.banner(&cluster);
            let parts = StatusSections { pending: true, ..self.status_sections() };
            let (entries, element) =
                sections::cluster_status(&mut cluster, "cluster_status", parts);
            self.printer.section("Current cluster status", entries, element);
        }
        if !args.injections.is_empty() {
            self.inject(&cluster)?;
            cluster = self.unpack()?;
        }
        if let Some(path) = args.save_input {
            cib_source::save(Path::new(path), self.cib.document())
                .map_err(|error| CommandError::SaveInput { path: path.into(), error })?;
        }
        if args.last_stage == Stage::Status {
            return Ok(());
        }
        let plan = self.schedule(cluster)?;
        let result = if args.last_stage == Stage::Execute { self.execute(&plan) } else { Ok(()) };
        leak(plan);
        result
    }

    /// Unpacks the simulated CIB in its present state, and prints the messages about it.
    fn unpack(&mut self) -> Result<Cluster, CommandError> {
        self.clock.notice.iter().for_each(|notice| self.printer.info(notice));
        let unpack_options = UnpackOptions {
            warned_once: self.printer.logged_warnings,
            ..self.clock.unpack_options(self.args)
        };
        // The planner corrects the input as the DC would. A file is read as upstream reads it.
        let is_live = self.args.source == Source::Live
            && CibLocation::from_environment() == CibLocation::Live;
        let corrected = is_live.then(|| planner::predicted(self.cib.document(), unpack_options));
        let document = corrected.as_ref().unwrap_or(self.cib.document());
        let cluster = match self.args.explain {
            Some(_) => Cluster::unpack_with_reasons(document, unpack_options)?,
            None => Cluster::unpack_with_options(document, unpack_options)?,
        };
        self.printer.log_reports(&cluster.reports, 0);
        cluster.messages.iter().for_each(|message| self.printer.info(message));
        Ok(cluster)
    }

    fn status_sections(&self) -> StatusSections {
        let (attributes, failures) = (self.args.show_attributes, self.args.show_failures);
        StatusSections { pending: false, attributes, failures }
    }

    fn inject(&mut self, cluster: &Cluster) -> Result<(), CommandError> {
        let (injections, now_s) = (&self.args.injections, self.clock.wall_s);
        let mut transcript = Transcript::default();
        let result = inject::inject(injections, &mut self.cib, cluster, now_s, &mut transcript);
        self.printer.transcript("Performing Requested Modifications", "modifications", transcript);
        result
    }

    /// Runs the scheduler, and prints and saves its results.
    fn schedule(&mut self, cluster: Cluster) -> Result<Plan, CommandError> {
        let logged_reports = cluster.reports.count();
        let mut plan = crate::planning::plan(cluster, self.args.scheduler_details());
        self.printer.log_reports(&plan.cluster().reports, logged_reports);
        self.print_scores(&plan);
        save_graph(self.args, &plan)?;
        if self.printer.prints_all_sections() {
            let (entries, element) = sections::transition_summary(&mut plan);
            self.printer.section("Transition Summary", entries, element);
        }
        if let (Some(selection), Some(explanation)) = (&self.args.explain, plan.explanation()) {
            let (entries, element) = crate::explain::explain_plan(&plan, &explanation, selection)
                .map_err(CommandError::UnknownResource)?;
            self.printer.section("Explanation", entries, element);
        }
        Ok(plan)
    }

    fn print_scores(&mut self, plan: &Plan) {
        let (title, name) = match (self.args.show_scores, self.args.show_utilization) {
            (true, true) => {
                ("Assignment Scores and Utilization Information", "allocations_utilizations")
            }
            (true, false) => ("Assignment Scores", "allocations"),
            (false, true) => ("Utilization Information", "utilizations"),
            (false, false) => return,
        };
        let (entries, elements) = sections::scores(plan.score_log(), self.printer.quiet);
        self.printer.section(title, entries, Element::new(name).with_children(elements));
    }

    /// Simulates the transition, and prints its actions and the resulting status.
    fn execute(&mut self, plan: &Plan) -> Result<(), CommandError> {
        let mut transcript = Transcript::default();
        let mut record = |event: planner::simulation::Event<'_>| transcript.record(event);
        let result = self.cib.execute(plan, &self.args.failures, self.clock.wall_s, &mut record);
        if let Ok(last_pass) = result
            && last_pass != PassStatus::Complete
        {
            let state = if last_pass == PassStatus::Pending { "pending" } else { "terminated" };
            transcript.error(format!("Transition failed: {state}"));
            transcript.error("An invalid transition was produced".into());
        }
        self.printer.transcript("Executing Cluster Transition", "transition", transcript);
        let is_complete = result? == PassStatus::Complete;
        if self.printer.prints_all_sections() {
            let (mut cluster, parts) = (self.unpack()?, self.status_sections());
            let (entries, element) =
                sections::cluster_status(&mut cluster, "revised_cluster_status", parts);
            self.printer.section("Revised Cluster Status", entries, element);
            leak(cluster);
        }
        if is_complete { Ok(()) } else { Err(CommandError::InvalidTransition) }
    }
}

fn save_output(path: &str, document: &Document) -> Result<(), CommandError> {
    cib_source::save(Path::new(path), document)
        .map_err(|error| CommandError::SaveOutput { path: path.into(), error })
}

fn save_graph(args: &Args<'_>, plan: &Plan) -> Result<(), CommandError> {
    if let Some(path) = args.save_graph {
        let graph = plan.graph().to_document().map_err(CommandError::BuildGraph)?;
        std::fs::write(path, graph.to_text(Form::FORMATTED))
            .map_err(|error| CommandError::SaveGraph { path: path.into(), error })?;
    }
    if let Some(path) = args.save_dotfile {
        std::fs::write(path, plan.to_dot(args.all_actions, args.verbosity > 0))
            .map_err(|error| CommandError::SaveDotfile { path: path.into(), error })?;
    }
    Ok(())
}

/// Skips the destructor of a large value, because the process is about to exit. Freeing it piece
/// by piece would add about a seventh of the scheduler's run time.
fn leak<T>(value: T) {
    std::mem::forget(value);
}
