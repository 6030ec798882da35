//! Versions of the schema.

use std::fmt;
use std::str::FromStr;

/// A schema version, as in `pacemaker-3.9`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Version {
    /// A new major version may need a transformation of the document.
    pub major: u8,
    pub minor: u8,
}

impl Version {
    /// The newest schema of Pacemaker 2.
    pub const V3_10: Self = Self::new(3, 10);
    /// The schema of Pacemaker 3.
    pub const V4_0: Self = Self::new(4, 0);

    pub const fn new(major: u8, minor: u8) -> Self {
        Self { major, minor }
    }

    /// The value of `validate-with`, which is also the schema's file name without `.rng`.
    pub fn name(self) -> String {
        format!("pacemaker-{self}")
    }

    /// Parses a value of `validate-with`.
    pub fn from_name(name: &str) -> Option<Self> {
        name.strip_prefix("pacemaker-")?.parse().ok()
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.major, self.minor)
    }
}

/// Whether this value of `validate-with` switches validation off. Pacemaker ignores its case. The
/// other names must match exactly, because each schema lists them.
pub fn disables_validation(name: &str) -> bool {
    name.eq_ignore_ascii_case("none")
}

/// The text is not of the form `MAJOR.MINOR`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ParseVersionError;

impl FromStr for Version {
    type Err = ParseVersionError;

    fn from_str(text: &str) -> Result<Self, ParseVersionError> {
        let number = |text: &str| {
            let is_plain = !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
            text.parse().ok().filter(|_| is_plain).ok_or(ParseVersionError)
        };
        let (major, minor) = text.split_once('.').ok_or(ParseVersionError)?;
        Ok(Self::new(number(major)?, number(minor)?))
    }
}

/// All supported versions, oldest first. Version 1.1 never existed.
pub const VERSIONS: [Version; 26] = {
    let mut all = [Version::new(1, 0); 26];
    all[1] = Version::new(1, 2);
    all[2] = Version::new(1, 3);
    let mut minor = 0;
    while minor <= 10 {
        all[3 + minor as usize] = Version::new(2, minor);
        all[14 + minor as usize] = Version::new(3, minor);
        minor += 1;
    }
    all[25] = Version::V4_0;
    all
};

/// The other valid values of `validate-with`, which have no schema file: the names in very old
/// documents, `none`, and `pacemaker-next`.
pub const OTHER_SCHEMA_NAMES: [&str; 6] = [
    "none",
    "pacemaker-0.6",
    "transitional-0.6",
    "pacemaker-0.7",
    "pacemaker-1.1",
    "pacemaker-next",
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_numbers_not_texts() {
        assert!(Version::from_name("pacemaker-2.10") > Version::from_name("pacemaker-2.9"));
        assert_eq!(Version::from_name("pacemaker-3.9"), Some(Version::new(3, 9)));
        for odd in
            ["pacemaker-3", "pacemaker-3.+9", "pacemaker-3.", "none", "3.9", "pacemaker-3.9.1"]
        {
            assert_eq!(Version::from_name(odd), None, "{odd}");
        }
    }

    #[test]
    fn the_list_is_in_order_and_ends_with_the_newest() {
        assert!(VERSIONS.is_sorted());
        let names: Vec<_> = VERSIONS.iter().map(ToString::to_string).collect();
        assert_eq!(names[..4], ["1.0", "1.2", "1.3", "2.0"]);
        assert_eq!(names[13..15], ["2.10", "3.0"]);
        assert_eq!(names.last().map(String::as_str), Some("4.0"));
    }
}
