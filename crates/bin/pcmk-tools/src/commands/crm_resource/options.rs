//! The options of `crm_resource`.

use crate::arguments::{Opt, Parsed};
use crate::common::{Group, OUTPUT_GROUP};
use crate::option_lists::Topic;

const QUERIES: &[Opt] = &[
    Opt::new("list", 'L', "List all resources with their status (the default command)"),
    Opt::new(
        "list-raw",
        'l',
        "List the IDs of all primitive resources and clone instances, one per line",
    ),
    Opt::new("list-cts", 'c', ""),
    Opt::new(
        "list-operations",
        'O',
        "List the operations of active resources since their last start; filter with --resource \
         and --node",
    ),
    Opt::new(
        "list-all-operations",
        'o',
        "List all recorded operations; filter with --resource and --node",
    ),
    Opt::long_only(
        "list-options",
        "Describe resource meta-attributes (TYPE is primitive) or special fence device parameters \
         (fencing)",
    )
    .takes("TYPE"),
    Opt::long_only("list-standards", "List the agent standards that this node supports"),
    Opt::long_only("list-ocf-providers", "List the OCF providers that are installed on this node"),
    Opt::long_only(
        "list-agents",
        "List the installed agents of a standard, such as systemd or ocf:heartbeat",
    )
    .takes("STD[:PROV]"),
    Opt::long_only(
        "list-ocf-alternatives",
        "List the OCF providers that have an agent named AGENT",
    )
    .takes("AGENT"),
    Opt::long_only("show-metadata", "Print the metadata of the agent STANDARD[:PROVIDER]:AGENT")
        .takes("SPEC"),
    Opt::new(
        "query-xml",
        'q',
        "Print the XML configuration of --resource, merged with its template",
    ),
    Opt::new(
        "query-xml-raw",
        'w',
        "Print the XML configuration of --resource without expanding its template",
    ),
    Opt::new("get-parameter", 'g', "Print the value of a parameter of --resource").takes("PARAM"),
    Opt::new("get-property", 'G', "").takes("PROPERTY"),
    Opt::new("locate", 'W', "Print the nodes on which --resource is running"),
    Opt::new("stack", 'A', "Same as --constraints --recursive"),
    Opt::new(
        "constraints",
        'a',
        "Show the location and colocation constraints that affect --resource",
    ),
    Opt::new(
        "why",
        'Y',
        "Show whether resources are running, and which settings keep them stopped; see also \
         --explain",
    ),
];

const COMMANDS: &[Opt] = &[
    Opt::long_only(
        "validate",
        "Run the agent's validate-all action on this node, with LEVEL as OCF_CHECK_LEVEL",
    )
    .takes("[LEVEL]"),
    Opt::new(
        "cleanup",
        'C',
        "Clear the fail counts and history of failed resources; filter with --resource, --node \
         and --operation",
    ),
    Opt::new(
        "refresh",
        'R',
        "Clear all resource history and probe again; filter with --resource and --node",
    ),
    Opt::new("set-parameter", 'p', "Set a parameter of --resource to --parameter-value")
        .takes("PARAM"),
    Opt::new("delete-parameter", 'd', "Delete a parameter of --resource").takes("PARAM"),
    Opt::new("set-property", 'S', "").takes("PROPERTY"),
];

const LOCATIONS: &[Opt] = &[
    Opt::new(
        "move",
        'M',
        "Add a constraint that moves --resource to --node, or off its current node if --node is \
         omitted",
    ),
    Opt::new(
        "ban",
        'B',
        "Add a constraint that keeps --resource off --node (default: its current node)",
    ),
    Opt::new(
        "clear",
        'U',
        "Remove the --move and --ban constraints of --resource, for --node only if it is given",
    ),
    Opt::new(
        "expired",
        'e',
        "With --clear, remove only expired constraints; --resource is then optional",
    ),
    Opt::new(
        "lifetime",
        'u',
        "Make a --move or --ban constraint expire after an ISO 8601 duration, such as PT1H \
         (default: never)",
    )
    .takes("DURATION"),
    Opt::long_only(
        "promoted",
        "Apply --move, --ban or --clear --expired to the promoted role only",
    ),
    Opt::long_only("master", ""),
];

const ADVANCED: &[Opt] = &[
    Opt::new("delete", 'D', "Delete --resource from the CIB; requires --resource-type"),
    Opt::new(
        "fail",
        'F',
        "Report a failure of --resource on --node, so that the cluster recovers it",
    ),
    Opt::long_only(
        "restart",
        "Have the cluster restart --resource and its dependents, and wait for the result",
    ),
    Opt::long_only("wait", "Wait until the cluster has no pending actions"),
    Opt::long_only("digests", "Print the parameter digests of --resource on --node"),
    Opt::long_only(
        "force-demote",
        "Run the agent's demote action on this node, bypassing the cluster",
    ),
    Opt::long_only("force-stop", "Run the agent's stop action on this node, bypassing the cluster"),
    Opt::long_only(
        "force-start",
        "Run the agent's start action on this node, bypassing the cluster",
    ),
    Opt::long_only(
        "force-promote",
        "Run the agent's promote action on this node, bypassing the cluster",
    ),
    Opt::long_only(
        "force-check",
        "Run the agent's monitor action on this node, bypassing the cluster, with LEVEL as \
         OCF_CHECK_LEVEL",
    )
    .takes("[LEVEL]"),
];

const ADDITIONAL: &[Opt] = &[
    Opt::long_only("all", "With --list-options, include advanced and deprecated options"),
    Opt::new("node", 'N', "Name of the node that the command applies to").takes("NAME"),
    Opt::long_only(
        "explain",
        "Explain the scheduler's decision for --resource, or for all resources; implies --why",
    ),
    Opt::long_only(
        "recursive",
        "Follow colocation chains with --constraints, or with --set-parameter --meta",
    ),
    Opt::new(
        "resource-type",
        't',
        "XML element of the resource to --delete: primitive, group, clone or bundle",
    )
    .takes("ELEMENT"),
    Opt::new("parameter-value", 'v', "New value for --set-parameter").takes("VALUE"),
    Opt::new("meta", 'm', "Get, set or delete a meta-attribute instead of an agent parameter"),
    Opt::new(
        "utilization",
        'z',
        "Get, set or delete a utilization attribute instead of an agent parameter",
    ),
    Opt::long_only(
        "element",
        "Get, set or delete an XML attribute of the resource instead of an agent parameter",
    ),
    Opt::new(
        "operation",
        'n',
        "With --cleanup, clear only failures of this operation, such as start or monitor",
    )
    .takes("OPERATION"),
    Opt::new(
        "interval",
        'I',
        "Interval of --operation, such as 10s (default: 0, a non-recurring operation)",
    )
    .takes("TIME"),
    Opt::long_only(
        "class",
        "Standard of an agent to run with --validate or --force-* instead of --resource: ocf, lsb \
         or service",
    )
    .takes("CLASS"),
    Opt::long_only("agent", "With --class, the name of the agent, such as IPaddr2").takes("AGENT"),
    Opt::long_only("provider", "With --class=ocf, the provider of the agent, such as heartbeat")
        .takes("PROVIDER"),
    Opt::long_only("option", "With --class, a parameter to pass to the agent; may be repeated")
        .takes("NAME=VALUE"),
    Opt::new(
        "set-name",
        's',
        "ID of the attribute set that --set-parameter or --delete-parameter changes",
    )
    .takes("ID"),
    Opt::new(
        "nvpair",
        'i',
        "ID of the nvpair element that --set-parameter or --delete-parameter changes",
    )
    .takes("ID"),
    Opt::new(
        "timeout",
        'T',
        "Time limit, such as 90s, for --wait (default: 1h), --restart, --validate or --force-*",
    )
    .takes("TIME"),
    Opt::new(
        "force",
        'f',
        "Skip safety checks, and act on --resource itself instead of its parent; see \
         crm_resource(8)",
    ),
    Opt::new("xml-file", 'x', "").takes("FILE"),
    Opt::new("host-uname", 'H', "").takes("HOST"),
];

pub(super) const MAIN: &[Opt] = &[
    Opt::new("quiet", 'Q', "Print results only, without progress messages"),
    Opt::new("resource", 'r', "ID of the resource that the command applies to").takes("ID"),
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
                    let may_be_empty =
                        || crate::cib_source::feature_set("crm_resource").has_tools_of_3_0_2();
                    !name.is_empty() && (!text.is_empty() || may_be_empty())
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
            "parameter-value" => self.value = Some(ha_xml::escape_controls(value)),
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
