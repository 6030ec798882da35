//! `crm_attribute`: options of the cluster, defaults, and attributes of nodes
//! and tickets.
//!
//! Options, messages and exit statuses are those of Pacemaker 2.1.5, with what 2.1.9 has more.

mod transient;

use pcmk_proto::cib::CallOptions;
use pcmk_types::FeatureSet;
use pcmk_types::codes::{ExitCode, ReturnCode};
use pcmk_types::options::resolve_names;
use system_libs::regex::Regex;

use crate::arguments::{Opt, Parsed};
use crate::attributes::{self, ENOTUNIQ, ENXIO, Pair, Trouble, Wanted};
use crate::cib_source::{CibSource, Place};
use crate::common::{Group, OUTPUT_GROUP, Started, Tool, VERBOSE_IGNORED};
use crate::daemons;
use crate::nodes;
use crate::option_lists::{self, Topic};
use crate::output::Output;
use crate::print::{hint, print_error};
use ha_xml::Element;

const SELECTIONS: Group = Group {
    help: "help-selections",
    title: "Attribute Selection",
    options: &[
        Opt::new("id", 'i', "Select the attribute (nvpair) with this XML ID").takes("XML_ID"),
        Opt::new(
            "name",
            'n',
            "Name of the attribute or cluster option; a query without a name prints all",
        )
        .takes("NAME"),
        Opt::new(
            "pattern",
            'P',
            "Select all attributes whose names match this extended regular expression",
        )
        .takes("PATTERN"),
        Opt::new(
            "promotion",
            'p',
            "Select a resource's promotion score (default: the calling agent's resource)",
        )
        .takes("[RESOURCE]"),
        Opt::new("set-name", 's', "Use only the attribute set with this XML ID").takes("XML_ID"),
    ],
};

const COMMANDS: Group = Group {
    help: "help-command",
    title: "Commands",
    options: &[
        Opt::new(
            "list-options",
            'L',
            "List and describe the available options; TYPE must be cluster",
        )
        .takes("TYPE"),
        Opt::new("delete", 'D', "Delete the attribute or option"),
        Opt::new("query", 'G', "Print the value of the attribute or option (the default command)"),
        Opt::new(
            "update",
            'v',
            "Set the attribute or option; the values \"value++\" and \"value+=N\" increment it",
        )
        .takes("VALUE"),
    ],
};

const ADDITIONAL: Group = Group {
    help: "help-additional",
    title: "Command Modifiers",
    options: &[
        Opt::new("default", 'd', "With --query, print this value if the attribute is not set")
            .takes("VALUE"),
        Opt::new("lifetime", 'l', "Use a permanent (forever) or transient (reboot) node attribute")
            .takes("LIFETIME"),
        Opt::new("node", 'N', "Use an attribute of this node instead of a cluster option")
            .takes("NODE"),
        Opt::new(
            "type",
            't',
            "CIB section: crm_config (default), nodes, status, rsc_defaults, op_defaults or \
             tickets",
        )
        .takes("SECTION"),
        Opt::new("utilization", 'z', "Use the node's utilization attributes"),
        Opt::new(
            "wait",
            'W',
            "Wait until this node (local) or all nodes (cluster) have a new transient value \
             (default: no)",
        )
        .takes("UNTIL"),
        Opt::long_only(
            "score",
            "Accepted for compatibility; \"value++\" and \"value+=N\" always increment",
        ),
        Opt::new("all", 'a', "With --list-options, include advanced and deprecated options"),
        Opt::new("inhibit-policy-engine", '!', ""),
    ],
};

const DEPRECATED: Group = Group {
    help: "help-deprecated",
    title: "Deprecated Options",
    options: &[
        Opt::long_only("attr-id", "").takes("XML_ID"),
        Opt::long_only("attr-name", "").takes("NAME"),
        Opt::long_only("attr-value", "").takes("VALUE"),
        Opt::long_only("delete-attr", "").takes("VALUE"),
        Opt::long_only("get-value", ""),
        Opt::new("node-uname", 'U', "").takes("NODE"),
    ],
};

const OPTIONS: &[Opt] =
    &[Opt::new("quiet", 'q', "Print only the value"), Opt::new("quiet", 'Q', "")];

/// What is to be done.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Action {
    Query,
    Delete,
    Update(String),
    /// What options there are, of a type.
    List(String),
}

/// The command line.
#[derive(Clone, Debug)]
struct Asked {
    action: Action,
    section: Option<String>,
    set_kind: Option<&'static str>,
    node: Option<String>,
    id: Option<String>,
    name: Option<String>,
    pattern: Option<String>,
    set: Option<String>,
    default: Option<String>,
    wait: Option<String>,
    promotion: bool,
    quiet: bool,
    /// With what is advanced or deprecated.
    all: bool,
    options: CallOptions,
}

/// Why it ends: the status and the message.
type End = (ExitCode, String);

pub(crate) fn run(called: &str, args: &[String]) -> ExitCode {
    let tool = Tool {
        called,
        name: "crm_attribute",
        arguments: "",
        summary: "query and change cluster options and node attributes",
        verbose_help: VERBOSE_IGNORED,
        groups: &[OUTPUT_GROUP, SELECTIONS, COMMANDS, ADDITIONAL, DEPRECATED],
        options: OPTIONS,
    };
    let Started { given, mut output } = match tool.start(args) {
        Ok(started) => started,
        Err(ended) => return ended,
    };
    let code = match act(&read(&given), &mut output) {
        Ok(()) => ExitCode::OK,
        Err((code, message)) => {
            if !message.is_empty() {
                output.error(&format!("crm_attribute: {message}"));
            }
            code
        }
    };
    output.finish(code)
}

/// Later options count before earlier ones of the same purpose.
fn read(given: &Parsed) -> Asked {
    let mut asked = Asked {
        action: Action::Query,
        section: None,
        set_kind: None,
        node: None,
        id: None,
        name: None,
        pattern: None,
        set: None,
        default: None,
        wait: None,
        promotion: false,
        quiet: false,
        all: false,
        options: CallOptions::SYNC_CALL,
    };
    for (name, value) in &given.options {
        let value = || Some(value.clone());
        match *name {
            "id" | "attr-id" => asked.id = value(),
            "name" | "attr-name" => asked.name = value(),
            "pattern" => asked.pattern = value(),
            "promotion" => {
                asked.promotion = true;
                let resource = value().filter(|resource| !resource.is_empty());
                let resource = resource.or_else(|| std::env::var("OCF_RESOURCE_INSTANCE").ok());
                let resource = resource.filter(|resource| !resource.is_empty());
                asked.name = resource.map(|resource| format!("master-{resource}"));
            }
            "set-name" => asked.set = value(),
            "delete" | "delete-attr" => asked.action = Action::Delete,
            "query" | "get-value" => asked.action = Action::Query,
            "update" | "attr-value" => {
                asked.action =
                    Action::Update(ha_xml::escape_controls(&value().unwrap_or_default()));
            }
            "list-options" => asked.action = Action::List(value().unwrap_or_default()),
            "all" => asked.all = true,
            "wait" => asked.wait = value(),
            "default" => asked.default = value(),
            "lifetime" | "type" => asked.section = value(),
            "node" | "node-uname" => asked.node = value(),
            "utilization" => {
                asked.section = Some("nodes".to_owned());
                asked.set_kind = Some("utilization");
            }
            "inhibit-policy-engine" => {
                asked.options = asked.options.union(CallOptions::INHIBIT_NOTIFY);
            }
            "quiet" => asked.quiet = true,
            _ => {}
        }
    }
    asked
}

impl Asked {
    /// The section that the options mean.
    fn section(&self) -> &str {
        match self.section.as_deref() {
            None if self.promotion => "status",
            None if self.node.is_some() => "nodes",
            None => "crm_config",
            Some(section) if section.eq_ignore_ascii_case("reboot") => "status",
            Some(section) if section.eq_ignore_ascii_case("forever") => "nodes",
            Some(section) => section,
        }
    }

    /// Whether pairs of the section belong to no node.
    fn is_of_cluster(&self) -> bool {
        let section = self.section();
        ["crm_config", "tickets"].iter().any(|name| section.eq_ignore_ascii_case(name))
    }

    fn is_transient(&self) -> bool {
        self.section().eq_ignore_ascii_case("status")
    }
}

fn usage(message: &str) -> End {
    (ExitCode::USAGE, message.to_owned())
}

/// A mistake in the command line for which Pacemaker's message gives only an error code.
fn likely_mistake(asked: &Asked) -> Option<&'static str> {
    let sections = ["crm_config", "nodes", "status", "rsc_defaults", "op_defaults", "tickets"];
    if !sections.iter().any(|name| asked.section().eq_ignore_ascii_case(name)) {
        return Some(
            "--lifetime takes reboot or forever, and --type takes crm_config, nodes, status, \
             rsc_defaults, op_defaults or tickets",
        );
    }
    let is_unnamed = asked.name.is_none() && asked.id.is_none() && asked.pattern.is_none();
    let is_update = matches!(asked.action, Action::Update(_));
    (is_update && is_unnamed && !asked.promotion).then_some("--update requires --name")
}

fn act(asked: &Asked, output: &mut Output) -> Result<(), End> {
    output.set_quiet(asked.quiet);
    if let Some(text) = likely_mistake(asked) {
        hint(text);
    }
    let wait = daemons::sync_point(asked.wait.as_deref().unwrap_or("no")).map_err(usage)?;
    if asked.promotion && asked.name.is_none() {
        return Err(usage(
            "-p/--promotion must be called from an OCF resource agent or with a resource ID specified",
        ));
    }
    if let Action::List(topic) = &asked.action {
        if topic != "cluster" {
            let what = format!("Invalid --list-options value '{topic}'. Allowed values: cluster");
            return Err((ExitCode::USAGE, what));
        }
        option_lists::show(
            Topic::Cluster,
            crate::cib_source::feature_set("crm_attribute"),
            asked.all,
            output,
        );
        return Ok(());
    }
    let mut cib = CibSource::open("crm_attribute").map_err(|code| {
        let code = code.modern();
        (code.exit(), format!("Could not connect to the CIB: {}", code.text()))
    })?;
    cib = cib.looking();
    let node = if asked.is_of_cluster() { None } else { Some(node(asked, &mut cib)?) };
    if asked.action == Action::Delete && asked.name.is_none() && asked.pattern.is_none() {
        return Err(usage("Error: must specify attribute name or pattern to delete"));
    }
    // 2.1.5 answers such a question, which does no harm.
    if asked.name.is_some() && asked.pattern.is_some() && asked.action != Action::Query {
        return Err(usage("Error: --name and --pattern cannot be used at the same time"));
    }
    let done = match transient::send(asked, node.as_ref(), wait, output)? {
        true => Ok(()),
        false => carry_out(asked, node.as_ref(), &mut cib, output),
    };
    let written = cib.finish();
    done.map_err(|code| (code.exit(), why(code)))?;
    written.map_err(|code| (code.modern().exit(), String::new()))?;
    warn_if_ignored(asked);
    Ok(())
}

/// Warns of a cluster option that was set but needs a higher feature set than the cluster's.
fn warn_if_ignored(asked: &Asked) {
    if !matches!(asked.action, Action::Update(_)) || asked.section() != "crm_config" {
        return;
    }
    let is_set = |name: &str| (asked.name.as_deref() == Some(name)).then_some(());
    let ignored_at = |feature_set| resolve_names(feature_set, is_set).1;
    // Only a newer name is worth a query for the feature set.
    if !ignored_at(FeatureSet::LOWEST).is_empty() {
        for option in ignored_at(crate::cib_source::feature_set("crm_attribute")) {
            print_error(&format!("crm_attribute: warning: {option}\n"));
        }
    }
}

fn why(code: ReturnCode) -> String {
    match code {
        ENOTUNIQ => {
            "Please choose from one of the matches below and supply the 'id' with --attr-id"
                .to_owned()
        }
        // Numbers of our own are as unknown to the reference's words here.
        ReturnCode(number) => {
            format!("Error performing operation: {}", pcmk_types::codes::LegacyCode(number).text())
        }
    }
}

/// The node whose attributes are meant.
fn node(asked: &Asked, cib: &mut CibSource) -> Result<(String, nodes::Node), End> {
    let named = nodes::of_environment(asked.node.as_deref()).or_else(|| asked.node.clone());
    // A node that is really called "localhost" takes precedence over the alias.
    let named = named.filter(|name| !nodes::means_local(name) || nodes::named(cib, name).is_ok());
    let in_file = Place::without_shadow() != Place::Live;
    let name = match named {
        Some(name) => name,
        None if in_file => local_name(),
        None => daemons::node_name("crm_attribute")?,
    };
    match nodes::named(cib, &name) {
        Ok(node) => Ok((name, node)),
        Err(code) => Err((code.exit(), format!("Could not map name={name} to a UUID"))),
    }
}

fn local_name() -> String {
    let name = nix::sys::utsname::uname();
    name.map_or_else(|_| String::new(), |name| name.nodename().to_string_lossy().into_owned())
}

fn carry_out(
    asked: &Asked,
    node: Option<&(String, nodes::Node)>,
    cib: &mut CibSource,
    output: &mut Output,
) -> Result<(), ReturnCode> {
    let wanted = Wanted {
        section: asked.section(),
        node: node.map(|(_, node)| node.id.as_str()),
        is_remote: node.is_some_and(|(_, node)| node.is_remote),
        set_kind: asked.set_kind,
        set: asked.set.as_deref(),
        id: asked.id.as_deref(),
        name: asked.name.as_deref(),
    };
    match (&asked.action, &asked.pattern) {
        (Action::Query | Action::List(_), _) => query(asked, wanted, node, cib, output),
        (Action::Delete, Some(pattern)) => {
            let pairs = match matching(cib, wanted, pattern) {
                // What is to be gone is not there.
                Err(ENXIO) => return Ok(()),
                pairs => pairs?,
            };
            for pair in pairs {
                let wanted = Wanted { name: pair.name.as_deref(), ..wanted };
                delete(asked, wanted, cib, output)?;
            }
            Ok(())
        }
        (Action::Delete, None) => delete(asked, wanted, cib, output),
        (Action::Update(value), Some(pattern)) => {
            for pair in matching(cib, wanted, pattern)? {
                let wanted = Wanted { name: pair.name.as_deref(), ..wanted };
                update(asked, wanted, value, cib, output)?;
            }
            Ok(())
        }
        (Action::Update(value), None) => update(asked, wanted, value, cib, output),
    }
}

/// The pairs of the set whose names match.
fn matching(
    cib: &mut CibSource,
    wanted: Wanted<'_>,
    pattern: &str,
) -> Result<Vec<Pair>, ReturnCode> {
    let found = attributes::find(cib, Wanted { id: None, name: None, ..wanted })?;
    let pattern = Regex::new(pattern, false);
    let fits = |pair: &Pair| {
        let name = pair.name.as_deref();
        pattern.as_ref().is_ok_and(|regex| name.is_some_and(|name| regex.matches(name)))
    };
    Ok(found.pairs().iter().filter(|pair| fits(pair)).cloned().collect())
}

fn query(
    asked: &Asked,
    wanted: Wanted<'_>,
    node: Option<&(String, nodes::Node)>,
    cib: &mut CibSource,
    output: &mut Output,
) -> Result<(), ReturnCode> {
    let pattern = asked.pattern.as_deref();
    let is_compact = !asked.quiet && cib.feature_set().is_some_and(FeatureSet::has_tools_of_3_0_0);
    let all = Wanted { id: None, name: None, ..wanted };
    let found = match attributes::find(cib, if pattern.is_some() { all } else { wanted }) {
        Err(ENXIO) if asked.default.is_some() => {
            let name = asked.pattern.clone().or_else(|| asked.name.clone());
            let pair = Pair { id: None, name, value: asked.default.clone() };
            let host = node.map(|(name, _)| name.as_str()).or(asked.node.as_deref());
            show(asked, &pair, host, is_compact, output);
            return Ok(());
        }
        found => found?,
    };
    let regex = pattern.map(|pattern| Regex::new(pattern, false));
    let fits = |pair: &&Pair| match &regex {
        None => true,
        Some(regex) => {
            let name = pair.name.as_deref();
            regex.as_ref().is_ok_and(|regex| name.is_some_and(|name| regex.matches(name)))
        }
    };
    let shown: Vec<&Pair> = found.pairs().iter().filter(fits).collect();
    shown.iter().for_each(|pair| show(asked, pair, None, is_compact, output));
    let is_nothing = shown.is_empty() && matches!(found, attributes::Found::Several(_));
    if is_nothing { Err(ENXIO) } else { Ok(()) }
}

/// Prints an attribute. Unless `is_compact`, a missing field leaves its separating space.
fn show(asked: &Asked, pair: &Pair, host: Option<&str>, is_compact: bool, output: &mut Output) {
    let (section, id) = (asked.section(), asked.id.as_deref());
    if asked.quiet {
        if let Some(value) = &pair.value {
            output.line(value);
        }
    } else {
        let part = |label: &str, text: Option<&str>| {
            let gap = if is_compact { "" } else { " " };
            text.map_or_else(|| gap.to_owned(), |text| format!("{label}={text} "))
        };
        output.line(&format!(
            "scope={section} {}{}value={}",
            part("id", id),
            part("name", pair.name.as_deref()),
            pair.value.as_deref().unwrap_or("(null)"),
        ));
    }
    let mut element = Element::new("attribute");
    if let Some(name) = &pair.name {
        element = element.with("name", name.as_str());
        element = element.with("value", pair.value.as_deref().unwrap_or_default());
    }
    element = element.with("scope", section);
    for (name, text) in [("id", id), ("host", host)] {
        if let Some(text) = text.filter(|text| !text.is_empty()) {
            element = element.with(name, text);
        }
    }
    output.element(element);
}

/// Several where one is wanted: which there are.
fn tell_several(wanted: Wanted<'_>, pairs: &[Pair], output: &mut Output) {
    let shown = |text: Option<&str>| text.unwrap_or("(null)").to_owned();
    output.info(&format!("Multiple attributes match name={}", shown(wanted.name)));
    for pair in pairs {
        let (value, id) = (shown(pair.value.as_deref()), shown(pair.id.as_deref()));
        output.info(&format!("  Value: {value} \t(id={id})"));
    }
}

fn delete(
    asked: &Asked,
    wanted: Wanted<'_>,
    cib: &mut CibSource,
    output: &mut Output,
) -> Result<(), ReturnCode> {
    let id = match attributes::delete(cib, wanted, asked.options) {
        Ok(id) => id,
        // What is to be gone is not there.
        Err(Trouble::Code(ENXIO)) => return Ok(()),
        Err(Trouble::Several(pairs)) => {
            tell_several(wanted, &pairs, output);
            return Ok(());
        }
        Err(Trouble::Code(code) | Trouble::Refused(code, ..)) => return Err(code),
    };
    let kind = if wanted.node.is_some() { "attribute" } else { "option" };
    let part = |label: &str, text: Option<&str>| {
        text.map_or_else(String::new, |text| format!(" {label}={text}"))
    };
    output.info(&format!(
        "Deleted {} {kind}: id={}{}{}",
        wanted.section,
        id.as_deref().unwrap_or("(null)"),
        part("set", wanted.set),
        part("name", wanted.name)
    ));
    Ok(())
}

fn update(
    asked: &Asked,
    wanted: Wanted<'_>,
    value: &str,
    cib: &mut CibSource,
    output: &mut Output,
) -> Result<(), ReturnCode> {
    if wanted.name.is_none() && wanted.id.is_none() {
        return Err(ReturnCode(22));
    }
    match attributes::update(cib, wanted, value, asked.options.union(CallOptions::SCORE_UPDATE)) {
        Ok(()) => Ok(()),
        Err(Trouble::Several(pairs)) => {
            tell_several(wanted, &pairs, output);
            Err(ENOTUNIQ)
        }
        Err(Trouble::Code(code)) => Err(code),
        Err(Trouble::Refused(code, section, set)) => {
            output.error(&format!(
                "Error setting {}={value} (section={section}, set={}): {}",
                wanted.name.or(wanted.id).unwrap_or("(null)"),
                set.as_deref().unwrap_or("<null>"),
                code.text()
            ));
            Err(code)
        }
    }
}
