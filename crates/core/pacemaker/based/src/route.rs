//! Decides which nodes execute a request, and which client or peer gets the reply.
//!
//! A change is broadcast as the original request [BASED-10]. Every node executes it in delivery
//! order, and the client's node then replies. Any other request is executed locally, unless it is
//! addressed to another node.
//!
//! Sources: `parse_local_options_v2` and `parse_peer_options_v2` of Pacemaker 2.1.5 and 2.1.9. They
//! differ only in the operations that 2.1.9 treats as always local.

use cib::Operation;
use sansio::mutant;

use crate::request::Request;

/// What to do with a client's request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClientRoute {
    /// Execute it on this node immediately.
    Execute,
    /// Send it to all nodes, or to the one that it names.
    Forward,
}

/// What to do with a message from the process group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PeerRoute {
    Ignore,
    /// Execute it on this node.
    Execute {
        /// The sender waits for the result. This is never the case for a change.
        reply_to_peer: bool,
        /// The request came from a client of this node.
        reply_to_client: bool,
    },
    /// It is the reply that a client of this node is waiting for.
    RelayReply,
    /// It is a reply to this node's ping.
    PingReply,
    /// The peer uses the protocol from before Pacemaker 1.1.12, so a full sync is needed
    /// [BASED-13].
    LegacyUpdate,
    /// The primary has rejected an upgrade that a client of this node requested.
    UpgradeRejected,
}

/// Whether an operation concerns only this node, and so is never forwarded.
fn is_node_local(operation: Operation) -> bool {
    use Operation::{AllSecondary, Primary, Schemas, Secondary};
    matches!(operation, Primary | Secondary | AllSecondary | Schemas)
}

pub(crate) fn client_request(
    operation: Operation,
    host: Option<&str>,
    local_name: &str,
    stand_alone: bool,
) -> ClientRoute {
    let is_for_other_node = host.is_some_and(|host| !host.eq_ignore_ascii_case(local_name));
    if is_node_local(operation) || stand_alone || !(operation.modifies() || is_for_other_node) {
        ClientRoute::Execute
    } else {
        ClientRoute::Forward
    }
}

/// [BASED-3] Routes a peer's message. A peer cannot request a node-local operation.
pub(crate) fn peer_message(
    operation: Operation,
    request: &Request,
    local_name: &str,
    primary: bool,
) -> PeerRoute {
    let node_local = is_node_local(operation) && !mutant::active("BASED-3/remove");
    if node_local && !(mutant::active("BASED-3/weaken") && operation == Operation::Primary) {
        return PeerRoute::Ignore;
    }
    let is_local =
        |name: Option<&str>| name.is_some_and(|name| name.eq_ignore_ascii_case(local_name));
    let reply_to = request.attr("cib_isreplyto");
    let is_reply = is_local(reply_to);
    let mut requester = request.attr("cib_delegated_from");
    match operation {
        // A full sync names the node that requested it in `cib_isreplyto`.
        Operation::Replace => {
            requester = reply_to.or(requester);
            return route_by_host(operation, request, local_name, is_local(requester));
        }
        Operation::SyncAll => {}
        Operation::Ping if is_reply => return PeerRoute::PingReply,
        Operation::Upgrade => {
            let has_target = request.attr("cib_schema_max").is_some();
            if request.attr("cib_upgrade_rc").is_some() {
                return if is_reply { PeerRoute::UpgradeRejected } else { PeerRoute::Ignore };
            }
            if has_target || primary {
                return route_by_host(operation, request, local_name, is_local(requester));
            }
            return PeerRoute::Ignore;
        }
        // Only a full sync may have the `cib_update` flag, and a change never gets a reply from a
        // peer.
        _ if request.is_global_update() => return PeerRoute::LegacyUpdate,
        _ if is_reply && operation.modifies() => return PeerRoute::Ignore,
        // A peer's shutdown request gets an acknowledgement. An acknowledgement gets no reply, and
        // completes this node's own shutdown.
        Operation::Shutdown => {
            return PeerRoute::Execute {
                reply_to_peer: reply_to.is_none(),
                reply_to_client: false,
            };
        }
        _ => {}
    }
    if is_reply {
        return PeerRoute::RelayReply;
    }
    route_by_host(operation, request, local_name, is_local(requester))
}

/// Routes a request by its `cib_host`. A request that names a node is executed only there, and gets
/// a reply unless it is a change. A broadcast is executed by all nodes, and gets replies only if it
/// is a ping.
fn route_by_host(
    operation: Operation,
    request: &Request,
    local_name: &str,
    reply_to_client: bool,
) -> PeerRoute {
    let is_for_local_node = request.host().map(|host| host.eq_ignore_ascii_case(local_name));
    let reply_to_peer =
        !operation.modifies() && (is_for_local_node.is_some() || operation == Operation::Ping);
    match is_for_local_node {
        Some(false) => PeerRoute::Ignore,
        Some(true) | None => PeerRoute::Execute { reply_to_peer, reply_to_client },
    }
}

#[cfg(test)]
mod tests;
#[cfg(all(test, debug_assertions))]
pub(crate) use tests::RULES;
