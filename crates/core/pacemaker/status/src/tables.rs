//! The order in which the reference hands out what it keeps by name.
//!
//! Pacemaker 2.1.5 keeps names in GLib's hash tables and prints them as they
//! lie there. People and scripts have got used to that order, so this is the
//! same table: its hash (`pcmk__str_hash` in `lib/common/strings.c`), its sizes
//! and its way of looking for room (GLib 2.74). Nothing is ever removed.

/// Sizes are powers of two from here on.
const SMALLEST_SHIFT: usize = 3;

/// What the hash is divided by at each size.
const MODULI: [u32; 32] = [
    1,
    2,
    3,
    7,
    13,
    31,
    61,
    127,
    251,
    509,
    1021,
    2039,
    4093,
    8191,
    16381,
    32749,
    65521,
    131_071,
    262_139,
    524_287,
    1_048_573,
    2_097_143,
    4_194_301,
    8_388_593,
    16_777_213,
    33_554_393,
    67_108_859,
    134_217_689,
    268_435_399,
    536_870_909,
    1_073_741_789,
    2_147_483_647,
];

/// Values by name.
#[derive(Clone, Debug)]
pub struct Table<V> {
    slots: Vec<Option<Entry<V>>>,
    shift: usize,
    count: usize,
}

#[derive(Clone, Debug)]
struct Entry<V> {
    hash: u32,
    name: String,
    value: V,
}

impl<V> Default for Table<V> {
    fn default() -> Self {
        Self { slots: empty(SMALLEST_SHIFT), shift: SMALLEST_SHIFT, count: 0 }
    }
}

fn empty<V>(shift: usize) -> Vec<Option<Entry<V>>> {
    std::iter::repeat_with(|| None).take(1 << shift).collect()
}

impl<V> Table<V> {
    /// How many there are.
    pub fn len(&self) -> usize {
        self.count
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// The value of a name.
    pub fn get(&self, name: &str) -> Option<&V> {
        let at = self.slot(hash(name), name);
        self.slots[at].as_ref().map(|entry| &entry.value)
    }

    /// The value of a name, which is made when there is none.
    pub fn get_or_insert_with(&mut self, name: &str, make: impl FnOnce() -> V) -> &mut V {
        if self.get(name).is_none() {
            self.insert(name, make());
        }
        let at = self.slot(hash(name), name);
        &mut self.slots[at].as_mut().expect("just seen to").value
    }

    /// Sets the value of a name; a name that is there keeps its place.
    pub fn insert(&mut self, name: &str, value: V) {
        let hash = hash(name);
        let at = self.slot(hash, name);
        let is_new = self.slots[at].is_none();
        self.slots[at] = Some(Entry { hash, name: name.to_owned(), value });
        if is_new {
            self.count += 1;
            if self.slots.len() <= self.count + self.count / 16 {
                self.grow();
            }
        }
    }

    /// All, as the reference goes through them.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &V)> {
        self.slots.iter().flatten().map(|entry| (entry.name.as_str(), &entry.value))
    }

    /// Where a name is, or would come.
    fn slot(&self, hash: u32, name: &str) -> usize {
        let is_here = |entry: &Entry<V>| entry.hash == hash && entry.name == name;
        let mut at = start(hash, self.shift);
        let mut step = 0;
        while self.slots[at].as_ref().is_some_and(|entry| !is_here(entry)) {
            step += 1;
            at = (at + step) & (self.slots.len() - 1);
        }
        at
    }

    /// A larger table. Entries are moved in the order in which they lie; one
    /// that finds another in its new place, which was not moved yet, takes the
    /// place, and that one is moved next.
    fn grow(&mut self) {
        let wanted = self.count * 4 / 3;
        let bits = usize::try_from(usize::BITS - wanted.leading_zeros()).unwrap_or(SMALLEST_SHIFT);
        self.shift = bits.max(SMALLEST_SHIFT).min(MODULI.len() - 1);
        let old = self.slots.len();
        let size = 1 << self.shift;
        self.slots.resize_with(size.max(old), || None);
        let mut moved = vec![false; self.slots.len()];
        for from in 0..old {
            if moved[from] {
                continue;
            }
            let mut next = self.slots[from].take();
            while let Some(entry) = next {
                let mut at = start(entry.hash, self.shift);
                let mut step = 0;
                while moved[at] {
                    step += 1;
                    at = (at + step) & (size - 1);
                }
                moved[at] = true;
                next = self.slots[at].replace(entry);
            }
        }
        self.slots.truncate(size);
    }
}

fn start(hash: u32, shift: usize) -> usize {
    (hash.wrapping_mul(11) % MODULI[shift]) as usize
}

/// Bytes as signed numbers, each times a power of 31. 0 and 1 mean free places
/// in the reference's table.
fn hash(name: &str) -> u32 {
    let add = |hash: u32, byte: u8| {
        (hash << 5).wrapping_sub(hash).wrapping_add_signed(i32::from(byte.cast_signed()))
    };
    name.bytes().fold(0, add).max(2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_come_as_the_reference_hands_them_out() {
        let mut table = Table::default();
        for name in ["ta", "tb", "td", "tc"] {
            table.insert(name, ());
        }
        assert_eq!(
            table.iter().map(|(name, ())| name).collect::<Vec<_>>(),
            ["td", "ta", "tc", "tb"]
        );
    }

    #[test]
    fn what_is_put_in_is_found_again() {
        let mut table = Table::default();
        for number in 0..1000 {
            table.insert(&format!("name-{number}"), number);
            table.insert(&format!("name-{}", number / 2), number / 2);
        }
        assert_eq!(table.len(), 1000);
        assert!((0..1000).all(|n| table.get(&format!("name-{n}")) == Some(&n)));
        assert_eq!(table.get("name-1000"), None);
        assert_eq!(*table.get_or_insert_with("x", || 7), 7);
        assert_eq!(table.iter().count(), 1001);
    }
}
