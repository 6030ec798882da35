//! The permissions of a user, collected from a document.

use std::collections::{BTreeMap, BTreeSet};

use ha_xml::xpath::{Pattern, XPath};
use ha_xml::{Document, NodeRef};

use crate::acl::config::is_enabled;

/// Permissions of one user; with more he has none.
const MOST_RULES: usize = 16_384;

/// What a permission says of what it selects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Read,
    Write,
    Deny,
}

/// One permission.
#[derive(Debug, Clone)]
pub(crate) struct Rule {
    pub(crate) kind: Kind,
    /// How it is called in messages.
    pub(crate) label: String,
    pub(crate) selects: Selection,
}

/// What a permission is about.
#[derive(Debug, Clone)]
pub(crate) enum Selection {
    /// Can be asked of an element.
    Pattern(Pattern),
    /// Has to be searched for.
    Search(XPath),
}

/// The permissions of one user, from one document.
#[derive(Debug, Clone)]
pub struct Acl {
    pub(crate) user: String,
    pub(crate) rules: Vec<Rule>,
    /// A limit was exceeded. Ignoring a `deny` would widen the user's access, so
    /// nothing is permitted.
    pub(crate) too_many: bool,
    /// The total length of the expressions, which the step budget grows with.
    pub(crate) expression_bytes: usize,
    /// Whether the document has any permission for him, usable or not.
    pub(crate) has_any: bool,
    complaints: Vec<String>,
}

/// Describes the permissions and role references that are assigned to a user or group but cannot
/// be used, one sentence each. The list is empty while `enable-acl` is off.
///
/// Each role is read once, however many users have it. A user who exceeds the limit on the number
/// of permissions only through shared roles may therefore go unreported.
pub fn complaints(doc: &Document) -> Vec<String> {
    let Some(acls) = only_acls(doc).filter(|_| is_enabled(doc)) else { return Vec::new() };
    let roles = roles(acls);
    let mut unpacked = BTreeSet::new();
    let mut complaints = Vec::new();
    for entry in acls.elements() {
        if matches!(entry.name(), "acl_target" | "acl_user" | "acl_group") {
            let mut acl = Acl::empty("");
            acl.unpack(entry, &roles, &mut unpacked);
            complaints.append(&mut acl.complaints);
        }
    }
    complaints
}

impl Acl {
    /// Collects what the document gives a user, who is a member of these groups
    /// (of the operating system, those that list him).
    ///
    /// Targets and groups are those of `/cib/configuration/acls`, in the form
    /// since schema 2.0 (`acl_target`, `acl_group`, `acl_role`,
    /// `acl_permission`) and in the one before (`acl_user`, `role_ref`,
    /// permissions as elements `read`, `write`, `deny`).
    pub fn of(doc: &Document, user: &str, groups: &[String]) -> Self {
        let mut acl = Self::empty(user);
        let Some(acls) = only_acls(doc) else { return acl };
        let roles = roles(acls);
        let mut unpacked = BTreeSet::new();
        for entry in acls.elements() {
            let name = entry.attr("name").or_else(|| entry.xml_id());
            let is_his = match entry.name() {
                "acl_target" | "acl_user" => name == Some(user),
                "acl_group" => name.is_some_and(|name| groups.iter().any(|group| group == name)),
                _ => false,
            };
            if is_his {
                acl.unpack(entry, &roles, &mut unpacked);
            }
        }
        acl
    }

    /// The user.
    pub fn user(&self) -> &str {
        &self.user
    }

    fn empty(user: &str) -> Self {
        Self {
            user: user.into(),
            rules: Vec::new(),
            too_many: false,
            expression_bytes: 0,
            has_any: false,
            complaints: Vec::new(),
        }
    }

    /// The entry and the roles that it names, each role once: permissions do
    /// not add up, and roles may name each other in a ring.
    fn unpack<'a>(
        &mut self,
        entry: NodeRef<'a>,
        roles: &BTreeMap<&str, NodeRef<'a>>,
        unpacked: &mut BTreeSet<&'a str>,
    ) {
        let mut open = vec![entry.first_child()];
        while let Some(next) = open.pop() {
            let Some(child) = next else { continue };
            open.push(child.next_sibling());
            match child.name() {
                _ if !child.is_element() => {}
                "role" | "role_ref" => {
                    let Some(id) = child.xml_id() else { continue };
                    match roles.get(id) {
                        Some(role) if unpacked.insert(id) => open.push(role.first_child()),
                        Some(_) => {}
                        None => self.complaints.push(format!(
                            "{} names role {id:?}, which does not exist",
                            called(entry)
                        )),
                    }
                }
                "acl_permission" => self.permission(child, child.attr("kind").unwrap_or("")),
                kind => self.permission(child, kind),
            }
        }
    }

    fn permission(&mut self, node: NodeRef<'_>, kind: &str) {
        let label =
            format!("{} of {}", called(node), node.parent().map_or_else(String::new, called));
        let kind = match kind {
            "read" => Kind::Read,
            "write" => Kind::Write,
            "deny" => Kind::Deny,
            other => {
                let what = format!("{label} has the unknown kind {other:?} and is ignored");
                self.complaints.push(what);
                return;
            }
        };
        let Some(text) = expression(node) else {
            self.complaints
                .push(format!("{label} has no xpath, object-type or reference and is ignored"));
            return;
        };
        self.has_any = true;
        let selects = match XPath::parse(&text) {
            Ok(xpath) => xpath.pattern().map_or(Selection::Search(xpath), Selection::Pattern),
            Err(error) if error.is_limit() => return self.exceed(&format!("{label}: {error}")),
            Err(error) => {
                self.complaints
                    .push(format!("{label} is ignored: invalid XPath {text:?}: {error}"));
                return;
            }
        };
        if self.rules.len() >= MOST_RULES {
            return self.exceed(&format!("{label} exceeds the limit of {MOST_RULES} permissions"));
        }
        self.expression_bytes += text.len();
        self.rules.push(Rule { kind, label, selects });
    }

    fn exceed(&mut self, why: &str) {
        if !self.too_many {
            self.complaints.push(format!("{why}; the affected users are denied all access"));
        }
        self.too_many = true;
    }
}

/// The section of permissions. Two of them would be a matter of who reads
/// which, so none counts.
fn only_acls(doc: &Document) -> Option<NodeRef<'_>> {
    let configuration = doc.root().child("configuration")?;
    let mut all = configuration.elements().filter(|section| section.is("acls"));
    let acls = all.next()?;
    if all.next().is_some() { None } else { Some(acls) }
}

fn roles<'a>(acls: NodeRef<'a>) -> BTreeMap<&'a str, NodeRef<'a>> {
    let mut roles = BTreeMap::new();
    for role in acls.elements().filter(|entry| entry.is("acl_role")) {
        if let Some(id) = role.xml_id() {
            // The first of several is the one that counts.
            roles.entry(id).or_insert(role);
        }
    }
    roles
}

/// What a permission selects as an expression.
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

/// `acl_role "operator"`
fn called(node: NodeRef<'_>) -> String {
    match node.xml_id() {
        Some(id) => format!("{} {id:?}", node.name()),
        None => format!("{} without an ID", node.name()),
    }
}
