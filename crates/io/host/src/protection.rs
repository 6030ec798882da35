//! The seam where datagrams are sealed and opened: between the sockets and the
//! core, which sees clear bytes only.

use std::net::SocketAddr;
use std::time::Duration;

use sansio::Mono;
use sansio::edge::KeyStep;

/// Seals and opens the datagrams of all links of a daemon. What it refuses it
/// counts, and reports by itself, rarely enough for a flood.
pub trait Protection {
    /// The datagram as it travels; None: it may not be sent.
    fn seal(&mut self, clear: &[u8]) -> Option<Vec<u8>>;

    /// The clear bytes of what came from `from`; None: refused.
    fn open(&mut self, now: Mono, from: SocketAddr, datagram: &[u8]) -> Option<Vec<u8>>;

    /// How many datagrams were refused, by the names that the core knows.
    fn counters(&self) -> Vec<(String, u64)>;

    /// Takes a step in a change of the key. Only a core whose transport can do that asks for one.
    fn change_key(&mut self, _: KeyStep) {}
}

/// How often the core is told of counters that have changed.
const TELL_PERIOD: Duration = Duration::from_secs(1);

/// The protection of the links, if there is one.
pub(crate) struct Seam {
    protection: Option<Box<dyn Protection>>,
    last: Option<Sealed>,
    told: Vec<(String, u64)>,
    told_at: Option<Mono>,
}

/// What went to one node last: a datagram for several is sealed once, as each
/// receiver judges for itself what it has seen.
struct Sealed {
    clear: Vec<u8>,
    sealed: Vec<u8>,
    sent_to: Vec<SocketAddr>,
}

impl Seam {
    pub(crate) fn new(protection: Option<Box<dyn Protection>>) -> Self {
        Self { protection, last: None, told: Vec::new(), told_at: None }
    }

    /// What is handed to the network for `clear`; None: nothing may leave.
    pub(crate) fn seal(&mut self, to: SocketAddr, clear: Vec<u8>) -> Option<Vec<u8>> {
        let Some(protection) = &mut self.protection else { return Some(clear) };
        // One receiver would refuse the second of two that are the same.
        let again = self.last.as_mut().filter(|l| l.clear == clear && !l.sent_to.contains(&to));
        if let Some(last) = again {
            last.sent_to.push(to);
            return Some(last.sealed.clone());
        }
        let sealed = protection.seal(&clear)?;
        self.last = Some(Sealed { clear, sealed: sealed.clone(), sent_to: vec![to] });
        Some(sealed)
    }

    /// What the core is handed for a datagram; None: nothing.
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

    /// The counters, when the core has not heard of them for a while.
    pub(crate) fn news(&mut self, now: Mono) -> Option<Vec<(String, u64)>> {
        let protection = self.protection.as_ref()?;
        if self.told_at.is_some_and(|at| now - at < TELL_PERIOD) {
            return None;
        }
        self.told_at = Some(now);
        let counters = protection.counters();
        if counters == self.told {
            return None;
        }
        self.told.clone_from(&counters);
        Some(counters)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Numbers what it seals, and opens what does not begin with an X.
    #[derive(Default)]
    struct Numbers {
        sealed: u8,
        refused: u64,
    }

    impl Protection for Numbers {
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
        let mut seam = Seam::new(None);
        assert_eq!(seam.seal(to(1), vec![1, 2]), Some(vec![1, 2]));
        assert_eq!(seam.open(to(1), &[1, 2]), Some(vec![1, 2]));
        assert_eq!(seam.news(Mono(1)), None);
    }

    #[test]
    fn one_datagram_for_many_is_sealed_once_and_never_twice_for_one() {
        let mut seam = Seam::new(Some(Box::<Numbers>::default()));
        let mut number = |port, clear: &[u8]| seam.seal(to(port), clear.to_vec()).unwrap()[0];
        assert_eq!([number(1, b"a"), number(2, b"a"), number(3, b"a")], [1, 1, 1]);
        assert_eq!([number(2, b"a"), number(3, b"a"), number(3, b"b")], [2, 2, 3]);
        assert_eq!(number(3, b"a"), 4);
    }

    #[test]
    fn the_core_hears_of_changed_counters_and_not_too_often() {
        let mut seam = Seam::new(Some(Box::<Numbers>::default()));
        let at = |ms: u64| Mono(ms * 1_000_000);
        assert_eq!(seam.news(at(1)), Some(vec![("refused".into(), 0)]));
        assert_eq!(seam.open(to(1), b"Xab"), None);
        assert_eq!(seam.news(at(900)), None);
        assert_eq!(seam.news(at(1001)), Some(vec![("refused".into(), 1)]));
        assert_eq!(seam.open(to(1), b"ab"), Some(b"b".to_vec()));
        assert_eq!(seam.news(at(3000)), None);
    }

    #[test]
    fn when_nothing_may_be_sealed_nothing_leaves() {
        let mut seam = Seam::new(Some(Box::new(Numbers { sealed: u8::MAX, refused: 0 })));
        assert_eq!(seam.seal(to(1), vec![1]), None);
    }
}
