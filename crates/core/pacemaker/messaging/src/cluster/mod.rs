//! The format of Pacemaker's messages between nodes, and the peer cache.
//!
//! Each clustered daemon joins a Corosync process group (CPG) and sends XML to one member or to
//! all. A [`Message`] wraps the XML in a fixed header and compresses it if it is large. The
//! [`PeerCache`] tracks each node's ID and name, whether it is a cluster member, and whether the
//! daemon's peer is running on it.
//!
//! ```text
//!   Corosync ── CPG changes, quorum notifications ──▶ PeerCache ──▶ PeerEvent
//!            ── bytes ──▶ Message::decode ──▶ XML, if it is addressed to this node
//!   XML ──▶ Message::encode ──▶ bytes ──▶ Corosync
//! ```
//!
//! [`crate::cpg`] manages the connection to Corosync. The requirements are in
//! `docs/spec/messages.md`.
//!
//! Sources: recordings of Pacemaker 2.1.5's daemons on a Corosync 3.1.7 ring;
//! layouts and orders of checks as in `lib/cluster/cpg.c` and
//! `lib/cluster/membership.c` of 2.1.5 and 2.1.9.

mod compress;
mod kind;
mod message;
mod peers;

pub use compress::{COMPRESS_FROM, CompressError, TEXT_MAX, compress, decompress};
pub use kind::DaemonType;
pub use message::{
    Destination, HEADER_LEN, LocalAddress, Message, MessageError, NAME_MAX, ReceivedMessage, Sender,
};
pub use peers::{
    ChangeReason, ConfiguredNode, GroupMember, KnownNode, MemberChange, MembershipState,
    NodelistError, Peer, PeerCache, PeerEvent, PeerKey, Processes, RemoteNode, name_from_nodelist,
};

/// The mutants of this module's safety requirements.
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
    /// Each mutant must fail at least one of the tests of the safety requirements.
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
