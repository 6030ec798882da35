//! Generates agent metadata for a systemd unit. Units have no parameters, and all have the same
//! actions.
//!
//! Source: the output of `crm_resource --show-metadata systemd:NAME` in Debian's Pacemaker 2.1.5.

use std::fmt::Write as _;

/// The name, timeout and interval of each action, in seconds.
const ACTIONS: [(&str, u32, Option<u32>); 5] = [
    ("start", 100, None),
    ("stop", 100, None),
    ("status", 100, None),
    ("monitor", 100, Some(60)),
    ("meta-data", 5, None),
];

/// The metadata XML of the unit `name`, whose `Description` property is `description`.
pub fn metadata(name: &str, description: &str) -> String {
    let mut text = format!(
        "<?xml version=\"1.0\"?>\n<!DOCTYPE resource-agent SYSTEM \"ra-api-1.dtd\">\n\
         <resource-agent name=\"{name}\" version=\"0.1\">\n  <version>1.1</version>\n  \
         <longdesc lang=\"en\">\n    {}\n  </longdesc>\n  \
         <shortdesc lang=\"en\">systemd unit file for {name}</shortdesc>\n  \
         <parameters/>\n  <actions>\n",
        ha_xml::Escape::AnyQuoted.apply(description)
    );
    for (action, timeout_s, interval_s) in ACTIONS {
        let (action, timeout) = (format!("\"{action}\""), format!("\"{timeout_s}\""));
        let _ = match interval_s {
            Some(interval_s) => {
                writeln!(
                    text,
                    "    <action name={action:<11} timeout={timeout} interval=\"{interval_s}\"/>"
                )
            }
            None => writeln!(text, "    <action name={action:<11} timeout={timeout:<5} />"),
        };
    }
    text.push_str("  </actions>\n  <special tag=\"systemd\"/>\n</resource-agent>\n");
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metadata::{Metadata, Standard};

    #[test]
    fn a_units_line_is_its_description() {
        let text = metadata("web", "Serves \"pages\" & more");
        assert!(text.contains("    Serves &quot;pages&quot; &amp; more\n"), "{text}");
        assert!(text.contains("<action name=\"start\"     timeout=\"100\" />"), "{text}");
        assert!(text.contains("<action name=\"meta-data\" timeout=\"5\"   />"), "{text}");
        let read = Metadata::parse(Standard::Other, &text).expect("good").metadata;
        assert_eq!((&*read.name, read.actions.len()), ("web", 5));
        assert_eq!(read.shortdesc, "systemd unit file for web");
    }
}
