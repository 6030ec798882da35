//! The command line of `crm_attribute`.

use pcmk_proto::cib::CallOptions;

use crate::arguments::{Opt, ParsedArgs};
use crate::tool::{OUTPUT_GROUP, OptionGroup};

pub(super) const GROUPS: &[OptionGroup] =
    &[OUTPUT_GROUP, SELECTIONS, COMMANDS, ADDITIONAL, DEPRECATED];

const SELECTIONS: OptionGroup = OptionGroup {
    help: "help-selections",
    title: "Attribute Selection",
    options: &[
        Opt::new("id", 'i', "Select the attribute (nvpair) with this XML ID").takes("XML_ID"),
        Opt::new(
            "name",
            'n',
            "Name of the attribute or cluster option; a query without a name prints all",
        )
        .takes("NAME"),
        Opt::new(
            "pattern",
            'P',
            "Select all attributes whose names match this extended regular expression",
        )
        .takes("PATTERN"),
        Opt::new(
            "promotion",
            'p',
            "Select a resource's promotion score (default: the calling agent's resource)",
        )
        .takes("[RESOURCE]"),
        Opt::new("set-name", 's', "Use only the attribute set with this XML ID").takes("XML_ID"),
    ],
};

const COMMANDS: OptionGroup = OptionGroup {
    help: "help-command",
    title: "Commands",
    options: &[
        Opt::new(
            "list-options",
            'L',
            "List and describe the available options; TYPE must be cluster",
        )
        .takes("TYPE"),
        Opt::new("delete", 'D', "Delete the attribute or option"),
        Opt::new("query", 'G', "Print the value of the attribute or option (the default command)"),
        Opt::new(
            "update",
            'v',
            "Set the attribute or option; the values \"value++\" and \"value+=N\" increment it",
        )
        .takes("VALUE"),
    ],
};

const ADDITIONAL: OptionGroup = OptionGroup {
    help: "help-additional",
    title: "Command Modifiers",
    options: &[
        Opt::new("default", 'd', "With --query, print this value if the attribute is not set")
            .takes("VALUE"),
        Opt::new("lifetime", 'l', "Use a permanent (forever) or transient (reboot) node attribute")
            .takes("LIFETIME"),
        Opt::new("node", 'N', "Use an attribute of this node instead of a cluster option")
            .takes("NODE"),
        Opt::new(
            "type",
            't',
            "CIB section: crm_config (default), nodes, status, rsc_defaults, op_defaults or \
             tickets",
        )
        .takes("SECTION"),
        Opt::new("utilization", 'z', "Use the node's utilization attributes"),
        Opt::new(
            "wait",
            'W',
            "Wait until this node (local) or all nodes (cluster) have a new transient value \
             (default: no)",
        )
        .takes("UNTIL"),
        Opt::long_only(
            "score",
            "Accepted for compatibility; \"value++\" and \"value+=N\" always increment",
        ),
        Opt::new("all", 'a', "With --list-options, include advanced and deprecated options"),
        Opt::new("inhibit-policy-engine", '!', ""),
    ],
};

const DEPRECATED: OptionGroup = OptionGroup {
    help: "help-deprecated",
    title: "Deprecated Options",
    options: &[
        Opt::long_only("attr-id", "").takes("XML_ID"),
        Opt::long_only("attr-name", "").takes("NAME"),
        Opt::long_only("attr-value", "").takes("VALUE"),
        Opt::long_only("delete-attr", "").takes("VALUE"),
        Opt::long_only("get-value", ""),
        Opt::new("node-uname", 'U', "").takes("NODE"),
    ],
};

pub(super) const OPTIONS: &[Opt] =
    &[Opt::new("quiet", 'q', "Print only the value"), Opt::new("quiet", 'Q', "")];

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum Command {
    #[default]
    Query,
    Delete,
    Update(String),
    /// The value of `--list-options`, which has not been validated.
    ListOptions(String),
}

#[derive(Clone, Debug, Default)]
pub(super) struct CrmAttributeArgs {
    pub(super) command: Command,
    /// From `--type`, `--lifetime` or `--utilization`. See [`CrmAttributeArgs::section`].
    section: Option<String>,
    /// The set's element name, if it is not the section's usual one.
    pub(super) set_kind: Option<&'static str>,
    pub(super) node: Option<String>,
    pub(super) id: Option<String>,
    pub(super) name: Option<String>,
    pub(super) pattern: Option<String>,
    pub(super) set: Option<String>,
    pub(super) default: Option<String>,
    pub(super) wait: Option<String>,
    pub(super) promotion: bool,
    pub(super) quiet: bool,
    /// Whether `--list-options` includes advanced and deprecated options.
    pub(super) all: bool,
    pub(super) call_options: CallOptions,
}

impl CrmAttributeArgs {
    /// If several options set the same thing, the last one is used.
    pub(super) fn parse(parsed: &ParsedArgs) -> Self {
        let mut args = Self { call_options: CallOptions::SYNC_CALL, ..Self::default() };
        for (name, text) in &parsed.options {
            let value = || Some(text.clone());
            match *name {
                "delete" | "delete-attr" => args.command = Command::Delete,
                "query" | "get-value" => args.command = Command::Query,
                "update" | "attr-value" => {
                    args.command = Command::Update(ha_xml::escape_controls(text));
                }
                "list-options" => args.command = Command::ListOptions(text.clone()),
                "id" | "attr-id" => args.id = value(),
                "name" | "attr-name" => args.name = value(),
                "pattern" => args.pattern = value(),
                "promotion" => (args.promotion, args.name) = (true, promotion_attribute(text)),
                "set-name" => args.set = value(),
                "all" => args.all = true,
                "wait" => args.wait = value(),
                "default" => args.default = value(),
                "lifetime" | "type" => args.section = value(),
                "node" | "node-uname" => args.node = value(),
                "utilization" => {
                    args.section = Some("nodes".to_owned());
                    args.set_kind = Some("utilization");
                }
                "inhibit-policy-engine" => args.call_options |= CallOptions::INHIBIT_NOTIFY,
                "quiet" => args.quiet = true,
                _ => {}
            }
        }
        args
    }

    /// The CIB section that the options select. A name from the command line is not validated and
    /// keeps its case, because the output repeats it as Pacemaker's does.
    pub(super) fn section(&self) -> &str {
        match self.section.as_deref() {
            None if self.promotion => "status",
            None if self.node.is_some() => "nodes",
            None => "crm_config",
            Some(section) if section.eq_ignore_ascii_case("reboot") => "status",
            Some(section) if section.eq_ignore_ascii_case("forever") => "nodes",
            Some(section) => section,
        }
    }

    /// Whether the command needs a target node. As in Pacemaker, that includes the sections of
    /// resource and operation defaults.
    pub(super) fn needs_node(&self) -> bool {
        !["crm_config", "tickets"].iter().any(|name| self.section().eq_ignore_ascii_case(name))
    }

    pub(super) fn is_transient(&self) -> bool {
        self.section().eq_ignore_ascii_case("status")
    }

    /// A hint for an error in the command line that Pacemaker reports only with an error code.
    pub(super) fn usage_hint(&self) -> Option<&'static str> {
        let sections = ["crm_config", "nodes", "status", "rsc_defaults", "op_defaults", "tickets"];
        if !sections.iter().any(|name| self.section().eq_ignore_ascii_case(name)) {
            return Some(
                "--lifetime takes reboot or forever, and --type takes crm_config, nodes, status, \
             rsc_defaults, op_defaults or tickets",
            );
        }
        let is_unnamed = self.name.is_none() && self.id.is_none() && self.pattern.is_none();
        let is_update = matches!(self.command, Command::Update(_));
        (is_update && is_unnamed && !self.promotion).then_some("--update requires --name")
    }
}

/// The name of the node attribute with a resource's promotion score. If `resource` is empty, the
/// resource is that of the calling agent.
fn promotion_attribute(resource: &str) -> Option<String> {
    let resource = match resource {
        "" => std::env::var("OCF_RESOURCE_INSTANCE").ok().filter(|id| !id.is_empty())?,
        id => id.to_owned(),
    };
    Some(format!("master-{resource}"))
}
