//! [REM-34] Resources that may be running on absent nodes whose history the scheduler ignores.

use std::collections::BTreeSet;

use cib_status::{Entry, Held, History, Hold, NodeState, Selection, Subject, cluster_nodes, nodes};
use ha_xml::NodeRef;
use pcmk_types::Task;
use pcmk_types::key::clone_strip;

use crate::Doubts;
use crate::guard::without_fencing;
use crate::guests::{containers, setting};
use crate::migrations::follows;
use crate::status::{has_joined, is_failed_probe, is_running, may_be_active, may_be_promoted};

/// Whether the state of a node may be removed from the CIB.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Removal {
    /// Its history shows nothing that must be remembered.
    Safe,
    /// Its connection was deleted, and the cluster is still stopping its resources.
    Draining,
    /// Its history is the only record of resources that may be active.
    Unsafe,
}

/// `name` may also be the ID of a cluster node.
pub(crate) fn removal(cib: NodeRef<'_>, name: &str, has_fencing: bool) -> Removal {
    let found = nodes(cib).find(|node| node.id() == name || node.name().eq_ignore_ascii_case(name));
    let Some(node) = found.filter(|node| node.histories().any(may_be_active)) else {
        return Removal::Safe;
    };
    let is_exclusive = |history: History<'_>| {
        [Held::Start, Held::Promotion].into_iter().any(|held| is_stranded(cib, history, held))
    };
    match (node.is_remote(), node.is_member()) {
        (true, true) if is_removed(cib, node) => Removal::Draining,
        (true, true) => Removal::Unsafe,
        _ if has_fencing && node.histories().any(is_exclusive) => Removal::Unsafe,
        _ => Removal::Safe,
    }
}

/// The nodes whose states must not be removed, and that would not report their histories again.
pub(crate) fn only_records(
    cib: NodeRef<'_>,
    has_fencing: bool,
) -> impl Iterator<Item = NodeState<'_>> {
    let is_reporting = move |node: NodeState<'_>| match node.is_remote() {
        true => is_connected(cib, node) && !is_removed(cib, node),
        false => node.is_member() && node.has_controller(),
    };
    nodes(cib).filter(move |node| {
        !is_reporting(*node) && removal(cib, node.id(), has_fencing) != Removal::Safe
    })
}

/// With fencing, the holds for the nodes that are no longer configured. Without it, those for the
/// nodes that have shut down and left unmanaged resources running.
pub(crate) fn holds(cib: NodeRef<'_>, doubts: &Doubts, has_fencing: bool) -> Vec<Hold> {
    let is_absent = |node: &NodeState<'_>| match node.is_remote() {
        true => !is_connected(cib, *node),
        false => !has_fencing && node.expected() == Some("down") && !has_joined(*node),
    };
    let mut holds = Vec::new();
    for node in nodes(cib).filter(is_absent).filter(|node| node.histories().any(may_be_active)) {
        let (kind, name) = match node.is_remote() {
            true => ("the remote node ", node.id()),
            false => ("", node.name()),
        };
        let has_shut_down = doubts.absences().iter().any(|it| it.has_shut_down && it.node == name);
        let (state, remedy, exempt) = if !node.is_remote() {
            let remedy = format!(
                "Start Pacemaker on {name}. If nothing runs there any more, run \
                 `stonith_admin --confirm {name}` instead."
            );
            ("has shut down without stopping it", remedy, Selection::Only(BTreeSet::new()))
        } else if has_fencing && is_removed(cib, node) {
            let remedy = format!(
                "Configure the connection to {name} again. If nothing runs there any more, run \
                 `stonith_admin --confirm {name}` instead."
            );
            ("was removed from the configuration", remedy, without_fencing(cib))
        } else if !has_fencing && has_shut_down {
            let remedy = format!("Start pacemaker_remote on {name}.");
            ("has shut down without stopping it", remedy, Selection::Only(BTreeSet::new()))
        } else {
            continue;
        };
        for (held, role) in [(Held::Start, "running"), (Held::Promotion, "promoted")] {
            let histories = node
                .histories()
                .filter(|it| is_stranded(cib, *it, held) && !has_moved(cib, *it, held));
            let ids = histories.map(History::id).filter(|id| !exempt.contains(id));
            let ids: BTreeSet<String> = ids.map(|id| clone_strip(id).to_owned()).collect();
            holds.extend((!ids.is_empty()).then(|| Hold {
                held,
                resources: Selection::Only(ids),
                subject: Subject::Node(name.to_owned()),
                reason: format!("it may be {role} on {kind}{name}, which {state}"),
                remedy: remedy.clone(),
            }));
        }
    }
    holds
}

fn is_connected(cib: NodeRef<'_>, remote: NodeState<'_>) -> bool {
    let members = cluster_nodes(cib).filter(|host| host.is_member());
    members.filter_map(|host| host.history(remote.id())).any(is_running)
}

/// Whether the configuration has no connection, guest or bundle with the node's name.
fn is_removed(cib: NodeRef<'_>, remote: NodeState<'_>) -> bool {
    primitive(cib, remote.id()).is_none() && !containers(cib).contains_key(remote.id())
}

fn primitive<'a>(cib: NodeRef<'a>, id: &str) -> Option<NodeRef<'a>> {
    let mut all = cib.child("configuration")?.child("resources")?.descendants();
    all.find(|element| element.is("primitive") && element.xml_id() == Some(id))
}

/// Whether a history shows a role that another node must not take.
fn is_stranded(cib: NodeRef<'_>, history: History<'_>, held: Held) -> bool {
    let is_local = history.is_fence_device() || history.is_connection();
    let primitive = primitive(cib, clone_strip(history.id()));
    has_role(history, held)
        && !is_local
        && primitive.is_some_and(|it| held == Held::Promotion || !has_several_instances(it))
}

fn has_role(history: History<'_>, held: Held) -> bool {
    may_be_active(history) && (held != Held::Promotion || may_be_promoted(history))
}

/// Whether another node has had the role since, as after a removal under a DC of another version.
/// A hold would then prevent nothing but a restart.
fn has_moved(cib: NodeRef<'_>, history: History<'_>, held: Held) -> bool {
    let end = if held == Held::Promotion { Task::Demote } else { Task::Stop };
    // A migration ends with a stop on its source, although the resource has not returned there.
    let source = history.last_action().and_then(Entry::migration_source);
    let has_left_role = |other: History<'_>| {
        other.last_action().is_some_and(|it| it.task() == end)
            && source.is_none_or(|source| other.node().is_none_or(|it| it.name() != source))
    };
    later_histories(cib, history).any(|other| has_role(other, held) || has_left_role(other))
}

/// The resource's histories on other nodes whose last action is later, except those with a failed probe.
fn later_histories<'a>(
    cib: NodeRef<'a>,
    history: History<'a>,
) -> impl Iterator<Item = History<'a>> {
    nodes(cib).filter_map(move |node| node.history(history.id())).filter(move |other| {
        let actions = other.last_action().zip(history.last_action());
        other.0.id() != history.0.id()
            && !other.entries().any(is_failed_probe)
            && actions.is_some_and(|(later, last)| follows(later, last))
    })
}

/// Whether a primitive is in a bundle, or in a clone whose `clone-max` is not 1.
fn has_several_instances(primitive: NodeRef<'_>) -> bool {
    let mut parents = std::iter::successors(primitive.parent(), |it| it.parent());
    let top = parents.find(|it| it.is("clone") || it.is("master") || it.is("bundle"));
    top.is_some_and(|top| setting(top, "clone-max") != Some("1"))
}

#[cfg(test)]
mod tests {
    use ha_xml::Document;
    use sched_model::UnpackOptions;

    use super::*;

    const CONNECTION: &str = "<primitive id='far' class='ocf' provider='pacemaker' type='remote'/>";
    const DB: &str = "<primitive id='db' class='lsb' type='db'/>";
    const STOPPED_LATER: (&str, &str) = (
        "'monitor' transition-key='1:2:0:x' rc-code='7'",
        "'stop' transition-key='1:4:0:x' rc-code='0'",
    );

    /// `db` has started on `far` in transition 3, and the connection has stopped since.
    fn cib(changes: &[(&str, &str)]) -> Document {
        let entry = |rsc: &str, task: &str, number: u32, rc: u32| {
            format!(
                "<lrm_resource id='{rsc}'><lrm_rsc_op id='{rsc}_last_0' interval='0' call-id='4' \
                 operation='{task}' transition-key='1:{number}:0:x' rc-code='{rc}'/></lrm_resource>"
            )
        };
        let text = format!(
            "<cib><configuration><crm_config/><nodes/><resources>{DB}</resources></configuration>\
             <status><node_state id='2' uname='n2' in_ccm='5' crmd='5'><lrm><lrm_resources>{}{}\
             </lrm_resources></lrm></node_state><node_state id='far' uname='far' remote_node='true' \
             in_ccm='0' node_fenced='0'><lrm><lrm_resources>{}</lrm_resources></lrm></node_state>\
             </status></cib>",
            entry("far", "stop", 5, 0),
            entry("db", "monitor", 2, 7),
            entry("db", "start", 3, 0),
        );
        let text = changes.iter().fold(text, |text, (old, new)| {
            assert!(text.contains(old), "{old}");
            text.replace(old, new)
        });
        Document::parse(text.as_bytes()).unwrap()
    }

    fn held(changes: &[(&str, &str)]) -> Vec<Held> {
        let input = crate::Planner::default().prepare(cib(changes), UnpackOptions::default());
        input.doubts.holds().iter().map(|hold| hold.held).collect()
    }

    #[test]
    fn a_resource_on_a_removed_node_is_not_started_elsewhere() {
        let (configured, cloned) =
            (format!("{CONNECTION}{DB}"), format!("<clone id='c'>{DB}</clone>"));
        let failed_later = (STOPPED_LATER.0, "'monitor' transition-key='1:4:7:x' rc-code='1'");
        let single = cloned.replace(
            "</clone>",
            "<meta_attributes id='m'><nvpair id='n' name='clone-max' value='1'/></meta_attributes>\
             </clone>",
        );
        let migrated = ("'start'", "'migrate_from' migrate_source='n2'");
        for changes in [&[][..], &[failed_later], &[(DB, &single)], &[migrated, STOPPED_LATER]] {
            assert_eq!(held(changes), [Held::Start], "{changes:?}");
        }
        assert_eq!(held(&[(DB, &cloned), ("'start'", "'promote'")]), [Held::Promotion]);
        for change in [
            (DB, &*configured),
            (DB, &cloned),
            ("'stop'", "'start'"),
            ("'start'", "'stop'"),
            STOPPED_LATER,
        ] {
            assert_eq!(held(&[change]), [], "{change:?}");
        }
    }

    /// [REM-28]
    #[test]
    fn a_node_that_has_shut_down_in_maintenance_is_not_connected() {
        let configured = format!("{CONNECTION}{DB}");
        let down = [(DB, &*configured), ("node_fenced='0'", "node_fenced='0' node_shut_down='1'")];
        let maintenance = (
            "<nodes/>",
            "<nodes><node id='far' uname='far' type='remote'><instance_attributes id='i'>\
             <nvpair id='m' name='maintenance' value='true'/></instance_attributes></node></nodes>",
        );
        let unmanaged = (
            "type='db'/>",
            "type='db'><meta_attributes id='i'><nvpair id='m' name='is-managed' value='false'/>\
             </meta_attributes></primitive>",
        );
        let unfenced = (
            "<crm_config/>",
            "<crm_config><cluster_property_set id='s'>\
             <nvpair id='f' name='stonith-enabled' value='false'/></cluster_property_set></crm_config>",
        );
        assert_eq!(held(&down), []);
        assert_eq!(held(&[down[0], down[1], maintenance]), [Held::Connection]);
        assert_eq!(held(&[down[0], down[1], unmanaged]), [Held::Connection]);
        assert_eq!(
            held(&[down[0], down[1], maintenance, unfenced]),
            [Held::Connection, Held::Start]
        );
    }

    #[test]
    fn without_fencing_a_resource_that_a_cluster_node_has_left_running_is_held() {
        let unfenced = "<crm_config><cluster_property_set id='s'><nvpair id='f' \
            name='stonith-enabled' value='false'/></cluster_property_set></crm_config>";
        for (state, last, expected) in [
            ("expected='down'", "'start'", &[Held::Start][..]),
            ("expected='down'", "'stop'", &[]),
            ("expected='member'", "'start'", &[]),
        ] {
            let changes =
                [("<crm_config/>", unfenced), ("remote_node='true'", state), ("'start'", last)];
            assert_eq!(held(&changes), expected, "{state} {last}");
        }
    }

    #[test]
    fn a_state_that_records_an_active_resource_is_not_removed() {
        let (configured, connected) = (format!("{CONNECTION}{DB}"), ("in_ccm='0'", "in_ccm='5'"));
        let found_later = (STOPPED_LATER.0, "'monitor' transition-key='1:4:7:x' rc-code='0'");
        for (changes, has_fencing, expected) in [
            (&[][..], true, Removal::Unsafe),
            (&[found_later], true, Removal::Unsafe),
            (&[], false, Removal::Safe),
            (&[STOPPED_LATER], true, Removal::Unsafe),
            (&[("'start'", "'stop'")], true, Removal::Safe),
            (&[connected], true, Removal::Draining),
            (&[("remote_node='true'", "expected='down'")], true, Removal::Unsafe),
            (&[("remote_node='true'", "expected='member'")], true, Removal::Unsafe),
            (&[("remote_node='true'", "expected='member'")], false, Removal::Safe),
            (&[connected, (DB, &configured)], false, Removal::Unsafe),
        ] {
            assert_eq!(removal(cib(changes).root(), "FAR", has_fencing), expected, "{changes:?}");
        }
    }

    #[test]
    fn a_node_that_reports_its_history_again_does_not_have_the_only_record() {
        let configured = (DB, &*format!("{CONNECTION}{DB}"));
        let (member, connected) = (("in_ccm='0'", "in_ccm='5'"), ("'stop'", "'start'"));
        for (changes, is_only_record) in [
            (&[configured, member, connected][..], false),
            (&[configured, member], true),
            (&[member, connected], true),
            (&[("remote_node='true'", "crmd='5'"), member], false),
            (&[("remote_node='true'", "crmd='0'"), member], true),
            (&[("remote_node='true'", "crmd='5'")], true),
        ] {
            let cib = cib(changes);
            let ids = Vec::from_iter(only_records(cib.root(), true).map(NodeState::id));
            assert_eq!(ids.contains(&"far"), is_only_record, "{changes:?}");
        }
    }
}
