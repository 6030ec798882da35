//! Storage for attribute values and text content, as slices of shared, append-only pages.
//!
//! The first page of a parsed document is its source, so a value that needs no decoding is not
//! copied. Text that is set later is appended to the tail, which becomes a page when it is full.

use triomphe::Arc;

use crate::chars::is_all_plain;

/// The size at which the tail becomes a page.
const TAIL_BYTES: usize = 16 * 1024;

/// The spare capacity of a tail that is new or has just been copied from a snapshot.
const TAIL_SPARE_BYTES: usize = 512;

/// Page numbers have 16 bits, so the texts are compacted when there are this many pages.
const MAX_PAGES: usize = 65_000;

/// The page, offset and length of a text. The length's top bit is set if the text is "plain", that
/// is, needs no escaping.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct TextRef {
    pub(crate) at: u32,
    pub(crate) len_and_plain: u32,
    pub(crate) page: u16,
}

const PLAIN_BIT: u32 = 1 << 31;

impl TextRef {
    /// A slice of the source page.
    #[inline]
    pub(crate) fn in_source(at: u32, len: u32, plain: bool) -> Self {
        Self { at, len_and_plain: len | if plain { PLAIN_BIT } else { 0 }, page: 0 }
    }

    #[inline]
    fn new(page: u16, at: usize, len: usize, plain: bool) -> Self {
        let number = |n: usize| u32::try_from(n).expect("texts stay below 2 GiB");
        Self { page, ..Self::in_source(number(at), number(len), plain) }
    }

    /// A slice that is marked as not plain without being scanned. That suits node content, because
    /// the plain bit matters only for attribute values.
    pub(crate) fn unchecked(page: u16, at: usize, len: usize) -> Self {
        Self::new(page, at, len, false)
    }

    #[inline]
    pub(crate) fn len(self) -> usize {
        (self.len_and_plain & !PLAIN_BIT) as usize
    }

    #[inline]
    pub(crate) fn is_plain(self) -> bool {
        self.len_and_plain & PLAIN_BIT != 0
    }
}

#[derive(Debug, Clone)]
pub(crate) struct TextStore {
    pages: Arc<Vec<Arc<String>>>,
    /// The page that is being filled. Its number is `pages.len()`.
    tail: Arc<String>,
    /// Whether the first page is the source that was parsed.
    has_source: bool,
    /// Bytes added after the document was parsed or compacted.
    pub(crate) added: usize,
}

impl TextStore {
    pub(crate) fn empty() -> Self {
        Self { pages: Arc::default(), tail: Arc::default(), has_source: false, added: 0 }
    }

    /// Uses the source as page 0, and the text that was decoded from it as page 1.
    pub(crate) fn parsed(source: Arc<String>, decoded: String) -> Self {
        let mut pages = vec![source];
        if !decoded.is_empty() {
            pages.push(Arc::new(decoded));
        }
        Self { pages: Arc::new(pages), has_source: true, ..Self::empty() }
    }

    /// The parsed source, for computing line numbers. Compaction discards it.
    pub(crate) fn source(&self) -> Option<&str> {
        self.pages.first().filter(|_| self.has_source).map(|page| page.as_str())
    }

    #[inline]
    pub(crate) fn text(&self, text: TextRef) -> &str {
        let page: &str = self.pages.get(usize::from(text.page)).unwrap_or(&self.tail);
        let at = text.at as usize;
        &page[at..at + text.len()]
    }

    /// Appends a text.
    ///
    /// # Panics
    /// May panic if the text has 2 GiB or more, or if [`TextStore::needs_compaction`]. Callers check
    /// both.
    pub(crate) fn add(&mut self, text: &str, is_plain: bool) -> TextRef {
        self.added += text.len();
        if text.len() > TAIL_BYTES - self.tail.len() && !self.tail.is_empty() {
            let tail = std::mem::take(&mut self.tail);
            Arc::make_mut(&mut self.pages).push(Arc::new(tail.as_str().to_owned()));
        }
        let page = u16::try_from(self.pages.len()).expect("compacted before MAX_PAGES");
        if text.len() > TAIL_BYTES {
            Arc::make_mut(&mut self.pages).push(Arc::new(text.to_owned()));
            return TextRef::new(page, 0, text.len(), is_plain);
        }
        if self.tail.capacity() == 0 || !self.tail.is_unique() {
            let capacity = self.tail.len() + text.len() + TAIL_SPARE_BYTES;
            self.tail = Arc::new(String::with_capacity(capacity) + self.tail.as_str());
        }
        let tail = Arc::make_mut(&mut self.tail);
        let at = tail.len();
        tail.push_str(text);
        TextRef::new(page, at, text.len(), is_plain)
    }

    /// Whether the page numbers are nearly exhausted.
    pub(crate) fn needs_compaction(&self) -> bool {
        self.pages.len() >= MAX_PAGES
    }

    pub(crate) fn bytes(&self) -> usize {
        self.pages.iter().map(|page| page.len() + 32).sum::<usize>() + self.tail.capacity()
    }
}

/// The reference to `text`, which is at offset `at` of a page. It scans the text to set the plain
/// bit.
pub(crate) fn scanned_ref(page: u16, at: usize, text: &str) -> TextRef {
    TextRef::new(page, at, text.len(), is_all_plain(text))
}
