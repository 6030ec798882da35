//! Checks a change against a user's permissions.

use std::collections::{BTreeMap, BTreeSet};

use ha_xml::{Changes, Document, Kind, NodeId, NodeRef};
use sansio::mutant;

use crate::acl::compare::{NetChanges, first_changed_attr, match_children};
use crate::acl::denied::{AccessDenied, DeniedAction};
use crate::acl::evaluator::{DirectPermissions, Evaluator, TooCostly, WriteAccess};
use crate::acl::permissions::Acl;

impl Acl {
    /// Checks whether the user may make a change. `self` must come from the document before the
    /// change, `changes` is the change's log, and `after` is the resulting document.
    ///
    /// Only the effect on the document matters:
    /// - A created element must be writable in the new document. A user who has any permission may
    ///   also create an element that has only an ID, except in `acls`. Its children are checked
    ///   separately.
    /// - An element whose attributes change must have been writable in the old document, and must
    ///   not fall under a `deny` in the new one.
    /// - A deleted element must have been writable. Its descendants are not checked.
    /// - Elements that the user may not write must keep their relative order.
    ///
    /// # Errors
    /// The first violation. Deletions are checked first, then creations, modifications and moves.
    pub fn check_changes(&self, after: &Document, changes: &Changes) -> Result<(), AccessDenied> {
        let checker = ChangeChecker::new(self, changes.before(), after)?;
        checker.check_log(changes).map_err(|violation| checker.to_error(violation))
    }

    /// Checks the replacement of a whole document, for which there is no change log.
    ///
    /// # Errors
    /// The first violation, under the same rules as for a logged change.
    pub fn check_replacement(
        &self,
        before: &Document,
        after: &Document,
    ) -> Result<(), AccessDenied> {
        let checker = ChangeChecker::new(self, before, after)?;
        let (old, new) = (before.root(), after.root());
        let outcome = if old.name() == new.name() && old.xml_id() == new.xml_id() {
            checker.check_subtree(old, new)
        } else {
            checker.check_deletion(old).and_then(|()| checker.check_creation(new, None))
        };
        outcome.map_err(|violation| checker.to_error(violation))
    }
}

/// A user's permissions, evaluated on the documents before and after a change.
struct ChangeChecker<'a> {
    acl: &'a Acl,
    before: Evaluator<'a>,
    after: Evaluator<'a>,
}

/// A failed check, before it is turned into an error with paths and labels.
enum Violation<'a> {
    TooCostly,
    /// The action, the affected node, and the index of the `deny` permission if there is one.
    Forbidden(DeniedAction, NodeRef<'a>, Option<usize>),
}

type CheckResult<'a> = Result<(), Violation<'a>>;

impl From<TooCostly> for Violation<'_> {
    fn from(_: TooCostly) -> Self {
        Self::TooCostly
    }
}

impl<'a> ChangeChecker<'a> {
    fn new(acl: &'a Acl, before: &'a Document, after: &'a Document) -> Result<Self, AccessDenied> {
        let too_costly = |_| too_costly(acl);
        let before = Evaluator::new(acl, before).map_err(too_costly)?;
        let after = Evaluator::new(acl, after).map_err(too_costly)?;
        Ok(Self { acl, before, after })
    }

    fn to_error(&self, violation: Violation<'_>) -> AccessDenied {
        match violation {
            Violation::TooCostly => too_costly(self.acl),
            Violation::Forbidden(action, node, rule) => {
                let rule =
                    rule.map(|index| format!("{} denies it", self.acl.permissions[index].label));
                AccessDenied { user: self.acl.user.clone(), action, path: node.path(), rule }
            }
        }
    }

    fn check_log(&self, changes: &'a Changes) -> CheckResult<'a> {
        let (before, after) = (self.before.doc, self.after.doc);
        let net_changes = NetChanges::new(changes, after);
        for old in &net_changes.deleted {
            self.check_deletion(*old)?;
        }
        for new in &net_changes.created {
            let parent = new.parent().map(|ancestor| before.node(ancestor.id()));
            self.check_creation(*new, parent)?;
        }
        for (old, new) in &net_changes.replaced {
            self.check_subtree(*old, *new)?;
        }
        for new in changes.with_attrs_changed(after) {
            self.check_attributes(before.node(new.id()), new)?;
        }
        let mut parents: BTreeSet<NodeId> = BTreeSet::new();
        let moved = changes.moved(after).chain(net_changes.replaced.iter().map(|(_, new)| *new));
        parents.extend(moved.filter_map(NodeRef::parent).map(NodeRef::id));
        for parent in parents {
            let children = net_changes.surviving_children(before.node(parent), after.node(parent));
            self.check_order(&children)?;
        }
        Ok(())
    }

    /// Checks all differences between an old element and its replacement, including their
    /// descendants.
    fn check_subtree(&self, old: NodeRef<'a>, new: NodeRef<'a>) -> CheckResult<'a> {
        let mut stack = vec![(old, new)];
        while let Some((old, new)) = stack.pop() {
            self.check_attributes(old, new)?;
            let (deleted, created, matched) = match_children(old.children(), new.children());
            for node in deleted {
                self.check_deletion(node)?;
            }
            for node in created {
                self.check_creation(node, Some(old))?;
            }
            self.check_order(&matched)?;
            stack.extend(matched.into_iter().filter(|(old, _)| old.is_element()));
        }
        Ok(())
    }

    /// [ACL-3] A deleted node must have been writable. As in Pacemaker, its descendants are not
    /// checked: a user who may write an element may also write it again without them.
    fn check_deletion(&self, old: NodeRef<'a>) -> CheckResult<'a> {
        match self.before.write_access(old)? {
            WriteAccess::Writable => Ok(()),
            _ if mutant::active("ACL-3/remove") => Ok(()),
            WriteAccess::Unspecified if mutant::active("ACL-3/weaken") => Ok(()),
            WriteAccess::Unspecified => Err(Violation::Forbidden(DeniedAction::Delete, old, None)),
            WriteAccess::Denied(rule) => {
                Err(Violation::Forbidden(DeniedAction::Delete, old, Some(rule)))
            }
        }
    }

    /// [ACL-4] Checks the attribute changes of an element that exists in both documents.
    fn check_attributes(&self, old: NodeRef<'a>, new: NodeRef<'a>) -> CheckResult<'a> {
        let Some(name) = first_changed_attr(old, new) else { return Ok(()) };
        let attribute = name.to_owned();
        // The old state decides. Otherwise a user who may write `//nvpair[@name='x']` could take
        // over any pair by renaming it to `x`.
        match self.before.write_access(old)? {
            WriteAccess::Writable => {}
            _ if mutant::active("ACL-4/remove") => {}
            WriteAccess::Unspecified => {
                return Err(Violation::Forbidden(DeniedAction::Change { attribute }, old, None));
            }
            WriteAccess::Denied(rule) => {
                return Err(Violation::Forbidden(
                    DeniedAction::Change { attribute },
                    old,
                    Some(rule),
                ));
            }
        }
        // The user must not be able to forge a denied element by renaming a writable one.
        match self.after.write_access(new)? {
            WriteAccess::Denied(rule) if !mutant::active("ACL-4/weaken") => {
                Err(Violation::Forbidden(DeniedAction::Hide { attribute }, old, Some(rule)))
            }
            _ => Ok(()),
        }
    }

    /// [ACL-5] Checks a created node and all its descendants. `old_parent` is its parent's
    /// counterpart in the old document.
    fn check_creation(&self, new: NodeRef<'a>, old_parent: Option<NodeRef<'a>>) -> CheckResult<'a> {
        // Scaffolding (an element with only an ID) normally needs no write access. In `acls` it
        // does, because such an element can grant a role.
        let mut is_in_acls = new.is("acls") || new.ancestors().any(|ancestor| ancestor.is("acls"));
        is_in_acls &= !mutant::active("ACL-5/weaken");
        let inherited = self.inherited_access(new.parent(), old_parent)?;
        let mut stack = vec![(new, inherited, is_in_acls)];
        while let Some((node, inherited, is_in_acls)) = stack.pop() {
            let write_access = inherited.for_child(self.after.direct_permissions(node)?);
            let allowed = write_access == WriteAccess::Writable || mutant::active("ACL-5/remove");
            if !allowed && (is_in_acls || !self.acl.has_any_permission || !is_scaffolding(node)) {
                let rule = match write_access {
                    WriteAccess::Denied(rule) => Some(rule),
                    WriteAccess::Unspecified | WriteAccess::Writable => None,
                };
                return Err(Violation::Forbidden(DeniedAction::Create, node, rule));
            }
            let child_in_acls = |child: NodeRef<'_>| is_in_acls || child.is("acls");
            stack.extend(node.children().map(|child| (child, write_access, child_in_acls(child))));
        }
        Ok(())
    }

    /// The write access that a created node inherits from its parent. At each ancestor, the
    /// permissions from the old and the new document are combined, so a `deny` in either one
    /// applies.
    fn inherited_access(
        &self,
        new: Option<NodeRef<'a>>,
        old: Option<NodeRef<'a>>,
    ) -> Result<WriteAccess, TooCostly> {
        let (mut new, mut old) = (new, old);
        while let Some(node) = new {
            let old_permissions = old.map_or(Ok(DirectPermissions::default()), |old| {
                self.before.direct_permissions(old)
            })?;
            match self.after.direct_permissions(node)?.union(old_permissions).write_access() {
                WriteAccess::Unspecified => {}
                access => return Ok(access),
            }
            (new, old) = (node.parent(), old.and_then(NodeRef::parent));
        }
        Ok(WriteAccess::Unspecified)
    }

    /// [ACL-6] Children of one kind that the user may not write must keep their relative order.
    /// `children` are the surviving children of one element, in their old order.
    fn check_order(&self, children: &[(NodeRef<'a>, NodeRef<'a>)]) -> CheckResult<'a> {
        let Some(parent) = children.iter().find_map(|(_, new)| new.parent()) else { return Ok(()) };
        let positions: BTreeMap<NodeId, usize> =
            parent.children().enumerate().map(|(index, child)| (child.id(), index)).collect();
        let position = |new: NodeRef<'_>| positions.get(&new.id()).copied().unwrap_or(0);
        let is_unchanged = children.is_sorted_by_key(|(_, new)| position(*new));
        if is_unchanged || mutant::active("ACL-6/remove") {
            return Ok(());
        }
        let mut last_positions = BTreeMap::new();
        for (old, new) in children {
            let rule = match self.before.write_access(*old)? {
                WriteAccess::Writable => continue,
                WriteAccess::Unspecified if mutant::active("ACL-6/weaken") => continue,
                WriteAccess::Unspecified => None,
                WriteAccess::Denied(rule) => Some(rule),
            };
            // crmsh moves a group's attribute sets before its members, whatever it changes.
            let sections = ["instance_attributes", "meta_attributes", "utilization", "operations"];
            let kind = sections.into_iter().find(|name| old.is(name));
            let index = position(*new);
            if last_positions.insert(kind, index).is_some_and(|last| index < last) {
                return Err(Violation::Forbidden(DeniedAction::Move, *old, rule));
            }
        }
        Ok(())
    }
}

fn too_costly(acl: &Acl) -> AccessDenied {
    AccessDenied {
        user: acl.user.clone(),
        action: DeniedAction::Everything,
        path: "/".to_owned(),
        rule: Some("the user's ACL permissions are too many or too costly to evaluate".to_owned()),
    }
}

/// The elements that have no effect while they are empty. Others can have one even then: the ID of an
/// `obj_ref` names a resource, and an empty `duration` ends a rule.
#[rustfmt::skip]
const CONTAINERS: [&str; 21] = [
    "crm_config", "nodes", "resources", "constraints", "rsc_defaults", "op_defaults", "fencing-topology",
    "tags", "alerts", "status", "cluster_property_set", "meta_attributes", "instance_attributes",
    "utilization", "operations", "group", "node_state", "transient_attributes", "lrm", "lrm_resources",
    "tickets",
];

/// Whether a node is a comment, or a container with no attribute but `id`. A user needs no write
/// access to create such scaffolding around the elements that the user may write.
fn is_scaffolding(node: NodeRef<'_>) -> bool {
    match node.kind() {
        Kind::Element => {
            node.attrs().all(|attr| attr.name == "id")
                && (node.elements().next().is_some() || CONTAINERS.contains(&node.name()))
        }
        Kind::Comment => true,
        Kind::Text | Kind::CData => false,
    }
}
