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
        "The agent's parameter that gets the target's name",
        "Agents learn which machine is meant by 'port' or 'plug'. An agent that calls it otherwise needs its own word here; 'none' passes nothing.",
    ),
    (
        "pcmk_host_map",
        "string",
        "",
        false,
        "What the device calls the nodes",
        "Pairs of a node's name and the device's for it, such as node1:1;node2:2,3 for ports 1, and 2 and 3.",
    ),
    (
        "pcmk_host_list",
        "string",
        "",
        false,
        "The nodes that the device can fence",
        "Names with blanks or commas between them; needed where pcmk_host_check is static-list.",
    ),
    (
        "pcmk_host_check",
        "select",
        "",
        false,
        "How it is found out which nodes the device can fence",
        "static-list: those of pcmk_host_list and pcmk_host_map; dynamic-list: the agent lists them; status: the agent is asked about one; none: it can fence all.",
    ),
    (
        "pcmk_delay_max",
        "time",
        "0s",
        false,
        "The longest random delay before the device acts",
        "Nodes that fence each other at the same moment both lose; a random delay lets one be first. The delay is between pcmk_delay_base and this.",
    ),
    (
        "pcmk_delay_base",
        "string",
        "0s",
        false,
        "The least delay before the device acts",
        "A delay for all targets, or for some, such as node1:0s;node2:10s: the node that should live is fenced later.",
    ),
    (
        "pcmk_action_limit",
        "integer",
        "1",
        false,
        "How many actions the device can carry out at once",
        "-1 is any number. The cluster option concurrent-fencing must be on for more than one to be of use.",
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
  <longdesc lang="en">Parameters that all fence devices have and the fencer itself uses</longdesc>
  <shortdesc lang="en">Parameters of all fence devices</shortdesc>
  <parameters>
"#,
    );
    for (name, kind, default, advanced, short, long) in ROWS {
        let prefix = if advanced { ADVANCED } else { "" };
        parameter(&mut text, name, (kind, default), &format!("{prefix}{short}"), long);
    }
    for action in ACTIONS {
        let instead = format!("{ADVANCED}The agent's word for '{action}'");
        let long = format!(
            "Some devices know '{action}' by another name, or are to do something else for it."
        );
        parameter(&mut text, &format!("pcmk_{action}_action"), ("string", action), &instead, &long);
        let timeout = format!("{ADVANCED}The timeout of '{action}' in place of stonith-timeout");
        let long = format!("Some devices need much more or less time than others for '{action}'.");
        parameter(&mut text, &format!("pcmk_{action}_timeout"), ("time", "60s"), &timeout, &long);
        let retries = format!("{ADVANCED}How often '{action}' is tried within its timeout");
        let long = "A device that is busy with something else may fail at first: it is tried again while there is time.";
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
