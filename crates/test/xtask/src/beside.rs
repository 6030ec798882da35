//! `cargo xtask beside`: what `crm_mon` and `crm_resource` say of recorded inputs of the
//! scheduler, beside Debian's.
//!
//! Both tools get a copy of the input as their CIB. Output, messages, exit status and the copy
//! afterwards must be equal, but for what a change of the reference since Debian's version
//! explains ([`versions`]). `{rsc}` and `{node}` in a line stand for the first resource and
//! the first node of the input. Each input also answers one of the many other lines that shells
//! call ([`extra_commands`]).

mod extra_commands;
mod versions;

use std::path::Path;
use std::process::Command;

use crate::comparison::{Judge, Verdicts};

/// The comparison with Debian's tools.
pub(crate) const JUDGE: Judge = Judge { name: "beside", artefacts: &names(), sample: 8, judge };

/// What is asked of every input: a name, a tool, its arguments.
const LINES: [(&str, &str, &str); 10] = [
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

/// The line of [`extra_commands`].
const OTHER: &str = "other";

const fn names() -> [&'static str; LINES.len() + 1] {
    let mut names = [OTHER; LINES.len() + 1];
    let mut at = 0;
    while at < LINES.len() {
        names[at] = LINES[at].0;
        at += 1;
    }
    names
}

/// What changes from one run to the next, or says which version made something: all up to the
/// mark at the end.
const NOISE: [(&str, &str); 8] = [
    ("Last updated: ", "\n"),
    ("<last_update ", ">"),
    (" request=\"", "\""),
    (" cib-last-written=\"", "\""),
    (" update-client=\"", "\""),
    (" update-user=\"", "\""),
    (" update-origin=\"", "\""),
    ("<b>Last updated:</b>", "</li>"),
];

fn judge(tools: &Path, folder: &Path, case: &str, worker: usize) -> Verdicts {
    let input = std::fs::read_to_string(folder.join("xml").join(format!("{case}.xml")));
    let input = input.unwrap_or_default();
    let rsc = first(&input, "<primitive ", " id=\"");
    let node = first(&input, "<node ", " uname=\"");
    let copy = format!("beside-{}-{worker}.xml", std::process::id());
    let copy = std::env::temp_dir().join(copy);
    let older = versions::older(&input);
    let equal = |(name, tool, args): &(&'static str, &str, &str)| {
        let args: Vec<String> =
            args.split(' ').map(|arg| arg.replace("{rsc}", rsc).replace("{node}", node)).collect();
        let mut ours = Command::new(tools);
        ours.arg(tool);
        let theirs = Command::new(format!("/usr/sbin/{tool}"));
        let said = [said(ours, &args, &input, &copy), said(theirs, &args, &older, &copy)];
        let both_ran = said.iter().all(Option::is_some);
        let is_explained = || {
            versions::explain(&said, &input, case)
                || versions::shows_offline_members(&said, &input, || status(tools, &input, &copy))
        };
        (*name, both_ran && (said[0] == said[1] || is_explained()))
    };
    let (tool, args) = extra_commands::of(case);
    let verdicts = LINES.iter().chain([&(OTHER, tool, args)]).map(equal).collect();
    let _ = std::fs::remove_file(&copy);
    verdicts
}

/// Our XML status of an input.
fn status(tools: &Path, input: &str, copy: &Path) -> String {
    let args = ["crm_mon", "--output-as=xml"].map(str::to_owned);
    said(Command::new(tools), &args, input, copy).map(|[out, ..]| out).unwrap_or_default()
}

/// The first value of an attribute in the first element of a kind.
fn first<'a>(input: &'a str, element: &str, attribute: &str) -> &'a str {
    let found = input.split_once(element).and_then(|(_, rest)| {
        let tag = rest.split('>').next()?;
        let (_, value) = tag.split_once(attribute).or_else(|| tag.split_once(&attribute[1..]))?;
        value.split('"').next()
    });
    found.unwrap_or("none")
}

/// Output, messages, exit status and the CIB after a tool.
type Said = Option<[String; 4]>;

fn said(mut tool: Command, args: &[String], input: &str, copy: &Path) -> Said {
    std::fs::write(copy, input).ok()?;
    tool.args(args).env("CIB_file", copy).env("LC_ALL", "C");
    let done = tool.output().ok()?;
    let after = std::fs::read_to_string(copy).ok()?;
    let after = if after == input { String::new() } else { quiet(&after) };
    let text = |bytes: &[u8]| quiet(&String::from_utf8_lossy(bytes));
    Some([text(&done.stdout), text(&done.stderr), format!("{:?}", done.status.code()), after])
}

/// A text without its noise.
fn quiet(text: &str) -> String {
    let mut text = text.to_owned();
    for (start, end) in NOISE {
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
        assert_eq!(quiet(one), "  * Last updated: \n  * <a request=\"\" b=\"1\"/>");
    }

    #[test]
    fn the_first_value_is_found() {
        assert_eq!(
            first("<node id=\"1\" uname=\"a\"/><node uname=\"b\"/>", "<node ", " uname=\""),
            "a"
        );
        assert_eq!(first("<node uname=\"b\"/>", "<node ", " uname=\""), "b");
        assert_eq!(first("", "<node ", " uname=\""), "none");
    }
}
