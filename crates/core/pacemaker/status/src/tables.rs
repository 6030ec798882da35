//! A map that iterates in the same order as a GLib hash table.
//!
//! Pacemaker 2.1.5 prints some lists in the order of its hash tables, and users and scripts rely on
//! that order. This table therefore has the same hash function (`pcmk__str_hash` in
//! `lib/common/strings.c`), and the sizes and probing of GLib 2.74. Removal is not supported.

/// The base-2 logarithm of the initial size.
const MIN_SHIFT: usize = 3;

/// The prime modulus for each table size, by the size's base-2 logarithm.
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

/// A hash table with string keys and GLib's iteration order.
#[derive(Clone, Debug)]
pub struct GlibHashTable<V> {
    slots: Vec<Option<Slot<V>>>,
    shift: usize,
    count: usize,
}

#[derive(Clone, Debug)]
struct Slot<V> {
    hash: u32,
    name: String,
    value: V,
}

impl<V> Default for GlibHashTable<V> {
    fn default() -> Self {
        Self { slots: empty_slots(MIN_SHIFT), shift: MIN_SHIFT, count: 0 }
    }
}

fn empty_slots<V>(shift: usize) -> Vec<Option<Slot<V>>> {
    std::iter::repeat_with(|| None).take(1 << shift).collect()
}

impl<V> GlibHashTable<V> {
    pub fn len(&self) -> usize {
        self.count
    }

    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    pub fn get(&self, name: &str) -> Option<&V> {
        let at = self.slot(hash(name), name);
        self.slots[at].as_ref().map(|entry| &entry.value)
    }

    pub fn get_or_insert_with(&mut self, name: &str, make: impl FnOnce() -> V) -> &mut V {
        if self.get(name).is_none() {
            self.insert(name, make());
        }
        let at = self.slot(hash(name), name);
        &mut self.slots[at].as_mut().expect("inserted above").value
    }

    /// Sets a value. An existing name keeps its slot.
    pub fn insert(&mut self, name: &str, value: V) {
        let hash = hash(name);
        let at = self.slot(hash, name);
        let is_new = self.slots[at].is_none();
        self.slots[at] = Some(Slot { hash, name: name.to_owned(), value });
        if is_new {
            self.count += 1;
            if self.slots.len() <= self.count + self.count / 16 {
                self.grow();
            }
        }
    }

    /// Iterates in slot order, as `GHashTableIter` does.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &V)> {
        self.slots.iter().flatten().map(|entry| (entry.name.as_str(), &entry.value))
    }

    /// The slot that holds a name, or the free slot in which it would be inserted.
    fn slot(&self, hash: u32, name: &str) -> usize {
        let is_here = |entry: &Slot<V>| entry.hash == hash && entry.name == name;
        let mut at = first_slot(hash, self.shift);
        let mut step = 0;
        while self.slots[at].as_ref().is_some_and(|entry| !is_here(entry)) {
            step += 1;
            at = (at + step) & (self.slots.len() - 1);
        }
        at
    }

    /// Resizes the table in place, as GLib does. Entries are moved in slot order. If an entry's new
    /// slot holds one that has not been moved yet, that one is evicted and moved next.
    fn grow(&mut self) {
        let wanted = self.count * 4 / 3;
        let bits = usize::try_from(usize::BITS - wanted.leading_zeros()).unwrap_or(MIN_SHIFT);
        self.shift = bits.max(MIN_SHIFT).min(MODULI.len() - 1);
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
                let mut at = first_slot(entry.hash, self.shift);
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

fn first_slot(hash: u32, shift: usize) -> usize {
    (hash.wrapping_mul(11) % MODULI[shift]) as usize
}

/// The polynomial hash with base 31 over signed bytes. GLib reserves 0 and 1 for free and deleted
/// slots.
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
    fn iteration_order_matches_glib() {
        let mut table = GlibHashTable::default();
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
        let mut table = GlibHashTable::default();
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
