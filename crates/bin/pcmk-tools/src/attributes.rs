//! Finds, sets and deletes name-value pairs (`nvpair`) in the CIB: cluster options, resource and
//! operation defaults, node attributes and ticket attributes.
//!
//! The XPath expressions, the IDs of new sets and pairs, and the CIB calls are those of Pacemaker
//! 2.1.5 (`lib/cib/cib_attrs.c`), so that each implementation finds what the other wrote.

use ha_xml::{Document, EditError, NodeId, NodeRef};
use pcmk_proto::cib::{Call, CallOptions, Operation};
use pcmk_types::codes::ReturnCode;
use sched_model::rules::{RuleContext, is_ruled_out};

use crate::cib_source::CibSource;
use crate::errno::{EINVAL, ENOMSG};

use crate::cib_source::query_xpath;
use crate::errno::ENXIO;

/// The set of cluster options that takes precedence over all others.
const BOOTSTRAP_OPTIONS: &str = "cib-bootstrap-options";

/// Selects name-value pairs. A field that is `None` matches everything.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct AttributeSelector<'a> {
    /// The name of a CIB section, or `tickets`.
    pub(crate) section: &'a str,
    /// The node's ID, for the `nodes` and `status` sections.
    pub(crate) node: Option<&'a str>,
    /// Whether the node is a remote or guest node, which may not be in the `nodes` section yet.
    pub(crate) is_remote: bool,
    /// The set's element name, such as `utilization`, if it is not the section's usual one.
    pub(crate) set_kind: Option<&'a str>,
    /// The set's ID.
    pub(crate) set: Option<&'a str>,
    /// The pair's ID.
    pub(crate) id: Option<&'a str>,
    pub(crate) name: Option<&'a str>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NvPair {
    pub(crate) id: Option<String>,
    pub(crate) name: Option<String>,
    pub(crate) value: Option<String>,
}

/// The pairs that a selector matches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Matches {
    One(NvPair),
    Several(Vec<NvPair>),
}

impl Matches {
    pub(crate) fn pairs(&self) -> &[NvPair] {
        match self {
            Self::One(pair) => std::slice::from_ref(pair),
            Self::Several(pairs) => pairs,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum AttributeError {
    /// The query or deletion failed, or the selector is invalid.
    Code(ReturnCode),
    /// The selector matches all of these pairs, but the change needs exactly one.
    Several(Vec<NvPair>),
    /// The CIB refused an update. The other fields are the section, and the set's ID if the
    /// selector named it or the pair is new.
    Refused(ReturnCode, String, Option<String>),
}

impl From<ReturnCode> for AttributeError {
    fn from(code: ReturnCode) -> Self {
        Self::Code(code)
    }
}

impl From<EditError> for AttributeError {
    fn from(_: EditError) -> Self {
        Self::Code(EINVAL)
    }
}

/// Finds the selected pairs.
///
/// # Errors
/// `ENXIO` if nothing matches, or another code from the CIB.
pub(crate) fn find(
    cib: &mut CibSource,
    selector: AttributeSelector<'_>,
) -> Result<Matches, ReturnCode> {
    let output = query_xpath(cib, &xpath(selector)?)?;
    let pair = |node: NodeRef<'_>| {
        let text = |name: &str| node.attr(name).map(str::to_owned);
        NvPair { id: text("id"), name: text("name"), value: text("value") }
    };
    let root = output.root();
    let children: Vec<NvPair> = root.elements().map(pair).collect();
    Ok(if children.is_empty() { Matches::One(pair(root)) } else { Matches::Several(children) })
}

/// The ID of the set with the selected pair, if the set's rule keeps it from applying now.
pub(crate) fn ruled_out_set(
    cib: &mut CibSource,
    selector: AttributeSelector<'_>,
) -> Option<String> {
    let found = query_xpath(cib, &format!("{}/..", xpath(selector).ok()?)).ok()?;
    found.root().xml_id().filter(|_| is_ruled_out_now(found.root())).map(str::to_owned)
}

/// Whether a date rule keeps an attribute set from applying at the current time.
pub(crate) fn is_ruled_out_now(set: NodeRef<'_>) -> bool {
    let clock = crate::times::local_now();
    let (now, utc_offset_s) = (clock.epoch_s, clock.utc_offset_s);
    is_ruled_out(set, &RuleContext { now, utc_offset_s, ..RuleContext::default() })
}

/// Sets the selected pair, and creates it if it does not exist.
pub(crate) fn update(
    cib: &mut CibSource,
    selector: AttributeSelector<'_>,
    value: &str,
    options: CallOptions,
) -> Result<(), AttributeError> {
    let found = match find(cib, selector) {
        Ok(Matches::Several(pairs)) => return Err(AttributeError::Several(pairs)),
        Ok(Matches::One(pair)) => Some(pair),
        Err(ENXIO) => None,
        Err(code) => return Err(code.into()),
    };
    // The CIB increments only a value that exists, and would store `value++` as text.
    let is_unset = found.as_ref().is_none_or(|pair| pair.value.is_none());
    let increments = is_unset && options.contains(CallOptions::SCORE_UPDATE);
    let first = cib::increment_from_zero("value", value).filter(|_| increments);
    let value = first.as_deref().unwrap_or(value);
    let mut set = selector.set.map(str::to_owned);
    let (input, section) = match found {
        Some(pair) => {
            let mut input = Document::new("nvpair")?;
            let root = input.root().id();
            let id = pair.id.as_deref();
            set_attributes(
                &mut input,
                root,
                &[("id", id), ("name", selector.name), ("value", Some(value))],
            )?;
            (input, selector.section)
        }
        None => {
            let name = set.get_or_insert_with(|| default_set_id(selector)).clone();
            (new_pair(selector, &name, value)?, storage_section(selector.section))
        }
    };
    let options = options.union(CallOptions::QUORUM_OVERRIDE);
    let section_name = section.to_owned();
    let (section, input) = (Some(section), Some(input.root()));
    cib.execute(Call { section, data: input, options, ..Call::new(Operation::Modify) })
        .map_err(|code| AttributeError::Refused(code, section_name, set))
}

/// Deletes the selected pair. If the selector has no ID, returns the ID that was looked up.
pub(crate) fn delete(
    cib: &mut CibSource,
    selector: AttributeSelector<'_>,
    options: CallOptions,
) -> Result<Option<String>, AttributeError> {
    let found_id = match selector.id {
        Some(_) => None,
        None => match find(cib, selector)? {
            Matches::One(pair) => pair.id,
            Matches::Several(pairs) => return Err(AttributeError::Several(pairs)),
        },
    };
    let mut input = Document::new("nvpair")?;
    let root = input.root().id();
    let id = selector.id.or(found_id.as_deref());
    set_attributes(&mut input, root, &[("id", id), ("name", selector.name)])?;
    let options = options.union(CallOptions::QUORUM_OVERRIDE);
    let (section, input) = (Some(selector.section), Some(input.root()));
    cib.execute(Call { section, data: input, options, ..Call::new(Operation::Delete) })?;
    Ok(found_id)
}

fn is_section(section: &str, name: &str) -> bool {
    section.eq_ignore_ascii_case(name)
}

/// Ticket attributes are stored in the status section.
fn storage_section(section: &str) -> &str {
    if is_section(section, "tickets") { "status" } else { section }
}

/// The XPath expression for the selected pairs.
fn xpath(selector: AttributeSelector<'_>) -> Result<String, ReturnCode> {
    let section = selector.section;
    let is_default = is_section(section, "op_defaults") || is_section(section, "rsc_defaults");
    let is_ticket = is_section(section, "tickets");
    let mut set_kind = selector.set_kind.unwrap_or("instance_attributes");
    let mut node = selector.node;
    if is_section(section, "crm_config") {
        (node, set_kind) = (None, "cluster_property_set");
    } else if is_default {
        (node, set_kind) = (None, "meta_attributes");
    } else if is_ticket {
        node = None;
    } else if node.is_none() {
        return Err(EINVAL);
    }
    let section = storage_section(section);
    let mut path = section_path(section).ok_or(ENOMSG)?;
    if is_ticket {
        path.push_str("//tickets");
    } else if let Some(node) = node {
        let element = if is_section(section, "status") { "node_state" } else { "node" };
        path.push_str(&format!("//{element}[@id='{node}']"));
        if is_section(section, "status") {
            set_kind = "transient_attributes";
        }
    }
    path.push_str(&format!("//{set_kind}"));
    if let Some(set) = selector.set {
        path.push_str(&format!("[@id='{set}']"));
    }
    path.push_str("//nvpair");
    match (selector.id, selector.name) {
        (Some(id), Some(name)) => path.push_str(&format!("[@id='{id}' and @name='{name}']")),
        (Some(id), None) => path.push_str(&format!("[@id='{id}']")),
        (None, Some(name)) => path.push_str(&format!("[@name='{name}']")),
        (None, None) => {}
    }
    Ok(path)
}

/// The XPath expression for a section, or `None` if the name is not a section's.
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

/// The ID of the set that receives a new pair.
fn default_set_id(selector: AttributeSelector<'_>) -> String {
    let section = selector.section;
    let is_node_attribute = is_section(section, "nodes") || is_section(section, "status");
    match (selector.node, selector.set_kind) {
        _ if is_section(section, "crm_config") => BOOTSTRAP_OPTIONS.to_owned(),
        _ if is_section(section, "tickets") => "status-tickets".to_owned(),
        (Some(node), Some(kind)) if is_node_attribute => format!("{section}-{node}-{kind}"),
        (Some(node), None) if is_node_attribute => format!("{section}-{node}"),
        _ => format!("{section}-options"),
    }
}

/// The XML of a new pair, inside all the elements that may be missing too.
fn new_pair(
    selector: AttributeSelector<'_>,
    set: &str,
    value: &str,
) -> Result<Document, AttributeError> {
    let section = selector.section;
    let is_ticket = is_section(section, "tickets");
    let is_node_attribute = is_section(section, "nodes") || is_section(section, "status");
    let node = if is_node_attribute { Some(selector.node.ok_or(EINVAL)?) } else { None };
    let mut doc;
    let mut current;
    if is_ticket {
        doc = Document::new("status")?;
        current = doc.root().id();
        current = doc.add_element(current, "tickets")?;
    } else if is_section(section, "nodes") && selector.is_remote {
        doc = Document::new("nodes")?;
        current = doc.root().id();
        current = doc.add_element(current, "node")?;
        set_attributes(
            &mut doc,
            current,
            &[("type", Some("remote")), ("id", node), ("uname", node)],
        )?;
    } else if is_section(section, "status") {
        doc = Document::new("node_state")?;
        current = doc.root().id();
        set_attributes(&mut doc, current, &[("id", node)])?;
        current = doc.add_element(current, "transient_attributes")?;
        set_attributes(&mut doc, current, &[("id", node)])?;
    } else {
        let element = if is_section(section, "nodes") { "node" } else { section };
        doc = Document::new(element)?;
        current = doc.root().id();
        set_attributes(&mut doc, current, &[("id", node)])?;
    }
    let kind = match selector.set_kind {
        _ if is_section(section, "crm_config") => "cluster_property_set",
        _ if !is_node_attribute && !is_ticket => "meta_attributes",
        kind => kind.unwrap_or("instance_attributes"),
    };
    current = doc.add_element(current, kind)?;
    set_attributes(&mut doc, current, &[("id", Some(set))])?;
    current = doc.add_element(current, "nvpair")?;
    let name = selector.name.or(selector.id);
    let id = match selector.id {
        Some(id) => id.to_owned(),
        None => format!("{set}-{}", name.unwrap_or("(null)")).replace([':', '#'], "."),
    };
    set_attributes(
        &mut doc,
        current,
        &[("id", Some(&id)), ("name", name), ("value", Some(value))],
    )?;
    Ok(doc)
}

/// Sets those attributes that have a value.
fn set_attributes(
    doc: &mut Document,
    node: NodeId,
    attrs: &[(&str, Option<&str>)],
) -> Result<(), EditError> {
    for (name, value) in attrs {
        if let Some(value) = value {
            doc.set_attr(node, name, value)?;
        }
    }
    Ok(())
}
