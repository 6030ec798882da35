//! What the scheduler is given: the CIB with what only the DC knows.

use std::collections::BTreeSet;

use execd::ocf;
use ha_xml::{Document, NodeRef};
use sansio::edge::Level;
use sansio::{Now, mutant};

use crate::Controller;
use crate::arrivals::keep_arrivals;
use crate::expiry;
use crate::manager::Ask;
use crate::membership::NodeUpdate;
use crate::note::{add, is_true, seconds, set};
use crate::options::Options;
use crate::roster::{Expected, Join};

impl Controller {
    /// The states of nodes of which the CIB tells something else than we know, or nothing.
    pub(crate) fn absent(&self, now: Now, cib: NodeRef<'_>) -> Vec<Document> {
        let options = options(now, cib);
        let fences_unseen = options.fences_unseen;
        let states = cib.child("status").into_iter().flat_map(NodeRef::elements);
        let is_remote = |state: &NodeRef<'_>| state.attr("remote_node").is_some_and(is_true);
        let states = states.filter(|state| state.is("node_state") && !is_remote(state));
        let absent =
            states.filter(|state| self.is_unseen(*state) || (fences_unseen && is_unknown(*state)));
        let told = absent.filter_map(|state| {
            // Who was expected nowhere and was a member all the same may have been arriving.
            let is_believed = !fences_unseen && state.attr("expected").is_some();
            let expected = (!is_believed && !mutant::active("CTRL-41/weaken")).then_some("member");
            Some(self.unseen(state.xml_id()?, state.attr("uname")?, expected))
        });
        told.chain(self.unconfirmed_down(&options, cib)).collect()
    }

    /// [CTRL-41] Who came to decide alone may have the CIB of a time when others were there, and
    /// has never seen them.
    fn is_unseen(&self, state: NodeRef<'_>) -> bool {
        let Some(node) = state.xml_id().and_then(|id| id.parse().ok()) else { return false };
        let is_seen = self.peer(node).is_some_and(|peer| peer.state.is_some());
        is_member(state) && !is_seen && !mutant::active("CTRL-41/remove")
    }

    /// The states of members that the CIB expects down: who decided before wrote so, and it came
    /// after they had joined. Nothing would run there, and nobody would fence them.
    pub(crate) fn given_up(&self, cib: NodeRef<'_>) -> Vec<Document> {
        let states = cib.child("status").into_iter().flat_map(NodeRef::elements);
        let is_given_up = |state: &NodeRef<'_>| {
            state.attr("join") == Some("member") && state.attr("expected") == Some("down")
        };
        let nodes = states.filter(is_given_up).filter_map(|state| state.xml_id()?.parse().ok());
        let stay = nodes.filter(|node| {
            let standing = self.roster.get(*node);
            standing.join == Join::Confirmed && standing.expected == Some(Expected::Member)
        });
        stay.filter_map(|node| self.node_state(node, NodeUpdate::ALL)).collect()
    }

    pub(crate) fn write_absent(&mut self, now: Now, absent: &[Document]) {
        for state in absent {
            let name = state.root().attr("uname").unwrap_or_default().to_owned();
            let text = format!("Node {name} is absent and is not known to have shut down cleanly");
            self.log(Level::Notice, text);
            self.change(
                now,
                Ask::modify("status", state),
                format!("Status update for absent node {name}"),
            );
        }
    }

    /// The CIB with what only we know: who decides, whether he may, and whether this
    /// node has a watchdog.
    pub(crate) fn as_we_see_it(&self, now: Now, cib: NodeRef<'_>, states: &[Document]) -> Document {
        let mut input = Document::from_node(cib);
        let root = input.root().id();
        let own = self.own.as_ref().map_or("", |own| &own.uuid);
        let quorate = self.membership.quorate;
        set(&mut input, root, "dc-uuid", own);
        set(&mut input, root, "have-quorum", if quorate { "1" } else { "0" });
        if !quorate && self.membership.was_quorate {
            set(&mut input, root, "no-quorum-panic", "1");
        }
        let watchdog = if self.machine.has_sbd() { "true" } else { "false" };
        let config = input.root().child("configuration").and_then(|c| c.child("crm_config"));
        let is = |node: &NodeRef<'_>| {
            node.is_element() && node.is("nvpair") && node.attr("name") == Some("have-watchdog")
        };
        let found = config.into_iter().flat_map(NodeRef::descendants).filter(is);
        let found: Vec<_> = found.map(NodeRef::id).collect();
        if let Some(config) = config.map(NodeRef::id).filter(|_| found.is_empty()) {
            let ids = [("id", "cib-bootstrap-options")];
            let set = input.node(config).child("cluster_property_set").map(NodeRef::id);
            let set = set.unwrap_or_else(|| add(&mut input, config, "cluster_property_set", &ids));
            let id = "cib-bootstrap-options-have-watchdog";
            let pair = [("id", id), ("name", "have-watchdog"), ("value", watchdog)];
            add(&mut input, set, "nvpair", &pair);
        }
        for pair in found {
            set(&mut input, pair, "value", watchdog);
        }
        for state in states {
            correct(&mut input, state.root());
        }
        drop_unfinished_shutdowns(&mut input);
        if !quorate && options(now, cib).freezes {
            believe_no_doubts(&mut input);
        }
        keep_arrivals(&mut input);
        // This includes the pending starts that `keep_arrivals` adds.
        expiry::postpone(&mut input, seconds(now));
        share_restart_digests(&mut input);
        input
    }
}

/// [CTRL-37] What may be promoted on members that have no controller yet, or no longer.
#[derive(Debug, Default)]
pub(crate) struct Promotions {
    /// Of one of them no DC has ever known anything: its resource manager may hang, or not be
    /// started yet, and nobody can say what runs there.
    any: bool,
    /// Clones that they had promoted when they were last heard of. Their resources go on where
    /// a node stops its resource manager in maintenance.
    known: BTreeSet<String>,
    /// The names of those members.
    nodes: Vec<String>,
    /// Resources that seem active only because a probe failed, while `any` holds.
    doubtful: BTreeSet<String>,
}

impl Promotions {
    pub(crate) fn unattended(cib: NodeRef<'_>) -> Self {
        let states = cib.child("status").into_iter().flat_map(NodeRef::elements);
        let mut found = Self::default();
        for state in states.filter(|state| state.is("node_state") && is_unattended(*state)) {
            let expected = state.attr("expected");
            // Who has lost its controller and is expected is fenced, and that is waited for.
            let stays = expected.is_none() || (has_controller(state) && expected != Some("down"));
            let is_unknown = stays && state.child("lrm").is_none();
            let promoted = resources_of(state).filter(|resource| is_promoted(*resource));
            let ids = promoted.filter_map(|resource| resource.xml_id()?.split(':').next());
            let ids: Vec<String> = ids.map(str::to_owned).collect();
            if is_unknown || !ids.is_empty() {
                found.nodes.extend(state.attr("uname").map(str::to_owned));
            }
            found.any |= is_unknown;
            found.known.extend(ids);
        }
        if found.any {
            found.doubtful = only_failed_probes(cib);
        }
        found
    }

    /// Whether this resource must not start, because it may be running on an unknown member.
    pub(crate) fn holds_start_of(&self, resource: &str) -> bool {
        self.doubtful.contains(resource)
    }

    pub(crate) fn is_empty(&self) -> bool {
        !self.any && self.known.is_empty()
    }

    /// Why a transition may have ended before all was done, and what helps.
    pub(crate) fn advice(&self) -> Option<String> {
        let nodes = self.nodes.join(", ");
        let held = if self.doubtful.is_empty() { "Promotions" } else { "Starts and promotions" };
        let text = format!(
            "{held} wait for {nodes}: a cluster member that has not joined the DC may be \
             running these resources. Start or upgrade Pacemaker there, or fence the node"
        );
        (!self.is_empty()).then_some(text)
    }

    /// Whether an instance of this clone may be promoted there.
    pub(crate) fn may_include(&self, clone: &str) -> bool {
        self.any || self.known.contains(clone)
    }
}

/// [CTRL-54] The resources whose last action on some node is a failed probe, and that run on no
/// member. The scheduler recovers them without waiting for a member that it cannot probe.
fn only_failed_probes(cib: NodeRef<'_>) -> BTreeSet<String> {
    let is_last = |entry: &NodeRef<'_>| entry.xml_id().is_some_and(|id| id.ends_with("_last_0"));
    let is_doubtful = |entry: NodeRef<'_>| {
        let is_missed = mutant::active("CTRL-54/weaken") && entry.attr("rc-code") != Some("1");
        is_failed_probe(entry) && !is_missed && !mutant::active("CTRL-54/remove")
    };
    let states = cib.child("status").into_iter().flat_map(NodeRef::elements);
    let failed = states
        .flat_map(resources_of)
        .filter(|resource| resource.elements().filter(is_last).any(is_doubtful));
    let names = failed.filter_map(NodeRef::xml_id).filter(|name| !runs_on_a_member(cib, name));
    names.map(str::to_owned).collect()
}

/// Whether a member has no controller, or one that has not joined.
fn is_unattended(state: NodeRef<'_>) -> bool {
    is_member(state) && (!has_controller(state) || state.attr("join") == Some("down"))
}

fn has_controller(state: NodeRef<'_>) -> bool {
    state.attr("crmd").is_some_and(|since| since != "offline" && since != "0")
}

/// Whether a resource was promoted by the last that was done to it.
fn is_promoted(resource: NodeRef<'_>) -> bool {
    let mut entries = resource.elements();
    let last = entries.find(|entry| entry.xml_id().is_some_and(|id| id.ends_with("_last_0")));
    last.is_some_and(|entry| match (entry.attr("operation"), entry.attr("rc-code")) {
        (Some("promote"), _) | (_, Some("8" | "9")) => true,
        (Some("demote"), rc) => rc != Some("0"),
        _ => false,
    })
}

/// [CTRL-42] Whether a node was lost before any DC knew what runs there: as good as one that was
/// never seen, which `startup-fencing` is for.
fn is_unknown(state: NodeRef<'_>) -> bool {
    let is_known = state.attr("expected").is_some() || state.child("lrm").is_some();
    let is_trusted = mutant::active("CTRL-42/weaken") && state.attr("join") == Some("down");
    let is_lost = state.attr("in_ccm").is_some() && !is_member(state);
    is_lost && !is_known && !is_trusted && !mutant::active("CTRL-42/remove")
}

/// The options as the scheduler will read them: ours may be a moment older.
fn options(now: Now, cib: NodeRef<'_>) -> Options {
    let section = cib.child("configuration").and_then(|all| all.child("crm_config"));
    section.map(|section| Options::read(section, now)).unwrap_or_default()
}

/// Sets a node's state; what is known of its resources stays.
fn correct(input: &mut Document, state: NodeRef<'_>) {
    let status = input.root().child("status");
    let known =
        state.xml_id().zip(status).and_then(|(id, all)| all.child_with_id("node_state", id));
    let Some(known) = known.map(NodeRef::id) else { return };
    for attribute in state.attrs().filter(|attribute| attribute.name != "id") {
        set(input, known, attribute.name, attribute.value);
    }
}

/// Whether the CIB has a node as a member, by either feature set.
pub(crate) fn is_member(state: NodeRef<'_>) -> bool {
    state.attr("in_ccm").is_some_and(|since| since != "false" && since != "0")
}

/// [CTRL-34] The scheduler does not fence a node that has the attribute `shutdown`. The attribute is
/// deleted when the controller is lost, but that can miss it: a late write brings it back, and a
/// CIB that has not been synchronized yet has it in a `node_state` without a name.
fn drop_unfinished_shutdowns(input: &mut Document) {
    let states = input.root().child("status").into_iter().flat_map(NodeRef::elements);
    let lost = states.filter(|state| {
        state.attr("expected") == Some("member") && !(is_member(*state) && has_controller(*state))
    });
    let attributes = lost.filter_map(|state| state.child("transient_attributes"));
    let pairs = attributes.flat_map(NodeRef::descendants);
    let requests = pairs.filter(|pair| pair.attr("name") == Some("shutdown")).map(NodeRef::id);
    for request in requests.collect::<Vec<_>>() {
        set(input, request, "value", "0");
    }
}

/// [CTRL-51] A probe that finds a resource active has two entries, and only `_last_0` says which
/// parameters need a restart. The scheduler would restart the resource because of the other one.
/// The CIB is left alone: a later failure would be merged into that entry and keep the old digest.
fn share_restart_digests(input: &mut Document) {
    let mut copies = Vec::new();
    for resource in resources(input) {
        let entry = |suffix: &str| {
            resource.elements().find(|entry| entry.xml_id().is_some_and(|id| id.ends_with(suffix)))
        };
        let Some((last, failure)) = entry("_last_0").zip(entry("_last_failure_0")) else {
            continue;
        };
        let found_active = last.attr("operation") == Some("monitor")
            && matches!(last.attr("rc-code"), Some("0" | "8" | "190" | "191"));
        if found_active && last.attr("transition-magic") == failure.attr("transition-magic") {
            for name in ["op-force-restart", "op-restart-digest"] {
                copies.extend(last.attr(name).map(|value| (failure.id(), name, value.to_owned())));
            }
        }
    }
    for (entry, name, value) in copies {
        set(input, entry, name, &value);
    }
}

/// [CTRL-45] Nodes without quorum that `freeze` may go on with what they run. A look that failed
/// does not say that it ran here, and it may run on a node that is lost.
/// But a node that leaves must stop what it may have: there the failure is one after which the
/// resource is started nowhere.
fn believe_no_doubts(input: &mut Document) {
    let mut readings = Vec::new();
    for state in input.root().child("status").into_iter().flat_map(NodeRef::elements) {
        let leaves = wants_to_leave(state);
        for resource in resources_of(state) {
            for probe in resource.elements().filter(|entry| is_failed_probe(*entry)) {
                if !leaves {
                    readings.push((probe.id(), ocf::NOT_RUNNING));
                } else if !runs_on_a_member(input.root(), resource.xml_id().unwrap_or_default()) {
                    readings.push((probe.id(), ocf::NOT_CONFIGURED));
                }
            }
        }
    }
    for (probe, rc) in readings {
        set(input, probe, "rc-code", &rc.to_string());
        set(input, probe, "op-status", "0");
    }
}

fn is_failed_probe(entry: NodeRef<'_>) -> bool {
    let is_probe =
        entry.attr("operation") == Some("monitor") && entry.attr("interval") == Some("0");
    // The scheduler takes 2 and 5 for "not running", and starts nothing after 6.
    let is_failure = !matches!(
        entry.attr("rc-code"),
        Some("0" | "2" | "5" | "6" | "7" | "8" | "9" | "190" | "191" | "193")
    );
    let is_missed = mutant::active("CTRL-45/weaken") && entry.attr("rc-code") != Some("1");
    is_probe && is_failure && !is_missed && !mutant::active("CTRL-45/remove")
}

fn wants_to_leave(state: NodeRef<'_>) -> bool {
    let mut pairs = state.child("transient_attributes").into_iter().flat_map(NodeRef::descendants);
    pairs.any(|pair| {
        pair.attr("name") == Some("shutdown") && pair.attr("value").is_some_and(|at| at != "0")
    })
}

/// Whether the last that was done to a resource on some member has left it running there.
pub(crate) fn runs_on_a_member(cib: NodeRef<'_>, name: &str) -> bool {
    let states = cib.child("status").into_iter().flat_map(NodeRef::elements);
    let known = states.filter(|state| is_member(*state)).flat_map(resources_of);
    // What has no number is under way, or its result was lost.
    let call = |entry: &NodeRef<'_>| {
        entry.attr("call-id").and_then(|id| id.parse().ok()).unwrap_or(u32::MAX)
    };
    let mut last =
        known.filter(|resource| resource.xml_id() == Some(name)).filter_map(|resource| {
            resource.elements().filter(|entry| entry.attr("interval") == Some("0")).max_by_key(call)
        });
    last.any(|entry| {
        !matches!(entry.attr("operation"), Some("stop" | "migrate_to"))
            && matches!(entry.attr("rc-code"), Some("0" | "8"))
    })
}

/// What each node's resources have gone through.
pub(crate) fn resources(input: &Document) -> impl Iterator<Item = NodeRef<'_>> {
    let status = input.root().child("status").into_iter().flat_map(NodeRef::elements);
    status.flat_map(resources_of)
}

/// What the resources of the node with this state have gone through.
pub(crate) fn resources_of(state: NodeRef<'_>) -> impl Iterator<Item = NodeRef<'_>> {
    let all = state.child("lrm").and_then(|lrm| lrm.child("lrm_resources"));
    all.into_iter().flat_map(NodeRef::elements)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    #[test]
    pub(crate) fn a_look_that_failed_does_not_say_that_it_ran() {
        for (operation, interval, rc, now) in [
            ("monitor", 0, "1", "7"),
            ("monitor", 0, "198", "7"),
            ("monitor", 0, "4", "7"),
            ("monitor", 0, "193", "193"),
            ("monitor", 0, "191", "191"),
            ("monitor", 0, "0", "0"),
            ("monitor", 0, "8", "8"),
            ("monitor", 0, "5", "5"),
            ("monitor", 10_000, "1", "1"),
            ("start", 0, "1", "1"),
        ] {
            let cib = format!(
                "<cib><status><node_state id='2'><lrm id='2'><lrm_resources><lrm_resource id='web'>\
                 <lrm_rsc_op id='web_last_0' operation='{operation}' interval='{interval}' \
                 rc-code='{rc}'/></lrm_resource></lrm_resources></lrm></node_state></status></cib>"
            );
            let mut cib = Document::parse(cib.as_bytes()).expect("XML");
            believe_no_doubts(&mut cib);
            let mut codes = cib.root().descendants().filter_map(|entry| entry.attr("rc-code"));
            assert_eq!(codes.next(), Some(now), "{operation} {interval} {rc}");
        }
    }

    #[test]
    fn who_leaves_stops_what_a_failed_probe_may_have_missed() {
        let state = |shutdown: u32, rc: u32| {
            format!(
                "<node_state in_ccm='true'><transient_attributes><nvpair name='shutdown' \
                 value='{shutdown}'/></transient_attributes><lrm><lrm_resources>\
                 <lrm_resource id='web'><lrm_rsc_op operation='monitor' interval='0' \
                 rc-code='{rc}'/></lrm_resource></lrm_resources></lrm></node_state>"
            )
        };
        for (shutdown, on_the_other, now) in [(0, 7, "7"), (99, 7, "6"), (99, 0, "1")] {
            let status = state(shutdown, 1) + &state(0, on_the_other);
            let mut cib =
                Document::parse(format!("<cib><status>{status}</status></cib>").as_bytes())
                    .expect("XML");
            believe_no_doubts(&mut cib);
            assert_eq!(cib.root().descendants().find_map(|entry| entry.attr("rc-code")), Some(now));
        }
    }

    #[test]
    fn a_shutdown_request_does_not_protect_a_lost_node_from_fencing() {
        for (state, value) in [
            ("in_ccm='0' crmd='0' expected='member'", "0"),
            ("in_ccm='5' crmd='0' expected='member'", "0"),
            ("in_ccm='5' crmd='5' expected='member'", "99"),
            ("in_ccm='0' crmd='0' expected='down'", "99"),
            ("in_ccm='true' remote_node='true'", "99"),
        ] {
            let cib = format!(
                "<cib><status><node_state {state}><transient_attributes><instance_attributes>\
                 <nvpair name='shutdown' value='99'/></instance_attributes></transient_attributes>\
                 </node_state></status></cib>"
            );
            let mut cib = Document::parse(cib.as_bytes()).expect("XML");
            drop_unfinished_shutdowns(&mut cib);
            let found = cib.root().descendants().find_map(|pair| pair.attr("value"));
            assert_eq!(found, Some(value), "{state}");
        }
    }

    #[test]
    fn a_policy_that_is_outranked_does_not_count() {
        let set = |id: &str, policy: &str| {
            format!(
                "<cluster_property_set id='{id}'><nvpair id='{id}-q' name='no-quorum-policy' \
                 value='{policy}'/></cluster_property_set>"
            )
        };
        for (first, counts, freezes) in [("freeze", "ignore", false), ("stop", "Freeze", true)] {
            let sets = set("other", first) + &set("cib-bootstrap-options", counts);
            let cib = format!(
                "<cib><configuration><crm_config>{sets}</crm_config></configuration></cib>"
            );
            let cib = Document::parse(cib.as_bytes()).expect("XML");
            assert_eq!(options(Now::default(), cib.root()).freezes, freezes);
        }
    }
}
