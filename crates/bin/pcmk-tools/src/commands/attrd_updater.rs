//! `attrd_updater`: queries and changes transient node attributes through the attribute manager.
//!
//! The options are those of Pacemaker 2.1.9. The messages and exit statuses are those of 2.1.5,
//! from which 2.1.9 differs only in wording.

use ha_xml::Element;
use pcmk_proto::attrd::{INSTANCE_ATTRIBUTES, Request, Update, UpdateKind, Value, values};
use pcmk_types::codes::{ExitCode, ReturnCode};

use crate::arguments::{Opt, ParsedArgs};
use crate::daemons::attrd::{self, InvalidSyncPoint, SyncPoint};
use crate::nodes;
use crate::output::Output;
use crate::print::print_error;
use crate::tool::{Invocation, OUTPUT_GROUP, OptionGroup, Tool, VERBOSE_IGNORED};

const TOOL: &str = "attrd_updater";

const REQUIRED: OptionGroup = OptionGroup {
    help: "help-required",
    title: "Attribute Selection",
    options: &[
        Opt::new("name", 'n', "Name of the attribute").takes("NAME"),
        Opt::new(
            "pattern",
            'P',
            "Update or delete all attributes whose names match this regular expression",
        )
        .takes("PATTERN"),
    ],
};

const COMMANDS: OptionGroup = OptionGroup {
    help: "help-command",
    title: "Commands",
    options: &[
        Opt::new(
            "update",
            'U',
            "Set the attribute; the values \"value++\" and \"value+=N\" increment it",
        )
        .takes("VALUE"),
        Opt::new("update-both", 'B', "Set the attribute and change its dampening to --delay")
            .takes("VALUE"),
        Opt::new("update-delay", 'Y', "Change the attribute's dampening to --delay"),
        Opt::new("query", 'Q', "Print the attribute's value (the default command)"),
        Opt::new("delete", 'D', "Delete the attribute from the node"),
        Opt::new("refresh", 'R', "Write all attributes to the CIB again, without dampening"),
    ],
};

const ADDITIONAL: OptionGroup = OptionGroup {
    help: "help-additional",
    title: "Command Modifiers",
    options: &[
        Opt::new(
            "delay",
            'd',
            "Dampening: how long to wait for further changes before writing to the CIB (default: \
             0)",
        )
        .takes("DURATION"),
        Opt::new("set", 's', "ID of the attribute set in the CIB that receives a new attribute")
            .takes("SET"),
        Opt::new(
            "node",
            'N',
            "Node to act on (default: the local node; for queries below feature set 3.20.0, all)",
        )
        .takes("NODE"),
        Opt::new(
            "all",
            'A',
            "With --query, print the values of all nodes, even inside a resource agent",
        ),
        Opt::new(
            "lifetime",
            'l',
            "Accepted for compatibility; attributes always last until the node leaves the cluster",
        )
        .takes("LIFETIME"),
        Opt::new("private", 'p', "Make a new attribute private: it is never written to the CIB"),
        Opt::new(
            "wait",
            'W',
            "Wait until this node (local) or all nodes (cluster) have the value (default: no)",
        )
        .takes("UNTIL"),
        Opt::new("utilization", 'z', "Make a new attribute a utilization attribute"),
    ],
};

const DEPRECATED: OptionGroup = OptionGroup {
    help: "help-deprecated",
    title: "Deprecated Options",
    options: &[
        Opt::new("quiet", 'q', ""),
        Opt::new("update", 'v', "").takes("VALUE"),
        Opt::new("section", 'S', "").takes("SECTION"),
    ],
};

pub(crate) fn run(argv0: &str, args: &[String]) -> ExitCode {
    let tool = Tool {
        argv0,
        name: TOOL,
        operands: "",
        summary: "query and change transient node attributes",
        verbose_help: VERBOSE_IGNORED,
        groups: &[OUTPUT_GROUP, REQUIRED, COMMANDS, ADDITIONAL, DEPRECATED],
        options: &[],
    };
    let Invocation { parsed, mut output } = match tool.start(args) {
        Ok(started) => started,
        Err(code) => return code,
    };
    let args = match AttrdUpdaterArgs::parse(&parsed) {
        Ok(args) => args,
        // As in Pacemaker, a usage error is plain text whatever the output format.
        Err(error) => return tool.fail(ExitCode::USAGE, &error.to_string()),
    };
    let code = match execute(&args, &mut output) {
        Ok(()) => ExitCode::OK,
        Err(error) => {
            output.error(&format!("{TOOL}: {error}"));
            error.exit_code()
        }
    };
    output.finish(code)
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Command {
    Update(String),
    /// Sets the value and the dampening.
    UpdateBoth(String),
    UpdateDelay,
    Query,
    Delete,
    Refresh,
}

impl Command {
    fn new_value(&self) -> Option<&str> {
        match self {
            Self::Update(value) | Self::UpdateBoth(value) => Some(value),
            Self::UpdateDelay | Self::Query | Self::Delete | Self::Refresh => None,
        }
    }
}

#[derive(Clone, Debug)]
struct AttrdUpdaterArgs {
    command: Command,
    /// The attribute's name, or a regular expression if `is_pattern`. Only a refresh may have none.
    name: Option<String>,
    is_pattern: bool,
    delay: Option<String>,
    set: Option<String>,
    node: Option<String>,
    wait: Option<SyncPoint>,
    all: bool,
    private: bool,
    utilization: bool,
}

impl AttrdUpdaterArgs {
    /// If several commands are given, the last one is used.
    fn parse(parsed: &ParsedArgs) -> Result<Self, UsageError> {
        let value_of = |name: &str| parsed.value(name).map(str::to_owned);
        let mut args = Self {
            command: Command::Query,
            name: value_of("name"),
            is_pattern: false,
            delay: value_of("delay"),
            set: value_of("set"),
            node: value_of("node"),
            wait: None,
            all: parsed.has("all"),
            private: parsed.has("private"),
            utilization: parsed.has("utilization"),
        };
        for (name, value) in &parsed.options {
            match *name {
                "update" => args.command = Command::Update(value.clone()),
                "update-both" => args.command = Command::UpdateBoth(value.clone()),
                "update-delay" => args.command = Command::UpdateDelay,
                "query" => args.command = Command::Query,
                "delete" => args.command = Command::Delete,
                "refresh" => args.command = Command::Refresh,
                "lifetime" | "section" => check_lifetime(value)?,
                "wait" => args.wait = SyncPoint::parse(value)?,
                _ => {}
            }
        }
        if let Some(pattern) = value_of("pattern") {
            if args.name.is_some() {
                return Err(UsageError::NameAndPattern);
            }
            if matches!(args.command, Command::Query | Command::Refresh) {
                return Err(UsageError::PatternNotAllowed);
            }
            crate::pattern::validate(&pattern)?;
            (args.name, args.is_pattern) = (Some(pattern), true);
        }
        if args.command != Command::Refresh && args.name.is_none() {
            return Err(UsageError::NoName);
        }
        Ok(args)
    }

    /// The node to act on. Inside a resource agent, the default is the agent's node, which may be a
    /// remote or guest node.
    fn target_node(&self) -> Option<String> {
        nodes::from_agent_environment(self.node.as_deref()).or_else(|| self.node.clone())
    }
}

/// `--lifetime` has no effect, but Pacemaker still validates it.
fn check_lifetime(value: &str) -> Result<(), UsageError> {
    match value {
        "nodes" | "forever" | "status" | "reboot" => Ok(()),
        _ => Err(UsageError::UnknownLifetime(value.to_owned())),
    }
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum UsageError {
    #[error("Unknown value for --lifetime: {0}")]
    UnknownLifetime(String),
    #[error(transparent)]
    Wait(#[from] InvalidSyncPoint),
    #[error("Error: --name and --pattern cannot be used at the same time")]
    NameAndPattern,
    #[error("Error: pattern can only be used with delete or update")]
    PatternNotAllowed,
    #[error(transparent)]
    Pattern(#[from] crate::pattern::PatternError),
    #[error("Command requires --name or --pattern argument")]
    NoName,
}

#[derive(Debug, thiserror::Error)]
enum CommandError {
    #[error("Invalid --delay '{0}' (use a duration such as 5s or 500ms)")]
    InvalidDelay(String),
    #[error(
        "Could not update {}={}: {} ({})",
        .name.as_deref().unwrap_or("(null)"),
        .value.as_deref().unwrap_or("(null)"),
        .code.text(),
        .code.0
    )]
    Update { name: Option<String>, value: Option<String>, code: ReturnCode },
    #[error("Could not connect to attrd: {}", .0.text())]
    Query(ReturnCode),
    #[error("Could not query value of {0}: attribute does not exist")]
    NoSuchAttribute(String),
}

impl CommandError {
    fn exit_code(&self) -> ExitCode {
        match self {
            Self::InvalidDelay(_) => ExitCode::USAGE,
            Self::Update { code, .. } | Self::Query(code) => code.exit(),
            Self::NoSuchAttribute(_) => ExitCode::CONFIG,
        }
    }
}

fn execute(args: &AttrdUpdaterArgs, output: &mut Output) -> Result<(), CommandError> {
    if args.command != Command::Query {
        crate::cib_source::warn_if_shadow_is_ignored(TOOL);
    }
    let result = match &args.command {
        Command::Query => return query(args, output),
        Command::Refresh => {
            attrd::call(TOOL, Request::Refresh(args.target_node().as_deref())).map(drop)
        }
        Command::Update(_) | Command::Delete => update(args, UpdateKind::Value),
        Command::UpdateBoth(_) => {
            // This is only a warning. The ping and ifspeed agents return the status of -B from
            // their start action, and under Pacemaker they start despite an invalid delay.
            if let Err(error) = check_delay(args, 'B', output) {
                print_error(&format!("{TOOL}: Warning: {error}; the update will be ignored\n"));
            }
            update(args, UpdateKind::Both)
        }
        Command::UpdateDelay => {
            check_delay(args, 'Y', output)?;
            update(args, UpdateKind::Dampening)
        }
    };
    result.map_err(|code| CommandError::Update {
        name: args.name.clone(),
        value: args.command.new_value().map(str::to_owned),
        code,
    })
}

/// Validates `--delay` for the command with this letter. A missing delay is only a warning.
fn check_delay(
    args: &AttrdUpdaterArgs,
    letter: char,
    output: &mut Output,
) -> Result<(), CommandError> {
    let Some(delay) = &args.delay else {
        output.info(&format!("Warning: '{letter}' command given without required --delay"));
        return Ok(());
    };
    match pcmk_types::interval::milliseconds(delay) {
        Some(_) => Ok(()),
        None => Err(CommandError::InvalidDelay(delay.clone())),
    }
}

fn update(args: &AttrdUpdaterArgs, kind: UpdateKind) -> Result<(), ReturnCode> {
    let node = args.target_node();
    let is_delete = args.command == Command::Delete;
    // A value that XML cannot hold would be dropped, and the request would delete the attribute.
    let value = args.command.new_value().map(ha_xml::escape_controls);
    let update = Update {
        kind,
        node: node.as_deref(),
        is_remote: false,
        name: args.name.as_deref().unwrap_or_default(),
        is_pattern: args.is_pattern,
        value: value.as_deref(),
        dampening: args.delay.as_deref().filter(|_| !is_delete),
        set: args.set.as_deref().filter(|_| !is_delete),
        set_type: Some(if args.utilization { "utilization" } else { INSTANCE_ATTRIBUTES }),
        is_private: args.private,
        sync_point: args.wait.map(SyncPoint::wire_name),
    };
    attrd::check_ack(&attrd::call(TOOL, Request::Update(update))?)
}

fn query(args: &AttrdUpdaterArgs, output: &mut Output) -> Result<(), CommandError> {
    let name = args.name.as_deref().unwrap_or_default();
    // Outside of a resource agent, Pacemaker 2 queries all nodes by default.
    let local = || {
        crate::cib_source::feature_set(TOOL).has_tools_of_3_0_0().then(|| "localhost".to_owned())
    };
    let node = if args.all { None } else { args.target_node().or_else(local) };
    let reply = attrd::call(TOOL, Request::Query { name, node: node.as_deref() })
        .map_err(CommandError::Query)?;
    let found = values(reply.root());
    if found.is_empty() {
        return Err(CommandError::NoSuchAttribute(name.to_owned()));
    }
    // The reply begins with the last node, because Pacemaker's clients reverse the list.
    for &Value { name, node: host, value } in found.iter().rev() {
        let value = value.unwrap_or_default();
        let host_field = host.map(|host| format!("host=\"{host}\" ")).unwrap_or_default();
        output.line(&format!("name=\"{name}\" {host_field}value=\"{value}\""));
        let element = Element::new("attribute").with("name", name).with("value", value);
        output.element(element.with_opt("host", host));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use ha_xml::Document;

    use super::*;

    fn parse(line: &str) -> Result<AttrdUpdaterArgs, UsageError> {
        let args: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        let tables = [REQUIRED.options, COMMANDS.options, ADDITIONAL.options, DEPRECATED.options];
        AttrdUpdaterArgs::parse(&crate::arguments::parse(&args, &tables).expect("known options"))
    }

    #[test]
    fn a_refusal_or_a_timeout_is_not_a_success() {
        let exit = |status: u8| {
            let ack = Document::parse(format!("<ack status='{status}'/>").as_bytes()).expect("XML");
            attrd::check_ack(&ack).map_err(ReturnCode::exit)
        };
        assert_eq!([exit(0), exit(112)], [Ok(()), Ok(())]);
        assert!(exit(76).is_err() && exit(105).is_err());
        assert_eq!(
            [exit(4), exit(124)],
            [Err(ExitCode::INSUFFICIENT_PRIV), Err(ExitCode::TIMEOUT)]
        );
    }

    #[test]
    fn the_last_command_wins() {
        let command = |line| parse(line).map(|args| args.command);
        assert_eq!(command("-n x -Q -U 5"), Ok(Command::Update("5".to_owned())));
        assert_eq!(command("-n x -v 5 -D"), Ok(Command::Delete));
        assert_eq!(command("-R"), Ok(Command::Refresh));
        assert_eq!(
            parse("-n x -U 5 -W cluster").map(|args| args.wait.map(SyncPoint::wire_name)),
            Ok(Some("cluster"))
        );
        assert!(
            parse("-U 5").is_err() && parse("-n x -P y -U 5").is_err() && parse("-P y").is_err()
        );
        assert!(parse("-n x -l ever").is_err() && parse("-n x -W all").is_err());
    }
}
