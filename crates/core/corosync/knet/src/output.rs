//! What the transport and its links queue for their owner.

use std::net::SocketAddr;

use sansio::edge::Level;

use crate::NodeId;

/// A command or event for the transport's owner.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Encrypt and send a packet.
    Send {
        /// The link whose socket sends it.
        link: u8,
        to: SocketAddr,
        /// The clear packet.
        bytes: Vec<u8>,
    },
    /// Log a line.
    Log { level: Level, text: String },
    /// A link has come up or gone down, or has another MTU.
    StatusChanged,
    /// The heartbeats of a link have begun or stopped to be answered.
    LinkChanged { node: NodeId, link: u8, up: bool },
    /// Messages can now reach this peer.
    Reachable(NodeId),
    /// Recent messages may have been lost, and sending them again is likely to succeed. The owner
    /// should retransmit urgent messages, such as the token.
    Resend,
}
