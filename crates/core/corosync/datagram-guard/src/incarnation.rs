//! A sender's lives, and the numbers of its datagrams.

use sansio::cluster::Node;
use sansio::mutant;

use crate::Stamp;

/// The state file that holds a node's last start: eight bytes, little-endian.
pub fn start_file(node: Node) -> String {
    format!("datagram_start_{}", node.0)
}

/// A life that has been chosen and is not on disk yet: nothing can be stamped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Life {
    sender: Node,
    start: u64,
}

impl Life {
    /// A new life: `stored` is the content of [`start_file`] as the last one left it,
    /// `clock` nanoseconds of the wall clock. A clock that was set back must not
    /// make this life look like an earlier one [CRYPT-6].
    ///
    /// # Errors
    /// The stored bytes are no start, or one that nothing can follow.
    pub fn begin(sender: Node, stored: Option<&[u8]>, clock: u64) -> Result<Self, String> {
        let last = stored.map(|bytes| {
            let bytes = bytes
                .try_into()
                .map_err(|_| format!("it has {} bytes instead of 8", bytes.len()))?;
            Ok::<u64, String>(u64::from_le_bytes(bytes))
        });
        let after = match last.transpose()? {
            None => 0,
            Some(_) if mutant::active("CRYPT-6/remove") => 0,
            Some(last) if mutant::active("CRYPT-6/weaken") => last,
            Some(last) => last.checked_add(1).ok_or("the stored value is out of range")?,
        };
        Ok(Self { sender, start: clock.max(after) })
    }

    /// What [`start_file`] must hold before [`Life::is_stored`] is called.
    pub fn bytes(&self) -> [u8; 8] {
        self.start.to_le_bytes()
    }

    /// The file is on disk: datagrams may leave [CRYPT-6].
    pub fn is_stored(self) -> Stamper {
        Stamper { sender: self.sender, start: self.start, counter: 0 }
    }
}

/// The sender's numbers, of a life that is on disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stamper {
    sender: Node,
    start: u64,
    counter: u64,
}

impl Stamper {
    /// Whose datagrams these are.
    pub fn sender(&self) -> Node {
        self.sender
    }

    /// The stamp of the next datagram; None when the life's numbers are used up
    /// and the process must be restarted (2^64 - 1 datagrams).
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
        let life = Life::begin(Node(1), stored.as_ref().map(<[u8; 8]>::as_slice), clock).unwrap();
        assert_eq!(life.bytes(), life.start.to_le_bytes());
        life.is_stored().next_stamp().unwrap().start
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
            assert!(Life::begin(Node(1), Some(damaged), 5).is_err(), "{damaged:?}");
        }
    }

    #[test]
    fn numbers_end() {
        let mut stamper = Stamper { sender: Node(1), start: 1, counter: u64::MAX - 1 };
        assert_eq!(stamper.next_stamp().map(|s| s.counter), Some(u64::MAX));
        assert_eq!(stamper.next_stamp(), None);
    }
}
