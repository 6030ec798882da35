//! `crm_rule`: whether rules of the configuration are in effect by their dates.
//!
//! Behaviour as of Pacemaker 2.1.5.

use ha_xml::Document;
use pcmk_types::codes::{ExitCode, ReturnCode};
use pcmk_types::time::Time;
use rules::{Findings, RuleInput, check_date_rule};

use crate::arguments::Opt;
use crate::cib_source;
use crate::common::{OUTPUT_GROUP, Started, Tool};
use crate::input::Origin;
use crate::output::Output;
use crate::print::print_error;
use crate::times::here;
use ha_xml::Element;

const OPTIONS: &[Opt] = &[
    Opt {
        long: "check",
        short: Some('c'),
        value: None,
        help: "Check whether each --rule is in effect (required)",
    },
    Opt {
        long: "xml-text",
        short: Some('X'),
        value: Some("XML"),
        help: "Read the CIB from the string XML, or from standard input if XML is \"-\" (default: \
               the cluster's CIB)",
    },
    Opt {
        long: "date",
        short: Some('d'),
        value: Some("DATE"),
        help: "Evaluate the rules at this ISO 8601 time (default: now)",
    },
    Opt {
        long: "rule",
        short: Some('r'),
        value: Some("RULE"),
        help: "ID of a rule to check; required, and may be repeated",
    },
];

pub(crate) fn run(called: &str, args: &[String]) -> ExitCode {
    let tool = Tool {
        called,
        name: "crm_rule",
        arguments: "",
        summary: "check whether date-based rules are in effect",
        verbose_help: "Print why the --xml-text input cannot be parsed",
        groups: &[OUTPUT_GROUP],
        options: OPTIONS,
    };
    let mut started = match tool.start(args) {
        Ok(started) => started,
        Err(ended) => return ended,
    };
    let code = match prepared(&started) {
        Ok((cib, now)) => check(&cib, now, &mut started),
        Err((code, why)) => {
            started.output.error(&why);
            code
        }
    };
    started.output.finish(code)
}

/// The CIB, and the time.
fn prepared(started: &Started) -> Result<(Document, Time), (ExitCode, String)> {
    let given = &started.given;
    let usage = |why: &str| Err((ExitCode::USAGE, format!("crm_rule: {why}")));
    if !given.has("check") {
        return usage("No mode operation given");
    }
    if !given.has("rule") {
        return usage("--check requires use of --rule=");
    }
    let now = match given.value("date") {
        None => Time::at(here()),
        Some(text) => Time::parse(text, here()).map_err(|_| {
            let why = format!("crm_rule: Invalid date specified: '{text}'");
            (ExitCode::DATAERR, why)
        })?,
    };
    Ok((cib(started)?, now))
}

/// Tells of each rule. The tool's result is the last one but for `OK`: that a rule
/// still is in effect takes the place of an earlier failure, as in the reference.
fn check(cib: &Document, now: Time, started: &mut Started) -> ExitCode {
    let facts = RuleInput { here: here(), ..RuleInput::at(now) };
    let mut result = ReturnCode::OK;
    let rules = started.given.options.iter().filter(|(name, _)| *name == "rule");
    for (_, rule) in rules {
        let judged = check_date_rule(cib, rule, &facts, &mut Findings::default());
        let code = match judged {
            Ok(code) => code,
            Err(refused) => refused.code(),
        };
        tell(
            &mut started.output,
            rule,
            code,
            judged.err().map(|error| error.to_string()).as_deref(),
        );
        if code != ReturnCode::OK {
            result = code;
        }
    }
    result.exit()
}

fn tell(output: &mut Output, rule: &str, code: ReturnCode, why: Option<&str>) {
    let element = Element::new("rule-check").with("rule-id", rule);
    output.element(element.with("rc", code.exit().0.to_string()));
    let told = match code {
        ReturnCode::WITHIN_RANGE => "is still in effect",
        ReturnCode::OK => "satisfies conditions",
        ReturnCode::AFTER_RANGE => "is expired",
        ReturnCode::BEFORE_RANGE => "has not yet taken effect",
        _ => {
            let why = why.unwrap_or("unexpected error");
            output.error(&format!("Could not determine whether rule {rule} is in effect: {why}"));
            return;
        }
    };
    output.line(&format!("Rule {rule} {told}"));
}

/// The CIB that was given, or the environment's.
fn cib(started: &Started) -> Result<Document, (ExitCode, String)> {
    let (origin, complaint) = match started.given.value("xml-text") {
        Some(text) if text.eq_ignore_ascii_case("-") => {
            (Origin::Standard, "Couldn't parse input from STDIN".to_string())
        }
        Some(text) => {
            (Origin::Text(text.to_string()), format!("Couldn't parse input string: {text}"))
        }
        None => {
            return cib_source::whole("crm_rule").map_err(|(code, why)| (code.exit(), why));
        }
    };
    origin.read().map_err(|why| {
        if started.verbosity() > 0 {
            print_error(&format!("crm_rule: {why}\n"));
        }
        (ExitCode::DATAERR, format!("crm_rule: {complaint}"))
    })
}
