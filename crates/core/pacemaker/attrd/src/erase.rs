//! Erases the transient attributes of whole nodes from the CIB [ATTR-11, ATTR-20].
//!
//! A DC of Pacemaker 3.0.2 leaves this to the writer. A node whose attribute manager merely
//! restarts keeps its attributes, so the CIB must also show that the node has left.

use std::collections::BTreeSet;
use std::fmt::Write;

use cib::{CallOptions, Operation};
use ha_xml::NodeRef;
use pcmk_proto::cib::session::Call;
use sansio::Now;

use crate::cib_link::CibLink;
use crate::table::AttributeTable;

/// Matches the `node_state` of a cluster node without a controller, or of a lost remote node.
const HAS_LEFT: &str = "(@crmd='0' or @crmd='offline' or \
    (@remote_node='true' and (@in_ccm='0' or @in_ccm='false')))";

/// Sends the CIB requests that erase attributes. It borrows what it needs, and has no state of its
/// own.
pub(crate) struct Eraser<'a> {
    pub(crate) cib: &'a mut CibLink,
    pub(crate) table: &'a AttributeTable,
    pub(crate) is_writer: bool,
    pub(crate) now: Now,
}

impl Eraser<'_> {
    /// [ATTR-11] Erases what a previous incarnation of the local node has left in the CIB. The DC
    /// does that when a node leaves, but this node may have rejoined before it could. Returns the ID
    /// of the call.
    pub(crate) fn erase_local(&mut self, local_name: &str) -> Option<i32> {
        self.erase(&format!("@uname={}", quoted(local_name)), CallOptions::XPATH)
    }

    /// Erases the attributes of a node after a `peer-remove` request.
    pub(crate) fn erase_removed(&mut self, host: &str) {
        self.erase_as_writer(&format!("@uname={}", quoted(host)));
    }

    /// Erases the attributes of a node that has no values in the table, if the CIB shows that it
    /// has left.
    pub(crate) fn erase_if_left(&mut self, host: &str) {
        if !self.table.hosts().any(|other| other.eq_ignore_ascii_case(host)) {
            self.erase_as_writer(&format!("@uname={} and {HAS_LEFT}", quoted(host)));
        }
    }

    /// Erases the attributes of the nodes whose controller a patchset marks as offline. The DC's
    /// update can arrive later than the membership change.
    pub(crate) fn erase_after_patch(&mut self, patch: NodeRef<'_>) {
        let results = patch.elements().filter_map(|change| change.child("change-result"));
        for state in results.filter_map(|result| result.child("node_state")) {
            let is_gone = matches!(state.attr("crmd"), Some("0" | "offline"));
            if let Some(host) = state.attr("uname").filter(|_| is_gone) {
                self.erase_if_left(host);
            }
        }
    }

    /// Erases the attributes of all nodes that left while another node was the writer, or while
    /// there was no writer.
    pub(crate) fn erase_all_that_left(&mut self) {
        let mut predicate = HAS_LEFT.to_owned();
        for host in self.table.hosts().collect::<BTreeSet<_>>() {
            let _ = write!(predicate, " and @uname!={}", quoted(host));
        }
        self.erase_as_writer(&predicate);
    }

    fn erase_as_writer(&mut self, predicate: &str) {
        if self.cib.feature_set().has_erasing_writer() && self.is_writer {
            // The result is not needed: a node that returns erases its old attributes itself.
            let _ = self.erase(predicate, CallOptions::XPATH.union(CallOptions::MULTIPLE));
        }
    }

    /// Deletes the attributes of the nodes whose `node_state` matches an XPath predicate.
    fn erase(&mut self, predicate: &str, options: CallOptions) -> Option<i32> {
        let path = format!("//node_state[{predicate}]/transient_attributes");
        let call = Call { section: Some(&path), options, ..Call::new(Operation::Delete) };
        self.cib.call(self.now, call)
    }
}

/// A node name as an XPath literal.
fn quoted(name: &str) -> String {
    let quote = if name.contains('\'') { '"' } else { '\'' };
    format!("{quote}{name}{quote}")
}
