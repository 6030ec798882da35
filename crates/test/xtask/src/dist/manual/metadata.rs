//! Writes OCF metadata, as `metadata-json` prints it, as roff.

use serde_json::Value;

use super::roff::{bold, escape, item, paragraphs};

const AGENT_TEMPLATE: &str = include_str!("agent.7.in");

/// The end of an agent's example command, with what its metadata does not give: realistic parameter
/// values, and whether the resource is normally cloned.
const EXAMPLES: &[(&str, &str)] = &[
    ("ClusterMon", "htmlfile=/var/www/html/cluster.html"),
    ("HealthCPU", "clone"),
    ("HealthIOWait", "clone"),
    ("HealthSMART", "drives=/dev/sda clone"),
    ("Stateful", "promotable"),
    ("SysInfo", "clone"),
    ("controld", "clone interleave=true"),
    ("ifspeed", "iface=eth0 clone"),
    ("ping", "host_list=192.0.2.1 clone"),
    // pcs prefers its own command for remote nodes, and creates this resource only if forced.
    ("remote", "server=192.0.2.10 --force"),
];

/// The purpose of each action in the OCF resource agent API.
const ACTIONS: &[(&str, &str)] = &[
    ("demote", "Change the resource to the unpromoted role."),
    ("meta-data", "Print the agent's metadata as XML."),
    ("migrate_from", "Complete a live migration on the target node."),
    ("migrate_to", "Begin a live migration on the source node."),
    ("monitor", "Check the state of the resource."),
    ("notify", "Receive a notification about an action on an instance of the clone."),
    ("promote", "Change the resource to the promoted role."),
    ("reload", "Reload the configuration of the service."),
    ("reload-agent", "Apply changes to reloadable parameters without a restart."),
    ("start", "Start the resource."),
    ("stop", "Stop the resource."),
    ("validate-all", "Validate the parameters."),
];

/// The whole page of the agent `name`.
pub(super) fn agent_page(name: &str, metadata: &Value) -> String {
    let parameters = list(metadata, "parameters");
    let described: String = parameters.iter().map(|each| parameter(each, &details(each))).collect();
    let actions: String = list(metadata, "actions").iter().map(action).collect();
    AGENT_TEMPLATE
        .replace("@NAME@", &escape(name))
        .replace("@SUMMARY@", &escape(text(metadata, "shortdesc")))
        .replace("@DESCRIPTION@\n", &paragraphs(text(metadata, "longdesc"), ".PP"))
        .replace("@PARAMETERS@\n", &described)
        .replace("@ACTIONS@\n", &actions)
        .replace("@EXAMPLE@", &escape(&example(name, parameters)))
}

/// The list of a daemon's options. Unlike an agent's, their long descriptions may only add to the
/// short ones, so both are shown unless one repeats the other.
pub(super) fn daemon_parameters(metadata: &Value) -> String {
    let entry = |option: &Value| {
        let (summary, details) = (sentence(text(option, "shortdesc")), details(option));
        if details.starts_with(summary.trim_end_matches('.')) {
            parameter(option, &details)
        } else {
            parameter(option, &format!("{summary} {details}"))
        }
    };
    list(metadata, "parameters").iter().map(entry).collect()
}

fn parameter(parameter: &Value, description: &str) -> String {
    let mut facts = vec![text(parameter, "type").to_owned()];
    for flag in ["required", "reloadable", "deprecated"] {
        if is_set(parameter, flag) {
            facts.push(flag.to_owned());
        }
    }
    let default = text(parameter, "default");
    if !default.is_empty() {
        facts.push(format!("default: {default}"));
    }
    let facts = escape(&facts.join(", "));
    item(&format!("{} ({facts})", bold(text(parameter, "name"))), description)
}

/// The long description of a parameter, or else the short one, followed by its allowed values.
fn details(parameter: &Value) -> String {
    let key = if text(parameter, "longdesc").is_empty() { "shortdesc" } else { "longdesc" };
    let description = sentence(text(parameter, key));
    let values: Vec<&str> = list(parameter, "options").iter().filter_map(Value::as_str).collect();
    if values.is_empty() || description.contains("Allowed values") {
        return description;
    }
    format!("{description} Allowed values: {}.", values.join(", "))
}

fn action(action: &Value) -> String {
    let name = text(action, "name");
    let keys = ["role", "timeout", "interval"].into_iter();
    let set = keys.filter(|key| !text(action, key).is_empty());
    let facts: Vec<String> = set.map(|key| format!("{key}: {}", text(action, key))).collect();
    let purpose = ACTIONS.iter().find(|(known, _)| *known == name).map_or("", |(_, why)| *why);
    item(&format!("{} ({})", bold(name), escape(&facts.join(", "))), purpose)
}

/// A pcs command that sets every required parameter.
fn example(name: &str, parameters: &[Value]) -> String {
    let end = EXAMPLES.iter().find(|(agent, _)| *agent == name).map_or("", |(_, end)| *end);
    let mut arguments = String::new();
    for parameter in parameters.iter().filter(|parameter| is_set(parameter, "required")) {
        let assignment = format!("{}=", text(parameter, "name"));
        if !end.split(' ').any(|word| word.starts_with(&assignment)) {
            arguments.push_str(&format!("{assignment}VALUE "));
        }
    }
    arguments.push_str(end);
    let command = format!("pcs resource create my-{} ocf:pacemaker:{name}", name.to_lowercase());
    match arguments.trim_end() {
        "" => command,
        arguments => format!("{command} \\\n    {arguments}"),
    }
}

fn sentence(text: &str) -> String {
    if text.is_empty() || text.ends_with('.') { text.to_owned() } else { format!("{text}.") }
}

fn text<'a>(value: &'a Value, key: &str) -> &'a str {
    value[key].as_str().unwrap_or_default()
}

fn list<'a>(value: &'a Value, key: &str) -> &'a [Value] {
    value[key].as_array().map(Vec::as_slice).unwrap_or_default()
}

fn is_set(value: &Value, key: &str) -> bool {
    value[key].as_bool().unwrap_or(false)
}
