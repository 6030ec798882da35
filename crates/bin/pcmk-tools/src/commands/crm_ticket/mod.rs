//! `crm_ticket`: shows and changes the tickets that allow resources to run at one site of a
//! multi-site cluster.
//!
//! Options, messages and exit statuses are those of Pacemaker 2.1.5, except that the scheduler's
//! warnings about the rest of the configuration are not printed. The XML output is that of 2.1.9,
//! the first release in which this tool has several formats.

mod change;
mod error;
mod options;
mod query;
mod tickets;

use ha_xml::Document;
use pcmk_types::codes::ExitCode;

use crate::cib_source::CibSource;
use crate::errno::ENXIO;
use crate::input::XmlSource;
use crate::output::Output;
use crate::tool::{Invocation, Tool, VERBOSE_IGNORED};
use error::TicketError;
use options::{Command, CrmTicketArgs};
use tickets::Tickets;

const TOOL: &str = "crm_ticket";

pub(crate) fn run(argv0: &str, args: &[String]) -> ExitCode {
    let tool = Tool {
        argv0,
        name: TOOL,
        operands: "",
        summary: "show and change the tickets of a multi-site cluster",
        verbose_help: VERBOSE_IGNORED,
        groups: options::GROUPS,
        options: &[],
    };
    let Invocation { parsed, mut output } = match tool.start(args) {
        Ok(started) => started,
        Err(code) => return code,
    };
    let code = match execute(&CrmTicketArgs::parse(&parsed), &mut output) {
        Ok(()) => ExitCode::OK,
        Err(TicketError::Silent(code)) => code,
        Err(error) => {
            output.error(&format!("{TOOL}: {error}"));
            error.exit_code()
        }
    };
    output.finish(code)
}

fn execute(args: &CrmTicketArgs, output: &mut Output) -> Result<(), TicketError> {
    args.validate_changes()?;
    let cib = CibSource::open(TOOL).map_err(|code| TicketError::Connect(code.modern()))?;
    let mut cib = cib.quiet_if_missing();
    let document = match &args.xml_file {
        Some(file) => {
            XmlSource::File(file.clone()).read().map_err(|_| TicketError::UnreadableFile)?
        }
        None => read_cib(&mut cib)?,
    };
    let tickets = Tickets::from_cib(&document);
    let ticket = args.ticket.as_deref();
    let result = match &args.command {
        Command::List(style) => query::list(ticket, *style, &tickets, output),
        Command::QueryXml => query::print_state_xml(ticket, &mut cib, output),
        Command::Constraints => query::print_constraints(ticket, &mut cib, output),
        Command::GetAttribute(name) => query::print_attribute(args, name, &tickets, output),
        Command::Cleanup => change::cleanup(args, &tickets, &mut cib, output),
        Command::Change => change::change(args, &tickets, &mut cib, output),
    };
    let written = cib.finish();
    result?;
    written.map_err(|code| TicketError::Silent(code.modern().exit()))
}

fn read_cib(cib: &mut CibSource) -> Result<Document, TicketError> {
    let reply = cib.query_all();
    if reply.code.0 < 0 {
        return Err(TicketError::ReadCib(reply.code.modern()));
    }
    reply.into_output().ok_or(TicketError::ReadCib(ENXIO))
}
