//! Collects a user's permissions from the `acls` section.

use std::collections::{BTreeMap, BTreeSet};

use ha_xml::xpath::{Pattern, XPath};
use ha_xml::{Document, NodeRef};

use crate::acl::config::is_enabled;

/// A user with more permissions than this is denied all access.
const MAX_PERMISSIONS: usize = 16_384;

/// The `kind` attribute of a permission.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PermissionKind {
    Read,
    Write,
    Deny,
}

#[derive(Debug, Clone)]
pub(crate) struct Permission {
    pub(crate) kind: PermissionKind,
    /// Identifies the permission in messages, such as `acl_permission "p1" of acl_role "operator"`.
    pub(crate) label: String,
    pub(crate) selector: Selector,
}

/// How the elements that a permission applies to are found.
#[derive(Debug, Clone)]
pub(crate) enum Selector {
    /// The expression can be matched on the path from the root to an element.
    Pattern(Pattern),
    /// The expression needs a search of the whole document.
    Search(XPath),
}

/// The permissions that one document gives to one user.
#[derive(Debug, Clone)]
pub struct Acl {
    pub(crate) user: String,
    pub(crate) permissions: Vec<Permission>,
    /// Whether the permissions exceed a limit on their number or size. Nothing is permitted then,
    /// because ignoring a `deny` would widen the user's access.
    pub(crate) exceeds_limit: bool,
    /// The total length of the expressions, which the step budget grows with.
    pub(crate) expression_bytes: usize,
    /// Whether the user has any permission with a known kind and a selector, even one whose XPath
    /// is invalid.
    pub(crate) has_any_permission: bool,
    errors: Vec<String>,
}

/// Describes the permissions and role references that are assigned to a user or group but cannot
/// be used, one sentence each. The list is empty while `enable-acl` is off.
///
/// Each role is read once, however many users have it. A user who exceeds the limit on the number
/// of permissions only through shared roles may therefore go unreported.
pub fn configuration_errors(doc: &Document) -> Vec<String> {
    let Some(acls) = acls_section(doc).filter(|_| is_enabled(doc)) else { return Vec::new() };
    let roles = roles(acls);
    let mut unpacked = BTreeSet::new();
    let mut errors = Vec::new();
    for entry in acls.elements() {
        if matches!(entry.name(), "acl_target" | "acl_user" | "acl_group") {
            let mut acl = Acl::empty("");
            acl.unpack(entry, &roles, &mut unpacked);
            errors.append(&mut acl.errors);
        }
    }
    errors
}

impl Acl {
    /// Collects the permissions of a user. `groups` are the operating system groups that list the
    /// user as a member.
    ///
    /// They come from `/cib/configuration/acls`, in the syntax of schema 2.0 and later
    /// (`acl_target`, `acl_group`, `acl_role`, `acl_permission`) or in the earlier one (`acl_user`,
    /// `role_ref`, and the elements `read`, `write` and `deny`).
    pub fn for_user(doc: &Document, user: &str, groups: &[String]) -> Self {
        let mut acl = Self::empty(user);
        let Some(acls) = acls_section(doc) else { return acl };
        let roles = roles(acls);
        let mut unpacked = BTreeSet::new();
        for entry in acls.elements() {
            let name = entry.attr("name").or_else(|| entry.xml_id());
            let applies = match entry.name() {
                "acl_target" | "acl_user" => name == Some(user),
                "acl_group" => name.is_some_and(|name| groups.iter().any(|group| group == name)),
                _ => false,
            };
            if applies {
                acl.unpack(entry, &roles, &mut unpacked);
            }
        }
        acl
    }

    pub fn user(&self) -> &str {
        &self.user
    }

    fn empty(user: &str) -> Self {
        Self {
            user: user.into(),
            permissions: Vec::new(),
            exceeds_limit: false,
            expression_bytes: 0,
            has_any_permission: false,
            errors: Vec::new(),
        }
    }

    /// Adds the permissions of a target or group, and those of the roles that it refers to. Each
    /// role is read once: repeating it would add nothing, and roles may refer to each other in a
    /// cycle.
    fn unpack<'a>(
        &mut self,
        entry: NodeRef<'a>,
        roles: &BTreeMap<&str, NodeRef<'a>>,
        unpacked: &mut BTreeSet<&'a str>,
    ) {
        let mut stack = vec![entry.first_child()];
        while let Some(next) = stack.pop() {
            let Some(child) = next else { continue };
            stack.push(child.next_sibling());
            match child.name() {
                _ if !child.is_element() => {}
                "role" | "role_ref" => {
                    let Some(id) = child.xml_id() else { continue };
                    match roles.get(id) {
                        Some(role) if unpacked.insert(id) => stack.push(role.first_child()),
                        Some(_) => {}
                        None => self.errors.push(format!(
                            "{} names role {id:?}, which does not exist",
                            describe(entry)
                        )),
                    }
                }
                "acl_permission" => self.add_permission(child, child.attr("kind").unwrap_or("")),
                kind => self.add_permission(child, kind),
            }
        }
    }

    fn add_permission(&mut self, node: NodeRef<'_>, kind: &str) {
        let label =
            format!("{} of {}", describe(node), node.parent().map_or_else(String::new, describe));
        let kind = match kind {
            "read" => PermissionKind::Read,
            "write" => PermissionKind::Write,
            "deny" => PermissionKind::Deny,
            other => {
                let text = format!("{label} has the unknown kind {other:?} and is ignored");
                self.errors.push(text);
                return;
            }
        };
        let Some(text) = expression(node) else {
            self.errors
                .push(format!("{label} has no xpath, object-type or reference and is ignored"));
            return;
        };
        self.has_any_permission = true;
        let selector = match XPath::parse(&text) {
            Ok(xpath) => xpath.pattern().map_or(Selector::Search(xpath), Selector::Pattern),
            Err(error) if error.is_limit() => return self.deny_all(&format!("{label}: {error}")),
            Err(error) => {
                self.errors.push(format!("{label} is ignored: invalid XPath {text:?}: {error}"));
                return;
            }
        };
        if self.permissions.len() >= MAX_PERMISSIONS {
            return self
                .deny_all(&format!("{label} exceeds the limit of {MAX_PERMISSIONS} permissions"));
        }
        self.expression_bytes += text.len();
        self.permissions.push(Permission { kind, label, selector });
    }

    /// Denies all access because a limit was exceeded. Only the first cause is reported.
    fn deny_all(&mut self, reason: &str) {
        if !self.exceeds_limit {
            self.errors.push(format!("{reason}; the affected users are denied all access"));
        }
        self.exceeds_limit = true;
    }
}

/// The `acls` section. If there are two, it is ambiguous which one applies, so neither does.
fn acls_section(doc: &Document) -> Option<NodeRef<'_>> {
    let configuration = doc.root().child("configuration")?;
    let mut all = configuration.elements().filter(|section| section.is("acls"));
    let acls = all.next()?;
    if all.next().is_some() { None } else { Some(acls) }
}

fn roles<'a>(acls: NodeRef<'a>) -> BTreeMap<&'a str, NodeRef<'a>> {
    let mut roles = BTreeMap::new();
    for role in acls.elements().filter(|entry| entry.is("acl_role")) {
        if let Some(id) = role.xml_id() {
            // If several roles have the same ID, the first one applies.
            roles.entry(id).or_insert(role);
        }
    }
    roles
}

/// The XPath of a permission: its `xpath`, or one built from its other selectors.
fn expression(node: NodeRef<'_>) -> Option<String> {
    let tag = node.attr("object-type").or_else(|| node.attr("tag"));
    let reference = node.attr("reference").or_else(|| node.attr("ref"));
    if let Some(xpath) = node.attr("xpath") {
        return Some(xpath.to_owned());
    }
    if tag.is_none() && reference.is_none() {
        return None;
    }
    let tag = tag.unwrap_or("*");
    Some(match (reference, node.attr("attribute")) {
        (Some(id), Some(attribute)) => format!("//{tag}[@id='{id}' and @{attribute}]"),
        (Some(id), None) => format!("//{tag}[@id='{id}']"),
        (None, Some(attribute)) => format!("//{tag}[@{attribute}]"),
        (None, None) => format!("//{tag}"),
    })
}

/// Names an element in a message, such as `acl_role "operator"`.
fn describe(node: NodeRef<'_>) -> String {
    match node.xml_id() {
        Some(id) => format!("{} {id:?}", node.name()),
        None => format!("{} without an ID", node.name()),
    }
}
