//! `attrd_updater`: attributes of nodes, as their manager has them.
//!
//! Options are those of Pacemaker 2.1.9, messages and exit statuses those of 2.1.5,
//! which are the same but for words.

use ha_xml::Document;
use pcmk_proto::attrd::{INSTANCE_ATTRIBUTES, Request, Update, UpdateKind, Value, values};
use pcmk_types::codes::{ExitCode, ReturnCode};

use crate::arguments::{Opt, Parsed};
use crate::common::{Group, OUTPUT_GROUP, Started, Tool, VERBOSE_IGNORED};
use crate::daemons::request::ask_attributes;
use crate::nodes;
use crate::output::Output;
use crate::print::print_error;
use ha_xml::Element;

const TOOL: &str = "attrd_updater";

const REQUIRED: Group = Group {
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

const COMMANDS: Group = Group {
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

const ADDITIONAL: Group = Group {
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

const DEPRECATED: Group = Group {
    help: "help-deprecated",
    title: "Deprecated Options",
    options: &[
        Opt::new("quiet", 'q', ""),
        Opt::new("update", 'v', "").takes("VALUE"),
        Opt::new("section", 'S', "").takes("SECTION"),
    ],
};

/// What is to be done, by its letter in messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Command {
    Update,
    Both,
    Delay,
    Query,
    Delete,
    Refresh,
}

/// The command line.
#[derive(Clone, Debug)]
struct Asked {
    command: Command,
    value: Option<String>,
    name: Option<String>,
    is_pattern: bool,
    delay: Option<String>,
    set: Option<String>,
    node: Option<String>,
    wait: Option<String>,
    all: bool,
    private: bool,
    utilization: bool,
}

/// Why it ends: the status and the message.
type End = (ExitCode, String);

pub(crate) fn run(called: &str, args: &[String]) -> ExitCode {
    let tool = Tool {
        called,
        name: TOOL,
        arguments: "",
        summary: "query and change transient node attributes",
        verbose_help: VERBOSE_IGNORED,
        groups: &[OUTPUT_GROUP, REQUIRED, COMMANDS, ADDITIONAL, DEPRECATED],
        options: &[],
    };
    let Started { given, mut output } = match tool.start(args) {
        Ok(started) => started,
        Err(ended) => return ended,
    };
    let done = match read(&given) {
        Ok(asked) => carry_out(&asked, &mut output),
        // A mistake of the command line is told before there is a format.
        Err(why) => return tool.fail(ExitCode::USAGE, &why),
    };
    let code = match done {
        Ok(()) => ExitCode::OK,
        Err((code, message)) => {
            output.error(&format!("attrd_updater: {message}"));
            code
        }
    };
    output.finish(code)
}

/// Later commands count before earlier ones.
fn read(given: &Parsed) -> Result<Asked, String> {
    let value_of = |name: &str| given.value(name).map(str::to_owned);
    let mut asked = Asked {
        command: Command::Query,
        value: None,
        name: value_of("name"),
        is_pattern: false,
        delay: value_of("delay"),
        set: value_of("set"),
        node: value_of("node"),
        wait: None,
        all: given.has("all"),
        private: given.has("private"),
        utilization: given.has("utilization"),
    };
    for (name, value) in &given.options {
        let (command, value) = match (*name, value.as_str()) {
            ("update", value) => (Command::Update, Some(value)),
            ("update-both", value) => (Command::Both, Some(value)),
            ("update-delay", _) => (Command::Delay, None),
            ("query", _) => (Command::Query, None),
            ("delete", _) => (Command::Delete, None),
            ("refresh", _) => (Command::Refresh, None),
            ("lifetime" | "section", value) => {
                if !["nodes", "forever", "status", "reboot"].contains(&value) {
                    return Err(format!("Unknown value for --lifetime: {value}"));
                }
                continue;
            }
            ("wait", value) => {
                asked.wait = crate::daemons::sync_point(value)?.map(str::to_owned);
                continue;
            }
            _ => continue,
        };
        (asked.command, asked.value) = (command, value.map(str::to_owned));
    }
    if let Some(pattern) = value_of("pattern") {
        if asked.name.is_some() {
            return Err("Error: --name and --pattern cannot be used at the same time".to_owned());
        }
        if matches!(asked.command, Command::Query | Command::Refresh) {
            return Err("Error: pattern can only be used with delete or update".to_owned());
        }
        (asked.name, asked.is_pattern) = (Some(pattern), true);
    }
    if asked.command != Command::Refresh && asked.name.is_none() {
        return Err("Command requires --name or --pattern argument".to_owned());
    }
    Ok(asked)
}

fn carry_out(asked: &Asked, output: &mut Output) -> Result<(), End> {
    let letter = match asked.command {
        Command::Query => return query(asked, output),
        Command::Both => Some('B'),
        Command::Delay => Some('Y'),
        _ => None,
    };
    if let Some(letter) = letter.filter(|_| asked.delay.is_none()) {
        output.info(&format!("Warning: '{letter}' command given without required --delay"));
    }
    let is_invalid = |delay: &&str| pcmk_types::interval::milliseconds(delay).is_none();
    if let Some(delay) = asked.delay.as_deref().filter(is_invalid) {
        let why = format!("Invalid --delay '{delay}' (use a duration such as 5s or 500ms)");
        if asked.command == Command::Delay {
            return Err((ExitCode::USAGE, why));
        }
        // The ping and ifspeed agents return the status of -B from their start action, and start
        // with an invalid delay under Pacemaker.
        if asked.command == Command::Both {
            print_error(&format!("attrd_updater: Warning: {why}; the update will be ignored\n"));
        }
    }
    tell(asked).map_err(|code| {
        let or_null = |text: &Option<String>| text.clone().unwrap_or_else(|| "(null)".to_owned());
        let (name, value) = (or_null(&asked.name), or_null(&asked.value));
        (code.exit(), format!("Could not update {name}={value}: {} ({})", code.text(), code.0))
    })
}

/// The node that is meant, as resource agents of guests may mean another.
fn node(asked: &Asked) -> Option<String> {
    nodes::of_environment(asked.node.as_deref()).or_else(|| asked.node.clone())
}

fn tell(asked: &Asked) -> Result<(), ReturnCode> {
    let node = node(asked);
    if asked.command == Command::Refresh {
        return ask_attributes(TOOL, Request::Refresh(node.as_deref())).map(drop);
    }
    let deletes = asked.command == Command::Delete;
    // Without a value, the request would delete the attribute.
    let value = asked.value.as_deref().map(ha_xml::escape_controls);
    let update = Update {
        kind: match asked.command {
            Command::Both => UpdateKind::Both,
            Command::Delay => UpdateKind::Dampening,
            _ => UpdateKind::Value,
        },
        node: node.as_deref(),
        is_remote: false,
        name: asked.name.as_deref().unwrap_or_default(),
        is_pattern: asked.is_pattern,
        value: value.as_deref(),
        dampening: asked.delay.as_deref().filter(|_| !deletes),
        set: asked.set.as_deref().filter(|_| !deletes),
        set_type: Some(if asked.utilization { "utilization" } else { INSTANCE_ATTRIBUTES }),
        is_private: asked.private,
        sync_point: asked.wait.as_deref(),
    };
    crate::daemons::check_attrd_ack(&ask_attributes(TOOL, Request::Update(update))?)
}

fn query(asked: &Asked, output: &mut Output) -> Result<(), End> {
    let name = asked.name.as_deref().unwrap_or_default();
    // Outside of a resource agent, Pacemaker 2 queries all nodes by default.
    let local = || {
        crate::cib_source::feature_set(TOOL).has_tools_of_3_0_0().then(|| "localhost".to_owned())
    };
    let node = if asked.all { None } else { node(asked).or_else(local) };
    let answer = ask_attributes(TOOL, Request::Query { name, node: node.as_deref() })
        .map_err(|code| (code.exit(), format!("Could not connect to attrd: {}", code.text())))?;
    if show(&answer, output) == 0 {
        let text = format!("Could not query value of {name}: attribute does not exist");
        return Err((ExitCode::CONFIG, text));
    }
    Ok(())
}

/// Prints the values of an answer; how many there are.
fn show(answer: &Document, output: &mut Output) -> usize {
    // The manager begins with the last node, as the reference's clients turn the
    // order round.
    let nodes = values(answer.root());
    for &Value { name, node: host, value } in nodes.iter().rev() {
        let value = value.unwrap_or_default();
        let of_host = host.map(|host| format!("host=\"{host}\" ")).unwrap_or_default();
        output.line(&format!("name=\"{name}\" {of_host}value=\"{value}\""));
        let element = Element::new("attribute").with("name", name).with("value", value);
        output.element(element.with_opt("host", host));
    }
    nodes.len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arguments::parse;

    fn asked(line: &str) -> Result<Asked, String> {
        let args: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        let known = [REQUIRED.options, COMMANDS.options, ADDITIONAL.options, DEPRECATED.options];
        read(&parse(&args, &known).expect("known options"))
    }

    #[test]
    fn a_refusal_or_a_timeout_is_not_a_success() {
        let exit = |status: u8| {
            let ack = Document::parse(format!("<ack status='{status}'/>").as_bytes()).expect("XML");
            crate::daemons::check_attrd_ack(&ack).map_err(ReturnCode::exit)
        };
        assert_eq!([exit(0), exit(112)], [Ok(()), Ok(())]);
        assert!(exit(76).is_err() && exit(105).is_err());
        assert_eq!(
            [exit(4), exit(124)],
            [Err(ExitCode::INSUFFICIENT_PRIV), Err(ExitCode::TIMEOUT)]
        );
    }

    #[test]
    fn the_last_command_counts() {
        let of = |line| asked(line).map(|asked| (asked.command, asked.value));
        assert_eq!(of("-n x -Q -U 5"), Ok((Command::Update, Some("5".to_owned()))));
        assert_eq!(of("-n x -v 5 -D"), Ok((Command::Delete, None)));
        assert_eq!(of("-R"), Ok((Command::Refresh, None)));
        assert_eq!(
            asked("-n x -U 5 -W cluster").map(|asked| asked.wait),
            Ok(Some("cluster".into()))
        );
        assert!(
            asked("-U 5").is_err() && asked("-n x -P y -U 5").is_err() && asked("-P y").is_err()
        );
        assert!(asked("-n x -l ever").is_err() && asked("-n x -W all").is_err());
    }
}
