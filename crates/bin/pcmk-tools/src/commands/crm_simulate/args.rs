//! The parsed command line of `crm_simulate`.

use pcmk_types::FeatureSet;
use planner::simulation::{NodeChange, TicketChange};
use scheduler::ScoreLogOptions;

use super::error::UsageError;
use crate::arguments::ParsedArgs;
use crate::cib_source::CibLocation;
use crate::explain;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Command<'a> {
    /// Processes one CIB, up to [`Args::last_stage`].
    #[default]
    Simulate,
    /// Measures the scheduler on each CIB in a directory.
    Profile { directory: &'a str },
}

/// Where the input CIB comes from.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) enum Source {
    /// The running cluster, or the file that `CIB_shadow` or `CIB_file` names.
    Live,
    #[default]
    Stdin,
    File(String),
}

/// The stages of a simulation. Each includes the earlier ones.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    /// Shows the status, and injects the events.
    #[default]
    Status,
    /// Runs the scheduler.
    Schedule,
    /// Simulates the transition, and shows the resulting status.
    Execute,
}

/// The events that are injected before the scheduler runs.
#[derive(Debug, Default)]
pub(super) struct Injections<'a> {
    pub(super) quorum: Option<&'a str>,
    pub(super) watchdog: Option<&'a str>,
    pub(super) nodes: Vec<(NodeChange, &'a str)>,
    pub(super) tickets: Vec<(TicketChange, &'a str)>,
    /// Operation results, as `RESOURCE_ACTION_INTERVAL@NODE=RC`.
    pub(super) results: Vec<&'a str>,
}

impl Injections<'_> {
    /// Whether there is nothing to inject. As upstream, this ignores `--quorum` on its own.
    pub(super) fn is_empty(&self) -> bool {
        self.watchdog.is_none()
            && self.nodes.is_empty()
            && self.tickets.is_empty()
            && self.results.is_empty()
    }
}

#[derive(Debug, Default)]
pub(super) struct Args<'a> {
    pub(super) command: Command<'a>,
    pub(super) source: Source,
    pub(super) last_stage: Stage,
    pub(super) injections: Injections<'a>,
    /// The actions of the transition that fail, as `RESOURCE_ACTION_INTERVAL@NODE=RC`.
    pub(super) failures: Vec<&'a str>,
    pub(super) datetime: Option<&'a str>,
    /// Overrides the feature set of the input.
    pub(super) feature_set: Option<FeatureSet>,
    /// How many times `--profile` schedules each file.
    pub(super) repeat: u32,
    /// Omits the status and the lists of actions from text output. XML is always complete.
    pub(super) quiet: bool,
    pub(super) verbosity: usize,
    pub(super) show_attributes: bool,
    pub(super) show_failures: bool,
    pub(super) show_scores: bool,
    pub(super) show_utilization: bool,
    /// The resources whose placement is explained.
    pub(super) explain: Option<explain::ExplainScope>,
    pub(super) in_place: bool,
    pub(super) save_input: Option<&'a str>,
    pub(super) save_output: Option<&'a str>,
    pub(super) save_graph: Option<&'a str>,
    pub(super) save_dotfile: Option<&'a str>,
    /// Whether the DOT file includes the actions that the transition does not need.
    pub(super) all_actions: bool,
}

impl<'a> Args<'a> {
    /// Interprets the options. Of a repeated option with a single value, only the last one is
    /// used and validated.
    pub(super) fn parse(parsed: &'a ParsedArgs) -> Result<Self, UsageError> {
        let mut args = Self::default();
        let (mut feature_set, mut repeat) = (None, None);
        let (mut explained, mut explain_all) = (Vec::new(), false);
        for (name, value) in &parsed.options {
            let (value, inject) = (value.as_str(), &mut args.injections);
            match *name {
                "run" => args.last_stage = args.last_stage.max(Stage::Schedule),
                "simulate" => args.last_stage = Stage::Execute,
                "in-place" => args.in_place = true,
                "show-attrs" => args.show_attributes = true,
                "show-failcounts" => args.show_failures = true,
                "show-scores" => args.show_scores = true,
                "show-utilization" => args.show_utilization = true,
                "explain" => explained.push(value.to_owned()),
                "explain-all" => explain_all = true,
                "feature-set" => feature_set = Some(value),
                "profile" => args.command = Command::Profile { directory: value },
                "repeat" => repeat = Some(value),
                "node-up" => inject.nodes.push((NodeChange::Up, value)),
                "node-down" => inject.nodes.push((NodeChange::Down, value)),
                "node-fail" => inject.nodes.push((NodeChange::Fail, value)),
                "op-inject" => inject.results.push(value),
                "op-fail" => args.failures.push(value),
                "set-datetime" => args.datetime = Some(value),
                "quorum" => inject.quorum = Some(value),
                "watchdog" => inject.watchdog = Some(value),
                "ticket-grant" => inject.tickets.push((TicketChange::Grant, value)),
                "ticket-revoke" => inject.tickets.push((TicketChange::Revoke, value)),
                "ticket-standby" => inject.tickets.push((TicketChange::Standby, value)),
                "ticket-activate" => inject.tickets.push((TicketChange::Activate, value)),
                "save-input" => args.save_input = Some(value),
                "save-output" => args.save_output = Some(value),
                "save-graph" => args.save_graph = Some(value),
                "save-dotfile" => args.save_dotfile = Some(value),
                "all-actions" => args.all_actions = true,
                "live-check" => args.source = Source::Live,
                "xml-file" if value != "-" => args.source = Source::File(value.to_owned()),
                "xml-file" | "xml-pipe" => args.source = Source::Stdin,
                "quiet" => args.quiet = true,
                "verbose" => args.verbosity += 1,
                _ => {}
            }
        }
        // Upstream applies the changes by kind, and those of one kind in command line order.
        args.injections.nodes.sort_by_key(|(change, _)| *change);
        args.injections.tickets.sort_by_key(|(change, _)| *change);
        args.explain = match explain_all {
            true => Some(explain::ExplainScope::All),
            false => (!explained.is_empty()).then_some(explain::ExplainScope::Only(explained)),
        };
        args.last_stage = args.last_stage.max(args.implied_stage());
        args.feature_set = feature_set.map(FeatureSet::parse_supported).transpose()?;
        args.repeat = repeat.map_or(Ok(1), parse_repeat)?;
        Ok(args)
    }

    /// The stage that the options other than `--run` and `--simulate` need.
    fn implied_stage(&self) -> Stage {
        let uses_plan = self.show_scores
            || self.show_utilization
            || self.save_graph.is_some()
            || self.save_dotfile.is_some()
            || self.explain.is_some();
        if self.in_place || !self.failures.is_empty() {
            Stage::Execute
        } else if uses_plan {
            Stage::Schedule
        } else {
            Stage::Status
        }
    }

    /// The details that the scheduler has to collect for the output.
    pub(super) fn scheduler_details(&self) -> ScoreLogOptions {
        ScoreLogOptions { scores: self.show_scores, utilization: self.show_utilization }
    }

    /// The file that `--in-place` reads and writes: that of `--xml-file`, or with
    /// `--live-check` the active shadow copy or `CIB_file`. A running cluster has none.
    pub(super) fn in_place_file(&self) -> Option<String> {
        match &self.source {
            _ if !self.in_place => None,
            Source::File(file) => Some(file.clone()),
            Source::Live => match CibLocation::from_environment() {
                CibLocation::File(path) => Some(path.to_string_lossy().into_owned()),
                CibLocation::Live => None,
            },
            Source::Stdin => None,
        }
    }
}

fn parse_repeat(text: &str) -> Result<u32, UsageError> {
    let number: i64 = text.parse().map_err(|_| UsageError::Repeat { value: text.to_owned() })?;
    Ok(u32::try_from(number.max(0)).unwrap_or(u32::MAX))
}
