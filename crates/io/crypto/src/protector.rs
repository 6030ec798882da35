//! Protects all udp or udpu links of one node under one key. Outgoing datagrams are stamped and
//! sealed. Incoming ones are verified, decrypted and passed to the pure [`DatagramFilter`].

use std::net::IpAddr;

use datagram_guard::{DatagramFilter, RejectReason, Rejection, Stamper};
use sansio::Mono;

use crate::envelope::Envelope;

/// Seals and opens datagrams for one incarnation of one node.
pub struct DatagramProtector {
    envelope: Envelope,
    stamper: Stamper,
    filter: DatagramFilter,
}

impl DatagramProtector {
    /// Creates the protector of a node whose own source address is `address`. `stamper` identifies
    /// the node and its incarnation, and exists only once the incarnation's start is on disk.
    pub fn new(envelope: Envelope, stamper: Stamper, address: IpAddr) -> Self {
        let filter = DatagramFilter::new(stamper.sender(), address);
        Self { envelope, stamper, filter }
    }

    /// Stamps and seals a datagram. Returns `None` if the counter is exhausted or the system
    /// provides no random numbers, in which case nothing may be sent.
    pub fn seal(&mut self, clear: &[u8]) -> Option<Vec<u8>> {
        self.envelope.seal(self.stamper.next_stamp()?, clear)
    }

    /// Returns the payload of a datagram from `from`.
    ///
    /// # Errors
    /// The datagram is rejected, and has no effect.
    pub fn open(&mut self, now: Mono, from: IpAddr, datagram: &[u8]) -> Result<Vec<u8>, Rejection> {
        let (stamp, clear) = match self.envelope.open(datagram) {
            Ok((stamp, clear)) => (Ok(stamp), clear),
            Err(reason) => (Err(reason), Vec::new()),
        };
        self.filter.check(now, from, stamp).map(|()| clear)
    }

    /// The number of rejected datagrams for each reason.
    pub fn rejection_counts(&self) -> impl Iterator<Item = (RejectReason, u64)> + '_ {
        self.filter.rejection_counts()
    }
}

#[cfg(test)]
mod tests {
    use datagram_guard::Incarnation;
    use sansio::cluster::Node;

    use super::*;
    use crate::authkey::Authkey;
    use crate::suite::{Cipher, Hash};

    fn protector(node: u32, seed: u8) -> DatagramProtector {
        let bytes: Vec<u8> = (0..=255).map(|n: u8| n.wrapping_mul(31) ^ seed).collect();
        let key = Authkey::from_bytes(&bytes).unwrap();
        let envelope = Envelope::new(&key, Hash::Sha256, Cipher::Aes256);
        let incarnation = Incarnation::begin(Node(node), None, 7).unwrap();
        DatagramProtector::new(envelope, incarnation.into_stamper(), address(node))
    }

    fn address(node: u32) -> IpAddr {
        format!("10.0.0.{node}").parse().unwrap()
    }

    #[test]
    fn only_what_a_peer_sealed_comes_through_and_once() {
        let (mut a, mut b, mut wrong_key) = (protector(1, 0), protector(2, 0), protector(3, 9));
        let mut open = |from: u32, datagram: &[u8]| {
            b.open(Mono(1), address(from), datagram).map_err(|rejection| rejection.reason)
        };
        let sealed = a.seal(b"token").unwrap();
        assert_eq!(open(1, &sealed), Ok(b"token".to_vec()));
        assert_eq!(open(1, &sealed), Err(RejectReason::Repeated));
        assert_eq!(open(3, &wrong_key.seal(b"token").unwrap()), Err(RejectReason::InvalidDigest));
        assert_eq!(open(1, b"token"), Err(RejectReason::NotAuthenticated));
        let mut tampered = a.seal(b"token").unwrap();
        tampered[40] ^= 1;
        assert_eq!(open(1, &tampered), Err(RejectReason::InvalidDigest));
        let refused: Vec<u64> = b.rejection_counts().map(|(_, count)| count).collect();
        assert_eq!(refused, [1, 2, 0, 1, 0, 0, 0]);
    }

    #[test]
    fn what_a_node_sent_cannot_be_sent_back_to_it() {
        let mut a = protector(1, 0);
        let sealed = a.seal(b"join").unwrap();
        let reason = a.open(Mono(1), address(2), &sealed).unwrap_err().reason;
        assert_eq!(reason, RejectReason::Own);
    }
}
