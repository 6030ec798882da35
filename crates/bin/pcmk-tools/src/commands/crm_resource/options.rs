//! The options of `crm_resource`.

use crate::arguments::{Opt, Parsed};
use crate::common::{Group, OUTPUT_GROUP};
use crate::option_lists::Topic;

const fn flag(long: &'static str, short: Option<char>, help: &'static str) -> Opt {
    Opt { long, short, value: None, help }
}

const fn with(
    long: &'static str,
    short: Option<char>,
    value: &'static str,
    help: &'static str,
) -> Opt {
    Opt { long, short, value: Some(value), help }
}

const QUERIES: &[Opt] = &[
    flag("list", Some('L'), "List all resources with their status (the default command)"),
    flag(
        "list-raw",
        Some('l'),
        "List the IDs of all primitive resources and clone instances, one per line",
    ),
    flag("list-cts", Some('c'), ""),
    flag(
        "list-operations",
        Some('O'),
        "List the operations of active resources since their last start; filter with --resource \
         and --node",
    ),
    flag(
        "list-all-operations",
        Some('o'),
        "List all recorded operations; filter with --resource and --node",
    ),
    with(
        "list-options",
        None,
        "TYPE",
        "Describe resource meta-attributes (TYPE is primitive) or special fence device parameters \
         (fencing)",
    ),
    flag("list-standards", None, "List the agent standards that this node supports"),
    flag("list-ocf-providers", None, "List the OCF providers that are installed on this node"),
    with(
        "list-agents",
        None,
        "STD[:PROV]",
        "List the installed agents of a standard, such as systemd or ocf:heartbeat",
    ),
    with(
        "list-ocf-alternatives",
        None,
        "AGENT",
        "List the OCF providers that have an agent named AGENT",
    ),
    with(
        "show-metadata",
        None,
        "SPEC",
        "Print the metadata of the agent STANDARD[:PROVIDER]:AGENT",
    ),
    flag(
        "query-xml",
        Some('q'),
        "Print the XML configuration of --resource, merged with its template",
    ),
    flag(
        "query-xml-raw",
        Some('w'),
        "Print the XML configuration of --resource without expanding its template",
    ),
    with("get-parameter", Some('g'), "PARAM", "Print the value of a parameter of --resource"),
    with("get-property", Some('G'), "PROPERTY", ""),
    flag("locate", Some('W'), "Print the nodes on which --resource is running"),
    flag("stack", Some('A'), "Same as --constraints --recursive"),
    flag(
        "constraints",
        Some('a'),
        "Show the location and colocation constraints that affect --resource",
    ),
    flag(
        "why",
        Some('Y'),
        "Show whether resources are running, and which settings keep them stopped; see also \
         --explain",
    ),
];

const COMMANDS: &[Opt] = &[
    with(
        "validate",
        None,
        "[LEVEL]",
        "Run the agent's validate-all action on this node, with LEVEL as OCF_CHECK_LEVEL",
    ),
    flag(
        "cleanup",
        Some('C'),
        "Clear the fail counts and history of failed resources; filter with --resource, --node \
         and --operation",
    ),
    flag(
        "refresh",
        Some('R'),
        "Clear all resource history and probe again; filter with --resource and --node",
    ),
    with("set-parameter", Some('p'), "PARAM", "Set a parameter of --resource to --parameter-value"),
    with("delete-parameter", Some('d'), "PARAM", "Delete a parameter of --resource"),
    with("set-property", Some('S'), "PROPERTY", ""),
];

const LOCATIONS: &[Opt] = &[
    flag(
        "move",
        Some('M'),
        "Add a constraint that moves --resource to --node, or off its current node if --node is \
         omitted",
    ),
    flag(
        "ban",
        Some('B'),
        "Add a constraint that keeps --resource off --node (default: its current node)",
    ),
    flag(
        "clear",
        Some('U'),
        "Remove the --move and --ban constraints of --resource, for --node only if it is given",
    ),
    flag(
        "expired",
        Some('e'),
        "With --clear, remove only expired constraints; --resource is then optional",
    ),
    with(
        "lifetime",
        Some('u'),
        "DURATION",
        "Make a --move or --ban constraint expire after an ISO 8601 duration, such as PT1H \
         (default: never)",
    ),
    flag("promoted", None, "Apply --move, --ban or --clear --expired to the promoted role only"),
    flag("master", None, ""),
];

const ADVANCED: &[Opt] = &[
    flag("delete", Some('D'), "Delete --resource from the CIB; requires --resource-type"),
    flag(
        "fail",
        Some('F'),
        "Report a failure of --resource on --node, so that the cluster recovers it",
    ),
    flag(
        "restart",
        None,
        "Have the cluster restart --resource and its dependents, and wait for the result",
    ),
    flag("wait", None, "Wait until the cluster has no pending actions"),
    flag("digests", None, "Print the parameter digests of --resource on --node"),
    flag("force-demote", None, "Run the agent's demote action on this node, bypassing the cluster"),
    flag("force-stop", None, "Run the agent's stop action on this node, bypassing the cluster"),
    flag("force-start", None, "Run the agent's start action on this node, bypassing the cluster"),
    flag(
        "force-promote",
        None,
        "Run the agent's promote action on this node, bypassing the cluster",
    ),
    with(
        "force-check",
        None,
        "[LEVEL]",
        "Run the agent's monitor action on this node, bypassing the cluster, with LEVEL as \
         OCF_CHECK_LEVEL",
    ),
];

const ADDITIONAL: &[Opt] = &[
    flag("all", None, "With --list-options, include advanced and deprecated options"),
    with("node", Some('N'), "NAME", "Name of the node that the command applies to"),
    flag(
        "explain",
        None,
        "Explain the scheduler's decision for --resource, or for all resources; implies --why",
    ),
    flag(
        "recursive",
        None,
        "Follow colocation chains with --constraints, or with --set-parameter --meta",
    ),
    with(
        "resource-type",
        Some('t'),
        "ELEMENT",
        "XML element of the resource to --delete: primitive, group, clone or bundle",
    ),
    with("parameter-value", Some('v'), "VALUE", "New value for --set-parameter"),
    flag("meta", Some('m'), "Get, set or delete a meta-attribute instead of an agent parameter"),
    flag(
        "utilization",
        Some('z'),
        "Get, set or delete a utilization attribute instead of an agent parameter",
    ),
    flag(
        "element",
        None,
        "Get, set or delete an XML attribute of the resource instead of an agent parameter",
    ),
    with(
        "operation",
        Some('n'),
        "OPERATION",
        "With --cleanup, clear only failures of this operation, such as start or monitor",
    ),
    with(
        "interval",
        Some('I'),
        "TIME",
        "Interval of --operation, such as 10s (default: 0, a non-recurring operation)",
    ),
    with(
        "class",
        None,
        "CLASS",
        "Standard of an agent to run with --validate or --force-* instead of --resource: ocf, lsb \
         or service",
    ),
    with("agent", None, "AGENT", "With --class, the name of the agent, such as IPaddr2"),
    with(
        "provider",
        None,
        "PROVIDER",
        "With --class=ocf, the provider of the agent, such as heartbeat",
    ),
    with(
        "option",
        None,
        "NAME=VALUE",
        "With --class, a parameter to pass to the agent; may be repeated",
    ),
    with(
        "set-name",
        Some('s'),
        "ID",
        "ID of the attribute set that --set-parameter or --delete-parameter changes",
    ),
    with(
        "nvpair",
        Some('i'),
        "ID",
        "ID of the nvpair element that --set-parameter or --delete-parameter changes",
    ),
    with(
        "timeout",
        Some('T'),
        "TIME",
        "Time limit, such as 90s, for --wait (default: 1h), --restart, --validate or --force-*",
    ),
    flag(
        "force",
        Some('f'),
        "Skip safety checks, and act on --resource itself instead of its parent; see \
         crm_resource(8)",
    ),
    with("xml-file", Some('x'), "FILE", ""),
    with("host-uname", Some('H'), "HOST", ""),
];

pub(super) const MAIN: &[Opt] = &[
    flag("quiet", Some('Q'), "Print results only, without progress messages"),
    with("resource", Some('r'), "ID", "ID of the resource that the command applies to"),
];

pub(super) const GROUPS: &[Group] = &[
    OUTPUT_GROUP,
    Group { help: "help-queries", title: "Queries", options: QUERIES },
    Group { help: "help-commands", title: "Resource Commands", options: COMMANDS },
    Group { help: "help-locations", title: "Placement Commands", options: LOCATIONS },
    Group { help: "help-advanced", title: "Advanced Commands", options: ADVANCED },
    Group { help: "help-additional", title: "Command Modifiers", options: ADDITIONAL },
];

/// What is asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Command {
    /// Options that there are, of a kind.
    Options(Topic),
    Standards,
    Providers,
    Alternatives(String),
    Agents(String),
    Metadata(String),
    /// An action of an agent: by its name here, and the agent's.
    Execute {
        shown: &'static str,
        action: &'static str,
    },
    /// Something that is asked of the cluster, and whether of one resource.
    Cluster {
        option: &'static str,
        of_resource: bool,
    },
}

impl Default for Command {
    fn default() -> Self {
        Self::Cluster { option: "list", of_resource: false }
    }
}

/// An agent given on the command line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Given {
    pub(super) class: Option<String>,
    pub(super) provider: Option<String>,
    pub(super) agent: Option<String>,
}

/// Which of a resource's attributes are meant.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum SetKind {
    /// Parameters of its agent.
    #[default]
    Instance,
    /// Meta-attributes.
    Meta,
    /// What it needs of nodes.
    Utilization,
    /// Those of its element.
    Element,
}

impl SetKind {
    /// The element that they stand in.
    pub(super) fn element(self) -> &'static str {
        match self {
            Self::Instance | Self::Element => "instance_attributes",
            Self::Meta => "meta_attributes",
            Self::Utilization => "utilization",
        }
    }
}

/// The command line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Asked {
    pub(super) command: Command,
    /// None: no agent is given.
    pub(super) given: Option<Given>,
    pub(super) options: Vec<(String, String)>,
    pub(super) level: Option<i32>,
    pub(super) timeout_ms: i64,
    pub(super) resource: Option<String>,
    pub(super) quiet: bool,
    /// With options that are advanced or deprecated.
    pub(super) all: bool,
    /// `--expired`
    pub(super) expired: bool,
    /// `--node`
    pub(super) node: Option<String>,
    pub(super) force: bool,
    pub(super) recursive: bool,
    /// `--explain`
    pub(super) explain: bool,
    /// `--promoted`
    pub(super) promoted: bool,
    pub(super) lifetime: Option<String>,
    pub(super) operation: Option<String>,
    pub(super) interval: Option<String>,
    /// `--resource-type`
    pub(super) element: Option<String>,
    pub(super) set_kind: SetKind,
    /// `--set-name`
    pub(super) set: Option<String>,
    /// `--nvpair`
    pub(super) pair: Option<String>,
    /// The parameter or property that a command names.
    pub(super) property: Option<String>,
    pub(super) value: Option<String>,
    pub(super) xml_file: Option<String>,
}

/// The only command that `--explain` applies to.
pub(super) const WHY: Command = Command::Cluster { option: "why", of_resource: false };

/// Reads the options in their order: of commands the last one counts.
///
/// # Errors
/// What is wrong with one.
pub(super) fn read(parsed: &Parsed) -> Result<Asked, String> {
    let mut asked = Asked::default();
    for (name, value) in &parsed.options {
        asked.take(name, value)?;
    }
    let lists = parsed.options.iter().any(|(name, _)| *name == "list");
    if asked.explain && asked.command == Command::default() && !lists {
        asked.command = WHY;
    }
    Ok(asked)
}

impl Asked {
    fn take(&mut self, name: &'static str, value: &str) -> Result<(), String> {
        if let Some(command) = command(name, value) {
            self.command = command;
        }
        let given = || Some(value.to_owned());
        match name {
            "class" => self.given.get_or_insert_default().class = given(),
            "provider" => self.given.get_or_insert_default().provider = given(),
            "agent" => self.given.get_or_insert_default().agent = given(),
            "option" => {
                let pair = value.split_once('=').filter(|(name, text)| {
                    // Both must be there.
                    !name.is_empty() && !text.is_empty()
                });
                let (name, text) = pair.ok_or("Error parsing option --option")?;
                set(&mut self.options, name, text);
            }
            "validate" | "force-check" if !value.is_empty() => {
                let level = value.trim_start().parse();
                self.level =
                    Some(level.map_err(|_| format!("Invalid check level setting: {value}"))?);
            }
            "timeout" => self.timeout_ms = pcmk_types::interval::milliseconds(value).unwrap_or(-1),
            "resource" => self.resource = given(),
            "quiet" => self.quiet = true,
            "all" => self.all = true,
            "list-options" => {
                self.command = Command::Options(match value {
                    "fencing" => Topic::Fencing,
                    "primitive" => Topic::Primitive,
                    _ => return Err("Error parsing option --list-options".to_owned()),
                });
            }
            "expired" => self.expired = true,
            "node" | "host-uname" => self.node = given(),
            "force" => self.force = true,
            "recursive" | "stack" => self.recursive = true,
            "explain" => self.explain = true,
            "promoted" | "master" => self.promoted = true,
            "lifetime" => self.lifetime = given(),
            "operation" => self.operation = given(),
            "interval" => self.interval = given(),
            "resource-type" => self.element = given(),
            "meta" => self.set_kind = SetKind::Meta,
            "utilization" => self.set_kind = SetKind::Utilization,
            "element" => self.set_kind = SetKind::Element,
            "set-name" => self.set = given(),
            "nvpair" => self.pair = given(),
            "parameter-value" => self.value = Some(crate::xml::storable(value)),
            "get-parameter" | "get-property" | "set-parameter" | "delete-parameter"
            | "set-property" => self.property = given(),
            "xml-file" => self.xml_file = given(),
            _ => {}
        }
        Ok(())
    }
}

/// Sets a name in a list, where it is or at the end.
pub(super) fn set(list: &mut Vec<(String, String)>, name: &str, value: &str) {
    list.retain(|(known, _)| known != name);
    list.push((name.to_owned(), value.to_owned()));
}

fn command(name: &'static str, value: &str) -> Option<Command> {
    let execute = |shown, action| Some(Command::Execute { shown, action });
    let cluster = |of_resource| Some(Command::Cluster { option: name, of_resource });
    match name {
        "list-standards" => Some(Command::Standards),
        "list-ocf-providers" => Some(Command::Providers),
        "list-ocf-alternatives" => Some(Command::Alternatives(value.to_owned())),
        "list-agents" => Some(Command::Agents(value.to_owned())),
        "show-metadata" => Some(Command::Metadata(value.to_owned())),
        "validate" => execute("validate", "validate-all"),
        "force-start" => execute("force-start", "start"),
        "force-stop" => execute("force-stop", "stop"),
        "force-check" => execute("force-check", "monitor"),
        "force-promote" => execute("force-promote", "promote"),
        "force-demote" => execute("force-demote", "demote"),
        "list"
        | "list-raw"
        | "list-cts"
        | "list-operations"
        | "list-all-operations"
        | "why"
        | "cleanup"
        | "refresh"
        | "wait" => cluster(false),
        "query-xml" | "query-xml-raw" | "get-parameter" | "get-property" | "locate" | "stack"
        | "constraints" | "set-parameter" | "delete-parameter" | "set-property" | "move"
        | "ban" | "clear" | "delete" | "fail" | "restart" | "digests" => cluster(true),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn asked(options: &[(&'static str, &str)]) -> Result<Asked, String> {
        let options = options.iter().map(|(name, value)| (*name, (*value).to_owned())).collect();
        read(&Parsed { options, ..Parsed::default() })
    }

    #[test]
    fn the_last_command_counts() {
        let line = asked(&[("list-standards", ""), ("list-agents", "ocf")]).expect("good");
        assert_eq!(line.command, Command::Agents("ocf".into()));
        let line = asked(&[]).expect("good");
        assert_eq!(line.command, Command::Cluster { option: "list", of_resource: false });
    }

    #[test]
    fn parameters_need_a_name_and_a_value() {
        let line = asked(&[("option", "a=1"), ("option", "b=x=y"), ("option", "a=2")]);
        let pairs = [("b", "x=y"), ("a", "2")].map(|(n, v)| (n.to_owned(), v.to_owned()));
        assert_eq!(line.expect("good").options, pairs);
        for bad in ["a", "=b", "a=", ""] {
            assert!(asked(&[("option", bad)]).is_err(), "{bad}");
        }
    }

    #[test]
    fn explain_implies_why_unless_a_command_is_given() {
        let line = asked(&[("explain", "")]).expect("good");
        assert_eq!(line.command, WHY);
        for command in ["list", "locate"] {
            assert_ne!(asked(&[(command, ""), ("explain", "")]).expect("good").command, WHY);
        }
    }

    #[test]
    fn levels() {
        let level = |value| asked(&[("validate", value)]).map(|line| line.level);
        assert_eq!((level(""), level("10"), level("-1")), (Ok(None), Ok(Some(10)), Ok(Some(-1))));
        assert!(level("x").is_err());
    }
}
