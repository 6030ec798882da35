//! Access control lists: what a user may see of the CIB, and whether a change
//! may be his. `docs/spec/acl.md` has the rules.
//!
//! [`needed`] says whether a user is restricted at all. [`Acl::of`] collects
//! the permissions that the document gives him. [`Acl::readable`] is the part
//! of a document that he sees, and all his queries are answered from it, those
//! by XPath as well. [`Acl::judge`] looks at what a change has done, from the
//! document before and the one after: an attribute that is set to what it was
//! is no change, however it was asked for, and an element that is replaced is
//! compared with what it was.
//!
//! # Cost
//! Judging costs the elements that were touched, times their depth and the
//! number of permissions, as long as these name elements on the way down
//! ([`ha_xml::xpath::XPath::pattern`]); a permission that counts or walks
//! sideways costs a search of the document. All that permissions may cost is
//! bounded, and when it is exceeded nothing is permitted.

mod access;
mod compare;
mod config;
mod denied;
mod judge;
mod marks;
mod patch;
mod rules;
mod view;

pub use access::Access;
pub use config::{is_privileged, needed};
pub use denied::{Act, Denied};
pub use patch::{ReadablePatch, readable_patch};
pub use rules::{Acl, complaints};

#[cfg(test)]
mod tests;

/// The mutants of docs/spec/acl.md, each of which a test must find.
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
