//! `crm_failcount`: queries or clears a resource's fail count on a node.

use std::process;

use cli_help::Opt;
use pcmk_types::codes::{ExitCode, ReturnCode};
use pcmk_types::key::clone_strip;
use pcmk_types::score::{INFINITY, readable_score};

use super::script::{
    DELETE_ATTR, GET_VALUE, HELP, NODE, OLD_QUIET, QUIET, Script, ScriptOption, UNAME, VERBOSE,
    VERSION, local_node_name,
};
use crate::attributes::{self, AttributeSelector};
use crate::cib_source::{CibSource, query_xpath};
use crate::errno::ENXIO;
use crate::nodes;
use crate::print::{print, print_error};

const OPTIONS: &[Opt] = &[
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

const SCRIPT: Script = Script {
    name: "crm_failcount",
    summary: "query or clear a resource's fail count",
    options: OPTIONS,
    usage_status: ExitCode::USAGE,
};

pub(crate) fn run(_argv0: &str, arguments: &[String]) -> ExitCode {
    let args = match CrmFailcountArgs::parse(arguments) {
        Ok(args) => args,
        Err(code) => return code,
    };
    match args.command {
        Command::Query => query(&args),
        Command::Clear => clear(&args),
    }
}

#[derive(Clone, Copy, Debug)]
enum Command {
    Query,
    Clear,
}

#[derive(Clone, Debug)]
struct CrmFailcountArgs {
    command: Command,
    node: String,
    resource: String,
    /// Empty for all operations.
    operation: String,
    interval_ms: u64,
    quiet: bool,
}

impl CrmFailcountArgs {
    /// Parses the command line, and warns of options that have no effect.
    ///
    /// # Errors
    /// The script must exit with this status.
    fn parse(arguments: &[String]) -> Result<Self, ExitCode> {
        let (mut command, mut quiet) = (None, false);
        let [mut node, mut resource, mut operation] = [const { String::new() }; 3];
        let mut interval = "0".to_owned();
        let ignored = |short, long| ignored_option(arguments, short, long);
        for option in SCRIPT.parse(arguments)? {
            match option {
                ScriptOption::Quiet => quiet = true,
                ScriptOption::Query => command = Some(Command::Query),
                ScriptOption::Delete => command = Some(Command::Clear),
                ScriptOption::Update(value) if value == "0" => command = Some(Command::Clear),
                ScriptOption::Update(_) => {
                    warn(&format!("{} with nonzero value", ignored("-v", "--attr-value")));
                }
                ScriptOption::Id(_) => warn(&ignored("-i", "--attr-id")),
                ScriptOption::Lifetime(_) => warn(&ignored("-l", "--lifetime")),
                ScriptOption::Resource(value) => resource = value,
                ScriptOption::Operation(value) => operation = value,
                ScriptOption::Interval(value) => interval = value,
                ScriptOption::Node(value) => node = value,
                ScriptOption::Help | ScriptOption::Version | ScriptOption::Verbose => {}
            }
        }
        if node.is_empty() {
            node = local_node_name();
        }
        let command = command.ok_or_else(|| SCRIPT.usage_error("must specify a command"))?;
        if resource.is_empty() {
            return Err(SCRIPT.usage_error("resource name required"));
        }
        if node.is_empty() {
            return Err(SCRIPT.usage_error("node name required"));
        }
        let interval_ms = script_interval_ms(&interval).unwrap_or_else(|| {
            warn("Unrecognized interval, using 0");
            0
        });
        Ok(Self { command, node, resource, operation, interval_ms, quiet })
    }
}

/// The warning for a deprecated option, in the spelling that the user chose.
fn ignored_option(args: &[String], short: &str, long: &str) -> String {
    let is_short = args.iter().any(|arg| arg.starts_with(short));
    format!("ignoring deprecated option '{}'", if is_short { short } else { long })
}

fn warn(message: &str) {
    print_error(&format!("warning: {message}\n"));
}

fn query(args: &CrmFailcountArgs) -> ExitCode {
    let query_failed = |code| {
        print_error("error: could not query CIB for fail counts\n");
        ReturnCode::exit(code)
    };
    let mut cib = match CibSource::open("crm_failcount") {
        Ok(cib) => cib.quiet_if_missing(),
        Err(code) => return query_failed(code.modern()),
    };
    let base_name = format!("fail-count-{}", args.resource);
    let suffix = match args.operation.is_empty() {
        true => String::new(),
        false => format!("#{}_{}", args.operation, args.interval_ms),
    };
    let mut name = format!("{base_name}{suffix}");
    let members = members(&mut cib, &args.resource);
    let count = if members.is_empty() && !suffix.is_empty() {
        Ok(read_attribute(&mut cib, &args.node, &name))
    } else {
        sum_fail_counts(&mut cib, &args.node, |id, operation| {
            (id == args.resource || members.iter().any(|it| it == clone_strip(id)))
                && (suffix.is_empty() || suffix[1..] == *operation)
        })
    };
    let mut count = match count {
        Ok(count) => count,
        Err(code) => return query_failed(code),
    };
    // Pacemaker before 1.1.17 kept one count for all operations of a resource.
    if count == "0" {
        count = read_attribute(&mut cib, &args.node, &base_name);
        if count != "0" {
            name = base_name;
        }
    }
    match args.quiet {
        true => print(&format!("{count}\n")),
        false => print(&format!("scope=status  name={name} value={count}\n")),
    }
    ExitCode::OK
}

/// The value of one transient attribute, or "0" if it is not set. For an unknown node, it prints an
/// error and returns an empty string.
fn read_attribute(cib: &mut CibSource, node: &str, name: &str) -> String {
    let Ok(node) = nodes::find(cib, node) else {
        print_error(&format!("crm_attribute: Could not map name={node} to a UUID\n"));
        return String::new();
    };
    let (section, node) = ("status", Some(node.id.as_str()));
    let selector =
        AttributeSelector { section, node, name: Some(name), ..AttributeSelector::default() };
    let Ok(found) = attributes::find(cib, selector) else { return "0".to_owned() };
    let values = found.pairs().iter().filter_map(|pair| pair.value.clone());
    values.collect::<Vec<_>>().join("\n")
}

/// The IDs of the primitives in a group or clone. Only primitives have fail counts.
fn members(cib: &mut CibSource, id: &str) -> Vec<String> {
    let Ok(resources) = query_xpath(cib, "/cib/configuration/resources") else { return Vec::new() };
    let mut parents = resources.root().descendants().filter(|it| !it.is("primitive"));
    let parent = parents.find(|it| it.attr("id") == Some(id));
    let primitives =
        parent.into_iter().flat_map(|it| it.descendants().filter(|it| it.is("primitive")));
    primitives.filter_map(|it| it.attr("id").map(str::to_owned)).collect()
}

/// The sum of a node's fail counts, as a score. `is_selected` gets the resource and the operation
/// of each, such as `monitor_10000`.
fn sum_fail_counts(
    cib: &mut CibSource,
    node: &str,
    is_selected: impl Fn(&str, &str) -> bool,
) -> Result<String, ReturnCode> {
    let xpath = format!(
        "/cib/status/node_state{}/transient_attributes/instance_attributes\
         /nvpair[starts-with(@name,'fail-count-')]",
        nodes::name_predicate("uname", node)
    );
    let found = match query_xpath(cib, &xpath) {
        Err(ENXIO) => return Ok("0".to_owned()),
        found => found?,
    };
    let root = found.root();
    let pairs = std::iter::once(root).chain(root.elements()).filter(|pair| {
        let name = pair.attr("name").and_then(|name| name.strip_prefix("fail-count-"));
        name.and_then(|it| it.split_once('#')).is_some_and(|(id, op)| is_selected(id, op))
    });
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

/// Runs `crm_resource --cleanup`, because the failed operations must also leave the resource's
/// history.
fn clear(args: &CrmFailcountArgs) -> ExitCode {
    let mut cleanup = process::Command::new("crm_resource");
    cleanup.args(["--cleanup", "-N", &args.node, "-r", &args.resource]);
    if !args.operation.is_empty() {
        cleanup.args(["-n", &args.operation, "-I", &format!("{}ms", args.interval_ms)]);
    }
    if args.quiet {
        cleanup.arg("--quiet");
    }
    match cleanup.status() {
        Ok(status) => ExitCode(status.code().unwrap_or(ExitCode::ERROR.0)),
        Err(error) => {
            print_error(&format!("crm_failcount: cannot run crm_resource: {error}\n"));
            ExitCode::NOSUCH
        }
    }
}

/// Parses an interval: a number with a unit, or an ISO 8601 duration in which a year has 365 days
/// and a month 30. Upstream's `crm_failcount` script has a stricter parser than its daemons, which
/// is why this is not [`pcmk_types::interval::interval_ms`].
fn script_interval_ms(text: &str) -> Option<u64> {
    let text = text.trim();
    if let Some(period) = text.strip_prefix('P') {
        return iso_duration_ms(period);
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

fn iso_duration_ms(period: &str) -> Option<u64> {
    const DAY: u64 = 86_400_000;
    let (date, time) = period.split_once('T').unwrap_or((period, ""));
    let weeks = [('W', 7 * DAY)];
    let dates = [('Y', 365 * DAY), ('M', 30 * DAY), ('D', DAY)];
    let times = [('H', 3_600_000), ('M', 60_000), ('S', 1000)];
    if let Some(weeks) = sum_units(date, &weeks).filter(|_| period.ends_with('W')) {
        return Some(weeks);
    }
    Some(sum_units(date, &dates)?.saturating_add(sum_units(time, &times)?))
}

/// Sums numbers that are each followed by a unit, in the order of `known`. Any unit may be missing.
/// Returns `None` if the text contains anything else.
fn sum_units(text: &str, known: &[(char, u64)]) -> Option<u64> {
    let (mut rest, mut sum) = (text, 0_u64);
    for (unit, unit_ms) in known {
        let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
        let Some(after_unit) = rest[digits..].strip_prefix(*unit) else { continue };
        let number: u64 = rest[..digits].parse().ok()?;
        sum = sum.saturating_add(number.saturating_mul(*unit_ms));
        rest = after_unit;
    }
    rest.is_empty().then_some(sum)
}

#[cfg(test)]
mod tests {
    use super::*;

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
