//! `stonith_admin`: fence devices and fencing, by hand.
//!
//! Options, texts and exit statuses are those of Pacemaker 2.1.9. What needs no cluster
//! (agents, their metadata, validation) works without one.

mod agents;
mod client;
mod history;
mod html;
mod options;

use pcmk_proto::fencer::options as flags;
use pcmk_types::codes::{ExitCode, ReturnCode};

use crate::output::Output;
use client::{Client, Order};
use ha_xml::Element;
use options::{Action, Asked};

pub(crate) fn run(called: &str, args: &[String]) -> ExitCode {
    let tool = options::tool(called);
    let mut started = match tool.start_with_html(args, Some(html::page)) {
        Ok(started) => started,
        Err(ended) => return ended,
    };
    let asked = match options::read(&started.given, started.verbosity()) {
        Ok(asked) => asked,
        Err(why) if started.output.is_xml() => {
            started.output.error(&why);
            return started.output.finish(ExitCode::USAGE);
        }
        Err(why) => return tool.fail(ExitCode::USAGE, &why),
    };
    started.output.set_quiet(asked.quiet);
    let code = act(&asked, &mut started.output);
    started.output.finish(code)
}

/// Does what is wanted and says why it could not be done.
fn act(asked: &Asked, output: &mut Output) -> ExitCode {
    let fits = u32::try_from(asked.timeout_s).is_ok_and(|seconds| seconds <= u32::MAX / 1000);
    if !fits && crate::cib_source::feature_set("stonith_admin").has_tools_of_3_0_0() {
        output.error(&format!("--timeout must be from 0 to {} seconds", u32::MAX / 1000));
        return ExitCode::USAGE;
    }
    match &asked.action {
        Action::Installed => {
            let agents = pcmk_client::local_agents::fence_agents();
            list(asked, output, "Installed fence devices", "fence device", &agents);
            ExitCode::OK
        }
        Action::Metadata => agents::metadata(asked, output),
        Action::Validate => agents::validate(asked, output),
        Action::Fence { target, action } => fence(asked, target, action, output),
        _ => match Client::connect(&asked.name) {
            Ok(mut client) => with_fencer(asked, &mut client, output),
            Err(why) => {
                output.error(&format!("Could not connect to fencer: {}", why.text()));
                ExitCode::DISCONNECT
            }
        },
    }
}

fn with_fencer(asked: &Asked, client: &mut Client, output: &mut Output) -> ExitCode {
    let timeout_s = asked.timeout_s;
    let ended = |output: &mut Output, what: String, result: Result<(), ReturnCode>| match result {
        Ok(()) => ExitCode::OK,
        Err(code) => {
            if !what.is_empty() {
                output.error(&format!("{what}: {}", code.text()));
            }
            code.exit()
        }
    };
    match &asked.action {
        Action::Registered(target) => match client.devices(target.as_deref(), timeout_s) {
            Ok(devices) => {
                list(asked, output, "Registered fence devices", "fence device", &devices);
                ExitCode::OK
            }
            Err(code) => ended(output, "Failed to list registered devices".into(), Err(code)),
        },
        Action::Query(device) => {
            let monitored = client.execute(device, "monitor", timeout_s).map(drop);
            let result = monitored.or_else(|_| client.execute(device, "list", timeout_s).map(drop));
            ended(output, String::new(), result)
        }
        Action::Targets(device) => match client.execute(device, "list", timeout_s) {
            Ok(text) => {
                let targets = ::agents::fence::parse_targets(&text);
                list(asked, output, "Fence Targets", "fence target", &targets);
                ExitCode::OK
            }
            Err(code) => ended(output, "Couldn't list targets".into(), Err(code)),
        },
        Action::Register(device) => {
            let agent = asked.agent.as_deref().unwrap_or_default();
            let result = client.register(device, agent, &asked.params);
            ended(output, format!("Can't register device {device} using agent {agent}"), result)
        }
        Action::Deregister(device) => {
            let result = client.unregister(device);
            ended(output, format!("Can't unregister device {device}"), result)
        }
        Action::Level { target, add } => {
            let what = if *add { "register" } else { "unregister" };
            let text = format!("Can't {what} topology level {} for {target}", asked.level);
            let devices = add.then_some(&asked.devices[..]);
            let result = client.set_level(target, asked.level, devices);
            ended(output, text, result)
        }
        Action::Confirm(target) => {
            let options = flags::SYNC | flags::SELF_FENCING | flags::MANUAL_ACK;
            let order = Order { target, action: "off", timeout_s: 0, tolerance_s: 0, delay_s: 0 };
            ended(output, String::new(), client.fence(options, &order))
        }
        Action::Last(node) => history::last(asked, client, node, output),
        Action::History(node) => history::show(asked, client, node, output),
        Action::Installed | Action::Metadata | Action::Validate | Action::Fence { .. } => {
            ExitCode::OK
        }
    }
}

/// Wants a node fenced and waits for the end, however long it takes.
fn fence(asked: &Asked, target: &str, action: &str, output: &mut Output) -> ExitCode {
    let order = Order {
        target,
        action,
        timeout_s: asked.timeout_s,
        tolerance_s: asked.tolerance_s,
        delay_s: asked.delay_s,
    };
    let result = Client::connect_patiently(&asked.name)
        .map_err(|code| (code, Some(code.text())))
        .and_then(|mut client| client.fence_and_wait(&order));
    let Err((code, reason)) = result else { return ExitCode::OK };
    let what = if action == "on" { "unfence" } else { "fence" };
    let text = code.text();
    let reason = reason.filter(|reason| *reason != text).map(|reason| format!(" ({reason})"));
    let reason = reason.unwrap_or_default();
    output.error(&format!("stonith_admin: Couldn't {what} {target}: {text}{reason}"));
    code.exit()
}

/// A list, as the reference's tools print one.
fn list(asked: &Asked, output: &mut Output, title: &str, noun: &str, items: &[String]) {
    let is_device = noun == "fence device";
    if asked.fancy {
        output.line(&format!("{title}:"));
    }
    for item in items {
        output.line(&match (asked.fancy, is_device) {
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
