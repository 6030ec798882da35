//! `crm_rule`: checks whether date-based rules of the configuration are in effect.
//!
//! The behaviour is that of Pacemaker 2.1.5.

use ha_xml::{Document, Element};
use pcmk_types::codes::{ExitCode, ReturnCode};
use pcmk_types::time::Time;
use rules::{Findings, RuleInput, check_date_rule};

use crate::arguments::{Opt, ParsedArgs};
use crate::cib_source::{self, QueryError};
use crate::input::XmlSource;
use crate::output::Output;
use crate::print::print_error;
use crate::times::local_now;
use crate::tool::{Invocation, OUTPUT_GROUP, Tool};

const OPTIONS: &[Opt] = &[
    Opt::new("check", 'c', "Check whether each --rule is in effect (required)"),
    Opt::new(
        "xml-text",
        'X',
        "Read the CIB from the string XML, or from standard input if XML is \"-\" (default: the \
         cluster's CIB)",
    )
    .takes("XML"),
    Opt::new("date", 'd', "Evaluate the rules at this ISO 8601 time (default: now)").takes("DATE"),
    Opt::new("rule", 'r', "ID of a rule to check; required, and may be repeated").takes("RULE"),
];

pub(crate) fn run(argv0: &str, args: &[String]) -> ExitCode {
    let tool = Tool {
        argv0,
        name: "crm_rule",
        operands: "",
        summary: "check whether date-based rules are in effect",
        verbose_help: "Print why the --xml-text input cannot be parsed",
        groups: &[OUTPUT_GROUP],
        options: OPTIONS,
    };
    let Invocation { parsed, mut output } = match tool.start(args) {
        Ok(started) => started,
        Err(code) => return code,
    };
    let result = CrmRuleArgs::parse(&parsed)
        .and_then(|args| Ok(check_rules(&args, &read_input(&args)?, &mut output)));
    let code = result.unwrap_or_else(|error| {
        output.error(&error.to_string());
        error.exit_code()
    });
    output.finish(code)
}

struct CrmRuleArgs<'a> {
    rules: Vec<&'a str>,
    /// The time at which the rules are evaluated.
    date: Time,
    /// The CIB as a string, or `-` for standard input.
    xml_text: Option<&'a str>,
    verbose: bool,
}

impl<'a> CrmRuleArgs<'a> {
    fn parse(parsed: &'a ParsedArgs) -> Result<Self, RuleError> {
        if !parsed.has("check") {
            return Err(RuleError::NoCommand);
        }
        let rules: Vec<&str> = parsed.values("rule").collect();
        if rules.is_empty() {
            return Err(RuleError::NoRule);
        }
        let date = match parsed.value("date") {
            None => Time::at(local_now()),
            Some(text) => Time::parse(text, local_now())
                .map_err(|_| RuleError::InvalidDate(text.to_owned()))?,
        };
        Ok(Self {
            rules,
            date,
            xml_text: parsed.value("xml-text"),
            verbose: parsed.verbosity() > 0,
        })
    }
}

#[derive(Debug, thiserror::Error)]
enum RuleError {
    #[error("crm_rule: No mode operation given")]
    NoCommand,
    #[error("crm_rule: --check requires use of --rule=")]
    NoRule,
    #[error("crm_rule: Invalid date specified: '{0}'")]
    InvalidDate(String),
    #[error("crm_rule: Couldn't parse input from STDIN")]
    InvalidStdin,
    #[error("crm_rule: Couldn't parse input string: {0}")]
    InvalidText(String),
    #[error(transparent)]
    Cib(#[from] QueryError),
}

impl RuleError {
    fn exit_code(&self) -> ExitCode {
        match self {
            Self::NoCommand | Self::NoRule => ExitCode::USAGE,
            Self::InvalidDate(_) | Self::InvalidStdin | Self::InvalidText(_) => ExitCode::DATAERR,
            Self::Cib(error) => error.code.exit(),
        }
    }
}

/// Reads the CIB of `--xml-text`, or else the one that the environment selects.
fn read_input(args: &CrmRuleArgs<'_>) -> Result<Document, RuleError> {
    let (source, error) = match args.xml_text {
        Some("-") => (XmlSource::Stdin, RuleError::InvalidStdin),
        Some(text) => (XmlSource::Text(text.to_owned()), RuleError::InvalidText(text.to_owned())),
        None => return Ok(cib_source::read_cib("crm_rule")?),
    };
    source.read().map_err(|cause| {
        if args.verbose {
            print_error(&format!("crm_rule: {cause}\n"));
        }
        error
    })
}

/// Prints the state of each rule. The exit status comes from the last code that is not `OK`. As in
/// Pacemaker, a rule that is still in effect therefore hides an earlier failure.
fn check_rules(args: &CrmRuleArgs<'_>, cib: &Document, output: &mut Output) -> ExitCode {
    let rule_input = RuleInput { here: local_now(), ..RuleInput::at(args.date) };
    let mut last_code = ReturnCode::OK;
    for rule in &args.rules {
        let (code, reason) = match check_date_rule(cib, rule, &rule_input, &mut Findings::default())
        {
            Ok(code) => (code, None),
            Err(error) => (error.code(), Some(error.to_string())),
        };
        print_result(output, rule, code, reason.as_deref());
        if code != ReturnCode::OK {
            last_code = code;
        }
    }
    last_code.exit()
}

fn print_result(output: &mut Output, rule: &str, code: ReturnCode, reason: Option<&str>) {
    let element = Element::new("rule-check").with("rule-id", rule);
    output.element(element.with("rc", code.exit().0.to_string()));
    let state = match code {
        ReturnCode::WITHIN_RANGE => "is still in effect",
        ReturnCode::OK => "satisfies conditions",
        ReturnCode::AFTER_RANGE => "is expired",
        ReturnCode::BEFORE_RANGE => "has not yet taken effect",
        _ => {
            let reason = reason.unwrap_or("unexpected error");
            output
                .error(&format!("Could not determine whether rule {rule} is in effect: {reason}"));
            return;
        }
    };
    output.line(&format!("Rule {rule} {state}"));
}
