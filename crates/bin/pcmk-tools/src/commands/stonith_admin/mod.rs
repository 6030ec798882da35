//! `stonith_admin`: fences nodes, manages fence devices and levels, and shows the fencing history.
//!
//! Options, messages and exit statuses are those of Pacemaker 2.1.9. Listing agents, printing their
//! metadata and validating parameters work without a cluster.

mod agents;
mod client;
mod history;
mod html;
mod options;

use ha_xml::Element;
use pcmk_types::codes::{ExitCode, ReturnCode};

use crate::output::Output;
use crate::tool::Invocation;
use client::{Client, FenceError, FenceRequest};
use options::{Command, FenceAction, FencerCommand, StonithAdminArgs};

/// Pacemaker 3 accepts only a timeout whose milliseconds fit into 32 bits.
const MAX_TIMEOUT_S: u32 = u32::MAX / 1000;

pub(crate) fn run(argv0: &str, args: &[String]) -> ExitCode {
    let tool = options::tool(argv0);
    let Invocation { parsed, mut output } = match tool.start_with_html(args, Some(html::page)) {
        Ok(started) => started,
        Err(code) => return code,
    };
    let args = match StonithAdminArgs::parse(&parsed) {
        Ok(args) => args,
        Err(error) if output.is_xml() => {
            output.error(&error.to_string());
            return output.finish(ExitCode::USAGE);
        }
        Err(error) => return tool.fail(ExitCode::USAGE, &error.to_string()),
    };
    output.set_quiet(args.quiet);
    let code = execute(&args, &mut output).unwrap_or_else(|error| {
        output.error(&error.to_string());
        error.exit_code()
    });
    output.finish(code)
}

#[derive(Debug, thiserror::Error)]
enum CommandError {
    #[error("--timeout must be from 0 to {MAX_TIMEOUT_S} seconds")]
    TimeoutOutOfRange,
    #[error("Could not connect to fencer: {}", .0.text())]
    Connect(ReturnCode),
    #[error("Failed to list registered devices: {}", .0.text())]
    ListRegistered(ReturnCode),
    #[error("Couldn't list targets: {}", .0.text())]
    ListTargets(ReturnCode),
    #[error("Can't register device {device} using agent {agent}: {}", .code.text())]
    Register { device: String, agent: String, code: ReturnCode },
    #[error("Can't unregister device {device}: {}", .code.text())]
    Deregister { device: String, code: ReturnCode },
    #[error("Can't register topology level {level} for {target}: {source}")]
    RegisterLevel { target: String, level: i32, source: FenceError },
    #[error("Can't unregister topology level {level} for {target}: {source}")]
    DeregisterLevel { target: String, level: i32, source: FenceError },
    #[error("stonith_admin: Couldn't fence {target}: {source}")]
    Fence { target: String, source: FenceError },
    #[error("stonith_admin: Couldn't unfence {target}: {source}")]
    Unfence { target: String, source: FenceError },
}

impl CommandError {
    fn exit_code(&self) -> ExitCode {
        match self {
            Self::TimeoutOutOfRange => ExitCode::USAGE,
            Self::Connect(_) => ExitCode::DISCONNECT,
            Self::ListRegistered(code)
            | Self::ListTargets(code)
            | Self::Register { code, .. }
            | Self::Deregister { code, .. } => code.exit(),
            Self::RegisterLevel { source, .. }
            | Self::DeregisterLevel { source, .. }
            | Self::Fence { source, .. }
            | Self::Unfence { source, .. } => source.code.exit(),
        }
    }
}

/// A confirmation for a mistyped name releases nothing. One for a removed node can end a hold, so
/// it is not refused.
fn warn_if_unknown(target: &str) {
    const LOOKUP_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(1);
    let (sender, receiver) = std::sync::mpsc::channel();
    let name = target.to_owned();
    // The CIB manager may hang, on a day when this command is needed.
    std::thread::spawn(move || {
        let cib = crate::cib_source::read_cib("stonith_admin").ok()?;
        let cluster =
            sched_model::Cluster::unpack_with_options(&cib, crate::planning::unpack_options())
                .ok()?;
        let has_state =
            cib_status::nodes(cib.root()).any(|it| it.name().eq_ignore_ascii_case(&name));
        sender.send(has_state || cluster.node_named(&name).is_some()).ok()
    });
    if receiver.recv_timeout(LOOKUP_TIMEOUT) == Ok(false) {
        crate::print::print_error(&format!(
            "stonith_admin: Warning: the cluster has no node named '{target}'. Use the name that crm_mon shows\n"
        ));
    }
}

/// Some commands report a failure themselves, or only by the exit status that this returns.
fn execute(args: &StonithAdminArgs, output: &mut Output) -> Result<ExitCode, CommandError> {
    let is_in_range = (0..=MAX_TIMEOUT_S.into()).contains(&args.timeout_s);
    if !is_in_range && crate::cib_source::feature_set("stonith_admin").has_tools_of_3_0_0() {
        return Err(CommandError::TimeoutOutOfRange);
    }
    match &args.command {
        Command::ListInstalled => {
            let agents = pcmk_client::local_agents::fence_agents();
            print_list(ListKind::InstalledAgents, &agents, args.fancy, output);
            Ok(ExitCode::OK)
        }
        Command::Metadata => Ok(agents::print_metadata(&args.agent, output)),
        Command::Validate => Ok(agents::validate(args, output)),
        Command::Fence { target, action } => fence(args, target, *action).map(|()| ExitCode::OK),
        Command::Fencer(command) => {
            let mut client = Client::connect(&args.client_name).map_err(CommandError::Connect)?;
            execute_on_fencer(command.clone(), args, &mut client, output)
        }
    }
}

fn execute_on_fencer(
    command: FencerCommand,
    args: &StonithAdminArgs,
    client: &mut Client,
    output: &mut Output,
) -> Result<ExitCode, CommandError> {
    let (timeout_s, level) = (args.timeout_s, args.level);
    let status_only =
        |result: Result<(), ReturnCode>| result.err().map_or(ExitCode::OK, ReturnCode::exit);
    match command {
        FencerCommand::ListRegistered { target } => {
            let devices = client.devices(target.as_deref(), timeout_s);
            let devices = devices.map_err(CommandError::ListRegistered)?;
            print_list(ListKind::RegisteredDevices, &devices, args.fancy, output);
        }
        FencerCommand::Query { device } => {
            let monitored = client.execute(&device, "monitor", timeout_s);
            let result = monitored.or_else(|_| client.execute(&device, "list", timeout_s));
            return Ok(status_only(result.map(drop)));
        }
        FencerCommand::ListTargets { device } => {
            let text =
                client.execute(&device, "list", timeout_s).map_err(CommandError::ListTargets)?;
            print_list(
                ListKind::Targets,
                &::agents::fence::parse_targets(&text),
                args.fancy,
                output,
            );
        }
        FencerCommand::Register { device } => {
            let result = client.register(&device, &args.agent, &args.params);
            result.map_err(|code| CommandError::Register {
                device,
                agent: args.agent.clone(),
                code,
            })?;
        }
        FencerCommand::Deregister { device } => {
            client.unregister(&device).map_err(|code| CommandError::Deregister { device, code })?;
        }
        FencerCommand::RegisterLevel { target } => {
            let result = client.set_level(&target, level, Some(&args.devices));
            result.map_err(|source| CommandError::RegisterLevel { target, level, source })?;
        }
        FencerCommand::DeregisterLevel { target } => {
            let result = client.set_level(&target, level, None);
            result.map_err(|source| CommandError::DeregisterLevel { target, level, source })?;
        }
        FencerCommand::Confirm { target } => {
            let result = client.confirm(&target);
            warn_if_unknown(&target);
            return Ok(status_only(result));
        }
        FencerCommand::Last { node } => history::print_last(args, client, &node, output),
        FencerCommand::History { node } => {
            return Ok(status_only(history::print(args, client, &node, output)));
        }
    }
    Ok(ExitCode::OK)
}

/// Requests a fencing action, and waits for its result.
fn fence(args: &StonithAdminArgs, target: &str, action: FenceAction) -> Result<(), CommandError> {
    let StonithAdminArgs { timeout_s, tolerance_s, delay_s, .. } = *args;
    let request = FenceRequest { target, action, timeout_s, tolerance_s, delay_s };
    let client = Client::connect_with_retries(&args.client_name).map_err(FenceError::from);
    client.and_then(|mut client| client.fence_and_wait(&request)).map_err(|source| {
        let target = target.to_owned();
        match action {
            FenceAction::On => CommandError::Unfence { target, source },
            FenceAction::Off | FenceAction::Reboot => CommandError::Fence { target, source },
        }
    })
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ListKind {
    InstalledAgents,
    RegisteredDevices,
    Targets,
}

/// Prints a list and its length in the layout of Pacemaker's tools.
fn print_list(kind: ListKind, items: &[String], fancy: bool, output: &mut Output) {
    let (title, noun) = match kind {
        ListKind::InstalledAgents => ("Installed fence devices", "fence device"),
        ListKind::RegisteredDevices => ("Registered fence devices", "fence device"),
        ListKind::Targets => ("Fence Targets", "fence target"),
    };
    let is_device = kind != ListKind::Targets;
    if fancy {
        output.line(&format!("{title}:"));
    }
    for item in items {
        output.line(&match (fancy, is_device) {
            (false, _) => item.clone(),
            (true, false) => format!("  * {item}"),
            (true, true) => format!("  * device: {item}"),
        });
    }
    let plural = if items.len() == 1 { "" } else { "s" };
    output.line(&format!("{} {noun}{plural} found", items.len()));
    let list = Element::new("list").with("name", title.to_lowercase());
    let list = list.with("count", items.len().to_string());
    let item = |item: &String| match is_device {
        true => Element::new("item").with("name", "device").text(item),
        false => Element::new("item").text(item),
    };
    output.element(items.iter().map(item).fold(list, Element::child));
}
