//! Interning of element and attribute names, so that they are stored once and compared by number.

mod common;

use crate::chars::is_name;
pub(crate) use common::CommonSet;

/// An interned name. Within a document and its snapshots, equal numbers mean equal names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Name(pub(crate) u16);

impl Name {
    /// Pseudo-names. `NONE` names the attribute record that holds a node's content. The other three
    /// mark the nodes that are not elements, so that a record needs no separate kind.
    pub(crate) const NONE: Self = Self(0);
    pub(crate) const TEXT: Self = Self(1);
    pub(crate) const CDATA: Self = Self(2);
    pub(crate) const COMMENT: Self = Self(3);
    /// The attribute `id`, which every document has interned.
    pub(crate) const ID: Self = Self(4);

    /// Whether the number means the same name in every document.
    #[inline]
    pub(crate) fn is_common(self) -> bool {
        self.0 < common::LIMIT
    }
}

pub(crate) const MAX_NAMES: usize = 60_000;

/// The maximum length of a name. libxml2 has the same limit.
pub(crate) const MAX_NAME_BYTES: usize = 50_000;

/// The limit on the total length of a document's names.
const MAX_TOTAL_BYTES: usize = 1 << 30;

/// Why a name could not be interned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum InternError {
    Invalid,
    TooMany,
}

/// The interned names of a document.
#[derive(Debug, Clone)]
pub(crate) struct NameTable {
    common: CommonSet,
    /// Every name that is not in the common list, in the form that the writer emits: ` name="`.
    quoted: String,
    /// The start and end of each name in `quoted`.
    spans: Vec<(u32, u32)>,
    /// An open-addressing hash table of the names in `quoted`, with 0 for a free slot.
    slots: Vec<u16>,
}

impl NameTable {
    pub(crate) fn new() -> Self {
        let mut common = CommonSet::default();
        (0..=Name::ID.0).for_each(|number| _ = common.insert(Name(number)));
        Self { common, quoted: String::new(), spans: Vec::new(), slots: Vec::new() }
    }

    /// The number of a name, if it has been interned.
    #[inline]
    pub(crate) fn find(&self, name: &str) -> Option<Name> {
        match common::find(name) {
            Some(found) => self.common.contains(found).then_some(found),
            None => self.find_uncommon(name),
        }
    }

    fn find_uncommon(&self, name: &str) -> Option<Name> {
        let number = if self.slots.is_empty() { 0 } else { self.slots[self.slot(name)] };
        (number != 0).then_some(Name(number))
    }

    /// The number of a name. A new name is validated and added.
    #[inline]
    pub(crate) fn intern(&mut self, name: &str) -> Result<Name, InternError> {
        match common::find(name) {
            Some(found) => Ok(self.add_common(found)),
            None => self.find_uncommon(name).map_or_else(|| self.add(name), Ok),
        }
    }

    #[inline]
    pub(crate) fn has_common(&self, name: Name) -> bool {
        self.common.contains(name)
    }

    #[inline]
    pub(crate) fn add_common(&mut self, name: Name) -> Name {
        self.common.insert(name);
        name
    }

    #[inline(never)]
    fn add(&mut self, name: &str) -> Result<Name, InternError> {
        if name.len() > MAX_NAME_BYTES || !is_name(name) {
            return Err(InternError::Invalid);
        }
        if self.len() >= MAX_NAMES || self.quoted.len() > MAX_TOTAL_BYTES {
            return Err(InternError::TooMany);
        }
        if self.spans.len() * 2 >= self.slots.len() {
            self.grow();
        }
        let (number, slot) = (self.next_number(), self.slot(name));
        let offset = |text: &str| u32::try_from(text.len()).expect("bounded by MAX_TOTAL_BYTES");
        let start = offset(&self.quoted);
        self.quoted.extend([" ", name, "=\""]);
        self.spans.push((start, offset(&self.quoted)));
        self.slots[slot] = number;
        Ok(Name(number))
    }

    #[inline]
    pub(crate) fn text(&self, name: Name) -> &str {
        if name.is_common() {
            return common::text(name);
        }
        let quoted = self.quoted(name);
        &quoted[1..quoted.len() - 2]
    }

    #[inline]
    pub(crate) fn is(&self, name: Name, text: &str) -> bool {
        let interned = self.text(name);
        interned.len() == text.len() && starts_with(interned.as_bytes(), text.as_bytes())
    }

    /// The name as it precedes an attribute value: ` name="`.
    #[inline]
    pub(crate) fn quoted(&self, name: Name) -> &str {
        let Some(index) = name.0.checked_sub(common::LIMIT) else { return common::quoted(name) };
        let (start, end) = self.spans[usize::from(index)];
        &self.quoted[start as usize..end as usize]
    }

    pub(crate) fn len(&self) -> usize {
        self.common.len() + self.spans.len()
    }

    /// The names of elements and attributes.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &str> {
        let names = (Name::ID.0..self.next_number()).map(Name);
        names.filter(|it| !it.is_common() || self.common.contains(*it)).map(|it| self.text(it))
    }

    fn next_number(&self) -> u16 {
        common::LIMIT + u16::try_from(self.spans.len()).expect("bounded by MAX_NAMES")
    }

    fn grow(&mut self) {
        self.slots = vec![0; (self.slots.len() * 2).max(64)];
        self.quoted.reserve(256);
        self.spans.reserve(16);
        for number in common::LIMIT..self.next_number() {
            let slot = self.slot(self.text(Name(number)));
            self.slots[slot] = number;
        }
    }

    /// The slot that holds the name, or the free slot where it belongs.
    fn slot(&self, name: &str) -> usize {
        let mask = self.slots.len() - 1;
        let mut slot = hash(name.as_bytes(), 0) & mask;
        loop {
            let number = self.slots[slot];
            if number == 0 || self.is(Name(number), name) {
                return slot;
            }
            slot = (slot + 1) & mask;
        }
    }
}

/// `<[u8]>::starts_with` without its call of `memcmp`, which costs more than comparing a name.
#[inline]
pub(crate) fn starts_with(bytes: &[u8], prefix: &[u8]) -> bool {
    #[inline]
    fn same_ends<const N: usize>(one: &[u8], two: &[u8]) -> bool {
        one.first_chunk::<N>() == two.first_chunk() && one.last_chunk::<N>() == two.last_chunk()
    }
    bytes.get(..prefix.len()).is_some_and(|start| match prefix.len() {
        1 => start[0] == prefix[0],
        2..=3 => same_ends::<2>(start, prefix),
        4..=7 => same_ends::<4>(start, prefix),
        8..=15 => same_ends::<8>(start, prefix),
        16..=32 => same_ends::<16>(start, prefix),
        _ => start == prefix,
    })
}

/// A fast hash for short texts. A secret `seed` keeps clients from choosing texts that collide.
#[inline]
pub(crate) fn hash(bytes: &[u8], seed: u64) -> usize {
    const K: u64 = 0x9E37_79B9_7F4A_7C15;
    let mut state = seed ^ (bytes.len() as u64).wrapping_mul(K);
    let mut mix = |word: u64| {
        let wide = u128::from(state ^ word) * u128::from(K ^ word.rotate_left(32));
        #[expect(clippy::cast_possible_truncation, reason = "both halves are folded")]
        let folded = (wide as u64) ^ ((wide >> 64) as u64);
        state = folded.wrapping_add(K);
    };
    let (words, rest) = bytes.as_chunks::<8>();
    for word in words {
        mix(u64::from_le_bytes(*word));
    }
    if !rest.is_empty() {
        // Overlapping loads are cheaper than a loop over the remaining bytes.
        let half = |bytes: &[u8; 4]| u64::from(u32::from_le_bytes(*bytes));
        mix(match (bytes.last_chunk(), rest.first_chunk().zip(rest.last_chunk())) {
            (Some(last), _) => u64::from_le_bytes(*last) >> (64 - 8 * rest.len()),
            (None, Some((low, high))) => half(low) | half(high) << (8 * rest.len() - 32),
            (None, None) => rest.iter().rev().fold(0, |word, byte| word << 8 | u64::from(*byte)),
        });
    }
    #[expect(clippy::cast_possible_truncation, reason = "the low bits are as good as all")]
    let folded = (state ^ (state >> 32)) as usize;
    folded
}
