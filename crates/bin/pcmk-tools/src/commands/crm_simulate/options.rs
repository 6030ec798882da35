//! The command line: what is asked for.

use ha_types::codes::ExitCode;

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
    flag("run", 'R', "Work out what the cluster would do"),
    flag("simulate", 'S', "And let it be done in thought, and show what comes of it"),
    flag("in-place", 'X', "Simulate and write the result to the input file or shadow copy"),
    flag("show-attrs", 'A', "Print the attributes of nodes"),
    flag("show-failcounts", 'c', "Print how often resources failed, and what failed"),
    flag("show-scores", 's', "Print the scores of resources on nodes"),
    flag("show-utilization", 'U', "Print the capacities of nodes and what is taken of them"),
    Opt {
        long: "explain",
        short: None,
        value: Some("RESOURCE"),
        help: "Say why a resource is placed as it is; also several times",
    },
    Opt {
        long: "explain-all",
        short: None,
        value: None,
        help: "Say why all resources are placed as they are, and nodes fenced",
    },
    with("profile", 'P', "DIR", "Work out all *.xml of a folder and print how long each takes"),
    with("repeat", 'N', "N", "With --profile: each as many times"),
    // From when it had to be asked for.
    Opt { long: "pending", short: Some('j'), value: None, help: "" },
];

const SYNTHETIC: &[Opt] = &[
    with("node-up", 'u', "NODE", "A node comes online"),
    with("node-down", 'd', "NODE", "A node leaves"),
    with("node-fail", 'f', "NODE", "A node fails"),
    with("op-inject", 'i', "OPSPEC", "This operation has had this result"),
    with("op-fail", 'F', "OPSPEC", "If this operation is run, it has this result"),
    with("set-datetime", 't', "DATETIME", "The time that it is, by ISO 8601"),
    with("quorum", 'q', "QUORUM", "true or false: there is quorum (beside another change)"),
    with("watchdog", 'w', "DEVICE", "true or false: there is a watchdog"),
    with("ticket-grant", 'g', "TICKET", "A ticket is granted"),
    with("ticket-revoke", 'r', "TICKET", "A ticket is revoked"),
    with("ticket-standby", 'b', "TICKET", "A ticket is on standby"),
    with("ticket-activate", 'e', "TICKET", "A ticket is on standby no longer"),
];

const ARTIFACTS: &[Opt] = &[
    with("save-input", 'I', "FILE", "Write the CIB that is worked on, changes included"),
    with("save-output", 'O', "FILE", "Write the CIB that comes of it"),
    with("save-graph", 'G', "FILE", "Write the transition's graph"),
    with("save-dotfile", 'D', "FILE", "Write a drawing of the graph for graphviz"),
    flag("all-actions", 'a', "With --save-dotfile: also actions that are not needed"),
];

const SOURCES: &[Opt] = &[
    flag("live-check", 'L', "The running cluster's CIB, or that of CIB_file or CIB_shadow"),
    with("xml-file", 'x', "FILE", "The CIB of a file"),
    flag("xml-pipe", 'p', "The CIB of standard input, as without any source"),
];

/// Options by what they are about.
pub(super) const GROUPS: &[Group] = &[
    OUTPUT_GROUP,
    Group { help: "help-operations", title: "Operations", options: OPERATIONS },
    Group { help: "help-synthetic", title: "What is pretended", options: SYNTHETIC },
    Group { help: "help-artifact", title: "What is written", options: ARTIFACTS },
    Group { help: "help-source", title: "Where the CIB comes from", options: SOURCES },
];

/// What belongs to all of them.
pub(super) const OPTIONS: &[Opt] = &[flag("quiet", 'Q', "Print only what is asked for")];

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
