//! Process groups over the ring: packing, fragments, and who a message is for.

mod address;
mod assemble;
mod pack;

pub use address::Group;
pub(crate) use assemble::Assembler;
pub use assemble::Delivery;
pub use pack::{Class, QueueLevel, SubmitError};
pub(crate) use pack::{Lanes, Submission};

/// What stands before the lengths of the packed messages: version, type,
/// fragment marks and count.
const FRAME_LEN: usize = 8;

/// The longest message that is put together from fragments; a sender whose
/// message grows beyond this is not believed.
const ASSEMBLY_MAX: usize = 16 << 20;

/// What remains of a network MTU for ordered messages with their headers: the
/// reference takes off the IP and UDP headers and room for two of its own, so
/// that a message still fits when recovery wraps it in another.
pub(crate) fn frame_room(netmtu: usize, ipv6: bool) -> usize {
    let network = if ipv6 { 48 } else { 28 };
    netmtu.saturating_sub(network + 2 * crate::message::MCAST_LEN).max(FRAME_LEN + 256)
}

/// What cfg's status calls a link's mtu: bytes that a network MTU leaves beside
/// room for two of the ring's headers. Those of IP and UDP are not taken off, as
/// the reference does not know the address family yet when it computes it.
pub fn shown_mtu(netmtu: u32) -> u32 {
    let headers = u32::try_from(2 * crate::message::MCAST_LEN).unwrap_or(u32::MAX);
    netmtu.saturating_sub(headers)
}
