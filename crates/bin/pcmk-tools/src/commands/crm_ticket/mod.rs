//! `crm_ticket`: tickets that let resources run at one site of several.
//!
//! Options, messages and exit statuses are those of Pacemaker 2.1.5. What its
//! scheduler says of the rest of the configuration on the way is not said here.
//! XML is that of 2.1.9, the first with several formats.

mod change;
mod tickets;

use ha_xml::{Document, NodeRef};
use pcmk_proto::cib::{Call, CallOptions};
use pcmk_types::codes::{ExitCode, ReturnCode};

use crate::arguments::{Opt, Parsed};
use crate::attributes::{ENXIO, search};
use crate::cib_source::CibSource;
use crate::common::{Group, OUTPUT_GROUP, Started, Tool, VERBOSE_IGNORED};
use crate::input;
use crate::output::Output;
use crate::tables::GlibHashTable;
use ha_xml::Element;

use tickets::{Ticket, Tickets};

const QUERIES: Group = Group {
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

const COMMANDS: Group = Group {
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

const ADVANCED: Group = Group {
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

const ADDITIONAL: Group = Group {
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

const DEPRECATED: Group = Group {
    help: "help-deprecated",
    title: "Deprecated Options",
    options: &[
        Opt::new("set-name", 'n', "Accepted for compatibility and ignored").takes("ID"),
        Opt::new("nvpair", 'i', "Accepted for compatibility and ignored").takes("ID"),
        Opt::new("quiet", 'Q', "Accepted for compatibility and ignored"),
    ],
};

/// What is to be done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Info,
    Details,
    Raw,
    QueryXml,
    Constraints,
    Get,
    Cleanup,
    /// What attributes say.
    Change,
}

/// The command line.
#[derive(Clone, Debug)]
struct Asked {
    action: Action,
    ticket: Option<String>,
    /// The attribute to print.
    get: Option<String>,
    default: Option<String>,
    force: bool,
    file: Option<String>,
    set: GlibHashTable<String>,
    delete: Vec<String>,
    /// A name or a value whose other half did not come.
    name: Option<String>,
    value: Option<String>,
}

/// Why it ends: the status and the message, if there is one.
#[derive(Clone, Debug)]
struct End {
    code: ExitCode,
    message: Option<String>,
}

impl End {
    fn new(code: ExitCode, message: impl Into<String>) -> Self {
        Self { code, message: Some(message.into()) }
    }

    fn usage(message: impl Into<String>) -> Self {
        Self::new(ExitCode::USAGE, message)
    }

    fn because(what: &str, code: ReturnCode) -> Self {
        Self::new(code.exit(), format!("{what}: {}", code.text()))
    }
}

pub(crate) fn run(called: &str, args: &[String]) -> ExitCode {
    let tool = Tool {
        called,
        name: "crm_ticket",
        arguments: "",
        summary: "show and change the tickets of a multi-site cluster",
        verbose_help: VERBOSE_IGNORED,
        groups: &[OUTPUT_GROUP, QUERIES, COMMANDS, ADVANCED, ADDITIONAL, DEPRECATED],
        options: &[],
    };
    let Started { given, mut output } = match tool.start(args) {
        Ok(started) => started,
        Err(ended) => return ended,
    };
    let code = match open_and_act(&read(&given), &mut output) {
        Ok(()) => ExitCode::OK,
        Err(End { code, message }) => {
            if let Some(message) = message {
                output.error(&format!("crm_ticket: {message}"));
            }
            code
        }
    };
    output.finish(code)
}

fn read(given: &Parsed) -> Asked {
    let mut asked = Asked {
        action: Action::Change,
        ticket: None,
        get: None,
        default: None,
        force: false,
        file: None,
        set: GlibHashTable::default(),
        delete: Vec::new(),
        name: None,
        value: None,
    };
    for (name, value) in &given.options {
        let value = || Some(value.clone());
        match *name {
            "info" => asked.action = Action::Info,
            "details" => asked.action = Action::Details,
            "raw" => asked.action = Action::Raw,
            "query-xml" => asked.action = Action::QueryXml,
            "constraints" => asked.action = Action::Constraints,
            "cleanup" => asked.action = Action::Cleanup,
            "get-attr" => (asked.action, asked.get) = (Action::Get, value()),
            "grant" => asked.set.insert("granted", "true".to_owned()),
            "revoke" => asked.set.insert("granted", "false".to_owned()),
            "standby" => asked.set.insert("standby", "true".to_owned()),
            "activate" => asked.set.insert("standby", "false".to_owned()),
            "delete-attr" => asked.delete.extend(value()),
            "set-attr" => asked.name = value(),
            "attr-value" => asked.value = value().as_deref().map(ha_xml::escape_controls),
            "default" => asked.default = value(),
            "force" => asked.force = true,
            "ticket" => asked.ticket = value(),
            "xml-file" => asked.file = value(),
            _ => {}
        }
        if let (Some(name), Some(value)) = (&asked.name, &asked.value) {
            asked.set.insert(name, value.clone());
            (asked.name, asked.value) = (None, None);
        }
    }
    asked
}

impl Asked {
    fn ticket(&self) -> Result<&str, End> {
        self.ticket.as_deref().ok_or_else(|| End::usage("Must supply ticket ID with -t"))
    }

    fn is_change(&self) -> bool {
        !self.set.is_empty() || !self.delete.is_empty()
    }
}

fn open_and_act(asked: &Asked, output: &mut Output) -> Result<(), End> {
    let mut cib = CibSource::open("crm_ticket")
        .map_err(|code| End::because("Could not connect to the CIB", code.modern()))?;
    cib = cib.looking();
    let document = match &asked.file {
        Some(file) => input::Origin::File(file.clone()).read().map_err(|_| {
            End::new(ExitCode::CONFIG, "Could not update local CIB to latest schema version")
        })?,
        None => whole(&mut cib)?,
    };
    let tickets = Tickets::of(&document);
    let done = act(asked, &tickets, &mut cib, output);
    let written = cib.finish();
    done?;
    written.map_err(|code| End { code: code.modern().exit(), message: None })
}

fn whole(cib: &mut CibSource) -> Result<Document, End> {
    let options = CallOptions::SYNC_CALL.union(CallOptions::SCOPE_LOCAL);
    let reply = cib.call(Call { options, ..Call::new("cib_query") });
    let code = reply.code;
    let cannot = |code| End::because("Could not get local CIB", code);
    if code.0 < 0 {
        return Err(cannot(code.modern()));
    }
    reply.into_output().ok_or_else(|| cannot(ENXIO))
}

fn act(
    asked: &Asked,
    tickets: &Tickets,
    cib: &mut CibSource,
    output: &mut Output,
) -> Result<(), End> {
    match asked.action {
        Action::Info | Action::Details | Action::Raw => list(asked, tickets, output),
        Action::QueryXml => query_xml(asked.ticket.as_deref(), cib, output),
        Action::Constraints => constraints(asked.ticket.as_deref(), cib, output),
        Action::Get => get(asked, tickets, output),
        Action::Cleanup => change::cleanup(asked, tickets, cib, output),
        Action::Change if asked.is_change() => change::change(asked, tickets, cib, output),
        Action::Change => Err(nothing_to_do(asked)),
    }
}

fn nothing_to_do(asked: &Asked) -> End {
    let Some(name) = asked.name.as_deref().filter(|name| !name.is_empty()) else {
        return End::usage("Must supply a command");
    };
    match asked.ticket() {
        Ok(_) => End::usage(format!("Must supply value with -v for -S {name}")),
        Err(end) => end,
    }
}

fn list(asked: &Asked, tickets: &Tickets, output: &mut Output) -> Result<(), End> {
    let shown: Vec<(&str, &Ticket)> = match &asked.ticket {
        Some(name) => vec![(name.as_str(), tickets.get(name).ok_or_else(|| unknown(name))?)],
        None => tickets.iter().collect(),
    };
    for (name, ticket) in &shown {
        match asked.action {
            Action::Raw => output.line(name),
            _ => output.text(&tickets::line(name, ticket, asked.action == Action::Details)),
        }
    }
    if !shown.is_empty() {
        let elements = shown.into_iter().map(|(name, ticket)| tickets::element(name, ticket));
        output.element(Element::new("tickets").with_children(elements));
    }
    Ok(())
}

fn unknown(ticket: &str) -> End {
    End::new(ExitCode::NOSUCH, format!("No such ticket '{ticket}'"))
}

/// What the CIB has of a ticket, or of all.
fn state(
    ticket: Option<&str>,
    cib: &mut CibSource,
    output: &mut Output,
) -> Result<Document, ReturnCode> {
    let which = ticket.map(|id| format!("/ticket_state[@id=\"{id}\"]")).unwrap_or_default();
    let found = search(cib, &format!("/cib/status/tickets{which}"))?;
    if let Some(id) = ticket.filter(|_| found.root().first_child().is_some()) {
        output.line(&format!("Multiple ticket_states match ticket_id={id}"));
    }
    Ok(found)
}

fn query_xml(ticket: Option<&str>, cib: &mut CibSource, output: &mut Output) -> Result<(), End> {
    let found = state(ticket, cib, output);
    let found = found.map_err(|code| End::because("Could not query ticket XML", code))?;
    output.text(&format!("State XML:\n\n{}", found.to_text(ha_xml::Form::FORMATTED)));
    let elements = each(&found, "ticket_state").map(|state| attributes("ticket", state));
    output.element(Element::new("tickets").with_children(elements));
    Ok(())
}

fn constraints(ticket: Option<&str>, cib: &mut CibSource, output: &mut Output) -> Result<(), End> {
    let which = ticket.map(|id| format!("[@ticket=\"{id}\"]")).unwrap_or_default();
    let found = search(cib, &format!("//cib/configuration/constraints/rsc_ticket{which}"));
    let found = found.map_err(|code| End::because("Could not show ticket constraints", code))?;
    output.text(&format!("Constraints XML:\n\n{}", found.to_text(ha_xml::Form::FORMATTED)));
    let text = |node: NodeRef<'_>, name| node.attr(name).unwrap_or_default().to_owned();
    let tickets = each(&found, "rsc_ticket").map(|constraint| {
        let inner = Element::new("constraints").child(whole_element(constraint));
        Element::new("ticket").with("id", text(constraint, "ticket")).child(inner)
    });
    output.element(Element::new("tickets").with_children(tickets));
    // What constraints refer to must be in the same document, by its schema.
    let resources = each(&found, "rsc_ticket")
        .map(|constraint| Element::new("resource").with("id", text(constraint, "rsc")));
    output.element(Element::new("resources").with_children(resources));
    Ok(())
}

/// What a search found: the root itself, or what is in it.
fn each<'a>(found: &'a Document, name: &'static str) -> impl Iterator<Item = NodeRef<'a>> {
    let root = found.root();
    let alone = root.is(name).then_some(root);
    alone.into_iter().chain(root.elements().filter(move |node| node.is(name)))
}

fn attributes(name: &str, node: NodeRef<'_>) -> Element {
    node.attrs().fold(Element::new(name.to_owned()), |element, attr| {
        element.with(attr.name.to_owned(), attr.value)
    })
}

fn whole_element(node: NodeRef<'_>) -> Element {
    attributes(node.name(), node).with_children(node.elements().map(whole_element))
}

fn get(asked: &Asked, tickets: &Tickets, output: &mut Output) -> Result<(), End> {
    let ticket = asked.ticket().map_err(|end| End { code: ExitCode::NOSUCH, ..end })?;
    let name = asked.get.as_deref().unwrap_or_default();
    let value = tickets.get(ticket).and_then(|ticket| ticket.state.get(name));
    let value = value.or(asked.default.as_ref());
    let value = value.ok_or(End { code: ENXIO.exit(), message: None })?;
    output.line(value);
    let attribute = Element::new("attribute").with("name", name).with("value", value);
    let ticket = Element::new("ticket").with("id", ticket).child(attribute);
    output.element(Element::new("tickets").child(ticket));
    Ok(())
}
