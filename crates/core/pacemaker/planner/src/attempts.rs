//! [REM-35] Pending attempts to connect to a remote node.

use cib_status::{Entry, History, NodeState, Record, cluster_nodes};
use ha_xml::{Document, NodeId};
use pcmk_types::key::{last_entry_id, op_key};
use pcmk_types::{ExecStatus, Task, ocf};

/// A start of a connection that has a pending entry.
#[derive(Debug)]
pub struct Attempt {
    /// The ID of the connection, which is the name of its node.
    pub connection: String,
    /// The name of the cluster node that is trying to connect.
    pub host: String,
    /// The transition key of the start.
    pub transition_key: String,
    history: NodeId,
}

impl Attempt {
    /// The attempts of the members that have a controller and whose ID `is_included` accepts.
    pub fn find(cib: &Document, is_included: impl Fn(&str) -> bool) -> Vec<Self> {
        let hosts = cluster_nodes(cib.root())
            .filter(|host| host.is_member() && host.has_controller() && is_included(host.id()));
        hosts.flat_map(NodeState::histories).filter_map(Self::pending_in).collect()
    }

    fn pending_in(history: History<'_>) -> Option<Self> {
        let entry = Some(history).filter(|it| it.is_connection())?.last()?;
        let entry = Some(entry).filter(|it| it.is_pending() && it.task() == Task::Start)?;
        Some(Self {
            connection: history.id().to_owned(),
            host: history.node()?.name().to_owned(),
            transition_key: entry.transition_key()?.to_owned(),
            history: history.0.id(),
        })
    }

    /// Replaces the pending entry by a stop, in the CIB in which it was found. The scheduler would
    /// take the node for connected, and make other resources wait for it.
    pub fn show_as_stop(&self, cib: &mut Document) {
        let entries = History(cib.node(self.history)).entries();
        let last_call = entries.filter_map(Entry::call_id).max().unwrap_or(0);
        let id = last_entry_id(&self.connection);
        let key = op_key(&self.connection, &Task::Stop, 0);
        let stop = Record {
            call_id: i64::from(last_call) + 1,
            rc: ocf::OK,
            status: ExecStatus::Done,
            ..Record::pending(&id, &key, &Task::Stop, &self.transition_key)
        };
        stop.write(cib, self.history);
    }
}

#[cfg(test)]
mod tests {
    use sched_model::{Cluster, UnpackOptions};

    use super::*;

    #[test]
    fn tools_do_not_take_a_node_for_online_during_an_attempt() {
        for (result, is_online) in
            [("op-status='-1' rc-code='193'", false), ("op-status='0' rc-code='0'", true)]
        {
            let cib = format!(
                "<cib have-quorum='1'><configuration><crm_config/><nodes><node id='1' uname='n1'/>\
                 </nodes><resources><primitive id='far' class='ocf' provider='pacemaker' \
                 type='remote'/></resources><constraints/></configuration><status><node_state \
                 id='1' uname='n1' in_ccm='5' crmd='5' join='member' expected='member'><lrm>\
                 <lrm_resources><lrm_resource id='far' class='ocf' provider='pacemaker' \
                 type='remote'><lrm_rsc_op id='far_last_0' operation='start' interval='0' \
                 call-id='2' transition-key='1:5:0:x' {result}/></lrm_resource></lrm_resources>\
                 </lrm></node_state><node_state id='far' uname='far' remote_node='true' \
                 in_ccm='0'/></status></cib>"
            );
            let options = UnpackOptions::default();
            let input = crate::predicted(&Document::parse(cib.as_bytes()).expect("XML"), options);
            let cluster = Cluster::unpack_with_options(&input, options).expect("a CIB");
            let far = cluster.node_named("far").expect("a node");
            assert_eq!(cluster[far].online, is_online, "{result}");
        }
    }
}
