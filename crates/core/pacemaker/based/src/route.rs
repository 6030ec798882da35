//! Who handles a message, and who is told: the table of replication.
//!
//! Every change goes to all nodes as the request that it is; each performs it
//! when the group's order has it, and the node whose client asked tells the
//! client then. Whatever is neither a change nor addressed to another node is
//! done where it is asked.
//!
//! Source: `parse_local_options_v2` and `parse_peer_options_v2` of 2.1.5 and
//! 2.1.9, which agree but for what 2.1.9 calls always local.

use cib::Operation;
use sansio::mutant;

use crate::request::Request;

/// What is done with a client's request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Local {
    /// It is performed at once.
    Here,
    /// It goes to all nodes, or to the one that it names.
    Forward,
}

/// What is done with a peer's message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Peer {
    /// Nothing.
    Ignore,
    /// It is performed. The peer gets the outcome of what is no change if
    /// `reply`; the client whose request it is gets it if `notify`.
    Perform {
        /// The peer waits for the outcome.
        reply: bool,
        /// It is the request of a client of ours.
        notify: bool,
    },
    /// It is the outcome that a client of ours waits for.
    Forward,
    /// An answer to our ping.
    Pong,
    /// A peer speaks the protocol of old: everything is asked for.
    Legacy,
    /// The primary has refused our client's upgrade.
    UpgradeRefused,
}

/// What a node does with itself alone: never handed on, and no peer asks for it.
fn is_of_node(operation: Operation) -> bool {
    use Operation::{AllSecondary, Primary, Schemas, Secondary};
    matches!(operation, Primary | Secondary | AllSecondary | Schemas)
}

/// What becomes of a client's request; `own` is this node's name.
pub fn local(operation: Operation, host: Option<&str>, own: &str, stand_alone: bool) -> Local {
    let elsewhere = host.is_some_and(|host| !host.eq_ignore_ascii_case(own));
    if is_of_node(operation) || stand_alone || !(operation.modifies() || elsewhere) {
        Local::Here
    } else {
        Local::Forward
    }
}

/// What becomes of a peer's message; `own` is this node's name.
///
/// [BASED-3] What a node does with itself alone, no peer can ask it to.
pub fn peer(operation: Operation, request: &Request, own: &str, primary: bool) -> Peer {
    let of_node = is_of_node(operation) && !mutant::active("BASED-3/remove");
    if of_node && !(mutant::active("BASED-3/weaken") && operation == Operation::Primary) {
        return Peer::Ignore;
    }
    let is_own = |name: Option<&str>| name.is_some_and(|name| name.eq_ignore_ascii_case(own));
    let reply_to = request.attr("cib_isreplyto");
    let is_reply = is_own(reply_to);
    let mut asker = request.attr("cib_delegated_from");
    match operation {
        // Who sends everything says for whom.
        Operation::Replace => {
            asker = reply_to.or(asker);
            return addressed(operation, request, own, is_own(asker));
        }
        Operation::SyncAll => {}
        Operation::Ping if is_reply => return Peer::Pong,
        Operation::Upgrade => {
            let limited = request.attr("cib_schema_max").is_some();
            if request.attr("cib_upgrade_rc").is_some() {
                return if is_reply { Peer::UpgradeRefused } else { Peer::Ignore };
            }
            if limited || primary {
                return addressed(operation, request, own, is_own(asker));
            }
            return Peer::Ignore;
        }
        _ if request.is_update() => return Peer::Legacy,
        _ if is_reply && operation.modifies() => return Peer::Ignore,
        // A reply to it ends us, if we asked.
        Operation::Shutdown => return Peer::Perform { reply: reply_to.is_none(), notify: false },
        _ => {}
    }
    if is_reply {
        return Peer::Forward;
    }
    addressed(operation, request, own, is_own(asker))
}

/// What is for one node is performed by that node alone; a ping is answered by
/// all, anything else that is for all by nobody.
fn addressed(operation: Operation, request: &Request, own: &str, notify: bool) -> Peer {
    let for_us = request.host().map(|host| host.eq_ignore_ascii_case(own));
    let reply = !operation.modifies() && (for_us.is_some() || operation == Operation::Ping);
    match for_us {
        Some(false) => Peer::Ignore,
        Some(true) | None => Peer::Perform { reply, notify },
    }
}

#[cfg(test)]
mod tests;
#[cfg(all(test, debug_assertions))]
pub(crate) use tests::RULES;
