//! The command line of `crm_ticket`.

use status::tables::GlibHashTable;

use super::error::TicketError;
use crate::arguments::{Opt, ParsedArgs};
use crate::tool::{OUTPUT_GROUP, OptionGroup};

pub(super) const GROUPS: &[OptionGroup] =
    &[OUTPUT_GROUP, QUERIES, COMMANDS, ADVANCED, ADDITIONAL, DEPRECATED];

const QUERIES: OptionGroup = OptionGroup {
    help: "help-queries",
    title: "Queries",
    options: &[
        Opt::new("info", 'l', "Show whether each ticket is granted and whether it is in standby"),
        Opt::new("details", 'L', "Like --info, and also show all ticket attributes"),
        Opt::new("raw", 'w', "List the ticket IDs, one per line"),
        Opt::new("query-xml", 'q', "Print the ticket state from the CIB as XML"),
        Opt::new("constraints", 'c', "Print the rsc_ticket constraints as XML"),
    ],
};

const COMMANDS: OptionGroup = OptionGroup {
    help: "help-commands",
    title: "Ticket Commands",
    options: &[
        Opt::new("grant", 'g', "Grant --ticket to this site; requires --force"),
        Opt::new(
            "revoke",
            'r',
            "Revoke --ticket from this site, which triggers its loss-policy; requires --force",
        ),
        Opt::new(
            "standby",
            's',
            "Stop or demote the resources that depend on --ticket, without triggering its \
             loss-policy",
        ),
        Opt::new("activate", 'a', "Take --ticket out of standby"),
    ],
};

const ADVANCED: OptionGroup = OptionGroup {
    help: "help-advanced",
    title: "Advanced Commands",
    options: &[
        Opt::new("get-attr", 'G', "Print the value of an attribute of --ticket").takes("ATTRIBUTE"),
        Opt::new("set-attr", 'S', "Set an attribute of --ticket to --attr-value")
            .takes("ATTRIBUTE"),
        Opt::new("delete-attr", 'D', "Delete an attribute of --ticket; may be repeated")
            .takes("ATTRIBUTE"),
        Opt::new(
            "cleanup",
            'C',
            "Delete the state of --ticket at this site; requires --force if it is granted",
        ),
    ],
};

const ADDITIONAL: OptionGroup = OptionGroup {
    help: "help-additional",
    title: "Command Modifiers",
    options: &[
        Opt::new("attr-value", 'v', "New value for --set-attr").takes("VALUE"),
        Opt::new("default", 'd', "Value that --get-attr prints if the attribute is not set")
            .takes("VALUE"),
        Opt::new("force", 'f', "Confirm a change that grants or revokes a ticket"),
        Opt::new("ticket", 't', "ID of the ticket; without it, queries cover all tickets")
            .takes("ID"),
        Opt::new("xml-file", 'x', "").takes("FILE"),
    ],
};

const DEPRECATED: OptionGroup = OptionGroup {
    help: "help-deprecated",
    title: "Deprecated Options",
    options: &[
        Opt::new("set-name", 'n', "Accepted for compatibility and ignored").takes("ID"),
        Opt::new("nvpair", 'i', "Accepted for compatibility and ignored").takes("ID"),
        Opt::new("quiet", 'Q', "Accepted for compatibility and ignored"),
    ],
};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum Command {
    List(ListStyle),
    QueryXml,
    Constraints,
    GetAttribute(String),
    Cleanup,
    /// Sets and deletes attributes, which includes granting and revoking. Any other command takes
    /// precedence over these options.
    #[default]
    Change,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ListStyle {
    Info,
    Details,
    Raw,
}

#[derive(Clone, Debug, Default)]
pub(super) struct CrmTicketArgs {
    pub(super) command: Command,
    pub(super) ticket: Option<String>,
    pub(super) default: Option<String>,
    pub(super) force: bool,
    /// The file from which the tickets are listed. Changes still go to the CIB.
    pub(super) xml_file: Option<String>,
    /// The attributes to set.
    pub(super) set: GlibHashTable<String>,
    /// The attributes to delete.
    pub(super) delete: Vec<String>,
    /// A `--set-attr` that has no `--attr-value`.
    pub(super) unpaired_name: Option<String>,
    /// An `--attr-value` that has no `--set-attr`.
    pub(super) unpaired_value: Option<String>,
}

impl CrmTicketArgs {
    pub(super) fn parse(parsed: &ParsedArgs) -> Self {
        let mut args = Self::default();
        for (name, text) in &parsed.options {
            let value = || Some(text.clone());
            match *name {
                "info" => args.command = Command::List(ListStyle::Info),
                "details" => args.command = Command::List(ListStyle::Details),
                "raw" => args.command = Command::List(ListStyle::Raw),
                "query-xml" => args.command = Command::QueryXml,
                "constraints" => args.command = Command::Constraints,
                "cleanup" => args.command = Command::Cleanup,
                "get-attr" => args.command = Command::GetAttribute(text.clone()),
                "grant" => args.set.insert("granted", "true".to_owned()),
                "revoke" => args.set.insert("granted", "false".to_owned()),
                "standby" => args.set.insert("standby", "true".to_owned()),
                "activate" => args.set.insert("standby", "false".to_owned()),
                "delete-attr" => args.delete.push(text.clone()),
                "set-attr" => args.unpaired_name = value(),
                "attr-value" => args.unpaired_value = Some(ha_xml::escape_controls(text)),
                "default" => args.default = value(),
                "force" => args.force = true,
                "ticket" => args.ticket = value(),
                "xml-file" => args.xml_file = value(),
                _ => {}
            }
            // A name and its value may come in either order, and there may be several pairs.
            if let (Some(name), Some(value)) = (&args.unpaired_name, &args.unpaired_value) {
                args.set.insert(name, value.clone());
                (args.unpaired_name, args.unpaired_value) = (None, None);
            }
        }
        args
    }

    /// Refuses a change that would be skipped, or that would not reach the named ticket.
    pub(super) fn validate_changes(&self) -> Result<(), TicketError> {
        if self.set.is_empty() && self.delete.is_empty() {
            return Ok(());
        }
        if !matches!(self.command, Command::Change) {
            return Err(TicketError::ChangeWithCommand);
        }
        if self.set.get("id").is_some() || self.delete.iter().any(|name| name == "id") {
            return Err(TicketError::ChangeOfId);
        }
        if self.required_ticket()?.is_empty() { Err(TicketError::NoTicketId) } else { Ok(()) }
    }

    pub(super) fn required_ticket(&self) -> Result<&str, TicketError> {
        self.ticket.as_deref().ok_or(TicketError::NoTicketId)
    }
}
