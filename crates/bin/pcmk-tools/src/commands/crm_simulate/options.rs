//! The command line: what is asked for.

use pcmk_types::FeatureSet;
use pcmk_types::codes::ExitCode;

use crate::arguments::{Opt, Parsed};
use crate::cib_source::Place;
use crate::common::{Group, OUTPUT_GROUP};
use crate::explain::Asked;

const OPERATIONS: &[Opt] = &[
    Opt::new("run", 'R', "Run the scheduler and show the actions that the cluster would take"),
    Opt::new(
        "simulate",
        'S',
        "Simulate the transition and show the resulting status; implies --run",
    ),
    Opt::new(
        "in-place",
        'X',
        "Simulate the transition and write the resulting CIB back to the input file or shadow copy",
    ),
    Opt::new("show-attrs", 'A', "Include node attributes in the cluster status"),
    Opt::new(
        "show-failcounts",
        'c',
        "Include fail counts and failed actions in the cluster status",
    ),
    Opt::new("show-scores", 's', "Show each resource's score on each node; implies --run"),
    Opt::new(
        "show-utilization",
        'U',
        "Show node capacities and how much of them resources use; implies --run",
    ),
    Opt::long_only(
        "explain",
        "Explain the placement of RESOURCE; implies --run and may be repeated",
    )
    .takes("RESOURCE"),
    Opt::long_only(
        "explain-all",
        "Explain the placement of all resources and any fencing; implies --run",
    ),
    Opt::long_only(
        "feature-set",
        "Plan and print as a cluster with the feature set VERSION would, whatever the input says",
    )
    .takes("VERSION"),
    Opt::new(
        "profile",
        'P',
        "Run the scheduler on every .xml file in DIR and print the CPU time for each",
    )
    .takes("DIR"),
    Opt::new("repeat", 'N', "With --profile, schedule each file N times (default: 1)").takes("N"),
    // From when it had to be asked for.
    Opt::new("pending", 'j', ""),
];

const SYNTHETIC: &[Opt] = &[
    Opt::new("node-up", 'u', "Simulate that NODE joins the cluster; an unknown node is added")
        .takes("NODE"),
    Opt::new("node-down", 'd', "Simulate that NODE leaves the cluster cleanly").takes("NODE"),
    Opt::new("node-fail", 'f', "Simulate that NODE fails").takes("NODE"),
    Opt::new(
        "op-inject",
        'i',
        "Record the result RESOURCE_ACTION_INTERVAL@NODE=RC, such as web_monitor_10000@n1=7, \
         before scheduling",
    )
    .takes("OPSPEC"),
    Opt::new(
        "op-fail",
        'F',
        "Make the action RESOURCE_ACTION_INTERVAL@NODE=RC fail if the transition runs it; implies \
         --simulate",
    )
    .takes("OPSPEC"),
    Opt::new(
        "set-datetime",
        't',
        "Evaluate rules at this ISO 8601 time (default: the CIB's execution-date, or now)",
    )
    .takes("DATETIME"),
    Opt::new(
        "quorum",
        'q',
        "Set quorum to true or false; ignored without a --node-*, --ticket-*, --op-inject or \
         --watchdog option",
    )
    .takes("BOOLEAN"),
    Opt::new("watchdog", 'w', "Set the cluster option have-watchdog to true or false")
        .takes("BOOLEAN"),
    Opt::new("ticket-grant", 'g', "Simulate that TICKET is granted").takes("TICKET"),
    Opt::new("ticket-revoke", 'r', "Simulate that TICKET is revoked").takes("TICKET"),
    Opt::new("ticket-standby", 'b', "Simulate that TICKET is put in standby").takes("TICKET"),
    Opt::new("ticket-activate", 'e', "Simulate that TICKET leaves standby").takes("TICKET"),
];

const ARTIFACTS: &[Opt] = &[
    Opt::new(
        "save-input",
        'I',
        "Write the scheduler's input CIB, including the simulated events, to FILE",
    )
    .takes("FILE"),
    Opt::new(
        "save-output",
        'O',
        "Write the resulting CIB to FILE; use --simulate to include the transition's results",
    )
    .takes("FILE"),
    Opt::new("save-graph", 'G', "Write the transition graph to FILE as XML; implies --run")
        .takes("FILE"),
    Opt::new(
        "save-dotfile",
        'D',
        "Write the transition graph to FILE in Graphviz DOT format; implies --run",
    )
    .takes("FILE"),
    Opt::new(
        "all-actions",
        'a',
        "With --save-dotfile, include actions that the transition does not need",
    ),
];

const SOURCES: &[Opt] = &[
    Opt::new(
        "live-check",
        'L',
        "Read the CIB from the running cluster, or from CIB_shadow or CIB_file if one is set",
    ),
    Opt::new("xml-file", 'x', "Read the CIB from FILE, which may be compressed with bzip2")
        .takes("FILE"),
    Opt::new("xml-pipe", 'p', "Read the CIB from standard input (the default)"),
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
    &[Opt::new("quiet", 'Q', "Omit the cluster status and the lists of actions")];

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
    /// What `--feature-set` selects.
    pub(super) feature_set: Option<FeatureSet>,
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
        let feature_set = given.value("feature-set").map(FeatureSet::parse_supported).transpose();
        Ok(Self {
            given,
            feature_set: feature_set.map_err(|why| (ExitCode::USAGE, why.to_string()))?,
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
