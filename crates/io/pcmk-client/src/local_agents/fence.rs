//! Fence agents: programs `fence_*`, and plugins of the Linux-HA kind where their
//! tool is installed.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use agents::{linux_ha, recover};
use ha_xml::NodeRef;
use sansio::edge::ChildEvent;

use crate::local_agents::run::{Run, run};

const FOLDER: &str = "/usr/sbin";
/// The tool of cluster-glue that knows its plugins.
const PLUGINS: &str = "/usr/sbin/stonith";
/// How long either may take to say what there is.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Names of all fence agents: plugins first, as the reference has it.
pub fn agents() -> Vec<String> {
    let mut all = plugins();
    let entries = fs::read_dir(FOLDER).into_iter().flatten().flatten();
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
    let list = said(PLUGINS, &["-L"], "", &[]);
    String::from_utf8_lossy(&list).lines().map(|line| line.trim().to_owned()).collect()
}

/// What a program says on standard output; nothing where it fails.
fn said(program: &str, args: &[&str], input: &str, environment: &[(String, String)]) -> Vec<u8> {
    let mut env = environment.to_vec();
    if env.is_empty() {
        env.push(("PATH".to_owned(), "/usr/sbin:/usr/bin:/sbin:/bin".to_owned()));
    }
    let args = args.iter().map(|arg| (*arg).to_owned()).collect();
    let (program, input) = (program.to_owned(), input.to_owned());
    match run(&Run { program, args, env, input, timeout: TIMEOUT }) {
        ChildEvent::Exited { code: 0, said } => said.stdout,
        _ => Vec::new(),
    }
}

/// What a fence agent says of itself, with what the cluster adds: start and stop,
/// which are the fencer's, and no port or plug that must be given, as the cluster
/// fills it in.
pub(crate) fn metadata(agent: &str, environment: &[(String, String)]) -> Option<String> {
    if linux_ha::is_plugin(agent) {
        return plugin_metadata(agent, environment);
    }
    if !is_program(&Path::new(FOLDER).join(agent)) {
        return None;
    }
    let text = said(&format!("{FOLDER}/{agent}"), &[], "action=metadata\n", environment);
    let document = recover(&text).ok()?.document;
    let root = document.root();
    (root.is("resource-agent") || root.child("actions").is_some()).then(|| adapted(root))
}

/// The metadata of an installed Linux-HA plugin.
fn plugin_metadata(plugin: &str, environment: &[(String, String)]) -> Option<String> {
    // `stonith` makes up metadata for any external name, and passes the name to a shell.
    if !plugins().iter().any(|installed| installed == plugin) {
        return None;
    }
    let text = said(PLUGINS, &["-t", plugin, "-m"], "", environment);
    let document = recover(&text).ok()?.document;
    let mut text = "<?xml version=\"1.0\"?>\n".to_owned();
    element(document.root(), false, &[], 0, &mut text);
    Some(text)
}

fn adapted(root: NodeRef<'_>) -> String {
    let has = |name: &str| {
        let lists = root.elements().filter(|list| list.is("actions"));
        let mut actions = lists.flat_map(|list| list.elements().collect::<Vec<_>>());
        actions.any(|action| action.attr("name") == Some(name))
    };
    let added: &[&str] = if has("stop") { &[] } else { &["stop", "start"] };
    let mut text = String::new();
    element(root, true, added, 0, &mut text);
    text
}

/// An element in the reference's layout: two blanks a level, but an element with
/// text in one line.
fn element(node: NodeRef<'_>, is_agent: bool, added: &[&str], depth: usize, text: &mut String) {
    let (indent, name) = ("  ".repeat(depth), node.name());
    let attributes = attributes(node, is_agent);
    let is_actions = name == "actions" && depth == 1;
    let children: Vec<NodeRef<'_>> = node.elements().collect();
    let inner = node.text();
    let gets_more = is_actions && !added.is_empty();
    if children.is_empty() && !gets_more {
        let end = if inner.trim().is_empty() {
            "/>".to_owned()
        } else {
            format!(">{}</{name}>", ha_xml::Escape::DoubleQuoted.apply(&inner))
        };
        text.push_str(&format!("{indent}<{name}{attributes}{end}\n"));
        return;
    }
    text.push_str(&format!("{indent}<{name}{attributes}>\n"));
    for child in children {
        element(child, is_agent, added, depth + 1, text);
    }
    if is_actions {
        for action in added {
            text.push_str(&format!("{indent}  <action name=\"{action}\" timeout=\"20s\"/>\n"));
        }
    }
    text.push_str(&format!("{indent}</{name}>\n"));
}

/// The attributes of an element. The fencer fills in the action and the target of a fence agent,
/// so those parameters are not required. A plugin's `port` is an ordinary parameter.
fn attributes(node: NodeRef<'_>, is_agent: bool) -> String {
    let is_filled_in = matches!(node.attr("name"), Some("action" | "plug" | "port"));
    let is_free = is_agent && node.is("parameter") && is_filled_in;
    let value = |name: &str, value: &str| {
        ha_xml::Escape::DoubleQuoted.apply(if is_free && name == "required" { "0" } else { value })
    };
    let given = node.attrs().map(|a| format!(" {}=\"{}\"", a.name, value(a.name, a.value)));
    let mut text: String = given.collect();
    if is_free && node.attr("required").is_none() {
        text.push_str(" required=\"0\"");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_the_cluster_adds() {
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
        assert_eq!(adapted(doc.root()), lines);
    }

    #[test]
    fn linux_ha_plugins_have_metadata() {
        for plugin in ["null", "ssh", "external/ssh"] {
            let text = metadata(plugin, &[]).expect("cluster-glue is installed");
            let read = agents::Metadata::read(agents::Standard::Other, &text);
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
