//! In-place edits. Each costs time in proportion to what it touches, is logged if a change is open,
//! and keeps the ID index up to date.
//!
//! A node's attributes are stored in a "run": consecutive records within one page.

use triomphe::Arc;

use super::{
    AttrRecord, Document, Kind, MAX_ATTRIBUTES, NodeId, NodeRecord, NodeRef, RUN_CAPACITIES,
};
use crate::chars::{first_bad_char, is_all_plain};
use crate::error::EditError;
use crate::names::{InternError, Name};
use crate::text::TextRef;

/// The exclusive limit on the length of a value or content.
const MAX_TEXT_BYTES: usize = 1 << 30;

/// The capacity of an element's first run. More attributes usually follow the first.
const INITIAL_RUN_CAPACITY: usize = 4;

impl Document {
    /// Sets an attribute, and returns whether that changed anything. An existing attribute keeps
    /// its position, and a new one is appended.
    ///
    /// # Errors
    /// If the node is not an element, the name or value is not valid XML, or a limit is exceeded.
    pub fn set_attr(&mut self, node: NodeId, name: &str, value: &str) -> Result<bool, EditError> {
        self.require_element(node)?;
        let is_plain = check_text(value)?;
        let name = self.intern(name)?;
        let record = *self.record(node);
        let found = self.attr_records(&record).iter().position(|attr| attr.name == name);
        match found {
            Some(at) if self.value(self.attr_records(&record)[at]) == value => return Ok(false),
            None if usize::from(record.attrs_len) >= MAX_ATTRIBUTES => {
                return Err(EditError::TooManyAttributes);
            }
            _ => {}
        }
        self.log_attrs_changed(node);
        if name == Name::ID {
            self.unindex_id(node);
        }
        let at = match found {
            Some(at) => at,
            None => self.grow_attrs(node)?,
        };
        let value = self.add_text(value, is_plain);
        let run = self.attrs_mut(node);
        run[at] = AttrRecord::new(name, value);
        if name == Name::ID {
            self.index_id(node);
        }
        Ok(true)
    }

    /// Removes an attribute, and returns whether it was set.
    pub fn remove_attr(&mut self, node: NodeId, name: &str) -> bool {
        let Some(name) = self.find_name(name) else { return false };
        let record = *self.record(node);
        let attrs = self.attr_records(&record);
        let Some(at) = attrs.iter().position(|attr| attr.name == name) else { return false };
        self.log_attrs_changed(node);
        if name == Name::ID {
            self.unindex_id(node);
        }
        self.attrs_mut(node).copy_within(at + 1.., at);
        self.record_mut(node).attrs_len -= 1;
        true
    }

    pub fn clear_attrs(&mut self, node: NodeId) {
        let record = *self.record(node);
        if !self.node(node).is_element() || record.attrs_len == 0 {
            return;
        }
        self.log_attrs_changed(node);
        self.unindex_id(node);
        self.record_mut(node).attrs_len = 0;
    }

    /// Replaces all attributes of an element, in the given order, and returns whether that changed
    /// anything.
    ///
    /// # Errors
    /// As [`Document::set_attr`]. Some attributes may have been set by then.
    pub fn replace_attrs<'a>(
        &mut self,
        node: NodeId,
        attrs: impl Iterator<Item = (&'a str, &'a str)> + Clone,
    ) -> Result<bool, EditError> {
        let mut new = attrs.clone();
        let mut current = self.node(node).attrs();
        let is_prefix = current.all(|attr| new.next() == Some((attr.name, attr.value)));
        if is_prefix && new.next().is_none() {
            return Ok(false);
        }
        self.clear_attrs(node);
        for (name, value) in attrs {
            self.set_attr(node, name, value)?;
        }
        Ok(true)
    }

    /// Appends a new empty element to `parent`.
    ///
    /// # Errors
    /// As [`Document::insert_element`].
    pub fn add_element(&mut self, parent: NodeId, name: &str) -> Result<NodeId, EditError> {
        self.insert_element(parent, None, name)
    }

    /// Inserts a new empty element into `parent`, before the child `before` or else at the end.
    ///
    /// # Errors
    /// If the name is not valid XML, `parent` is not an element, `before` is not its child, or a
    /// limit is exceeded.
    pub fn insert_element(
        &mut self,
        parent: NodeId,
        before: Option<NodeId>,
        name: &str,
    ) -> Result<NodeId, EditError> {
        self.check_insertion_point(parent, before)?;
        if self.node(parent).ancestors().count() + 1 >= self.depth_limit as usize {
            return Err(EditError::TooDeep);
        }
        let name = self.intern(name)?;
        let node = self.new_node(name)?;
        self.link(node, parent, before);
        self.log_created(node);
        Ok(node)
    }

    /// Inserts a text, CDATA section or comment into `parent`, before the child `before` or else at
    /// the end.
    ///
    /// # Errors
    /// As [`Document::insert_element`], and if that kind of node cannot hold the content.
    pub fn insert_content(
        &mut self,
        parent: NodeId,
        before: Option<NodeId>,
        kind: Kind,
        content: &str,
    ) -> Result<NodeId, EditError> {
        self.check_insertion_point(parent, before)?;
        check_text(content)?;
        let name = match kind {
            Kind::Element => return Err(EditError::NotAnElement),
            Kind::Text => Name::TEXT,
            Kind::CData if content.contains("]]>") => return Err(EditError::InvalidCharacter('>')),
            Kind::CData => Name::CDATA,
            Kind::Comment if content.contains("--") || content.ends_with('-') => {
                return Err(EditError::InvalidCharacter('-'));
            }
            Kind::Comment => Name::COMMENT,
        };
        let node = self.new_node(name)?;
        self.put_content(node, content)?;
        self.link(node, parent, before);
        self.log_created(node);
        Ok(node)
    }

    /// Moves a node before its sibling `before`, or else to the end, and returns whether that
    /// changed anything.
    ///
    /// # Errors
    /// [`EditError::Misplaced`] for the root, or if `before` is not a sibling.
    pub fn reorder(&mut self, node: NodeId, before: Option<NodeId>) -> Result<bool, EditError> {
        let record = *self.record(node);
        let parent = record.parent.ok_or(EditError::Misplaced)?;
        self.check_insertion_point(parent, before)?;
        if before == Some(node) || record.next == before {
            return Ok(false);
        }
        self.unlink(node);
        self.link(node, parent, before);
        self.log_moved(node);
        Ok(true)
    }

    /// Removes a node and its descendants.
    ///
    /// # Errors
    /// [`EditError::Misplaced`] for the root.
    pub fn remove(&mut self, node: NodeId) -> Result<(), EditError> {
        if self.record(node).parent.is_none() {
            return Err(EditError::Misplaced);
        }
        self.log_removed(node);
        let mut removed: Vec<NodeId> = vec![node];
        removed.extend(self.node(node).descendants().map(NodeRef::id));
        self.unlink(node);
        for node in removed {
            self.unindex_id(node);
            self.free_run(node);
            self.free_node(node);
        }
        Ok(())
    }

    /// Allows two more levels than `other` does, so that a patchset can wrap any of its subtrees.
    pub(crate) fn raise_depth_limit(&mut self, other: &Self) {
        self.depth_limit = self.depth_limit.max(other.depth_limit.saturating_add(2));
    }

    pub(super) fn check_insertion_point(
        &self,
        parent: NodeId,
        before: Option<NodeId>,
    ) -> Result<(), EditError> {
        self.require_element(parent)?;
        match before {
            Some(before) if self.record(before).parent != Some(parent) => Err(EditError::Misplaced),
            _ => Ok(()),
        }
    }

    fn require_element(&self, node: NodeId) -> Result<(), EditError> {
        if self.node(node).is_element() { Ok(()) } else { Err(EditError::NotAnElement) }
    }

    pub(super) fn intern(&mut self, name: &str) -> Result<Name, EditError> {
        if let Some(interned) = self.names.find(name) {
            return Ok(interned);
        }
        Arc::make_mut(&mut self.names).intern(name).map_err(|error| intern_error(error, name))
    }

    /// Stores a text that has passed [`check_text`].
    pub(super) fn add_text(&mut self, text: &str, is_plain: bool) -> TextRef {
        if self.texts.needs_compaction() {
            self.compact_texts();
        }
        self.texts.add(text, is_plain)
    }

    pub(super) fn put_content(&mut self, node: NodeId, content: &str) -> Result<(), EditError> {
        let at = self.grow_attrs(node)?;
        let content = self.add_text(content, is_all_plain(content));
        self.attrs_mut(node)[at] = AttrRecord::new(Name::NONE, content);
        Ok(())
    }

    pub(super) fn attrs_mut(&mut self, node: NodeId) -> &mut [AttrRecord] {
        let NodeRecord { attrs, attrs_len, .. } = *self.record(node);
        self.attrs.run_mut(attrs as usize, usize::from(attrs_len))
    }

    /// Makes room for one more attribute, and returns its index in the node's run.
    fn grow_attrs(&mut self, node: NodeId) -> Result<usize, EditError> {
        let record = *self.record(node);
        let len = usize::from(record.attrs_len);
        if record.attrs_len == record.attrs_cap && !self.extend_last_run(node) {
            let old: Vec<AttrRecord> = self.attr_records(&record).to_vec();
            self.free_run(node);
            let min_capacity = if self.node(node).is_element() { INITIAL_RUN_CAPACITY } else { 1 };
            self.allocate_run(node, min_capacity.max(len + 1))?;
            let start = self.record(node).attrs as usize;
            self.attrs.run_mut(start, len).copy_from_slice(&old);
        }
        self.record_mut(node).attrs_len = record.attrs_len + 1;
        Ok(len)
    }

    /// Doubles a node's run in place if it is the last one and its page has room. That is the
    /// usual case while an element is being built.
    fn extend_last_run(&mut self, node: NodeId) -> bool {
        let NodeRecord { attrs, attrs_cap, .. } = *self.record(node);
        let (start, cap) = (attrs as usize, usize::from(attrs_cap));
        let fits = start % super::ATTRIBUTES_PAGE + 2 * cap <= super::ATTRIBUTES_PAGE;
        // A free run must be used first, or repeated edits would keep adding to the free lists.
        let has_free_run = self.free_attrs.iter().any(|head| *head != 0);
        let extends = cap > 0 && fits && !has_free_run && start + cap == self.attrs.len();
        if extends {
            self.attrs.resize(start + 2 * cap);
            self.record_mut(node).attrs_cap = 2 * attrs_cap;
        }
        extends
    }

    /// Gives a node an empty run with room for `len` attributes.
    pub(super) fn allocate_run(&mut self, node: NodeId, len: usize) -> Result<(), EditError> {
        let class = RUN_CAPACITIES.partition_point(|capacity| *capacity < len);
        let capacity = RUN_CAPACITIES[class];
        let head = self.free_attrs[class];
        let (start, cap) = if head == 0 {
            (self.append_run(capacity)?, capacity)
        } else {
            let free = *self.attrs.at(head as usize);
            self.free_attrs[class] = free.at;
            (head, free.value().len())
        };
        let record = self.record_mut(node);
        record.attrs = start;
        record.attrs_cap = u16::try_from(cap).expect("a run fits a page");
        record.attrs_len = 0;
        Ok(())
    }

    fn append_run(&mut self, capacity: usize) -> Result<u32, EditError> {
        let page = super::ATTRIBUTES_PAGE;
        let mut start = self.attrs.len();
        if start % page + capacity > page {
            start = start.next_multiple_of(page);
        }
        let end = u32::try_from(start + capacity).map_err(|_| EditError::TooLarge)?;
        self.attrs.resize(end as usize);
        Ok(end - u32::try_from(capacity).expect("a run fits a page"))
    }

    /// Puts a node's attribute run on the free list for its capacity.
    pub(super) fn free_run(&mut self, node: NodeId) {
        let NodeRecord { attrs, attrs_cap, .. } = *self.record(node);
        if attrs_cap == 0 {
            return;
        }
        let class = RUN_CAPACITIES.partition_point(|it| *it <= usize::from(attrs_cap)) - 1;
        let link = TextRef::in_source(self.free_attrs[class], u32::from(attrs_cap), false);
        *self.attrs.at_mut(attrs as usize) = AttrRecord::new(Name::NONE, link);
        self.free_attrs[class] = attrs;
        let record = self.record_mut(node);
        (record.attrs, record.attrs_len, record.attrs_cap) = (0, 0, 0);
    }

    pub(super) fn new_node(&mut self, name: Name) -> Result<NodeId, EditError> {
        let node = match self.free_nodes {
            Some(free) => {
                self.free_nodes = self.record(free).next;
                free
            }
            None => {
                let index = self.nodes.len();
                u32::try_from(index).map_err(|_| EditError::TooLarge)?;
                self.nodes.resize(index + 1);
                NodeId::from_index(index)
            }
        };
        *self.record_mut(node) = NodeRecord { name, ..NodeRecord::default() };
        self.count += 1;
        Ok(node)
    }

    /// Frees a record. If a change is open, the record is not reused until the commit.
    fn free_node(&mut self, node: NodeId) {
        *self.record_mut(node) = NodeRecord::default();
        self.count -= 1;
        if !self.defer_release(node) {
            self.release(node);
        }
    }

    /// Puts a removed node's record on the free list.
    pub(super) fn release(&mut self, node: NodeId) {
        debug_assert!(self.log.is_none(), "a record is not reused while a change is open");
        self.record_mut(node).next = self.free_nodes;
        self.free_nodes = Some(node);
    }

    pub(super) fn link(&mut self, node: NodeId, parent: NodeId, before: Option<NodeId>) {
        let prev = match before {
            Some(before) => self.record(before).prev,
            None => self.record(parent).last,
        };
        let record = self.record_mut(node);
        debug_assert!(record.parent.is_none(), "only a detached node is linked");
        (record.parent, record.prev, record.next) = (Some(parent), prev, before);
        match prev {
            Some(prev) => self.record_mut(prev).next = Some(node),
            None => self.record_mut(parent).first = Some(node),
        }
        match before {
            Some(before) => self.record_mut(before).prev = Some(node),
            None => self.record_mut(parent).last = Some(node),
        }
    }

    fn unlink(&mut self, node: NodeId) {
        let NodeRecord { parent, prev, next, .. } = *self.record(node);
        let parent = parent.expect("the root is never unlinked");
        match prev {
            Some(prev) => self.record_mut(prev).next = next,
            None => self.record_mut(parent).first = next,
        }
        match next {
            Some(next) => self.record_mut(next).prev = prev,
            None => self.record_mut(parent).last = prev,
        }
        let record = self.record_mut(node);
        (record.parent, record.prev, record.next) = (None, None, None);
    }
}

/// The edit error for a name that could not be interned.
pub(super) fn intern_error(error: InternError, name: &str) -> EditError {
    match error {
        InternError::Invalid => EditError::InvalidName(name.to_owned()),
        InternError::TooMany => EditError::TooManyNames,
    }
}

/// Checks that a text is within the size limit and has only characters that XML allows. Returns
/// whether it can be written without escaping.
fn check_text(text: &str) -> Result<bool, EditError> {
    if text.len() >= MAX_TEXT_BYTES {
        return Err(EditError::TooLarge);
    }
    if is_all_plain(text) {
        return Ok(true);
    }
    match first_bad_char(text) {
        Some((_, c)) => Err(EditError::InvalidCharacter(c)),
        None => Ok(false),
    }
}
