//! The result of parsing: the keys that the files set, before defaults and validation.

use crate::characters::UnusualCharacters;
use crate::error::{ConfigError, ErrorKind};
use crate::keys::Keys;
use crate::transport::Transport;

/// A parsed configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Document {
    /// The name of the main file.
    pub file: String,
    /// The keys as upstream's parser stores them in cmap.
    pub keys: Keys,
    /// The keys that are not options, with their line numbers. They are in `keys` too.
    pub unknown: Vec<(String, u32)>,
    /// The 1.x plugins that the files load.
    pub services: Vec<PluginService>,
    /// Whether there is a `quorum` section, even an empty one.
    pub has_quorum_section: bool,
    /// Whether there is a nodelist with at least one node.
    pub has_nodelist: bool,
    /// Whether the nodelist has the redundant rings of Corosync 2.
    pub has_corosync_2_rings: bool,
    /// The redundant rings of a 1.x or 2.x file, which are not used.
    pub dropped_rings: Vec<u8>,
    /// What was repaired or skipped while the files were parsed.
    pub warnings: Vec<String>,
    /// At a reload, the transport in use. It replaces the default that the file implies.
    pub(crate) running_transport: Option<Transport>,
    pub(crate) unusual_characters: UnusualCharacters,
}

/// A 1.x plugin: `service { name: … ver: … }`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PluginService {
    pub name: String,
    /// The value of `ver`, which is `0` by default.
    pub version: String,
}

impl Document {
    /// An error at the line that set `key`. It has no line if the file does not set the key.
    pub(crate) fn error_at(
        &self,
        kind: ErrorKind,
        key: &str,
        reason: impl Into<String>,
    ) -> ConfigError {
        self.error_at_line(kind, self.keys.line(key), reason)
    }

    /// An error at the first of `keys` that the file sets.
    pub(crate) fn error_at_first(
        &self,
        kind: ErrorKind,
        keys: impl IntoIterator<Item = String>,
        reason: impl Into<String>,
    ) -> ConfigError {
        self.error_at_line(kind, keys.into_iter().find_map(|key| self.keys.line(&key)), reason)
    }

    /// An error in the main file. `line` is `None` if no single line is at fault.
    pub(crate) fn error_at_line(
        &self,
        kind: ErrorKind,
        line: Option<u32>,
        reason: impl Into<String>,
    ) -> ConfigError {
        let hint = self.unusual_characters.hint(line);
        ConfigError { kind, file: self.file.clone(), line, reason: reason.into(), hint }
    }

    /// One warning that lists all unknown keys.
    pub fn unknown_warning(&self) -> Option<String> {
        let listed = self.unknown.iter().map(|(key, line)| format!("{key} (line {line})"));
        let listed = listed.collect::<Vec<_>>().join(", ");
        let file = &self.file;
        (!listed.is_empty()).then(|| format!("{file}: ignoring unknown keys: {listed}"))
    }
}
