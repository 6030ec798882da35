//! Builds node and attribute records from a tokenizer's events.

use triomphe::Arc;

use super::attr_pages::AttrPages;
use super::seen_attrs::SeenAttributes;
use super::{OffsetError, ParseOptions, TextMode, refs};
use crate::chars::is_blank;
use crate::document::AttrRecord;
use crate::document::{ATTRIBUTES_PAGE, Document, NodeId, NodeRecord, ParsedParts};
use crate::names::{InternError, Name, NameTable};
use crate::text::{TextRef, scanned_ref};

/// The text page for content that differs from the source: resolved references and normalized line
/// endings.
pub(super) const DECODED: u16 = 1;

/// The size of the table that predicts attribute names. Names may share a slot, because a
/// prediction is always compared with the source.
const PREDICTIONS: usize = 512;

pub(super) struct Builder<'s> {
    source: &'s str,
    options: ParseOptions,
    nodes: Vec<NodeRecord>,
    pub(super) attrs: AttrPages,
    pub(super) names: NameTable,
    pub(super) decoded: String,
    pub(super) seen: SeenAttributes,
    /// For each element or attribute name, the attribute that followed it most recently.
    next_names: [Name; PREDICTIONS],
    /// The open elements, each with whether it has a text child.
    open: Vec<(NodeId, bool)>,
    text: PendingText,
    /// Whether the last event was a CDATA section.
    after_cdata: bool,
}

/// Character data that has been read but has no node yet.
#[derive(Default)]
enum PendingText {
    #[default]
    None,
    /// A slice of the source that needs no decoding.
    Source { at: usize, len: usize },
    /// The end of `decoded`, starting at `from`.
    Decoded { from: usize, has_reference: bool },
}

impl<'s> Builder<'s> {
    pub(super) fn new(source: &'s str, options: ParseOptions) -> Self {
        let mut nodes = Vec::with_capacity(source.len() / 128 + 32);
        nodes.push(NodeRecord::default());
        Self {
            source,
            options,
            nodes,
            attrs: AttrPages::new(),
            names: NameTable::new(),
            decoded: String::new(),
            seen: SeenAttributes::default(),
            next_names: [Name::NONE; PREDICTIONS],
            open: Vec::with_capacity(16),
            text: PendingText::None,
            after_cdata: false,
        }
    }

    pub(super) fn set_after_cdata(&mut self, after_cdata: bool) {
        self.after_cdata = after_cdata;
    }

    pub(super) fn keeps_text(&self) -> bool {
        self.options.text == TextMode::Keep
    }

    /// The name of the innermost open element.
    pub(super) fn open_name(&self) -> Option<&str> {
        self.open.last().map(|(open, _)| self.names.text(self.nodes[open.index()].name))
    }

    pub(super) fn is_outside(&self) -> bool {
        self.open.is_empty()
    }

    /// Adds an element. The caller pushes its attributes, and then calls [`Self::finish_tag`].
    pub(super) fn begin_tag(
        &mut self,
        name: &str,
        at: usize,
    ) -> Result<(Name, NodeId), OffsetError> {
        self.flush_text()?;
        if self.open.is_empty() && self.nodes.len() > 1 {
            return Err(OffsetError::new(at, "more than one root element"));
        }
        if self.open.len() >= self.options.max_depth as usize {
            let reason = format!("elements nested deeper than {} levels", self.options.max_depth);
            return Err(OffsetError::new(at, reason));
        }
        let name = self.name(name, at + 1)?;
        self.seen.begin_element();
        Ok((name, self.push(name)))
    }

    pub(super) fn finish_tag(
        &mut self,
        node: NodeId,
        at: usize,
        end: usize,
    ) -> Result<(), OffsetError> {
        let len = self.attrs.open_len();
        if len > self.options.max_attributes.min(ATTRIBUTES_PAGE) {
            return Err(OffsetError::new(
                at,
                format!("too many attributes ({len}) in one element"),
            ));
        }
        let start = self.attrs.close();
        let record = &mut self.nodes[node.index()];
        record.source = u32::try_from(end).expect("sources stay below 1 GiB");
        record.attrs = start;
        record.attrs_len = u16::try_from(len).expect("checked above");
        record.attrs_cap = record.attrs_len;
        self.open.push((node, false));
        Ok(())
    }

    pub(super) fn end(&mut self) {
        self.open.pop();
    }

    /// Handles an end tag. The tokenizer has already checked its name.
    pub(super) fn close(&mut self) -> Result<(), OffsetError> {
        self.flush(true)?;
        self.end();
        Ok(())
    }

    pub(super) fn name(&mut self, name: &str, at: usize) -> Result<Name, OffsetError> {
        self.names.intern(name).map_err(|error| {
            OffsetError::new(
                at,
                match error {
                    InternError::Invalid if name.is_empty() => "a name is missing".to_owned(),
                    InternError::Invalid => {
                        let truncated: String = name.chars().take(40).collect();
                        format!("{truncated:?} is not a valid XML name")
                    }
                    InternError::TooMany => "too many different names".to_owned(),
                },
            )
        })
    }

    /// The attribute that followed `previous` the last time, or [`Name::NONE`].
    #[inline]
    pub(super) fn likely_attribute(&self, element: Name, previous: Name) -> Name {
        self.next_names[prediction_slot(element, previous)]
    }

    pub(super) fn update_prediction(&mut self, element: Name, previous: Name, name: Name) {
        self.next_names[prediction_slot(element, previous)] = name;
    }

    fn push(&mut self, name: Name) -> NodeId {
        let node = NodeId::from_index(self.nodes.len());
        let mut record = NodeRecord { name, ..NodeRecord::default() };
        if let Some((parent, _)) = self.open.last() {
            let parent_record = &mut self.nodes[parent.index()];
            record.parent = Some(*parent);
            record.prev = parent_record.last.replace(node);
            match record.prev {
                None => parent_record.first = Some(node),
                Some(prev) => self.nodes[prev.index()].next = Some(node),
            }
        }
        self.nodes.push(record);
        node
    }

    fn push_content(&mut self, name: Name, content: TextRef) {
        let node = self.push(name);
        self.attrs.push(AttrRecord::new(Name::NONE, content));
        let start = self.attrs.close();
        let record = &mut self.nodes[node.index()];
        (record.attrs, record.attrs_len, record.attrs_cap) = (start, 1, 1);
    }

    /// Handles character data without references.
    pub(super) fn text(&mut self, text: &str, at: usize) -> Result<(), OffsetError> {
        if text.contains(']')
            && let Some(end) = text.find("]]>")
        {
            return Err(OffsetError::new(at + end, "]]> in character data; write ]]&gt;"));
        }
        if self.options.text == TextMode::Drop {
            return Ok(());
        }
        match self.text {
            PendingText::None if !text.contains('\r') => {
                self.text = PendingText::Source { at, len: text.len() };
            }
            _ => {
                self.start_decoding();
                refs::push_lines(&mut self.decoded, text);
            }
        }
        Ok(())
    }

    /// Handles a reference in character data, given without `&` and `;`.
    pub(super) fn reference(&mut self, name: &str, at: usize) -> Result<(), OffsetError> {
        if self.is_outside() {
            return Err(OffsetError::new(at, "text outside of the root element"));
        }
        let c = refs::resolve(name).map_err(|error| OffsetError::new(at, error.to_string()))?;
        if self.options.text == TextMode::Keep {
            self.start_decoding();
            self.decoded.push(c);
            if let PendingText::Decoded { has_reference, .. } = &mut self.text {
                *has_reference = true;
            }
        }
        Ok(())
    }

    fn start_decoding(&mut self) {
        let from = self.decoded.len();
        match self.text {
            PendingText::None => {}
            PendingText::Source { at, len } => self.decoded.push_str(&self.source[at..at + len]),
            PendingText::Decoded { .. } => return,
        }
        self.text = PendingText::Decoded { from, has_reference: false };
    }

    /// Creates the node for the pending character data, before markup other than an end tag.
    pub(super) fn flush_text(&mut self) -> Result<(), OffsetError> {
        self.flush(false)
    }

    fn flush(&mut self, before_end_tag: bool) -> Result<(), OffsetError> {
        let content = match std::mem::take(&mut self.text) {
            PendingText::None => return Ok(()),
            PendingText::Source { at, len } => {
                let text = &self.source[at..at + len];
                if is_blank(text) && !self.keeps_blank(before_end_tag) {
                    return Ok(());
                }
                scanned_ref(0, at, text)
            }
            PendingText::Decoded { from, has_reference } => {
                let text = &self.decoded[from..];
                if !has_reference && is_blank(text) && !self.keeps_blank(before_end_tag) {
                    self.decoded.truncate(from);
                    return Ok(());
                }
                scanned_ref(DECODED, from, text)
            }
        };
        if let Some((_, has_text)) = self.open.last_mut() {
            *has_text = true;
        }
        self.push_content(Name::TEXT, content);
        Ok(())
    }

    /// Whether pending text that is only white space is kept. This is libxml2's
    /// `XML_PARSE_NOBLANKS` rule: white space is kept in an element that has other text, and if it
    /// is the element's only content.
    fn keeps_blank(&self, before_end_tag: bool) -> bool {
        let Some((open, has_text)) = self.open.last() else { return false };
        let record = &self.nodes[open.index()];
        let is_text = |node: Option<NodeId>| {
            node.is_some_and(|node| {
                matches!(self.nodes[node.index()].name, Name::TEXT | Name::CDATA)
            })
        };
        *has_text
            || (before_end_tag && record.first.is_none())
            || is_text(record.first)
            || is_text(record.last)
    }

    pub(super) fn cdata(&mut self, data: &str, at: usize) -> Result<(), OffsetError> {
        if self.is_outside() {
            return Err(OffsetError::new(at, "a CDATA section outside of the root element"));
        }
        self.flush_text()?;
        if self.after_cdata {
            self.extend_cdata(data);
            return Ok(());
        }
        let content = self.normalized_content(data);
        self.push_content(Name::CDATA, content);
        Ok(())
    }

    /// Appends to the previous CDATA section, because libxml2 merges adjacent ones.
    fn extend_cdata(&mut self, data: &str) {
        let last = self.open.last().and_then(|(open, _)| self.nodes[open.index()].last);
        let last = last.expect("a section came before");
        let attr = self.attrs.at_mut(self.nodes[last.index()].attrs as usize);
        let old = attr.value();
        let start = old.at as usize;
        if old.page != DECODED {
            let from = self.decoded.len();
            self.decoded.push_str(&self.source[start..start + old.len()]);
            *attr = AttrRecord::new(Name::NONE, TextRef::unchecked(DECODED, from, old.len()));
        }
        refs::push_lines(&mut self.decoded, data);
        let from = attr.value().at as usize;
        let len = self.decoded.len() - from;
        *attr = AttrRecord::new(Name::NONE, TextRef::unchecked(DECODED, from, len));
    }

    pub(super) fn comment(&mut self, text: &str) -> Result<(), OffsetError> {
        self.flush_text()?;
        // Comments outside the root element are dropped.
        if !self.is_outside() {
            let content = self.normalized_content(text);
            self.push_content(Name::COMMENT, content);
        }
        Ok(())
    }

    /// A slice of the source as node content, with its line endings normalized.
    fn normalized_content(&mut self, text: &str) -> TextRef {
        if text.contains('\r') {
            let from = self.decoded.len();
            refs::push_lines(&mut self.decoded, text);
            return scanned_ref(DECODED, from, &self.decoded[from..]);
        }
        scanned_ref(0, self.offset(text), text)
    }

    /// The offset of a slice within the source.
    fn offset(&self, part: &str) -> usize {
        part.as_ptr().addr() - self.source.as_ptr().addr()
    }

    pub(super) fn finish(
        mut self,
        source: &Arc<String>,
        at: usize,
    ) -> Result<Document, OffsetError> {
        if let Some(name) = self.open_name() {
            return Err(OffsetError::new(
                at,
                format!("the document ends before <{name}> is closed"),
            ));
        }
        if self.nodes.len() == 1 {
            return Err(OffsetError::new(at, "the document has no root element"));
        }
        self.decoded.shrink_to_fit();
        Ok(Document::assemble(ParsedParts {
            nodes: self.nodes,
            attrs: self.attrs.finish(),
            source: Arc::clone(source),
            decoded: self.decoded,
            names: self.names,
            depth_limit: self.options.max_depth,
        }))
    }
}

/// The slot in `next_names` that predicts the attribute after `previous`. Nearly all elements have
/// an `id`, so the attribute after `id` is predicted from the element's name instead.
#[inline]
fn prediction_slot(element: Name, previous: Name) -> usize {
    let slot = match previous {
        Name::ID => usize::from(element.0) + PREDICTIONS / 2,
        _ => usize::from(previous.0),
    };
    slot % PREDICTIONS
}
