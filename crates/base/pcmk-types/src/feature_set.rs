//! Feature sets: what peers of a cluster can do, and so what we do among them.

use std::cmp::Ordering;
use std::fmt;

use ha_xml::Escaping;
use schema::Version;

/// A feature set such as 3.16.1, as `crm_feature_set` has it.
///
/// Nodes execute each request on their own and compare digests of what came
/// out, so where releases of Pacemaker do a thing differently, all nodes of a
/// cluster must do it the way of the level that they share.
#[derive(Debug, Clone, Copy)]
pub struct Level {
    parts: [u32; 4],
}

impl Level {
    /// Pacemaker 2.1.5's, the lowest that we take part in.
    pub const LOWEST: Self = Self::new(3, 16, 1);
    /// Pacemaker 2.1.9's, the highest that we know.
    pub const HIGHEST: Self = Self::new(3, 19, 6);

    /// A level by its numbers.
    pub const fn new(major: u32, minor: u32, patch: u32) -> Self {
        Self { parts: [major, minor, patch, 0] }
    }

    /// Reads a feature set. A part that is missing or no number is 0; what
    /// stands behind the fourth is not looked at (`compare_version` in
    /// Pacemaker's lib/common/utils.c).
    pub fn parse(text: &str) -> Self {
        let mut parts = [0; 4];
        for (part, text) in parts.iter_mut().zip(text.split('.')) {
            let end = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
            *part = text[..end].parse().unwrap_or(0);
        }
        Self { parts }
    }

    /// How values are escaped in what is digested.
    pub fn escaping(self) -> Escaping {
        if self >= Self::new(3, 19, 5) { Escaping::Current } else { Escaping::Legacy }
    }

    /// Whether transactions are known: from 3.19.0.
    pub fn has_transactions(self) -> bool {
        self >= Self::new(3, 19, 0)
    }

    /// The newest schema that every release of this level has: 3.10 came with
    /// Pacemaker 2.1.8 (3.19.5).
    pub fn newest_schema(self) -> Version {
        let has_newest = self >= Self::new(3, 19, 5);
        if has_newest { schema::VERSIONS[schema::VERSIONS.len() - 1] } else { Version::new(3, 9) }
    }

    /// Until Pacemaker 2.1.7: an increment (`x++`, `x+=5`) is carried out
    /// without being asked for, creation merges elements that nothing tells
    /// apart, and names are matched without regard to case.
    pub(crate) fn is_lenient(self) -> bool {
        self < Self::new(3, 19, 5)
    }

    /// From Pacemaker 2.1.9 on, what is copied into the configuration raises
    /// the epoch; before, only changed attributes, deletions and moves did,
    /// and a copy raised `num_updates` (observed with 2.1.5:
    /// `cibadmin --modify --allow-create` of a new element).
    pub(crate) fn counts_copies(self) -> bool {
        self >= Self::new(3, 19, 6)
    }
}

impl PartialEq for Level {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other) == Ordering::Equal
    }
}

impl Eq for Level {}

impl PartialOrd for Level {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Level {
    fn cmp(&self, other: &Self) -> Ordering {
        self.parts.cmp(&other.parts)
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [major, minor, patch, more] = self.parts;
        write!(f, "{major}.{minor}.{patch}")?;
        if more > 0 { write!(f, ".{more}") } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_compared_not_texts() {
        assert!(Level::parse("3.16.1") > Level::parse("3.9"));
        assert_eq!(Level::parse("3.19"), Level::parse("3.19.0"));
        assert!(Level::parse("3.19.0.1") > Level::new(3, 19, 0));
        assert_eq!(Level::parse("x.-1.2a"), Level::new(0, 0, 2));
        assert_eq!(Level::parse("99999999999.1"), Level::new(0, 1, 0));
        assert_eq!(Level::HIGHEST.to_string(), "3.19.6");
    }

    #[test]
    fn schemas_of_levels() {
        assert_eq!(Level::LOWEST.newest_schema(), Version::new(3, 9));
        assert_eq!(Level::parse("3.19.0").newest_schema(), Version::new(3, 9));
        assert_eq!(Level::parse("3.19.5").newest_schema(), Version::new(3, 10));
    }
}
