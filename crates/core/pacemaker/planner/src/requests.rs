//! [REM-38] What a DC knows from its own requests about a remote node that has lost its host.
//!
//! A host starts a resource only at the request of its DC. If this DC had the node's complete
//! history before the loss, no start can be missing from the CIB except one that it has requested.

use std::collections::{BTreeMap, BTreeSet};

use cib_status::{History, NodeState, cluster_nodes, nodes};
use ha_xml::NodeRef;
use pcmk_types::key::clone_strip;
use pcmk_types::{Task, ocf};
use sansio::mutant;

use crate::members::ids;
use crate::notable::Notable;
use crate::status::{has_joined, is_running, is_unprobed};

#[derive(Debug, Default)]
pub(crate) struct Requests {
    /// The IDs of the cluster nodes whose histories include their pending actions (LRM-2).
    complete_hosts: BTreeSet<String>,
    /// The remote nodes that this DC has seen connected to such a host.
    followed: BTreeSet<String>,
    /// For each remote node, the primitives whose requested start or promotion has not succeeded.
    unconfirmed: BTreeMap<String, BTreeSet<String>>,
}

impl Requests {
    pub(crate) fn set_complete_hosts(&mut self, ids: BTreeSet<String>) {
        self.complete_hosts = ids;
    }

    pub(crate) fn note_unconfirmed(&mut self, node: &str, rsc: &str) {
        if !mutant::active("REM-38/remove") {
            self.unconfirmed.entry(node.into()).or_default().insert(clone_strip(rsc).into());
        }
    }

    /// Reads the next input. `is_only_dc` is false if the DC of another partition may start
    /// resources without fencing this one.
    pub(crate) fn update(&mut self, cib: NodeRef<'_>, notable: &Notable, is_only_dc: bool) {
        let hosts = cluster_nodes(cib)
            .filter(|host| has_joined(*host) && self.complete_hosts.contains(host.id()));
        let histories = hosts.flat_map(|host| notable.on(host));
        let connected = histories.filter(|it| it.is_connection() && is_running(*it));
        let connected = BTreeSet::from_iter(connected.map(History::id));
        let mut earlier = std::mem::take(&mut self.unconfirmed);
        let was_followed = std::mem::take(&mut self.followed);
        for node in nodes(cib).filter(|node| node.is_remote()) {
            let is_connected = node.is_member() && connected.contains(node.id());
            let is_followed = is_connected || was_followed.contains(node.id());
            if is_followed && is_only_dc || mutant::active("REM-38/weaken") {
                self.followed.insert(node.id().to_owned());
            }
            let Some(mut requested) = earlier.remove(node.id()) else { continue };
            // A new connection erases the history. A probe or a claim then shows the result.
            if is_connected {
                requested = &requested & &ids(node.histories().filter(|it| !is_unprobed(*it)));
            }
            self.unconfirmed.insert(node.id().to_owned(), requested);
        }
    }

    /// The primitives that are known to be stopped on a remote node, although it has no host.
    pub(crate) fn known_stopped(&self, node: NodeState<'_>) -> BTreeSet<String> {
        if !self.followed.contains(node.id()) {
            return BTreeSet::new();
        }
        let mut others = ids(node.histories().filter(|it| !is_stopped(*it)));
        others.extend(self.unconfirmed_on(node));
        &ids(node.histories()) - &others
    }

    /// [REM-9] The primitives that a lost host may have started on a remote node without a history
    /// there. `unprobed` finds those that may run on the node without a probe.
    pub(crate) fn unrecorded(
        &self,
        node: NodeState<'_>,
        unprobed: impl FnOnce() -> BTreeSet<String>,
    ) -> BTreeSet<String> {
        let mut all = if self.followed.contains(node.id()) { BTreeSet::new() } else { unprobed() };
        all.extend(self.unconfirmed_on(node));
        &all - &ids(node.histories())
    }

    fn unconfirmed_on(&self, node: NodeState<'_>) -> impl Iterator<Item = String> {
        self.unconfirmed.get(node.id()).into_iter().flatten().cloned()
    }
}

/// Whether a resource's last action has stopped it, or has found it stopped.
fn is_stopped(history: History<'_>) -> bool {
    let has_result = history.last_action().is_some_and(|last| {
        last.is_success_of(&Task::Stop) || last.is_probe() && last.rc() == Some(ocf::NOT_RUNNING)
    });
    has_result && !history.expects_arrival()
}

#[cfg(test)]
pub(crate) mod tests {
    use std::collections::BTreeSet;

    use ha_xml::Document;

    use crate::Planner;

    const JOINED: &str = "in_ccm='5' crmd='5' join='member'";
    const LOST: &str = "in_ccm='0' crmd='0' join='down'";
    const PROBED: &str = "operation='monitor' rc-code='7'";

    /// The remote node `far` with a history of `db`, and its host n2.
    fn cib(host: &str, last: &str) -> String {
        format!(
            "<cib have-quorum='1'><configuration><crm_config><cluster_property_set id='o'><nvpair \
             id='q' name='no-quorum-policy' value='stop'/></cluster_property_set></crm_config>\
             <resources><primitive id='far' class='ocf' provider='pacemaker' type='remote'/>\
             <primitive id='db' class='lsb' type='db'/></resources></configuration><status>\
             <node_state id='2' uname='n2' {host}><lrm><lrm_resources><lrm_resource id='far' \
             class='ocf' provider='pacemaker' type='remote'><lrm_rsc_op id='far_last_0' \
             operation='start' interval='0' rc-code='0' call-id='3'/></lrm_resource></lrm_resources>\
             </lrm></node_state><node_state id='far' remote_node='true' in_ccm='5'><lrm>\
             <lrm_resources><lrm_resource id='db'><lrm_rsc_op id='db_last_0' interval='0' \
             call-id='4' op-status='0' {last}/></lrm_resource></lrm_resources></lrm></node_state>\
             </status></cib>"
        )
    }

    fn planner() -> Planner {
        let mut planner = Planner::default();
        planner.set_complete_hosts(BTreeSet::from(["2".to_owned()]));
        planner
    }

    /// Whether a start of `db` waits for `far` after these inputs.
    fn waits(planner: &mut Planner, inputs: &[String]) -> bool {
        let prepare = |cib: &String| {
            let cib = Document::parse(cib.as_bytes()).expect("XML");
            planner.prepare(cib, sched_model::UnpackOptions::default()).doubts
        };
        Vec::from_iter(inputs.iter().map(prepare)).pop().unwrap().may_be_on("far", "db", false)
    }

    #[test]
    fn a_resource_waits_only_if_its_last_result_leaves_a_doubt() {
        for (last, expected) in [
            (PROBED, false),
            ("operation='stop' rc-code='0'", false),
            ("operation='stop' rc-code='1'", true),
            ("operation='start' rc-code='7'", true),
            ("operation='start' rc-code='193'", true),
            ("operation='monitor' rc-code='1'", true),
        ] {
            let inputs = [cib(JOINED, last), cib(LOST, last), cib(LOST, last)];
            assert_eq!(waits(&mut planner(), &inputs), expected, "{last}");
        }
    }

    #[test]
    pub(crate) fn a_resource_waits_if_another_dc_may_have_started_it() {
        let (before, after) = (cib(JOINED, PROBED), cib(LOST, PROBED));
        assert!(waits(&mut planner(), std::slice::from_ref(&after)), "this DC is new");
        let inputs = [before.clone(), after.clone()];
        assert!(waits(&mut Planner::default(), &inputs), "the host omits pending actions");
        for (old, new) in [("'stop'", "'freeze'"), ("'stop'", "'ignore'"), ("m='1'", "m='0'")] {
            let inputs = [before.clone(), after.replace(old, new), after.clone()];
            assert!(waits(&mut planner(), &inputs), "{new}");
        }
    }

    #[test]
    fn a_resource_that_is_not_probed_waits_if_it_may_have_been_started() {
        let unprobed = |host| {
            let location = "</resources><constraints><rsc_location id='l' rsc='db' node='far' \
                score='100' resource-discovery='never'/></constraints>";
            let cib = cib(host, PROBED).replace("lrm_resource id='db'", "lrm_resource id='other'");
            cib.replace("</resources>", location)
        };
        assert!(waits(&mut planner(), &[unprobed(LOST)]), "this DC is new");
        let mut planner = planner();
        assert!(!waits(&mut planner, &[unprobed(JOINED), unprobed(LOST)]));
        planner.note_unconfirmed("far", "db");
        assert!(waits(&mut planner, &[unprobed(LOST), unprobed(LOST)]));
    }

    #[test]
    pub(crate) fn an_unconfirmed_request_counts_until_the_next_probe() {
        let (before, after) = (cib(JOINED, PROBED), cib(LOST, PROBED));
        let mut planner = planner();
        planner.note_unconfirmed("far", "db:1");
        assert!(waits(&mut planner, &[before.clone(), after.clone()]));
        let erased = before.replace("lrm_rsc_op id='db_last_0'", "erased");
        assert!(!waits(&mut planner, &[erased, before, after]));
    }
}
