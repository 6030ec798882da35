//! The agents' metadata has the same parameters and actions as Debian's, except for [`DIFFERENT`].

use std::process::Command;

use compare::agents::Side;
use ha_xml::{Document, NodeRef, ParseOptions};

const AGENTS: [&str; 12] = [
    "ClusterMon",
    "Dummy",
    "HealthCPU",
    "HealthIOWait",
    "HealthSMART",
    "Stateful",
    "SysInfo",
    "attribute",
    "controld",
    "ifspeed",
    "ping",
    "remote",
];

/// Lines that only Systole's metadata has: additions of 2.1.9, and corrected defaults. Debian's
/// HealthCPU and HealthIOWait advertise other state file names than they create.
const DIFFERENT: &[&str] = &[
    "HealthCPU: parameter dampening reloadable=1 / content default=30s type=string",
    "HealthCPU: parameter state unique-group=state / content \
     default=/var/run/HealthCPU-RESOURCE_ID.state type=string",
    "HealthIOWait: action reload-agent timeout=20s",
    "HealthIOWait: parameter dampening reloadable=1 / content default=5s type=string",
    "HealthIOWait: parameter state unique-group=state / content \
     default=/var/run/HealthIoWait-RESOURCE_ID.state type=string",
    "HealthSMART: parameter dampen reloadable=1 / content default=5s type=string",
    "ifspeed: action reload-agent timeout=20s",
    "ifspeed: parameter dampen reloadable=1 / content default=5 type=integer",
];

fn metadata(side: Side, agent: &str) -> String {
    let mut command = Command::new(side.agents().join(agent));
    let output = command.arg("meta-data").env("OCF_ROOT", "/usr/lib/ocf").output();
    let output = output.expect("the agent can be run");
    assert!(output.status.success(), "{agent}");
    String::from_utf8(output.stdout).expect("UTF-8")
}

fn document(text: &str) -> Document {
    Document::parse_with(text.as_bytes(), ParseOptions::keeping_text()).expect("XML")
}

/// An element's tag and `name`, followed by its other attributes in sorted order.
fn describe(node: NodeRef<'_>) -> String {
    let value = |name: &str| node.attrs().find(|a| a.name == name).map(|a| a.value.to_owned());
    let mut attrs: Vec<String> = node
        .attrs()
        .filter(|attr| attr.name != "name")
        .map(|attr| format!(" {}={}", attr.name, attr.value))
        .collect();
    attrs.sort();
    let name = value("name").map(|name| format!(" {name}")).unwrap_or_default();
    format!("{}{name}{}", node.name(), attrs.concat())
}

/// A line for each parameter and action, sorted.
fn summary_lines(agent: &str, text: &str) -> Vec<String> {
    let doc = document(text);
    let mut lines = Vec::new();
    for list in doc.root().elements() {
        if list.name() == "version" {
            lines.push(format!("{agent}: version {}", list.text()));
        }
        for item in list.elements() {
            let content = item.elements().filter(|child| child.name() == "content");
            let content: String = content.map(|child| format!(" / {}", describe(child))).collect();
            lines.push(format!("{agent}: {}{content}", describe(item)));
        }
    }
    lines.sort();
    lines
}

#[test]
fn parameters_and_actions_are_the_same() {
    let mut ours_only = Vec::new();
    let mut theirs_only = Vec::new();
    for agent in AGENTS {
        let ours = summary_lines(agent, &metadata(Side::Ours, agent));
        let theirs = summary_lines(agent, &metadata(Side::Theirs, agent));
        assert!(ours.len() > 5, "{agent}");
        ours_only.extend(ours.iter().filter(|line| !theirs.contains(line)).cloned());
        theirs_only.extend(theirs.iter().filter(|line| !ours.contains(line)).cloned());
    }
    assert_eq!(ours_only, DIFFERENT);
    // Each line that only Debian has must have a changed counterpart in Systole's metadata.
    for line in theirs_only {
        let subject: Vec<&str> = line.split(' ').take(3).collect();
        let subject = subject.join(" ");
        assert!(ours_only.iter().any(|ours| ours.starts_with(&subject)), "{line}");
    }
}

#[test]
fn every_agent_has_descriptions() {
    for agent in AGENTS {
        let text = metadata(Side::Ours, agent);
        let doc = document(&text);
        let root = doc.root();
        let lists = root.elements().flat_map(|list| list.elements().collect::<Vec<_>>());
        let parameters: Vec<_> = lists.filter(|item| item.name() == "parameter").collect();
        assert!(!parameters.is_empty(), "{agent}");
        for item in parameters.into_iter().chain([root]) {
            for wanted in ["longdesc", "shortdesc"] {
                let text = item.elements().find(|child| child.name() == wanted);
                let text = text.map(|child| child.text().trim().to_owned()).unwrap_or_default();
                assert!(text.len() > 2, "{agent}: {} lacks {wanted}", describe(item));
            }
        }
    }
}
