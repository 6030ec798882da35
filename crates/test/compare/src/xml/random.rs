//! Generates random documents, changes and XPath expressions from a seed.

use ha_xml::{Document, Kind, NodeId, NodeRef};

/// A SplitMix64 generator, which gives the same sequence on every platform.
#[derive(Debug, Clone)]
pub struct Rng(u64);

impl Rng {
    pub fn new(seed: u64) -> Self {
        Self(seed.wrapping_mul(0x2545_F491_4F6C_DD1D))
    }

    /// A number below `n`, which must not be 0.
    pub fn below(&mut self, n: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        usize::try_from((z ^ (z >> 31)) >> 1).unwrap_or(0) % n
    }

    /// Picks one element of a non-empty slice.
    pub fn one<T: Copy>(&mut self, of: &[T]) -> T {
        of[self.below(of.len())]
    }

    /// True with a probability of 1 in `n`.
    pub fn once_in(&mut self, n: usize) -> bool {
        self.below(n) == 0
    }
}

/// The optional features that a generated document may contain.
#[derive(Debug, Clone, Copy)]
pub struct DocumentFeatures {
    /// Attribute values with characters that need escaping.
    pub specials: bool,
    /// Comments among the elements.
    pub comments: bool,
    /// Elements without an ID, which only their position distinguishes from siblings of the same
    /// name.
    pub twins: bool,
}

const SECTIONS: [(&str, &str); 5] = [
    ("crm_config", "cluster_property_set"),
    ("nodes", "node"),
    ("resources", "primitive"),
    ("constraints", "rsc_location"),
    ("tags", "tag"),
];
const INNER: [&str; 6] =
    ["meta_attributes", "instance_attributes", "operations", "utilization", "rule", "nvpair"];
const NAMES: [&str; 9] =
    ["name", "value", "class", "type", "score", "node", "crm-debug-origin", "description", "rsc"];
const WORDS: [&str; 8] = ["a", "INFINITY", "ocf", "Dummy", "10s", "node-1", "", "true"];
const SPECIALS: [&str; 10] =
    ["<", ">", "&", "\"", "'", "\n", "\t", "\u{e9}", "\u{20ac}<'", "\u{7f}"];

/// A random attribute value, which sometimes has special characters if `features` allows them.
pub fn value(rng: &mut Rng, features: DocumentFeatures) -> String {
    let mut value = rng.one(&WORDS).to_owned();
    if features.specials && rng.once_in(4) {
        for _ in 0..=rng.below(3) {
            value.push_str(rng.one(&SPECIALS));
            value.push_str(rng.one(&WORDS));
        }
    }
    value
}

/// A document shaped like a CIB.
pub fn cib(rng: &mut Rng, features: DocumentFeatures) -> Document {
    let mut doc = Document::new("cib").expect("a name");
    let root = doc.root().id();
    for (name, value) in [
        ("crm_feature_set", "3.16.1"),
        ("validate-with", "none"),
        ("epoch", "5"),
        ("num_updates", "0"),
        ("admin_epoch", "0"),
        ("cib-last-written", "Sat Nov 28 12:00:00 2026"),
        ("update-user", "root"),
    ] {
        doc.set_attr(root, name, value).expect("a value");
    }
    let configuration = doc.add_element(root, "configuration").expect("a name");
    for (section, member) in SECTIONS {
        let section = doc.add_element(configuration, section).expect("a name");
        for _ in 0..rng.below(5) {
            element(&mut doc, rng, features, section, member, 0);
        }
    }
    let status = doc.add_element(root, "status").expect("a name");
    for _ in 0..rng.below(3) {
        element(&mut doc, rng, features, status, "node_state", 0);
    }
    doc
}

/// Adds an element with random attributes and children.
pub fn element(
    doc: &mut Document,
    rng: &mut Rng,
    features: DocumentFeatures,
    parent: NodeId,
    name: &str,
    depth: usize,
) -> NodeId {
    if features.comments && rng.once_in(6) {
        comment(doc, rng, parent);
    }
    let node = doc.add_element(parent, name).expect("a name");
    let is_twin = features.twins && rng.once_in(8);
    if !is_twin {
        let id = format!("id{}", rng.below(100_000));
        doc.set_attr(node, "id", &id).expect("a value");
    }
    for _ in 0..rng.below(4) {
        let name = rng.one(&NAMES);
        doc.set_attr(node, name, &value(rng, features)).expect("a value");
    }
    if depth < 3 {
        for _ in 0..rng.below(4) {
            let name = rng.one(&INNER);
            element(doc, rng, features, node, name, depth + 1);
        }
    }
    node
}

fn comment(doc: &mut Document, rng: &mut Rng, parent: NodeId) {
    let text = format!(" {} {} ", rng.one(&WORDS), rng.below(1000));
    doc.insert_content(parent, None, Kind::Comment, &text).expect("a comment");
}

/// Makes between 1 and `max_changes` changes. The root and the sections are never removed or moved.
pub fn change(doc: &mut Document, rng: &mut Rng, features: DocumentFeatures, max_changes: usize) {
    for _ in 0..=rng.below(max_changes) {
        change_once(doc, rng, features);
    }
}

fn change_once(doc: &mut Document, rng: &mut Rng, features: DocumentFeatures) {
    let members: Vec<NodeId> = doc
        .root()
        .descendants()
        .filter(|node| node.ancestors().count() > 2 && node.is_element())
        .map(NodeRef::id)
        .collect();
    let sections: Vec<NodeId> =
        doc.root().child("configuration").expect("generated").elements().map(NodeRef::id).collect();
    let section = rng.one(&sections);
    if members.is_empty() || rng.once_in(6) {
        element(doc, rng, features, section, "primitive", 2);
        return;
    }
    let node = rng.one(&members);
    match rng.below(8) {
        0 | 1 => {
            let name = rng.one(&NAMES);
            doc.set_attr(node, name, &value(rng, features)).expect("a value");
        }
        2 => {
            let name = rng.one(&NAMES);
            doc.remove_attr(node, name);
        }
        3 => doc.remove(node).expect("not the root"),
        4 | 5 => {
            let parent = doc.node(node).parent().expect("not the root");
            let others: Vec<NodeId> = parent.children().map(NodeRef::id).collect();
            let before = (!rng.once_in(3)).then(|| rng.one(&others));
            doc.reorder(node, before).expect("a sibling");
        }
        6 if features.comments => comment(doc, rng, node),
        _ => {
            let name = rng.one(&INNER);
            element(doc, rng, features, node, name, 2);
        }
    }
}

/// A random XPath expression. It covers the forms that clusters use, and some rarer ones.
pub fn xpath(rng: &mut Rng) -> String {
    let mut text = path(rng, 0);
    if rng.once_in(8) {
        text = format!("{text} | {}", path(rng, 0));
    }
    match rng.below(10) {
        0 => format!("count({text})"),
        1 => format!("({text})[{}]", rng.below(3) + 1),
        _ => text,
    }
}

fn path(rng: &mut Rng, depth: usize) -> String {
    let mut path = match (depth, rng.below(4)) {
        (0, 0) => "/cib/configuration".to_owned(),
        (0, _) => format!("//{}", step(rng, depth)),
        _ => step(rng, depth),
    };
    for _ in 0..rng.below(3) {
        path.push_str(if rng.once_in(4) { "//" } else { "/" });
        path.push_str(&step(rng, depth));
    }
    if rng.once_in(5) {
        path.push_str(rng.one(&[
            "/@id",
            "/@*",
            "/@name",
            "/..",
            "/text()",
            "/comment()",
            "//@value",
        ]));
    }
    path
}

fn step(rng: &mut Rng, depth: usize) -> String {
    const AXES: [&str; 8] = [
        "ancestor::",
        "ancestor-or-self::",
        "following-sibling::",
        "preceding-sibling::",
        "following::",
        "preceding::",
        "descendant-or-self::",
        "parent::",
    ];
    let mut step = String::new();
    if rng.once_in(5) {
        step.push_str(rng.one(&AXES));
    }
    step.push_str(match rng.below(4) {
        0 => "*",
        1 => "node()",
        2 => rng.one(&["primitive", "node", "nvpair", "cluster_property_set", "node_state"]),
        _ => rng.one(&INNER),
    });
    while depth < 2 && rng.once_in(2) {
        step.push_str(&format!("[{}]", predicate(rng, depth)));
    }
    step
}

fn predicate(rng: &mut Rng, depth: usize) -> String {
    let name = rng.one(&NAMES);
    let word = rng.one(&WORDS);
    match rng.below(14) {
        0 => format!("@{name}"),
        1 => format!("@{name}='{word}'"),
        2 => format!("@{name}!='{word}'"),
        3 => format!("'{word}'=@{name} or @id"),
        4 => format!("@{name} and not(@type='{word}')"),
        5 => format!("{}", rng.below(3) + 1),
        6 => format!("position()<={}", rng.below(4)),
        7 => "last()".to_owned(),
        8 => format!("contains(@id,'{}')", rng.below(10)),
        9 => format!("starts-with(@{name},'{}')", word.chars().take(1).collect::<String>()),
        10 => path(rng, depth + 1),
        11 => format!("count(*)>{}", rng.below(3)),
        12 => format!("not(@id=preceding-sibling::*/@id) and position() mod 2 = {}", rng.below(2)),
        _ => format!("string-length(@{name})>{}", rng.below(5)),
    }
}
