//! Remote nodes that may be running resources while no controller is connected to them.

use std::collections::{BTreeMap, BTreeSet};

use cib_status::{Held, History, Hold, NodeState, Selection, Subject, cluster_nodes, nodes};
use ha_xml::NodeRef;
use pcmk_types::ocf;
use sansio::mutant;

use crate::members::ids;
use crate::placeholders;
use crate::reach::Constraints;
use crate::requests::Requests;
use crate::status::{connections, is_current_failed_start, is_unprobed, running_on};

#[derive(Debug, Default)]
pub(crate) struct Remotes {
    hostless: BTreeMap<String, Hostless>,
    /// The IDs of the resources that run on nodes with a working controller or host. Empty unless
    /// some node is hostless.
    supervised: BTreeSet<String>,
    placeholders: BTreeMap<String, BTreeSet<String>>,
}

#[derive(Debug)]
struct Hostless {
    /// The resources that the lost host may have started or promoted.
    suspects: Selection,
    /// The resources whose entries were erased for probes that have not run.
    unprobed: BTreeSet<String>,
}

impl Remotes {
    /// Finds the remote nodes without a host. [REM-8] The scheduler considers such a node offline
    /// and empty if it has no history entries, and neither probes nor fences it. [REM-27] The same
    /// goes for the nodes in `unseen`, about which the status section has nothing.
    pub(crate) fn read(
        cib: NodeRef<'_>,
        unseen: BTreeSet<String>,
        unreachable: &BTreeSet<String>,
        (requests, constraints): (&Requests, &Constraints<'_>),
        banned_from: &mut dyn FnMut(&str) -> BTreeSet<String>,
    ) -> Self {
        let may_run = |node: &NodeState<'_>| {
            node.is_member()
                || was_stopped_unprobed(*node)
                || (has_failed_reconnect(cib, *node) && !unreachable.contains(node.id()))
        };
        let remotes: Vec<_> = nodes(cib).filter(|node| node.is_remote()).filter(may_run).collect();
        if remotes.is_empty() && unseen.is_empty() {
            return Self::default();
        }
        let is_host = |node: &NodeState<'_>| {
            node.is_member() && (node.has_controller() || mutant::active("REM-8/weaken"))
        };
        let mut running: BTreeSet<&str> = running_on(cluster_nodes(cib).filter(is_host)).collect();
        let (hosted, lost): (Vec<_>, Vec<_>) =
            remotes.into_iter().partition(|node| running.contains(node.id()));
        let mut found = Self { placeholders: placeholders::find(cib, &hosted), ..Self::default() };
        for node in lost {
            let has_connection = connections(cib).any(|id| id == node.id());
            let absent = &banned_from(node.id()) | &requests.known_stopped(node);
            let unrecorded = requests.unrecorded(node, || match placeholders::limits_probes(cib) {
                true => constraints.allowed_on(node.id()),
                false => BTreeSet::new(),
            });
            let hostless = Hostless::new(node, has_connection, absent, unrecorded);
            found.hostless.insert(node.id().to_owned(), hostless);
        }
        for node in unseen.into_iter().filter(|node| !running.contains(node.as_str())) {
            let suspects = Selection::AllExcept(banned_from(&node));
            found.hostless.entry(node).or_insert(Hostless { suspects, unprobed: BTreeSet::new() });
        }
        if !found.hostless.is_empty() {
            running.extend(running_on(hosted.into_iter()));
            found.supervised = running.into_iter().map(str::to_owned).collect();
        }
        found
    }

    /// The holds for the nodes without a host. `unprobed_member` is a cluster member for whose
    /// probes the scheduler waits, so that it starts no connection. [REM-9] Promotions are then
    /// held too, because the graph has no reconnect that they could wait for.
    pub(crate) fn holds(&self, unprobed_member: Option<&str>) -> Vec<Hold> {
        let mut holds = Vec::new();
        for (node, Hostless { suspects, unprobed }) in &self.hostless {
            if !unprobed.is_empty() {
                holds.extend(Hold::for_active(
                    &Selection::Only(unprobed.clone()),
                    node,
                    &format!(
                        "it may be running on the remote node {node}, which was disconnected \
                         before its probe"
                    ),
                    &format!("Start the connection to {node}, or fence that node."),
                ));
            }
            holds.extend(unprobed_member.map(|member| Hold {
                held: Held::Promotion,
                resources: suspects.clone(),
                subject: Subject::Node(node.clone()),
                reason: format!(
                    "it may be promoted on the remote node {node}, which cannot be connected \
                     before {member} has joined"
                ),
                remedy: format!("Start Pacemaker on {member}, or stop Corosync there."),
            }));
        }
        holds
    }

    /// [REM-27] Leaves the `unseen` nodes to the next DC. The shutdown of this one would wait for
    /// their fencing, which may never succeed.
    pub(crate) fn holds_for_next_dc(&self, unseen: &BTreeSet<String>) -> Vec<Hold> {
        let mut holds = Vec::new();
        for (node, hostless) in self.hostless.iter().filter(|(node, _)| unseen.contains(*node)) {
            let remedy = "Wait until another node is the DC.";
            holds.push(Hold::for_fencing(node, "the DC is shutting down", remedy));
            let reason =
                format!("it may be running on the remote node {node}, which was never probed");
            holds.extend(Hold::for_active(&hostless.suspects, node, &reason, remedy));
        }
        holds
    }

    pub(crate) fn placeholders(&self) -> &BTreeMap<String, BTreeSet<String>> {
        &self.placeholders
    }

    pub(crate) fn has_no_host(&self, node: &str) -> bool {
        self.hostless.contains_key(node)
    }

    /// Whether the lost host of `node` may have started the resource there, or with `as_promoted`
    /// promoted it. It cannot have started a resource that still runs elsewhere.
    pub(crate) fn may_be_on(&self, node: &str, rsc: &str, as_promoted: bool) -> bool {
        self.hostless.get(node).is_some_and(|hostless| hostless.suspects.contains(rsc))
            && (as_promoted || !self.supervised.contains(rsc))
    }
}

impl Hostless {
    /// `absent` are the primitives that cannot be active on the node, and `unrecorded` those that
    /// may be active without a history.
    fn new(
        node: NodeState<'_>,
        has_connection: bool,
        absent: BTreeSet<String>,
        mut unrecorded: BTreeSet<String>,
    ) -> Self {
        // A guest ends with its container, so REM-9's wait for the reconnect is enough.
        let awaits_probes = has_connection
            && (node.is_member() || was_stopped_unprobed(node))
            && !mutant::active("REM-8/remove");
        let unprobed = node.histories().filter(|history| awaits_probes && is_unprobed(*history));
        let unprobed = &ids(unprobed) - &absent;
        unrecorded.extend(ids(node.histories().filter(is_installed)));
        let suspects = match node.histories().next() {
            Some(_) => Selection::Only(&unrecorded - &absent),
            None => Selection::AllExcept(absent),
        };
        Self { suspects, unprobed }
    }
}

/// Whether a remote node is down only because a failed start of its connection was followed by a
/// stop. The scheduler fences it when the start has failed on every cluster node.
fn has_failed_reconnect(cib: NodeRef<'_>, remote: NodeState<'_>) -> bool {
    let mut failures =
        cluster_nodes(cib).filter_map(|host| host.history(remote.id())?.last_failure());
    remote.is_fenced() == Some(false)
        && failures.any(|failure| is_current_failed_start(failure, remote))
}

/// Whether a connection was stopped between its start and the probes, as when quorum is lost.
fn was_stopped_unprobed(remote: NodeState<'_>) -> bool {
    remote.histories().any(is_unprobed)
}

/// Whether no probe has shown that the resource's agent is missing on the node.
fn is_installed(history: &History<'_>) -> bool {
    history.last().is_none_or(|entry| entry.rc() != Some(ocf::NOT_INSTALLED))
}

#[cfg(test)]
pub(crate) mod tests {
    use pcmk_types::Task;

    use crate::Doubts;

    #[test]
    pub(crate) fn an_unprobed_resource_waits_while_its_remote_node_has_no_host() {
        let entry = "<lrm_rsc_op operation='start' interval='0' rc-code='0' call-id='3'/>";
        let history = |id: &str, entries: &str| {
            format!(
                "<lrm><lrm_resources><lrm_resource id='{id}'>{entries}</lrm_resource></lrm_resources></lrm>"
            )
        };
        for (host, remote, entries, waits) in [
            ("in_ccm='5' crmd='5'", "5", "", false),
            ("in_ccm='0' crmd='0'", "5", "", true),
            ("in_ccm='5' crmd='0'", "5", "", true),
            ("in_ccm='0' crmd='0'", "5", entry, false),
            ("in_ccm='0' crmd='0'", "0", "", true),
            ("in_ccm='0' crmd='0'", "0", entry, false),
        ] {
            let cib = format!(
                "<cib><configuration><resources><primitive id='far' provider='pacemaker' \
                 type='remote'/></resources></configuration><status><node_state id='2' {host}>{}\
                 </node_state><node_state id='far' remote_node='true' in_ccm='{remote}'>{}\
                 </node_state></status></cib>",
                history("far", entry),
                history("db:1", entries),
            );
            let awaits = |cib: &str| {
                let cib = ha_xml::Document::parse(cib.as_bytes()).expect("XML");
                Doubts::of(&cib).holds().iter().any(|hold| hold.covers(&Task::Start, "db"))
            };
            assert_eq!(awaits(&cib), waits, "{host} {remote}");
            assert!(!awaits(&cib.replace("type='remote'", "type='VirtualDomain'")), "a guest");
        }
    }

    /// [PLAN-2]
    #[test]
    fn a_ban_does_not_end_the_hold_for_a_resource_whose_start_was_erased() {
        for (rc, is_held) in [(0, true), (7, false)] {
            let mut planner = crate::Planner::default();
            let mut holds = |entry: &str, remote: &str| {
                let cib = format!(
                    "<cib><configuration><resources><primitive id='far' class='ocf' \
                     provider='pacemaker' type='remote'/><primitive id='db' class='lsb' type='db'/>\
                     </resources><constraints><rsc_location id='l' rsc='db' node='far' \
                     score='-INFINITY'/></constraints></configuration><status><node_state id='far' \
                     remote_node='true' in_ccm='{remote}'><lrm><lrm_resources><lrm_resource id='db'>\
                     {entry}</lrm_resource></lrm_resources></lrm></node_state></status></cib>"
                );
                let cib = ha_xml::Document::parse(cib.as_bytes()).expect("XML");
                let input = planner.prepare(cib, sched_model::UnpackOptions::default());
                input.doubts.holds().iter().any(|hold| hold.covers(&Task::Start, "db"))
            };
            let probe = format!(
                "<lrm_rsc_op id='db_last_0' operation='monitor' interval='0' rc-code='{rc}' call-id='3'/>"
            );
            holds(&probe, "5");
            assert_eq!([holds("", "5"), holds("", "0")], [is_held; 2], "{rc}");
        }
    }

    #[test]
    fn a_resource_that_was_always_banned_does_not_wait_for_a_remote_node() {
        let waits = |planner: &mut crate::Planner, constraint: &str| {
            let cib = format!(
                "<cib><configuration><resources><primitive id='far' class='ocf' \
                 provider='pacemaker' type='remote'/><primitive id='db' class='lsb' type='db'/>\
                 </resources><constraints>{constraint}</constraints></configuration><status/></cib>"
            );
            let cib = ha_xml::Document::parse(cib.as_bytes()).expect("XML");
            planner
                .prepare(cib, sched_model::UnpackOptions::default())
                .doubts
                .may_be_on("far", "db", false)
        };
        let ban = |id| format!("<rsc_location id='{id}' rsc='db' node='far' score='-INFINITY'/>");
        let rule = |name| {
            format!(
                "<rsc_location id='l' rsc='db'><rule id='r' score='-INFINITY'><expression id='e' \
                 attribute='{name}' operation='ne' value='cluster'/></rule></rsc_location>"
            )
        };
        for (constraint, expected) in [
            (ban("l"), false),
            (rule("#kind"), false),
            (ban("cli-ban-db-on-far"), true),
            (rule("transient"), true),
        ] {
            assert_eq!(
                waits(&mut crate::Planner::default(), &constraint),
                expected,
                "{constraint}"
            );
        }
        let mut planner = crate::Planner::default();
        assert!(waits(&mut planner, ""));
        assert!(waits(&mut planner, &ban("l")), "the ban was added after the node was lost");
        let mut planner = crate::Planner::default();
        planner.note_unconfirmed("far", "db");
        assert!(waits(&mut planner, &ban("l")), "the ban was added after the start was requested");
    }
}
