//! `cargo xtask beside`: compares Systole's command-line tools with Debian's on upstream's
//! scheduler cases.
//!
//! Each tool gets a copy of the case's input as its CIB. Stdout, stderr, the exit status and the
//! resulting CIB must be equal, apart from known changes in upstream since Debian's version
//! ([`versions`]). In a command, `{rsc}` and `{node}` are replaced with the first resource and the
//! first node of the input. Besides [`COMMANDS`], each case runs one of the [`extra_commands`].

mod extra_commands;
mod versions;

use std::path::Path;
use std::process::Command;

use crate::comparison::{Comparison, Verdicts};

/// The comparison with Debian's tools.
pub(crate) const COMPARISON: Comparison =
    Comparison { name: "beside", artefacts: &artefact_names(), sample: 8, compare_case };

/// The commands that run on every case: artefact name, tool and arguments.
const COMMANDS: [(&str, &str, &str); 10] = [
    ("mon", "crm_mon", "-1"),
    ("mon-all", "crm_mon", "-1rRALctfo --include=options,failures"),
    ("mon-xml", "crm_mon", "--output-as=xml"),
    ("mon-html", "crm_mon", "--output-as=html -r"),
    ("resources", "crm_resource", "-L"),
    ("operations", "crm_resource", "-O --output-as=xml"),
    ("why", "crm_resource", "-Y"),
    ("constraints", "crm_resource", "-A -r {rsc}"),
    ("parameter", "crm_resource", "-r {rsc} -p some -v value"),
    ("ban", "crm_resource", "-r {rsc} -B -N {node}"),
];

/// The artefact name of the case's command from [`extra_commands`].
const EXTRA_COMMAND: &str = "other";

const fn artefact_names() -> [&'static str; COMMANDS.len() + 1] {
    let mut artefact_names = [EXTRA_COMMAND; COMMANDS.len() + 1];
    let mut at = 0;
    while at < COMMANDS.len() {
        artefact_names[at] = COMMANDS[at].0;
        at += 1;
    }
    artefact_names
}

/// The start and end markers of text that varies between runs or versions. The text between them is
/// removed before the comparison.
const VOLATILE_TEXT: [(&str, &str); 8] = [
    ("Last updated: ", "\n"),
    ("<last_update ", ">"),
    (" request=\"", "\""),
    (" cib-last-written=\"", "\""),
    (" update-client=\"", "\""),
    (" update-user=\"", "\""),
    (" update-origin=\"", "\""),
    ("<b>Last updated:</b>", "</li>"),
];

fn compare_case(tools: &Path, cases_dir: &Path, case: &str, worker: usize) -> Verdicts {
    let input = std::fs::read_to_string(cases_dir.join("xml").join(format!("{case}.xml")));
    let input = input.unwrap_or_default();
    let rsc = first_attribute(&input, "<primitive ", " id=\"");
    let node = first_attribute(&input, "<node ", " uname=\"");
    let copy = format!("beside-{}-{worker}.xml", std::process::id());
    let copy = std::env::temp_dir().join(copy);
    let legacy_cib = versions::to_legacy_cib(&input);
    let equal = |(name, tool, args): &(&'static str, &str, &str)| {
        let args: Vec<String> =
            args.split(' ').map(|arg| arg.replace("{rsc}", rsc).replace("{node}", node)).collect();
        let mut ours = Command::new(tools);
        ours.arg(tool);
        let theirs = Command::new(format!("/usr/sbin/{tool}"));
        let outputs =
            [run_tool(ours, &args, &input, &copy), run_tool(theirs, &args, &legacy_cib, &copy)];
        let both_ran = outputs.iter().all(Option::is_some);
        let is_explained = || {
            versions::explains_difference(&outputs, &input, case)
                || versions::shows_offline_members(&outputs, &input, || {
                    xml_status(tools, &input, &copy)
                })
        };
        (*name, both_ran && (outputs[0] == outputs[1] || is_explained()))
    };
    let (tool, args) = extra_commands::for_case(case);
    let verdicts = COMMANDS.iter().chain([&(EXTRA_COMMAND, tool, args)]).map(equal).collect();
    let _ = std::fs::remove_file(&copy);
    verdicts
}

/// The XML status that Systole's `crm_mon` prints for the input.
fn xml_status(tools: &Path, input: &str, copy: &Path) -> String {
    let args = ["crm_mon", "--output-as=xml"].map(str::to_owned);
    run_tool(Command::new(tools), &args, input, copy).map(|[out, ..]| out).unwrap_or_default()
}

/// The value of `attribute` in the first `element` of the input, or `none`.
fn first_attribute<'a>(input: &'a str, element: &str, attribute: &str) -> &'a str {
    let found = input.split_once(element).and_then(|(_, rest)| {
        let tag = rest.split('>').next()?;
        let (_, value) = tag.split_once(attribute).or_else(|| tag.split_once(&attribute[1..]))?;
        value.split('"').next()
    });
    found.unwrap_or("none")
}

/// A tool's stdout, stderr, exit status and resulting CIB, which is empty if it did not change.
/// `None` if the tool could not be run.
type ToolOutput = Option<[String; 4]>;

fn run_tool(mut tool: Command, args: &[String], input: &str, copy: &Path) -> ToolOutput {
    std::fs::write(copy, input).ok()?;
    tool.args(args).env("CIB_file", copy).env("LC_ALL", "C");
    let output = tool.output().ok()?;
    let after = std::fs::read_to_string(copy).ok()?;
    let after = if after == input { String::new() } else { strip_volatile(&after) };
    let text = |bytes: &[u8]| strip_volatile(&String::from_utf8_lossy(bytes));
    Some([text(&output.stdout), text(&output.stderr), format!("{:?}", output.status.code()), after])
}

/// Removes the text between the markers of [`VOLATILE_TEXT`].
fn strip_volatile(text: &str) -> String {
    let mut text = text.to_owned();
    for (start, end) in VOLATILE_TEXT {
        let mut from = 0;
        while let Some(at) = text[from..].find(start) {
            let value = from + at + start.len();
            let end = text[value..].find(end).map_or(text.len(), |end| value + end);
            text.replace_range(value..end, "");
            from = value;
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_no_difference() {
        let one = "  * Last updated: now\n  * <a request=\"crm_mon\" b=\"1\"/>";
        assert_eq!(strip_volatile(one), "  * Last updated: \n  * <a request=\"\" b=\"1\"/>");
    }

    #[test]
    fn the_first_value_is_found() {
        assert_eq!(
            first_attribute(
                "<node id=\"1\" uname=\"a\"/><node uname=\"b\"/>",
                "<node ",
                " uname=\""
            ),
            "a"
        );
        assert_eq!(first_attribute("<node uname=\"b\"/>", "<node ", " uname=\""), "b");
        assert_eq!(first_attribute("", "<node ", " uname=\""), "none");
    }
}
