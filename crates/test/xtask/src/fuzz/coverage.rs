//! Attributes the driver's edges to source files with addr2line.
//!
//! The driver reports one line for each edge: a hexadecimal address, and 1 if the corpus reached it
//! or else 0.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::{Component, Path, PathBuf};
use std::process::{Command, Stdio};

use crate::run::Failure;

/// The addresses of the edges in each file of the repository.
#[derive(Debug)]
pub(super) struct EdgeMap(BTreeMap<PathBuf, BTreeSet<u64>>);

#[derive(Debug, PartialEq, Eq)]
pub(super) struct FileCoverage {
    pub(super) path: PathBuf,
    pub(super) covered: usize,
    pub(super) total: usize,
}

impl EdgeMap {
    /// Looks up every edge of a report, or reads the result that an earlier run of the same driver
    /// has saved. `scratch` is a path for a temporary file on the driver's file system.
    pub(super) fn load(
        root: &Path,
        driver: &Path,
        report: &str,
        scratch: &Path,
    ) -> Result<Self, Failure> {
        let cache = driver.with_extension("edges");
        let header = format!("{:?} {}\n", fs::metadata(driver)?.modified()?, root.display());
        let saved = fs::read_to_string(&cache).unwrap_or_default();
        if let Some(frames) = saved.strip_prefix(header.as_str()) {
            return Self::parse(root, frames.as_bytes());
        }
        let map = Self::resolve(root, driver, report, scratch)?;
        // A concurrent run must not read a partial file.
        fs::write(scratch, format!("{header}{}", map.frames(root)))?;
        fs::rename(scratch, cache)?;
        Ok(map)
    }

    /// The map in the format that [`Self::parse`] reads.
    fn frames(&self, root: &Path) -> String {
        let mut text = String::new();
        for (file, edges) in &self.0 {
            let file = root.join(file);
            text.extend(edges.iter().map(|edge| format!("{edge:#x}\n{}:0\n", file.display())));
        }
        text
    }

    fn resolve(root: &Path, driver: &Path, report: &str, scratch: &Path) -> Result<Self, Failure> {
        fs::write(scratch, report.replace(" 0\n", "\n").replace(" 1\n", "\n"))?;
        let mut command = Command::new("addr2line");
        command.args(["--addresses", "--inlines", "--exe"]).arg(driver);
        command.stdin(File::open(scratch)?).stdout(Stdio::piped());
        fs::remove_file(scratch)?;
        let mut child = command
            .spawn()
            .map_err(|error| Failure(format!("cannot start addr2line of binutils: {error}")))?;
        let map = child.stdout.take().map(|output| Self::parse(root, BufReader::new(output)));
        let status = child.wait()?;
        map.filter(|_| status.success())
            .ok_or_else(|| Failure(format!("addr2line failed ({status})")))?
    }

    /// addr2line prints each address and then its frames, the innermost first. An edge belongs to
    /// the first frame in the repository, so inlined library code counts for its caller.
    fn parse(root: &Path, output: impl BufRead) -> Result<Self, Failure> {
        let mut files = BTreeMap::<PathBuf, BTreeSet<u64>>::new();
        let mut pending = None;
        for line in output.lines() {
            let line = line?;
            if let Some(digits) = line.strip_prefix("0x") {
                pending = u64::from_str_radix(digits, 16).ok();
            } else if let Some((file, _)) = line.rsplit_once(':')
                && let Ok(file) = normalize(file).strip_prefix(root)
                && let Some(address) = pending.take()
            {
                files.entry(file.to_owned()).or_default().insert(address);
            }
        }
        Ok(Self(files))
    }

    /// The coverage of each file in `sources`.
    pub(super) fn coverage(&self, report: &str, sources: &[String]) -> Vec<FileCoverage> {
        let address = |line: &str| u64::from_str_radix(line.strip_suffix(" 1")?, 16).ok();
        let reached: BTreeSet<u64> = report.lines().filter_map(address).collect();
        self.0
            .iter()
            .filter(|(path, _)| sources.iter().any(|source| path.starts_with(source)))
            .map(|(path, edges)| FileCoverage {
                path: path.clone(),
                covered: edges.intersection(&reached).count(),
                total: edges.len(),
            })
            .collect()
    }
}

/// Resolves each `..`, which the debug information keeps for a module with a `#[path]` attribute.
fn normalize(file: &str) -> PathBuf {
    let mut path = PathBuf::new();
    for component in Path::new(file).components() {
        if component == Component::ParentDir {
            path.pop();
        } else {
            path.push(component);
        }
    }
    path
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_saved_map_is_read_back() {
        let root = Path::new("/repo");
        let map = EdgeMap(BTreeMap::from([(PathBuf::from("io/a.rs"), BTreeSet::from([10, 32]))]));
        assert_eq!(EdgeMap::parse(root, map.frames(root).as_bytes()).unwrap().0, map.0);
    }

    #[test]
    fn an_included_file_counts_under_its_own_path() {
        let frames = "0x0a\n/repo/test/src/../../io/a.rs:2\n0x0b\n/repo/io/../../other/a.rs:2\n";
        let map = EdgeMap::parse(Path::new("/repo"), frames.as_bytes()).unwrap();
        assert_eq!(
            map.coverage("a 1\nb 1\n", &["io".to_owned()]),
            [FileCoverage { path: "io/a.rs".into(), covered: 1, total: 1 }]
        );
    }

    #[test]
    fn an_edge_counts_for_its_innermost_frame_in_the_repository() {
        let frames = "0x0a\n/rustc/option.rs:1\n/repo/cib/a.rs:2\n/repo/cib/b.rs:3\n\
                      0x0b\n/repo/cib/a.rs:? (discriminator 1)\n\
                      0x0c\n/repo/cib-store/a.rs:5\n\
                      0x0d\n??:0\n";
        let map = EdgeMap::parse(Path::new("/repo"), frames.as_bytes()).unwrap();
        assert_eq!(
            map.coverage("a 1\nb 0\nc 1\nd 1\n", &["cib".to_owned()]),
            [FileCoverage { path: "cib/a.rs".into(), covered: 1, total: 2 }]
        );
    }
}
