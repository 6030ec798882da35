//! The command line: what is asked for.

use pcmk_types::codes::ExitCode;

use crate::arguments::{Opt, Parsed};
use crate::cib_source::Place;
use crate::common::{Group, OUTPUT_GROUP};
use crate::explain::Asked;

const fn flag(long: &'static str, short: char, help: &'static str) -> Opt {
    Opt { long, short: Some(short), value: None, help }
}

const fn with(long: &'static str, short: char, value: &'static str, help: &'static str) -> Opt {
    Opt { long, short: Some(short), value: Some(value), help }
}

const OPERATIONS: &[Opt] = &[
    flag("run", 'R', "Run the scheduler and show the actions that the cluster would take"),
    flag("simulate", 'S', "Simulate the transition and show the resulting status; implies --run"),
    flag(
        "in-place",
        'X',
        "Simulate the transition and write the resulting CIB back to the input file or shadow copy",
    ),
    flag("show-attrs", 'A', "Include node attributes in the cluster status"),
    flag("show-failcounts", 'c', "Include fail counts and failed actions in the cluster status"),
    flag("show-scores", 's', "Show each resource's score on each node; implies --run"),
    flag(
        "show-utilization",
        'U',
        "Show node capacities and how much of them resources use; implies --run",
    ),
    Opt {
        long: "explain",
        short: None,
        value: Some("RESOURCE"),
        help: "Explain the placement of RESOURCE; implies --run and may be repeated",
    },
    Opt {
        long: "explain-all",
        short: None,
        value: None,
        help: "Explain the placement of all resources and any fencing; implies --run",
    },
    with(
        "profile",
        'P',
        "DIR",
        "Run the scheduler on every .xml file in DIR and print the CPU time for each",
    ),
    with("repeat", 'N', "N", "With --profile, schedule each file N times (default: 1)"),
    // From when it had to be asked for.
    Opt { long: "pending", short: Some('j'), value: None, help: "" },
];

const SYNTHETIC: &[Opt] = &[
    with("node-up", 'u', "NODE", "Simulate that NODE joins the cluster; an unknown node is added"),
    with("node-down", 'd', "NODE", "Simulate that NODE leaves the cluster cleanly"),
    with("node-fail", 'f', "NODE", "Simulate that NODE fails"),
    with(
        "op-inject",
        'i',
        "OPSPEC",
        "Record the result RESOURCE_ACTION_INTERVAL@NODE=RC, such as web_monitor_10000@n1=7, \
         before scheduling",
    ),
    with(
        "op-fail",
        'F',
        "OPSPEC",
        "Make the action RESOURCE_ACTION_INTERVAL@NODE=RC fail if the transition runs it; implies \
         --simulate",
    ),
    with(
        "set-datetime",
        't',
        "DATETIME",
        "Evaluate rules at this ISO 8601 time (default: the CIB's execution-date, or now)",
    ),
    with(
        "quorum",
        'q',
        "BOOLEAN",
        "Set quorum to true or false; ignored without a --node-*, --ticket-*, --op-inject or \
         --watchdog option",
    ),
    with("watchdog", 'w', "BOOLEAN", "Set the cluster option have-watchdog to true or false"),
    with("ticket-grant", 'g', "TICKET", "Simulate that TICKET is granted"),
    with("ticket-revoke", 'r', "TICKET", "Simulate that TICKET is revoked"),
    with("ticket-standby", 'b', "TICKET", "Simulate that TICKET is put in standby"),
    with("ticket-activate", 'e', "TICKET", "Simulate that TICKET leaves standby"),
];

const ARTIFACTS: &[Opt] = &[
    with(
        "save-input",
        'I',
        "FILE",
        "Write the scheduler's input CIB, including the simulated events, to FILE",
    ),
    with(
        "save-output",
        'O',
        "FILE",
        "Write the resulting CIB to FILE; use --simulate to include the transition's results",
    ),
    with("save-graph", 'G', "FILE", "Write the transition graph to FILE as XML; implies --run"),
    with(
        "save-dotfile",
        'D',
        "FILE",
        "Write the transition graph to FILE in Graphviz DOT format; implies --run",
    ),
    flag(
        "all-actions",
        'a',
        "With --save-dotfile, include actions that the transition does not need",
    ),
];

const SOURCES: &[Opt] = &[
    flag(
        "live-check",
        'L',
        "Read the CIB from the running cluster, or from CIB_shadow or CIB_file if one is set",
    ),
    with("xml-file", 'x', "FILE", "Read the CIB from FILE, which may be compressed with bzip2"),
    flag("xml-pipe", 'p', "Read the CIB from standard input (the default)"),
];

/// Options by what they are about.
pub(super) const GROUPS: &[Group] = &[
    OUTPUT_GROUP,
    Group { help: "help-operations", title: "Scheduling and Display Options", options: OPERATIONS },
    Group { help: "help-synthetic", title: "Simulated Events", options: SYNTHETIC },
    Group { help: "help-artifact", title: "Output Files", options: ARTIFACTS },
    Group { help: "help-source", title: "CIB Source", options: SOURCES },
];

/// What belongs to all of them.
pub(super) const OPTIONS: &[Opt] =
    &[flag("quiet", 'Q', "Omit the cluster status and the lists of actions")];

/// Where the CIB comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Source {
    /// What the environment says: the cluster's, or a file's.
    Live,
    /// Standard input.
    Standard,
    /// A file.
    File(String),
}

/// How far it goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Extent {
    /// The status alone.
    Status,
    /// What would be done.
    Plan,
    /// What would come of it.
    Simulation,
}

/// A command line, taken apart.
#[derive(Debug)]
pub(super) struct Settings<'a> {
    pub(super) given: &'a Parsed,
    pub(super) source: Source,
    pub(super) extent: Extent,
    /// Only what is asked for is printed; never of XML.
    pub(super) quiet: bool,
    pub(super) scores: bool,
    pub(super) utilization: bool,
    /// What is explained.
    pub(super) explain: Option<Asked>,
    /// How often each file of a profile is worked out.
    pub(super) repeat: u32,
}

impl<'a> Settings<'a> {
    /// Takes a command line apart.
    ///
    /// # Errors
    /// Why it cannot be understood.
    pub(super) fn of(given: &'a Parsed) -> Result<Self, (ExitCode, String)> {
        let explain = asked(given);
        let any = |names: &[&str]| names.iter().any(|name| given.has(name));
        let extent = if any(&["simulate", "in-place", "op-fail"]) {
            Extent::Simulation
        } else if any(&["run", "show-scores", "show-utilization", "save-graph", "save-dotfile"])
            || explain.is_some()
        {
            Extent::Plan
        } else {
            Extent::Status
        };
        Ok(Self {
            given,
            source: source(given),
            extent,
            quiet: given.has("quiet"),
            scores: given.has("show-scores"),
            utilization: given.has("show-utilization"),
            explain,
            repeat: repeat(given.value("repeat"))?,
        })
    }

    /// The values of an option that may be given several times, in order.
    pub(super) fn all(&self, name: &str) -> impl Iterator<Item = &'a str> {
        let of_name = self.given.options.iter().filter(move |(known, _)| *known == name);
        of_name.map(|(_, value)| value.as_str())
    }

    /// The file that `--in-place` reads and writes: that of `--xml-file`, or with
    /// `--live-check` the active shadow copy or `CIB_file`. A running cluster has none.
    pub(super) fn in_place_file(&self) -> Option<String> {
        match &self.source {
            _ if !self.given.has("in-place") => None,
            Source::File(file) => Some(file.clone()),
            Source::Live => match Place::of_environment() {
                Place::File(path) => Some(path.to_string_lossy().into_owned()),
                Place::Live => None,
            },
            Source::Standard => None,
        }
    }
}

fn asked(given: &Parsed) -> Option<Asked> {
    if given.has("explain-all") {
        return Some(Asked::All);
    }
    let named = given.options.iter().filter(|(name, _)| *name == "explain");
    let names: Vec<String> = named.map(|(_, value)| value.clone()).collect();
    (!names.is_empty()).then_some(Asked::Only(names))
}

/// The last one given counts.
fn source(given: &Parsed) -> Source {
    let sources = ["live-check", "xml-file", "xml-pipe"];
    let last = given.options.iter().rev().find(|(name, _)| sources.contains(name));
    match last {
        Some(("live-check", _)) => Source::Live,
        Some(("xml-file", file)) if file != "-" => Source::File(file.clone()),
        _ => Source::Standard,
    }
}

fn repeat(given: Option<&str>) -> Result<u32, (ExitCode, String)> {
    let Some(text) = given else { return Ok(1) };
    let number: i64 = text
        .parse()
        .map_err(|_| (ExitCode::USAGE, format!("Cannot parse integer value “{text}” for -N")))?;
    Ok(u32::try_from(number.max(0)).unwrap_or(u32::MAX))
}
