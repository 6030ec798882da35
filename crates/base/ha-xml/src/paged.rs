//! A copy-on-write array, divided into pages that snapshots share.
//!
//! A clone copies one pointer. The first write after that copies the page table (one pointer per
//! page), and the first write to a page copies that page. All other pages stay shared.

use triomphe::Arc;

/// An array in pages of `N` elements, where `N` is a power of two. The first page grows on demand,
/// because most documents are messages with a handful of elements.
#[derive(Debug)]
pub(crate) struct Paged<T, const N: usize> {
    /// The pages in use, followed by empty ones as spare capacity.
    table: Arc<[Arc<[T]>]>,
    len: usize,
}

/// The smallest size to which the first page grows.
const MIN_FIRST_PAGE_LEN: usize = 32;

impl<T, const N: usize> Clone for Paged<T, N> {
    fn clone(&self) -> Self {
        Self { table: Arc::clone(&self.table), len: self.len }
    }
}

impl<T: Copy + Default, const N: usize> Paged<T, N> {
    pub(crate) fn new() -> Self {
        Self::from_slice(&[])
    }

    pub(crate) fn from_slice(items: &[T]) -> Self {
        Self { table: items.chunks(N).map(Arc::from).collect(), len: items.len() }
    }

    /// Copies `items` into a first page of `capacity` elements.
    pub(crate) fn with_capacity(items: &[T], capacity: usize) -> Self {
        debug_assert!(items.len() <= capacity && capacity <= N);
        Self { table: std::iter::once(padded(items, capacity)).collect(), len: items.len() }
    }

    /// Adopts pages that may be shorter than `N`. The last one holds `last` elements.
    pub(crate) fn from_pages(pages: Vec<Arc<[T]>>, last: usize) -> Self {
        let len = (pages.len() * N + last).saturating_sub(N);
        Self { table: pages.into_iter().collect(), len }
    }

    pub(crate) fn filled(len: usize) -> Self {
        let mut new = Self::new();
        new.resize(len);
        new
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    #[inline]
    pub(crate) fn at(&self, index: usize) -> &T {
        debug_assert!(index < self.len);
        &self.table[index / N][index % N]
    }

    pub(crate) fn at_mut(&mut self, index: usize) -> &mut T {
        debug_assert!(index < self.len);
        &mut self.page_mut(index / N)[index % N]
    }

    /// Whether both arrays have the very same page at this index.
    #[inline]
    pub(crate) fn shares(&self, other: &Self, index: usize) -> bool {
        other.table.get(index / N).is_some_and(|page| Arc::ptr_eq(page, &self.table[index / N]))
    }

    /// A slice that does not cross a page boundary.
    #[inline]
    pub(crate) fn run(&self, start: usize, len: usize) -> &[T] {
        if len == 0 {
            return &[];
        }
        let at = start % N;
        &self.table[start / N][at..at + len]
    }

    pub(crate) fn run_mut(&mut self, start: usize, len: usize) -> &mut [T] {
        if len == 0 {
            return &mut [];
        }
        let at = start % N;
        &mut self.page_mut(start / N)[at..at + len]
    }

    /// Grows the array to `len` elements by appending default ones. It never shrinks the array.
    pub(crate) fn resize(&mut self, len: usize) {
        if len <= self.len {
            return;
        }
        if self.table.first().is_some_and(|first| len <= first.len()) {
            self.len = len;
            return;
        }
        let pages = len.div_ceil(N);
        if pages > self.table.len() {
            let capacity = pages.max(self.table.len() * 2);
            let used = self.table.iter().cloned();
            let spare = std::iter::repeat_n(Arc::from(&[] as &[T]), capacity - self.table.len());
            self.table = used.chain(spare).collect();
        }
        for page in self.len / N..pages {
            self.grow_page(page, (len - page * N).min(N));
        }
        self.len = len;
    }

    /// Makes room for `len` elements in a page.
    fn grow_page(&mut self, page: usize, len: usize) {
        let old = &self.table[page];
        if old.len() >= len {
            return;
        }
        let capacity =
            if page == 0 { len.next_power_of_two().max(MIN_FIRST_PAGE_LEN).min(N) } else { N };
        let longer = padded(old, capacity);
        self.table_mut()[page] = longer;
    }

    #[inline]
    fn table_mut(&mut self) -> &mut [Arc<[T]>] {
        if !self.table.is_unique() {
            self.table = self.table.iter().cloned().collect();
        }
        Arc::get_mut(&mut self.table).expect("no snapshot shares the copy")
    }

    #[inline]
    fn page_mut(&mut self, page: usize) -> &mut [T] {
        make_mut(&mut self.table_mut()[page])
    }

    /// Bytes of pages in use, and of the table.
    pub(crate) fn bytes(&self) -> usize {
        let elements: usize = self.table.iter().map(|page| page.len()).sum();
        elements * size_of::<T>() + self.table.len() * size_of::<Arc<[T]>>()
    }
}

/// The elements of a page, which is copied first if a snapshot shares it.
#[inline]
pub(crate) fn make_mut<T: Copy>(page: &mut Arc<[T]>) -> &mut [T] {
    if !page.is_unique() {
        *page = Arc::from(&**page);
    }
    Arc::get_mut(page).expect("no snapshot shares the copy")
}

fn padded<T: Copy + Default>(items: &[T], capacity: usize) -> Arc<[T]> {
    let mut page: Arc<[T]> = std::iter::repeat_n(T::default(), capacity).collect();
    make_mut(&mut page)[..items.len()].copy_from_slice(items);
    page
}

#[cfg(test)]
mod tests;
