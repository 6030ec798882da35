//! `crmadmin`: the states of controllers and of `pacemakerd`, the DC, and nodes.
//!
//! Options, messages and exit statuses are those of Pacemaker 2.1.5.

use std::time::Duration;

use ha_xml::NodeRef;
use pcmk_types::FeatureSet;
use pcmk_types::codes::{ExitCode, ReturnCode};
use pcmk_types::interval::interval_ms;
use pcmk_types::time::{Here, Style, Time};

use crate::arguments::Opt;
use crate::attributes::{ENXIO, search};
use crate::cib_source::CibSource;
use crate::common::{Group, OUTPUT_GROUP, Started, Tool, VERBOSE_IGNORED};
use crate::daemons::request::{Silence, Whom, ask};
use crate::output::Output;
use ha_xml::Element;

const NAME: &str = "crmadmin";
/// `EAGAIN`: it can be tried again when the nodes can follow.
const REFUSED: ReturnCode = ReturnCode(11);
const TIMEOUT: Duration = Duration::from_secs(30);

/// Ours alone. Where it was never called, nodes of an older release can join and take over.
const RAISE: &str = "raise-feature-set";
const RAISE_HELP: &str =
    "Raise the cluster's feature set to VERSION (default: 3.19.6); this cannot be undone";

const COMMANDS: Group = Group {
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
        Opt::long_only(RAISE, RAISE_HELP).takes("[VERSION]"),
    ],
};

const ADDITIONAL: Group = Group {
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

/// How `pacemakerd` refuses a connection on a remote node.
const EREMOTEIO: ReturnCode = ReturnCode(121);
const OPTIONS: &[Opt] = &[Opt::new("quiet", 'q', "Print only the state, name or feature set")];

/// States of pacemakerd: as it says them, and for people.
const STATES: [(&str, &str); 7] = [
    ("init", "Initializing pacemaker"),
    ("starting_daemons", "Pacemaker daemons are starting"),
    ("wait_for_ping", "Waiting for startup trigger from SBD"),
    ("running", "Pacemaker is running"),
    ("shutting_down", "Pacemaker daemons are shutting down"),
    ("shutdown_complete", "Pacemaker daemons are shut down (reporting to SBD)"),
    ("remote", "pacemaker-remoted is running (on a Pacemaker Remote node)"),
];

pub(crate) fn run(called: &str, args: &[String]) -> ExitCode {
    let tool = Tool {
        called,
        name: NAME,
        arguments: "",
        summary: "show the DC, the nodes and the state of the daemons",
        verbose_help: VERBOSE_IGNORED,
        groups: &[OUTPUT_GROUP, COMMANDS, ADDITIONAL],
        options: OPTIONS,
    };
    let Started { given, mut output } = match tool.start(args) {
        Ok(started) => started,
        Err(ended) => return ended,
    };
    output.set_quiet(given.has("quiet"));
    let timeout = match given.value("timeout").map(interval_ms) {
        None => Some(TIMEOUT),
        Some(Some(ms)) => Some(Duration::from_millis(ms.into())).filter(|wait| !wait.is_zero()),
        Some(None) => return tool.fail(ExitCode::USAGE, "Error parsing option -t"),
    };
    let asker = Asker { timeout, quiet: given.has("quiet") };
    let is_command =
        |name: &str| name != "health" && COMMANDS.options.iter().any(|o| o.long == name);
    let command = given.options.iter().rev().find(|(name, _)| is_command(name));
    if given.has("health") {
        output.error("Cluster-wide health option not supported");
    }
    let Some((command, value)) = command.filter(|_| !given.has("health")) else {
        if command.is_none() {
            output.error("error: Must specify a command option");
        }
        output.error("Usage:\n  crmadmin [OPTION...]; crmadmin --help-all lists the options");
        return output.finish(ExitCode::USAGE);
    };
    let done = match *command {
        "status" => asker.status(value, &mut output),
        "dc_lookup" => match asker.dc(&mut output) {
            Ok(false) => {
                let code = without_dc(crate::cib_source::feature_set(NAME), &mut output);
                return output.finish(code);
            }
            found => found.map(drop),
        },
        "pacemakerd" => asker.launcher(given.value("ipc-name").unwrap_or(NAME), &mut output),
        RAISE => {
            match Some(value.as_str()).filter(|it| !it.is_empty()).map(FeatureSet::parse_supported)
            {
                Some(Err(why)) => {
                    output.error(&format!("error: {why}"));
                    return output.finish(ExitCode::USAGE);
                }
                wanted => asker.raise(wanted.and_then(Result::ok), &mut output),
            }
        }
        _ => asker.nodes(value, given.has("bash-export"), &mut output),
    };
    let code = match done {
        Ok(()) => ExitCode::OK,
        Err(code) => {
            output.error(&format!("error: Command failed: {}", code.text()));
            code.exit()
        }
    };
    output.finish(code)
}

/// The exit status of `--dc_lookup` while no DC is elected.
fn without_dc(feature_set: FeatureSet, output: &mut Output) -> ExitCode {
    if !feature_set.has_tools_of_3_0_1() {
        return ExitCode::OK;
    }
    output.error(&format!("error: Command failed: {}", ExitCode::NO_DC.text()));
    ExitCode::NO_DC
}

struct Asker {
    timeout: Option<Duration>,
    quiet: bool,
}

impl Asker {
    /// A sentence for people, or the one word that matters.
    fn say(&self, sentence: &str, word: Option<&str>, output: &mut Output) {
        match (self.quiet, word) {
            (false, _) => output.line(sentence),
            (true, Some(word)) => output.line(word),
            (true, None) => {}
        }
    }

    fn status(&self, node: &str, output: &mut Output) -> Result<(), ReturnCode> {
        let answer = ask(NAME, Whom::ControllerOf(node), "ping", &[], self.timeout);
        let answer = answer.map_err(|silence| said(&silence, output))?;
        let (state, result) = (answer.attr("crmd_state"), answer.attr("result"));
        let text = format!(
            "Controller on {} in state {}: {}",
            answer.host().unwrap_or("unknown node"),
            state.unwrap_or("unknown"),
            result.unwrap_or("unknown result")
        );
        self.say(&text, state, output);
        let element = Element::named(answer.attr("crm_subsystem").unwrap_or_default());
        let element = element.with("node_name", answer.host().unwrap_or_default());
        let element = element.with("state", state.unwrap_or_default());
        output.element(element.with("result", result.unwrap_or_default()));
        Ok(())
    }

    /// Prints the DC, and returns whether there is one.
    fn dc(&self, output: &mut Output) -> Result<bool, ReturnCode> {
        let answer = ask(NAME, Whom::Dc, "ping", &[], self.timeout);
        let answer = answer.map_err(|silence| said(&silence, output))?;
        let dc = answer.host().filter(|host| !host.is_empty());
        let text = format!("Designated Controller is: {}", dc.unwrap_or("not yet elected"));
        self.say(&text, dc, output);
        output.element(Element::new("dc").with("node_name", dc.unwrap_or_default()));
        Ok(dc.is_some())
    }

    /// After a rolling upgrade: what the older release did not know is used from now on.
    fn raise(&self, wanted: Option<FeatureSet>, output: &mut Output) -> Result<(), ReturnCode> {
        // A DC of the first release would ignore a level, so that request has a name of its own.
        let answer = match wanted.map(|wanted| wanted.to_string()) {
            None => ask(NAME, Whom::Dc, "raise_feature_set", &[], self.timeout),
            Some(level) => {
                ask(NAME, Whom::Dc, "raise_feature_set_to", &[("level", &level)], self.timeout)
            }
        };
        let answer = answer.map_err(|silence| {
            let code = said(&silence, output);
            output.error(
                "The DC must run a release of Systole that has this feature set; find it with \
                 crmadmin -D",
            );
            code
        })?;
        let level = answer.attr("level").unwrap_or_default();
        if let Some(why) = answer.attr("refused") {
            output.error(&format!("The cluster stays at feature set {level}: {why}"));
            return Err(REFUSED);
        }
        let text = format!(
            "The cluster now uses feature set {level}. Nodes that run an older release cannot \
             join, and this cannot be undone"
        );
        self.say(&text, Some(level), output);
        output.element(Element::new("feature-set").with("level", level));
        Ok(())
    }

    fn launcher(&self, asker: &str, output: &mut Output) -> Result<(), ReturnCode> {
        let answer = ask(asker, Whom::Launcher, "ping", &[], self.timeout);
        if answer.as_ref().is_err_and(|silence| silence.code == EREMOTEIO) {
            let (state, now_s) = (status::Launcher::Remote, host::now().wall.0 / 1_000_000_000);
            self.say_state(
                "pacemaker-remoted",
                (state.name(), state.sentence()),
                Some(now_s),
                output,
            );
            return Ok(());
        }
        let answer = answer.map_err(|silence| said(&silence, output))?;
        let system = answer.attr("crm_subsystem").unwrap_or("pacemakerd");
        let state = answer.attr("pacemakerd_state");
        let state = STATES.iter().find(|(name, _)| Some(*name) == state);
        let failed = answer.attr("result") != Some("ok");
        let (word, text) = match state {
            _ if failed => ("query failed", "query failed"),
            Some((name, text)) => (*name, *text),
            None => ("invalid", "Invalid pacemakerd state"),
        };
        let seconds = answer.attr("crm-timestamp").and_then(|text| text.trim().parse().ok());
        self.say_state(system, (word, text), seconds, output);
        Ok(())
    }

    fn say_state(
        &self,
        system: &str,
        (word, text): (&str, &str),
        seconds: Option<i64>,
        output: &mut Output,
    ) {
        let updated = seconds.filter(|seconds: &i64| *seconds > 0).map(local);
        let since = updated.as_deref().unwrap_or("at unknown time");
        self.say(
            &format!("Status of {system}: '{text}' (last updated {since})"),
            Some(word),
            output,
        );
        let element = Element::new("pacemakerd").with("sys_from", system).with("state", word);
        output.element(element.with_opt("last_updated", updated.as_deref()));
    }

    fn nodes(&self, types: &str, export: bool, output: &mut Output) -> Result<(), ReturnCode> {
        let mut cib = CibSource::open(NAME).map_err(|_| ReturnCode::NO_INPUT)?.looking();
        let primitive = "//cib//configuration//primitive";
        let remote = format!("{primitive}[@type='remote'][@provider='pacemaker']");
        let guest = format!("{primitive}//meta_attributes//nvpair[@name='remote-node']");
        let member = "//cib/configuration/nodes/node[not(@type) or @type='member']".to_owned();
        let all = types.is_empty() || types.contains("all");
        let mut elements = Vec::new();
        for (kind, path, id) in
            [("cluster", member, "id"), ("guest", guest, "value"), ("remote", remote, "id")]
        {
            if !all && !types.contains(kind) {
                continue;
            }
            let found = match search(&mut cib, &path) {
                Err(ENXIO) => continue,
                found => found?,
            };
            let root = found.root();
            let several = root.name().eq_ignore_ascii_case("xpath-query");
            let nodes: Vec<NodeRef<'_>> =
                if several { root.elements().collect() } else { vec![root] };
            for node in nodes {
                let id = node.attr(id).unwrap_or_default();
                let name = node.attr("uname").unwrap_or(id);
                let text = match export {
                    true => format!("export {name}={id}"),
                    false => format!("{kind} node: {name} ({id})"),
                };
                self.say(&text, Some(name), output);
                elements.push(
                    Element::new("node").with("type", kind).with("name", name).with("id", id),
                );
            }
        }
        if elements.is_empty() {
            output.info("No nodes configured");
        }
        output.element(Element::new("nodes").with_children(elements));
        cib.finish().map_err(pcmk_types::codes::LegacyCode::modern)
    }
}

/// Says why there is no answer.
fn said(silence: &Silence, output: &mut Output) -> ReturnCode {
    output.error(&silence.text);
    if silence.code == crate::daemons::ECONNRESET && silence.text.contains(Whom::Dc.label()) {
        output.error("error: Lost connection to controller");
    }
    silence.code
}

fn local(epoch_s: i64) -> String {
    Time::at(Here { epoch_s, utc_offset_s: host::offset_at(epoch_s) }).show(Style::LOCAL)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::{Format, Target};

    #[test]
    fn a_missing_dc_is_an_error_from_3_20_1() {
        let mut output = Output::new(Format::Xml, Target::Standard, String::new());
        assert_eq!(without_dc(FeatureSet::PACEMAKER_3, &mut output), ExitCode::OK);
        let code = without_dc(FeatureSet::new(3, 20, 1), &mut output);
        assert!(output.document(code).contains(r#"code="114" message="DC is not yet elected""#));
    }
}
