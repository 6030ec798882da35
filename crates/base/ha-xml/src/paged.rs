//! An array in pages that snapshots share.
//!
//! A clone copies one pointer. The first write after it copies the table of
//! pages (one pointer a page), each first write to a page copies that page;
//! everything else stays shared for as long as anybody holds it.

use triomphe::Arc;

/// Elements in pages of `N`, which is a power of two. The pages are no longer than they
/// had to be: most documents are messages with a handful of elements.
#[derive(Debug)]
pub(crate) struct Paged<T, const N: usize> {
    /// The pages in use, then empty ones as spare places.
    table: Arc<[Arc<[T]>]>,
    len: usize,
}

/// The shortest first page that grows.
const FIRST: usize = 32;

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

    /// The elements in a first page that has room for more.
    pub(crate) fn with_room(items: &[T], room: usize) -> Self {
        debug_assert!(items.len() <= room && room <= N);
        Self { table: std::iter::once(padded(items, room)).collect(), len: items.len() }
    }

    /// Of pages whose ends may be missing, of which the last holds `last` elements.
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

    /// A run of elements, which lies in one page.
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

    /// Grows with default elements.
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
            let room = pages.max(self.table.len() * 2);
            let used = self.table.iter().cloned();
            let spare = std::iter::repeat_n(Arc::from(&[] as &[T]), room - self.table.len());
            self.table = used.chain(spare).collect();
        }
        for page in self.len / N..pages {
            self.lengthen(page, (len - page * N).min(N));
        }
        self.len = len;
    }

    /// Makes room for so many elements in a page.
    fn lengthen(&mut self, page: usize, len: usize) {
        let old = &self.table[page];
        if old.len() >= len {
            return;
        }
        let room = if page == 0 { len.next_power_of_two().max(FIRST).min(N) } else { N };
        let longer = padded(old, room);
        self.own_table()[page] = longer;
    }

    #[inline]
    fn own_table(&mut self) -> &mut [Arc<[T]>] {
        if !self.table.is_unique() {
            self.table = self.table.iter().cloned().collect();
        }
        Arc::get_mut(&mut self.table).expect("no snapshot shares the copy")
    }

    #[inline]
    fn page_mut(&mut self, page: usize) -> &mut [T] {
        unshared(&mut self.own_table()[page])
    }

    /// Bytes of pages in use, and of the table.
    pub(crate) fn bytes(&self) -> usize {
        let elements: usize = self.table.iter().map(|page| page.len()).sum();
        elements * size_of::<T>() + self.table.len() * size_of::<Arc<[T]>>()
    }
}

/// The elements of a page, which is copied first if a snapshot shares it.
#[inline]
pub(crate) fn unshared<T: Copy>(page: &mut Arc<[T]>) -> &mut [T] {
    if !page.is_unique() {
        *page = Arc::from(&**page);
    }
    Arc::get_mut(page).expect("no snapshot shares the copy")
}

fn padded<T: Copy + Default>(items: &[T], room: usize) -> Arc<[T]> {
    let mut page: Arc<[T]> = std::iter::repeat_n(T::default(), room).collect();
    unshared(&mut page)[..items.len()].copy_from_slice(items);
    page
}

#[cfg(test)]
mod tests;
