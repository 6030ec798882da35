//! The one or two keys that a driver holds. `None` stands for clear text.

/// The key for sending, and during a rotation a second one for receiving.
#[derive(Clone, Debug)]
pub struct Keyring<K> {
    current: Option<K>,
    second: Second<K>,
}

#[derive(Clone, Debug)]
enum Second<K> {
    Absent,
    Next(Option<K>),
    Previous(Option<K>),
}

impl<K> Keyring<K> {
    /// A keyring with one key.
    pub fn new(key: Option<K>) -> Self {
        Self { current: key, second: Second::Absent }
    }

    /// The key for sending.
    pub fn current(&self) -> Option<&K> {
        self.current.as_ref()
    }

    /// Accepts packets under a new key too.
    pub fn load(&mut self, key: Option<K>) {
        self.second = Second::Next(key);
    }

    /// Sends with the key that was loaded, and still accepts the old one.
    pub fn activate(&mut self) {
        if let Second::Next(next) = &mut self.second {
            let previous = std::mem::replace(&mut self.current, next.take());
            self.second = Second::Previous(previous);
        }
    }

    /// Drops the old key.
    pub fn retire(&mut self) {
        if matches!(self.second, Second::Previous(_)) {
            self.second = Second::Absent;
        }
    }

    /// [KNET-21] Tries the keys on a packet. One under the new key activates that key, because
    /// upstream's nodes drop their old one without waiting for their peers.
    pub fn open<T>(&mut self, mut try_key: impl FnMut(Option<&K>) -> Option<T>) -> Option<T> {
        let (Second::Next(second) | Second::Previous(second)) = &self.second else {
            return try_key(self.current.as_ref());
        };
        let mut keys = [(self.current.as_ref(), false), (second.as_ref(), true)];
        // Clear text comes last, because a packet that only has a MAC looks like a clear one.
        keys.sort_by_key(|(key, _)| key.is_none());
        let (opened, by_second) =
            keys.into_iter().find_map(|(key, is_second)| Some((try_key(key)?, is_second)))?;
        if by_second {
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
    fn a_key_is_tried_before_clear_text() {
        let mut ring = Keyring::new(None);
        ring.load(Some(2));
        assert_eq!(ring.open(|key| Some(key.copied())), Some(Some(2)));
    }
}
