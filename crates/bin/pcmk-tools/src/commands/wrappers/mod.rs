//! `crm_failcount`, `crm_master` and `crm_standby`: scripts of the reference
//! around `crm_attribute`, with their options, defaults and exit statuses.
//!
//! Forgetting failures is `crm_resource`'s, which is called for it; the local
//! node's name is asked of `crm_node`.

use std::process::{Command, Stdio};

use cli_help::{Getopt, Opt};
use pcmk_types::codes::ExitCode;
use pcmk_types::score::{INFINITY, readable_score};

use crate::attributes::{Wanted, find, search};
use crate::cib_source::CibSource;
use crate::common;
use crate::nodes;
use crate::print::{print, print_error};

use super::crm_attribute;

/// What the scripts have in common.
const HELP: Opt = Opt::long_only("help", "Print this help");
const VERSION: Opt = Opt::long_only("version", "Print the version");
const VERBOSE: Opt = Opt::new("verbose", 'V', "Accepted for compatibility; has no effect");
const QUIET: Opt = Opt::new("quiet", 'q', "Print only the value");
const OLD_QUIET: Opt = Opt::new("quiet", 'Q', "");
const NODE: Opt = Opt::new("node", 'N', "Node to act on (default: the local node)").takes("NODE");
const ID: Opt = Opt::new("id", 'i', "Use the attribute (nvpair) with this XML ID").takes("XML_ID");
const UNAME: Opt = Opt::new("uname", 'U', "").takes("NODE");
const GET_VALUE: Opt = Opt::long_only("get-value", "");
const DELETE_ATTR: Opt = Opt::long_only("delete-attr", "");
const ATTR_VALUE: Opt = Opt::long_only("attr-value", "").takes("VALUE");
const ATTR_ID: Opt = Opt::long_only("attr-id", "").takes("XML_ID");

const STANDBY: &[Opt] = &[
    HELP,
    VERSION,
    VERBOSE,
    QUIET,
    OLD_QUIET,
    Opt::new("query", 'G', "Print the node's standby setting (the default command)"),
    Opt::new("update", 'v', "Put the node in standby (on) or take it out (off)").takes("VALUE"),
    Opt::new("delete", 'D', "Delete the node's standby setting, which ends standby"),
    NODE,
    Opt::new(
        "lifetime",
        'l',
        "Use only the permanent (forever) or transient (reboot) setting; --update defaults to \
         forever",
    )
    .takes("LIFETIME"),
    ID,
    UNAME,
    GET_VALUE,
    DELETE_ATTR,
    ATTR_VALUE,
    ATTR_ID,
];

const MASTER: &[Opt] = &[
    HELP,
    VERSION,
    VERBOSE,
    QUIET,
    OLD_QUIET,
    Opt::new("query", 'G', "Print the promotion score (the default command)"),
    Opt::new("update", 'v', "Set the promotion score").takes("SCORE"),
    Opt::new("delete", 'D', "Delete the promotion score"),
    NODE,
    Opt::new(
        "lifetime",
        'l',
        "Use the permanent (forever) or transient (reboot) score (default: forever)",
    )
    .takes("LIFETIME"),
    ID,
    Opt::new("resource", 'r', "Resource to act on (default: the calling agent's resource)")
        .takes("RESOURCE"),
    UNAME,
    GET_VALUE,
    DELETE_ATTR,
    ATTR_VALUE,
    ATTR_ID,
];

const FAILCOUNT: &[Opt] = &[
    HELP,
    VERSION,
    VERBOSE,
    QUIET,
    OLD_QUIET,
    Opt::new("query", 'G', "Print the resource's fail count on the node"),
    Opt::new("delete", 'D', "Clear the resource's failures on the node"),
    Opt::new("resource", 'r', "Resource to act on (required)").takes("RESOURCE"),
    Opt::new(
        "operation",
        'n',
        "Use only the failures of this operation, such as monitor (default: all)",
    )
    .takes("OPERATION"),
    Opt::new(
        "interval",
        'I',
        "With --operation, the operation's interval, such as 10s (default: 0)",
    )
    .takes("DURATION"),
    NODE,
    UNAME,
    GET_VALUE,
    DELETE_ATTR,
    Opt::long_only("resource-id", "").takes("RESOURCE"),
    Opt::new("lifetime", 'l', "").takes("LIFETIME"),
    Opt::new("attr-value", 'v', "").takes("VALUE"),
    Opt::new("attr-id", 'i', "").takes("XML_ID"),
];

/// One of the scripts.
struct Script {
    name: &'static str,
    summary: &'static str,
    options: &'static [Opt],
    /// The exit status of a wrong command line.
    usage: ExitCode,
}

impl Script {
    fn help(&self) -> String {
        let (name, options) = (self.name, cli_help::section("Options", self.options));
        format!("Usage: {name} [OPTION...]\n{options}")
    }

    fn wrong(&self, why: &str) -> ExitCode {
        print_error(&format!("error: {why}\n"));
        print(&format!("\n{}", self.help()));
        self.usage
    }

    /// The options with their values, by the names that `crm_attribute` has for
    /// them, and how often `-V`.
    fn read(&self, args: &[String]) -> Result<Vec<(&'static str, String)>, ExitCode> {
        let mut given = Vec::new();
        let mut is_wrong = false;
        for found in Getopt::from_text(&[self.options], args) {
            match found {
                Ok(found) => given.push((known(found.opt.long), found.text().unwrap_or_default())),
                Err(error) => {
                    print_error(&format!("{}: {error}\n", self.name));
                    is_wrong = true;
                }
            }
        }
        if is_wrong {
            print(&format!("\n{}", self.help()));
            return Err(self.usage);
        }
        if given.iter().any(|(name, _)| *name == "help") {
            print(&format!("{} - {}\n\n{}", self.name, self.summary, self.help()));
            return Err(ExitCode::OK);
        }
        if given.iter().any(|(name, _)| *name == "version") {
            print(&common::version_text());
            return Err(ExitCode::OK);
        }
        Ok(given)
    }
}

/// The name that an option has today.
fn known(name: &'static str) -> &'static str {
    match name {
        "get-value" => "query",
        "delete-attr" => "delete",
        "attr-value" => "update",
        "attr-id" => "id",
        "uname" => "node",
        "resource-id" => "resource",
        name => name,
    }
}

/// Calls `crm_attribute`.
fn attribute(args: &[String]) -> ExitCode {
    crm_attribute::run("crm_attribute", args)
}

fn long(name: &str, value: &str) -> String {
    format!("--{name}={value}")
}

/// `crm_master`: the promotion score of a resource, kept for ever unless a
/// lifetime is given.
pub(crate) fn crm_master(_called: &str, args: &[String]) -> ExitCode {
    let script = Script {
        name: "crm_master",
        summary: "query or set a promotion score (deprecated; use crm_attribute --promotion)",
        options: MASTER,
        usage: ExitCode::ERROR,
    };
    let given = match script.read(args) {
        Ok(given) => given,
        Err(ended) => return ended,
    };
    let mut resource = std::env::var("OCF_RESOURCE_INSTANCE").unwrap_or_default();
    let mut passed = vec![long("lifetime", "forever")];
    for (name, value) in given {
        match name {
            "resource" => resource = value,
            "verbose" | "quiet" | "query" | "delete" => passed.push(format!("--{name}")),
            _ => passed.push(long(name, &value)),
        }
    }
    if resource.is_empty() {
        return script.wrong("No resource specified");
    }
    passed.insert(0, long("name", &format!("master-{resource}")));
    attribute(&passed)
}

/// `crm_standby`: whether a node may run resources. Without a lifetime the lasting
/// entry counts before the passing one, and both are deleted.
pub(crate) fn crm_standby(_called: &str, args: &[String]) -> ExitCode {
    let script = Script {
        name: "crm_standby",
        summary: "query or change a node's standby mode",
        options: STANDBY,
        usage: ExitCode::ERROR,
    };
    let given = match script.read(args) {
        Ok(given) => given,
        Err(ended) => return ended,
    };
    let value_of = |wanted: &str| {
        let found = given.iter().rev().find(|(name, _)| *name == wanted);
        found.map(|(_, value)| value.clone())
    };
    let node = value_of("node").filter(|node| !node.is_empty()).unwrap_or_else(local_node);
    let mut passed = vec![long("node", &node), long("name", "standby")];
    let mut command = "query";
    for (name, value) in &given {
        match *name {
            "node" => {}
            "query" | "delete" => {
                command = name;
                passed.push(format!("--{name}"));
            }
            "verbose" | "quiet" => passed.push(format!("--{name}")),
            name => {
                command = if name == "update" { "update" } else { command };
                passed.push(long(name, value));
            }
        }
    }
    let at = |lifetime: &str| [passed.clone(), vec![long("lifetime", lifetime)]].concat();
    let probe = |lifetime: &str| {
        attribute(&[at(lifetime), vec!["--query".to_owned(), long("output-as", "none")]].concat())
    };
    match command {
        _ if value_of("lifetime").is_some() => attribute(&passed),
        "update" => attribute(&at("forever")),
        "delete" => {
            let (permanent, transient) = (attribute(&at("forever")), attribute(&at("reboot")));
            standby_deletion_status(permanent, transient, || probe("reboot") == ExitCode::NOSUCH)
        }
        _ if probe("forever") == ExitCode::OK => attribute(&at("forever")),
        _ => attribute(&[at("reboot"), vec![long("default", "off")]].concat()),
    }
}

/// The first failure of the two deletions. The attribute manager refuses a user who may write only
/// the configuration even if there is no transient setting, but then standby has ended anyway.
fn standby_deletion_status(
    permanent: ExitCode,
    transient: ExitCode,
    transient_is_unset: impl FnOnce() -> bool,
) -> ExitCode {
    if permanent != ExitCode::OK {
        return permanent;
    }
    let is_moot = transient == ExitCode::INSUFFICIENT_PRIV && transient_is_unset();
    if is_moot { ExitCode::OK } else { transient }
}

/// The local node's name, empty when nobody knows it.
fn local_node() -> String {
    let output = Command::new("crm_node").arg("-n").stderr(Stdio::null()).output();
    let name = output.map(|output| String::from_utf8_lossy(&output.stdout).trim().to_owned());
    name.unwrap_or_default()
}

/// `crm_failcount`: how often operations of a resource have failed on a node.
pub(crate) fn crm_failcount(_called: &str, args: &[String]) -> ExitCode {
    let script = Script {
        name: "crm_failcount",
        summary: "query or clear a resource's fail count",
        options: FAILCOUNT,
        usage: ExitCode::USAGE,
    };
    let given = match script.read(args) {
        Ok(given) => given,
        Err(ended) => return ended,
    };
    let mut asked = Failures::default();
    let mut command = None;
    let mut interval = "0".to_owned();
    for (name, value) in given {
        match name {
            "quiet" => asked.quiet = true,
            "query" | "delete" => command = Some(name),
            "update" if value == "0" => command = Some("delete"),
            "update" => {
                warn(&format!("{} with nonzero value", ignored(args, "-v", "--attr-value")));
            }
            "id" => warn(&ignored(args, "-i", "--attr-id")),
            "lifetime" => warn(&ignored(args, "-l", "--lifetime")),
            "resource" => asked.resource = value,
            "operation" => asked.operation = value,
            "interval" => interval = value,
            "node" => asked.node = value,
            _ => {}
        }
    }
    if asked.node.is_empty() {
        asked.node = local_node();
    }
    let Some(command) = command else { return script.wrong("must specify a command") };
    if asked.resource.is_empty() {
        return script.wrong("resource name required");
    }
    if asked.node.is_empty() {
        return script.wrong("node name required");
    }
    asked.interval_ms = script_interval_ms(&interval).unwrap_or_else(|| {
        warn("Unrecognized interval, using 0");
        0
    });
    if command == "query" { asked.query() } else { asked.forget() }
}

/// That an old option does nothing, as it was spelled.
fn ignored(args: &[String], short: &str, long: &str) -> String {
    let is_short = args.iter().any(|arg| arg.starts_with(short));
    format!("ignoring deprecated option '{}'", if is_short { short } else { long })
}

fn warn(what: &str) {
    print_error(&format!("warning: {what}\n"));
}

/// Whose failures are meant.
#[derive(Clone, Debug, Default)]
struct Failures {
    node: String,
    resource: String,
    /// Empty for all.
    operation: String,
    interval_ms: u64,
    quiet: bool,
}

impl Failures {
    fn query(&self) -> ExitCode {
        let mut cib = match CibSource::open("crm_failcount") {
            Ok(cib) => cib.looking(),
            Err(code) => {
                print_error("error: could not query CIB for fail counts\n");
                return code.modern().exit();
            }
        };
        let of_all = format!("fail-count-{}", self.resource);
        let (mut shown, mut count) = (of_all.clone(), String::new());
        if self.operation.is_empty() {
            match self.sum(&format!("{of_all}#"), &mut cib) {
                Ok(sum) => count = sum,
                Err(code) => return code,
            }
        } else {
            shown = format!("{of_all}#{}_{}", self.operation, self.interval_ms);
            count.push_str(&self.single(&shown, &mut cib));
        }
        // Before 1.1.17 there was one count for all operations.
        if count == "0" {
            count = self.single(&of_all, &mut cib);
            if count != "0" {
                shown = of_all;
            }
        }
        match self.quiet {
            true => print(&format!("{count}\n")),
            false => print(&format!("scope=status  name={shown} value={count}\n")),
        }
        ExitCode::OK
    }

    /// One count, 0 without; empty when the node is not known, which is said.
    fn single(&self, name: &str, cib: &mut CibSource) -> String {
        let Ok(node) = nodes::named(cib, &self.node) else {
            print_error(&format!("crm_attribute: Could not map name={} to a UUID\n", self.node));
            return String::new();
        };
        let (section, node) = ("status", Some(node.id.as_str()));
        let found = find(cib, Wanted { section, node, name: Some(name), ..Wanted::default() });
        let Ok(found) = found else { return "0".to_owned() };
        let values = found.pairs().iter().filter_map(|pair| pair.value.clone());
        values.collect::<Vec<_>>().join("\n")
    }

    /// The counts of all operations together.
    fn sum(&self, prefix: &str, cib: &mut CibSource) -> Result<String, ExitCode> {
        let path = format!(
            "/cib/status/node_state{}/transient_attributes/instance_attributes\
             /nvpair[starts-with(@name,'{prefix}')]",
            nodes::name_predicate("uname", &self.node)
        );
        let found = match search(cib, &path) {
            Ok(found) => found,
            Err(crate::attributes::ENXIO) => return Ok("0".to_owned()),
            Err(code) => {
                print_error("error: could not query CIB for fail counts\n");
                return Err(code.exit());
            }
        };
        let root = found.root();
        let pairs = std::iter::once(root).chain(root.elements());
        let mut sum = 0_u64;
        for value in pairs.filter_map(|pair| pair.attr("value")) {
            match value.parse::<u64>() {
                Ok(count) => sum = sum.saturating_add(count),
                Err(_) if value == "INFINITY" => sum = u64::MAX,
                Err(_) => {}
            }
        }
        Ok(readable_score(i32::try_from(sum).unwrap_or(INFINITY)))
    }

    /// Failures are forgotten by those who keep them, so `crm_resource` does it.
    fn forget(&self) -> ExitCode {
        let mut command = Command::new("crm_resource");
        command.args(["--cleanup", "-N", &self.node, "-r", &self.resource]);
        if !self.operation.is_empty() {
            command.args(["-n", &self.operation, "-I", &format!("{}ms", self.interval_ms)]);
        }
        if self.quiet {
            command.arg("--quiet");
        }
        match command.status() {
            Ok(status) => ExitCode(status.code().unwrap_or(ExitCode::ERROR.0)),
            Err(why) => {
                print_error(&format!("crm_failcount: cannot run crm_resource: {why}\n"));
                ExitCode(105)
            }
        }
    }
}

/// An interval in milliseconds: a number with a unit, or a duration of ISO 8601
/// in which years have 365 days and months 30. Upstream's `crm_failcount` script has a stricter
/// parser than its daemons, which is why this is not [`pcmk_types::interval::interval_ms`].
fn script_interval_ms(text: &str) -> Option<u64> {
    let text = text.trim();
    if let Some(period) = text.strip_prefix('P') {
        return period_ms(period);
    }
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    let number: u64 = text[..digits].parse().ok()?;
    Some(match text[digits..].trim_start() {
        "" | "s" | "sec" => number.saturating_mul(1000),
        "ms" | "msec" => number,
        "us" | "usec" => number / 1000,
        "m" | "min" => number.saturating_mul(60_000),
        "h" | "hr" => number.saturating_mul(3_600_000),
        _ => return None,
    })
}

fn period_ms(period: &str) -> Option<u64> {
    const DAY: u64 = 86_400_000;
    let (date, time) = period.split_once('T').unwrap_or((period, ""));
    let weeks = [('W', 7 * DAY)];
    let dates = [('Y', 365 * DAY), ('M', 30 * DAY), ('D', DAY)];
    let times = [('H', 3_600_000), ('M', 60_000), ('S', 1000)];
    if let Some(weeks) = units(date, &weeks).filter(|_| period.ends_with('W')) {
        return Some(weeks);
    }
    Some(units(date, &dates)?.saturating_add(units(time, &times)?))
}

/// Numbers each with its unit, in this order; nothing for anything else.
fn units(text: &str, known: &[(char, u64)]) -> Option<u64> {
    let (mut rest, mut sum) = (text, 0_u64);
    for (unit, worth) in known {
        let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
        let Some(behind) = rest[digits..].strip_prefix(*unit) else { continue };
        let number: u64 = rest[..digits].parse().ok()?;
        sum = sum.saturating_add(number.saturating_mul(*worth));
        rest = behind;
    }
    rest.is_empty().then_some(sum)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_counts_only_if_there_is_a_transient_setting() {
        let (ok, refused) = (ExitCode::OK, ExitCode::INSUFFICIENT_PRIV);
        assert_eq!(standby_deletion_status(ok, refused, || true), ok);
        assert_eq!(standby_deletion_status(ok, refused, || false), refused);
        assert_eq!(standby_deletion_status(refused, ok, || true), refused);
    }

    #[test]
    fn intervals_of_the_scripts() {
        for (text, expected) in [
            ("0", Some(0)),
            ("10", Some(10_000)),
            (" 10 s ", Some(10_000)),
            ("10msec", Some(10)),
            ("2500us", Some(2)),
            ("3min", Some(180_000)),
            ("1hr", Some(3_600_000)),
            ("P2W", Some(1_209_600_000)),
            ("P1Y2M3DT4H5M6S", Some(36_993_906_000)),
            ("PT5M", Some(300_000)),
            ("P", Some(0)),
            ("P5", None),
            ("5 days", None),
            ("x", None),
            ("99999999999999999999", None),
        ] {
            assert_eq!(script_interval_ms(text), expected, "{text}");
        }
    }
}
