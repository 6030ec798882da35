//! Generates test cases by making a few random changes to recorded CIBs, so that they stay close to
//! real configurations.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use compare::xml::random::Rng;

use crate::config::{self, NOW, nvset};
use crate::constraints;
use crate::history;
use crate::rare;
use crate::resources;
use crate::tree::Element;

/// A corpus of CIB files, and the attribute values that occur in it.
#[derive(Debug)]
pub struct Recorded {
    files: Vec<PathBuf>,
    /// The values for each key that [`value_key`] returns.
    values: BTreeMap<String, Vec<String>>,
}

/// Larger files are slow to simulate and add no coverage.
const MAX_FILE_BYTES: u64 = 120_000;
const MAX_VALUES_PER_KEY: usize = 60;

impl Recorded {
    /// Reads a directory of CIB files.
    ///
    /// # Errors
    /// When one cannot be read.
    pub fn read(directory: &Path) -> std::io::Result<Self> {
        let mut files = Vec::new();
        for entry in std::fs::read_dir(directory)? {
            let entry = entry?;
            if entry.metadata()?.len() <= MAX_FILE_BYTES {
                files.push(entry.path());
            }
        }
        files.sort();
        let mut values = BTreeMap::new();
        for file in &files {
            if let Ok(cib) = Element::parse(&std::fs::read(file)?) {
                collect(&cib, &mut values);
            }
        }
        Ok(Self { files, values })
    }

    /// Picks a CIB for the seed and makes one to four changes to it.
    ///
    /// # Errors
    /// When the file cannot be read.
    pub fn cluster(&self, seed: u64) -> std::io::Result<Element> {
        let mut rng = Rng::new(seed);
        let file = &self.files[rng.below(self.files.len())];
        let Ok(mut cib) = Element::parse(&std::fs::read(file)?) else {
            return Ok(crate::campaign::generate_cib(seed));
        };
        if cib.get("execution-date").is_none() {
            let now = latest(&mut cib) + rng.one(&[10, 1_000, 100_000]);
            cib.set("execution-date", &now.to_string());
        }
        for _ in 0..1 + rng.below(4) {
            self.change(&mut rng, &mut cib);
        }
        Ok(cib)
    }

    fn change(&self, rng: &mut Rng, cib: &mut Element) {
        match rng.below(20) {
            0..=3 => self.value(rng, cib, "configuration"),
            4 | 5 => self.value(rng, cib, "status"),
            6 => drop_one(rng, cib.child("configuration")),
            7 => drop_one(rng, cib.child("status")),
            8 | 9 => meta(rng, cib),
            10 => option(rng, cib),
            11..=13 => constraint(rng, cib),
            14 | 15 => history::mutate(rng, cib),
            16 => copied_history(rng, cib),
            17 => wrapped(rng, cib),
            18 => node_attribute(rng, cib),
            _ => rare::add_rare_cases(rng, cib),
        }
    }

    /// Replaces a random attribute's value with one that the same attribute has in the corpus.
    fn value(&self, rng: &mut Rng, cib: &mut Element, section: &str) {
        let section = cib.child(section);
        let mut at = rng.below(section.count());
        let Some(element) = nth(section, &mut at) else { return };
        let names: Vec<String> = element.attrs.iter().map(|(name, _)| name.clone()).collect();
        let names: Vec<_> =
            names.iter().filter(|name| !IDENTIFIERS.contains(&name.as_str())).collect();
        if names.is_empty() {
            return;
        }
        let name = names[rng.below(names.len())];
        let Some(values) = self.values.get(&value_key(element, name)) else { return };
        element.set(name, &values[rng.below(values.len())]);
    }
}

/// Attributes that identify an element or refer to one. They are never changed.
const IDENTIFIERS: [&str; 6] =
    ["id", "uname", "name", "id-ref", "transition-key", "transition-magic"];

/// The key under which an attribute's values are collected: the name of an `nvpair`, or else the
/// names of the element and the attribute.
fn value_key(element: &Element, attribute: &str) -> String {
    match element.get("name") {
        Some(name) if element.name == "nvpair" => format!("={name}"),
        _ => format!("{} {attribute}", element.name),
    }
}

fn collect(of: &Element, values: &mut BTreeMap<String, Vec<String>>) {
    for (name, value) in &of.attrs {
        if !IDENTIFIERS.contains(&name.as_str()) {
            let known = values.entry(value_key(of, name)).or_default();
            if known.len() < MAX_VALUES_PER_KEY && !known.contains(value) {
                known.push(value.clone());
            }
        }
    }
    of.children.iter().for_each(|child| collect(child, values));
}

/// Returns the descendant at index `left` in document order.
fn nth<'a>(of: &'a mut Element, left: &mut usize) -> Option<&'a mut Element> {
    for child in &mut of.children {
        if *left == 0 {
            return Some(child);
        }
        *left -= 1;
        if let Some(found) = nth(child, left) {
            return Some(found);
        }
    }
    None
}

/// The latest `last-rc-change` in the history, or [`NOW`] if there is none.
fn latest(cib: &mut Element) -> i64 {
    let mut ops = Vec::new();
    cib.child("status").collect_named("lrm_rsc_op", &mut ops);
    let times = ops.iter().filter_map(|op| op.get("last-rc-change")?.parse::<i64>().ok());
    times.max().filter(|time| *time > 0).unwrap_or(NOW)
}

/// Removes a random element with its descendants.
fn drop_one(rng: &mut Rng, section: &mut Element) {
    let mut at = section;
    loop {
        if at.children.is_empty() {
            return;
        }
        let next = rng.below(at.children.len());
        let deeper = at.children[next].attrs.is_empty() || rng.once_in(2);
        if !deeper || at.children[next].children.is_empty() {
            if !at.children[next].attrs.is_empty() {
                at.children.remove(next);
            }
            return;
        }
        at = &mut at.children[next];
    }
}

const KINDS: [&str; 5] = ["primitive", "group", "clone", "master", "bundle"];

/// The ids of all resources.
fn resources_of(cib: &mut Element) -> Vec<String> {
    fn collect(of: &Element, ids: &mut Vec<String>) {
        for child in &of.children {
            if KINDS.contains(&child.name.as_str()) {
                ids.extend(child.get("id").map(str::to_owned));
                collect(child, ids);
            }
        }
    }
    let mut ids = Vec::new();
    collect(cib.child("configuration").child("resources"), &mut ids);
    ids
}

fn any_resource<'a>(rng: &mut Rng, cib: &'a mut Element) -> Option<&'a mut Element> {
    let kind = rng.one(&KINDS);
    let mut found = Vec::new();
    cib.child("configuration").child("resources").collect_named(kind, &mut found);
    if found.is_empty() {
        return None;
    }
    let at = rng.below(found.len());
    Some(found.swap_remove(at))
}

/// Sets an `nvpair` in the first child called `set`, and creates either if it is missing.
fn set_nvpair(element: &mut Element, set: &str, name: &str, value: &str) {
    let id = format!("put-{set}-{}", element.get("id").unwrap_or_default());
    let Some(at) = element.children.iter().position(|child| child.name == set) else {
        element.children.insert(0, nvset(set, &id, &[(name.to_owned(), value.to_owned())]));
        return;
    };
    let pairs = &mut element.children[at].children;
    match pairs.iter_mut().find(|pair| pair.get("name") == Some(name)) {
        Some(pair) => pair.set("value", value),
        None => {
            let id = format!("{id}-{}", name.replace(['#', ':'], "."));
            pairs.push(Element::id("nvpair", &id).with("name", name).with("value", value));
        }
    }
}

fn meta(rng: &mut Rng, cib: &mut Element) {
    let Some(rsc) = any_resource(rng, cib) else { return };
    let table = if rsc.name == "clone" || rsc.name == "master" {
        [resources::CLONE_META, resources::PROMOTABLE_META, resources::COMMON_META].concat()
    } else {
        resources::COMMON_META.to_vec()
    };
    let (name, values) = table[rng.below(table.len())];
    set_nvpair(rsc, "meta_attributes", name, rng.one(values));
}

fn option(rng: &mut Rng, cib: &mut Element) {
    let (name, values) = config::OPTIONS[rng.below(config::OPTIONS.len())];
    let options = cib.child("configuration").child("crm_config");
    set_nvpair(options, "cluster_property_set", name, rng.one(values));
}

fn nodes_of(cib: &mut Element) -> Vec<String> {
    let nodes = cib.child("configuration").child("nodes").children.iter();
    nodes.filter_map(|node| node.get("uname")).map(str::to_owned).collect()
}

/// Adds a random constraint on existing resources.
fn constraint(rng: &mut Rng, cib: &mut Element) {
    let (mut ids, nodes) = (resources_of(cib), nodes_of(cib));
    if ids.is_empty() || nodes.is_empty() {
        return;
    }
    // A small set of candidates resembles real constraints, most of which involve few resources.
    while ids.len() > 6 {
        ids.remove(rng.below(ids.len()));
    }
    let section = cib.child("configuration").child("constraints");
    let id = format!("more-{}", section.children.len());
    let mut element = constraints::one(rng, &id, &ids);
    rename_nodes(&mut element, &nodes);
    section.children.push(element);
}

/// Replaces generated node names with the names of this CIB's nodes.
fn rename_nodes(element: &mut Element, nodes: &[String]) {
    for (_, value) in &mut element.attrs {
        let number = value.strip_prefix("node").and_then(|number| number.parse::<usize>().ok());
        if let Some(number) = number {
            nodes[number % nodes.len()].clone_into(value);
        }
    }
    element.children.iter_mut().for_each(|child| rename_nodes(child, nodes));
}

/// Copies or moves a resource's history from one node to another.
fn copied_history(rng: &mut Rng, cib: &mut Element) {
    let mut lists = Vec::new();
    cib.child("status").collect_named("lrm_resources", &mut lists);
    if lists.len() < 2 {
        return;
    }
    let from = rng.below(lists.len());
    let to = (from + 1 + rng.below(lists.len() - 1)) % lists.len();
    if lists[from].children.is_empty() {
        return;
    }
    let at = rng.below(lists[from].children.len());
    let known = lists[from].children[at].clone();
    lists[to].children.retain(|have| have.get("id") != known.get("id"));
    lists[to].children.push(known);
    if rng.once_in(2) {
        lists[from].children.remove(at);
    }
}

/// Wraps a resource in a group or a clone, or makes a clone promotable.
fn wrapped(rng: &mut Rng, cib: &mut Element) {
    let resources = cib.child("configuration").child("resources");
    if resources.children.is_empty() {
        return;
    }
    let at = rng.below(resources.children.len());
    let rsc = &mut resources.children[at];
    let outer = match rsc.name.as_str() {
        "primitive" => rng.one(&["group", "clone", "promotable"]),
        "group" => rng.one(&["clone", "promotable"]),
        "clone" => {
            set_nvpair(rsc, "meta_attributes", "promotable", "true");
            return;
        }
        _ => return,
    };
    let id = format!("{}-outer", rsc.get("id").unwrap_or_default());
    let name = if outer == "promotable" { "clone" } else { outer };
    let mut element = Element::id(name, &id);
    if outer == "promotable" {
        set_nvpair(&mut element, "meta_attributes", "promotable", "true");
    }
    if rng.once_in(2) && name == "clone" {
        set_nvpair(&mut element, "meta_attributes", "interleave", "true");
    }
    *rsc = element.with_child(rsc.clone());
}

fn node_attribute(rng: &mut Rng, cib: &mut Element) {
    let nodes = cib.child("configuration").child("nodes");
    if nodes.children.is_empty() {
        return;
    }
    let at = rng.below(nodes.children.len());
    let (name, values) = config::NODE_ATTRIBUTES[rng.below(config::NODE_ATTRIBUTES.len())];
    let node = &mut nodes.children[at];
    if rng.once_in(3) {
        let capacity = rng.one(&["1", "2", "100", "1024"]);
        set_nvpair(node, "utilization", rng.one(&["cpu", "memory"]), capacity);
    } else {
        set_nvpair(node, "instance_attributes", name, rng.one(values));
    }
}

/// Picks a random node and primitive as the target of an injected event.
pub(crate) fn pick_node_and_resource(rng: &mut Rng, cib: &Element) -> (String, String) {
    let mut cib = cib.clone();
    let mut found = Vec::new();
    cib.child("configuration").child("resources").collect_named("primitive", &mut found);
    let rsc = match found.len() {
        0 => String::new(),
        count => found[rng.below(count)].get("id").unwrap_or_default().to_owned(),
    };
    let nodes = nodes_of(&mut cib);
    let node = if nodes.is_empty() { String::new() } else { nodes[rng.below(nodes.len())].clone() };
    (node, rsc)
}
