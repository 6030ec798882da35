//! Old documents made new ones, with Pacemaker's results.
//!
//! Within one language an upgrade only names a newer version in which the
//! document is valid as it is. Three steps change it: from 1.3 to 2.0
//! ([`permissions`]), from 2.10 to 3.0 ([`to_three`]) and from 3.10 to 4.0
//! ([`to_four`]); the second sees each
//! set that is given by reference as a set of its own, so that what becomes of
//! it may depend on where it stands ([`references`]).

mod permissions;
mod references;
mod to_four;
mod to_three;

use std::fmt;

use ha_xml::Document;

use crate::{VERSIONS, Validator, Version, Violation};

/// What an upgrade did.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Upgraded {
    /// The version before; None: none was named, or an unknown one.
    pub from: Option<Version>,
    /// The version now; None: valid in none.
    pub to: Option<Version>,
    /// What was renamed, moved or dropped, and why, for the log.
    pub notes: Vec<String>,
}

/// A document could not be upgraded; it is as it was.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UpgradeError {
    /// It is valid in no version that it may have, with what the last one says.
    Invalid(Vec<Violation>),
    /// A step could not be made, and why.
    Impossible(String),
}

impl fmt::Display for UpgradeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Invalid(found) => {
                let first = found.first().map(ToString::to_string).unwrap_or_default();
                write!(f, "the configuration is not valid in any schema version: {first}")
            }
            Self::Impossible(why) => write!(f, "the configuration cannot be upgraded: {why}"),
        }
    }
}

/// Upgrades a document as far as it goes, but not beyond `limit`. One whose
/// version is the limit or newer stays as it is.
///
/// Source: `cibadmin --upgrade` (2.1.5 and 2.1.9).
///
/// # Errors
/// The document is as it was.
pub fn upgrade(document: &mut Document, limit: Version) -> Result<Upgraded, UpgradeError> {
    let named = document.root().attr("validate-with");
    let from = named.and_then(Version::named).filter(|version| VERSIONS.contains(version));
    let mut done = Upgraded { from, to: from, notes: Vec::new() };
    if from.is_some_and(|from| from >= limit) || named.is_some_and(crate::disables_validation) {
        return Ok(done);
    }
    let mut work = document.snapshot();
    let mut best = None;
    let mut failure = None;
    let reachable = VERSIONS.into_iter().filter(|v| Some(*v) >= from && *v <= limit);
    for version in reachable {
        match Validator::new(version).validate(&work) {
            Err(_) if best.is_some() => break,
            Err(found) => {
                failure.get_or_insert(UpgradeError::Invalid(found));
                continue;
            }
            Ok(_) => best = Some(version),
        }
        if version == limit {
            break;
        }
        match step(&work, version, &mut done.notes) {
            Ok(Some(next)) => work = next,
            Ok(None) => {}
            Err(error) => {
                failure = Some(error);
                break;
            }
        }
    }
    let Some(best) = best else {
        return Err(failure.unwrap_or_else(|| UpgradeError::Invalid(Vec::new())));
    };
    if from.is_none_or(|from| best > from) {
        let root = work.root().id();
        // The name of a version is a value that always fits.
        let _ = work.set_attr(root, "validate-with", &best.name());
        done.to = Some(best);
    } else if let Some(failure) = failure {
        return Err(failure);
    }
    *document = work;
    Ok(done)
}

/// Converts a document of a schema from 3.0 to 3.10 that uses syntax which 4.0 refuses, as
/// Pacemaker 3 does before it reads a CIB. Returns `None` if there is nothing to convert.
///
/// # Errors
/// The conversion has no valid result.
pub fn without_legacy_syntax(
    document: &Document,
    notes: &mut Vec<String>,
) -> Result<Option<Document>, UpgradeError> {
    match document.root().attr("validate-with").and_then(Version::named) {
        Some(Version { major: 3, .. }) => step(document, Version::V3_10, notes),
        _ => Ok(None),
    }
}

/// The step out of a version, where it takes one; nothing where the next
/// version takes the document as it is.
fn step(
    document: &Document,
    version: Version,
    notes: &mut Vec<String>,
) -> Result<Option<Document>, UpgradeError> {
    let next = match version {
        Version { major: 1, minor: 3 } => Version::new(2, 0),
        Version { major: 2, minor: 10 } => Version::new(3, 0),
        Version::V3_10 => Version::V4_0,
        _ => return Ok(None),
    };
    let mut validator = Validator::new(next);
    if validator.validate(document).is_ok() {
        return Ok(None);
    }
    let mut work = document.snapshot();
    let mut said = Vec::new();
    let made = match next.major {
        2 => permissions::upgrade(&mut work),
        3 => three(&mut work, &mut said),
        _ => to_four::convert(document, &mut said).map(|converted| work = converted),
    };
    made.map_err(UpgradeError::Impossible)?;
    let root = work.root().id();
    let _ = work.set_attr(root, "validate-with", &next.name());
    if let Err(found) = validator.validate(&work) {
        let first = found.first().map(ToString::to_string).unwrap_or_default();
        let why = format!("converting {version} to {next} gives an invalid result: {first}");
        return Err(UpgradeError::Impossible(why));
    }
    notes.append(&mut said);
    Ok(Some(work))
}

fn three(document: &mut Document, notes: &mut Vec<String>) -> Result<(), String> {
    references::unfold(document)?;
    to_three::upgrade(document, notes).map_err(|error| error.to_string())?;
    references::fold(document)
}
