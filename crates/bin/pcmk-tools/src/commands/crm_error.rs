//! `crm_error`: what a number by which programs or functions fail means.

use std::cell::LazyCell;

use pcmk_types::codes::{ExitCode, LegacyCode, ReturnCode};

use crate::arguments::Opt;
use crate::common::{OUTPUT_GROUP, Started, Tool};
use ha_xml::Element;

const OPTIONS: &[Opt] = &[
    Opt {
        long: "name",
        short: Some('n'),
        value: None,
        help: "Also print each code's symbolic name, such as CRM_EX_NOSUCH",
    },
    Opt {
        long: "list",
        short: Some('l'),
        value: None,
        help: "List all known codes (the default if no code is given)",
    },
    Opt {
        long: "exit",
        short: Some('X'),
        value: None,
        help: "Interpret the codes as exit statuses of Pacemaker programs",
    },
    Opt {
        long: "rc",
        short: Some('r'),
        value: None,
        help: "Interpret the codes as standard return codes instead of legacy ones",
    },
];

/// Return codes that Pacemaker added after 2.1.5. None of our programs returns one, but they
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

pub(crate) fn run(called: &str, args: &[String]) -> ExitCode {
    let tool = Tool {
        called,
        name: "crm_error",
        arguments: "[--] [CODE...]",
        summary: "describe Pacemaker return codes and exit statuses",
        verbose_help: "Begin each line with the code",
        groups: &[OUTPUT_GROUP],
        options: OPTIONS,
    };
    match tool.start(args) {
        Ok(started) => print(started),
        Err(ended) => ended,
    }
}

fn print(mut started: Started) -> ExitCode {
    let given = &started.given;
    let kind = Kind::asked(given.options.iter().map(|(name, _)| *name));
    let list = given.has("list") || given.rest.is_empty();
    // Only the codes of Pacemaker 3 are worth a query for the feature set.
    let feature_set = LazyCell::new(|| crate::cib_source::feature_set("crm_error"));
    let exists = |number| match (kind, number) {
        (Kind::Exit, 114) | (Kind::Return, -1041..=-1040) => feature_set.has_tools_of_3_0_1(),
        (Kind::Return, -1043..=-1042) => feature_set.has_tools_of_3_0_2(),
        _ => true,
    };
    let numbers: Vec<i32> = match list {
        true => kind.all().into_iter().filter(|number| exists(*number)).collect(),
        false => given.rest.iter().map(|text| number(text)).collect(),
    };
    let named = given.has("name");
    let with_number = list || started.verbosity() > 0;
    for number in numbers {
        let (name, text) = kind.describe(if exists(number) { number } else { UNASSIGNED });
        started.output.line(&line(number, name, &text, named, with_number));
        let mut element = Element::new("result-code").with("code", number.to_string());
        if named {
            element = element.with("name", name);
        }
        started.output.element(element.with("description", text));
    }
    started.output.finish(ExitCode::OK)
}

fn line(number: i32, name: &str, text: &str, named: bool, with_number: bool) -> String {
    // A blank stands where a minus would.
    let number = if number < 0 { number.to_string() } else { format!(" {number}") };
    match (named, with_number) {
        (true, true) => format!("{number:>5}: {name:<27} {text}"),
        (false, true) => format!("{number:>5}: {text}"),
        (true, false) => format!("{name} - {text}"),
        (false, false) => text.to_string(),
    }
}

/// What the numbers are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Legacy,
    Exit,
    Return,
}

impl Kind {
    /// The option given last decides.
    fn asked<'a>(options: impl Iterator<Item = &'a str>) -> Self {
        let kinds = options.filter_map(|name| match name {
            "exit" => Some(Self::Exit),
            "rc" => Some(Self::Return),
            _ => None,
        });
        kinds.last().unwrap_or(Self::Legacy)
    }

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

/// The number that a text begins with, as far as it fits; without one, or far
/// beyond what fits, the lowest, as the reference has it.
fn number(text: &str) -> i32 {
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
    fn numbers_are_read_as_far_as_they_go() {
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
            assert_eq!(number(text), read, "{text}");
        }
    }
}
