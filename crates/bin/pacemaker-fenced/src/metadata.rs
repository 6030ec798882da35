//! The parameters that every fence device has, in the form of agents' metadata.
//!
//! Tools compare names, types and defaults, and take those for advanced whose short
//! description begins with `Advanced use only:`; the other words are our own.

use std::fmt::Write;

const ADVANCED: &str = "Advanced use only: ";

/// Name, type, default, whether it is advanced, in short, in full.
type Row = (&'static str, &'static str, &'static str, bool, &'static str, &'static str);

const ROWS: [Row; 7] = [
    (
        "pcmk_host_argument",
        "string",
        "port",
        true,
        "Agent parameter that receives the target",
        "By default the fencer passes the target as port, or as plug if the agent declares only \
         that parameter. Set another name if the agent needs one, or none to pass the target \
         only as nodename.",
    ),
    (
        "pcmk_host_map",
        "string",
        "",
        false,
        "Ports or names by which the device knows the nodes",
        "Write NODE:PORT entries, separated by semicolons. For example, node1:1;node2:2,3 fences \
         node1 through port 1, and node2 through ports 2 and 3.",
    ),
    (
        "pcmk_host_list",
        "string",
        "",
        false,
        "Nodes that the device can fence",
        "Separate the names with spaces, commas or semicolons. The list applies when \
         pcmk_host_check is static-list, together with the nodes in pcmk_host_map.",
    ),
    (
        "pcmk_host_check",
        "select",
        "",
        false,
        "How to determine which nodes the device can fence",
        "static-list uses pcmk_host_list and pcmk_host_map. dynamic-list runs the agent's list \
         action, and status runs its status action for the target. none assumes that the device \
         can fence every node. The default is static-list if a list or map is set, and otherwise \
         the first of dynamic-list, status and none that the agent supports.",
    ),
    (
        "pcmk_delay_max",
        "time",
        "0s",
        false,
        "Maximum random delay before off and reboot actions",
        "The fencer waits for a random time between pcmk_delay_base and this value, so that two \
         nodes are unlikely to fence each other at the same moment. 0 adds no random delay.",
    ),
    (
        "pcmk_delay_base",
        "string",
        "0s",
        false,
        "Fixed delay before off and reboot actions",
        "Give one duration for all targets, or one for each target, as in node1:0s;node2:10s. \
         The node with the longer delay survives a fencing race. If pcmk_delay_max is set, it \
         limits this value.",
    ),
    (
        "pcmk_action_limit",
        "integer",
        "1",
        false,
        "Maximum number of concurrent actions on the device",
        "The limit applies to each node that uses the device. -1 means no limit. The cluster \
         fences several nodes at once only if concurrent-fencing is true.",
    ),
];

/// The values of `pcmk_host_check`, the only parameter of type `select`.
const HOST_CHECKS: [&str; 4] = ["dynamic-list", "static-list", "status", "none"];

const ACTIONS: [&str; 6] = ["reboot", "off", "on", "list", "monitor", "status"];

/// What `metadata` prints.
pub(crate) fn metadata() -> String {
    let mut text = String::from(
        r#"<?xml version="1.0"?>
<resource-agent name="pacemaker-fenced" version="2.1.9">
  <version>1.1</version>
  <longdesc lang="en">The fencer interprets these parameters itself, so they work with every fence agent.</longdesc>
  <shortdesc lang="en">Parameters common to all fence devices</shortdesc>
  <parameters>
"#,
    );
    for (name, kind, default, advanced, short, long) in ROWS {
        let prefix = if advanced { ADVANCED } else { "" };
        parameter(&mut text, name, (kind, default), &format!("{prefix}{short}"), long);
    }
    for action in ACTIONS {
        let instead = format!("{ADVANCED}Agent action that implements '{action}'");
        let long = format!(
            "Set this if the agent has another name for '{action}', or should do something else \
             in its place."
        );
        parameter(&mut text, &format!("pcmk_{action}_action"), ("string", action), &instead, &long);
        let timeout = format!("{ADVANCED}Timeout of the '{action}' action on this device");
        let long = "If this is not set, or is less than 1s, the timeout of the request applies. \
                    For fencing by the cluster, that is stonith-timeout.";
        parameter(&mut text, &format!("pcmk_{action}_timeout"), ("time", "60s"), &timeout, long);
        let retries = format!("{ADVANCED}Maximum number of attempts at the '{action}' action");
        let long = "The number includes the first attempt. A failed action is retried after 1s, \
                    unless it has used 70% or more of its timeout.";
        parameter(&mut text, &format!("pcmk_{action}_retries"), ("integer", "2"), &retries, long);
    }
    text.push_str("  </parameters>\n</resource-agent>\n");
    text
}

fn parameter(
    text: &mut String,
    name: &str,
    (kind, default): (&str, &str),
    short: &str,
    long: &str,
) {
    let escaped = |text: &str| text.replace('\'', "&apos;");
    let (short, long) = (escaped(short), escaped(long));
    let default =
        if default.is_empty() { String::new() } else { format!(" default=\"{default}\"") };
    // Writing to a string does not fail.
    let _ = write!(
        text,
        "    <parameter name=\"{name}\">\n      <longdesc lang=\"en\">{long}</longdesc>\n      \
         <shortdesc lang=\"en\">{short}</shortdesc>\n      <content type=\"{kind}\"{default}"
    );
    if kind == "select" {
        text.push_str(">\n");
        for value in HOST_CHECKS {
            let _ = writeln!(text, "        <option value=\"{value}\"/>");
        }
        text.push_str("      </content>\n");
    } else {
        text.push_str("/>\n");
    }
    text.push_str("    </parameter>\n");
}

#[cfg(test)]
mod tests {
    use super::metadata;

    #[test]
    fn the_host_check_is_a_choice_and_no_default_is_empty() {
        let text = metadata();
        let choice = "<content type=\"select\">\n        <option value=\"dynamic-list\"/>\n";
        assert!(text.contains(choice) && text.contains("<option value=\"none\"/>"), "{text}");
        assert!(text.contains("<content type=\"time\" default=\"60s\"/>"), "{text}");
        assert!(!text.contains("default=\"\""), "{text}");
    }
}
