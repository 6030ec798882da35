//! Classifies a change, increments the version for it [CIB-4], and updates the stamps.

use std::collections::BTreeSet;

use ha_xml::patchset::{self, AttrOrder};
use ha_xml::{Changes, Document, EditError, Escaping, NodeId, NodeRef, digest};

use crate::call::Call;
use crate::editor::{is_configuration, top_section};
use crate::outcome::ChangedSections;
use crate::version::{FIELDS, epoch_carries, is_at_limit, number};
use crate::{score, section};

/// The attributes of the root that record when and by whom the CIB was last changed.
pub(crate) const STAMPS: [&str; 4] =
    ["cib-last-written", "update-origin", "update-client", "update-user"];

/// Whether an attribute of the root can change without a write to disk.
fn is_volatile(name: &str) -> bool {
    STAMPS.contains(&name) || name == FIELDS[2] || name == "crm-debug-origin"
}

/// Increments `epoch` and resets `num_updates`, or increments only `num_updates`. A part at its
/// limit carries into the next one, because a patchset applies only if the version increases.
pub(crate) fn increment_version(
    document: &mut Document,
    raises_epoch: bool,
) -> Result<(), EditError> {
    let root = document.root().id();
    // In Pacemaker, an attribute that a change removes stays until the change is committed. Its old
    // value is still read, and it reappears only if it is set to a different value.
    let removed_value = |document: &Document, field: &str| -> Option<String> {
        let change_log = document.changes().filter(|_| document.root().attr(field).is_none())?;
        change_log.before().root().attr(field).map(str::to_owned)
    };
    let next = |document: &Document, field: &str| {
        let old = || number(document.changes()?.before().root(), field);
        number(document.root(), field).or_else(old).unwrap_or(0).saturating_add(1).to_string()
    };
    let [admin_epoch, epoch, updates] = FIELDS;
    if raises_epoch || is_at_limit(document.root(), updates) {
        if epoch_carries(document.root()) {
            let next = next(document, admin_epoch);
            document.set_attr(root, admin_epoch, &next)?;
            document.set_attr(root, epoch, "0")?;
        }
        if removed_value(document, updates).as_deref() != Some("0") {
            document.set_attr(root, updates, "0")?;
        }
        let next = next(document, epoch);
        document.set_attr(root, epoch, &next)?;
    } else {
        let next = next(document, updates);
        document.set_attr(root, updates, &next)?;
    }
    Ok(())
}

/// Records when and by whom the configuration was changed. Schemas before 1.2 allow only the time.
pub(crate) fn update_stamps(document: &mut Document, call: &Call<'_>) -> Result<(), EditError> {
    let root = document.root().id();
    document.set_attr(root, "cib-last-written", call.stamp)?;
    let schema_version = document.root().attr("validate-with").and_then(schema::Version::from_name);
    if schema_version.is_none_or(|version| version < schema::Version::new(1, 2)) {
        return Ok(());
    }
    let stamps = [
        ("update-origin", call.origin),
        ("update-client", call.client),
        ("update-user", call.user),
    ];
    for (name, value) in stamps {
        match value {
            Some(value) => {
                document.set_attr(root, name, value)?;
            }
            None => {
                document.remove_attr(root, name);
            }
        }
    }
    Ok(())
}

/// Evaluates the increments, such as `x="x++"`, that the uncommitted edits have stored literally,
/// and returns the effect of doing so. Increments count from 0, as in Pacemaker 2.1.7 and earlier.
pub(crate) fn expand_new_values(document: &mut Document) -> Result<NetEffect, EditError> {
    let Some(change_log) = document.changes() else { return Ok(NetEffect::default()) };
    let new =
        change_log.created(document).flat_map(|top| std::iter::once(top).chain(top.descendants()));
    let all = new.chain(change_log.with_attrs_changed(document));
    let mut found: Vec<(NodeId, String, String)> = Vec::new();
    for node in all {
        for attr in node.attrs().filter(|attr| attr.value.contains('+')) {
            if let Some(value) = score::increment_from_zero(attr.name, attr.value) {
                found.push((node.id(), attr.name.to_owned(), value));
            }
        }
    }
    let mut expanded = NetEffect::default();
    for (node, name, value) in found {
        document.set_attr(node, &name, &value)?;
        expanded.any = true;
        expanded.configuration |= is_configuration(document.node(node));
    }
    Ok(expanded)
}

/// Whether a change has an effect on the document, and on its configuration.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct NetEffect {
    pub(crate) any: bool,
    pub(crate) configuration: bool,
}

/// Determines the net effect of a change log, in which edits may cancel each other out. The cost is
/// proportional to the touched nodes. If the log has moves, or both deletions and creations, the
/// whole documents are compared.
pub(crate) fn net_effect(change_log: &Changes, after: &Document) -> NetEffect {
    let mut effect = NetEffect::default();
    let mut record = |node: NodeRef<'_>| {
        effect.any = true;
        effect.configuration |= is_configuration(node);
    };
    for node in change_log.with_attrs_changed(after) {
        if !node.attrs().eq(change_log.before().node(node.id()).attrs()) {
            record(node);
        }
    }
    let created: Vec<_> = change_log.created(after).collect();
    let (removed, moved) = (change_log.deleted().count(), change_log.moved(after).count());
    if removed == 0 && moved == 0 {
        created.into_iter().for_each(&mut record);
        return effect;
    }
    if created.is_empty() && moved == 0 {
        change_log.deleted().for_each(&mut record);
        return effect;
    }
    let Some(patch) = patchset::diff(change_log.before(), after, AttrOrder::Significant) else {
        return effect;
    };
    effect.any = true;
    let root = after.root().path();
    for change in patch.root().elements() {
        let path = change.attr("path").unwrap_or("");
        let is_inside = path.strip_prefix("/cib/configuration");
        effect.configuration |=
            is_inside.is_some_and(|rest| rest.is_empty() || rest.starts_with(['/', '[']));
        let creates_configuration = path == root && change.child("configuration").is_some();
        effect.configuration |= creates_configuration;
    }
    effect
}

/// Every node that a change touched. Deleted nodes belong to the old document, and the others to
/// the new one.
fn touched<'a>(change_log: &'a Changes, after: &'a Document) -> impl Iterator<Item = NodeRef<'a>> {
    let current = change_log
        .created(after)
        .chain(change_log.with_attrs_changed(after))
        .chain(change_log.moved(after));
    current.chain(change_log.deleted())
}

/// Whether a change touched only the status section and the root's attributes, and kept the schema.
pub(crate) fn is_status_only(change_log: &Changes, after: &Document) -> bool {
    let root = after.root().id();
    let is_status_or_root = |node: NodeRef<'_>| {
        node.id() == root || top_section(node).is_some_and(|top| top.is("status"))
    };
    let keeps_schema =
        after.root().attr("validate-with") == change_log.before().root().attr("validate-with");
    keeps_schema && touched(change_log, after).all(is_status_or_root)
}

/// Whether a change touched only what is inside existing `<lrm>` elements.
pub(crate) fn is_history_only(change_log: &Changes, after: &Document) -> bool {
    touched(change_log, after).all(|node| {
        std::iter::successors(node.parent(), |it| it.parent()).any(|ancestor| ancestor.is("lrm"))
    })
}

/// [CIB-8] Whether a change affects what is stored on disk: anything except the status section,
/// `num_updates` and the stamps.
pub(crate) fn belongs_on_disk(change_log: &Changes, after: &Document) -> bool {
    fn stored_attrs(document: &Document) -> impl Iterator<Item = (&str, &str)> {
        let attrs = document.root().attrs().filter(|attr| !is_volatile(attr.name));
        attrs.map(|attr| (attr.name, attr.value))
    }
    let sorted = |document| stored_attrs(document).collect::<BTreeSet<_>>();
    let root = after.root().id();
    let mut others = touched(change_log, after).filter(|node| node.id() != root);
    others.any(|node| top_section(node).is_none_or(|top| !top.is("status")))
        || stored_attrs(change_log.before()).ne(stored_attrs(after))
            && sorted(change_log.before()) != sorted(after)
}

/// The sections that a change affected, for `cib_refresh_notify`.
pub(crate) fn changed_sections(change_log: &Changes, after: &Document) -> ChangedSections {
    let mut sections = ChangedSections::empty();
    for node in touched(change_log, after) {
        let mut path: Vec<NodeRef<'_>> = vec![node];
        path.extend(node.ancestors());
        let name = |depth: usize| path.iter().rev().nth(depth).map(|node| node.name());
        sections |= match (name(1), name(2)) {
            (Some("status"), _) => ChangedSections::STATUS,
            (Some("configuration"), Some("nodes")) => ChangedSections::NODES,
            (Some("configuration"), Some("alerts")) => ChangedSections::ALERTS,
            (Some("configuration"), None) if change_log.is_new(node) => {
                ChangedSections::NODES | ChangedSections::ALERTS
            }
            _ => ChangedSections::empty(),
        };
    }
    // A section that was deleted and created again may be unchanged.
    if change_log.deleted().next().is_some() && change_log.created(after).next().is_some() {
        let all = [
            (ChangedSections::NODES, "nodes"),
            (ChangedSections::ALERTS, "alerts"),
            (ChangedSections::STATUS, "status"),
        ];
        let touched = sections;
        for (flag, name) in all.into_iter().filter(|(flag, _)| touched.contains(*flag)) {
            let digest = |document: &Document| {
                let found = section::find(document, Some(name));
                found.map(|found| digest::v2(found, Escaping::Current))
            };
            if digest(change_log.before()) == digest(after) {
                sections.remove(flag);
            }
        }
    }
    sections
}
