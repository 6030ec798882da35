//! CIB versions, and the version check of patchsets.

use std::fmt;

use super::PatchError;
use crate::document::NodeRef;

/// A CIB's `admin_epoch`, `epoch` and `num_updates`, compared in that order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Version(pub [i32; 3]);

/// The attributes that hold a [`Version`].
pub(super) const FIELDS: [&str; 3] = ["admin_epoch", "epoch", "num_updates"];

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self([admin, epoch, updates]) = self;
        write!(f, "{admin}.{epoch}.{updates}")
    }
}

impl Version {
    /// Reads the version from an element's attributes. A missing field is 0, and an invalid one is
    /// -1.
    pub fn of(node: NodeRef<'_>) -> Self {
        Self::with_defaults(Some(node), Self::default())
    }

    fn with_defaults(node: Option<NodeRef<'_>>, default: Self) -> Self {
        let mut version = default;
        for (number, field) in version.0.iter_mut().zip(FIELDS) {
            let value = node.and_then(|node| node.attr(field));
            if let Some(value) = value {
                *number = leading_number(value).unwrap_or(-1);
            }
        }
        version
    }
}

/// The integer at the start of a text, as Pacemaker parses it. `None` if there is none or it
/// overflows.
fn leading_number(text: &str) -> Option<i32> {
    let text = text.trim_ascii_start();
    let digits = text.strip_prefix(['-', '+']).unwrap_or(text);
    let end = digits.find(|c: char| !c.is_ascii_digit()).unwrap_or(digits.len());
    let number: i32 = digits[..end].parse().ok()?;
    Some(if text.starts_with('-') { -number } else { number })
}

/// The versions before and after a patchset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Versions {
    pub source: Version,
    pub target: Version,
}

/// The versions of a patchset, with 0 for a missing field.
///
/// # Errors
/// [`PatchError::UnknownFormat`].
pub fn versions(patch: NodeRef<'_>) -> Result<Versions, PatchError> {
    versions_or(patch, Version::default(), Version::default())
}

/// Like [`versions`], but a missing field is taken from `source` or `target`.
pub(super) fn versions_or(
    patch: NodeRef<'_>,
    source: Version,
    target: Version,
) -> Result<Versions, PatchError> {
    let (from, to) = match format(patch)? {
        Format::V1 => (v1_part(patch, "diff-removed"), v1_part(patch, "diff-added")),
        Format::V2 => {
            let version = patch.child("version");
            let part = |name| version.and_then(|version: NodeRef<'_>| version.child(name));
            (part("source"), part("target"))
        }
    };
    Ok(Versions {
        source: Version::with_defaults(from, source),
        target: Version::with_defaults(to, target),
    })
}

fn v1_part<'a>(patch: NodeRef<'a>, name: &str) -> Option<NodeRef<'a>> {
    let part = patch.child(name)?;
    Some(part.child("cib").unwrap_or(part))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Format {
    V1,
    V2,
}

/// Reads a patchset's format. A patchset without a `format` attribute has format 1.
pub(super) fn format(patch: NodeRef<'_>) -> Result<Format, PatchError> {
    match patch.attr("format").map(str::trim) {
        None | Some("1") => Ok(Format::V1),
        Some("2") => Ok(Format::V2),
        Some(other) => Err(PatchError::UnknownFormat(other.chars().take(20).collect())),
    }
}

/// Checks that the patchset starts from the document's version and increases it [XML-23].
pub(super) fn check(doc: NodeRef<'_>, patch: NodeRef<'_>) -> Result<(), PatchError> {
    let have = Version(Version::of(doc).0.map(|number| number.max(0)));
    let [admin, epoch, updates] = have.0;
    let after = Version([admin, epoch, updates.saturating_add(1)]);
    let Versions { source, target } = versions_or(patch, have, after)?;
    if have < source {
        return Err(PatchError::TooNew { have, need: source });
    }
    let increases = target.0.iter().zip(source.0).any(|(target, source)| *target > source);
    if have > source || !increases {
        return Err(PatchError::TooOld { have, need: source });
    }
    Ok(())
}
