//! `crm_error`: describes Pacemaker's return codes and exit statuses.

use std::cell::LazyCell;

use ha_xml::Element;
use pcmk_types::codes::{ExitCode, LegacyCode, ReturnCode};

use crate::arguments::{Opt, ParsedArgs};
use crate::output::Output;
use crate::tool::{Invocation, OUTPUT_GROUP, Tool};

const OPTIONS: &[Opt] = &[
    Opt::new("name", 'n', "Also print each code's symbolic name, such as CRM_EX_NOSUCH"),
    Opt::new("list", 'l', "List all known codes (the default if no code is given)"),
    Opt::new("exit", 'X', "Interpret the codes as exit statuses of Pacemaker programs"),
    Opt::new("rc", 'r', "Interpret the codes as standard return codes instead of legacy ones"),
];

/// Return codes that Pacemaker added after 2.1.5. No program of Systole returns one, but they
/// appear in upstream's logs.
const NEWER_CODES: [(i32, &str, &str); 10] = [
    (-1043, "pcmk_rc_digest_mismatch", "Digest does not match expected value"),
    (-1042, "pcmk_rc_cs_internal", "Internal corosync error"),
    (-1041, "pcmk_rc_ipc_more", "More IPC message fragments to send"),
    (-1040, "pcmk_rc_no_dc", "DC is not yet elected"),
    (-1039, "pcmk_rc_compression", "Compression/decompression error"),
    (-1038, "pcmk_rc_ns_resolution", "Nameserver resolution error"),
    (-1037, "pcmk_rc_no_transaction", "No active transaction found"),
    (-1036, "pcmk_rc_bad_xml_patch", "Bad XML patch format"),
    (-1035, "pcmk_rc_bad_input", "Bad input value provided"),
    (-1034, "pcmk_rc_disabled", "Disabled"),
];

/// Neither an exit status nor a return code.
const UNASSIGNED: i32 = -1;

pub(crate) fn run(argv0: &str, args: &[String]) -> ExitCode {
    let tool = Tool {
        argv0,
        name: "crm_error",
        operands: "[--] [CODE...]",
        summary: "describe Pacemaker return codes and exit statuses",
        verbose_help: "Begin each line with the code",
        groups: &[OUTPUT_GROUP],
        options: OPTIONS,
    };
    let Invocation { parsed, mut output } = match tool.start(args) {
        Ok(started) => started,
        Err(code) => return code,
    };
    print_codes(&CrmErrorArgs::parse(&parsed), &mut output);
    output.finish(ExitCode::OK)
}

enum Command {
    List,
    Describe(Vec<i32>),
}

struct CrmErrorArgs {
    command: Command,
    kind: CodeKind,
    with_name: bool,
    with_number: bool,
}

impl CrmErrorArgs {
    fn parse(parsed: &ParsedArgs) -> Self {
        let kind = parsed.options.iter().rev().find_map(|(name, _)| match *name {
            "exit" => Some(CodeKind::Exit),
            "rc" => Some(CodeKind::Return),
            _ => None,
        });
        let is_list = parsed.has("list") || parsed.operands.is_empty();
        let numbers = || parsed.operands.iter().map(|text| parse_code(text)).collect();
        Self {
            command: if is_list { Command::List } else { Command::Describe(numbers()) },
            kind: kind.unwrap_or(CodeKind::Legacy),
            with_name: parsed.has("name"),
            with_number: is_list || parsed.verbosity() > 0,
        }
    }
}

fn print_codes(args: &CrmErrorArgs, output: &mut Output) {
    // Querying the feature set costs a CIB call, and only the codes of Pacemaker 3 need it.
    let feature_set = LazyCell::new(|| crate::cib_source::feature_set("crm_error"));
    let exists = |number| match (args.kind, number) {
        (CodeKind::Exit, 114) | (CodeKind::Return, -1041..=-1040) => {
            feature_set.has_tools_of_3_0_1()
        }
        (CodeKind::Return, -1043..=-1042) => feature_set.has_tools_of_3_0_2(),
        _ => true,
    };
    let numbers = match &args.command {
        Command::List => args.kind.all().into_iter().filter(|number| exists(*number)).collect(),
        Command::Describe(numbers) => numbers.clone(),
    };
    for number in numbers {
        let (name, text) = args.kind.describe(if exists(number) { number } else { UNASSIGNED });
        output.line(&format_line(args, number, name, &text));
        let element = Element::new("result-code").with("code", number.to_string());
        let element = element.with_opt("name", args.with_name.then_some(name));
        output.element(element.with("description", text));
    }
}

fn format_line(args: &CrmErrorArgs, number: i32, name: &str, text: &str) -> String {
    // As with printf's "% d", a space takes the place of the minus sign.
    let number = if number < 0 { number.to_string() } else { format!(" {number}") };
    match (args.with_name, args.with_number) {
        (true, true) => format!("{number:>5}: {name:<27} {text}"),
        (false, true) => format!("{number:>5}: {text}"),
        (true, false) => format!("{name} - {text}"),
        (false, false) => text.to_string(),
    }
}

/// The numbering in which a code is interpreted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CodeKind {
    Legacy,
    Exit,
    Return,
}

impl CodeKind {
    fn all(self) -> Vec<i32> {
        match self {
            Self::Legacy => LegacyCode::all().map(|code| code.0).collect(),
            Self::Exit => ExitCode::all().map(|code| code.0).collect(),
            Self::Return => {
                let newer = NEWER_CODES.iter().map(|(number, ..)| *number);
                newer.chain(ReturnCode::all().map(|code| code.0)).collect()
            }
        }
    }

    /// The code's symbolic name and its description.
    fn describe(self, number: i32) -> (&'static str, String) {
        match self {
            Self::Legacy => (LegacyCode(number).name(), LegacyCode(number).text()),
            Self::Exit => (ExitCode(number).name(), ExitCode(number).text().to_string()),
            Self::Return => match NEWER_CODES.into_iter().find(|(known, ..)| *known == number) {
                Some((_, name, text)) => (name, text.to_owned()),
                None => (ReturnCode(number).name(), ReturnCode(number).text()),
            },
        }
    }
}

/// Parses the leading digits of an operand, and clamps them to `i32`. As in Pacemaker, the result
/// is `i32::MIN` if there are no digits or they overflow `i64`.
fn parse_code(text: &str) -> i32 {
    let text = text.trim_start();
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let digits = unsigned.bytes().take_while(u8::is_ascii_digit).count();
    let len = text.len() - unsigned.len() + digits;
    match text[..len].parse::<i64>() {
        Ok(number) => i32::try_from(number.clamp(i32::MIN.into(), i32::MAX.into())),
        Err(_) => Ok(i32::MIN),
    }
    .unwrap_or(i32::MIN)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_leading_integer_is_parsed() {
        for (text, read) in [
            ("5", 5),
            (" +5x", 5),
            ("-22", -22),
            ("0x10", 0),
            ("", i32::MIN),
            ("x", i32::MIN),
            ("2147483648", i32::MAX),
            ("-2147483649", i32::MIN),
            ("99999999999999999999", i32::MIN),
        ] {
            assert_eq!(parse_code(text), read, "{text}");
        }
    }
}
