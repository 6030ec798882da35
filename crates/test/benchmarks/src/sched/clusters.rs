//! Generates the benchmark's CIBs, without resource history.
//!
//! The content depends only on the size. Every twentieth top-level resource is a clone, and every
//! hundredth is promotable. A quarter are groups of five. There are three constraints for
//! every eight top-level primitives and groups.

use std::fmt::Write;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Size {
    pub(super) nodes: usize,
    /// The number of primitives, including group members and guests. A clone counts once.
    pub(super) resources: usize,
    /// How many of the resources are guest nodes.
    pub(super) guests: usize,
}

const GROUP_SIZE: usize = 5;

/// A CIB of this size in which all nodes are online and no resource is started.
#[must_use]
pub(super) fn cold(size: Size) -> String {
    let mut text = String::from(
        "<cib crm_feature_set=\"3.16.1\" validate-with=\"pacemaker-3.9\" epoch=\"1\" num_updates=\"0\" \
         admin_epoch=\"0\" have-quorum=\"1\" dc-uuid=\"1\">\n<configuration>\n<crm_config>\
         <cluster_property_set id=\"cib-bootstrap-options\">\n",
    );
    for (name, value) in [("stonith-enabled", "true"), ("dc-version", "2.1.5-a3f44794f94")] {
        let _ = writeln!(
            text,
            "<nvpair id=\"cib-bootstrap-options-{name}\" name=\"{name}\" value=\"{value}\"/>"
        );
    }
    text += "</cluster_property_set></crm_config>\n<nodes>\n";
    for node in 1..=size.nodes {
        let _ = writeln!(text, "<node id=\"{node}\" uname=\"node{node}\"/>");
    }
    text += "</nodes>\n<resources>\n";
    let mut resources = Resources::default();
    resources.fencing();
    resources.fill(size);
    text += &resources.text;
    text += "</resources>\n<constraints>\n";
    text += &resources.constraints(size.nodes);
    text += "</constraints>\n</configuration>\n<status>\n";
    for node in 1..=size.nodes {
        let _ = writeln!(
            text,
            "<node_state id=\"{node}\" uname=\"node{node}\" in_ccm=\"true\" crmd=\"online\" \
             crm-debug-origin=\"do_update_resource\" join=\"member\" expected=\"member\"/>"
        );
    }
    text += "</status>\n</cib>\n";
    text
}

#[derive(Default)]
struct Resources {
    text: String,
    /// Resources that constraints may name.
    placed: Vec<String>,
}

impl Resources {
    fn fencing(&mut self) {
        self.text += "<primitive id=\"fencing\" class=\"stonith\" type=\"fence_xvm\">\
             <operations><op id=\"fencing-monitor\" name=\"monitor\" interval=\"60s\"/></operations>\
             </primitive>\n";
    }

    fn fill(&mut self, size: Size) {
        for guest in 0..size.guests {
            let remote = format!("guest{guest}");
            self.primitive(&format!("vm{guest}"), Some(&remote));
            self.placed.push(format!("vm{guest}"));
        }
        let mut left = size.resources.saturating_sub(size.guests);
        let mut number = 0;
        while left > 0 {
            number += 1;
            left -= match number % 20 {
                0 => self.clone_of(number, number % 100 == 0),
                n if n % 4 == 1 && left >= GROUP_SIZE => self.group(number),
                _ => {
                    let id = format!("rsc{number}");
                    self.primitive(&id, None);
                    self.placed.push(id);
                    1
                }
            };
        }
    }

    fn primitive(&mut self, id: &str, guest: Option<&str>) {
        let _ = write!(
            self.text,
            "<primitive id=\"{id}\" class=\"ocf\" provider=\"heartbeat\" type=\"Dummy\">\
             <instance_attributes id=\"{id}-params\"><nvpair id=\"{id}-params-state\" name=\"state\" \
             value=\"/run/{id}\"/></instance_attributes>"
        );
        if let Some(guest) = guest {
            let _ = write!(
                self.text,
                "<meta_attributes id=\"{id}-meta\"><nvpair id=\"{id}-meta-remote\" \
                 name=\"remote-node\" value=\"{guest}\"/></meta_attributes>"
            );
        }
        let _ = writeln!(
            self.text,
            "<operations><op id=\"{id}-monitor\" name=\"monitor\" interval=\"10s\" timeout=\"20s\"/>\
             <op id=\"{id}-start\" name=\"start\" interval=\"0\" timeout=\"20s\"/></operations></primitive>"
        );
    }

    fn group(&mut self, number: usize) -> usize {
        let _ = writeln!(self.text, "<group id=\"grp{number}\">");
        for member in 0..GROUP_SIZE {
            self.primitive(&format!("grp{number}-m{member}"), None);
        }
        self.text += "</group>\n";
        self.placed.push(format!("grp{number}"));
        GROUP_SIZE
    }

    fn clone_of(&mut self, number: usize, promotable: bool) -> usize {
        let id = format!("cln{number}");
        let _ = writeln!(
            self.text,
            "<clone id=\"{id}\"><meta_attributes id=\"{id}-meta\"><nvpair id=\"{id}-meta-promotable\" \
             name=\"promotable\" value=\"{promotable}\"/><nvpair id=\"{id}-meta-interleave\" \
             name=\"interleave\" value=\"true\"/></meta_attributes>"
        );
        self.primitive(&format!("{id}-inner"), None);
        self.text += "</clone>\n";
        1
    }

    /// Adds one location, one colocation and one ordering constraint for every eight resources.
    fn constraints(&self, nodes: usize) -> String {
        let mut text = String::new();
        for (at, pair) in self.placed.windows(2).enumerate() {
            let [first, then] = pair else { continue };
            let _ = match at % 8 {
                0 => writeln!(
                    text,
                    "<rsc_location id=\"loc{at}\" rsc=\"{first}\" node=\"node{}\" score=\"100\"/>",
                    at % nodes + 1
                ),
                3 => writeln!(
                    text,
                    "<rsc_colocation id=\"col{at}\" rsc=\"{then}\" with-rsc=\"{first}\" score=\"200\"/>"
                ),
                5 => writeln!(
                    text,
                    "<rsc_order id=\"ord{at}\" first=\"{first}\" then=\"{then}\" kind=\"Mandatory\"/>"
                ),
                _ => Ok(()),
            };
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resources_are_counted() {
        let text = cold(Size { nodes: 4, resources: 120, guests: 8 });
        assert_eq!(text.matches("<primitive ").count(), 121, "and the fence device");
        assert_eq!(text.matches("name=\"remote-node\"").count(), 8);
        assert!(
            text.contains("<clone ") && text.contains("value=\"true\"") && text.contains("<group ")
        );
    }
}
