//! Pacemaker's messages between nodes, and what a daemon knows of its peers.
//!
//! Every daemon of the resource manager is a member of a process group of the
//! membership daemon and sends texts (XML) to all members or to one. Around
//! each text stands a fixed head, [`Message`]; long texts are compressed.
//! [`Peers`] keeps who the nodes are: their numbers and names, whether they are
//! members, and whether the daemon's counterpart runs on them.
//!
//! ```text
//!   membership daemon ── group changes, views of quorum ──▶ Peers ──▶ PeerEvent
//!                     ── bytes ──▶ Message::decode ──▶ text, if it is for us
//!   text ──▶ Message::encode ──▶ bytes ──▶ membership daemon
//! ```
//!
//! Everything here is pure; the `cluster` crate holds the conversation with the
//! membership daemon. `docs/spec/messages.md` has the rules.
//!
//! Sources: recordings of Pacemaker 2.1.5's daemons on a Corosync 3.1.7 ring;
//! layouts and orders of checks as in `lib/cluster/cpg.c` and
//! `lib/cluster/membership.c` of 2.1.5 and 2.1.9.

mod compress;
mod kind;
mod message;
mod peers;

pub use compress::{COMPRESS_FROM, CompressError, TEXT_MAX, compress, decompress};
pub use kind::Kind;
pub use message::{
    Destination, HEAD_LEN, Local, Message, MessageError, NAME_MAX, Received, Sender,
};
pub use peers::{
    ConfiguredNode, Known, Leaving, Member, Peer, PeerEvent, PeerKey, Peers, Processes, Reason,
    RemoteNode, State, name_from_nodelist,
};

/// The mutations of the specification.
pub const MUTANTS: &[&str] = &[
    "MSG-1/remove",
    "MSG-1/weaken",
    "MSG-2/remove",
    "MSG-2/weaken",
    "MSG-3/remove",
    "MSG-3/weaken",
    "MSG-4/remove",
    "MSG-4/weaken",
];

#[cfg(test)]
mod tests {
    /// Every planted mistake makes one of the rules' tests fail.
    #[cfg(debug_assertions)]
    #[test]
    fn every_mutant_is_found() {
        let rules = [crate::cluster::message::RULES, crate::cluster::peers::RULES].concat();
        for mutant in crate::cluster::MUTANTS {
            sansio::mutant::set(Some(mutant));
            let found = rules.iter().any(|rule| std::panic::catch_unwind(rule).is_err());
            sansio::mutant::set(None);
            assert!(found, "{mutant} survives");
        }
    }
}
