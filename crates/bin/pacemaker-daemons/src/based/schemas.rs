//! Which schemas are installed: the newest is what a new CIB gets, and as far as
//! an upgrade goes.

use std::path::Path;

use schema::{VERSIONS, Version};

/// The newest version that a folder has a file of and that we know.
///
/// # Errors
/// There is none: nothing could be validated by anybody else's tools.
pub(crate) fn newest(folder: &Path) -> Result<Version, String> {
    let entries = std::fs::read_dir(folder)
        .map_err(|why| format!("cannot read the schema directory {}: {why}", folder.display()))?;
    let names = entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
    let versions = names.filter_map(|name| Version::named(name.strip_suffix(".rng")?));
    let known = versions.filter(|version| VERSIONS.contains(version));
    known.max().ok_or_else(|| {
        format!(
            "the schema directory {} contains no supported schema: reinstall Systole, or set \
             PCMK_schema_directory",
            folder.display()
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_file_counts() {
        let folder = std::env::temp_dir().join(format!("based-schemas-{}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        assert!(newest(&folder).is_err());
        for name in ["pacemaker-2.10.rng", "pacemaker-3.9.rng", "pacemaker-next.rng", "x.rng"] {
            std::fs::write(folder.join(name), "").unwrap();
        }
        // One that a later release brings is not ours to write.
        std::fs::write(folder.join("pacemaker-4.1.rng"), "").unwrap();
        assert_eq!(newest(&folder), Ok(Version::new(3, 9)));
        std::fs::remove_dir_all(&folder).unwrap();
        assert!(newest(&folder).is_err());
    }
}
