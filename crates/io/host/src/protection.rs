//! The hook that encrypts and authenticates datagrams. It sits between the sockets and the core,
//! which sees only clear text.

use std::net::SocketAddr;
use std::time::Duration;

use sansio::Mono;
use sansio::edge::KeyStep;

/// Seals (encrypts and signs) and opens the datagrams of all of a daemon's links. The
/// implementation counts the datagrams that it rejects, and logs them with a rate limit.
pub trait Protection {
    /// Returns the datagram to send, or `None` if it must not be sent.
    fn seal(&mut self, clear: &[u8]) -> Option<Vec<u8>>;

    /// Returns the clear text of a datagram from `from`, or `None` if it is rejected.
    fn open(&mut self, now: Mono, from: SocketAddr, datagram: &[u8]) -> Option<Vec<u8>>;

    /// The counts of rejected datagrams, under the names that the core expects.
    fn counters(&self) -> Vec<(String, u64)>;

    /// Executes one step of a key change. The core requests this only if its transport supports it.
    fn change_key(&mut self, _: KeyStep) {}
}

/// The shortest interval between two `Input::Counters`.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// Applies a daemon's [`Protection`]. Without one, datagrams pass unchanged.
pub(crate) struct ProtectionLayer {
    protection: Option<Box<dyn Protection>>,
    last: Option<Sealed>,
    reported: Vec<(String, u64)>,
    checked_at: Option<Mono>,
}

/// The last sealed datagram. One that goes to several nodes is sealed only once, which is safe
/// because each receiver has its own replay window.
struct Sealed {
    clear: Vec<u8>,
    sealed: Vec<u8>,
    sent_to: Vec<SocketAddr>,
}

impl ProtectionLayer {
    pub(crate) fn new(protection: Option<Box<dyn Protection>>) -> Self {
        Self { protection, last: None, reported: Vec::new(), checked_at: None }
    }

    /// Returns the bytes to send, or `None` if nothing may be sent.
    pub(crate) fn seal(&mut self, to: SocketAddr, clear: Vec<u8>) -> Option<Vec<u8>> {
        let Some(protection) = &mut self.protection else { return Some(clear) };
        // A second copy for the same receiver must be sealed again, or it would be rejected as a
        // replay.
        let reusable = self.last.as_mut().filter(|l| l.clear == clear && !l.sent_to.contains(&to));
        if let Some(last) = reusable {
            last.sent_to.push(to);
            return Some(last.sealed.clone());
        }
        let sealed = protection.seal(&clear)?;
        self.last = Some(Sealed { clear, sealed: sealed.clone(), sent_to: vec![to] });
        Some(sealed)
    }

    /// Returns the bytes for the core, or `None` if the datagram is rejected.
    pub(crate) fn open(&mut self, from: SocketAddr, datagram: &[u8]) -> Option<Vec<u8>> {
        match &mut self.protection {
            None => Some(datagram.to_vec()),
            Some(protection) => protection.open(crate::clock::mono(), from, datagram),
        }
    }

    pub(crate) fn change_key(&mut self, step: KeyStep) {
        self.last = None;
        if let Some(protection) = &mut self.protection {
            protection.change_key(step);
        }
    }

    /// Returns the counters if they have changed, at most once per [`REPORT_INTERVAL`].
    pub(crate) fn changed_counters(&mut self, now: Mono) -> Option<Vec<(String, u64)>> {
        let protection = self.protection.as_ref()?;
        if self.checked_at.is_some_and(|at| now - at < REPORT_INTERVAL) {
            return None;
        }
        self.checked_at = Some(now);
        let counters = protection.counters();
        if counters == self.reported {
            return None;
        }
        self.reported.clone_from(&counters);
        Some(counters)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Prefixes each sealed datagram with a number, and rejects those that start with an X.
    #[derive(Default)]
    struct FakeProtection {
        sealed: u8,
        refused: u64,
    }

    impl Protection for FakeProtection {
        fn seal(&mut self, clear: &[u8]) -> Option<Vec<u8>> {
            self.sealed = self.sealed.checked_add(1)?;
            Some([&[self.sealed], clear].concat())
        }

        fn open(&mut self, _: Mono, _: SocketAddr, datagram: &[u8]) -> Option<Vec<u8>> {
            let is_good = datagram.first() != Some(&b'X');
            self.refused += u64::from(!is_good);
            is_good.then(|| datagram[1..].to_vec())
        }

        fn counters(&self) -> Vec<(String, u64)> {
            vec![("refused".into(), self.refused)]
        }
    }

    fn to(port: u16) -> SocketAddr {
        ([10, 0, 0, 1], port).into()
    }

    #[test]
    fn without_protection_bytes_pass_as_they_are() {
        let mut layer = ProtectionLayer::new(None);
        assert_eq!(layer.seal(to(1), vec![1, 2]), Some(vec![1, 2]));
        assert_eq!(layer.open(to(1), &[1, 2]), Some(vec![1, 2]));
        assert_eq!(layer.changed_counters(Mono(1)), None);
    }

    #[test]
    fn one_datagram_for_many_is_sealed_once_and_never_twice_for_one() {
        let mut layer = ProtectionLayer::new(Some(Box::<FakeProtection>::default()));
        let mut number = |port, clear: &[u8]| layer.seal(to(port), clear.to_vec()).unwrap()[0];
        assert_eq!([number(1, b"a"), number(2, b"a"), number(3, b"a")], [1, 1, 1]);
        assert_eq!([number(2, b"a"), number(3, b"a"), number(3, b"b")], [2, 2, 3]);
        assert_eq!(number(3, b"a"), 4);
    }

    #[test]
    fn changed_counters_are_reported_with_a_rate_limit() {
        let mut layer = ProtectionLayer::new(Some(Box::<FakeProtection>::default()));
        let at = |ms: u64| Mono(ms * 1_000_000);
        assert_eq!(layer.changed_counters(at(1)), Some(vec![("refused".into(), 0)]));
        assert_eq!(layer.open(to(1), b"Xab"), None);
        assert_eq!(layer.changed_counters(at(900)), None);
        assert_eq!(layer.changed_counters(at(1001)), Some(vec![("refused".into(), 1)]));
        assert_eq!(layer.open(to(1), b"ab"), Some(b"b".to_vec()));
        assert_eq!(layer.changed_counters(at(3000)), None);
    }

    #[test]
    fn a_datagram_that_cannot_be_sealed_is_not_sent() {
        let mut layer =
            ProtectionLayer::new(Some(Box::new(FakeProtection { sealed: u8::MAX, refused: 0 })));
        assert_eq!(layer.seal(to(1), vec![1]), None);
    }
}
