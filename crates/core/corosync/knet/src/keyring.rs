//! The keys that a driver holds. `None` stands for clear text.

/// How many earlier keys are kept when one change overtakes another.
const EARLIER_MAX: usize = 4;

/// A key, or clear text.
type Slot<K> = Option<K>;

/// The key for sending, and during a rotation others for receiving.
#[derive(Clone, Debug)]
pub struct Keyring<K> {
    current: Slot<K>,
    /// The key that has been loaded but not activated.
    next: Option<Slot<K>>,
    /// Keys that were used for sending, or loaded and then replaced. The oldest comes first.
    earlier: Vec<Slot<K>>,
}

impl<K> Keyring<K> {
    /// A keyring with one key.
    pub fn new(key: Option<K>) -> Self {
        Self { current: key, next: None, earlier: Vec::new() }
    }

    /// The key for sending.
    pub fn current(&self) -> Option<&K> {
        self.current.as_ref()
    }

    /// [KNET-20] Accepts packets under a new key too. The key of an unfinished change is still
    /// accepted, but never used for sending, because some members may lack it.
    pub fn load(&mut self, key: Option<K>) {
        self.earlier.extend(self.next.replace(key));
        self.earlier.drain(..self.earlier.len().saturating_sub(EARLIER_MAX));
    }

    /// Sends with the key that was loaded, and still accepts the old one.
    pub fn activate(&mut self) {
        if let Some(next) = self.next.take() {
            self.earlier.push(std::mem::replace(&mut self.current, next));
        }
    }

    /// Drops the earlier keys.
    pub fn retire(&mut self) {
        self.earlier.clear();
    }

    /// [KNET-21] Calls `try_key` with each key until it opens the packet, and returns its result. A
    /// packet under the newly loaded key activates that key, because upstream's nodes drop their
    /// old key without waiting for their peers.
    pub fn open<T>(&mut self, mut try_key: impl FnMut(Option<&K>) -> Option<T>) -> Option<T> {
        let keys = std::iter::once((&self.current, false))
            .chain(self.next.iter().map(|key| (key, true)))
            .chain(self.earlier.iter().map(|key| (key, false)));
        // Clear text comes last, because a packet that only has a MAC looks like a clear one.
        let clear = keys.clone().filter(|(key, _)| key.is_none());
        let mut keys = keys.filter(|(key, _)| key.is_some()).chain(clear);
        let (opened, is_next) =
            keys.find_map(|(key, is_next)| Some((try_key(key.as_ref())?, is_next)))?;
        if is_next {
            self.activate();
        }
        Some(opened)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn accepts(ring: &mut Keyring<u8>, key: u8) -> bool {
        ring.open(|own| (own == Some(&key)).then_some(())).is_some()
    }

    #[test]
    fn both_keys_are_accepted_until_the_old_one_is_retired() {
        let mut ring = Keyring::new(Some(1));
        assert!(!accepts(&mut ring, 2));
        ring.load(Some(2));
        ring.retire();
        assert!(accepts(&mut ring, 1) && ring.current() == Some(&1));
        assert!(accepts(&mut ring, 2) && ring.current() == Some(&2));
        ring.activate();
        assert!(accepts(&mut ring, 1) && ring.current() == Some(&2));
        ring.retire();
        assert!(!accepts(&mut ring, 1) && accepts(&mut ring, 2));
    }

    #[test]
    fn the_key_of_an_overtaken_change_is_accepted_but_not_used() {
        let mut ring = Keyring::new(Some(1));
        ring.load(Some(2));
        ring.load(Some(3));
        assert!(accepts(&mut ring, 2) && ring.current() == Some(&1));
        ring.activate();
        assert!(accepts(&mut ring, 1) && accepts(&mut ring, 2) && ring.current() == Some(&3));
        ring.retire();
        assert!(!accepts(&mut ring, 1) && !accepts(&mut ring, 2));
    }

    #[test]
    fn a_key_is_tried_before_clear_text() {
        let mut ring = Keyring::new(None);
        ring.load(Some(2));
        assert_eq!(ring.open(|key| Some(key.copied())), Some(Some(2)));
    }
}
