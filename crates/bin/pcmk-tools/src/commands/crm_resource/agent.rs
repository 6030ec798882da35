//! Executes one action of a resource agent on this node, and prints the result.

use std::time::Duration;

use agents::standard::{ActionContext, Agent, Outcome, SECRET, Standard, interpret_exit};
use ha_xml::Element;
use pcmk_client::local_agents::{ProgramInvocation, default_agent_paths, run};
use pcmk_types::ExecStatus;
use pcmk_types::codes::ExitCode;
use pcmk_types::ocf::{self, agent_status_text_at};
use sansio::edge::{ChildEvent, ChildOutput};

use super::args::{AgentSpec, Args, Parameters, set_parameter};
use super::command::AgentAction;
use super::error::CommandError;
use super::units::installed_agents;
use crate::output::{Format, Output};
use crate::print::print_error;
use crate::schemas::initial_feature_set;

/// The resource ID that an agent receives if it is run without a configured resource.
const PLACEHOLDER_ID: &str = "test";
/// The timeout if neither `--timeout` nor the configuration has one.
pub(super) const DEFAULT_TIMEOUT_MS: u32 = 20_000;

pub(super) struct AgentInvocation<'a> {
    pub(super) action: AgentAction,
    pub(super) spec: &'a AgentSpec,
    /// The ID of the configured resource, if there is one.
    pub(super) rsc: Option<&'a str>,
    pub(super) parameters: &'a [(String, String)],
    /// The `NAME=VALUE` arguments, which take precedence over `parameters`.
    pub(super) overrides: &'a [(String, String)],
    /// 0 selects the default.
    pub(super) timeout_ms: i64,
}

struct AgentResult {
    outcome: Outcome,
    /// The agent's stdout and stderr.
    captured: ChildOutput,
}

/// Runs the action and prints its result.
///
/// # Errors
/// The agent's exit status, unless it is 0.
pub(super) fn execute(
    invocation: &AgentInvocation<'_>,
    args: &Args,
    output: &mut Output,
) -> Result<(), CommandError> {
    let class = invocation.spec.class.as_deref().unwrap_or_default();
    let name = invocation.spec.agent.as_deref().unwrap_or_default();
    let standard = match Standard::from_name(class) {
        Some(Standard::Service) => Some(installed_agents().service_standard(name)),
        standard => standard,
    };
    let result = match standard {
        Some(standard @ (Standard::Ocf | Standard::Lsb)) => {
            let provider = invocation.spec.provider.as_deref().unwrap_or_default();
            spawn(Agent { standard, provider, name }, invocation, args, output.format())
        }
        _ => {
            let reason = format!("Manual execution of the {class} standard is unsupported");
            let outcome = Outcome::failed(ocf::UNIMPLEMENT_FEATURE, ExecStatus::Error, reason);
            AgentResult { outcome, captured: ChildOutput::default() }
        }
    };
    print_result(invocation, &result, output);
    match ExitCode(result.outcome.exit) {
        ExitCode::OK => Ok(()),
        code => Err(CommandError::Failed(code)),
    }
}

/// Runs the agent's program and waits for it.
fn spawn(
    agent: Agent<'_>,
    invocation: &AgentInvocation<'_>,
    args: &Args,
    format: Format,
) -> AgentResult {
    let timeout_ms = match invocation.timeout_ms {
        0 => DEFAULT_TIMEOUT_MS.into(),
        ms => ms,
    };
    let mut parameters = invocation.parameters.to_vec();
    set_parameter(&mut parameters, "CRM_meta_timeout", &timeout_ms.to_string());
    set_parameter(&mut parameters, "crm_feature_set", &initial_feature_set().to_string());
    for (name, value) in invocation.overrides {
        set_parameter(&mut parameters, name, value);
    }
    let paths = default_agent_paths(action_environment(args, format));
    let id = invocation.rsc.unwrap_or(PLACEHOLDER_ID);
    let (mut env, secrets) = agent.environment(&paths, id, &parameters);
    env.extend(secrets.into_iter().map(|secret| {
        // Only a configured resource has stored secrets. Otherwise the placeholder is passed on.
        let value = invocation.rsc.map_or(Ok(SECRET.into()), |_| host::secret::read(&secret.file));
        let value = value.unwrap_or_else(|error| {
            print_error(&format!(
                "crm_resource: cannot read a secret, so the agent receives the placeholder \
                 '{SECRET}': {error}\n"
            ));
            SECRET.into()
        });
        (secret.variable, String::from_utf8_lossy(&value).into_owned())
    }));
    let program = agent.candidate_paths(&paths).into_iter().next().unwrap_or_default();
    let (standard, task) = (agent.standard, invocation.action.task());
    let name = standard.action(&task).as_str();
    let timeout = u64::try_from(timeout_ms).map_or(Duration::MAX, Duration::from_millis);
    let args = vec![name.to_owned()];
    let event = run(&ProgramInvocation {
        program: program.clone(),
        args,
        env,
        input: String::new(),
        timeout,
    });
    let action =
        ActionContext { standard, name, program: &program, timeout_ms, kind: "Resource agent" };
    agent_result(action, event)
}

fn agent_result(action: ActionContext<'_>, event: ChildEvent) -> AgentResult {
    let mut outcome = interpret_exit(action, &event);
    let mut captured = match event {
        ChildEvent::Exited { output: captured, .. } => captured,
        // The output of an agent that was killed is discarded.
        ChildEvent::Signalled { .. } => ChildOutput::default(),
        ChildEvent::TimedOut { .. } => {
            outcome.reason = Some("Resource agent did not exit within specified timeout".into());
            ChildOutput::default()
        }
        ChildEvent::SpawnFailed { .. } | ChildEvent::NoSecret { .. } => ChildOutput::default(),
    };
    // If the agent printed nothing, any text that comes with the outcome is shown as its stderr.
    if captured == ChildOutput::default()
        && outcome.status == ExecStatus::Done
        && let Some(text) = &outcome.output
    {
        captured.stderr = text.clone().into_bytes();
    }
    AgentResult { outcome, captured }
}

/// [`base_environment`], with the check level and the variables that `-V` controls.
fn action_environment(args: &Args, format: Format) -> Parameters {
    let mut environment = base_environment(format);
    let mut add = |name: &str, value: &str| environment.push((name.into(), value.into()));
    add("HA_debug", if args.verbosity > 0 { "1" } else { "0" });
    if let Some(level) = args.check_level.filter(|level| *level >= 0) {
        add("OCF_CHECK_LEVEL", &level.to_string());
    }
    if args.verbosity > 1 {
        add("OCF_TRACE_RA", "1");
    }
    if std::env::var_os("OCF_TRACE_FILE").is_none() {
        add("OCF_TRACE_FILE", "/dev/stderr");
    }
    environment
}

/// The environment of this process, with the variables that upstream's tools add to it.
pub(super) fn base_environment(format: Format) -> Parameters {
    let text = |value: std::ffi::OsString| value.into_string().ok();
    let mut environment: Parameters =
        std::env::vars_os().filter_map(|(name, value)| text(name).zip(text(value))).collect();
    set_parameter(&mut environment, "PCMK_service", "crm_resource");
    set_parameter(&mut environment, "OCF_OUTPUT_FORMAT", format.name());
    for name in ["HA_logfacility", "PCMK_logfacility"] {
        if !environment.iter().any(|(known, _)| known == name) {
            set_parameter(&mut environment, name, "none");
        }
    }
    environment
}

fn print_result(invocation: &AgentInvocation<'_>, result: &AgentResult, output: &mut Output) {
    let AgentInvocation { action, spec, rsc, overrides, .. } = *invocation;
    let (class, agent) = (spec.class.as_deref().unwrap_or(""), spec.agent.as_deref().unwrap_or(""));
    let for_rsc = rsc.map(|rsc| format!(" for '{rsc}'")).unwrap_or_default();
    for (name, value) in overrides {
        output.line(&format!(
            "Overriding the cluster configuration{for_rsc} with '{name}' = '{value}'"
        ));
    }
    let agent_name = match &spec.provider {
        Some(provider) => format!("{class}:{provider}:{agent}"),
        None => format!("{class}:{agent}"),
    };
    let label = action.label();
    let operation = rsc.map_or(label.to_owned(), |rsc| format!("{label} for {rsc}"));
    output.action_result(&summary(&operation, &agent_name, &result.outcome), result.outcome.status);
    // Upstream handles the output as a C string, which ends at the first NUL.
    let text = |bytes: &[u8]| {
        let bytes = bytes.split(|byte| *byte == 0).next().unwrap_or_default();
        String::from_utf8_lossy(bytes).into_owned()
    };
    let (stdout, stderr) = (text(&result.captured.stdout), text(&result.captured.stderr));
    let is_xml = ha_xml::Document::parse(stdout.trim_start().as_bytes()).is_ok();
    if is_xml {
        output.text(&stdout);
    } else {
        let streams = [&stdout, &stderr].into_iter();
        streams.filter(|text| !text.is_empty()).for_each(|text| output.line(text));
    }
    if output.format() == Format::Xml {
        let element = Element::new("resource-agent-action")
            .with("action", label)
            .with("class", class)
            .with("type", agent)
            .with_opt("rsc", rsc)
            .with_opt("provider", spec.provider.as_deref())
            .child(overrides_xml(overrides, rsc))
            .child(status_xml(&result.outcome));
        let command = command_xml(result.outcome.exit, &stdout, &stderr, is_xml);
        output.element(element.with_children(command));
    }
}

fn summary(operation: &str, agent: &str, outcome: &Outcome) -> String {
    let reason = outcome.reason.as_ref().map(|text| format!(": {text}")).unwrap_or_default();
    match outcome.status {
        ExecStatus::Done => {
            let (exit, text) =
                (outcome.exit, agent_status_text_at(initial_feature_set(), outcome.exit));
            format!("Operation {operation} ({agent}) returned {exit} ({text}{reason})")
        }
        status => {
            let status = status.text_at(initial_feature_set());
            format!("Operation {operation} ({agent}) could not be executed ({status}{reason})")
        }
    }
}

fn overrides_xml(overrides: &[(String, String)], rsc: Option<&str>) -> Element {
    let element = |(name, value): &(String, String)| {
        let element = Element::new("override").with("name", name.as_str());
        element.with("value", value.as_str()).with_opt("rsc", rsc)
    };
    Element::new("overrides").with_children(overrides.iter().map(element))
}

fn status_xml(outcome: &Outcome) -> Element {
    Element::new("agent-status")
        .with("code", outcome.exit.to_string())
        .with("message", agent_status_text_at(initial_feature_set(), outcome.exit))
        .with("execution_code", outcome.status.number().to_string())
        .with("execution_message", outcome.status.text_at(initial_feature_set()))
        .with_opt("reason", outcome.reason.as_deref())
}

/// The agent's output: stdout alone if it is XML, and otherwise an element for each stream.
fn command_xml(exit: i32, stdout: &str, stderr: &str, is_xml: bool) -> Option<Element> {
    if is_xml {
        return Some(Element::new("command").cdata(stdout));
    }
    if stdout.is_empty() && stderr.is_empty() {
        return None;
    }
    let streams = [("stdout", stdout), ("stderr", stderr)]
        .into_iter()
        .filter(|(_, text)| !text.is_empty())
        .map(|(source, text)| Element::new("output").with("source", source).text(text));
    Some(Element::new("command").with("code", exit.to_string()).with_children(streams))
}
