//! The licence notices of the third-party code in the programs.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::table::TABLE;
use super::{packages, paths, within};
use crate::run::{Failure, capture};
use crate::workspace::Workspace;

/// The directory of the tree that has the notices and the texts of the GPL.
pub(crate) const DIRECTORY: &str = "/usr/share/systole/licenses";
pub(crate) const CRATES: &str = "rust-crates.txt";
pub(crate) const STANDARD_LIBRARY: &str = "rust-std.html";

const INTRODUCTION: &str = "\
Systole's source is licensed under GPL-2.0-or-later. Its programs include code
under Apache-2.0, and are therefore conveyed under GPL-3.0-or-later.

Each program links Rust's standard library (see rust-std.html) and some of the
crates below. The crates' licence files follow the list.

";

/// For a toolchain that lacks the notices, as a distribution's may.
const STANDARD_LIBRARY_SUMMARY: &str = "<!DOCTYPE html>\n<title>Rust's standard library</title>\n\
    <p>Copyright The Rust Project Developers. Licensed under Apache-2.0 OR MIT.\n\
    The package of the Rust compiler that built these programs has the full notices.</p>\n";

/// Writes [`CRATES`] and [`STANDARD_LIBRARY`] into a directory.
pub(super) fn write(workspace: &Workspace, directory: &Path) -> Result<(), Failure> {
    fs::write(directory.join(CRATES), render(&linked_crates(workspace)?)?)?;
    Ok(fs::write(directory.join(STANDARD_LIBRARY), standard_library(workspace)?)?)
}

/// The metadata of the third-party crates in the programs, sorted by name.
fn linked_crates(workspace: &Workspace) -> Result<Vec<Value>, Failure> {
    // The graph of `cargo metadata` also has the features that only tests and macros enable.
    let mut cargo = workspace.cargo();
    cargo.args(["tree", "--locked", "--edges=normal,no-proc-macro", "--prefix=none"]);
    cargo.args(packages(&TABLE).into_iter().flat_map(|package| ["--package", package]));
    if let Some(architecture) = workspace.foreign {
        cargo.arg("--target").arg(architecture.rust_target());
    }
    let listing = capture(&mut cargo)?;
    let linked: BTreeSet<(&str, &str)> = listing.lines().filter_map(name_and_version).collect();
    let metadata = workspace.metadata()?;
    let mut crates = Vec::new();
    for (name, version) in linked {
        let mut all = metadata["packages"].as_array().into_iter().flatten();
        let package = all
            .find(|it| it["name"] == name && it["version"] == version)
            .ok_or_else(|| Failure(format!("cargo metadata does not list {name} {version}")))?;
        if !package["source"].is_null() {
            crates.push(package.clone());
        }
    }
    Ok(crates)
}

/// Parses a line of `cargo tree`, such as `libc v0.2.1 (*)`.
fn name_and_version(line: &str) -> Option<(&str, &str)> {
    let mut words = line.split(' ');
    Some((words.next()?, words.next()?.strip_prefix('v')?))
}

/// Lists the crates, and then each distinct licence text with the files that have it.
fn render(crates: &[Value]) -> Result<String, Failure> {
    let mut notices = INTRODUCTION.to_owned();
    let mut files_by_text: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for package in crates {
        let field = |name: &str| package[name].as_str().unwrap_or_default();
        let name = format!("{}-{}", field("name"), field("version"));
        notices.push_str(&format!("{name}: {}\n", field("license")));
        let (root, files) = licence_files(package);
        if files.is_empty() {
            let covers = |other: &&Value| {
                is_released_together(package, other) && !licence_files(other).1.is_empty()
            };
            let other =
                crates.iter().find(covers).and_then(|other| other["name"].as_str()).ok_or_else(
                    || Failure(format!("the crate {name} has no licence file to ship")),
                )?;
            notices.push_str(&format!("  The licence files of {other} apply to it.\n"));
        }
        for path in files {
            let bytes = fs::read(within(&root, &path))?;
            let text = String::from_utf8_lossy(&bytes).trim_end().to_owned();
            files_by_text.entry(text).or_default().push(format!("{name}{path}"));
        }
    }
    let rule = "=".repeat(79);
    for (text, files) in files_by_text {
        notices.push_str(&format!("\n{rule}\n{}\n{rule}\n\n{text}\n", files.join("\n")));
    }
    Ok(notices)
}

/// A crate's directory, and its licence files within it.
fn licence_files(package: &Value) -> (PathBuf, Vec<String>) {
    let root = Path::new(package["manifest_path"].as_str().unwrap_or_default()).with_file_name("");
    // Bundled code, such as mimalloc's C source, has its licence in a subdirectory.
    let mut files = paths(&root);
    files.retain(|path| is_licence_name(path) && within(&root, path).is_file());
    (root, files)
}

/// Whether two crates come from one release of one repository, under the same licence.
fn is_released_together(one: &Value, other: &Value) -> bool {
    let is_equal = |field: &str| one[field].is_string() && one[field] == other[field];
    ["repository", "version", "license"].into_iter().all(is_equal)
}

fn is_licence_name(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path).to_ascii_uppercase();
    let prefixes = ["LICENSE", "LICENCE", "UNLICENSE", "COPYING", "COPYRIGHT", "NOTICE"];
    prefixes.iter().any(|prefix| name.starts_with(prefix))
}

fn standard_library(workspace: &Workspace) -> Result<String, Failure> {
    let rustc = std::env::var_os("RUSTC").unwrap_or_else(|| "rustc".into());
    let sysroot = capture(workspace.program(Path::new(&rustc)).arg("--print=sysroot"))?;
    let file = Path::new(sysroot.trim_end()).join("share/doc/rust/COPYRIGHT-library.html");
    if file.exists() {
        return Ok(fs::read_to_string(file)?);
    }
    eprintln!("warning: {} is missing, so {STANDARD_LIBRARY} is only a summary", file.display());
    Ok(STANDARD_LIBRARY_SUMMARY.to_owned())
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use tempfile::TempDir;

    use super::*;

    #[test]
    fn a_crate_needs_a_licence_file_and_equal_texts_are_printed_once() {
        let directory = TempDir::new().unwrap();
        let root = directory.path();
        let manifest = root.join("Cargo.toml");
        let crates =
            [json!({"name": "a", "version": "1.0.0", "license": "MIT", "manifest_path": manifest})];
        assert!(render(&crates).unwrap_err().0.contains("a-1.0.0 has no licence file"));

        fs::create_dir(root.join("bundled")).unwrap();
        fs::write(root.join("LICENSE-MIT"), "the terms").unwrap();
        fs::write(root.join("bundled/Copying"), "the terms\n").unwrap();
        let notices = render(&crates).unwrap();
        assert!(notices.contains("\na-1.0.0: MIT\n"), "{notices}");
        assert!(notices.contains("\na-1.0.0/LICENSE-MIT\na-1.0.0/bundled/Copying\n"), "{notices}");
        assert_eq!(notices.matches("the terms").count(), 1);
    }

    #[test]
    fn a_crate_without_a_licence_file_uses_that_of_its_own_release() {
        let [bare, licensed] = [(); 2].map(|()| TempDir::new().unwrap());
        fs::write(licensed.path().join("LICENSE"), "the terms").unwrap();
        let package = |name: &str, directory: &TempDir, repository: &str| {
            json!({"name": name, "version": "1.0.0", "license": "MIT", "repository": repository,
                "manifest_path": directory.path().join("Cargo.toml")})
        };
        let with = |repository| [package("a", &bare, "a.git"), package("b", &licensed, repository)];
        let notices = render(&with("a.git")).unwrap();
        assert!(notices.contains("a-1.0.0: MIT\n  The licence files of b apply"), "{notices}");
        assert!(render(&with("b.git")).is_err());
    }
}
