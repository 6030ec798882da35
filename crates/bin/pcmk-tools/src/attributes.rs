//! Name-value pairs of the CIB, found, set and deleted by section, node, set,
//! id and name: options of the cluster, defaults, attributes of nodes, of
//! tickets.
//!
//! Which pairs are meant, which sets and ids a new one gets, and what is asked
//! of the CIB are as in Pacemaker 2.1.5 (`lib/cib/cib_attrs.c`), so that either
//! implementation finds what the other wrote.

use ha_xml::{Document, EditError, NodeId, NodeRef};
use pcmk_proto::cib::{Call, CallOptions};
use pcmk_types::codes::{LegacyCode, ReturnCode};

use crate::cib_source::CibSource;

/// Nothing matches.
pub(crate) const ENXIO: ReturnCode = ReturnCode(6);
const EINVAL: ReturnCode = ReturnCode(22);
const ENOMSG: ReturnCode = ReturnCode(42);
/// Several match where one is wanted.
pub(crate) const ENOTUNIQ: ReturnCode = ReturnCode(76);

/// The set of cluster options that counts before all others.
const FIRST_OPTIONS: &str = "cib-bootstrap-options";

/// Which pairs are meant.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Wanted<'a> {
    /// The section's name, or `tickets`.
    pub(crate) section: &'a str,
    /// The id of the node, where the section has pairs of nodes.
    pub(crate) node: Option<&'a str>,
    /// It is a node of Pacemaker Remote.
    pub(crate) is_remote: bool,
    /// Another kind of set than usual in the section, such as `utilization`.
    pub(crate) set_kind: Option<&'a str>,
    /// The id of the set.
    pub(crate) set: Option<&'a str>,
    /// The id of the pair.
    pub(crate) id: Option<&'a str>,
    /// The name.
    pub(crate) name: Option<&'a str>,
}

/// A pair.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Pair {
    pub(crate) id: Option<String>,
    pub(crate) name: Option<String>,
    pub(crate) value: Option<String>,
}

/// What was found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Found {
    One(Pair),
    Several(Vec<Pair>),
}

impl Found {
    /// All of them.
    pub(crate) fn pairs(&self) -> &[Pair] {
        match self {
            Self::One(pair) => std::slice::from_ref(pair),
            Self::Several(pairs) => pairs,
        }
    }
}

/// Why nothing was done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Trouble {
    /// The code says it.
    Code(ReturnCode),
    /// Several match.
    Several(Vec<Pair>),
    /// The CIB refused it: the code, the section, and the set if one was said or
    /// new.
    Refused(ReturnCode, String, Option<String>),
}

impl From<ReturnCode> for Trouble {
    fn from(code: ReturnCode) -> Self {
        Self::Code(code)
    }
}

impl From<EditError> for Trouble {
    fn from(_: EditError) -> Self {
        Self::Code(EINVAL)
    }
}

/// Finds pairs.
///
/// # Errors
/// [`ENXIO`] when nothing matches, or what else the CIB says.
pub(crate) fn find(cib: &mut CibSource, wanted: Wanted<'_>) -> Result<Found, ReturnCode> {
    let path = path(wanted)?;
    let output = search(cib, &path)?;
    let pair = |node: NodeRef<'_>| {
        let text = |name: &str| node.attr(name).map(str::to_owned);
        Pair { id: text("id"), name: text("name"), value: text("value") }
    };
    let root = output.root();
    let children: Vec<Pair> = root.elements().map(pair).collect();
    Ok(if children.is_empty() { Found::One(pair(root)) } else { Found::Several(children) })
}

/// What an expression selects: the element, or `xpath-query` with all of them.
///
/// # Errors
/// [`ENXIO`] when it selects nothing, or what else the CIB says.
pub(crate) fn search(cib: &mut CibSource, path: &str) -> Result<Document, ReturnCode> {
    let options = CallOptions::SYNC_CALL.union(CallOptions::SCOPE_LOCAL).union(CallOptions::XPATH);
    let call = Call { section: Some(path), options, ..Call::new("cib_query") };
    let reply = cib.call(call);
    check(reply.code)?;
    reply.into_output().ok_or(ENOMSG)
}

/// Sets a pair: the one that is there, or a new one.
///
/// # Errors
/// See [`Trouble`].
pub(crate) fn update(
    cib: &mut CibSource,
    wanted: Wanted<'_>,
    value: &str,
    options: CallOptions,
) -> Result<(), Trouble> {
    let found = match find(cib, wanted) {
        Ok(Found::Several(pairs)) => return Err(Trouble::Several(pairs)),
        Ok(Found::One(pair)) => Some(pair),
        Err(ENXIO) => None,
        Err(code) => return Err(code.into()),
    };
    // The CIB increments only a value that exists, and would store `value++` as text.
    let is_unset = found.as_ref().is_none_or(|pair| pair.value.is_none());
    let increments = is_unset && options.contains(CallOptions::SCORE_UPDATE);
    let first = cib::increment_from_zero("value", value).filter(|_| increments);
    let value = first.as_deref().unwrap_or(value);
    let mut set = wanted.set.map(str::to_owned);
    let (input, section) = match found {
        Some(pair) => {
            let mut input = Document::new("nvpair")?;
            let root = input.root().id();
            let id = pair.id.as_deref();
            fill(&mut input, root, &[("id", id), ("name", wanted.name), ("value", Some(value))])?;
            (input, wanted.section)
        }
        None => {
            let name = set.get_or_insert_with(|| set_name(wanted)).clone();
            (new_pair(wanted, &name, value)?, section_of(wanted.section))
        }
    };
    let options = options.union(CallOptions::QUORUM_OVERRIDE);
    let asked = section.to_owned();
    let (section, input) = (Some(section), Some(input.root()));
    let reply = cib.call(Call { section, data: input, options, ..Call::new("cib_modify") });
    check(reply.code).map_err(|code| Trouble::Refused(code, asked, set))
}

/// Deletes a pair; its id, if it had to be looked for.
///
/// # Errors
/// See [`Trouble`].
pub(crate) fn delete(
    cib: &mut CibSource,
    wanted: Wanted<'_>,
    options: CallOptions,
) -> Result<Option<String>, Trouble> {
    let looked_for = match wanted.id {
        Some(_) => None,
        None => match find(cib, wanted)? {
            Found::One(pair) => pair.id,
            Found::Several(pairs) => return Err(Trouble::Several(pairs)),
        },
    };
    let mut input = Document::new("nvpair")?;
    let root = input.root().id();
    let id = wanted.id.or(looked_for.as_deref());
    fill(&mut input, root, &[("id", id), ("name", wanted.name)])?;
    let options = options.union(CallOptions::QUORUM_OVERRIDE);
    let (section, input) = (Some(wanted.section), Some(input.root()));
    let reply = cib.call(Call { section, data: input, options, ..Call::new("cib_delete") });
    check(reply.code)?;
    Ok(looked_for)
}

fn check(code: LegacyCode) -> Result<(), ReturnCode> {
    if code.0 < 0 { Err(code.modern()) } else { Ok(()) }
}

fn is(section: &str, name: &str) -> bool {
    section.eq_ignore_ascii_case(name)
}

/// Attributes of tickets lie in the status.
fn section_of(section: &str) -> &str {
    if is(section, "tickets") { "status" } else { section }
}

/// An expression for the pairs that are meant.
fn path(wanted: Wanted<'_>) -> Result<String, ReturnCode> {
    let section = wanted.section;
    let is_default = is(section, "op_defaults") || is(section, "rsc_defaults");
    let of_tickets = is(section, "tickets");
    let mut set_kind = wanted.set_kind.unwrap_or("instance_attributes");
    let mut node = wanted.node;
    if is(section, "crm_config") {
        (node, set_kind) = (None, "cluster_property_set");
    } else if is_default {
        (node, set_kind) = (None, "meta_attributes");
    } else if of_tickets {
        node = None;
    } else if node.is_none() {
        return Err(EINVAL);
    }
    let section = section_of(section);
    let mut path = section_path(section).ok_or(ENOMSG)?;
    if of_tickets {
        path.push_str("//tickets");
    } else if let Some(node) = node {
        let element = if is(section, "status") { "node_state" } else { "node" };
        path.push_str(&format!("//{element}[@id='{node}']"));
        if is(section, "status") {
            set_kind = "transient_attributes";
        }
    }
    path.push_str(&format!("//{set_kind}"));
    if let Some(set) = wanted.set {
        path.push_str(&format!("[@id='{set}']"));
    }
    path.push_str("//nvpair");
    match (wanted.id, wanted.name) {
        (Some(id), Some(name)) => path.push_str(&format!("[@id='{id}' and @name='{name}']")),
        (Some(id), None) => path.push_str(&format!("[@id='{id}']")),
        (None, Some(name)) => path.push_str(&format!("[@name='{name}']")),
        (None, None) => {}
    }
    Ok(path)
}

/// Where a section stands; nothing for what is no section.
fn section_path(section: &str) -> Option<String> {
    Some(match section {
        "cib" | "all" => "//cib".to_owned(),
        "status" | "configuration" => format!("//cib/{section}"),
        "crm_config" | "nodes" | "resources" | "constraints" | "op_defaults" | "rsc_defaults"
        | "acls" | "fencing-topology" | "tags" | "alerts" => {
            format!("//cib/configuration/{section}")
        }
        _ => return None,
    })
}

/// The id of the set that a new pair comes into.
fn set_name(wanted: Wanted<'_>) -> String {
    let section = wanted.section;
    let of_node = is(section, "nodes") || is(section, "status");
    match (wanted.node, wanted.set_kind) {
        _ if is(section, "crm_config") => FIRST_OPTIONS.to_owned(),
        _ if is(section, "tickets") => "status-tickets".to_owned(),
        (Some(node), Some(kind)) if of_node => format!("{section}-{node}-{kind}"),
        (Some(node), None) if of_node => format!("{section}-{node}"),
        _ => format!("{section}-options"),
    }
}

/// A pair that is not there yet, with the elements around it that may be
/// missing as well.
fn new_pair(wanted: Wanted<'_>, set: &str, value: &str) -> Result<Document, Trouble> {
    let section = wanted.section;
    let of_tickets = is(section, "tickets");
    let of_node = is(section, "nodes") || is(section, "status");
    let node = if of_node { Some(wanted.node.ok_or(EINVAL)?) } else { None };
    let mut doc;
    let mut at;
    if of_tickets {
        doc = Document::new("status")?;
        at = doc.root().id();
        at = doc.add_element(at, "tickets")?;
    } else if is(section, "nodes") && wanted.is_remote {
        doc = Document::new("nodes")?;
        at = doc.root().id();
        at = doc.add_element(at, "node")?;
        fill(&mut doc, at, &[("type", Some("remote")), ("id", node), ("uname", node)])?;
    } else if is(section, "status") {
        doc = Document::new("node_state")?;
        at = doc.root().id();
        fill(&mut doc, at, &[("id", node)])?;
        at = doc.add_element(at, "transient_attributes")?;
        fill(&mut doc, at, &[("id", node)])?;
    } else {
        let element = if is(section, "nodes") { "node" } else { section };
        doc = Document::new(element)?;
        at = doc.root().id();
        fill(&mut doc, at, &[("id", node)])?;
    }
    let kind = match wanted.set_kind {
        _ if is(section, "crm_config") => "cluster_property_set",
        _ if !of_node && !of_tickets => "meta_attributes",
        kind => kind.unwrap_or("instance_attributes"),
    };
    at = doc.add_element(at, kind)?;
    fill(&mut doc, at, &[("id", Some(set))])?;
    at = doc.add_element(at, "nvpair")?;
    let name = wanted.name.or(wanted.id);
    let id = match wanted.id {
        Some(id) => id.to_owned(),
        None => format!("{set}-{}", name.unwrap_or("(null)")).replace([':', '#'], "."),
    };
    fill(&mut doc, at, &[("id", Some(&id)), ("name", name), ("value", Some(value))])?;
    Ok(doc)
}

fn fill(doc: &mut Document, node: NodeId, attrs: &[(&str, Option<&str>)]) -> Result<(), EditError> {
    for (name, value) in attrs {
        if let Some(value) = value {
            doc.set_attr(node, name, value)?;
        }
    }
    Ok(())
}
