use std::path::PathBuf;

use serde_json::json;
use tempfile::TempDir;

use super::*;
use crate::dist::table::{Entry, Source};
use crate::dist::write_tree;

const HELP: &str = "\
Usage:
  crm_demo [OPTION]...
           --file FILE

Help Options:
  -?, --help  Print this help
  --help-xml  Print the XML options

Input:
  -f, --file=FILE   Read this file
                    instead of stdin
  --show[=HOW]
          Show the 'result'
  -d DIR            Work in this directory
  -r, --resource, --rsc=ID  Select a resource
  --output-as=FORMAT  Output format: text (default) or xml
  -$                Print the version

Commands:
  sync              Not an option
";

const PAGE_SOURCE: &str = r#".TH CRM_DEMO 8 "" "Systole" "Cluster administration"
.SH NAME
crm_demo \- demonstrate
.SH SYNOPSIS
.B crm_demo
.SH DESCRIPTION
Text.
.SH OPTIONS
@OPTIONS@
.SH "EXIT STATUS"
Always 0.
.SH EXAMPLES
None.
.SH SEE ALSO
.BR crm_demo (8),
.BR corosync\-qdevice (8),
.BR pcs (8)
"#;

const PROGRAM: &str = "/usr/sbin/crm_demo";
const PAGE: &str = "/usr/share/man/crm_demo.8";
const COMPLETION: &str = "/usr/share/bash-completion/completions/crm_demo";
const INVOCATION: Help = Help { program: PROGRAM, flag: "--help" };

const fn entry(path: &'static str, mode: u32, source: Source) -> Entry {
    Entry { path, mode, owner: (0, 0), source }
}

/// The page precedes its program, because documents must not depend on the table's order.
const TABLE: &[Entry] = &[
    entry("/usr", 0o755, Source::Directory),
    entry("/usr/sbin", 0o755, Source::Directory),
    entry("/usr/share", 0o755, Source::Directory),
    entry("/usr/share/bash-completion", 0o755, Source::Directory),
    entry("/usr/share/bash-completion/completions", 0o755, Source::Directory),
    entry("/usr/share/man", 0o755, Source::Directory),
    entry(PAGE, 0o644, Source::Manual(Document::ProgramPage(INVOCATION))),
    entry(COMPLETION, 0o644, Source::Manual(Document::Completion(INVOCATION))),
    entry(PROGRAM, 0o755, Source::File("crm_demo")),
];

/// A temporary repository with one program and its page source.
struct Repository(TempDir);

impl Repository {
    fn new(help: &str) -> Self {
        let directory = TempDir::new().unwrap();
        let root = directory.path();
        fs::create_dir_all(root.join(SOURCES)).unwrap();
        fs::write(root.join(SOURCES).join("crm_demo.8"), PAGE_SOURCE).unwrap();
        fs::write(root.join("crm_demo"), format!("#!/bin/sh\ncat <<'END'\n{help}END\n")).unwrap();
        Self(directory)
    }

    fn lay_out(&self) -> Result<PathBuf, Failure> {
        let (root, tree) = (self.0.path(), self.0.path().join("tree"));
        write_tree(TABLE, &tree, &Inputs { root, built: root, generated: root })?;
        Ok(tree)
    }
}

#[test]
fn every_option_form_is_parsed_and_prose_is_ignored() {
    let groups = help::parse(HELP).unwrap();
    let titles: Vec<&str> = groups.iter().map(|group| group.title.as_str()).collect();
    assert_eq!(titles, ["Help Options", "Input"]);
    let names: Vec<&str> = groups[1].options.iter().flat_map(help::HelpOption::names).collect();
    assert_eq!(names.join(" "), "-f --file --show -d -r --resource --rsc --output-as -$");
    let values: Vec<&str> = groups[1].options.iter().filter_map(help::HelpOption::value).collect();
    assert_eq!(values, ["=FILE", "[=HOW]", " DIR", "=ID", "=FORMAT"]);
    assert_eq!(groups[1].options[0].description, "Read this file instead of stdin");
    assert_eq!(groups[1].options[1].description, "Show the 'result'");
}

#[test]
fn a_malformed_help_is_rejected() {
    for (text, expected) in [
        ("Usage: tool FILE\n", "lists no options"),
        ("  -a\n  -b  Second\n", "has no description"),
        ("  --long=VALUE Only one space\n", "cannot parse"),
        ("  -a, b  Not an option\n", "cannot parse"),
        ("  -'  A quote\n", "cannot parse"),
        ("  -a  First\n      --long  Second\n", "must start with two spaces"),
        (" -a  First\n", "must start with two spaces"),
    ] {
        let why = help::parse(text).unwrap_err();
        assert!(why.0.contains(expected), "{text:?}: {why}");
    }
}

#[test]
fn text_is_escaped() {
    assert_eq!(roff::escape(r#".a-b \n '"`^~é"#), r"\&.a\-b \en \(aq\(dq\(ga\(ha\(ti\[u00E9]");
    assert_eq!(
        roff::paragraphs("one\n  --two\n\n\n.three", ".PP"),
        "one \\-\\-two\n.PP\n\\&.three\n"
    );
}

#[test]
fn the_layout_follows_the_title() {
    let page = roff::with_layout(".TH A 8\n.SH NAME\n");
    assert!(page.starts_with(".TH A 8\n.nr HY 0\n") && page.ends_with(".ad l\n.SH NAME\n"));
}

#[test]
fn help_options_are_listed_last() {
    let list = roff::options(&help::parse(HELP).unwrap());
    let headings: Vec<&str> = list.lines().filter(|line| line.starts_with(".SS")).collect();
    assert_eq!(headings, [".SS \"Input\"", ".SS \"Help Options\""]);
    assert!(list.contains(r"\fB\-\-show\fR[=\fIHOW\fR]"), "{list}");
}

#[test]
fn a_source_needs_exactly_its_own_marker() {
    let list = || Some((OPTIONS, "list\n".to_owned()));
    assert_eq!(expand("a\n@OPTIONS@\nb\n", list()).unwrap(), "a\nlist\nb\n");
    assert!(expand("a\nb\n", list()).is_err());
    assert!(expand("a\n@OPTIONS@\n@OPTIONS@\n", list()).is_err());
    assert!(expand("a\n@OPTIONS@\n@PARAMETERS@\n", list()).is_err());
    assert!(expand("a\n@OPTIONS@\n", None).is_err());
}

#[test]
fn a_program_without_options_is_named() {
    let why = Repository::new("Usage: crm_demo\n").lay_out().unwrap_err();
    assert!(why.0.ends_with("`crm_demo --help`: the help lists no options"), "{why}");
}

#[test]
fn metadata_becomes_parameters_actions_and_an_example() {
    let described = json!({
        "shortdesc": "Web server",
        "longdesc": "Runs a web server.",
        "parameters": [
            { "name": "root", "type": "string", "required": true, "shortdesc": "Document root" },
            { "name": "mode", "type": "select", "default": "a", "options": ["a", "b"],
              "shortdesc": "Mode", "longdesc": "How to serve." },
        ],
        "actions": [{ "name": "monitor", "timeout": "20s", "interval": "10s" }],
    });
    let page = metadata::agent_page("Web", &described);
    for expected in [
        "ocf_pacemaker_Web \\- Web server\n",
        "root\\fR (string, required)\nDocument root.\n",
        "mode\\fR (select, default: a)\nHow to serve. Allowed values: a, b.\n",
        "monitor\\fR (timeout: 20s, interval: 10s)\n",
        "pcs resource create my\\-web ocf:pacemaker:Web \\e\n    root=VALUE\n",
    ] {
        assert!(page.contains(expected), "{expected:?} is not in {page}");
    }
    assert!(!page.contains('@'), "{page}");
    let list = metadata::daemon_parameters(&described);
    assert!(list.contains("\nDocument root.\n") && list.contains("\nMode. How to"), "{list}");
}

#[test]
fn completion_offers_options_files_and_formats() {
    let repository = Repository::new(HELP);
    let script = within(&repository.lay_out().unwrap(), COMPLETION);
    // Without a reply or a compopt call, bash completes file names.
    for (line, expected) in [
        ("crm_demo --r", "compopt +o default\n--resource\n--rsc\n"),
        ("crm_demo a", ""),
        ("crm_demo -f a", ""),
        ("crm_demo --file = a", ""),
        ("crm_demo --show a", ""),
        ("crm_demo --show =", "compopt +o default\n"),
        ("crm_demo -r a", "compopt +o default\n"),
        ("crm_demo -d a", "compopt -o dirnames\ncompopt +o default\n"),
        ("crm_demo --output-as =", "compopt +o default\ntext\nxml\n"),
        ("crm_demo --output-as = x", "compopt +o default\nxml\n"),
    ] {
        let words: Vec<&str> = line.split(' ').collect();
        assert_eq!(verify::complete(&script, &words).unwrap(), expected, "{line}");
    }
}

#[test]
fn a_generated_manual_has_no_problems() {
    let repository = Repository::new(HELP);
    assert_eq!(verify::problems(TABLE, &repository.lay_out().unwrap()).unwrap(), [""; 0]);
}

#[test]
fn each_fault_in_a_page_or_completion_is_reported() {
    let repository = Repository::new(HELP);
    for (file, old, new, expected) in [
        (PAGE, r"\-\-rsc", r"\-\-rs", "--rsc is missing from crm_demo.8"),
        (COMPLETION, " --rsc", "", "--rsc is missing from its completion"),
        (COMPLETION, "complete -o", "false -o", "its completion is missing or fails"),
        (PAGE, ".SH EXAMPLES", ".SH EXAMPLE", "the section EXAMPLES is missing"),
        (PAGE, "Text.", ".UNDEFINED", "man warns"),
        (PAGE, "pcs (8)", "crm_gone (8)", "SEE ALSO names crm_gone(8)"),
        (PAGE, "crm_demo (8)", "crm_demo (7)", "SEE ALSO names crm_demo(7)"),
    ] {
        let tree = repository.lay_out().unwrap();
        let file = within(&tree, file);
        fs::write(&file, fs::read_to_string(&file).unwrap().replace(old, new)).unwrap();
        let found = verify::problems(TABLE, &tree).unwrap();
        assert!(found.iter().any(|line| line.contains(expected)), "{expected}: {found:?}");
    }
}

#[test]
fn an_executable_without_a_page_is_reported() {
    let repository = Repository::new(HELP);
    let tree = repository.lay_out().unwrap();
    let agents = within(&tree, "/usr/lib/ocf/resource.d/pacemaker");
    fs::create_dir_all(&agents).unwrap();
    fs::copy(within(&tree, PROGRAM), agents.join("Web")).unwrap();
    fs::copy(within(&tree, PROGRAM), within(&tree, "/usr/sbin/crm_new")).unwrap();
    assert_eq!(
        verify::problems(TABLE, &tree).unwrap(),
        [
            "/usr/lib/ocf/resource.d/pacemaker/Web: the man page ocf_pacemaker_Web.7 is missing",
            "/usr/sbin/crm_new: the man page crm_new.8 is missing",
        ]
    );
}
