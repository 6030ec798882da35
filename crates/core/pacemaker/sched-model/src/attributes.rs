//! Sets of name/value pairs (`instance_attributes`, `meta_attributes`, `utilization`), and their
//! evaluation by score and rule.

use std::sync::Arc;

use ha_xml::{Document, NodeId, NodeRef};
use pcmk_types::score::parse_score;

pub use crate::attr_map::{Attrs, get_attr, set_attr};
use crate::rules::{self, RuleContext};

/// An XML element that keeps its document alive, so that the model needs no lifetime.
#[derive(Debug, Clone)]
pub struct SharedElement {
    document: Arc<Document>,
    node: NodeId,
}

impl SharedElement {
    pub fn new(document: &Arc<Document>, node: NodeRef<'_>) -> Self {
        Self { document: Arc::clone(document), node: node.id() }
    }

    pub fn get(&self) -> NodeRef<'_> {
        self.document.node(self.node)
    }

    pub fn document(&self) -> &Arc<Document> {
        &self.document
    }
}

/// Resolves an `id-ref`. Returns the element itself if it has none, and `None` if the target does
/// not exist.
pub fn resolve_id_ref<'a>(document: &'a Document, node: NodeRef<'a>) -> Option<NodeRef<'a>> {
    let Some(id) = node.attr("id-ref") else { return Some(node) };
    document
        .root()
        .descendants()
        .find(|other| other.is_element() && other.is(node.name()) && other.attr("id") == Some(id))
}

/// One set of `nvpair` elements.
#[derive(Debug, Clone)]
pub struct AttrSet {
    id: Arc<str>,
    score: i32,
    /// The set's element, kept only if it has a rule to evaluate.
    element: Option<SharedElement>,
    pairs: Vec<(Arc<str>, Arc<str>)>,
    /// Whether any value is `#default`.
    has_default_value: bool,
}

fn is_default(value: &str) -> bool {
    value.eq_ignore_ascii_case("#default")
}

/// The sets of one kind that an element has, in order of precedence.
#[derive(Debug, Clone, Default)]
pub struct AttrSets(Vec<AttrSet>);

impl AttrSets {
    /// Reads the children of `parent` that have the element name `name`.
    pub fn read(document: &Arc<Document>, parent: NodeRef<'_>, name: &str) -> Self {
        Self::read_many(document, parent.elements(), name)
    }

    /// Reads those of `elements` that have the element name `name`.
    pub fn read_many<'a>(
        document: &Arc<Document>,
        elements: impl Iterator<Item = NodeRef<'a>>,
        name: &str,
    ) -> Self {
        let mut sets: Vec<AttrSet> = elements
            .filter(|child| child.is(name))
            .filter_map(|child| read_set(document, child))
            .collect();
        // The highest score takes precedence, and among equal scores the later set.
        sets.reverse();
        sets.sort_by_key(|set| std::cmp::Reverse(set.score));
        Self(sets)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether any set has a rule.
    pub fn have_rules(&self) -> bool {
        self.0.iter().any(|set| set.element.is_some())
    }

    /// Removes white space around the names. Pacemaker writes the name of a parameter into XML
    /// unchecked, so the agent receives `"ip "` as `ip`.
    #[must_use]
    pub fn with_trimmed_names(mut self) -> Self {
        for (name, _) in self.0.iter_mut().flat_map(|set| &mut set.pairs) {
            if name.trim_ascii().len() < name.len() {
                *name = name.trim_ascii().into();
            }
        }
        self
    }

    /// The names in all sets, whether or not their rules apply.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().flat_map(|set| &set.pairs).map(|(name, _)| &**name)
    }

    /// The names that the applicable sets reset with the value `#default`.
    pub fn names_reset_to_default(&self, context: &RuleContext<'_>) -> Vec<Arc<str>> {
        let mut names = Vec::new();
        for set in self.0.iter().filter(|set| set.has_default_value && set.applies(context)) {
            let pairs = set.pairs.iter().filter(|(_, value)| is_default(value));
            names.extend(pairs.map(|(name, _)| Arc::clone(name)));
        }
        names
    }

    /// Adds the pairs of the applicable sets. Values that are already in `into` are kept.
    pub fn fill(&self, into: &mut Attrs, context: &RuleContext<'_>) {
        self.fill_first(into, context, None);
    }

    /// As [`AttrSets::fill`], but the set whose ID is `first` takes precedence over all others.
    pub fn fill_first(&self, into: &mut Attrs, context: &RuleContext<'_>, first: Option<&str>) {
        let is_first = |set: &&AttrSet| Some(&*set.id) == first;
        for set in self.0.iter().filter(is_first).chain(self.0.iter().filter(|s| !is_first(s))) {
            set.apply(into, context, false);
        }
    }

    /// Adds the pairs of the applicable sets, replacing values that are already in `into`.
    pub fn overwrite(&self, into: &mut Attrs, context: &RuleContext<'_>) {
        // Apply the lowest score first, so that the highest wins. The sort is stable, so among
        // equal scores the earlier set in the XML is applied last and wins.
        let mut sets: Vec<&AttrSet> = self.0.iter().collect();
        sets.sort_by_key(|set| set.score);
        for set in sets {
            set.apply(into, context, true);
        }
    }
}

impl AttrSet {
    fn applies(&self, context: &RuleContext<'_>) -> bool {
        self.element.as_ref().is_none_or(|element| rules::applies(element.get(), context))
    }

    fn apply(&self, into: &mut Attrs, context: &RuleContext<'_>, overwrite: bool) {
        if !self.applies(context) {
            return;
        }
        for (name, value) in &self.pairs {
            if is_default(value) {
                into.remove(name);
            } else if overwrite || !into.contains_key(name) {
                into.insert(Arc::clone(name), Arc::clone(value));
            }
        }
    }
}

fn read_set(document: &Arc<Document>, node: NodeRef<'_>) -> Option<AttrSet> {
    let set = resolve_id_ref(document, node)?;
    let pairs_in = set.child("attributes").unwrap_or(set);
    let has_rule = set.child("rule").is_some();
    let pairs: Vec<(Arc<str>, Arc<str>)> = pairs_in
        .elements()
        .filter(|pair| pair.is("nvpair"))
        .filter_map(|pair| {
            let other = resolve_id_ref(document, pair);
            let attr = |name| pair.attr(name).or_else(|| other.and_then(|o| o.attr(name)));
            Some((attr("name")?.into(), attr("value")?.into()))
        })
        .collect();
    let score = set.attr("score").and_then(parse_score);
    Some(AttrSet {
        id: set.attr("id").unwrap_or_default().into(),
        score: score.unwrap_or(0),
        element: has_rule.then(|| SharedElement::new(document, set)),
        has_default_value: pairs.iter().any(|(_, value)| is_default(value)),
        pairs,
    })
}
