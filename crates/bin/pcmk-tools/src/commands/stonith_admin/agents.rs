//! What needs agents alone and no cluster: their metadata, and their judgement of
//! parameters.

use std::time::Duration;

use agents::standard::SECRET;
use agents::{fence, linux_ha};
use pcmk_client::local_agents::{InstalledAgents, NoUnits, ProgramInvocation, run};
use pcmk_proto::fencer::ActionResult;
use pcmk_types::codes::{ExitCode, LegacyCode, ReturnCode};
use sansio::edge::{ChildEvent, ChildOutput};

use super::options::Asked;
use crate::output::{Format, Output};
use ha_xml::Element;

const ENODEV: ReturnCode = ReturnCode(19);
const ENOENT: ReturnCode = ReturnCode(2);
const ENODATA: ReturnCode = ReturnCode(61);
const EOPNOTSUPP: ReturnCode = ReturnCode(95);
/// Agents want a target, and what it is does not matter to them here.
const TARGET: &str = "node1";
/// The timeout of a validation if `--timeout` is not positive, in seconds.
const VALIDATE_S: i64 = 20;

fn installed() -> InstalledAgents<'static, NoUnits> {
    InstalledAgents { units: &NoUnits }
}

fn environment() -> Vec<(String, String)> {
    std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .collect()
}

/// Whether the agent is an installed program, even one that prints no metadata.
fn is_program(agent: &str) -> bool {
    !linux_ha::is_plugin(agent) && std::path::Path::new(&fence::agent_path(agent)).is_file()
}

pub(super) fn metadata(asked: &Asked, output: &mut Output) -> ExitCode {
    let agent = asked.agent.as_deref().unwrap_or_default();
    match installed().metadata("stonith", None, agent, &environment()) {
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

pub(super) fn validate(asked: &Asked, output: &mut Output) -> ExitCode {
    let agent = asked.agent.as_deref().unwrap_or_default();
    let metadata = installed().metadata("stonith", None, agent, &environment());
    let (code, said) = match metadata.or_else(|| is_program(agent).then(String::new)) {
        None => {
            let stderr = format!("Agent {agent} not found").into_bytes();
            (LegacyCode(-ENOENT.0), ChildOutput { stderr, ..ChildOutput::default() })
        }
        Some(_) if linux_ha::is_plugin(agent) => {
            // Plugins have no action for it, and Pacemaker refuses in the same way.
            eprintln!("Cannot validate Linux-HA fence agents: {} (95)", EOPNOTSUPP.text());
            (LegacyCode(-EOPNOTSUPP.0), ChildOutput::default())
        }
        Some(metadata) => {
            let device = asked.devices.first().map(String::as_str);
            let (mut input, secrets) =
                fence::validation_input(agent, &metadata, &asked.params, TARGET, device);
            for secret in secrets {
                // As the reference does: an agent judges what there is.
                let value = host::secret::read(&secret.file).unwrap_or_else(|why| {
                    eprintln!(
                        "stonith_admin: cannot read a secret, so the agent receives the \
                         placeholder '{SECRET}': {why}"
                    );
                    SECRET.into()
                });
                input += &format!("{}={}\n", secret.variable, String::from_utf8_lossy(&value));
            }
            let program = fence::agent_path(agent);
            let timeout_s = if asked.timeout_s > 0 { asked.timeout_s } else { VALIDATE_S };
            let timeout = Duration::from_secs(timeout_s.unsigned_abs());
            let asked_of = ProgramInvocation {
                program: program.clone(),
                args: Vec::new(),
                env: environment(),
                input,
                timeout,
            };
            let event = run(&asked_of);
            let verdict = ActionResult::from_child_event(&program, timeout_s, &event);
            let said = match event {
                ChildEvent::Exited { output: said, .. }
                | ChildEvent::Signalled { output: said, .. }
                | ChildEvent::TimedOut { output: said } => said,
                ChildEvent::SpawnFailed { .. } | ChildEvent::NoSecret { .. } => {
                    ChildOutput::default()
                }
            };
            (LegacyCode(verdict.legacy_code()), said)
        }
    };
    show(agent, code, &said, output);
    code.modern().exit()
}

fn show(agent: &str, code: LegacyCode, said: &ChildOutput, output: &mut Output) {
    let valid = code.0 == 0;
    let outputs = [("stdout", &said.stdout), ("stderr", &said.stderr)];
    let outputs = outputs.iter().filter(|(_, bytes)| !bytes.is_empty());
    let outputs =
        outputs.map(|(source, bytes)| (*source, String::from_utf8_lossy(bytes).into_owned()));
    if output.format() == Format::Text {
        let how = if valid { "succeeded" } else { "failed" };
        output.line(&format!("Validation of {agent} {how}"));
        outputs.for_each(|(_, text)| output.line(&text));
        return;
    }
    let command = Element::new("command").with("code", code.0.to_string());
    let told = |source: &'static str, text: String| {
        Element::new("output").with("source", source).text(&text)
    };
    let command =
        outputs.fold(command, |command, (source, text)| command.child(told(source, text)));
    let validate = Element::new("validate").with("agent", agent).with("valid", valid.to_string());
    output.element(validate.child(command));
}
