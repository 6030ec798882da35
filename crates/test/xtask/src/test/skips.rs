//! The tests that may be skipped in CI, read from `tests/allowed-skips`.

use std::collections::BTreeSet;
use std::path::Path;

use crate::run::Failure;

/// The tests on the list, as `PACKAGE TEST`.
#[derive(Clone, Debug, Default)]
pub(super) struct AllowedSkips(BTreeSet<String>);

impl AllowedSkips {
    /// Reads the list.
    ///
    /// # Errors
    /// When the file cannot be read.
    pub(super) fn read(path: &Path) -> Result<Self, Failure> {
        let text = std::fs::read_to_string(path)
            .map_err(|error| Failure(format!("{}: {error}", path.display())))?;
        Ok(Self::parse(&text))
    }

    /// Whether the list has this `PACKAGE TEST`.
    pub(super) fn allows(&self, name: &str) -> bool {
        self.0.contains(name)
    }

    /// Parses `PACKAGE TEST: reason` lines. It ignores lines without a reason, which `tidy`
    /// reports.
    pub(super) fn parse(text: &str) -> Self {
        let lines = text.lines().map(str::trim).filter(|line| !line.starts_with('#'));
        let names = lines.filter_map(|line| line.split_once(": ")).map(|(name, _)| name.to_owned());
        Self(names.collect())
    }
}
