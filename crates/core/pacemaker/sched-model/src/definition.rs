//! Resource definitions as the configuration has them. All instances of a clone share one
//! definition.

use std::sync::Arc;

use ha_xml::{Document, NodeRef};
use pcmk_types::Task;
use pcmk_types::boolean::parse_boolean;
use pcmk_types::interval::interval_ms_or_zero;

use crate::attributes::{AttrSets, resolve_id_ref};
use crate::history::RscHistory;
use crate::report::Reports;

/// The kind of a resource, in the order of upstream's `pe_obj_types`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ResourceKind {
    Primitive,
    Group,
    Clone,
    Bundle,
}

/// An `op` element.
#[derive(Debug, Clone)]
pub struct OpConfig {
    pub id: Option<Arc<str>>,
    pub name: Option<Task>,
    /// The interval in milliseconds, or 0 if the operation does not recur.
    pub interval_ms: u32,
    /// The role to which the operation applies.
    pub role: Option<Arc<str>>,
    pub enabled: bool,
    /// All XML attributes of the element.
    pub attrs: Vec<(Arc<str>, Arc<str>)>,
    pub meta: AttrSets,
    pub params: AttrSets,
}

impl OpConfig {
    pub fn attr(&self, name: &str) -> Option<&str> {
        self.attrs.iter().find(|(n, _)| &**n == name).map(|(_, v)| &**v)
    }
}

/// The configuration of a resource, merged with its template.
#[derive(Debug, Clone)]
pub struct ResourceDefinition {
    /// The XML element's name, which distinguishes the legacy `master` from `clone`.
    pub element: Arc<str>,
    pub kind: ResourceKind,
    pub id: Arc<str>,
    /// The XML attributes. With a template, all but `id` are the template's.
    pub attrs: Vec<(Arc<str>, Arc<str>)>,
    pub meta: AttrSets,
    /// The instance attributes.
    pub params: AttrSets,
    pub utilization: AttrSets,
    pub ops: Vec<OpConfig>,
    /// The ID of the template.
    pub template: Option<Arc<str>>,
    /// The members of a group, or the one child of a clone.
    pub children: Vec<Arc<ResourceDefinition>>,
    /// The settings of a bundle.
    pub bundle: Option<Arc<crate::bundle::BundleConfig>>,
}

impl ResourceDefinition {
    pub fn attr(&self, name: &str) -> Option<&str> {
        self.attrs.iter().find(|(n, _)| &**n == name).map(|(_, v)| &**v)
    }

    pub fn class(&self) -> Option<&str> {
        self.attr("class")
    }

    /// The class, provider and type of a primitive's agent.
    pub fn agent(&self) -> Option<(&str, Option<&str>, &str)> {
        Some((self.class()?, self.attr("provider"), self.attr("type")?))
    }

    /// Whether the agent is `ocf:pacemaker:remote`.
    pub fn is_remote_connection(&self) -> bool {
        let is = |name, expected| self.attr(name).is_some_and(|v| v.eq_ignore_ascii_case(expected));
        is("type", "remote") && is("class", "ocf") && is("provider", "pacemaker")
    }

    /// Whether there are monitors, and all are disabled, as after `pcs resource unmanage --monitor`.
    pub fn has_only_disabled_monitors(&self) -> bool {
        let mut monitors = self.ops.iter().filter(|op| op.interval_ms > 0).peekable();
        monitors.peek().is_some() && monitors.all(|op| !op.enabled)
    }

    /// The operation with this name and interval. An operation named `migrate` applies to both
    /// `migrate_to` and `migrate_from`.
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
        // Of several with the same interval, `min_by_key` returns the first.
        monitors.min_by_key(|op| op.interval_ms)
    }

    /// The definition of an orphan, built from the attributes of its `lrm_resource` element.
    pub fn from_history(id: &str, history: &RscHistory) -> Self {
        let attrs = history.attrs().filter(|attr| attr.name != "id");
        let mut attrs: Vec<_> = attrs.map(|a| (a.name.into(), a.value.into())).collect();
        attrs.push(("id".into(), id.into()));
        Self {
            element: "primitive".into(),
            kind: ResourceKind::Primitive,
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

/// Reads a resource element. An element that is invalid or is not a resource is reported, and
/// `None` is returned.
pub fn read(
    document: &Arc<Document>,
    node: NodeRef<'_>,
    reports: &Reports,
) -> Option<ResourceDefinition> {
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
        ResourceKind::Group => elements().filter(|c| c.is("primitive")).collect(),
        ResourceKind::Clone => {
            elements().filter(|c| c.is("primitive") || c.is("group")).take(1).collect()
        }
        ResourceKind::Primitive | ResourceKind::Bundle => Vec::new(),
    };
    let children: Vec<_> =
        children.into_iter().filter_map(|c| read(document, c, reports).map(Arc::new)).collect();
    let bundle = match kind {
        ResourceKind::Bundle => Some(Arc::new(crate::bundle::read(document, node, reports)?)),
        _ => None,
    };
    Some(ResourceDefinition {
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

fn kind_of(element: &str) -> Option<ResourceKind> {
    match element.to_ascii_lowercase().as_str() {
        "primitive" => Some(ResourceKind::Primitive),
        "group" => Some(ResourceKind::Group),
        "clone" | "master" => Some(ResourceKind::Clone),
        "bundle" => Some(ResourceKind::Bundle),
        _ => None,
    }
}

/// Resolves a resource's template. Returns `Some(None)` if it has none, and `None` if the reference
/// is invalid.
fn read_template<'a>(
    document: &'a Document,
    node: NodeRef<'a>,
    id: &str,
    reports: &Reports,
) -> Option<Option<NodeRef<'a>>> {
    const FUNCTION: &str = "unpack_template";
    let Some(name) = node.attr("template") else { return Some(None) };
    if name == id {
        let text = format!("The resource object '{id}' should not reference itself");
        reports.config_error(FUNCTION, text);
        return None;
    }
    let found = find_template(document, name);
    if found.is_none() {
        reports.config_error(FUNCTION, format!("No template named '{name}'"));
    }
    found.map(Some)
}

fn find_template<'a>(document: &'a Document, name: &str) -> Option<NodeRef<'a>> {
    let resources = document.root().descendants().find(|n| n.is("resources"))?;
    resources.child_with_id("template", name)
}

/// The resource's own operations, followed by those of its template that it does not override.
fn read_ops(
    document: &Arc<Document>,
    template: Option<NodeRef<'_>>,
    node: NodeRef<'_>,
) -> Vec<OpConfig> {
    let section = |parent: NodeRef<'_>| -> Option<Vec<OpConfig>> {
        let ops = parent.child("operations")?;
        let ops = resolve_id_ref(document, ops)?;
        let is_op = |op: &NodeRef<'_>| op.is("op");
        Some(ops.elements().filter(is_op).map(|op| read_op(document, op)).collect())
    };
    let inherited = template.and_then(section);
    match (section(node), inherited) {
        (Some(mut own), Some(inherited)) => {
            let overridden: Vec<_> = own.iter().map(template_key).collect();
            own.extend(inherited.into_iter().filter(|op| !overridden.contains(&template_key(op))));
            own
        }
        (own, inherited) => own.or(inherited).unwrap_or_default(),
    }
}

/// The name and role by which a resource's operation overrides an operation of its template.
fn template_key(op: &OpConfig) -> (Option<Task>, Option<String>) {
    let role = op.role.as_deref().filter(|role| {
        !["Started", "Unpromoted", "Slave"].iter().any(|r| role.eq_ignore_ascii_case(r))
    });
    (op.name.clone(), role.map(str::to_owned))
}

/// Converts the name of a standard action to lower case. Pacemaker 2.1.5 ignores its case, so the
/// timeout of an operation named `Start` applies to `start`.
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
    STANDARD.into_iter().find(|task| task.eq_ignore_case(&name)).unwrap_or(name)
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
