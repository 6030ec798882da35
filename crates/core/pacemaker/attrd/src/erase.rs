//! Erases the transient attributes of nodes that have left [ATTR-20].
//!
//! A DC of Pacemaker 3.0.2 leaves this to the writer. A node whose attribute manager merely
//! restarts keeps its attributes, so the CIB must also show that the node has left.

use std::collections::BTreeSet;
use std::fmt::Write;

use cib::{CallOptions, Operation};
use ha_xml::NodeRef;
use pcmk_proto::cib::session::Call;
use sansio::Now;

use crate::Attrs;

/// Matches the `node_state` of a cluster node without a controller, or of a lost remote node.
const HAS_LEFT: &str = "(@crmd='0' or @crmd='offline' or \
    (@remote_node='true' and (@in_ccm='0' or @in_ccm='false')))";

impl Attrs {
    /// Erases the attributes of a node for which a peer has requested it.
    pub(crate) fn erase_removed(&mut self, now: Now, host: &str) {
        self.erase_as_writer(now, &format!("@uname={}", quoted(host)));
    }

    /// Erases the attributes of a node whose values were forgotten, if the CIB shows it as gone.
    pub(crate) fn erase_if_left(&mut self, now: Now, host: &str) {
        if !self.hosts().any(|known| known.eq_ignore_ascii_case(host)) {
            self.erase_as_writer(now, &format!("@uname={} and {HAS_LEFT}", quoted(host)));
        }
    }

    /// Catches up with the nodes that a patchset marks as gone. The DC's update can arrive later
    /// than the membership change.
    pub(crate) fn erase_after_patch(&mut self, now: Now, patch: NodeRef<'_>) {
        let results = patch.elements().filter_map(|change| change.child("change-result"));
        for state in results.filter_map(|result| result.child("node_state")) {
            let is_gone = matches!(state.attr("crmd"), Some("0" | "offline"));
            if let Some(host) = state.attr("uname").filter(|_| is_gone) {
                self.erase_if_left(now, host);
            }
        }
    }

    /// Catches up with all nodes that left while another node was the writer, or none was.
    pub(crate) fn erase_all_that_left(&mut self, now: Now) {
        let mut test = HAS_LEFT.to_owned();
        for host in self.hosts().collect::<BTreeSet<_>>() {
            let _ = write!(test, " and @uname!={}", quoted(host));
        }
        self.erase_as_writer(now, &test);
    }

    /// The nodes that have values, with repetitions.
    fn hosts(&self) -> impl Iterator<Item = &str> {
        let values = self.table.attributes.values().flat_map(|attribute| attribute.values.values());
        values.map(|value| value.host.as_str())
    }

    fn erase_as_writer(&mut self, now: Now, test: &str) {
        if self.level.has_erasing_writer() && self.writer.is_us() {
            self.erase(now, test, CallOptions::XPATH.with(CallOptions::MULTIPLE));
        }
    }

    /// Deletes the attributes of the nodes whose `node_state` passes an XPath test.
    pub(crate) fn erase(&mut self, now: Now, test: &str, options: CallOptions) {
        let path = format!("//node_state[{test}]/transient_attributes");
        let call = Call { section: Some(&path), options, ..Call::new(Operation::Delete) };
        // The result is not needed: a node that returns erases its old attributes itself.
        let _ = self.cib.call(now, call);
    }
}

/// A node name as an XPath literal.
pub(crate) fn quoted(name: &str) -> String {
    let quote = if name.contains('\'') { '"' } else { '\'' };
    format!("{quote}{name}{quote}")
}
