//! Access control lists: which parts of the CIB a user may read and change. `docs/spec/acl.md` has
//! the rules.
//!
//! - [`is_required`] decides whether ACLs apply to a user at all.
//! - [`Acl::for_user`] collects the user's permissions from a document.
//! - [`Acl::readable_view`] returns the part of a document that the user may read. All of the
//!   user's queries are answered from this view, including XPath queries.
//! - [`Acl::check_changes`] authorizes a change by comparing the old and new documents. The form of
//!   the request does not matter: setting an attribute to its current value is no change, and a
//!   replaced element is compared with the old one.
//!
//! # Cost
//! A check costs the number of changed elements, times their depth and the number of permissions,
//! as long as the permissions only descend the tree ([`ha_xml::xpath::XPath::pattern`]). A
//! permission that uses positions or moves sideways costs a search of the document. The total cost
//! is limited, and a user whose permissions exceed the limit is denied all access.

mod access;
mod check;
mod compare;
mod config;
mod denied;
mod evaluator;
mod patch;
mod permissions;
mod view;

pub use access::Access;
pub use config::{is_privileged, is_required};
pub use denied::{AccessDenied, DeniedAction};
pub use patch::{ReadablePatch, readable_patch};
pub use permissions::{Acl, configuration_errors};

#[cfg(test)]
mod tests;

/// The mutants of `docs/spec/acl.md`. The tests must detect each one.
#[cfg(all(test, debug_assertions))]
const MUTANTS: &[&str] = &[
    "ACL-1/remove",
    "ACL-1/weaken",
    "ACL-2/remove",
    "ACL-2/weaken",
    "ACL-3/remove",
    "ACL-3/weaken",
    "ACL-4/remove",
    "ACL-4/weaken",
    "ACL-5/remove",
    "ACL-5/weaken",
    "ACL-6/remove",
    "ACL-6/weaken",
];
