//! The input of the rules: the repository's text files and the workspace's packages.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::Value;

use super::scan::Source;
use crate::run::Failure;

/// A snapshot of the repository.
#[derive(Debug, Default)]
pub(crate) struct Tree {
    /// Text files by their path from the root.
    pub(super) files: BTreeMap<String, String>,
    /// The Rust files among them, scanned.
    pub(super) sources: BTreeMap<String, Source>,
    /// The paths of files that could not be read as text.
    binary_files: Vec<String>,
    /// The packages of the workspace.
    pub(super) packages: Vec<Package>,
    /// The output of `cargo metadata`, from which `packages` is derived.
    pub(super) metadata: Value,
}

/// A package of the workspace.
#[derive(Clone, Debug, Default)]
pub(super) struct Package {
    pub(super) name: String,
    /// The path of the manifest, relative to the root.
    pub(super) manifest: String,
    /// The tier that it declares.
    pub(super) tier: Option<String>,
    pub(super) license: Option<String>,
    pub(super) description: Option<String>,
    /// Its direct dependencies, resolved for the target that is built.
    pub(super) dependencies: Vec<Dependency>,
}

/// An edge from a package of the workspace to another package.
#[derive(Clone, Debug, Default)]
pub(super) struct Dependency {
    /// The name of the package depended on.
    pub(super) name: String,
    /// Whether it is a package of the workspace.
    pub(super) is_internal: bool,
    /// Whether it is a proc-macro crate.
    pub(super) proc_macro: bool,
    /// Whether only tests, examples and benches use it.
    pub(super) dev_only: bool,
}

impl Package {
    /// The package's directory, relative to the root, with a trailing slash.
    pub(super) fn directory(&self) -> &str {
        self.manifest.strip_suffix("Cargo.toml").unwrap_or(&self.manifest)
    }
}

impl Tree {
    /// Reads the files below `root`, except for build results and `.git`.
    pub(super) fn read(root: &Path, metadata: Value) -> Result<Self, Failure> {
        let mut tree = Self { packages: packages(root, &metadata)?, metadata, ..Self::default() };
        tree.read_directory(root, "")?;
        Ok(tree)
    }

    /// Whether a file or directory with this path exists.
    pub(super) fn exists(&self, path: &str) -> bool {
        let path = path.trim_end_matches('/');
        let below = format!("{path}/");
        path.is_empty()
            || self
                .files
                .keys()
                .chain(&self.binary_files)
                .any(|p| p == path || p.starts_with(&below))
    }

    /// The package of the workspace with this name.
    pub(super) fn package(&self, name: &str) -> Option<&Package> {
        self.packages.iter().find(|package| package.name == name)
    }

    /// The package that a file belongs to.
    pub(super) fn owner(&self, path: &str) -> Option<&Package> {
        self.packages.iter().find(|package| path.starts_with(package.directory()))
    }

    /// The tier of the package that a file belongs to.
    pub(super) fn tier_of(&self, path: &str) -> Option<&str> {
        self.owner(path)?.tier.as_deref()
    }

    fn read_directory(&mut self, root: &Path, directory: &str) -> Result<(), Failure> {
        for entry in std::fs::read_dir(root.join(directory))? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            let path = if directory.is_empty() { name } else { format!("{directory}/{name}") };
            if is_skipped(&path) {
                continue;
            }
            if entry.file_type()?.is_dir() {
                self.read_directory(root, &path)?;
                continue;
            }
            match std::fs::read_to_string(entry.path()) {
                Ok(text) => self.add(&path, text),
                Err(_) => self.binary_files.push(path),
            }
        }
        Ok(())
    }

    pub(super) fn add(&mut self, path: &str, text: String) {
        if path.ends_with(".rs") {
            self.sources.insert(path.to_owned(), Source::new(&text));
        }
        self.files.insert(path.to_owned(), text);
    }
}

/// Whether a path belongs to git, npm or build results. In a worktree, `.git` is a file.
fn is_skipped(path: &str) -> bool {
    matches!(
        path,
        ".git"
            | "node_modules"
            | "target"
            | "tests/fuzz/target"
            | "tests/fuzz/artifacts"
            | "tests/model/target"
    )
}

/// Reads the packages of the workspace out of cargo's metadata.
fn packages(root: &Path, metadata: &Value) -> Result<Vec<Package>, Failure> {
    let members = list(&metadata["workspace_members"]);
    let all = list(&metadata["packages"]);
    let nodes = list(&metadata["resolve"]["nodes"]);
    let mut found = Vec::new();
    for package in all.iter().filter(|package| members.contains(&package["id"])) {
        let node = nodes.iter().find(|node| node["id"] == package["id"]);
        let node = node.ok_or_else(|| Failure::new("cargo metadata resolves no dependencies"))?;
        let edges = list(&node["deps"]).iter();
        let dependencies = edges.map(|edge| dependency(edge, all, members)).collect();
        let manifest = Path::new(text(&package["manifest_path"]));
        found.push(Package {
            name: text(&package["name"]).to_owned(),
            manifest: manifest.strip_prefix(root).unwrap_or(manifest).display().to_string(),
            tier: package["metadata"]["systole"]["tier"].as_str().map(str::to_owned),
            license: package["license"].as_str().map(str::to_owned),
            description: package["description"].as_str().map(str::to_owned),
            dependencies,
        });
    }
    Ok(found)
}

/// One resolved edge of a package.
fn dependency(edge: &Value, all: &[Value], members: &[Value]) -> Dependency {
    let target = all.iter().find(|other| other["id"] == edge["pkg"]).unwrap_or(&Value::Null);
    let name = text(&target["name"]).to_owned();
    let kinds = list(&edge["dep_kinds"]);
    let targets = list(&target["targets"]).iter();
    Dependency {
        is_internal: members.contains(&edge["pkg"]),
        proc_macro: targets.flat_map(|t| list(&t["kind"])).any(|kind| kind == "proc-macro"),
        dev_only: !kinds.is_empty() && kinds.iter().all(|kind| kind["kind"] == "dev"),
        name,
    }
}

/// The elements of a JSON array, or none if the value has another type.
fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// The content of a JSON string, or "" if the value has another type.
fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests;
