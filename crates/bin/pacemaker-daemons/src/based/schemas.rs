//! Finds the newest installed schema. A new CIB uses it, and it is the limit for upgrades.

use std::io;
use std::path::{Path, PathBuf};

use schema::{VERSIONS, Version};

#[derive(Debug, thiserror::Error)]
pub(crate) enum SchemaDirectoryError {
    #[error("cannot read the schema directory {}: {error}", path.display())]
    Unreadable { path: PathBuf, error: io::Error },
    #[error(
        "the schema directory {} contains no supported schema: reinstall Systole, or set \
         PCMK_schema_directory",
        path.display()
    )]
    NoSupportedSchema { path: PathBuf },
}

/// The newest supported schema that has a file in the directory.
///
/// # Errors
/// There is none, so other programs could not validate any CIB.
pub(crate) fn newest(directory: &Path) -> Result<Version, SchemaDirectoryError> {
    let entries = std::fs::read_dir(directory)
        .map_err(|error| SchemaDirectoryError::Unreadable { path: directory.into(), error })?;
    let names = entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
    let versions = names.filter_map(|name| Version::from_name(name.strip_suffix(".rng")?));
    let supported = versions.filter(|version| VERSIONS.contains(version));
    supported
        .max()
        .ok_or_else(|| SchemaDirectoryError::NoSupportedSchema { path: directory.into() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_file_counts() {
        let temporary = tempfile::tempdir().unwrap();
        let directory = temporary.path().to_owned();
        assert!(newest(&directory).is_err());
        for name in ["pacemaker-2.10.rng", "pacemaker-3.9.rng", "pacemaker-next.rng", "x.rng"] {
            std::fs::write(directory.join(name), "").unwrap();
        }
        // A schema from a later release is not supported.
        std::fs::write(directory.join("pacemaker-4.1.rng"), "").unwrap();
        assert_eq!(newest(&directory).unwrap(), Version::new(3, 9));
        temporary.close().unwrap();
        assert!(newest(&directory).is_err());
    }
}
