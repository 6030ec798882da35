//! Collects the parser's attribute records into pages, so that no element's run of attributes
//! crosses a page boundary.

use triomphe::Arc;

use crate::document::{ATTRIBUTES_PAGE, AttrRecord};
use crate::paged::{Paged, make_mut};

pub(super) struct AttrPages {
    pages: Vec<Arc<[AttrRecord]>>,
    /// The current page: `closed` records of completed runs, followed by the open run.
    page: Vec<AttrRecord>,
    closed: usize,
}

impl AttrPages {
    /// Starts with the reserved record 0, which means "no run".
    pub(super) fn new() -> Self {
        let mut page = Vec::with_capacity(128);
        page.push(AttrRecord::default());
        Self { pages: Vec::new(), page, closed: 1 }
    }

    #[inline]
    pub(super) fn push(&mut self, attr: AttrRecord) {
        self.page.push(attr);
    }

    /// An attribute of a closed run, by its index in the document.
    pub(super) fn at_mut(&mut self, index: usize) -> &mut AttrRecord {
        let page_start = self.pages.len() * ATTRIBUTES_PAGE;
        match index.checked_sub(page_start) {
            Some(at) => &mut self.page[at],
            None => {
                let page = &mut self.pages[index / ATTRIBUTES_PAGE];
                &mut make_mut(page)[index % ATTRIBUTES_PAGE]
            }
        }
    }

    pub(super) fn open_len(&self) -> usize {
        self.page.len() - self.closed
    }

    /// Closes the open run and returns its start. If the run does not fit into the current page, it
    /// starts the next one.
    pub(super) fn close(&mut self) -> u32 {
        debug_assert!(
            self.open_len() <= ATTRIBUTES_PAGE,
            "the builder limits an element's attributes"
        );
        if self.page.len() > ATTRIBUTES_PAGE {
            self.finish_page();
        }
        let start = self.pages.len() * ATTRIBUTES_PAGE + self.closed;
        self.closed = self.page.len();
        u32::try_from(start).expect("no more attributes than bytes of the source")
    }

    /// Moves the closed runs into a finished page.
    fn finish_page(&mut self) {
        self.pages.push(self.page[..self.closed].into());
        self.page.drain(..self.closed);
        self.closed = 0;
    }

    pub(super) fn finish(mut self) -> Paged<AttrRecord, ATTRIBUTES_PAGE> {
        let last = self.closed;
        if self.pages.is_empty() {
            return Paged::from_slice(&self.page[..last]);
        }
        self.finish_page();
        Paged::from_pages(self.pages, last)
    }
}
