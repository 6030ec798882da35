//! Lists fence agents and gets their metadata. They are the programs `/usr/sbin/fence_*`, and the
//! Linux-HA plugins if cluster-glue's `stonith` is installed.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use agents::{linux_ha, recover};
use ha_xml::NodeRef;
use sansio::edge::ChildEvent;

use crate::local_agents::run::{ProgramInvocation, run};

const AGENT_DIR: &str = "/usr/sbin";
/// The tool of cluster-glue that lists and runs its plugins.
const STONITH_TOOL: &str = "/usr/sbin/stonith";
/// How long an agent or `stonith` may take to print metadata or the list of plugins.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The names of all fence agents. The plugins come first, as in upstream's list.
pub fn fence_agents() -> Vec<String> {
    let mut all = plugins();
    let entries = fs::read_dir(AGENT_DIR).into_iter().flatten().flatten();
    let mut programs: Vec<String> = entries
        .filter(|entry| is_program(&entry.path()))
        .filter_map(|entry| entry.file_name().into_string().ok())
        .filter(|name| name.starts_with("fence_"))
        .collect();
    programs.sort();
    all.extend(programs);
    all
}

fn is_program(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|meta| meta.is_file() && meta.permissions().mode() & 0o111 != 0)
}

fn plugins() -> Vec<String> {
    let output = stdout_of(STONITH_TOOL, &["-L"], "", &[]);
    String::from_utf8_lossy(&output).lines().map(|line| line.trim().to_owned()).collect()
}

/// Runs a program and returns its standard output, which is empty if the program fails.
fn stdout_of(
    program: &str,
    args: &[&str],
    input: &str,
    environment: &[(String, String)],
) -> Vec<u8> {
    let mut env = environment.to_vec();
    if env.is_empty() {
        env.push(("PATH".to_owned(), "/usr/sbin:/usr/bin:/sbin:/bin".to_owned()));
    }
    let args = args.iter().map(|arg| (*arg).to_owned()).collect();
    let (program, input) = (program.to_owned(), input.to_owned());
    match run(&ProgramInvocation { program, args, env, input, timeout: TIMEOUT }) {
        ChildEvent::Exited { code: 0, output } => output.stdout,
        _ => Vec::new(),
    }
}

/// The metadata of a fence agent, adapted as upstream does it: the actions `start` and `stop` are
/// added, which the fencer implements, and the parameters that the fencer fills in are not
/// required.
pub(crate) fn metadata(agent: &str, environment: &[(String, String)]) -> Option<String> {
    if linux_ha::is_plugin(agent) {
        return plugin_metadata(agent, environment);
    }
    if !is_program(&Path::new(AGENT_DIR).join(agent)) {
        return None;
    }
    let text = stdout_of(&format!("{AGENT_DIR}/{agent}"), &[], "action=metadata\n", environment);
    let document = recover(&text).ok()?.document;
    let root = document.root();
    (root.is("resource-agent") || root.child("actions").is_some()).then(|| adapt_metadata(root))
}

/// The metadata of an installed Linux-HA plugin.
fn plugin_metadata(plugin: &str, environment: &[(String, String)]) -> Option<String> {
    // `stonith` makes up metadata for any external name, and passes the name to a shell.
    if !plugins().iter().any(|installed| installed == plugin) {
        return None;
    }
    let text = stdout_of(STONITH_TOOL, &["-t", plugin, "-m"], "", environment);
    let document = recover(&text).ok()?.document;
    let mut text = "<?xml version=\"1.0\"?>\n".to_owned();
    write_element(document.root(), false, &[], 0, &mut text);
    Some(text)
}

/// The XML of a `fence_*` program's metadata, with the adaptations that [`metadata`] describes.
fn adapt_metadata(root: NodeRef<'_>) -> String {
    let has_action = |name: &str| {
        let lists = root.elements().filter(|list| list.is("actions"));
        let mut actions = lists.flat_map(|list| list.elements().collect::<Vec<_>>());
        actions.any(|action| action.attr("name") == Some(name))
    };
    let added_actions: &[&str] = if has_action("stop") { &[] } else { &["stop", "start"] };
    let mut text = String::new();
    write_element(root, true, added_actions, 0, &mut text);
    text
}

/// Appends an element in upstream's layout: two spaces of indentation per level, and an element
/// with text on one line.
///
/// `is_agent` is false for a Linux-HA plugin. `added_actions` are appended to `<actions>`.
fn write_element(
    node: NodeRef<'_>,
    is_agent: bool,
    added_actions: &[&str],
    depth: usize,
    text: &mut String,
) {
    let (indent, name) = ("  ".repeat(depth), node.name());
    let attributes = attributes(node, is_agent);
    let is_actions = name == "actions" && depth == 1;
    let children: Vec<NodeRef<'_>> = node.elements().collect();
    let content = node.text();
    let has_additions = is_actions && !added_actions.is_empty();
    if children.is_empty() && !has_additions {
        let end = if content.trim().is_empty() {
            "/>".to_owned()
        } else {
            format!(">{}</{name}>", ha_xml::Escape::DoubleQuoted.apply(&content))
        };
        text.push_str(&format!("{indent}<{name}{attributes}{end}\n"));
        return;
    }
    text.push_str(&format!("{indent}<{name}{attributes}>\n"));
    for child in children {
        write_element(child, is_agent, added_actions, depth + 1, text);
    }
    if is_actions {
        for action in added_actions {
            text.push_str(&format!("{indent}  <action name=\"{action}\" timeout=\"20s\"/>\n"));
        }
    }
    text.push_str(&format!("{indent}</{name}>\n"));
}

/// The attributes of an element. The fencer fills in the action and the target of a fence agent,
/// so those parameters are not required. A plugin's `port` is an ordinary parameter.
fn attributes(node: NodeRef<'_>, is_agent: bool) -> String {
    let is_filled_in = matches!(node.attr("name"), Some("action" | "plug" | "port"));
    let is_optional = is_agent && node.is("parameter") && is_filled_in;
    let value = |name: &str, value: &str| {
        ha_xml::Escape::DoubleQuoted.apply(if is_optional && name == "required" {
            "0"
        } else {
            value
        })
    };
    let formatted = node.attrs().map(|a| format!(" {}=\"{}\"", a.name, value(a.name, a.value)));
    let mut text: String = formatted.collect();
    if is_optional && node.attr("required").is_none() {
        text.push_str(" required=\"0\"");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metadata_gets_start_and_stop_and_optional_parameters() {
        let text = "<resource-agent name='fence_x' shortdesc='a &lt; b'>\n<longdesc>long\ntext</longdesc>
            <parameters>\n\t<parameter name='plug' required='1'><content type='string'  /></parameter>
            <parameter name='ip' required='1'/><parameter name='port'/></parameters>
            <actions><action name='on'/></actions></resource-agent>";
        let doc = recover(text.as_bytes()).expect("XML").document;
        let lines = "<resource-agent name=\"fence_x\" shortdesc=\"a &lt; b\">\n  <longdesc>long\ntext</longdesc>\n  \
            <parameters>\n    <parameter name=\"plug\" required=\"0\">\n      <content type=\"string\"/>\n    \
            </parameter>\n    <parameter name=\"ip\" required=\"1\"/>\n    <parameter name=\"port\" required=\"0\"/>\n  </parameters>\n  <actions>\n    \
            <action name=\"on\"/>\n    <action name=\"stop\" timeout=\"20s\"/>\n    \
            <action name=\"start\" timeout=\"20s\"/>\n  </actions>\n</resource-agent>\n";
        assert_eq!(adapt_metadata(doc.root()), lines);
    }

    #[test]
    fn linux_ha_plugins_have_metadata() {
        for plugin in ["null", "ssh", "external/ssh"] {
            let text = metadata(plugin, &[]).expect("cluster-glue is installed");
            let read = agents::Metadata::parse(agents::Standard::Other, &text);
            let read = read.expect("metadata").metadata;
            assert_eq!(read.name, plugin);
            assert!(read.parameter("hostlist").is_some_and(|parameter| parameter.required));
        }
        assert_eq!(metadata("external/no-such-plugin", &[]), None);
    }

    #[test]
    fn every_installed_plugin_is_recognized_by_its_name() {
        let plugins = plugins();
        assert!(plugins.len() > 10, "{plugins:?}");
        assert!(plugins.iter().all(|name| linux_ha::is_plugin(name)), "{plugins:?}");
    }

    #[test]
    fn a_path_is_no_agent() {
        assert_eq!(metadata("../bin/true", &[]), None);
        assert_eq!(metadata("fence_no-such-agent", &[]), None);
    }
}
