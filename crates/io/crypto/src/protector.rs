//! All links of one node under one key: what leaves is stamped and sealed, what
//! comes in is verified, decrypted, and judged by the pure [`Gate`].

use std::net::IpAddr;

use datagram_guard::{Gate, Refusal, Stamper, Why};
use sansio::Mono;

use crate::envelope::Envelope;

/// Sealing and opening for one life of one node.
pub struct Shield {
    envelope: Envelope,
    stamper: Stamper,
    gate: Gate,
}

impl Shield {
    /// The node and its life are those of `stamper`, which exists only when the
    /// life's start is on disk; it sends from `address`.
    pub fn new(envelope: Envelope, stamper: Stamper, address: IpAddr) -> Self {
        let gate = Gate::new(stamper.sender(), address);
        Self { envelope, stamper, gate }
    }

    /// A datagram as it travels; None when the numbers of this life are used up
    /// or the system has no random numbers: nothing may be sent then.
    pub fn seal(&mut self, clear: &[u8]) -> Option<Vec<u8>> {
        self.envelope.seal(self.stamper.next_stamp()?, clear)
    }

    /// The clear bytes of a datagram that came from `from`.
    ///
    /// # Errors
    /// It is refused; nothing of it was believed.
    pub fn open(&mut self, now: Mono, from: IpAddr, datagram: &[u8]) -> Result<Vec<u8>, Refusal> {
        let (stamp, clear) = match self.envelope.open(datagram) {
            Ok((stamp, clear)) => (Ok(stamp), clear),
            Err(why) => (Err(why), Vec::new()),
        };
        self.gate.judge(now, from, stamp).map(|()| clear)
    }

    /// How many datagrams were refused, by reason.
    pub fn refused(&self) -> impl Iterator<Item = (Why, u64)> + '_ {
        self.gate.refused()
    }
}

#[cfg(test)]
mod tests {
    use datagram_guard::Life;
    use sansio::cluster::Node;

    use super::*;
    use crate::authkey::Authkey;
    use crate::suite::{Cipher, Hash};

    fn shield(node: u32, seed: u8) -> Shield {
        let bytes: Vec<u8> = (0..=255).map(|n: u8| n.wrapping_mul(31) ^ seed).collect();
        let key = Authkey::from_bytes(&bytes).unwrap();
        let envelope = Envelope::new(&key, Hash::Sha256, Cipher::Aes256);
        let life = Life::begin(Node(node), None, 7).unwrap();
        Shield::new(envelope, life.is_stored(), address(node))
    }

    fn address(node: u32) -> IpAddr {
        format!("10.0.0.{node}").parse().unwrap()
    }

    #[test]
    fn only_what_a_peer_sealed_comes_through_and_once() {
        let (mut a, mut b, mut stranger) = (shield(1, 0), shield(2, 0), shield(3, 9));
        let mut open = |from: u32, datagram: &[u8]| {
            b.open(Mono(1), address(from), datagram).map_err(|refusal| refusal.why)
        };
        let sealed = a.seal(b"token").unwrap();
        assert_eq!(open(1, &sealed), Ok(b"token".to_vec()));
        assert_eq!(open(1, &sealed), Err(Why::Repeated));
        assert_eq!(open(3, &stranger.seal(b"token").unwrap()), Err(Why::InvalidDigest));
        assert_eq!(open(1, b"token"), Err(Why::NotAuthenticated));
        let mut tampered = a.seal(b"token").unwrap();
        tampered[40] ^= 1;
        assert_eq!(open(1, &tampered), Err(Why::InvalidDigest));
        let refused: Vec<u64> = b.refused().map(|(_, count)| count).collect();
        assert_eq!(refused, [1, 2, 0, 1, 0, 0, 0]);
    }

    #[test]
    fn what_a_node_sent_cannot_be_sent_back_to_it() {
        let mut a = shield(1, 0);
        let sealed = a.seal(b"join").unwrap();
        let why = a.open(Mono(1), address(2), &sealed).unwrap_err().why;
        assert_eq!(why, Why::Own);
    }
}
