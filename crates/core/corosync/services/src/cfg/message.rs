//! The ring messages of the cfg service, in upstream's layout.

use corosync_proto::cfg::{REASON_LEN, read_kill_reason};
use corosync_proto::{Layout, Service, View};
use sansio::cluster::Node;
use sansio::edge::Conn;
use sansio::wire::Malformed;

const RING_REENABLE: u16 = 0;
const KILL_NODE: u16 = 1;
const SHUTDOWN: u16 = 2;
const RELOAD: u16 = 3;
const CRYPTO: u16 = 4;
/// Systole's extension. It is sent only in a ring whose members all support it.
const BALLOT: u16 = 64;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// Obsolete, and ignored.
    RingReenable,
    /// Makes Corosync exit on `node`.
    KillNode { node: Node, reason: String },
    /// The sender is shutting down cleanly.
    Shutdown,
    /// Makes every member reload its configuration.
    Reload {
        /// The sender's client that requested it.
        requester: Conn,
    },
    /// The sender has reached a phase in a key change.
    Crypto {
        /// See [`corosync_proto::Output::CryptoPhase`].
        phase: u32,
    },
    /// An encoded [`crate::cfg::ballot::Ballot`].
    Ballot(Vec<u8>),
}

impl Message {
    /// # Errors
    /// The message is truncated, or has an invalid length or an unknown type.
    pub fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let (number, view) = View::service_message(bytes)?;
        match number {
            RING_REENABLE => Ok(Self::RingReenable),
            KILL_NODE => {
                let node = Node(view.u32(16, "a node")?);
                Ok(Self::KillNode { node, reason: read_kill_reason(&view, 24, 32)? })
            }
            SHUTDOWN => Ok(Self::Shutdown),
            RELOAD => Ok(Self::Reload { requester: Conn(view.u64(24, "a client")?) }),
            CRYPTO => Ok(Self::Crypto { phase: view.u32(16, "a phase")? }),
            BALLOT => Ok(Self::Ballot(view.tail(16, "a ballot")?.to_vec())),
            _ => Err(Malformed { at: 0, wanted: "a known cfg message type" }),
        }
    }

    pub fn encode(&self, me: Node) -> Vec<u8> {
        let layout = |number, size| Layout::message(Service::CFG.message_id(number), size);
        match self {
            Self::RingReenable => layout(RING_REENABLE, 32).u32(16, me.0).finish(),
            Self::KillNode { node, reason } => {
                let len = reason.len().min(REASON_LEN - 1);
                let layout = layout(KILL_NODE, 288).u32(16, node.0).count(24, len);
                layout.text(32, REASON_LEN, reason).finish()
            }
            Self::Shutdown => layout(SHUTDOWN, 16).finish(),
            Self::Reload { requester } => {
                layout(RELOAD, 32).u32(16, me.0).u64(24, requester.0).finish()
            }
            Self::Crypto { phase } => layout(CRYPTO, 24).u32(16, *phase).finish(),
            Self::Ballot(bytes) => layout(BALLOT, 16).append(bytes).finish(),
        }
    }
}
