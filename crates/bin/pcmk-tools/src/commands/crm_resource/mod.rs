//! `crm_resource`: resources of the cluster, and agents of this machine.
//!
//! Some commands need no cluster: which agents there are ([`agent_info`]), and actions of one
//! that the command line describes ([`agent`]). All others begin with the cluster and
//! what was named of it ([`session`]): what is known of resources ([`query`], [`why`]),
//! changes of the configuration ([`parameters`], [`location`]), what the daemons are to forget
//! ([`cleanup`]), actions around the cluster ([`execute`]), and what takes as long as the
//! cluster does ([`restart`]).
//!
//! Options, output, messages and exit statuses are those of Pacemaker 2.1.9.

mod parameters;
mod cleanup;
mod execute;
mod agent;
mod agent_info;
mod options;
mod location;
mod why;
mod restart;
mod session;
mod query;
mod template;
mod units;
mod poller;

use pcmk_client::local_agents::Installed;
use pcmk_types::codes::ExitCode;

use crate::common::{Started, Tool};
use crate::output::Output;
use crate::print::print_error;

use options::{Asked, Command, Given};
use session::Scene;
use units::BusUnits;

/// The tool has ended.
struct End {
    code: ExitCode,
    /// Why, without the tool's name.
    message: Option<String>,
    /// Whether the exit status is explained in another line.
    explained: bool,
}

impl End {
    fn usage(message: impl Into<String>) -> Self {
        Self { code: ExitCode::USAGE, message: Some(message.into()), explained: false }
    }

    fn failed(code: ExitCode, message: impl Into<String>) -> Self {
        Self { code, message: Some(message.into()), explained: true }
    }

    /// It has been said already what is wrong; the exit status alone is explained.
    fn code(code: ExitCode) -> Self {
        Self { code, message: None, explained: true }
    }

    fn silent(code: ExitCode) -> Self {
        Self { code, message: None, explained: false }
    }
}

pub(crate) fn run(called: &str, args: &[String]) -> ExitCode {
    let tool = Tool {
        called,
        name: "crm_resource",
        arguments: "",
        summary: "query, configure, move and clean up cluster resources",
        verbose_help: "Print errors found in the CIB, and run agents with debug output; repeat \
                       for more",
        groups: options::GROUPS,
        options: options::MAIN,
    };
    let Started { given, mut output } = match tool.start(args) {
        Ok(started) => started,
        Err(ended) => {
            if ended == ExitCode::ERROR {
                print_error(&format!("Error performing operation: {}\n", ended.text()));
            }
            return ended;
        }
    };
    let verbosity = given.options.iter().filter(|(name, _)| *name == "verbose").count();
    let asked = match options::read(&given) {
        Ok(asked) => asked,
        // The reference fails before it knows of a format.
        Err(why) => return tool.fail(ExitCode::USAGE, &why),
    };
    let has_bad_timeout = given.has("timeout") && asked.timeout_ms < 0;
    if has_bad_timeout && crate::cib_source::feature_set(tool.name).has_tools_of_3_0_0() {
        let option = given.spelling("timeout");
        return tool.fail(ExitCode::USAGE, &format!("Error parsing option {option}"));
    }
    if asked.explain && asked.command != options::WHY {
        print_error("crm_resource: --explain has no effect with a command other than --why\n");
    }
    output.set_quiet(asked.quiet);
    let overrides = match check(&asked, &given.rest, args) {
        Ok(overrides) => overrides,
        Err(end) => return finish(output, &end),
    };
    match act(&asked, &overrides, verbosity, &mut output) {
        Ok(code) => output.finish(code),
        Err(end) => finish(output, &end),
    }
}

fn finish(mut output: Output, end: &End) -> ExitCode {
    let explained = format!("Error performing operation: {}", end.code.text());
    let text = match (&end.message, end.explained) {
        (Some(message), true) => format!("{message}\n{explained}"),
        (Some(message), false) => message.clone(),
        (None, true) => explained,
        (None, false) => return output.finish(end.code),
    };
    output.error(&format!("crm_resource: {text}"));
    output.finish(end.code)
}

/// What can be wrong before anything is done; the parameters among the other
/// arguments, which only actions of agents and digests take.
fn check(asked: &Asked, rest: &[String], args: &[String]) -> Result<Vec<(String, String)>, End> {
    let clears = matches!(asked.command, Command::Cluster { option: "clear", .. });
    if asked.expired && !clears {
        return Err(End::usage("--expired requires --clear or -U"));
    }
    let takes_parameters = matches!(
        asked.command,
        Command::Execute { .. } | Command::Cluster { option: "digests", .. }
    );
    if !rest.is_empty() && !takes_parameters {
        let lines: String = (1..)
            .zip(rest)
            .map(|(at, word)| format!("[{at} of {}] {word}\n", rest.len()))
            .collect();
        return Err(End::usage(format!("non-option ARGV-elements:\n{lines}")));
    }
    let mut overrides = Vec::new();
    for word in rest {
        let value = word.split_once('=').map(|(name, text)| {
            // As far as a blank, as the reference reads it.
            (name, text.split_whitespace().next().unwrap_or_default())
        });
        match value.filter(|(name, value)| !name.is_empty() && !value.is_empty()) {
            Some((name, value)) => options::set(&mut overrides, name, value),
            None => {
                let first = args.first().map_or("", String::as_str);
                return Err(End::usage(format!("Error parsing '{first}' as a name=value pair")));
            }
        }
    }
    match &asked.given {
        Some(given) => check_given(asked, given)?,
        None => {
            let of_resource = match asked.command {
                Command::Execute { .. } => true,
                Command::Cluster { option: "clear", .. } => !asked.expired,
                Command::Cluster { of_resource, .. } => of_resource,
                _ => false,
            };
            if of_resource && asked.resource.is_none() {
                return Err(End::usage("Must supply a resource id with -r"));
            }
            let of_node =
                matches!(asked.command, Command::Cluster { option: "fail" | "digests", .. });
            if of_node && asked.node.is_none() {
                return Err(End::usage("Must supply a node name with -N"));
            }
        }
    }
    Ok(overrides)
}

/// Whether an agent given on the command line can be used.
fn check_given(asked: &Asked, given: &Given) -> Result<(), End> {
    if asked.resource.is_some() {
        return Err(End::usage("--resource cannot be used with --class, --agent, and --provider"));
    }
    if !matches!(asked.command, Command::Execute { .. }) {
        return Err(End::usage(
            "--class, --agent, and --provider can only be used with --validate and --force-*",
        ));
    }
    let text = |value: &Option<String>| value.clone().unwrap_or_default();
    let (class, agent) = (text(&given.class), text(&given.agent));
    let exists = || installed().exists(&class, given.provider.as_deref(), &agent);
    if class == "stonith" {
        if given.provider.is_some() {
            return Err(End::usage("stonith does not support providers"));
        }
        return match exists() {
            true => Ok(()),
            false => Err(End::usage(format!("{agent} is not a known stonith agent"))),
        };
    }
    match given.class.is_some() && given.agent.is_some() && exists() {
        true => Ok(()),
        false => {
            let provider = text(&given.provider);
            Err(End::usage(format!("{class}:{provider}:{agent} is not a known resource")))
        }
    }
}

/// The agents of this machine.
fn installed() -> Installed<'static, BusUnits> {
    Installed { units: &BusUnits }
}

fn act(
    asked: &Asked,
    overrides: &[(String, String)],
    verbosity: usize,
    output: &mut Output,
) -> Result<ExitCode, End> {
    match (&asked.command, &asked.given) {
        (Command::Options(topic), _) => {
            crate::option_lists::show(
                *topic,
                crate::cib_source::feature_set("crm_resource"),
                asked.all,
                output,
            );
            Ok(ExitCode::OK)
        }
        (Command::Standards, _) => agent_info::standards(output),
        (Command::Providers, _) => agent_info::providers(output, None),
        (Command::Alternatives(agent), _) => agent_info::providers(output, Some(agent)),
        (Command::Agents(spec), _) => agent_info::agents(output, spec),
        (Command::Metadata(spec), _) => agent_info::metadata(output, spec),
        (Command::Execute { shown, action }, Some(given)) => {
            let (parameters, timeout_ms) = (&asked.options[..], asked.timeout_ms);
            let wanted = agent::Wanted {
                shown,
                action,
                given,
                rsc: None,
                parameters,
                timeout_ms,
                overrides,
                asked,
                verbosity,
            };
            Ok(agent::execute(&wanted, output))
        }
        (Command::Execute { shown, action }, None) => {
            let mut scene = Scene::open(asked, verbosity)?;
            execute::execute(&mut scene, (shown, action), overrides, verbosity, output, asked)
        }
        (Command::Cluster { option: "wait", .. }, _) => restart::wait(asked, output),
        (Command::Cluster { option, .. }, _) => {
            let scene = Scene::open(asked, verbosity)?;
            of_cluster(option, scene, asked, overrides, output)
        }
    }
}

/// What is asked of the cluster.
fn of_cluster(
    option: &str,
    mut scene: Scene,
    asked: &Asked,
    overrides: &[(String, String)],
    output: &mut Output,
) -> Result<ExitCode, End> {
    if matches!(option, "constraints" | "stack") {
        return why::constraints(scene, asked, output);
    }
    if matches!(option, "list" | "locate" | "query-xml" | "query-xml-raw") {
        status::include_offline_members(&mut scene.cluster);
    }
    let on = &mut scene;
    let done = match option {
        "list" => query::list(on, output),
        "list-raw" => query::names(on, output),
        "list-cts" => query::for_tests(on, output),
        "list-operations" => query::operations(on, asked, true, output),
        "list-all-operations" => query::operations(on, asked, false, output),
        "query-xml" => query::configuration(on, true, output),
        "query-xml-raw" => query::configuration(on, false, output),
        "get-parameter" => query::parameter(on, asked, output),
        "get-property" => query::property(on, asked, output),
        "locate" => query::locate(on, asked, output),
        "why" => why::why(on, asked, output),
        "digests" => execute::digests(on, overrides, output),
        "set-parameter" => parameters::set(on, asked, output),
        "delete-parameter" => parameters::delete(on, asked, output),
        "set-property" => parameters::set_property(on, asked),
        "delete" => parameters::delete_resource(on, asked),
        "move" => location::move_away_or_to(on, asked, output),
        "ban" => location::ban(on, asked, output),
        "clear" => location::clear(on, asked, output),
        "cleanup" => cleanup::cleanup(on, asked, output),
        "refresh" => cleanup::refresh(on, asked, output),
        "fail" => cleanup::fail(on, asked, output),
        "restart" => restart::restart(on, asked, output),
        other => Err(End::usage(format!("--{other} is not implemented"))),
    };
    // What was changed of a file is in it, whatever became of the rest.
    let written = scene.cib.finish().map_err(|code| End::code(code.modern().exit()));
    done.and_then(|code| written.map(|()| code))
}
