//! [REM-29] Probes that failed because the connection to their remote node was lost.

use std::cell::LazyCell;
use std::collections::BTreeSet;

use cib_status::{History, Hold, Selection, nodes};
use ha_xml::NodeRef;

use crate::guests::guest_names;
use crate::members::ids;
use crate::notable::Notable;
use crate::status::{connections, is_running};

/// The holds for the resources that have such a probe and run on another node. With a hold in
/// place, the scheduler does not count the probe as a second instance.
pub(crate) fn holds(cib: NodeRef<'_>, notable: &Notable) -> Vec<Hold> {
    let running = LazyCell::new(|| {
        let members = nodes(cib).filter(|node| node.is_member());
        let active = members.flat_map(|node| notable.on(node)).filter(|it| is_running(*it));
        active.map(History::id).collect::<BTreeSet<_>>()
    });
    let mut holds = Vec::new();
    for state in nodes(cib).filter(|node| node.is_remote()) {
        let lost = notable.on(state).filter(|history| history.is_lost_probe());
        let resources = ids(lost.filter(|history| running.contains(history.id())));
        let node = state.id();
        if resources.is_empty() || !connections(cib).chain(guest_names(cib)).any(|id| id == node) {
            continue;
        }
        holds.extend(Hold::for_active(
            &Selection::Only(resources),
            node,
            &format!(
                "it may be running on the remote node {node}, which was lost during its probe"
            ),
            &format!("Start the connection to {node}, or fence that node."),
        ));
    }
    holds
}

#[cfg(test)]
mod tests {
    use ha_xml::Document;
    use pcmk_types::Task;
    use sched_model::{Cluster, RscFlags, UnpackOptions};

    const NOT_CONNECTED: u8 = 8;
    const LOST: &str = "<lrm_rsc_op id='far_last_failure_0' operation='monitor' interval='30000' \
                        call-id='4' rc-code='1' op-status='4'/>";

    /// The last action of `db` on n1 is `task`, and its probe on `far` has failed with `status`.
    fn unpack(task: &str, status: u8, monitor: &str) -> Cluster {
        unpack_text(&cib_text(task, status, monitor))
    }

    fn cib_text(task: &str, status: u8, monitor: &str) -> String {
        let success = "interval='0' call-id='3' rc-code='0' op-status='0'";
        let far = "id='far' class='ocf' provider='pacemaker' type='remote'";
        let db = "id='db' class='lsb' type='db'";
        let cib = format!(
            "<cib have-quorum='1'><configuration><crm_config/><nodes><node id='1' uname='n1'/>\
             </nodes><resources><primitive id='power' class='stonith' type='fence_xvm'/>\
             <primitive {far}/><primitive {db}/></resources><constraints/></configuration><status>\
             <node_state id='1' uname='n1' in_ccm='5' crmd='5' join='member' expected='member'>\
             <lrm><lrm_resources><lrm_resource {far}><lrm_rsc_op id='far_last_0' \
             operation='start' {success}/>{monitor}</lrm_resource><lrm_resource {db}><lrm_rsc_op \
             id='db_last_0' operation='{task}' {success}/></lrm_resource></lrm_resources></lrm>\
             </node_state><node_state id='far' uname='far' remote_node='true' in_ccm='5' \
             node_fenced='0'><lrm><lrm_resources><lrm_resource {db}><lrm_rsc_op id='db_last_0' \
             operation='monitor' interval='0' call-id='5' rc-code='1' op-status='{status}'/>\
             </lrm_resource></lrm_resources></lrm></node_state></status></cib>"
        );
        let key = "transition-key='1:1:0:00000000-0000-0000-0000-000000000000'";
        cib.replace("<lrm_rsc_op", &format!("<lrm_rsc_op {key}"))
    }

    fn unpack_text(cib: &str) -> Cluster {
        let cib = Document::parse(cib.as_bytes()).expect("XML");
        let input = crate::predicted(&cib, UnpackOptions::default());
        Cluster::unpack_with_options(&input, UnpackOptions::default()).expect("a valid CIB")
    }

    fn active_on(cluster: &Cluster) -> Vec<&str> {
        let db = &cluster[cluster.find("db").unwrap()];
        db.running_on.iter().map(|node| &*cluster[*node].name).collect()
    }

    #[test]
    fn a_lost_probe_recovers_the_node_and_leaves_the_resource_running() {
        for (monitor, is_fenced) in [(LOST, true), ("", false)] {
            let cluster = unpack("start", NOT_CONNECTED, monitor);
            let has_failed = |id: &str| cluster[cluster.find(id).unwrap()].is(RscFlags::FAILED);
            assert_eq!(active_on(&cluster), ["n1"]);
            assert!(has_failed("far") && !has_failed("db"));
            assert_eq!(cluster[cluster.node_named("far").unwrap()].unclean, is_fenced);
            for task in [Task::Start, Task::Promote] {
                assert!(cluster.verdict.holds.iter().any(|hold| hold.covers(&task, "db")));
            }
        }
    }

    #[test]
    fn a_stop_is_not_repeated_without_a_connection() {
        let defaults = "<constraints/><op_defaults><meta_attributes id='m'><nvpair id='p' \
                        name='on-fail' value='restart'/></meta_attributes></op_defaults>";
        for (status, is_fenced) in [(NOT_CONNECTED, true), (0, false)] {
            let cib = cib_text("stop", status, "").replace("'monitor'", "'stop'");
            let cluster = unpack_text(&cib.replace("<constraints/>", defaults));
            assert_eq!(cluster[cluster.node_named("far").unwrap()].unclean, is_fenced);
        }
    }

    #[test]
    fn other_failed_probes_count_as_instances() {
        assert_eq!(active_on(&unpack("start", 0, LOST)), ["n1", "far"], "the agent has failed");
        assert_eq!(active_on(&unpack("stop", NOT_CONNECTED, LOST)), ["far"], "db is stopped on n1");
    }
}
