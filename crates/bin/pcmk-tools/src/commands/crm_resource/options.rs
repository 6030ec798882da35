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
    flag("list", Some('L'), "Print all resources and their state"),
    flag("list-raw", Some('l'), "Print the names of all resources"),
    flag("list-cts", Some('c'), ""),
    flag("list-operations", Some('O'), "Print the operations of active resources"),
    flag("list-all-operations", Some('o'), "Print all operations"),
    with("list-options", None, "TYPE", "Print all options of this type: primitive, fencing"),
    flag("list-standards", None, "Print the standards that agents may follow"),
    flag("list-ocf-providers", None, "Print who provides OCF agents"),
    with("list-agents", None, "STD[:PROV]", "Print the agents of a standard and provider"),
    with("list-ocf-alternatives", None, "AGENT", "Print who provides this OCF agent"),
    with("show-metadata", None, "SPEC", "Print what the agent STD[:PROV]:AGENT says of itself"),
    flag("query-xml", Some('q'), "Print the configuration of a resource, with its template"),
    flag("query-xml-raw", Some('w'), "Print the configuration of a resource as it is written"),
    with("get-parameter", Some('g'), "PARAM", "Print a parameter of a resource"),
    with("get-property", Some('G'), "PROPERTY", ""),
    flag("locate", Some('W'), "Print where a resource runs"),
    flag("stack", Some('A'), "As --constraints --recursive"),
    flag("constraints", Some('a'), "Print the constraints on a resource"),
    flag("why", Some('Y'), "Print why resources do not run"),
];

const COMMANDS: &[Opt] = &[
    with("validate", None, "[LEVEL]", "Let the agent judge the parameters of a resource"),
    flag("cleanup", Some('C'), "Forget the failures of resources"),
    flag("refresh", Some('R'), "Forget the history of resources, and look anew"),
    with("set-parameter", Some('p'), "PARAM", "Set a parameter of a resource"),
    with("delete-parameter", Some('d'), "PARAM", "Delete a parameter of a resource"),
    with("set-property", Some('S'), "PROPERTY", ""),
];

const LOCATIONS: &[Opt] = &[
    flag("move", Some('M'), "Make a constraint that moves a resource"),
    flag("ban", Some('B'), "Make a constraint that keeps a resource from a node"),
    flag("clear", Some('U'), "Remove constraints of --move and --ban"),
    flag("expired", Some('e'), "With --clear: those that have expired alone"),
    with("lifetime", Some('u'), "TIMESPEC", "How long a new constraint counts"),
    flag("promoted", None, "For the promoted role alone"),
    flag("master", None, ""),
];

const ADVANCED: &[Opt] = &[
    flag("delete", Some('D'), "Delete a resource from the configuration"),
    flag("fail", Some('F'), "Tell the cluster that a resource has failed"),
    flag("restart", None, "Let the cluster restart a resource and what depends on it"),
    flag("wait", None, "Wait until the cluster has nothing more to do"),
    flag("digests", None, "Print the digests of parameters"),
    flag("force-demote", None, "Demote a resource on this node, around the cluster"),
    flag("force-stop", None, "Stop a resource on this node, around the cluster"),
    flag("force-start", None, "Start a resource on this node, around the cluster"),
    flag("force-promote", None, "Promote a resource on this node, around the cluster"),
    with("force-check", None, "[LEVEL]", "Check a resource on this node, around the cluster"),
];

const ADDITIONAL: &[Opt] = &[
    flag("all", None, "With --list-options: advanced and deprecated ones, too"),
    with("node", Some('N'), "NAME", "The node"),
    flag("explain", None, "With --why: also what led the scheduler to it"),
    flag("recursive", None, "Follow colocations"),
    with("resource-type", Some('t'), "ELEMENT", "What is deleted: primitive, group, ..."),
    with("parameter-value", Some('v'), "VALUE", "The value of --set-parameter"),
    flag("meta", Some('m'), "The parameter is a meta-attribute"),
    flag("utilization", Some('z'), "The parameter is a utilization attribute"),
    flag("element", None, "The parameter is an attribute of the resource's element"),
    with("operation", Some('n'), "OPERATION", "Of this operation alone"),
    with("interval", Some('I'), "N", "The operation's interval"),
    with("class", None, "CLASS", "The agent's standard"),
    with("agent", None, "AGENT", "The agent's name"),
    with("provider", None, "PROVIDER", "The agent's provider"),
    with("option", None, "NAME=VALUE", "A parameter; also several times"),
    with("set-name", Some('s'), "ID", "The set of attributes with this id"),
    with("nvpair", Some('i'), "ID", "The attribute with this id"),
    with("timeout", Some('T'), "N", "End with an error after this time"),
    flag("force", Some('f'), "Do it all the same"),
    with("xml-file", Some('x'), "FILE", ""),
    with("host-uname", Some('H'), "HOST", ""),
];

pub(super) const MAIN: &[Opt] =
    &[flag("quiet", Some('Q'), "Print less"), with("resource", Some('r'), "ID", "The resource")];

pub(super) const GROUPS: &[Group] = &[
    OUTPUT_GROUP,
    Group { help: "help-queries", title: "Queries", options: QUERIES },
    Group { help: "help-commands", title: "Commands", options: COMMANDS },
    Group { help: "help-locations", title: "Locations", options: LOCATIONS },
    Group { help: "help-advanced", title: "Advanced", options: ADVANCED },
    Group { help: "help-additional", title: "Additional Options", options: ADDITIONAL },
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

/// Reads the options in their order: of commands the last one counts.
///
/// # Errors
/// What is wrong with one.
pub(super) fn read(parsed: &Parsed) -> Result<Asked, String> {
    let mut asked = Asked::default();
    for (name, value) in &parsed.options {
        asked.take(name, value)?;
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
            "timeout" => self.timeout_ms = ha_time::interval::milliseconds(value).unwrap_or(-1),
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
    fn levels() {
        let level = |value| asked(&[("validate", value)]).map(|line| line.level);
        assert_eq!((level(""), level("10"), level("-1")), (Ok(None), Ok(Some(10)), Ok(Some(-1))));
        assert!(level("x").is_err());
    }
}
