//! The process group layer, Corosync's totempg: it addresses messages to groups, packs and
//! fragments them into frames, and reassembles them. A *frame* is the content of one ordered
//! message.

mod address;
mod assemble;
mod pack;

pub use address::Group;
pub(crate) use assemble::Assembler;
pub use assemble::Delivery;
pub use pack::{MessageClass, QueueLevel, SubmitError};
pub(crate) use pack::{SendQueues, Submission};

/// The length of a frame's header: version, type, two fragment numbers and the count of pieces.
const FRAME_HEADER_LEN: usize = 8;

/// The longest message that is reassembled from fragments. A longer one is discarded.
const MAX_ASSEMBLY_LEN: usize = 16 << 20;

/// The length of the longest frame for a network MTU. Like upstream, this subtracts the IP and UDP
/// headers and two ordered-message headers, so that a message still fits when recovery encapsulates
/// it.
pub(crate) fn frame_capacity(netmtu: usize, ipv6: bool) -> usize {
    let network = if ipv6 { 48 } else { 28 };
    netmtu.saturating_sub(network + 2 * crate::message::MCAST_LEN).max(FRAME_HEADER_LEN + 256)
}

/// The MTU that cfg reports in a link's status: the network MTU less two ordered-message headers.
/// The IP and UDP headers are not subtracted, because upstream computes the value before it knows
/// the address family.
pub fn reported_mtu(netmtu: u32) -> u32 {
    let headers = u32::try_from(2 * crate::message::MCAST_LEN).unwrap_or(u32::MAX);
    netmtu.saturating_sub(headers)
}
