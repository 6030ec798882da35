//! The options that the tools with GLib's command line syntax share.

use crate::{OURS, run};

const TOOLS: [&str; 14] = [
    "attrd_updater",
    "crm_attribute",
    "crm_diff",
    "crm_error",
    "crm_mon",
    "crm_node",
    "crm_resource",
    "crm_rule",
    "crm_simulate",
    "crm_ticket",
    "crm_verify",
    "crmadmin",
    "iso8601",
    "stonith_admin",
];

#[test]
fn a_question_mark_prints_the_help() {
    for tool in TOOLS {
        let (short, long) = (run(OURS, tool, &["-?"]), run(OURS, tool, &["--help"]));
        assert!(short.status.success(), "{tool}: {short:?}");
        assert_eq!(short.stdout, long.stdout, "{tool}");
    }
}

#[test]
fn the_help_states_when_verbose_has_no_effect() {
    let ignoring =
        ["attrd_updater", "crm_attribute", "crm_diff", "crm_node", "crm_ticket", "crmadmin"];
    for tool in TOOLS {
        let help = String::from_utf8(run(OURS, tool, &["--help"]).stdout).expect("UTF-8");
        let line = help.lines().find(|line| line.starts_with("  -V, --verbose  "));
        let line = line.unwrap_or_else(|| panic!("{help}"));
        assert_eq!(line.contains("has no effect"), ignoring.contains(&tool), "{tool}: {line}");
    }
}

#[test]
fn html_is_a_format_only_where_the_tool_renders_it() {
    let version = |formats: &[&str]| {
        let mut args = vec!["--version"];
        args.extend_from_slice(formats);
        String::from_utf8(run(OURS, "stonith_admin", &args).stdout).expect("UTF-8")
    };
    let page = version(&["--output-as", "HTML"]);
    assert!(page.starts_with("<!DOCTYPE html>") && page.contains("<div>Pacemaker "), "{page}");
    let text = version(&["--output-as=html", "--output-as=text"]);
    assert!(text.starts_with("Pacemaker "), "{text}");
    assert_eq!(run(OURS, "crm_error", &["--output-as=html"]).status.code(), Some(1));
}

#[test]
fn a_hint_follows_an_error_only_on_a_terminal() {
    const HINT: &str = "--update requires --name";
    let folder = crate::beside::Sandbox::new(crate::beside::Side::Ours);
    let empty = String::from_utf8(run(OURS, "cibadmin", &["--empty"]).stdout).expect("UTF-8");
    folder.put("in.xml", &empty);
    let on_terminal = |line: &str| {
        let mut script = std::process::Command::new("script");
        script.args(["-qec", &format!("\"$TOOLS\" crm_attribute {line}"), "/dev/null"]);
        script.env("SHELL", "/bin/sh").env("TOOLS", OURS);
        script.env("CIB_file", folder.path().join("in.xml"));
        String::from_utf8_lossy(&script.output().expect("script(1) runs").stdout).into_owned()
    };
    assert!(on_terminal("-v 1").trim_end().ends_with(HINT));
    let piped = on_terminal("-v 1 2>&1 | cat");
    assert!(piped.contains("crm_attribute: ") && !piped.contains(HINT), "{piped}");
}
