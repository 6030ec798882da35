//! What changed, the version that counts it, and the stamps.

use std::collections::BTreeSet;

use ha_xml::patchset::{self, AttrOrder};
use ha_xml::{Changes, Document, EditError, Escaping, NodeId, NodeRef, digest};

use crate::call::{Call, Refresh};
use crate::editor::{is_configuration, top_section};
use crate::version::{FIELDS, number};
use crate::{score, section};

/// Attributes of the root that say who changed it when.
pub(crate) const STAMPS: [&str; 4] =
    ["cib-last-written", "update-origin", "update-client", "update-user"];

/// Whether an attribute of the root is of no account for what is on disk.
fn is_in_memory(name: &str) -> bool {
    STAMPS.contains(&name) || name == FIELDS[2] || name == "crm-debug-origin"
}

/// Counts a change: the epoch for one of the configuration, else the updates.
pub(crate) fn count(document: &mut Document, raises_epoch: bool) -> Result<(), EditError> {
    let root = document.root().id();
    // In the reference a number that the change took away is there until the
    // change is kept, and comes back when it is set to another value.
    let taken = |document: &Document, field: &str| -> Option<String> {
        let log = document.changes().filter(|_| document.root().attr(field).is_none())?;
        log.before().root().attr(field).map(str::to_owned)
    };
    let next = |document: &Document, field: &str| {
        let old = || number(document.changes()?.before().root(), field);
        number(document.root(), field).or_else(old).unwrap_or(0).saturating_add(1).to_string()
    };
    let [_, epoch, updates] = FIELDS;
    if raises_epoch {
        if taken(document, updates).as_deref() != Some("0") {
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

/// Says when and by whom the configuration was changed, where the schema has
/// attributes for it.
pub(crate) fn stamp(document: &mut Document, call: &Call<'_>) -> Result<(), EditError> {
    let root = document.root().id();
    document.set_attr(root, "cib-last-written", call.stamp)?;
    let named = document.root().attr("validate-with").and_then(schema::Version::named);
    if named.is_none_or(|version| version < schema::Version::new(1, 2)) {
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

/// Increments of values that were not set count from 0: what 2.1.7 and older
/// make of `x="x++"` in what they are given.
pub(crate) fn expand_new_values(document: &mut Document) -> Result<Net, EditError> {
    let Some(log) = document.changes() else { return Ok(Net::default()) };
    let new = log.created(document).flat_map(|top| std::iter::once(top).chain(top.descendants()));
    let all = new.chain(log.with_attrs_changed(document));
    let mut found: Vec<(NodeId, String, String)> = Vec::new();
    for node in all {
        for attr in node.attrs().filter(|attr| attr.value.contains('+')) {
            if let Some(value) = score::expand_itself(attr.name, attr.value) {
                found.push((node.id(), attr.name.to_owned(), value));
            }
        }
    }
    let mut expanded = Net::default();
    for (node, name, value) in found {
        document.set_attr(node, &name, &value)?;
        expanded.any = true;
        expanded.configuration |= is_configuration(document.node(node));
    }
    Ok(expanded)
}

/// Whether a document is another one than before, and its configuration.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Net {
    pub(crate) any: bool,
    pub(crate) configuration: bool,
}

/// What a log comes to when before and after are compared. It costs what was
/// touched, but where something was removed and made anew the document.
pub(crate) fn net(log: &Changes, after: &Document) -> Net {
    let mut net = Net::default();
    let mut see = |node: NodeRef<'_>| {
        net.any = true;
        net.configuration |= is_configuration(node);
    };
    for node in log.with_attrs_changed(after) {
        if !node.attrs().eq(log.before().node(node.id()).attrs()) {
            see(node);
        }
    }
    let created: Vec<_> = log.created(after).collect();
    let (removed, moved) = (log.deleted().count(), log.moved(after).count());
    if removed == 0 && moved == 0 {
        created.into_iter().for_each(&mut see);
        return net;
    }
    if created.is_empty() && moved == 0 {
        log.deleted().for_each(&mut see);
        return net;
    }
    let Some(patch) = patchset::diff(log.before(), after, AttrOrder::Significant) else {
        return net;
    };
    net.any = true;
    let root = after.root().path();
    for change in patch.root().elements() {
        let path = change.attr("path").unwrap_or("");
        let is_inside = path.strip_prefix("/cib/configuration");
        net.configuration |=
            is_inside.is_some_and(|rest| rest.is_empty() || rest.starts_with(['/', '[']));
        let makes_it = path == root && change.child("configuration").is_some();
        net.configuration |= makes_it;
    }
    net
}

/// Every node that a log touched, with its place in one of both documents.
fn touched<'a>(log: &'a Changes, after: &'a Document) -> impl Iterator<Item = NodeRef<'a>> {
    let now = log.created(after).chain(log.with_attrs_changed(after)).chain(log.moved(after));
    now.chain(log.deleted())
}

/// Whether nothing but the status and the root's attributes was touched.
pub(crate) fn is_status_only(log: &Changes, after: &Document) -> bool {
    let root = after.root().id();
    let is_fine = |node: NodeRef<'_>| {
        node.id() == root || top_section(node).is_some_and(|top| top.is("status"))
    };
    let keeps_schema =
        after.root().attr("validate-with") == log.before().root().attr("validate-with");
    keeps_schema && touched(log, after).all(is_fine)
}

/// Whether something changed that is kept on disk: anything but the status,
/// the count of updates and the stamps.
pub(crate) fn belongs_on_disk(log: &Changes, after: &Document) -> bool {
    fn kept(document: &Document) -> impl Iterator<Item = (&str, &str)> {
        let attrs = document.root().attrs().filter(|attr| !is_in_memory(attr.name));
        attrs.map(|attr| (attr.name, attr.value))
    }
    let sorted = |document| kept(document).collect::<BTreeSet<_>>();
    let root = after.root().id();
    let mut others = touched(log, after).filter(|node| node.id() != root);
    others.any(|node| top_section(node).is_none_or(|top| !top.is("status")))
        || kept(log.before()).ne(kept(after)) && sorted(log.before()) != sorted(after)
}

/// The parts that peers ask about in which something changed.
pub(crate) fn parts(log: &Changes, after: &Document) -> Refresh {
    let mut parts = Refresh::default();
    for node in touched(log, after) {
        let mut line: Vec<NodeRef<'_>> = vec![node];
        line.extend(node.ancestors());
        let name = |level: usize| line.iter().rev().nth(level).map(|node| node.name());
        parts.0 |= match (name(1), name(2)) {
            (Some("status"), _) => Refresh::STATUS.0,
            (Some("configuration"), Some("nodes")) => Refresh::NODES.0,
            (Some("configuration"), Some("alerts")) => Refresh::ALERTS.0,
            (Some("configuration"), None) if log.is_new(node) => {
                Refresh::NODES.0 | Refresh::ALERTS.0
            }
            _ => 0,
        };
    }
    // What was made anew may be as it was.
    if log.deleted().next().is_some() && log.created(after).next().is_some() {
        let all =
            [(Refresh::NODES, "nodes"), (Refresh::ALERTS, "alerts"), (Refresh::STATUS, "status")];
        let touched = parts.0;
        for (part, name) in all.into_iter().filter(|(part, _)| touched & part.0 != 0) {
            let digest = |document: &Document| {
                let found = section::find(document, Some(name));
                found.map(|found| digest::v2(found, Escaping::Current))
            };
            if digest(log.before()) == digest(after) {
                parts.0 &= !part.0;
            }
        }
    }
    parts
}
