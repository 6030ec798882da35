//! `crm_resource`: queries and changes cluster resources, and runs resource agents.
//!
//! The command line is parsed into a [`Command`]. The commands that list or run the agents of this
//! node need no cluster. The others begin with a [`Session`], which reads the CIB and looks up the
//! resource and the node.
//!
//! Options, output, messages and exit statuses are those of Pacemaker 2.1.9.

mod agent;
mod agent_info;
mod args;
mod cleanup;
mod command;
mod conflicts;
mod constraints;
mod definition;
mod digests;
mod effects;
mod error;
mod execute;
mod list;
mod location;
mod operations;
mod options;
mod parameters;
mod poller;
mod query;
mod query_xml;
mod restart;
mod session;
mod signals;
mod template;
mod units;
mod validate;
mod wait;
mod why;

use pcmk_types::codes::ExitCode;

use self::args::Args;
use self::command::{ClusterCommand, Command};
use self::error::CommandError;
use self::session::Session;
use crate::output::Output;
use crate::print::print_error;
use crate::tool::{Invocation, Tool};

pub(crate) fn run(argv0: &str, argv: &[String]) -> ExitCode {
    let tool = Tool {
        argv0,
        name: "crm_resource",
        operands: "",
        summary: "query, configure, move and clean up cluster resources",
        verbose_help: "Print errors found in the CIB, and run agents with debug output; repeat \
                       for more",
        groups: options::GROUPS,
        options: options::MAIN,
    };
    let Invocation { parsed, mut output } = match tool.start(argv) {
        Ok(started) => started,
        Err(code) => {
            if code == ExitCode::ERROR {
                print_error(&format!("{}\n", CommandError::Failed(code)));
            }
            return code;
        }
    };
    let args = match Args::parse(&parsed) {
        Ok(args) => args,
        // Upstream finds these errors before it selects the output format, so they are plain text.
        Err(error) => return tool.fail(ExitCode::USAGE, &error.to_string()),
    };
    if args.explain && !matches!(args.command, Command::Cluster(ClusterCommand::Why { .. })) {
        print_error("crm_resource: --explain has no effect with a command other than --why\n");
    }
    output.set_quiet(args.quiet);
    let result = validate::validate(&args, &parsed.operands)
        .and_then(|overrides| conflicts::check_options(&parsed, &args).map(|()| overrides))
        .map_err(CommandError::from)
        .and_then(|overrides| run_command(&args, &overrides, &mut output));
    match result {
        Ok(()) => output.finish(ExitCode::OK),
        Err(error) => {
            error.print(&mut output);
            output.finish(error.exit_code())
        }
    }
}

fn run_command(
    args: &Args,
    overrides: &[(String, String)],
    output: &mut Output,
) -> Result<(), CommandError> {
    match &args.command {
        Command::ListOptions(topic) => {
            crate::option_lists::show(*topic, args::feature_set(), args.all, output);
            Ok(())
        }
        Command::ListStandards => {
            agent_info::list_standards(output);
            Ok(())
        }
        Command::ListProviders { agent } => agent_info::list_providers(output, agent.as_deref()),
        Command::ListAgents { spec } => agent_info::list_agents(output, spec),
        Command::ShowMetadata { spec } => agent_info::show_metadata(output, spec),
        Command::Execute { action, resource } => match &args.agent {
            Some(spec) => execute::run_unconfigured(spec, *action, overrides, args, output),
            None => {
                let (session, resource) = (Session::open(args)?, resource.as_deref());
                execute::run_configured(session, resource, *action, overrides, args, output)
            }
        },
        Command::Wait => wait::wait(args, output),
        Command::Cluster(command) => run_cluster_command(command, args, overrides, output),
    }
}

fn run_cluster_command(
    command: &ClusterCommand,
    args: &Args,
    overrides: &[(String, String)],
    output: &mut Output,
) -> Result<(), CommandError> {
    let mut opened = Session::open(args)?;
    let session = &mut opened;
    let result = match command {
        ClusterCommand::List => list::list(session, output),
        ClusterCommand::ListRaw => list::list_raw(session, output),
        ClusterCommand::ListCts => {
            list::list_cts(session, output);
            Ok(())
        }
        ClusterCommand::ListOperations { resource, active_only } => {
            operations::list(session, resource.as_deref(), *active_only, args, output);
            Ok(())
        }
        ClusterCommand::QueryXml { expand_template, .. } => {
            query_xml::query_xml(session, *expand_template, output)
        }
        ClusterCommand::GetParameter { name, .. } => {
            query::get_parameter(session, name, args.attribute_kind, output)
        }
        ClusterCommand::GetProperty { name, .. } => query::get_property(session, name, output),
        ClusterCommand::Locate { resource } => query::locate(session, resource, args, output),
        // This hands the cluster over to the scheduler, and changes nothing.
        ClusterCommand::Constraints { .. } => return constraints::show(opened, args, output),
        ClusterCommand::Why { resource } => why::why(session, resource.as_deref(), args, output),
        ClusterCommand::Digests { .. } => digests::digests(session, overrides, output),
        ClusterCommand::SetParameter { resource, name } => {
            parameters::set(session, resource, name, args, output)
        }
        ClusterCommand::DeleteParameter { resource, name } => {
            parameters::delete(session, resource, name, args, output)
        }
        ClusterCommand::SetProperty { resource, name } => {
            definition::set_property(session, resource, name, args)
        }
        ClusterCommand::Delete { resource } => definition::delete(session, resource, args),
        ClusterCommand::Move { resource } => location::relocate(session, resource, args, output),
        ClusterCommand::Ban { resource } => location::ban(session, resource, args, output),
        ClusterCommand::Clear { resource } => {
            location::clear(session, resource.as_deref(), args, output)
        }
        ClusterCommand::Cleanup { .. } => cleanup::cleanup(session, args, output),
        ClusterCommand::Refresh { .. } => cleanup::refresh(session, args, output),
        ClusterCommand::Fail { resource } => cleanup::fail(session, resource, args, output),
        ClusterCommand::Restart { .. } => restart::restart(session, args, output),
    };
    // Changes to a CIB file are saved even if the command has failed after making them.
    let saved = opened.cib.finish().map_err(|code| CommandError::from(code.modern()));
    result.and(saved)
}
