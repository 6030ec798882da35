//! Names of elements and attributes, each kept once and compared by number.

mod common;

use crate::chars::is_name;
pub(crate) use common::CommonSet;

/// A name of a document; equal numbers are equal names within that document
/// and its snapshots.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Name(pub(crate) u16);

impl Name {
    /// What carries no name: text, sections, comments stand as names of their
    /// own, so that a node needs no separate kind.
    pub(crate) const NONE: Self = Self(0);
    pub(crate) const TEXT: Self = Self(1);
    pub(crate) const CDATA: Self = Self(2);
    pub(crate) const COMMENT: Self = Self(3);
    /// The attribute `id`, known in every document.
    pub(crate) const ID: Self = Self(4);

    /// Whether the number means the same name in every document.
    #[inline]
    pub(crate) fn is_common(self) -> bool {
        self.0 < common::LIMIT
    }
}

/// The most names a document may have.
pub(crate) const MOST_NAMES: usize = 60_000;

/// The longest name in bytes, as in libxml2.
pub(crate) const LONGEST_NAME: usize = 50_000;

/// Names that are longer together are too many, too.
const MOST_BYTES: usize = 1 << 30;

/// Why a name was not taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Refused {
    Invalid,
    TooMany,
}

/// All names of a document.
#[derive(Debug, Clone)]
pub(crate) struct Names {
    common: CommonSet,
    /// Each other name as it stands before a value: ` name="`.
    quoted: String,
    /// Where each starts and ends there.
    spans: Vec<(u32, u32)>,
    /// Open addressing over the other names, 0 for a free place.
    slots: Vec<u16>,
}

impl Names {
    pub(crate) fn new() -> Self {
        let mut common = CommonSet::default();
        (0..=Name::ID.0).for_each(|number| _ = common.insert(Name(number)));
        Self { common, quoted: String::new(), spans: Vec::new(), slots: Vec::new() }
    }

    /// The number of a name that the document has.
    #[inline]
    pub(crate) fn find(&self, name: &str) -> Option<Name> {
        match common::find(name) {
            Some(found) => self.common.contains(found).then_some(found),
            None => self.find_other(name),
        }
    }

    fn find_other(&self, name: &str) -> Option<Name> {
        let number = if self.slots.is_empty() { 0 } else { self.slots[self.place(name)] };
        (number != 0).then_some(Name(number))
    }

    /// The number of a name, which may be new: then it is checked.
    #[inline]
    pub(crate) fn intern(&mut self, name: &str) -> Result<Name, Refused> {
        match common::find(name) {
            Some(found) => Ok(self.add_common(found)),
            None => self.find_other(name).map_or_else(|| self.add(name), Ok),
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
    fn add(&mut self, name: &str) -> Result<Name, Refused> {
        if name.len() > LONGEST_NAME || !is_name(name) {
            return Err(Refused::Invalid);
        }
        if self.len() >= MOST_NAMES || self.quoted.len() > MOST_BYTES {
            return Err(Refused::TooMany);
        }
        if self.spans.len() * 2 >= self.slots.len() {
            self.grow();
        }
        let (number, place) = (self.next_number(), self.place(name));
        let offset = |text: &str| u32::try_from(text.len()).expect("bounded by MOST_BYTES");
        let start = offset(&self.quoted);
        self.quoted.extend([" ", name, "=\""]);
        self.spans.push((start, offset(&self.quoted)));
        self.slots[place] = number;
        Ok(Name(number))
    }

    /// The name as text.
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
        let known = self.text(name);
        known.len() == text.len() && starts_with(known.as_bytes(), text.as_bytes())
    }

    /// ` name="`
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
        common::LIMIT + u16::try_from(self.spans.len()).expect("bounded by MOST_NAMES")
    }

    fn grow(&mut self) {
        self.slots = vec![0; (self.slots.len() * 2).max(64)];
        self.quoted.reserve(256);
        self.spans.reserve(16);
        for number in common::LIMIT..self.next_number() {
            let place = self.place(self.text(Name(number)));
            self.slots[place] = number;
        }
    }

    /// Where the name stands, or the free place where it would.
    fn place(&self, name: &str) -> usize {
        let mask = self.slots.len() - 1;
        let mut place = hash(name.as_bytes(), 0) & mask;
        loop {
            let number = self.slots[place];
            if number == 0 || self.is(Name(number), name) {
                return place;
            }
            place = (place + 1) & mask;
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
    bytes.get(..prefix.len()).is_some_and(|head| match prefix.len() {
        1 => head[0] == prefix[0],
        2..=3 => same_ends::<2>(head, prefix),
        4..=7 => same_ends::<4>(head, prefix),
        8..=15 => same_ends::<8>(head, prefix),
        16..=32 => same_ends::<16>(head, prefix),
        _ => head == prefix,
    })
}

/// A quick hash of a short text; `seed` keeps strangers from choosing texts
/// that fall together.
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
