//! An action of an agent that the command line describes, without a cluster.

use std::time::Duration;

use agents::standard::{Action, Agent, Outcome, SECRET, Standard, ended};
use pcmk_client::local_agents::{Run, places, run};
use pcmk_types::codes::ExitCode;
use pcmk_types::ocf::{self, agent_status_text_at};
use pcmk_types::{ExecStatus, Task};
use sansio::edge::{ChildEvent, Said};

use super::installed;
use super::options::{Asked, Given};
use crate::output::{Format, Output};
use crate::print::print_error;
use crate::schemas::initial_feature_set;
use ha_xml::Element;

/// The resource's name, as it has none.
const NAME: &str = "test";
/// What counts where `--timeout` is not given.
const TIMEOUT_MS: i64 = 20_000;
/// What is to be done.
pub(super) struct Wanted<'a> {
    /// Its name here.
    pub(super) shown: &'static str,
    /// Its name to agents.
    pub(super) action: &'static str,
    pub(super) given: &'a Given,
    /// The resource, where one is configured.
    pub(super) rsc: Option<&'a str>,
    pub(super) parameters: &'a [(String, String)],
    pub(super) timeout_ms: i64,
    /// Parameters among the other arguments.
    pub(super) overrides: &'a [(String, String)],
    pub(super) asked: &'a Asked,
    pub(super) verbosity: usize,
}

/// What was done: the agent's result and what it said.
struct Done {
    outcome: Outcome,
    said: Said,
}

/// Runs the action, says what came of it, and ends with the agent's status.
pub(super) fn execute(wanted: &Wanted<'_>, output: &mut Output) -> ExitCode {
    let class = wanted.given.class.as_deref().unwrap_or_default();
    let agent = wanted.given.agent.as_deref().unwrap_or_default();
    let standard = match Standard::from_name(class) {
        Some(Standard::Service) => Some(installed().service_standard(agent)),
        standard => standard,
    };
    let done = match standard {
        Some(standard @ (Standard::Ocf | Standard::Lsb)) => {
            act(wanted, output.format(), standard, agent)
        }
        _ => {
            let reason = format!("Manual execution of the {class} standard is unsupported");
            let outcome = Outcome::failed(ocf::UNIMPLEMENT_FEATURE, ExecStatus::Error, reason);
            Done { outcome, said: Said::default() }
        }
    };
    show(wanted, &done, output);
    let code = ExitCode(done.outcome.exit);
    if code != ExitCode::OK {
        output.error(&format!("crm_resource: Error performing operation: {}", code.text()));
    }
    code
}

fn act(wanted: &Wanted<'_>, format: Format, standard: Standard, name: &str) -> Done {
    let provider = wanted.given.provider.as_deref().unwrap_or_default();
    let agent = Agent { standard, provider, name };
    let mut environment = environment(format);
    let mut tell = |name: &str, value: &str| environment.push((name.into(), value.into()));
    tell("HA_debug", if wanted.verbosity > 0 { "1" } else { "0" });
    if let Some(level) = wanted.asked.level.filter(|level| *level >= 0) {
        tell("OCF_CHECK_LEVEL", &level.to_string());
    }
    if wanted.verbosity > 1 {
        tell("OCF_TRACE_RA", "1");
    }
    if std::env::var_os("OCF_TRACE_FILE").is_none() {
        tell("OCF_TRACE_FILE", "/dev/stderr");
    }
    let timeout_ms = match wanted.timeout_ms {
        0 => TIMEOUT_MS,
        ms => ms,
    };
    let mut parameters = wanted.parameters.to_vec();
    super::options::set(&mut parameters, "CRM_meta_timeout", &timeout_ms.to_string());
    super::options::set(&mut parameters, "crm_feature_set", &initial_feature_set().to_string());
    for (name, value) in wanted.overrides {
        super::options::set(&mut parameters, name, value);
    }
    let places = places(environment);
    let (mut env, secrets) = agent.environment(&places, wanted.rsc.unwrap_or(NAME), &parameters);
    env.extend(secrets.into_iter().map(|secret| {
        // Secrets of a resource that does not exist cannot be had: what is given counts.
        let value = wanted.rsc.map_or(Ok(SECRET.into()), |_| host::secret::read(&secret.file));
        let value = value.unwrap_or_else(|why| {
            print_error(&format!(
                "crm_resource: cannot read a secret, so the agent receives the placeholder \
                 '{SECRET}': {why}\n"
            ));
            SECRET.into()
        });
        (secret.variable, String::from_utf8_lossy(&value).into_owned())
    }));
    let program = agent.programs(&places).into_iter().next().unwrap_or_default();
    let task = Task::from(wanted.action);
    let action = standard.action(&task).as_str();
    let timeout = u64::try_from(timeout_ms).map_or(Duration::MAX, Duration::from_millis);
    let args = vec![action.to_owned()];
    let event = run(&Run { program: program.clone(), args, env, input: String::new(), timeout });
    let kind = "Resource agent";
    let action = Action { standard, name: action, program: &program, timeout_ms, kind };
    done(action, event)
}

fn done(action: Action<'_>, event: ChildEvent) -> Done {
    let mut outcome = ended(action, &event);
    let mut said = match event {
        ChildEvent::Exited { said, .. } => said,
        // What was not ended by itself is not listened to.
        ChildEvent::Signalled { .. } => Said::default(),
        ChildEvent::TimedOut { .. } => {
            outcome.reason = Some("Resource agent did not exit within specified timeout".into());
            Said::default()
        }
        ChildEvent::SpawnFailed { .. } | ChildEvent::NoSecret { .. } => Said::default(),
    };
    if said == Said::default()
        && outcome.status == ExecStatus::Done
        && let Some(text) = &outcome.output
    {
        said.stderr = text.clone().into_bytes();
    }
    Done { outcome, said }
}

/// The environment of this process, and what the reference's tools add to it.
pub(super) fn environment(format: Format) -> Vec<(String, String)> {
    let own = std::env::vars_os();
    let text = |value: std::ffi::OsString| value.into_string().ok();
    let mut all: Vec<(String, String)> =
        own.filter_map(|(name, value)| text(name).zip(text(value))).collect();
    let mut set = |name: &str, value: &str, always: bool| {
        let is_there = all.iter().any(|(known, _)| known == name);
        if always || !is_there {
            super::options::set(&mut all, name, value);
        }
    };
    set("PCMK_service", "crm_resource", true);
    set("OCF_OUTPUT_FORMAT", format.name(), true);
    set("HA_logfacility", "none", false);
    set("PCMK_logfacility", "none", false);
    all
}

fn show(wanted: &Wanted<'_>, done: &Done, output: &mut Output) {
    let Given { class, provider, agent } = wanted.given;
    let (class, agent) = (class.as_deref().unwrap_or(""), agent.as_deref().unwrap_or(""));
    let of_rsc = wanted.rsc.map(|rsc| format!(" for '{rsc}'")).unwrap_or_default();
    for (name, value) in wanted.overrides {
        output.line(&format!(
            "Overriding the cluster configuration{of_rsc} with '{name}' = '{value}'"
        ));
    }
    let of = match provider {
        Some(provider) => format!("{class}:{provider}:{agent}"),
        None => format!("{class}:{agent}"),
    };
    let shown =
        wanted.rsc.map_or(wanted.shown.to_owned(), |rsc| format!("{} for {rsc}", wanted.shown));
    output.operation(&line(&shown, &of, &done.outcome), done.outcome.status);
    let text = |bytes: &[u8]| {
        let bytes = bytes.split(|byte| *byte == 0).next().unwrap_or_default();
        String::from_utf8_lossy(bytes).into_owned()
    };
    let (out, err) = (text(&done.said.stdout), text(&done.said.stderr));
    let is_xml = ha_xml::Document::parse(out.trim_start().as_bytes()).is_ok();
    if is_xml {
        output.text(&out);
    } else {
        [&out, &err].into_iter().filter(|text| !text.is_empty()).for_each(|text| output.line(text));
    }
    if output.format() == Format::Xml {
        let mut element = Element::new("resource-agent-action").with("action", wanted.shown);
        element = element.with("class", class).with("type", agent).with_opt("rsc", wanted.rsc);
        if let Some(provider) = provider {
            element = element.with("provider", provider.as_str());
        }
        element =
            element.child(overrides(wanted.overrides, wanted.rsc)).child(status(&done.outcome));
        output.element(match command(done, &out, &err, is_xml) {
            Some(command) => element.child(command),
            None => element,
        });
    }
}

fn line(shown: &str, of: &str, outcome: &Outcome) -> String {
    let reason = outcome.reason.as_ref().map(|text| format!(": {text}")).unwrap_or_default();
    match outcome.status {
        ExecStatus::Done => {
            let (exit, text) =
                (outcome.exit, agent_status_text_at(initial_feature_set(), outcome.exit));
            format!("Operation {shown} ({of}) returned {exit} ({text}{reason})")
        }
        status => {
            let status = status.text_at(initial_feature_set());
            format!("Operation {shown} ({of}) could not be executed ({status}{reason})")
        }
    }
}

fn overrides(given: &[(String, String)], rsc: Option<&str>) -> Element {
    let one = |(name, value): &(String, String)| {
        let element = Element::new("override").with("name", name.as_str());
        element.with("value", value.as_str()).with_opt("rsc", rsc)
    };
    given.iter().map(one).fold(Element::new("overrides"), Element::child)
}

fn status(outcome: &Outcome) -> Element {
    let element = Element::new("agent-status")
        .with("code", outcome.exit.to_string())
        .with("message", agent_status_text_at(initial_feature_set(), outcome.exit))
        .with("execution_code", outcome.status.number().to_string())
        .with("execution_message", outcome.status.text_at(initial_feature_set()));
    match &outcome.reason {
        Some(reason) => element.with("reason", reason.as_str()),
        None => element,
    }
}

/// What the agent said: XML as it is, else each output for itself.
fn command(done: &Done, out: &str, err: &str, is_xml: bool) -> Option<Element> {
    if is_xml {
        return Some(Element::new("command").cdata(out));
    }
    if out.is_empty() && err.is_empty() {
        return None;
    }
    let command = Element::new("command").with("code", done.outcome.exit.to_string());
    let outputs = [("stdout", out), ("stderr", err)].into_iter();
    let outputs = outputs
        .filter(|(_, text)| !text.is_empty())
        .map(|(source, text)| Element::new("output").with("source", source).text(text));
    Some(outputs.fold(command, Element::child))
}
