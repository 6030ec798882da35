//! `crmadmin`: shows the DC, the configured nodes and the states of the controller and
//! `pacemakerd`, and raises the cluster's feature set.
//!
//! Options, messages and exit statuses are those of Pacemaker 2.1.5. Only Systole has
//! `--raise-feature-set`. Until it is used, nodes of an older release can join and become DC.

use std::time::Duration;

use ha_xml::{Element, NodeRef};
use pcmk_types::FeatureSet;
use pcmk_types::codes::{ExitCode, LegacyCode, ReturnCode};
use pcmk_types::interval::interval_ms;
use status::PacemakerdState;

use crate::arguments::{Opt, ParsedArgs};
use crate::cib_source::{CibSource, query_xpath};
use crate::daemons::request::{self, Daemon, Recipient, Reply, RequestError, Task};
use crate::errno::{EAGAIN, ECONNRESET, ENXIO, EREMOTEIO};
use crate::output::Output;
use crate::times::{format_with_offset, local_now};
use crate::tool::{Invocation, OUTPUT_GROUP, OptionGroup, Tool, VERBOSE_IGNORED};

const TOOL: &str = "crmadmin";
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);

const COMMANDS: OptionGroup = OptionGroup {
    help: "help-command",
    title: "Commands",
    options: &[
        Opt::new("status", 'S', "Print the state of the controller on the given node")
            .takes("NODE"),
        Opt::new("pacemakerd", 'P', "Print the state of the local pacemakerd"),
        Opt::new("dc_lookup", 'D', "Print the name of the DC (Designated Controller)"),
        Opt::new(
            "nodes",
            'N',
            "List the configured nodes of these comma-separated types: cluster, guest, remote or \
             all (default)",
        )
        .takes("[TYPES]"),
        Opt::new("health", 'H', ""),
        Opt::long_only(
            "raise-feature-set",
            "Raise the cluster's feature set to VERSION (default: 3.19.6); this cannot be undone",
        )
        .takes("[VERSION]"),
    ],
};

const ADDITIONAL: OptionGroup = OptionGroup {
    help: "help-additional",
    title: "Command Modifiers",
    options: &[
        Opt::new(
            "timeout",
            't',
            "How long to wait for a reply; 0 waits indefinitely (default: 30s)",
        )
        .takes("DURATION"),
        Opt::new(
            "bash-export",
            'B',
            "With --nodes, print each node as a shell command: export NAME=ID",
        ),
        Opt::new("ipc-name", 'i', "With --pacemakerd, the client name to send (default: crmadmin)")
            .takes("NAME"),
    ],
};

const OPTIONS: &[Opt] = &[Opt::new("quiet", 'q', "Print only the state, name or feature set")];

pub(crate) fn run(argv0: &str, args: &[String]) -> ExitCode {
    let tool = Tool {
        argv0,
        name: TOOL,
        operands: "",
        summary: "show the DC, the nodes and the state of the daemons",
        verbose_help: VERBOSE_IGNORED,
        groups: &[OUTPUT_GROUP, COMMANDS, ADDITIONAL],
        options: OPTIONS,
    };
    let Invocation { parsed, mut output } = match tool.start(args) {
        Ok(started) => started,
        Err(code) => return code,
    };
    let args = match CrmadminArgs::parse(&parsed) {
        Ok(args) => args,
        Err(error) => return tool.fail(ExitCode::USAGE, &error.to_string()),
    };
    output.set_quiet(args.quiet);
    let code = execute(&args, &mut output);
    output.finish(code)
}

#[derive(Clone, Copy, Debug)]
enum Command<'a> {
    ControllerStatus {
        node: &'a str,
    },
    PacemakerdStatus {
        ipc_name: &'a str,
    },
    DcLookup,
    /// `types` is the value of `--nodes`, which may be empty.
    Nodes {
        types: &'a str,
        bash_export: bool,
    },
    RaiseFeatureSet {
        level: Option<&'a str>,
    },
}

struct CrmadminArgs<'a> {
    /// The last command on the command line.
    command: Option<Command<'a>>,
    /// Whether the unsupported `--health` was given.
    health: bool,
    /// `None` waits indefinitely.
    timeout: Option<Duration>,
    quiet: bool,
}

#[derive(Debug, thiserror::Error)]
#[error("Error parsing option -t")]
struct InvalidTimeout;

impl<'a> CrmadminArgs<'a> {
    fn parse(parsed: &'a ParsedArgs) -> Result<Self, InvalidTimeout> {
        let timeout = match parsed.value("timeout") {
            None => DEFAULT_TIMEOUT,
            Some(text) => Duration::from_millis(interval_ms(text).ok_or(InvalidTimeout)?.into()),
        };
        let command = parsed.options.iter().rev().find_map(|(name, value)| {
            Some(match *name {
                "status" => Command::ControllerStatus { node: value },
                "pacemakerd" => {
                    Command::PacemakerdStatus { ipc_name: parsed.value("ipc-name").unwrap_or(TOOL) }
                }
                "dc_lookup" => Command::DcLookup,
                "nodes" => Command::Nodes { types: value, bash_export: parsed.has("bash-export") },
                "raise-feature-set" => Command::RaiseFeatureSet {
                    level: Some(value.as_str()).filter(|level| !level.is_empty()),
                },
                _ => return None,
            })
        });
        Ok(Self {
            command,
            health: parsed.has("health"),
            timeout: Some(timeout).filter(|timeout| !timeout.is_zero()),
            quiet: parsed.has("quiet"),
        })
    }
}

fn execute(args: &CrmadminArgs<'_>, output: &mut Output) -> ExitCode {
    if args.health {
        output.error("Cluster-wide health option not supported");
    }
    let Some(command) = args.command.filter(|_| !args.health) else {
        if args.command.is_none() {
            output.error("error: Must specify a command option");
        }
        output.error("Usage:\n  crmadmin [OPTION...]; crmadmin --help-all lists the options");
        return ExitCode::USAGE;
    };
    let mut runner = CommandRunner { timeout: args.timeout, output };
    let result = match command {
        Command::ControllerStatus { node } => runner.controller_status(node),
        Command::PacemakerdStatus { ipc_name } => runner.pacemakerd_status(ipc_name),
        Command::DcLookup => match runner.dc_lookup() {
            Ok(false) => return report_no_dc(crate::cib_source::feature_set(TOOL), output),
            result => result.map(drop),
        },
        Command::Nodes { types, bash_export } => runner.list_nodes(types, bash_export),
        Command::RaiseFeatureSet { level } => {
            match level.map(FeatureSet::parse_supported).transpose() {
                Ok(level) => runner.raise_feature_set(level),
                Err(error) => {
                    output.error(&format!("error: {error}"));
                    return ExitCode::USAGE;
                }
            }
        }
    };
    let Err(code) = result else { return ExitCode::OK };
    output.error(&format!("error: Command failed: {}", code.text()));
    code.exit()
}

/// The exit status of `--dc_lookup` while no DC is elected.
fn report_no_dc(feature_set: FeatureSet, output: &mut Output) -> ExitCode {
    if !feature_set.has_tools_of_3_0_1() {
        return ExitCode::OK;
    }
    output.error(&format!("error: Command failed: {}", ExitCode::NO_DC.text()));
    ExitCode::NO_DC
}

/// Runs the commands. A command that fails prints the details, and returns the code for the final
/// "Command failed" line.
struct CommandRunner<'a> {
    timeout: Option<Duration>,
    output: &'a mut Output,
}

impl CommandRunner<'_> {
    fn controller_status(&mut self, node: &str) -> Result<(), ReturnCode> {
        let reply = self.call(Recipient::Controller(node), Task::Ping, &[])?;
        let (state, result) = (reply.attr("crmd_state"), reply.attr("result"));
        let text = format!(
            "Controller on {} in state {}: {}",
            reply.host().unwrap_or("unknown node"),
            state.unwrap_or("unknown"),
            result.unwrap_or("unknown result")
        );
        self.print(&text, state);
        let element = Element::named(reply.attr("crm_subsystem").unwrap_or_default())
            .with("node_name", reply.host().unwrap_or_default())
            .with("state", state.unwrap_or_default())
            .with("result", result.unwrap_or_default());
        self.output.element(element);
        Ok(())
    }

    /// Prints the DC, and returns whether there is one.
    fn dc_lookup(&mut self) -> Result<bool, ReturnCode> {
        let reply = self.call(Recipient::Dc, Task::Ping, &[])?;
        let dc = reply.host().filter(|host| !host.is_empty());
        self.print(&format!("Designated Controller is: {}", dc.unwrap_or("not yet elected")), dc);
        self.output.element(Element::new("dc").with("node_name", dc.unwrap_or_default()));
        Ok(dc.is_some())
    }

    /// Completes a rolling upgrade by enabling the features that the older release lacks.
    fn raise_feature_set(&mut self, level: Option<FeatureSet>) -> Result<(), ReturnCode> {
        let reply = match level.map(|level| level.to_string()) {
            None => self.call(Recipient::Dc, Task::RaiseFeatureSet, &[]),
            Some(level) => self.call(Recipient::Dc, Task::RaiseFeatureSetTo, &[("level", &level)]),
        };
        let reply = reply.inspect_err(|_| {
            self.output.error(
                "The DC must run a release of Systole that has this feature set; find it with \
                 crmadmin -D",
            );
        })?;
        let level = reply.attr("level").unwrap_or_default();
        if let Some(reason) = reply.attr("refused") {
            self.output.error(&format!("The cluster stays at feature set {level}: {reason}"));
            // The request can be repeated once all nodes support the level.
            return Err(EAGAIN);
        }
        let text = format!(
            "The cluster now uses feature set {level}. Nodes that run an older release cannot \
             join, and this cannot be undone"
        );
        self.print(&text, Some(level));
        self.output.element(Element::new("feature-set").with("level", level));
        Ok(())
    }

    fn pacemakerd_status(&mut self, ipc_name: &str) -> Result<(), ReturnCode> {
        let reply = request::call(ipc_name, Recipient::Pacemakerd, Task::Ping, &[], self.timeout);
        if reply.as_ref().is_err_and(|error| error.code() == EREMOTEIO) {
            let state = (PacemakerdState::Remote.name(), PacemakerdState::Remote.description());
            self.print_pacemakerd_state("pacemaker-remoted", state, Some(local_now().epoch_s));
            return Ok(());
        }
        let reply = reply.map_err(|error| self.report(error))?;
        let subsystem = reply.attr("crm_subsystem").unwrap_or("pacemakerd");
        let state = match reply.attr("pacemakerd_state").and_then(PacemakerdState::from_name) {
            _ if reply.attr("result") != Some("ok") => ("query failed", "query failed"),
            Some(state) => (state.name(), state.description()),
            None => ("invalid", "Invalid pacemakerd state"),
        };
        let updated_s = reply.attr("crm-timestamp").and_then(|text| text.trim().parse().ok());
        self.print_pacemakerd_state(subsystem, state, updated_s);
        Ok(())
    }

    fn print_pacemakerd_state(
        &mut self,
        subsystem: &str,
        (state, description): (&str, &str),
        updated_s: Option<i64>,
    ) {
        let updated = updated_s.filter(|seconds| *seconds > 0).map(format_with_offset);
        let since = updated.as_deref().unwrap_or("at unknown time");
        let text = format!("Status of {subsystem}: '{description}' (last updated {since})");
        self.print(&text, Some(state));
        let element = Element::new("pacemakerd").with("sys_from", subsystem).with("state", state);
        self.output.element(element.with_opt("last_updated", updated.as_deref()));
    }

    fn list_nodes(&mut self, types: &str, bash_export: bool) -> Result<(), ReturnCode> {
        let mut cib = CibSource::open(TOOL).map_err(|_| ReturnCode::NO_INPUT)?.quiet_if_missing();
        let primitive = "//cib//configuration//primitive";
        let remote = format!("{primitive}[@type='remote'][@provider='pacemaker']");
        let guest = format!("{primitive}//meta_attributes//nvpair[@name='remote-node']");
        let member = "//cib/configuration/nodes/node[not(@type) or @type='member']".to_owned();
        let all = types.is_empty() || types.contains("all");
        let mut elements = Vec::new();
        for (kind, xpath, id_attribute) in
            [("cluster", member, "id"), ("guest", guest, "value"), ("remote", remote, "id")]
        {
            if !all && !types.contains(kind) {
                continue;
            }
            let found = match query_xpath(&mut cib, &xpath) {
                Err(ENXIO) => continue,
                found => found?,
            };
            let root = found.root();
            let several = root.name().eq_ignore_ascii_case("xpath-query");
            let nodes: Vec<NodeRef<'_>> =
                if several { root.elements().collect() } else { vec![root] };
            for node in nodes {
                let id = node.attr(id_attribute).unwrap_or_default();
                let name = node.attr("uname").unwrap_or(id);
                let text = match bash_export {
                    true => format!("export {name}={id}"),
                    false => format!("{kind} node: {name} ({id})"),
                };
                self.print(&text, Some(name));
                elements.push(
                    Element::new("node").with("type", kind).with("name", name).with("id", id),
                );
            }
        }
        if elements.is_empty() {
            self.output.info("No nodes configured");
        }
        self.output.element(Element::new("nodes").with_children(elements));
        cib.finish().map_err(LegacyCode::modern)
    }

    fn call(
        &mut self,
        recipient: Recipient<'_>,
        task: Task,
        attributes: &[(&str, &str)],
    ) -> Result<Reply, ReturnCode> {
        let reply = request::call(TOOL, recipient, task, attributes, self.timeout);
        reply.map_err(|error| self.report(error))
    }

    /// Prints why a request got no reply.
    fn report(&mut self, error: RequestError) -> ReturnCode {
        self.output.error(&error.to_string());
        if error == (RequestError::Connect { daemon: Daemon::Controller, code: ECONNRESET }) {
            self.output.error("error: Lost connection to controller");
        }
        error.code()
    }

    /// Prints the sentence, or with `--quiet` only the value.
    fn print(&mut self, sentence: &str, value: Option<&str>) {
        match (self.output.is_quiet(), value) {
            (false, _) => self.output.line(sentence),
            (true, Some(value)) => self.output.line(value),
            (true, None) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::{Destination, Format};

    #[test]
    fn a_missing_dc_is_an_error_from_3_20_1() {
        let mut output = Output::new(Format::Xml, Destination::Stdout, String::new());
        assert_eq!(report_no_dc(FeatureSet::PACEMAKER_3, &mut output), ExitCode::OK);
        let code = report_no_dc(FeatureSet::new(3, 20, 1), &mut output);
        assert!(output.document(code).contains(r#"code="114" message="DC is not yet elected""#));
    }
}
