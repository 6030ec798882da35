//! Resources as they are configured, before there are instances of them.

use std::sync::Arc;

use ha_xml::{Document, NodeRef};
use pcmk_types::Task;
use pcmk_types::boolean::parse_boolean;
use pcmk_types::interval::interval_ms_or_zero;

use crate::attributes::{AttrSets, referenced};
use crate::history::RscHistory;
use crate::report::Reports;

/// What kind of resource it is; the order is that of the reference.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// One agent.
    Primitive,
    /// Primitives that go together.
    Group,
    /// Instances of a primitive or a group.
    Clone,
    /// Containers with a primitive in each.
    Bundle,
}

/// An operation as it is configured.
#[derive(Debug, Clone)]
pub struct OpConfig {
    /// Its id.
    pub id: Option<Arc<str>>,
    /// What is done.
    pub name: Option<Task>,
    /// How often, in milliseconds; 0 for once.
    pub interval_ms: u32,
    /// The role it is for.
    pub role: Option<Arc<str>>,
    /// Whether it is switched on.
    pub enabled: bool,
    /// All attributes of the element.
    pub attrs: Vec<(Arc<str>, Arc<str>)>,
    /// Its meta-attributes.
    pub meta: AttrSets,
    /// Its parameters.
    pub params: AttrSets,
}

impl OpConfig {
    /// An attribute of the element.
    pub fn attr(&self, name: &str) -> Option<&str> {
        self.attrs.iter().find(|(n, _)| &**n == name).map(|(_, v)| &**v)
    }
}

/// A resource as it is configured, its template brought in.
#[derive(Debug, Clone)]
pub struct Definition {
    /// The element's name.
    pub element: Arc<str>,
    /// The kind.
    pub kind: Kind,
    /// The id.
    pub id: Arc<str>,
    /// Attributes of the element, the template's where there is one.
    pub attrs: Vec<(Arc<str>, Arc<str>)>,
    /// Meta-attributes.
    pub meta: AttrSets,
    /// Parameters.
    pub params: AttrSets,
    /// Utilization.
    pub utilization: AttrSets,
    /// Operations.
    pub ops: Vec<OpConfig>,
    /// The template it is made from.
    pub template: Option<Arc<str>>,
    /// Resources inside it.
    pub children: Vec<Arc<Definition>>,
    /// A bundle's containers.
    pub bundle: Option<Arc<crate::bundle::Configured>>,
}

impl Definition {
    /// An attribute of the element.
    pub fn attr(&self, name: &str) -> Option<&str> {
        self.attrs.iter().find(|(n, _)| &**n == name).map(|(_, v)| &**v)
    }

    /// The agent's class.
    pub fn class(&self) -> Option<&str> {
        self.attr("class")
    }

    /// Class, provider and type, where it is an agent.
    pub fn agent(&self) -> Option<(&str, Option<&str>, &str)> {
        Some((self.class()?, self.attr("provider"), self.attr("type")?))
    }

    /// Whether it is a connection to a remote node.
    pub fn is_remote_connection(&self) -> bool {
        let is = |name, word| self.attr(name).is_some_and(|v| v.eq_ignore_ascii_case(word));
        is("type", "remote") && is("class", "ocf") && is("provider", "pacemaker")
    }

    /// The operation of this name and interval.
    pub fn op(&self, name: &Task, interval_ms: u32, with_disabled: bool) -> Option<&OpConfig> {
        let exact = |name: &Task, interval_ms: u32| {
            self.ops.iter().find(|op| {
                (with_disabled || op.enabled)
                    && op.interval_ms == interval_ms
                    && op.name.as_ref() == Some(name)
            })
        };
        exact(name, interval_ms)
            .or_else(|| name.is_migration().then(|| exact(&Task::Migrate, 0)).flatten())
    }

    /// The recurring monitor with the shortest interval.
    pub fn most_frequent_monitor(&self) -> Option<&OpConfig> {
        let monitors = self
            .ops
            .iter()
            .filter(|op| op.name == Some(Task::Monitor) && op.interval_ms != 0 && op.enabled);
        // The first of those with the shortest.
        monitors.min_by_key(|op| op.interval_ms)
    }

    /// An orphan's definition, from what its history says of it.
    pub fn of_history(id: &str, history: &RscHistory) -> Self {
        let attrs = history.attrs().filter(|attr| attr.name != "id");
        let mut attrs: Vec<_> = attrs.map(|a| (a.name.into(), a.value.into())).collect();
        attrs.push(("id".into(), id.into()));
        Self {
            element: "primitive".into(),
            kind: Kind::Primitive,
            id: id.into(),
            attrs,
            meta: AttrSets::default(),
            params: AttrSets::default(),
            utilization: AttrSets::default(),
            ops: Vec::new(),
            template: None,
            children: Vec::new(),
            bundle: None,
        }
    }
}

/// Reads a resource of the configuration; nothing where it is none, or makes no sense,
/// which is reported.
pub fn read(document: &Arc<Document>, node: NodeRef<'_>, reports: &Reports) -> Option<Definition> {
    let Some(id) = node.attr("id") else {
        let text = format!("Ignoring <{}> configuration without id", node.name());
        reports.config_error("pe__unpack_resource", text);
        return None;
    };
    let id: Arc<str> = id.into();
    let template = read_template(document, node, &id, reports)?;
    let Some(kind) = kind_of(node.name()) else {
        let text = format!("Ignoring resource '{id}' of unknown type '{}'", node.name());
        reports.config_error("pe__unpack_resource", text);
        return None;
    };
    let mut attrs: Vec<(Arc<str>, Arc<str>)> = template
        .unwrap_or(node)
        .attrs()
        .filter(|attr| attr.name != "id")
        .map(|attr| (attr.name.into(), attr.value.into()))
        .collect();
    attrs.insert(0, ("id".into(), Arc::clone(&id)));
    let elements = || template.into_iter().flat_map(NodeRef::elements).chain(node.elements());
    let sets = |name| AttrSets::read_many(document, elements(), name);
    let children = match kind {
        Kind::Group => elements().filter(|c| c.is("primitive")).collect(),
        Kind::Clone => elements().filter(|c| c.is("primitive") || c.is("group")).take(1).collect(),
        Kind::Primitive | Kind::Bundle => Vec::new(),
    };
    let children: Vec<_> =
        children.into_iter().filter_map(|c| read(document, c, reports).map(Arc::new)).collect();
    let bundle = match kind {
        Kind::Bundle => Some(Arc::new(crate::bundle::read(document, node, reports)?)),
        _ => None,
    };
    Some(Definition {
        element: node.name().into(),
        kind,
        id,
        attrs,
        meta: sets("meta_attributes"),
        params: sets("instance_attributes").with_trimmed_names(),
        utilization: sets("utilization"),
        ops: read_ops(document, template, node),
        template: template.and(node.attr("template")).map(Into::into),
        children,
        bundle,
    })
}

fn kind_of(element: &str) -> Option<Kind> {
    match element.to_ascii_lowercase().as_str() {
        "primitive" => Some(Kind::Primitive),
        "group" => Some(Kind::Group),
        "clone" | "master" => Some(Kind::Clone),
        "bundle" => Some(Kind::Bundle),
        _ => None,
    }
}

/// The template that a resource is made from, where it is; nothing where it points
/// nowhere.
fn read_template<'a>(
    document: &'a Document,
    node: NodeRef<'a>,
    id: &str,
    reports: &Reports,
) -> Option<Option<NodeRef<'a>>> {
    const PLACE: &str = "unpack_template";
    let Some(name) = node.attr("template") else { return Some(None) };
    if name == id {
        let text = format!("The resource object '{id}' should not reference itself");
        reports.config_error(PLACE, text);
        return None;
    }
    let found = find_template(document, name);
    if found.is_none() {
        reports.config_error(PLACE, format!("No template named '{name}'"));
    }
    found.map(Some)
}

fn find_template<'a>(document: &'a Document, name: &str) -> Option<NodeRef<'a>> {
    let resources = document.root().descendants().find(|n| n.is("resources"))?;
    resources.child_with_id("template", name)
}

/// Operations: those of the resource, then those of its template that it has not.
fn read_ops(
    document: &Arc<Document>,
    template: Option<NodeRef<'_>>,
    node: NodeRef<'_>,
) -> Vec<OpConfig> {
    let section = |parent: NodeRef<'_>| -> Option<Vec<OpConfig>> {
        let ops = parent.child("operations")?;
        let ops = referenced(document, ops)?;
        let is_op = |op: &NodeRef<'_>| op.is("op");
        Some(ops.elements().filter(is_op).map(|op| read_op(document, op)).collect())
    };
    let theirs = template.and_then(section);
    match (section(node), theirs) {
        (Some(mut own), Some(theirs)) => {
            let known: Vec<_> = own.iter().map(template_key).collect();
            own.extend(theirs.into_iter().filter(|op| !known.contains(&template_key(op))));
            own
        }
        (own, theirs) => own.or(theirs).unwrap_or_default(),
    }
}

/// What makes an operation override a template's: name and role.
fn template_key(op: &OpConfig) -> (Option<Task>, Option<String>) {
    let role = op.role.as_deref().filter(|role| {
        !["Started", "Unpromoted", "Slave"].iter().any(|r| role.eq_ignore_ascii_case(r))
    });
    (op.name.clone(), role.map(str::to_owned))
}

/// Pacemaker 2.1.5 ignores the case of a standard action, so the timeout of `Start` applies.
fn standard_spelling(name: Task) -> Task {
    const STANDARD: [Task; 8] = [
        Task::Start,
        Task::Stop,
        Task::Monitor,
        Task::Promote,
        Task::Demote,
        Task::Notify,
        Task::MigrateTo,
        Task::MigrateFrom,
    ];
    STANDARD.into_iter().find(|known| known.eq_ignore_case(&name)).unwrap_or(name)
}

fn read_op(document: &Arc<Document>, op: NodeRef<'_>) -> OpConfig {
    OpConfig {
        id: op.attr("id").map(Into::into),
        name: op.attr("name").map(|name| standard_spelling(name.into())),
        interval_ms: interval_ms_or_zero(op.attr("interval")),
        role: op.attr("role").map(Into::into),
        enabled: op.attr("enabled").and_then(parse_boolean).unwrap_or(true),
        attrs: op.attrs().map(|a| (a.name.into(), a.value.into())).collect(),
        meta: AttrSets::read(document, op, "meta_attributes"),
        params: AttrSets::read(document, op, "instance_attributes").with_trimmed_names(),
    }
}
