//! The command line of `stonith_admin`.

use crate::arguments::{Opt, ParsedArgs};
use crate::tool::{OptionGroup, Tool};

/// The default of `--timeout`.
pub(super) const DEFAULT_TIMEOUT_S: i64 = 120;

/// The output options. Unlike the common group, they include HTML.
const OUTPUT: OptionGroup = OptionGroup {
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

const DEFINITION: OptionGroup = OptionGroup {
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

const QUERIES: OptionGroup = OptionGroup {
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

const FENCING: OptionGroup = OptionGroup {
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

const ADDITIONAL: OptionGroup = OptionGroup {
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

const OPTIONS: &[Opt] =
    &[Opt::new("quiet", 'q', "Omit progress messages, and print --history as seconds since 1970")];

pub(super) fn tool(argv0: &str) -> Tool<'_> {
    Tool {
        argv0,
        name: "stonith_admin",
        operands: "",
        summary: "fence nodes, manage fence devices and show the fencing history",
        verbose_help: "With --history, print all events",
        groups: &[OUTPUT, DEFINITION, QUERIES, FENCING, ADDITIONAL],
        options: OPTIONS,
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Command {
    ListInstalled,
    Metadata,
    Validate,
    /// Unlike the other requests to the fencer, this waits for a fencer that is still starting.
    Fence {
        target: String,
        action: FenceAction,
    },
    Fencer(FencerCommand),
}

impl Command {
    /// Whether the command changes a node's power state or the fencer's configuration.
    fn is_change(&self) -> bool {
        use FencerCommand::{Confirm, Deregister, DeregisterLevel, Register, RegisterLevel};
        matches!(
            self,
            Self::Fence { .. }
                | Self::Fencer(
                    Confirm { .. }
                        | Register { .. }
                        | Deregister { .. }
                        | RegisterLevel { .. }
                        | DeregisterLevel { .. }
                )
        )
    }
}

/// A command that fails at once if the fencer is not running.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum FencerCommand {
    /// Lists the registered devices, or only those that can fence `target`.
    ListRegistered {
        target: Option<String>,
    },
    Query {
        device: String,
    },
    ListTargets {
        device: String,
    },
    Register {
        device: String,
    },
    Deregister {
        device: String,
    },
    RegisterLevel {
        target: String,
    },
    DeregisterLevel {
        target: String,
    },
    Confirm {
        target: String,
    },
    Last {
        node: String,
    },
    History {
        node: String,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FenceAction {
    On,
    Off,
    Reboot,
}

impl FenceAction {
    /// The action's name in requests and for agents.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::On => "on",
            Self::Off => "off",
            Self::Reboot => "reboot",
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct StonithAdminArgs {
    pub(super) command: Command,
    /// The name under which the fencer logs this client's requests.
    pub(super) client_name: String,
    /// Set for the commands that need it, and otherwise possibly empty.
    pub(super) agent: String,
    pub(super) params: Vec<(String, String)>,
    pub(super) devices: Vec<String>,
    pub(super) level: i32,
    pub(super) timeout_s: i64,
    pub(super) tolerance_s: i64,
    pub(super) delay_s: i64,
    pub(super) cleanup: bool,
    pub(super) broadcast: bool,
    pub(super) as_node_id: bool,
    pub(super) quiet: bool,
    pub(super) verbose: bool,
    /// Whether lists in text output have a heading and bullets.
    pub(super) fancy: bool,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum UsageError {
    #[error("No command given; --help-all lists the commands")]
    NoCommand,
    #[error("Please specify an agent to query using -a,--agent [value]")]
    NoAgent,
    #[error("Cannot parse integer value “{value}” for {option}")]
    InvalidInteger { option: String, value: String },
    #[error("Invalid option: -o {0}: Bad name/value pair given")]
    ParameterWithoutName(String),
    #[error("Invalid option: -o {0}: Operation not permitted")]
    ParameterWithoutValue(String),
    #[error("--{0} cannot be combined with another target or command. Run them separately")]
    DroppedChange(&'static str),
    /// The environment has no `OCF_RESKEY_` variable for this parameter.
    #[error("Invalid option: -e {0}")]
    UnsetVariable(String),
}

impl StonithAdminArgs {
    pub(super) fn parse(parsed: &ParsedArgs) -> Result<Self, UsageError> {
        let command = parse_command(parsed).ok_or(UsageError::NoCommand)?;
        check_change_is_alone(parsed, &command)?;
        let needs_agent = matches!(
            command,
            Command::Validate | Command::Metadata | Command::Fencer(FencerCommand::Register { .. })
        );
        let agent = parsed.value("agent");
        if needs_agent && agent.is_none() {
            return Err(UsageError::NoAgent);
        }
        let integer = |name: &str, default: i64| match parsed.value(name) {
            None => Ok(default),
            Some(value) => value.trim().parse().map_err(|_| UsageError::InvalidInteger {
                option: parsed.spelling(name).to_owned(),
                value: value.to_owned(),
            }),
        };
        let tag = parsed.value("tag");
        let tolerance_ms = parsed.value("tolerance").and_then(pcmk_types::interval::milliseconds);
        Ok(Self {
            command,
            client_name: tag.map_or("stonith_admin".into(), |tag| format!("stonith_admin.{tag}")),
            agent: agent.unwrap_or_default().to_owned(),
            params: parse_params(parsed)?,
            devices: parsed.values("device").map(str::to_owned).collect(),
            level: i32::try_from(integer("index", 0)?).unwrap_or(-1),
            timeout_s: integer("timeout", DEFAULT_TIMEOUT_S)?,
            tolerance_s: tolerance_ms.unwrap_or(0) / 1000,
            delay_s: integer("delay", 0)?,
            cleanup: parsed.has("cleanup"),
            broadcast: parsed.has("broadcast"),
            as_node_id: parsed.has("as-node-id"),
            quiet: parsed.has("quiet"),
            verbose: parsed.verbosity() > 0,
            fancy: parsed.has("text-fancy"),
        })
    }
}

/// Refuses a change that the `executed` command would replace.
fn check_change_is_alone(parsed: &ParsedArgs, executed: &Command) -> Result<(), UsageError> {
    let is_dropped = |option: &&(&'static str, String)| {
        let alone = ParsedArgs { options: vec![(*option).clone()], ..ParsedArgs::default() };
        parse_command(&alone).is_some_and(|command| command.is_change() && command != *executed)
    };
    match parsed.options.iter().find(is_dropped) {
        Some((name, _)) => Err(UsageError::DroppedChange(name)),
        None => Ok(()),
    }
}

/// If several commands are given, their order on the command line does not matter. They have this
/// fixed precedence, as in Pacemaker.
fn parse_command(parsed: &ParsedArgs) -> Option<Command> {
    use FencerCommand::{
        Confirm, Deregister, DeregisterLevel, History, Last, ListRegistered, ListTargets, Query,
        Register, RegisterLevel,
    };
    let value = |name: &str| parsed.value(name).map(str::to_owned);
    let request =
        |name, build: fn(String) -> FencerCommand| value(name).map(build).map(Command::Fencer);
    let fence = |name, action| value(name).map(|target| Command::Fence { target, action });
    let flag = |name, command| parsed.has(name).then_some(command);
    request("deregister-level", |target| DeregisterLevel { target })
        .or_else(|| request("register-level", |target| RegisterLevel { target }))
        .or_else(|| request("history", |node| History { node }))
        .or_else(|| request("last", |node| Last { node }))
        .or_else(|| request("confirm", |target| Confirm { target }))
        .or_else(|| fence("unfence", FenceAction::On))
        .or_else(|| fence("fence", FenceAction::Off))
        .or_else(|| fence("reboot", FenceAction::Reboot))
        .or_else(|| flag("metadata", Command::Metadata))
        .or_else(|| request("list", |target| ListRegistered { target: Some(target) }))
        .or_else(|| request("list-targets", |device| ListTargets { device }))
        .or_else(|| request("deregister", |device| Deregister { device }))
        .or_else(|| request("query", |device| Query { device }))
        .or_else(|| request("register", |device| Register { device }))
        .or_else(|| flag("list-registered", Command::Fencer(ListRegistered { target: None })))
        .or_else(|| flag("list-installed", Command::ListInstalled))
        .or_else(|| flag("validate", Command::Validate))
}

/// The device parameters of `--option` and `--env-option`, in order.
fn parse_params(parsed: &ParsedArgs) -> Result<Vec<(String, String)>, UsageError> {
    let mut params = Vec::new();
    for (option, text) in &parsed.options {
        match *option {
            "option" => match text.split_once('=') {
                Some(("", _)) => return Err(UsageError::ParameterWithoutName(text.clone())),
                None | Some((_, "")) => {
                    return Err(UsageError::ParameterWithoutValue(text.clone()));
                }
                Some((name, value)) => params.push((name.to_owned(), value.to_owned())),
            },
            "env-option" => {
                let value = std::env::var(format!("OCF_RESKEY_{text}"));
                let value = value.map_err(|_| UsageError::UnsetVariable(text.clone()))?;
                params.push((text.clone(), value));
            }
            _ => {}
        }
    }
    Ok(params)
}
