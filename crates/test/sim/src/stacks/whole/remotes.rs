//! The remote and guest nodes of a cluster, and their part of its configuration.

use sansio::Rng;
use sansio::observe::Node;

use crate::RemoteNode;
use crate::stacks::whole::shape::{monitor, primitive};

/// Remote nodes are numbered from here, and guest nodes from ten more.
const FIRST_REMOTE: u32 = 101;
const FIRST_GUEST: u32 = FIRST_REMOTE + 10;

/// The nodes that run `pacemaker-remoted`. Each is the preferred node of one resource.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Remotes {
    connections: Vec<Connection>,
    guests: Vec<Node>,
}

/// An `ocf:pacemaker:remote` resource. Times are in seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Connection {
    node: Node,
    monitor_interval: u64,
    monitor_timeout: u64,
    reconnect_interval: Option<u64>,
}

impl Remotes {
    /// One to three remote nodes, and up to two guest nodes.
    pub(crate) fn draw(rng: &mut Rng) -> Self {
        let remotes = rng.pick(&[1, 1, 2, 3]).copied().unwrap_or(1);
        let guests = rng.pick(&[0, 0, 0, 1, 1, 2]).copied().unwrap_or(0);
        let connection = |number| Connection {
            node: Node(number),
            monitor_interval: rng.range(2, 10),
            monitor_timeout: rng.range(5, 20),
            reconnect_interval: rng.chance(400).then(|| rng.range(10, 40)),
        };
        Self {
            connections: (FIRST_REMOTE..FIRST_REMOTE + remotes).map(connection).collect(),
            guests: (FIRST_GUEST..FIRST_GUEST + guests).map(Node).collect(),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.connections.is_empty() && self.guests.is_empty()
    }

    /// The remote nodes, then the guest nodes.
    pub(crate) fn nodes(&self) -> Vec<Node> {
        self.fenceable().chain(self.guests.iter().copied()).collect()
    }

    /// The nodes as the world creates them.
    pub(crate) fn for_world(&self) -> Vec<RemoteNode> {
        let describe = |node| RemoteNode { node, container: container(node), published_port: None };
        self.nodes().into_iter().map(describe).collect()
    }

    /// The nodes that the fence device can switch off. A guest is fenced through its container.
    pub(crate) fn fenceable(&self) -> impl Iterator<Item = Node> {
        self.connections.iter().map(|connection| connection.node)
    }

    /// The connections, the containers, and one resource for each node.
    pub(crate) fn resources(&self) -> String {
        let connections = self.connections.iter().copied().map(Connection::to_xml);
        let containers = self.guests.iter().filter_map(|guest| container_xml(*guest));
        let services = self.nodes().into_iter().map(service);
        let services = services.map(|id| primitive(&id, "Dummy", "", &monitor(&id, 10, "")));
        connections.chain(containers).chain(services).collect()
    }

    /// Each node's resource prefers that node, and may run on any other.
    pub(crate) fn constraints(&self) -> String {
        let prefers = |node| {
            let id = service(node);
            format!("<rsc_location id=\"{id}-home\" rsc=\"{id}\" node=\"{node}\" score=\"100\"/>")
        };
        self.nodes().into_iter().map(prefers).collect()
    }
}

/// Whether the node is a remote node or a guest node.
pub(crate) fn is_remote(node: Node) -> bool {
    node.0 >= FIRST_REMOTE
}

/// The resource that prefers a remote or guest node.
pub(crate) fn service(node: Node) -> String {
    format!("svc{}", node.0)
}

/// The container resource of a guest node; `None` for any other node.
pub(crate) fn container(node: Node) -> Option<String> {
    (node.0 >= FIRST_GUEST).then(|| format!("box{}", node.0))
}

fn container_xml(guest: Node) -> Option<String> {
    let id = container(guest)?;
    Some(format!(
        "<primitive id=\"{id}\" class=\"ocf\" provider=\"heartbeat\" type=\"VirtualDomain\">\
         <operations>{}</operations><meta_attributes id=\"{id}-meta\"><nvpair id=\"{id}-node\" \
         name=\"remote-node\" value=\"{guest}\"/></meta_attributes></primitive>",
        monitor(&id, 10, "")
    ))
}

impl Connection {
    fn to_xml(self) -> String {
        let Self { node, monitor_interval, monitor_timeout, reconnect_interval } = self;
        let reconnect = reconnect_interval.map_or(String::new(), |seconds| {
            format!(
                "<nvpair id=\"{node}-reconnect\" name=\"reconnect_interval\" value=\"{seconds}s\"/>"
            )
        });
        format!(
            "<primitive id=\"{node}\" class=\"ocf\" provider=\"pacemaker\" type=\"remote\">\
             <instance_attributes id=\"{node}-params\"><nvpair id=\"{node}-server\" \
             name=\"server\" value=\"{node}\"/>{reconnect}</instance_attributes><operations>\
             <op id=\"{node}-monitor\" name=\"monitor\" interval=\"{monitor_interval}s\" \
             timeout=\"{monitor_timeout}s\"/></operations></primitive>"
        )
    }
}
