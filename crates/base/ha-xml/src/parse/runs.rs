//! Runs of attributes, gathered into the pages that the tree keeps.

use triomphe::Arc;

use crate::document::{ATTRIBUTES_PAGE, AttrRecord};
use crate::paged::{Paged, unshared};

pub(super) struct Runs {
    pages: Vec<Arc<[AttrRecord]>>,
    /// The page at hand, and the open run behind what is closed in it.
    page: Vec<AttrRecord>,
    closed: usize,
}

impl Runs {
    /// With record 0, which stands for no run.
    pub(super) fn new() -> Self {
        let mut page = Vec::with_capacity(128);
        page.push(AttrRecord::default());
        Self { pages: Vec::new(), page, closed: 1 }
    }

    #[inline]
    pub(super) fn push(&mut self, attr: AttrRecord) {
        self.page.push(attr);
    }

    /// An attribute of a closed run, the last but few.
    pub(super) fn at_mut(&mut self, index: usize) -> &mut AttrRecord {
        let kept = self.pages.len() * ATTRIBUTES_PAGE;
        match index.checked_sub(kept) {
            Some(at) => &mut self.page[at],
            None => {
                let page = &mut self.pages[index / ATTRIBUTES_PAGE];
                &mut unshared(page)[index % ATTRIBUTES_PAGE]
            }
        }
    }

    /// How long the open run is.
    pub(super) fn open_len(&self) -> usize {
        self.page.len() - self.closed
    }

    /// Closes the run, which is no longer than a page, and gives its start.
    pub(super) fn close(&mut self) -> u32 {
        if self.page.len() > ATTRIBUTES_PAGE {
            self.keep_page();
        }
        let start = self.pages.len() * ATTRIBUTES_PAGE + self.closed;
        self.closed = self.page.len();
        u32::try_from(start).expect("no more attributes than bytes of the source")
    }

    /// Keeps what is closed as a page of its own.
    fn keep_page(&mut self) {
        self.pages.push(self.page[..self.closed].into());
        self.page.drain(..self.closed);
        self.closed = 0;
    }

    pub(super) fn finish(mut self) -> Paged<AttrRecord, ATTRIBUTES_PAGE> {
        let last = self.closed;
        if self.pages.is_empty() {
            return Paged::from_slice(&self.page[..last]);
        }
        self.keep_page();
        Paged::from_pages(self.pages, last)
    }
}
