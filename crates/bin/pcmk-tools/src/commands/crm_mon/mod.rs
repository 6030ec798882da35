//! `crm_mon`: shows the cluster's status, once or continuously.
//!
//! Options, output, messages and exit statuses are those of Pacemaker 2.1.9. The crate `status`
//! formats the sections. This module gets the data from the daemons or from a file, and writes it
//! as text, HTML or XML, or to the interactive console.

mod args;
mod connection;
mod console;
mod daemonize;
mod error;
mod external_agent;
mod html;
mod monitor;
mod options;
mod output_file;
mod printer;
mod render;
mod settings;

use pcmk_types::codes::ExitCode;
use status::PacemakerdState;

use self::args::{Args, Format, Mode};
use self::connection::Connection;
use self::error::{ConnectError, StatusError, UsageError};
use self::html::PageHeader;
use self::printer::Printer;
use self::render::Snapshot;
use self::settings::{Context, Settings};
use crate::cib_source::{self, CibLocation, CibSource};
use crate::output::{self, Destination, Output};
use crate::print::{print, print_error};
use crate::tool::{Tool, command_line};

pub(crate) fn run(argv0: &str, argv: &[String]) -> ExitCode {
    let tool = Tool {
        argv0,
        name: "crm_mon",
        operands: "",
        summary: "show the status of the cluster's nodes and resources",
        verbose_help: "Print errors found in the CIB, except in the console; repeat for more",
        groups: options::GROUPS,
        options: options::MAIN,
    };
    let parsed = match tool.start_plain(argv) {
        Ok(parsed) => parsed,
        Err(code) => return code,
    };
    let (args, command_line) = (Args::parse(&parsed), command_line(argv0, argv));
    let source = args
        .xml_file
        .map_or_else(CibLocation::from_environment, |file| CibLocation::File(file.into()));
    let context = Context {
        reads_file: matches!(source, CibLocation::File(_)),
        is_cgi_program: argv0.ends_with(".cgi"),
        has_terminal: system_libs::terminal::supports_cursor_addressing(),
    };
    let mut settings = match Settings::new(&args, context) {
        Ok(settings) => settings,
        Err(error) => return print_usage_error(&tool, &args, &error, command_line),
    };
    if let Err(code) = source.prepare_remote_login(tool.name) {
        return code.modern().exit();
    }
    if settings.format == Format::Html {
        // A web server must be able to read the page, whatever umask `crm_mon` has inherited.
        nix::sys::stat::umask(nix::sys::stat::Mode::from_bits_truncate(0o022));
    }
    // An output file that cannot be written is reported before the cluster is queried.
    if let Some(file) = &settings.output_file
        && let Err(error) = output_file::check_writable(file)
    {
        let message = format!("cannot write to {file}: {}", crate::errno::strerror(&error));
        return tool.fail(ExitCode::ERROR, &message);
    }
    let mut header = PageHeader::from_args(&args);
    header.refresh_s = settings.output_file.is_some().then_some(settings.interval_ms / 1000);
    header.is_cgi |= context.is_cgi_program;
    let printer = Printer::new(&settings, header, command_line);
    match (settings.mode, &source) {
        (Mode::OneShot, CibLocation::Live) => print_live_status(&settings, &printer),
        (Mode::OneShot, CibLocation::File(_)) => match read_file(&source) {
            Ok(snapshot) => printer.print_status(&settings, snapshot),
            Err(error) => printer.print_no_status(&error),
        },
        (Mode::Update | Mode::Daemon, _) => monitor::run(&mut settings, &printer, argv0),
    }
}

/// Prints an error in the command line, in the requested format if upstream does so.
fn print_usage_error(
    tool: &Tool<'_>,
    args: &Args<'_>,
    error: &UsageError,
    command_line: String,
) -> ExitCode {
    let (code, message) = (error.exit_code(), format!("crm_mon: {error}"));
    if !error.uses_output_format() {
        return tool.fail(code, &error.to_string());
    }
    match args.output_as {
        None if args.as_xml => {
            print(&printer::legacy_xml(Vec::new()));
            print_error(&format!("{}\n", code.text()));
            code
        }
        Some("xml") => {
            let mut output = Output::new(output::Format::Xml, Destination::Stdout, command_line);
            output.error(&message);
            output.finish(code)
        }
        Some("html") => {
            print(&html::page(&PageHeader::from_args(args), &[], &[message]));
            code
        }
        _ => tool.fail(code, &error.to_string()),
    }
}

/// Reads the CIB of a file. Upstream prints these messages too, but exits with 0; the statuses
/// are those that its other tools use for the same causes.
fn read_file(file: &CibLocation) -> Result<Snapshot, StatusError> {
    let source =
        CibSource::open_at(file, "crm_mon").map_err(|code| StatusError::OpenFile(code.modern()))?;
    let cib = cib_source::read_cib_from(source).map_err(StatusError::QueryFile)?;
    Ok(Snapshot { cib, is_live: false, launcher: None, local_node: None, fence_history: None })
}

/// Prints the status of the running cluster once.
///
/// If the daemons are still starting or already stopping, this prints the state of `pacemakerd`
/// and succeeds. If they are running but the CIB cannot be read, it prints that state with the
/// error, and fails.
fn print_live_status(settings: &Settings, printer: &Printer) -> ExitCode {
    let (error, code, launcher, failed_step) = match Connection::open(settings) {
        Ok(mut connection) => match connection.snapshot() {
            Ok(snapshot) => {
                drop(connection);
                return printer.print_status(settings, snapshot);
            }
            Err(code) => {
                (StatusError::Query(code), code, connection.launcher(), "CIB query failed")
            }
        },
        Err(error @ ConnectError::Local { code, launcher }) => {
            (error.into(), code, launcher, "Could not connect to the CIB")
        }
        Err(error @ ConnectError::Remote(_)) => return printer.print_no_status(&error.into()),
    };
    let Some(launcher) = launcher.filter(|_| settings.format != Format::SimpleStatus) else {
        return printer.print_no_status(&error);
    };
    let message = launcher.may_be_reachable().then(|| format!("{failed_step}: {}", code.text()));
    let exit_code = match launcher {
        PacemakerdState::Running | PacemakerdState::Remote => code.exit(),
        _ => ExitCode::OK,
    };
    printer.print_launcher_state(launcher, message.as_slice(), exit_code)
}
