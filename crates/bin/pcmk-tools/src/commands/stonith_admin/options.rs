//! The command line of `stonith_admin`.

use crate::arguments::{Opt, Parsed};
use crate::common::{Group, Tool};

/// Differs from the other tools' group in offering HTML.
const OUTPUT: Group = Group {
    help: "help-output",
    title: "Output Options",
    options: &[
        Opt::long_only("output-as", "Set the output format: text (default), html, xml or none")
            .takes("FORMAT"),
        Opt::long_only(
            "output-to",
            "Write the output to the file DEST (default: -, standard output)",
        )
        .takes("DEST"),
        Opt::long_only("text-fancy", "Add headings and bullets to lists in text output"),
    ],
};

const DEFINITION: Group = Group {
    help: "help-definition",
    title: "Device and Topology Commands",
    options: &[
        Opt::new(
            "register",
            'R',
            "Register a fence device with this node's fencer; requires --agent",
        )
        .takes("DEVICE"),
        Opt::new("deregister", 'D', "Remove a fence device from this node's fencer")
            .takes("DEVICE"),
        Opt::new(
            "register-level",
            'r',
            "Add a fencing level for TARGET (NODE, @PATTERN or ATTR=VALUE); requires --index and \
             --device",
        )
        .takes("TARGET"),
        Opt::new("deregister-level", 'd', "Remove the fencing level --index of TARGET")
            .takes("TARGET"),
    ],
};

const QUERIES: Group = Group {
    help: "help-queries",
    title: "Queries",
    options: &[
        Opt::new("list", 'l', "List the registered devices that can fence HOST").takes("HOST"),
        Opt::new(
            "list-registered",
            'L',
            "List the devices that are registered with this node's fencer",
        ),
        Opt::new("list-installed", 'I', "List the fence agents that are installed on this node"),
        Opt::new("list-targets", 's', "List the targets that DEVICE reports it can fence")
            .takes("DEVICE"),
        Opt::new("metadata", 'M', "Print the metadata of --agent"),
        Opt::new("query", 'Q', "Check DEVICE, and exit with 0 if it responds").takes("DEVICE"),
        Opt::new(
            "history",
            'H',
            "Show the last successful fencing of NODE ('*' for any node), or all events with \
             --verbose",
        )
        .takes("NODE"),
        Opt::new("last", 'h', "Print when NODE was last fenced successfully").takes("NODE"),
        Opt::new(
            "validate",
            'K',
            "Have --agent validate the parameters from --option and --env-option",
        ),
    ],
};

const FENCING: Group = Group {
    help: "help-fence",
    title: "Fencing Commands",
    options: &[
        Opt::new("fence", 'F', "Fence HOST with the off action, and wait for the result")
            .takes("HOST"),
        Opt::new("unfence", 'U', "Unfence HOST with the on action, and wait for the result")
            .takes("HOST"),
        Opt::new("reboot", 'B', "Fence HOST with the reboot action, and wait for the result")
            .takes("HOST"),
        Opt::new(
            "confirm",
            'C',
            "Declare HOST fenced without fencing it; this can corrupt data unless HOST is really \
             off",
        )
        .takes("HOST"),
    ],
};

const ADDITIONAL: Group = Group {
    help: "help-additional",
    title: "Command Modifiers",
    options: &[
        Opt::new("cleanup", 'c', "With --history, clear the fencing history instead of showing it"),
        Opt::new(
            "broadcast",
            'b',
            "With --history, have all nodes synchronize their fencing histories",
        ),
        Opt::new(
            "agent",
            'a',
            "Fence agent for --register, --metadata or --validate, such as fence_xvm",
        )
        .takes("AGENT"),
        Opt::new(
            "option",
            'o',
            "Device parameter NAME=VALUE for --register or --validate; may be repeated",
        )
        .takes("PARAM"),
        Opt::new(
            "env-option",
            'e',
            "Like --option, but read the value of PARAM from the environment variable \
             OCF_RESKEY_PARAM",
        )
        .takes("PARAM"),
        Opt::new(
            "tag",
            'T',
            "Identify this client as stonith_admin.TAG in logs and the fencing history",
        )
        .takes("TAG"),
        Opt::new(
            "device",
            'v',
            "Device for --register-level (may be repeated), or the one whose secrets --validate \
             uses",
        )
        .takes("DEVICE"),
        Opt::new("index", 'i', "Number of the fencing level, from 1 to 9").takes("LEVEL"),
        Opt::new("timeout", 't', "Timeout for fencing, queries and validation (default: 120)")
            .takes("SECONDS"),
        Opt::new(
            "delay",
            'y',
            "Wait this long before fencing (default: 0); -1 also disables the devices' own delays",
        )
        .takes("SECONDS"),
        Opt::new("as-node-id", 'n', "With --last, treat NODE as a node ID instead of a name"),
        Opt::long_only(
            "tolerance",
            "Skip fencing if the same action on HOST succeeded within this time (default: 0)",
        )
        .takes("SECONDS"),
    ],
};

const OWN: &[Opt] =
    &[Opt::new("quiet", 'q', "Omit progress messages, and print --history as seconds since 1970")];

/// What the tool is.
pub(super) fn tool(called: &str) -> Tool<'_> {
    Tool {
        called,
        name: "stonith_admin",
        arguments: "",
        summary: "fence nodes, manage fence devices and show the fencing history",
        verbose_help: "With --history, print all events",
        groups: &[OUTPUT, DEFINITION, QUERIES, FENCING, ADDITIONAL],
        options: OWN,
    }
}

/// What is to be done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Installed,
    Registered(Option<String>),
    Query(String),
    Targets(String),
    Register(String),
    Deregister(String),
    Level { target: String, add: bool },
    Metadata,
    Validate,
    Fence { target: String, action: &'static str },
    Confirm(String),
    Last(String),
    History(String),
}

/// The command line.
#[derive(Clone, Debug)]
pub(super) struct Asked {
    pub(super) action: Action,
    /// What the fencer is told that we are.
    pub(super) name: String,
    pub(super) agent: Option<String>,
    pub(super) params: Vec<(String, String)>,
    pub(super) devices: Vec<String>,
    pub(super) level: i32,
    pub(super) timeout_s: i64,
    pub(super) tolerance_s: i64,
    pub(super) delay_s: i64,
    pub(super) cleanup: bool,
    pub(super) broadcast: bool,
    pub(super) by_number: bool,
    pub(super) quiet: bool,
    pub(super) verbose: bool,
    /// Lists with titles and marks.
    pub(super) fancy: bool,
}

/// Reads the command line. Where several things are asked for, the reference's order
/// decides.
///
/// # Errors
/// What is wrong with it.
pub(super) fn read(given: &Parsed, verbosity: usize) -> Result<Asked, String> {
    let text = |name: &str| given.value(name).map(str::to_owned);
    let action = action(given).ok_or("No command given; --help-all lists the commands")?;
    let agent = text("agent");
    let needs_agent = matches!(action, Action::Validate | Action::Metadata | Action::Register(_));
    if needs_agent && agent.is_none() {
        return Err("Please specify an agent to query using -a,--agent [value]".into());
    }
    let number = |name: &str, default: i64| match given.value(name) {
        None => Ok(default),
        Some(text) => text.trim().parse().map_err(|_| {
            let option = given.spelling(name);
            format!("Cannot parse integer value “{text}” for {option}")
        }),
    };
    let tolerance = given.value("tolerance").and_then(pcmk_types::interval::milliseconds);
    Ok(Asked {
        name: text("tag").map_or("stonith_admin".into(), |tag| format!("stonith_admin.{tag}")),
        params: params(given)?,
        devices: given
            .options
            .iter()
            .filter(|(name, _)| *name == "device")
            .map(|(_, v)| v.clone())
            .collect(),
        level: i32::try_from(number("index", 0)?).unwrap_or(-1),
        timeout_s: number("timeout", 120)?,
        tolerance_s: tolerance.unwrap_or(0) / 1000,
        delay_s: number("delay", 0)?,
        cleanup: given.has("cleanup"),
        broadcast: given.has("broadcast"),
        by_number: given.has("as-node-id"),
        quiet: given.has("quiet"),
        verbose: verbosity > 0,
        fancy: given.has("text-fancy"),
        agent,
        action,
    })
}

fn action(given: &Parsed) -> Option<Action> {
    let text = |name: &str| given.value(name).map(str::to_owned);
    let level = |name: &str, add| text(name).map(|target| Action::Level { target, add });
    let fence = |name: &str, action| text(name).map(|target| Action::Fence { target, action });
    let flag = |name: &str, action: Action| given.has(name).then_some(action);
    level("deregister-level", false)
        .or_else(|| level("register-level", true))
        .or_else(|| text("history").map(Action::History))
        .or_else(|| text("last").map(Action::Last))
        .or_else(|| text("confirm").map(Action::Confirm))
        .or_else(|| fence("unfence", "on"))
        .or_else(|| fence("fence", "off"))
        .or_else(|| fence("reboot", "reboot"))
        .or_else(|| flag("metadata", Action::Metadata))
        .or_else(|| text("list").map(|target| Action::Registered(Some(target))))
        .or_else(|| text("list-targets").map(Action::Targets))
        .or_else(|| text("deregister").map(Action::Deregister))
        .or_else(|| text("query").map(Action::Query))
        .or_else(|| text("register").map(Action::Register))
        .or_else(|| flag("list-registered", Action::Registered(None)))
        .or_else(|| flag("list-installed", Action::Installed))
        .or_else(|| flag("validate", Action::Validate))
}

fn params(given: &Parsed) -> Result<Vec<(String, String)>, String> {
    let mut params = Vec::new();
    for (name, value) in &given.options {
        match *name {
            "option" => {
                let bad = |why: &str| format!("Invalid option: -o {value}: {why}");
                let (name, value) = match value.split_once('=') {
                    Some(("", _)) => return Err(bad("Bad name/value pair given")),
                    None | Some((_, "")) => return Err(bad("Operation not permitted")),
                    Some(pair) => pair,
                };
                params.push((name.to_owned(), value.to_owned()));
            }
            "env-option" => {
                let found = std::env::var(format!("OCF_RESKEY_{value}"));
                let found = found.map_err(|_| format!("Invalid option: -e {value}"))?;
                params.push((value.clone(), found));
            }
            _ => {}
        }
    }
    Ok(params)
}
