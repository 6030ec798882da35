//! What the transport and its links queue for their owner.

use std::net::SocketAddr;

use sansio::edge::Level;

use crate::NodeId;

/// What the transport wants done, or has found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Encrypt and send a packet.
    Send {
        /// The link whose socket sends it.
        link: u8,
        /// The receiver.
        to: SocketAddr,
        /// The clear packet.
        bytes: Vec<u8>,
    },
    /// Log a line.
    Log {
        /// Its importance.
        level: Level,
        /// Its text.
        text: String,
    },
    /// A link has come up or gone down, or has another MTU.
    StatusChanged,
    /// Messages can now reach this peer.
    Reachable(NodeId),
    /// Recent messages may be lost, and a repetition has better chances. Repeat what is urgent.
    Resend,
}
