//! Generates requests from a seed: slightly changed parts of the document, with all operations and
//! options.

use std::fmt;

use cib::{CallOptions, Operation};
use ha_xml::{Document, Form, Kind, NodeId, NodeRef, patchset};
use sansio::Rng;

/// A request for both implementations.
pub(crate) struct Request {
    pub(crate) operation: Operation,
    pub(crate) section: Option<String>,
    pub(crate) options: CallOptions,
    pub(crate) input: Option<Document>,
}

impl Request {
    /// Whether this is a patchset with a relative path. Pacemaker then treats the document node as
    /// an element, with unpredictable results.
    pub(crate) fn is_about_the_document(&self) -> bool {
        let input = self.input.as_ref().filter(|_| self.operation == Operation::ApplyPatch);
        let changes = input.into_iter().flat_map(|input| input.root().elements());
        let mut paths = changes.filter_map(|change| change.attr("path"));
        paths.any(|path| !path.starts_with('/'))
    }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cibadmin {}", crate::reference::arguments(self).join(" "))?;
        match &self.input {
            Some(input) => write!(f, " -X '{}'", input.to_text(Form::UNFORMATTED)),
            None => Ok(()),
        }
    }
}

const SECTIONS: [&str; 15] = [
    "cib",
    "all",
    "configuration",
    "status",
    "crm_config",
    "nodes",
    "resources",
    "constraints",
    "op_defaults",
    "rsc_defaults",
    "acls",
    "fencing-topology",
    "tags",
    "alerts",
    "nosuch",
];

const EXPRESSIONS: [&str; 12] = [
    "//primitive",
    "//nvpair",
    "//nvpair/@value",
    "/",
    "/cib",
    "//comment()",
    "//[",
    "count(//op)",
    "//nosuch",
    "//status",
    "//configuration/*[last()]",
    "//node | //nodes",
];

const NOT_ELEMENTS: [&str; 4] = ["//nvpair/@value", "//comment()", "//[", "count(//op)"];

const VALUES: [&str; 9] =
    ["", "x", "1", "INFINITY", "value++", "value+=5", "score++", "a'b\"<&", "é"];

/// The next request for a document.
pub(crate) fn request(document: &Document, rng: &mut Rng) -> Request {
    let operation = operation(rng);
    let mut request = Request { operation, section: None, options: CallOptions::NONE, input: None };
    if rng.chance(250) && operation != Operation::ApplyPatch {
        request.options = request.options.union(CallOptions::XPATH);
        let mut expression = expression(document, rng);
        // Pacemaker removes the enclosing element or reports success for these, and
        // Systole refuses them [CIB-14].
        let removes = matches!(operation, Operation::Delete | Operation::Replace);
        if removes && NOT_ELEMENTS.contains(&expression.as_str()) {
            "//nosuch".clone_into(&mut expression);
        }
        request.section = Some(expression);
    } else if rng.chance(600) && operation != Operation::ApplyPatch {
        request.section = Some((*rng.pick(&SECTIONS).unwrap()).to_owned());
    }
    for (option, chance) in options(&request) {
        if rng.chance(chance) {
            request.options = request.options.union(option);
        }
    }
    let takes_input = !matches!(
        operation,
        Operation::Query | Operation::Erase | Operation::Upgrade | Operation::Bump
    );
    if operation == Operation::ApplyPatch {
        request.input = patch(document, rng);
    } else if takes_input && rng.chance(970) {
        request.input = Some(input(document, &mut request.section, rng));
    }
    request
}

fn operation(rng: &mut Rng) -> Operation {
    match rng.below(100) {
        0..16 => Operation::Query,
        16..34 => Operation::Create,
        34..60 => Operation::Modify,
        60..76 => Operation::Replace,
        76..91 => Operation::Delete,
        91..93 => Operation::Erase,
        93..94 => Operation::Upgrade,
        94..95 => Operation::Bump,
        _ => Operation::ApplyPatch,
    }
}

fn options(request: &Request) -> Vec<(CallOptions, u32)> {
    match request.operation {
        Operation::Query => {
            vec![(CallOptions::NO_CHILDREN, 250), (CallOptions::XPATH_ADDRESS, 250)]
        }
        Operation::Modify => vec![(CallOptions::CAN_CREATE, 500)],
        Operation::Delete => vec![(CallOptions::MULTIPLE, 300)],
        _ => Vec::new(),
    }
}

fn expression(document: &Document, rng: &mut Rng) -> String {
    if rng.chance(500) {
        return (*rng.pick(&EXPRESSIONS).unwrap()).to_owned();
    }
    let node = element(document, rng);
    match (node.xml_id(), rng.below(3)) {
        (Some(id), 0) if !id.contains('\'') => format!("//*[@id='{id}']"),
        (Some(id), 1) if !id.contains('\'') => format!("//{}[@id='{id}']", node.name()),
        _ => format!("//{}", node.name()),
    }
}

fn element<'a>(document: &'a Document, rng: &mut Rng) -> NodeRef<'a> {
    let all: Vec<_> = document.root().descendants().filter(|n| n.is_element()).collect();
    rng.pick(&all).copied().unwrap_or_else(|| document.root())
}

/// A part of the document, changed.
fn input(document: &Document, section: &mut Option<String>, rng: &mut Rng) -> Document {
    let node = element(document, rng);
    // Usually name the section that the element belongs to.
    if rng.chance(500)
        && let Some(name) = section
    {
        let line: Vec<_> = std::iter::once(node).chain(node.ancestors()).collect();
        let known = line.iter().map(|n| n.name()).find(|n| SECTIONS[2..14].contains(n));
        if let Some(known) = known
            && SECTIONS.contains(&name.as_str())
        {
            *name = known.to_owned();
        }
    }
    let mut input = match rng.below(10) {
        0..4 => Document::from_node(node),
        4..7 => bare(node),
        7 => around(node),
        8 if rng.chance(300) => document.snapshot(),
        _ => Document::from_node(node.parent().filter(|_| rng.chance(700)).unwrap_or(node)),
    };
    for _ in 0..rng.below(4) {
        change(&mut input, document, rng);
    }
    if input.root().is("cib") && rng.chance(500) {
        let root = input.root().id();
        let old: u32 = input.root().attr("epoch").and_then(|e| e.parse().ok()).unwrap_or(0);
        input.set_attr(root, "epoch", &(old + u32::from(rng.chance(700))).to_string()).unwrap();
    }
    input
}

/// An element with its name, id and perhaps another attribute.
fn bare(node: NodeRef<'_>) -> Document {
    let mut new = Document::new(node.name()).unwrap();
    let root = new.root().id();
    for attr in node.attrs().filter(|attr| attr.name == "id").chain(node.attrs().next_back()) {
        new.set_attr(root, attr.name, attr.value).unwrap();
    }
    new
}

/// An element inside its ancestors, which have only their IDs.
fn around(node: NodeRef<'_>) -> Document {
    let mut line: Vec<_> = node.ancestors().collect();
    line.reverse();
    let Some(top) = line.first() else { return Document::from_node(node) };
    let mut new = Document::new(top.name()).unwrap();
    let mut at = new.root().id();
    for step in &line[1..] {
        at = new.add_element(at, step.name()).unwrap();
        if let Some(id) = step.xml_id() {
            new.set_attr(at, "id", id).unwrap();
        }
    }
    new.insert_copy(at, None, node).unwrap();
    new
}

/// A small change, which the schema may or may not allow.
pub(crate) fn change(input: &mut Document, stock: &Document, rng: &mut Rng) {
    let mut all: Vec<NodeId> = vec![input.root().id()];
    all.extend(input.root().descendants().filter(|n| n.is_element()).map(NodeRef::id));
    let at = *rng.pick(&all).unwrap();
    let own: Vec<String> = input.node(at).attrs().map(|attr| attr.name.to_owned()).collect();
    let own = rng.pick(&own).cloned().unwrap_or_else(|| "value".to_owned());
    match rng.below(12) {
        0..3 => {
            let value = *rng.pick(&VALUES).unwrap();
            input.set_attr(at, &own, value).unwrap();
        }
        3 => {
            let increment = if rng.chance(500) { "++" } else { "+=7" };
            let value = format!("{own}{increment}");
            input.set_attr(at, &own, &value).unwrap();
        }
        4 => {
            input.remove_attr(at, &own);
        }
        5 => {
            let name = *rng.pick(&["description", "value", "score", "x"]).unwrap();
            input.set_attr(at, name, rng.pick(&VALUES).unwrap()).unwrap();
        }
        6 => {
            input.set_attr(at, "id", &format!("new{}", rng.below(50))).unwrap();
        }
        7 if at != input.root().id() => input.remove(at).unwrap(),
        8 => {
            input.insert_content(at, None, Kind::Comment, "seen").unwrap();
        }
        9..11 => {
            let new = element(stock, rng);
            if new.descendants().count() < 50 && input.insert_copy(at, None, new).is_ok() {
                let new = input.node(at).last_child().unwrap().id();
                if rng.chance(600) && input.node(new).xml_id().is_some() {
                    input.set_attr(new, "id", &format!("new{}", rng.below(50))).unwrap();
                }
            }
        }
        _ => {
            let children: Vec<_> = input.node(at).elements().map(NodeRef::id).collect();
            if let (Some(what), Some(before)) = (rng.pick(&children), rng.pick(&children)) {
                input.reorder(*what, Some(*before)).unwrap();
            }
        }
    }
}

/// A patchset with a small change. It usually raises the version.
fn patch(document: &Document, rng: &mut Rng) -> Option<Document> {
    let mut new = document.snapshot();
    for _ in 0..1 + rng.below(3) {
        change(&mut new, document, rng);
    }
    let root = new.root().id();
    for field in ["admin_epoch", "epoch", "num_updates"] {
        if rng.chance(500) {
            let old: u32 = new.root().attr(field).and_then(|e| e.parse().ok()).unwrap_or(0);
            new.set_attr(root, field, &(old + 1).to_string()).unwrap();
        }
    }
    let mut patch = patchset::diff(document, &new, patchset::AttrOrder::Significant)?;
    if rng.chance(200) {
        change(&mut patch, document, rng);
    }
    Some(patch)
}
