//! The commands that run a fence agent directly, and so need no cluster.

use std::time::Duration;

use agents::standard::SECRET;
use agents::{fence, linux_ha};
use ha_xml::Element;
use pcmk_client::local_agents::{InstalledAgents, NoUnits, ProgramInvocation, run};
use pcmk_proto::fencer::ActionResult;
use pcmk_types::codes::{ExitCode, LegacyCode};
use sansio::edge::{ChildEvent, ChildOutput};

use super::options::StonithAdminArgs;
use crate::errno::{ENODATA, ENODEV, ENOENT, EOPNOTSUPP};
use crate::output::{Format, Output};

/// Agents require a target even for validation, where its name does not matter.
const PLACEHOLDER_TARGET: &str = "node1";
/// The timeout of a validation if `--timeout` is not positive.
const VALIDATE_TIMEOUT_S: i64 = 20;

pub(super) fn print_metadata(agent: &str, output: &mut Output) -> ExitCode {
    match read_metadata(agent) {
        Some(text) => {
            output.text(&text);
            output.element(Element::new("metadata").cdata(&text));
            ExitCode::OK
        }
        None => {
            let code = if is_program(agent) { ENODATA } else { ENODEV };
            output.error(&format!("Can't get fence agent meta-data: {}", code.text()));
            code.exit()
        }
    }
}

/// Has the agent validate the device parameters, and prints its verdict and output.
pub(super) fn validate(args: &StonithAdminArgs, output: &mut Output) -> ExitCode {
    let agent = args.agent.as_str();
    let (code, streams) = match read_metadata(agent).or_else(|| is_program(agent).then(String::new))
    {
        None => {
            let stderr = format!("Agent {agent} not found").into_bytes();
            (LegacyCode(-ENOENT.0), ChildOutput { stderr, ..ChildOutput::default() })
        }
        Some(_) if linux_ha::is_plugin(agent) => {
            // Linux-HA plugins have no validation action. Pacemaker refuses in the same way.
            eprintln!("Cannot validate Linux-HA fence agents: {} (95)", EOPNOTSUPP.text());
            (LegacyCode(-EOPNOTSUPP.0), ChildOutput::default())
        }
        Some(metadata) => run_validation(args, &metadata),
    };
    print_validation(agent, code, &streams, output);
    code.modern().exit()
}

fn run_validation(args: &StonithAdminArgs, metadata: &str) -> (LegacyCode, ChildOutput) {
    let device = args.devices.first().map(String::as_str);
    let (mut input, secrets) =
        fence::validation_input(&args.agent, metadata, &args.params, PLACEHOLDER_TARGET, device);
    for secret in secrets {
        // As in Pacemaker, an unreadable secret does not stop the validation.
        let value = host::secret::read(&secret.file).unwrap_or_else(|error| {
            eprintln!(
                "stonith_admin: cannot read a secret, so the agent receives the \
                         placeholder '{SECRET}': {error}"
            );
            SECRET.into()
        });
        input += &format!("{}={}\n", secret.variable, String::from_utf8_lossy(&value));
    }
    let program = fence::agent_path(&args.agent);
    let timeout_s = if args.timeout_s > 0 { args.timeout_s } else { VALIDATE_TIMEOUT_S };
    let timeout = Duration::from_secs(timeout_s.unsigned_abs());
    let event = run(&ProgramInvocation {
        program: program.clone(),
        args: Vec::new(),
        env: environment(),
        input,
        timeout,
    });
    let verdict = ActionResult::from_child_event(&program, timeout_s, &event);
    let streams = match event {
        ChildEvent::Exited { output, .. }
        | ChildEvent::Signalled { output, .. }
        | ChildEvent::TimedOut { output } => output,
        ChildEvent::SpawnFailed { .. } | ChildEvent::NoSecret { .. } => ChildOutput::default(),
    };
    (LegacyCode(verdict.legacy_code()), streams)
}

fn print_validation(agent: &str, code: LegacyCode, streams: &ChildOutput, output: &mut Output) {
    let valid = code.0 == 0;
    let outputs = [("stdout", &streams.stdout), ("stderr", &streams.stderr)];
    let outputs = outputs.iter().filter(|(_, bytes)| !bytes.is_empty());
    let outputs =
        outputs.map(|(source, bytes)| (*source, String::from_utf8_lossy(bytes).into_owned()));
    if output.format() == Format::Text {
        let result = if valid { "succeeded" } else { "failed" };
        output.line(&format!("Validation of {agent} {result}"));
        outputs.for_each(|(_, text)| output.line(&text));
        return;
    }
    let outputs =
        outputs.map(|(source, text)| Element::new("output").with("source", source).text(&text));
    let command = Element::new("command").with("code", code.0.to_string()).with_children(outputs);
    let validate = Element::new("validate").with("agent", agent).with("valid", valid.to_string());
    output.element(validate.child(command));
}

fn read_metadata(agent: &str) -> Option<String> {
    InstalledAgents { units: &NoUnits }.metadata("stonith", None, agent, &environment())
}

/// The variables of this process that are valid UTF-8, which the agent inherits.
fn environment() -> Vec<(String, String)> {
    std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .collect()
}

/// Whether the agent is an installed program, even one that prints no metadata.
fn is_program(agent: &str) -> bool {
    !linux_ha::is_plugin(agent) && std::path::Path::new(&fence::agent_path(agent)).is_file()
}
