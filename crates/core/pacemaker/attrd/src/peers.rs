//! The connection to Corosync: sends messages to peers, and maps between node names and IDs.

use messaging::cluster::{DaemonType, Destination, Peer, PeerCache};
use messaging::cpg::{self, Cluster};
use sansio::cluster::Node;
use sansio::edge::Input;
use sansio::{Mono, NoJob, Now};

use crate::outputs::Outputs;
use crate::table::Value;

#[derive(Clone, Debug)]
pub(crate) struct LocalNode {
    pub(crate) id: Node,
    pub(crate) name: String,
}

pub(crate) struct ClusterLink {
    cpg: Cluster,
    /// `None` until the daemon has joined its process group.
    local: Option<LocalNode>,
    /// Corosync's node list. Unlike the peer cache, it keeps the nodes that have left.
    nodelist: Vec<(Node, Option<String>)>,
    /// The messages for the tests' simulated process group.
    #[cfg(test)]
    sent: Vec<(Destination, DaemonType, String)>,
}

impl ClusterLink {
    pub(crate) fn new(config: cpg::Config) -> Self {
        Self {
            cpg: Cluster::new(config),
            local: None,
            nodelist: Vec::new(),
            #[cfg(test)]
            sent: Vec::new(),
        }
    }

    pub(crate) fn connect(&mut self) {
        self.cpg.start();
    }

    pub(crate) fn leave(&mut self, now: Now) {
        self.cpg.leave(now);
    }

    /// Handles an input from Corosync, or returns any other input.
    pub(crate) fn handle_input(&mut self, now: Now, input: Input<NoJob>) -> Option<Input<NoJob>> {
        self.cpg.handle_input(now, input)
    }

    pub(crate) fn poll_output(&mut self) -> Option<cpg::Output> {
        self.cpg.poll_output()
    }

    pub(crate) fn poll_timeout(&self) -> Option<Mono> {
        self.cpg.poll_timeout()
    }

    pub(crate) fn handle_timeout(&mut self, now: Now) {
        if self.cpg.poll_timeout().is_some_and(|deadline| deadline <= now.mono) {
            self.cpg.handle_timeout(now);
        }
    }

    pub(crate) fn set_local(&mut self, local: LocalNode) {
        self.local = Some(local);
    }

    pub(crate) fn set_nodelist(&mut self, nodelist: Vec<(Node, Option<String>)>) {
        self.nodelist = nodelist;
    }

    pub(crate) fn local(&self) -> Option<&LocalNode> {
        self.local.as_ref()
    }

    /// The local node's name, which is empty until it is known.
    pub(crate) fn local_name(&self) -> &str {
        self.local.as_ref().map_or("", |local| &local.name)
    }

    pub(crate) fn is_local(&self, name: &str) -> bool {
        self.local.as_ref().is_some_and(|local| local.name.eq_ignore_ascii_case(name))
    }

    pub(crate) fn cache(&self) -> &PeerCache {
        self.cpg.peers()
    }

    /// Changes the peer cache. The resulting events are queued as outputs.
    pub(crate) fn with_cache<T>(&mut self, change: impl FnOnce(&mut PeerCache) -> T) -> T {
        self.cpg.with_peers(change)
    }

    pub(crate) fn name_of(&self, node: Node) -> Option<String> {
        let cached = self.cache().iter().find(|(_, peer)| peer.node == Some(node));
        let from_nodelist = || self.nodelist.iter().find(|(id, _)| *id == node)?.1.clone();
        cached.and_then(|(_, peer)| peer.name.clone()).or_else(from_nodelist)
    }

    /// The Corosync ID of a value's node. Updates that name a node often lack its ID.
    pub(crate) fn node_id_of(&self, value: &Value) -> Option<u32> {
        if value.node_id > 0 {
            return Some(value.node_id);
        }
        let cached = self.peer_named(&value.host).and_then(|peer| peer.node);
        let from_nodelist = || self.nodelist.iter().find(|(_, name)| is_named(name, &value.host));
        cached.or_else(|| from_nodelist().map(|(id, _)| *id)).map(|id| id.0)
    }

    /// The ID in the CIB of a value's node: the Corosync ID of a cluster node, or the name of a
    /// Pacemaker Remote node.
    pub(crate) fn uuid_of(&self, value: &Value) -> Option<String> {
        if value.remote {
            return Some(value.host.clone());
        }
        // Only the controller marks its updates as remote. A tool's update has just the node's
        // name, so look that up among the remote nodes too.
        let remote = || self.cache().remote_named(&value.host)?.name.clone();
        self.node_id_of(value).map(|id| id.to_string()).or_else(remote)
    }

    /// The address of the node with this name.
    pub(crate) fn address_of(&self, name: &str) -> Destination {
        let node = self.peer_named(name).and_then(|peer| peer.node).map_or(0, |id| id.0);
        Destination::Node { node, name: Some(name.to_owned()) }
    }

    fn peer_named(&self, name: &str) -> Option<&Peer> {
        self.cache().iter().map(|(_, peer)| peer).find(|peer| is_named(&peer.name, name))
    }

    /// Queues a message for the process group. Logs a failure and returns false.
    pub(crate) fn send(
        &mut self,
        out: &mut Outputs,
        now: Now,
        to: Destination,
        kind: DaemonType,
        xml: &str,
    ) -> bool {
        #[cfg(test)]
        if self.local.is_some() {
            self.sent.push((to, kind, xml.to_owned()));
            return true;
        }
        let result = self.cpg.send(now, to, kind, xml.as_bytes());
        if let Err(error) = &result {
            out.log(error.level(), format!("Could not send a message to the cluster: {error}"));
        }
        result.is_ok()
    }

    #[cfg(test)]
    pub(crate) fn take_sent(&mut self) -> Vec<(Destination, DaemonType, String)> {
        std::mem::take(&mut self.sent)
    }
}

fn is_named(name: &Option<String>, expected: &str) -> bool {
    name.as_deref().is_some_and(|name| name.eq_ignore_ascii_case(expected))
}
