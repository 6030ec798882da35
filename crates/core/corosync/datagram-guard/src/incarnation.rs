//! The sender's side: chooses the *start* of a new incarnation, a number that increases with each
//! restart, and stamps its datagrams.

use sansio::cluster::Node;
use sansio::mutant;

use crate::Stamp;

/// The name of the state file that holds a node's last start, as eight little-endian bytes.
pub fn start_file_name(node: Node) -> String {
    format!("datagram_start_{}", node.0)
}

/// How the file with the stored start is damaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StartFileError {
    #[error("it has {len} bytes instead of 8")]
    WrongLength { len: usize },
    /// No higher start exists.
    #[error("the stored value is out of range")]
    OutOfRange,
}

/// A new incarnation whose start is not on disk yet, and which therefore cannot stamp datagrams.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Incarnation {
    sender: Node,
    start: u64,
}

impl Incarnation {
    /// Chooses the start of a new incarnation. `stored` is the content of [`start_file_name`], and
    /// `clock` is the wall clock in nanoseconds.
    ///
    /// [CRYPT-6] The start exceeds the stored one even if the clock was set back. Otherwise peers
    /// would reject this incarnation as an earlier one.
    ///
    /// # Errors
    /// The file is damaged.
    pub fn begin(sender: Node, stored: Option<&[u8]>, clock: u64) -> Result<Self, StartFileError> {
        let last = stored.map(|bytes| {
            let wrong_length = StartFileError::WrongLength { len: bytes.len() };
            bytes.try_into().map(u64::from_le_bytes).map_err(|_| wrong_length)
        });
        let min_start = match last.transpose()? {
            None => 0,
            Some(_) if mutant::active("CRYPT-6/remove") => 0,
            Some(last) if mutant::active("CRYPT-6/weaken") => last,
            Some(last) => last.checked_add(1).ok_or(StartFileError::OutOfRange)?,
        };
        Ok(Self { sender, start: clock.max(min_start) })
    }

    /// The bytes that must be durable in [`start_file_name`] before [`Self::into_stamper`] is
    /// called.
    pub fn bytes(&self) -> [u8; 8] {
        self.start.to_le_bytes()
    }

    /// [CRYPT-6] Allows datagrams to be sent. The caller must have stored [`Self::bytes`] durably.
    pub fn into_stamper(self) -> Stamper {
        Stamper { sender: self.sender, start: self.start, counter: 0 }
    }
}

/// Stamps the datagrams of an incarnation whose start is on disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stamper {
    sender: Node,
    start: u64,
    counter: u64,
}

impl Stamper {
    pub fn sender(&self) -> Node {
        self.sender
    }

    /// The stamp for the next datagram. After 2^64 - 1 datagrams this returns `None`, and the
    /// process must be restarted.
    pub fn next_stamp(&mut self) -> Option<Stamp> {
        self.counter = self.counter.checked_add(1)?;
        Some(Stamp { sender: self.sender, start: self.start, counter: self.counter })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn start(stored: Option<u64>, clock: u64) -> u64 {
        let stored = stored.map(u64::to_le_bytes);
        let incarnation =
            Incarnation::begin(Node(1), stored.as_ref().map(<[u8; 8]>::as_slice), clock).unwrap();
        assert_eq!(incarnation.bytes(), incarnation.start.to_le_bytes());
        incarnation.into_stamper().next_stamp().unwrap().start
    }

    #[test]
    fn a_clock_that_was_set_back_does_not_matter() {
        assert_eq!(start(None, 1000), 1000);
        assert_eq!(start(Some(1000), 400), 1001);
        assert_eq!(start(Some(1000), 5000), 5000);
    }

    #[test]
    fn a_damaged_file_is_an_error() {
        for damaged in [&[][..], &[1; 7], &[1; 9], &[0xff; 8]] {
            assert!(Incarnation::begin(Node(1), Some(damaged), 5).is_err(), "{damaged:?}");
        }
    }

    #[test]
    fn stamps_stop_when_the_counter_is_exhausted() {
        let mut stamper = Stamper { sender: Node(1), start: 1, counter: u64::MAX - 1 };
        assert_eq!(stamper.next_stamp().map(|s| s.counter), Some(u64::MAX));
        assert_eq!(stamper.next_stamp(), None);
    }
}
