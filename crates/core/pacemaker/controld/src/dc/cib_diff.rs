//! Classifies the CIB manager's notifications. It has no side effects.

mod path;

use ha_xml::NodeRef;
use pcmk_types::FeatureSet;

use self::path::PatchPath;
use crate::xml::number;

/// The bits of `cib_change_section` for the node list and the status.
const NODES_OR_STATUS: i64 = 1 | 4;

/// Clients that make only targeted changes to nodes and their status. Any other client may have
/// replaced the CIB with an outdated copy.
const TRUSTED_CLIENTS: &[&str] = &[
    "attrd",
    "attrd_updater",
    "cib",
    "crm_attribute",
    "crm_node",
    "crm_resource",
    "crm_ticket",
    "crmd",
    "lrmd",
    "pengine",
    "stonith-ng",
    "stonithd",
];

/// What a notification means for the controller.
#[derive(Debug, Default)]
pub(crate) struct CibDiff<'a> {
    pub(crate) changes_options: bool,
    /// A node entry with a spare ID has changed.
    pub(crate) changes_spare_ids: bool,
    /// The node list or the status may have been replaced with outdated data.
    pub(crate) replaces_nodes: bool,
    /// The history entries of the patch come from a client's copy, so they are no new results.
    pub(crate) restores_history: bool,
    /// The feature set after an update of the root element. A replacement does not count,
    /// because the new CIB may come from another cluster.
    pub(crate) feature_set: Option<FeatureSet>,
    /// Whether that update has changed the feature set.
    pub(crate) sets_feature_set: bool,
    /// The `epoch` before and after a change of the epoch or the configuration.
    pub(crate) epochs: Option<(u64, u64)>,
    /// `None` if the notification has no patch.
    pub(crate) changes: Option<Vec<Change<'a>>>,
}

impl<'a> CibDiff<'a> {
    /// Classifies a notification. `has_refreshes` is set if the CIB manager reports replacements in
    /// separate `cib_refresh_notify` notifications.
    pub(crate) fn read(notification: NodeRef<'a>, has_refreshes: bool) -> Self {
        if notification.attr("subt") == Some("cib_refresh_notify") {
            let sections = number(notification, "cib_change_section").unwrap_or(NODES_OR_STATUS);
            return Self { replaces_nodes: sections & NODES_OR_STATUS != 0, ..Self::default() };
        }
        let has_failed = number::<i64>(notification, "cib_rc").is_some_and(|rc| rc < 0);
        let patch = notification.child("cib_update_result").and_then(|list| list.elements().next());
        let Some(patch) = patch.filter(|_| !has_failed) else { return Self::default() };
        let changes: Vec<Change<'a>> = patch.elements().filter_map(Change::read).collect();
        let touches = |names: &[&str]| changes.iter().any(|change| change.steps.starts_with(names));
        // A refresh does not report a deleted node state, after which the node would be fenced.
        let touches_nodes = if has_refreshes {
            touches(&["cib", "status", "node_state"])
        } else {
            touches(&["cib", "configuration", "nodes"]) || touches(&["cib", "status"])
        };
        let is_untrusted = notification.attr("cib_clientname").is_some_and(|client| {
            !TRUSTED_CLIENTS.contains(&client) && !client.starts_with("pacemaker")
        });
        let root =
            changes.iter().find(|change| change.steps.is(&["cib"]) && change.writes_element("cib"));
        let feature_set = root
            .filter(|_| notification.attr("cib_op") == Some("cib_modify"))
            .and_then(|change| change.element?.attr("crm_feature_set"))
            .map(FeatureSet::parse);
        let epoch = |end| number::<u64>(patch.child("version")?.child(end)?, "epoch");
        Self {
            epochs: epoch("source")
                .zip(epoch("target"))
                .filter(|(source, target)| source != target || touches(&["cib", "configuration"])),
            changes_options: changes.iter().any(Change::changes_options),
            changes_spare_ids: changes.iter().any(Change::concerns_spare_id),
            replaces_nodes: touches_nodes && is_untrusted,
            restores_history: touches_nodes
                && is_untrusted
                && notification.attr("cib_op") == Some("cib_replace"),
            feature_set,
            sets_feature_set: root.is_some_and(|change| change.sets("crm_feature_set")),
            changes: Some(changes),
        }
    }
}

/// What a change means for the transition.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ChangeKind<'a> {
    Irrelevant,
    Configuration,
    Tickets,
    TransientAttributes,
    /// The history entry with this ID was deleted.
    EntryDeleted(&'a str),
    HistoryDeleted,
    NodeStateDeleted,
    /// This element was created or modified, and may hold action results.
    Element(NodeRef<'a>),
}

impl ChangeKind<'_> {
    /// Whether the remaining changes of the patch are skipped.
    pub(crate) fn supersedes_rest(self) -> bool {
        matches!(self, Self::Configuration | Self::Tickets | Self::TransientAttributes)
    }
}

/// One `<change>` of a patchset.
#[derive(Debug)]
pub(crate) struct Change<'a> {
    operation: &'a str,
    path: &'a str,
    steps: PatchPath<'a>,
    /// The element after a creation or modification.
    element: Option<NodeRef<'a>>,
    /// The `<change-list>` of a modification.
    attributes: Option<NodeRef<'a>>,
}

impl<'a> Change<'a> {
    fn read(change: NodeRef<'a>) -> Option<Self> {
        let (operation, path) = (change.attr("operation")?, change.attr("path")?);
        let element = match operation {
            "create" => change.elements().next(),
            "modify" => change.child("change-result").and_then(|result| result.elements().next()),
            _ => None,
        };
        Some(Self {
            operation,
            path,
            steps: PatchPath::parse(path),
            element,
            attributes: change.child("change-list"),
        })
    }

    pub(crate) fn path(&self) -> &'a str {
        self.path
    }

    /// The ID of the `<node_state>` that the change is in.
    pub(crate) fn node_id(&self) -> Option<&'a str> {
        self.steps.id_of("node_state")
    }

    /// The ID of the `<lrm_resource>` that the change is in.
    pub(crate) fn resource_id(&self) -> Option<&'a str> {
        self.steps.id_of("lrm_resource")
    }

    /// The ID of the `<nvpair>` that the change concerns.
    pub(crate) fn pair_id(&self) -> Option<&'a str> {
        self.steps.id_of("nvpair")
    }

    pub(crate) fn element(&self) -> Option<NodeRef<'a>> {
        self.element
    }

    pub(crate) fn is_deletion(&self) -> bool {
        self.operation == "delete"
    }

    pub(crate) fn kind(&self) -> ChangeKind<'a> {
        let steps = &self.steps;
        // The order of elements matters only among resources.
        if self.operation == "move" && !steps.starts_with(&["cib", "configuration", "resources"]) {
            ChangeKind::Irrelevant
        } else if steps.starts_with(&["cib", "configuration"]) {
            ChangeKind::Configuration
        } else if steps.contains("tickets") || self.writes_element("tickets") {
            ChangeKind::Tickets
        } else if steps.id_of("transient_attributes").is_some()
            || self.writes_element("transient_attributes")
        {
            ChangeKind::TransientAttributes
        } else if !self.is_deletion() {
            self.element.map_or(ChangeKind::Irrelevant, ChangeKind::Element)
        } else if let Some(id) = steps.id_of(cib_status::Entry::ELEMENT) {
            ChangeKind::EntryDeleted(id)
        } else if steps.contains(cib_status::OwedNotification::ELEMENT) {
            ChangeKind::Irrelevant
        } else if steps.id_of("lrm").is_some() {
            ChangeKind::HistoryDeleted
        } else if self.node_id().is_some() {
            ChangeKind::NodeStateDeleted
        } else {
            ChangeKind::Irrelevant
        }
    }

    fn sets(&self, name: &str) -> bool {
        self.attributes.is_some_and(|all| all.elements().any(|it| it.attr("name") == Some(name)))
    }

    fn concerns_spare_id(&self) -> bool {
        let written = self.element.filter(|it| it.is("node")).and_then(NodeRef::xml_id);
        written.or(self.steps.id_of("node")).is_some_and(cib_status::is_spare_id)
    }

    fn changes_options(&self) -> bool {
        if self.steps.is(&["cib"]) || self.steps.is(&["cib", "configuration"]) {
            // Every patch modifies the root, for its version.
            return self.operation != "modify";
        }
        self.steps.contains("crm_config") || self.steps.contains("alerts")
    }

    /// Whether the change creates or modifies an element with this name.
    fn writes_element(&self, name: &str) -> bool {
        self.element.is_some_and(|element| element.is(name))
    }
}
