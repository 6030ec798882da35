//! Checks the manual of a tree the way a user would use it: pages are rendered with `man`, and
//! completions run in bash. The executables are taken from the tree, so that an omission in the
//! table is detected too.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Stdio;

use super::{file_name, help, isolated, read_help};
use crate::dist::table::{Document, Entry, Source};
use crate::dist::{paths, within};
use crate::run::{Failure, capture};

const SECTIONS: &[&str] = &["NAME", "DESCRIPTION", "SEE ALSO"];
const PROGRAM_SECTIONS: &[&str] = &["SYNOPSIS", "OPTIONS", "EXIT STATUS", "EXAMPLES"];
const AGENT_SECTIONS: &[&str] = &["SYNOPSIS", "PARAMETERS", "ACTIONS", "EXIT STATUS", "EXAMPLES"];

/// A page whose name starts like this belongs to Systole, unless it is one of [`FOREIGN_PAGES`].
const OUR_PREFIXES: &[&str] =
    &["attrd", "cib", "corosync-", "corosync.", "crm_", "ocf_pacemaker_", "pacemaker", "systole"];

/// The name prefixes of pages from other packages that would match [`OUR_PREFIXES`].
const FOREIGN_PAGES: &[&str] = &["corosync-qdevice", "corosync-qnetd"];

/// Loads the completion script `$1` and calls it as bash does for the remaining arguments. Prints
/// the arguments of each `compopt` call, which works only at a real prompt, and then the replies.
const COMPLETE: &str = r#"
set -e
compopt() { echo "compopt $*"; }
source "$1"
shift
COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))
word=${COMP_WORDS[COMP_CWORD]}
spec=$(complete -p "$1")
spec=${spec##*-F }
"${spec%% *}" "$1" "${word#=}" "${COMP_WORDS[COMP_CWORD - 1]}"
for reply in "${COMPREPLY[@]}"; do printf '%s\n' "$reply"; done
"#;

/// The rendered pages by file name, such as `crm_mon.8`.
type Pages<'a> = BTreeMap<&'a str, String>;

/// Everything that is wrong with the manual of a tree, one line each.
///
/// # Errors
/// When the tree has no pages, or `man` or one of the tree's programs cannot be run.
pub(in crate::dist) fn problems(table: &[Entry], tree: &Path) -> Result<Vec<String>, Failure> {
    let mut files = paths(tree);
    files.retain(|path| within(tree, path).is_file());
    let page_paths = || files.iter().filter(|path| path.starts_with("/usr/share/man/"));
    let installed: BTreeSet<&str> = page_paths().map(|path| file_name(path)).collect();
    if installed.is_empty() {
        return Err(Failure(format!("{} has no man pages", tree.display())));
    }
    let (mut found, mut pages) = (Vec::new(), Pages::new());
    for path in page_paths() {
        let (name, file) = (file_name(path), within(tree, path));
        let (text, warnings) = render(&file)?;
        let mut of_page: Vec<String> =
            warnings.lines().map(|w| format!("man warns: {w}")).collect();
        of_page.extend(missing_sections(name, &text));
        of_page.extend(dead_references(&fs::read_to_string(&file)?, &installed));
        found.extend(of_page.iter().map(|problem| format!("{name}: {problem}")));
        pages.insert(name, text);
    }
    // The init scripts are the only executables in /etc, and service(8) describes their use.
    for path in files.iter().filter(|path| !path.starts_with("/etc/")) {
        if within(tree, path).metadata()?.mode() & 0o111 != 0 {
            let of_program = executable_problems(table, tree, path, &pages)?;
            found.extend(of_program.iter().map(|problem| format!("{path}: {problem}")));
        }
    }
    Ok(found)
}

/// The text of a page and the warnings of the formatter.
fn render(page: &Path) -> Result<(String, String), Failure> {
    let mut man = isolated(Path::new("man"));
    man.env("MANWIDTH", "80").args(["--warnings", "-E", "UTF-8", "-l"]).arg(page);
    let output = man
        .stdin(Stdio::null())
        .output()
        .map_err(|error| Failure(format!("cannot run man: {error}; run `cargo xtask setup`")))?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    if !output.status.success() {
        return Err(Failure(format!(
            "man cannot show {}: {}",
            page.display(),
            text(&output.stderr)
        )));
    }
    Ok((text(&output.stdout), text(&output.stderr)))
}

fn missing_sections(name: &str, text: &str) -> Vec<String> {
    let additional: &[&str] = if name.ends_with(".8") {
        PROGRAM_SECTIONS
    } else if name.starts_with("ocf_") {
        AGENT_SECTIONS
    } else {
        &[]
    };
    let required = SECTIONS.iter().chain(additional);
    let missing = required.filter(|heading| section(text, heading).is_empty());
    missing.map(|heading| format!("the section {heading} is missing or empty")).collect()
}

/// The non-blank lines of a section of a rendered page, without their indentation.
fn section<'a>(text: &'a str, heading: &str) -> Vec<&'a str> {
    let lines = text.lines().filter(|line| !line.trim().is_empty());
    let body = lines.skip_while(|line| *line != heading).skip(1);
    body.take_while(|line| line.starts_with(' ')).map(str::trim).collect()
}

/// The references in SEE ALSO to pages that Systole should install but does not. They are read
/// from the roff source, because the formatter may break a name at a hyphen.
fn dead_references(roff: &str, installed: &BTreeSet<&str>) -> Vec<String> {
    let mut plain = roff.replace("\\-", "-");
    for markup in ["\\fB", "\\fI", "\\fP", "\\fR", "\\%", "\\&", "\""] {
        plain = plain.replace(markup, "");
    }
    let see_also = plain.split("\n.SH ").find(|part| part.starts_with("SEE ALSO")).unwrap_or("");
    let is_ours = |name: &str| {
        let starts = |prefixes: &[&str]| prefixes.iter().any(|prefix| name.starts_with(*prefix));
        let mut stems = installed.iter().filter_map(|page| Some(page.rsplit_once('.')?.0));
        stems.any(|stem| stem == name) || (starts(OUR_PREFIXES) && !starts(FOREIGN_PAGES))
    };
    let mut found = Vec::new();
    for (before, number) in see_also.split(')').filter_map(|part| part.rsplit_once('(')) {
        let name = before.split_whitespace().next_back().unwrap_or_default();
        let is_installed = installed.contains(format!("{name}.{number}").as_str());
        if number.parse::<u8>().is_ok() && is_ours(name) && !is_installed {
            found.push(format!("SEE ALSO names {name}({number}), which is not installed"));
        }
    }
    found
}

fn executable_problems(
    table: &[Entry],
    tree: &Path,
    path: &str,
    pages: &Pages<'_>,
) -> Result<Vec<String>, Failure> {
    let (directory, name) = path.rsplit_once('/').unwrap_or(("", path));
    let page = match directory {
        "/usr/lib/ocf/resource.d/pacemaker" => format!("ocf_pacemaker_{name}.7"),
        "/usr/share/pacemaker/alerts" => "pacemaker-alerts.7".to_owned(),
        _ => format!("{name}.8"),
    };
    let Some(text) = pages.get(page.as_str()) else {
        return Ok(vec![format!("the man page {page} is missing")]);
    };
    if !page.ends_with(".8") {
        return Ok(Vec::new());
    }
    let invocation = table.iter().find_map(|entry| match entry.source {
        Source::Manual(Document::ProgramPage(help)) if help.program == path => Some(help),
        _ => None,
    });
    let Some(invocation) = invocation else {
        return Ok(vec![format!("the options in {page} are not generated from its help")]);
    };
    let groups = read_help(tree, invocation)?;
    let missing_from = |location: &str, listed: &[&str]| -> Vec<String> {
        let names = help::options(&groups).flat_map(help::HelpOption::names);
        let missing = names.filter(|option| !listed.contains(option));
        missing.map(|option| format!("{option} is missing from {location}")).collect()
    };
    let mut found = missing_from(&page, &documented_options(text));
    if matches!(directory, "/usr/bin" | "/usr/sbin") {
        let script = within(tree, "/usr/share/bash-completion/completions").join(name);
        match complete(&script, &[name, "-"]) {
            Ok(replies) => {
                found.extend(missing_from("its completion", &replies.lines().collect::<Vec<_>>()));
            }
            Err(_) => found.push("its completion is missing or fails in bash".to_owned()),
        }
    }
    Ok(found)
}

/// The option names in those lines of OPTIONS that start with one, as the heading of an item does.
fn documented_options(text: &str) -> Vec<&str> {
    let tags = section(text, "OPTIONS").into_iter().filter(|line| line.starts_with('-'));
    let spellings = tags.flat_map(|line| line.split(',')).map(str::trim);
    spellings.filter_map(|spelling| spelling.split([' ', '=', '[']).next()).collect()
}

/// What a completion script does for the last word of a command line; see [`COMPLETE`].
pub(super) fn complete(script: &Path, words: &[&str]) -> Result<String, Failure> {
    let mut bash = isolated(Path::new("bash"));
    capture(bash.args(["--norc", "-c", COMPLETE, "bash"]).arg(script).args(words))
}
