//! Identifies the product code of a commit.

use std::path::Path;

use super::records;
use crate::run::{Failure, capture};
use crate::workspace::Workspace;

/// Every path is product code unless a rule excludes it, so a new directory cannot be overlooked.
const NOT_PRODUCT: &[&str] = &[
    ".ci/",
    ".config/",
    ".git",
    "crates/test/",
    "docs/",
    "eslint.config.js",
    "package.json",
    "package-lock.json",
];

/// The test-tier code that determines what is shipped.
const PACKAGING: &[&str] = &[
    "crates/test/dist-data/",
    "crates/test/xtask/src/architecture",
    "crates/test/xtask/src/dist/",
    "crates/test/xtask/src/package/",
    "crates/test/xtask/src/release",
];

/// The state of the working tree.
#[derive(Debug)]
pub(super) struct Checkout {
    pub(super) commit: String,
    /// A hash of the paths, modes and object IDs of the commit's product code.
    pub(super) fingerprint: u64,
    /// The changed and untracked files, other than results.
    pub(super) uncommitted: Vec<String>,
}

impl Checkout {
    pub(super) fn read(workspace: &Workspace) -> Result<Self, Failure> {
        let git = |args: &[&str]| capture(workspace.program(Path::new("git")).args(args));
        let commit = git(&["rev-parse", "--short=10", "HEAD"])?.trim().to_owned();
        let tree = git(&["ls-tree", "-rz", &commit])?;
        let status = git(&["status", "-z", "--no-renames", "--untracked-files=all"])?;
        Ok(Self { commit, fingerprint: fingerprint(&tree), uncommitted: uncommitted(&status) })
    }

    /// Whether the working tree has exactly this product code.
    pub(super) fn has_product(&self, fingerprint: u64) -> bool {
        self.fingerprint == fingerprint && !self.uncommitted.iter().any(|path| is_product(path))
    }
}

/// FNV-1a over the product's entries in the output of `git ls-tree -rz`.
fn fingerprint(tree: &str) -> u64 {
    tree.split_terminator('\0')
        .filter(|entry| entry.split_once('\t').is_some_and(|(_, path)| is_product(path)))
        .flat_map(str::bytes)
        .fold(0xcbf2_9ce4_8422_2325, |hash: u64, byte| {
            (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
        })
}

fn uncommitted(status: &str) -> Vec<String> {
    let paths = status.split_terminator('\0').filter_map(|entry| entry.get(3..));
    let others = paths.filter(|path| !Path::new(path).starts_with(records::DIRECTORY));
    others.map(str::to_owned).collect()
}

fn is_product(path: &str) -> bool {
    let is_in = |prefixes: &[&str]| prefixes.iter().any(|prefix| path.starts_with(prefix));
    if path.ends_with(".md") || path.split('/').any(|name| matches!(name, "tests" | "tests.rs")) {
        return false;
    }
    is_in(PACKAGING) || !is_in(NOT_PRODUCT)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_product_code_changes_the_fingerprint() {
        for (path, expected) in [
            ("Cargo.lock", true),
            ("crates/io/host/src/lib.rs", true),
            ("crates/test/xtask/src/package/deb.rs", true),
            ("packaging/man/systole.8", true),
            ("new/file", true),
            ("README.md", false),
            ("docs/status-page.png", false),
            ("crates/io/host/src/tests.rs", false),
            ("crates/io/host/tests/it/main.rs", false),
            ("crates/test/lab/src/lib.rs", false),
            ("tests/qualification/soak.txt", false),
        ] {
            let of = |id: &str| fingerprint(&format!("100644 blob {id}\t{path}\0"));
            assert_eq!(of("aa") != of("ab"), expected, "{path}");
        }
    }

    #[test]
    fn results_do_not_make_the_tree_dirty() {
        let status = "?? tests/qualification/soak.txt\0 M README.md\0?? new file\0";
        assert_eq!(uncommitted(status), ["README.md", "new file"]);
    }
}
