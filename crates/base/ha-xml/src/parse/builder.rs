//! Records from events.

use triomphe::Arc;

use super::attrs::{self, Seen};
use super::runs::Runs;
use super::{Fault, ParseOptions, TextMode, refs};
use crate::chars::is_blank;
use crate::document::AttrRecord;
use crate::document::{ATTRIBUTES_PAGE, Document, NodeId, Parts, Record};
use crate::names::{Name, Names, Refused};
use crate::text::{TextRef, made};

/// The page of what was decoded.
pub(super) const DECODED: u16 = 1;

/// Names may share a slot, because a prediction is always compared with the source.
const PREDICTIONS: usize = 512;

pub(super) struct Builder<'s> {
    source: &'s str,
    options: ParseOptions,
    nodes: Vec<Record>,
    pub(super) attrs: Runs,
    pub(super) names: Names,
    pub(super) decoded: String,
    pub(super) seen: Seen,
    /// Which attribute stood behind a name (of an element or attribute) last.
    next_names: [Name; PREDICTIONS],
    /// Elements that are open, each with whether it has text by libxml2's rule.
    open: Vec<(NodeId, bool)>,
    text: Pending,
    /// Whether the last event was a CDATA section.
    after_cdata: bool,
}

/// Character data that goes on.
#[derive(Default)]
enum Pending {
    #[default]
    None,
    /// A stretch of the source without references.
    Source { at: usize, len: usize },
    /// From here on in `decoded`, with references or with line ends made alike.
    Decoded { from: usize, has_reference: bool },
}

impl<'s> Builder<'s> {
    pub(super) fn new(source: &'s str, options: ParseOptions) -> Self {
        let mut nodes = Vec::with_capacity(source.len() / 128 + 32);
        nodes.push(Record::default());
        Self {
            source,
            options,
            nodes,
            attrs: Runs::new(),
            names: Names::new(),
            decoded: String::new(),
            seen: Seen::default(),
            next_names: [Name::NONE; PREDICTIONS],
            open: Vec::with_capacity(16),
            text: Pending::None,
            after_cdata: false,
        }
    }

    pub(super) fn follows_cdata(&mut self, does: bool) {
        self.after_cdata = does;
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

    /// A start tag, given without its brackets, that starts and ends there.
    pub(super) fn start(
        &mut self,
        tag: &str,
        name_len: usize,
        at: usize,
        end: usize,
    ) -> Result<(), Fault> {
        let (_, node) = self.begin_tag(&tag[..name_len], at)?;
        attrs::read(self, &tag[name_len..], at + 1 + name_len)?;
        self.finish_tag(node, at, end)
    }

    /// Adds an element. The caller pushes its attributes, and then calls [`Self::finish_tag`].
    pub(super) fn begin_tag(&mut self, name: &str, at: usize) -> Result<(Name, NodeId), Fault> {
        self.flush_text()?;
        if self.open.is_empty() && self.nodes.len() > 1 {
            return Err(Fault::new(at, "more than one root element"));
        }
        if self.open.len() >= self.options.max_depth as usize {
            let what = format!("elements nested deeper than {} levels", self.options.max_depth);
            return Err(Fault::new(at, what));
        }
        let name = self.name(name, at + 1)?;
        self.seen.begin_element();
        Ok((name, self.push(name)))
    }

    pub(super) fn finish_tag(&mut self, node: NodeId, at: usize, end: usize) -> Result<(), Fault> {
        let len = self.attrs.open_len();
        if len > self.options.max_attributes.min(ATTRIBUTES_PAGE) {
            return Err(Fault::new(at, format!("too many attributes ({len}) in one element")));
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

    /// An end tag; the tokenizer has compared its name.
    pub(super) fn close(&mut self) -> Result<(), Fault> {
        self.flush(true)?;
        self.end();
        Ok(())
    }

    pub(super) fn name(&mut self, name: &str, at: usize) -> Result<Name, Fault> {
        self.names.intern(name).map_err(|refused| {
            Fault::new(
                at,
                match refused {
                    Refused::Invalid if name.is_empty() => "a name is missing".to_owned(),
                    Refused::Invalid => {
                        let shown: String = name.chars().take(40).collect();
                        format!("{shown:?} is not a valid XML name")
                    }
                    Refused::TooMany => "too many different names".to_owned(),
                },
            )
        })
    }

    /// The attribute that followed `previous` the last time, or [`Name::NONE`].
    #[inline]
    pub(super) fn likely_attribute(&self, element: Name, previous: Name) -> Name {
        self.next_names[prediction_slot(element, previous)]
    }

    pub(super) fn note_attribute(&mut self, element: Name, previous: Name, name: Name) {
        self.next_names[prediction_slot(element, previous)] = name;
    }

    fn push(&mut self, name: Name) -> NodeId {
        let node = NodeId::from_index(self.nodes.len());
        let mut record = Record { name, ..Record::default() };
        if let Some((parent, _)) = self.open.last() {
            let above = &mut self.nodes[parent.index()];
            record.parent = Some(*parent);
            record.prev = above.last.replace(node);
            match record.prev {
                None => above.first = Some(node),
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

    /// Character data without references.
    pub(super) fn text(&mut self, text: &str, at: usize) -> Result<(), Fault> {
        if text.contains(']')
            && let Some(end) = text.find("]]>")
        {
            return Err(Fault::new(at + end, "]]> in character data; write ]]&gt;"));
        }
        if self.options.text == TextMode::Drop {
            return Ok(());
        }
        match self.text {
            Pending::None if !text.contains('\r') => {
                self.text = Pending::Source { at, len: text.len() };
            }
            _ => {
                self.start_decoding();
                refs::push_lines(&mut self.decoded, text);
            }
        }
        Ok(())
    }

    /// A reference in character data, given without `&` and `;`.
    pub(super) fn reference(&mut self, name: &str, at: usize) -> Result<(), Fault> {
        if self.is_outside() {
            return Err(Fault::new(at, "text outside of the root element"));
        }
        let c = refs::resolve(name).map_err(|what| Fault::new(at, what))?;
        if self.options.text == TextMode::Keep {
            self.start_decoding();
            self.decoded.push(c);
            if let Pending::Decoded { has_reference, .. } = &mut self.text {
                *has_reference = true;
            }
        }
        Ok(())
    }

    fn start_decoding(&mut self) {
        let from = self.decoded.len();
        match self.text {
            Pending::None => {}
            Pending::Source { at, len } => self.decoded.push_str(&self.source[at..at + len]),
            Pending::Decoded { .. } => return,
        }
        self.text = Pending::Decoded { from, has_reference: false };
    }

    /// Makes a node of the character data that ends here before more markup.
    pub(super) fn flush_text(&mut self) -> Result<(), Fault> {
        self.flush(false)
    }

    fn flush(&mut self, before_end_tag: bool) -> Result<(), Fault> {
        let content = match std::mem::take(&mut self.text) {
            Pending::None => return Ok(()),
            Pending::Source { at, len } => {
                let text = &self.source[at..at + len];
                if is_blank(text) && !self.keeps_blank(before_end_tag) {
                    return Ok(());
                }
                made(0, at, text)
            }
            Pending::Decoded { from, has_reference } => {
                let text = &self.decoded[from..];
                if !has_reference && is_blank(text) && !self.keeps_blank(before_end_tag) {
                    self.decoded.truncate(from);
                    return Ok(());
                }
                made(DECODED, from, text)
            }
        };
        if let Some((_, has_text)) = self.open.last_mut() {
            *has_text = true;
        }
        self.push_content(Name::TEXT, content);
        Ok(())
    }

    /// libxml2's rule for blanks: they count beside text, and where they are
    /// all that an element has.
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

    pub(super) fn cdata(&mut self, data: &str, at: usize) -> Result<(), Fault> {
        if self.is_outside() {
            return Err(Fault::new(at, "a CDATA section outside of the root element"));
        }
        self.flush_text()?;
        if self.after_cdata {
            self.extend_cdata(data);
            return Ok(());
        }
        let content = self.lines(data);
        self.push_content(Name::CDATA, content);
        Ok(())
    }

    /// Sections that touch are one, as in libxml2.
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

    pub(super) fn comment(&mut self, text: &str) -> Result<(), Fault> {
        self.flush_text()?;
        // One beside the root belongs to no element and is not written again.
        if !self.is_outside() {
            let content = self.lines(text);
            self.push_content(Name::COMMENT, content);
        }
        Ok(())
    }

    /// A part of the source as content, its line ends made alike.
    fn lines(&mut self, text: &str) -> TextRef {
        if text.contains('\r') {
            let from = self.decoded.len();
            refs::push_lines(&mut self.decoded, text);
            return made(DECODED, from, &self.decoded[from..]);
        }
        made(0, self.offset(text), text)
    }

    /// Where a part of the source lies in it.
    fn offset(&self, part: &str) -> usize {
        part.as_ptr().addr() - self.source.as_ptr().addr()
    }

    pub(super) fn finish(mut self, source: &Arc<String>, at: usize) -> Result<Document, Fault> {
        if let Some(name) = self.open_name() {
            return Err(Fault::new(at, format!("the document ends before <{name}> is closed")));
        }
        if self.nodes.len() == 1 {
            return Err(Fault::new(at, "the document has no root element"));
        }
        self.decoded.shrink_to_fit();
        Ok(Document::assemble(Parts {
            nodes: self.nodes,
            attrs: self.attrs.finish(),
            source: Arc::clone(source),
            decoded: self.decoded,
            names: self.names,
            depth_limit: self.options.max_depth,
        }))
    }
}

/// Nearly all elements have an `id`, so the element predicts the attribute after it.
#[inline]
fn prediction_slot(element: Name, previous: Name) -> usize {
    let slot = match previous {
        Name::ID => usize::from(element.0) + PREDICTIONS / 2,
        _ => usize::from(previous.0),
    };
    slot % PREDICTIONS
}
