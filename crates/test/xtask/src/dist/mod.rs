//! `cargo xtask dist DIR`: builds the installation tree.
//!
//! The lab, the swap tests, the demo and the packages all take their programs from such a tree, so
//! the tested layout is the one that ships. [`table::TABLE`] defines its contents. `dist --check
//! DIR` compares a tree with the table: no file may be missing or extra, modes and owners must
//! match, and every program must have a build ID.

mod commit;
mod elf;
mod layout;
mod manual;
pub(crate) mod notices;
mod stamp;
mod sysroot;
mod table;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::architecture;
use crate::run::{Failure, run as run_program};
use crate::setup::is_root;
use crate::workspace::Workspace;
pub(crate) use commit::{Commit, RELEASE};
pub(crate) use layout::Layout;
pub(crate) use stamp::check_versions;
use sysroot::Sysroot;
use table::{Entry, Source, TABLE};

/// The package of the programs that generate files for the tree.
const GENERATORS: &str = "dist-data";

/// The program that writes the schema files.
const SCHEMA_WRITER: &str = "schema-files";

/// The directories that the files of a tree come from.
struct Inputs<'a> {
    /// The repository.
    root: &'a Path,
    /// The programs as cargo built them.
    built: &'a Path,
    /// The stripped programs, the schema files and other intermediate files.
    generated: &'a Path,
}

/// The variant of the release profile that optimizes for size.
pub(crate) const SMALL_PROFILE: &str = "small";

/// A cargo profile.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Profile {
    /// Used by the tests, the lab and the demo. It has debug assertions and inactive mutants.
    Dev,
    /// Used for packages and benchmarks.
    Release,
}

impl Profile {
    /// Where cargo puts the programs.
    pub(crate) fn directory(self, workspace: &Workspace) -> PathBuf {
        workspace.programs(self.choose("debug", "release"))
    }

    /// Whether the package or program with this name is built with [`SMALL_PROFILE`].
    fn is_small(self, name: &str) -> bool {
        self == Self::Release && name == "pacemaker-remoted"
    }

    fn choose(self, dev: &'static str, release: &'static str) -> &'static str {
        match self {
            Self::Dev => dev,
            Self::Release => release,
        }
    }
}

/// `cargo xtask dist [--debug] [--layout NAME] [--arch NAME] DIR` and `cargo xtask dist --check DIR`
///
/// # Errors
/// When something does not build, cannot be written, or differs from the table.
pub(crate) fn run(workspace: &Workspace, args: &[String]) -> Result<(), Failure> {
    let mut args = args.to_vec();
    let workspace = &workspace.take_architecture(&mut args)?;
    let name = Layout::take_name(&mut args);
    let layout = Layout::named(name.as_deref().unwrap_or(Layout::native_debian()))?;
    let write = |profile: Profile, tree: &Path| {
        build_for(workspace, profile, &layout, &[])?;
        lay_out(workspace, profile, tree)?;
        layout.relocate(tree)
    };
    match args.as_slice() {
        [flag, tree] if flag == "--check" && workspace.foreign.is_none() => {
            run_program(workspace.cargo().args([
                "build",
                "--locked",
                "-p",
                GENERATORS,
                "--bin",
                SCHEMA_WRITER,
            ]))?;
            let generated = write_schemas(workspace, Profile::Dev)?;
            check(Path::new(tree), &generated, Profile::Release)
        }
        [flag, tree] if flag == "--debug" => write(Profile::Dev, Path::new(tree)),
        [tree] if !tree.starts_with('-') => {
            write(Profile::Release, Path::new(tree))?;
            print!("{}", contents(Path::new(tree))?);
            Ok(())
        }
        _ => Err(Failure::new(
            "usage: cargo xtask dist [--debug] [--layout NAME] [--arch NAME] DIR | \
             cargo xtask dist --check DIR",
        )),
    }
}

/// [`build`], then [`lay_out_built`].
pub(crate) fn build_and_lay_out(
    workspace: &Workspace,
    profile: Profile,
    extra_packages: &[&str],
) -> Result<PathBuf, Failure> {
    build(workspace, profile, extra_packages)?;
    lay_out_built(workspace, profile)
}

/// Builds the packages of all programs, and the extra ones.
///
/// # Errors
/// When something does not build.
pub(crate) fn build(
    workspace: &Workspace,
    profile: Profile,
    extra_packages: &[&str],
) -> Result<(), Failure> {
    build_for(workspace, profile, &Layout::named("debian")?, extra_packages)
}

/// [`build`], with the directories of a layout compiled in.
///
/// # Errors
/// When something does not build.
pub(crate) fn build_for(
    workspace: &Workspace,
    profile: Profile,
    layout: &Layout,
    extra_packages: &[&str],
) -> Result<(), Failure> {
    let sysroot = Sysroot::from_environment()?;
    let all = packages(&TABLE);
    let all = all.iter().chain(&[GENERATORS]).chain(extra_packages).copied();
    let (small, others): (Vec<_>, Vec<_>) = all.partition(|package| profile.is_small(package));
    for (name, packages) in [(profile.choose("dev", "release"), others), (SMALL_PROFILE, small)] {
        let mut cargo = workspace.cargo();
        cargo.args(["build", "--locked", "--profile", name]);
        for (variable, value) in layout.variables() {
            match value {
                Some(value) => cargo.env(variable, value),
                None => cargo.env_remove(variable),
            };
        }
        if let Some(architecture) = workspace.foreign {
            architecture.configure(&mut cargo)?;
        }
        if let Some(sysroot) = &sysroot {
            sysroot.configure(&mut cargo);
        }
        if profile == Profile::Release {
            // The tree's own `systole` does not contain another tree.
            cargo.env("SYSTOLE_EMBED", "no");
        }
        // mimalloc's C code embeds the time of compilation, unless this variable fixes it.
        if profile == Profile::Release && std::env::var_os("SOURCE_DATE_EPOCH").is_none() {
            cargo.env("SOURCE_DATE_EPOCH", "0");
        }
        cargo.args(packages.iter().flat_map(|package| ["--package", package]));
        if !packages.is_empty() {
            run_program(&mut cargo)?;
        }
    }
    Ok(())
}

/// Lays out the profile's shared tree in the target directory and returns its path.
///
/// # Errors
/// As [`lay_out`].
pub(crate) fn lay_out_built(workspace: &Workspace, profile: Profile) -> Result<PathBuf, Failure> {
    let tree = shared_tree(workspace, profile);
    lay_out(workspace, profile, &tree)?;
    Ok(tree)
}

/// Checks the man pages and completions of the tree that [`lay_out_built`] has written.
///
/// # Errors
/// When a page, an option or a section is missing, `man` warns, or a reference is dead.
pub(crate) fn check_manual(workspace: &Workspace, profile: Profile) -> Result<(), Failure> {
    let problems = manual::verify::problems(&TABLE, &shared_tree(workspace, profile))?;
    if problems.is_empty() {
        return Ok(());
    }
    Err(Failure(format!("the manual has errors:\n  {}", problems.join("\n  "))))
}

fn shared_tree(workspace: &Workspace, profile: Profile) -> PathBuf {
    workspace.target().join(profile.choose("dist-dev", "dist"))
}

/// Lays out a tree of programs that are already built, and checks it. An existing tree is
/// replaced; a directory with anything else in it is refused.
///
/// # Errors
/// When something cannot be written, or the tree differs from the table.
pub(crate) fn lay_out(workspace: &Workspace, profile: Profile, tree: &Path) -> Result<(), Failure> {
    let generated = write_schemas(workspace, profile)?;
    let built = profile.directory(workspace);
    let commit = Commit::of(workspace);
    if commit.is_none() {
        eprintln!("warning: the commit is unknown; it needs git and a clone, or a source archive");
    }
    strip_and_stamp(workspace, profile, commit.as_ref(), &generated)?;
    notices::write(workspace, &generated)?;
    write_tree(
        &TABLE,
        tree,
        &Inputs { root: &workspace.root, built: &built, generated: &generated },
    )?;
    check(tree, &generated, profile)?;
    check_versions(tree, commit.as_ref())
}

/// Writes the schema files into an empty directory for generated files, and returns it.
fn write_schemas(workspace: &Workspace, profile: Profile) -> Result<PathBuf, Failure> {
    let built = profile.directory(workspace);
    let generated = built.join("for-dist");
    remove(&generated)?;
    run_program(architecture::command(&built.join(SCHEMA_WRITER)).arg(&generated))?;
    for file in fs::read_dir(&generated)? {
        let name = file?.file_name();
        if !TABLE.iter().any(|entry| matches!(entry.source, Source::Schema(known) if name == known))
        {
            return Err(Failure(format!(
                "the schema {} is missing from dist/table.rs",
                name.display()
            )));
        }
    }
    Ok(generated)
}

/// Copies the programs without their line tables, which are four fifths of their size and are only
/// read by debuggers. Function names are kept. The commit is written into each copy.
fn strip_and_stamp(
    workspace: &Workspace,
    profile: Profile,
    commit: Option<&Commit>,
    stripped: &Path,
) -> Result<(), Failure> {
    let name = |entry: &Entry| match entry.source {
        Source::Program { binary, .. } => Some(binary),
        Source::Directory
        | Source::File(_)
        | Source::Schema(_)
        | Source::Notice(_)
        | Source::Manual(_) => None,
    };
    let sysroot = Sysroot::from_environment()?;
    for binary in TABLE.iter().filter_map(name).collect::<BTreeSet<_>>() {
        let built = if profile.is_small(binary) {
            workspace.programs(SMALL_PROFILE)
        } else {
            profile.directory(workspace)
        };
        let mut strip =
            Command::new(workspace.foreign.map_or("strip".into(), |it| it.tool("strip")));
        strip.args(["--strip-debug", "-o"]).arg(stripped.join(binary)).arg(built.join(binary));
        run_program(&mut strip)?;
        if let Some(commit) = commit {
            stamp::write(&stripped.join(binary), commit)?;
        }
        if let Some(sysroot) = &sysroot {
            sysroot.check(&stripped.join(binary))?;
        }
    }
    Ok(())
}

/// Compares a tree with the table and with the generated schema files.
fn check(tree: &Path, generated: &Path, profile: Profile) -> Result<(), Failure> {
    let differences = differences(&TABLE, tree, generated, profile);
    if differences.is_empty() {
        return Ok(());
    }
    Err(Failure(format!(
        "{} differs from the table of installed files:\n  {}",
        tree.display(),
        differences.join("\n  ")
    )))
}

fn packages(table: &[Entry]) -> BTreeSet<&'static str> {
    let package = |entry: &Entry| match entry.source {
        Source::Program { package, .. } => Some(package),
        Source::Directory
        | Source::File(_)
        | Source::Schema(_)
        | Source::Notice(_)
        | Source::Manual(_) => None,
    };
    table.iter().filter_map(package).collect()
}

/// Builds the tree in a sibling directory and then renames it, so that a failure leaves no partial
/// tree.
fn write_tree(table: &[Entry], tree: &Path, inputs: &Inputs<'_>) -> Result<(), Failure> {
    check_replaceable(table, tree)?;
    let name = tree
        .file_name()
        .ok_or_else(|| Failure::new("the destination must end in a directory name"))?;
    let staging = tree.with_file_name(format!("{}.new", name.to_string_lossy()));
    remove(&staging)?;
    fs::create_dir_all(&staging)?;
    let mut installed: InstalledPrograms = BTreeMap::new();
    // The manual comes last, because generating it runs the programs of the new tree.
    let mut entries: Vec<&Entry> = table.iter().collect();
    entries.sort_by_key(|entry| matches!(entry.source, Source::Manual(_)));
    for entry in entries {
        install_entry(entry, &staging, inputs, &mut installed)?;
    }
    remove(tree)?;
    fs::rename(&staging, tree).map_err(Failure::from)
}

/// The first installed path of each program, by name, mode and owner. Further entries with the same
/// key become hard links to it.
type InstalledPrograms = BTreeMap<(&'static str, u32, (u32, u32)), PathBuf>;

fn install_entry(
    entry: &Entry,
    tree: &Path,
    inputs: &Inputs<'_>,
    installed: &mut InstalledPrograms,
) -> Result<(), Failure> {
    let destination = within(tree, entry.path);
    let path = destination.as_path();
    match entry.source {
        Source::Directory => fs::create_dir(path)?,
        Source::Program { binary, .. } => {
            if let Some(first) = installed.get(&(binary, entry.mode, entry.owner)) {
                return fs::hard_link(first, path).map_err(Failure::from);
            }
            copy(&inputs.generated.join(binary), path)?;
            installed.insert((binary, entry.mode, entry.owner), path.to_owned());
        }
        Source::File(file) => copy(&inputs.root.join(file), path)?,
        Source::Schema(name) | Source::Notice(name) => copy(&inputs.generated.join(name), path)?,
        Source::Manual(document) => {
            let text = manual::generate(document, entry.path, tree, inputs)
                .map_err(|why| Failure(format!("cannot generate {}: {why}", entry.path)))?;
            fs::write(path, text)?;
        }
    }
    fs::set_permissions(path, Permissions::from_mode(entry.mode))?;
    if is_root() {
        chown(path, Some(entry.owner.0), Some(entry.owner.1))?;
    }
    Ok(())
}

fn copy(from: &Path, to: &Path) -> Result<(), Failure> {
    let copied = fs::copy(from, to);
    copied.map(drop).map_err(|error| Failure(format!("{}: {error}", from.display())))
}

/// Refuses to replace `/`, or a directory with a top-level entry that is not in the table.
fn check_replaceable(table: &[Entry], tree: &Path) -> Result<(), Failure> {
    let Ok(entries) = fs::read_dir(tree) else { return Ok(()) };
    let top_level: BTreeSet<&str> =
        table.iter().filter_map(|entry| entry.path.split('/').nth(1)).collect();
    for entry in entries {
        let name = entry?.file_name();
        if !top_level.contains(&*name.to_string_lossy()) {
            return Err(Failure(format!(
                "{} contains {}, which dist did not create; use an empty or new directory",
                tree.display(),
                name.to_string_lossy()
            )));
        }
    }
    match tree.canonicalize()?.components().count() {
        1 => Err(Failure::new("refusing to overwrite /; use another directory")),
        _ => Ok(()),
    }
}

pub(crate) fn remove(tree: &Path) -> Result<(), Failure> {
    match fs::remove_dir_all(tree) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(Failure(format!("{}: {error}", tree.display())))
        }
        _ => Ok(()),
    }
}

/// Resolves an absolute path of the table inside a tree.
pub(crate) fn within(tree: &Path, path: &str) -> PathBuf {
    tree.join(path.trim_start_matches('/'))
}

/// The differences between a tree and the table, one per line.
fn differences(table: &[Entry], tree: &Path, generated: &Path, profile: Profile) -> Vec<String> {
    let links = |of: &Entry| {
        let shares_file = |other: &&Entry| {
            matches!(of.source, Source::Program { .. })
                && (other.source, other.mode, other.owner) == (of.source, of.mode, of.owner)
        };
        table.iter().filter(shares_file).count().max(1) as u64
    };
    let difference = |entry: &Entry| {
        let content = || check_content(entry, &within(tree, entry.path), generated, profile);
        let problem =
            metadata_difference(entry, links(entry), tree).or_else(|| Some(content().err()?.0))?;
        Some(format!("{}: {problem}", entry.path))
    };
    let mut found: Vec<String> = table.iter().filter_map(difference).collect();
    let known: BTreeSet<&str> = table.iter().map(|entry| entry.path).collect();
    let unlisted = paths(tree).into_iter().filter(|path| !known.contains(path.as_str()));
    found.extend(unlisted.map(|path| format!("{path}: is not in the table")));
    found
}

/// Checks the type, link count, mode and owner of an entry. `links` is the number of table entries
/// that share its file.
fn metadata_difference(entry: &Entry, links: u64, tree: &Path) -> Option<String> {
    let metadata = match within(tree, entry.path).symlink_metadata() {
        Ok(metadata) => metadata,
        Err(error) => return Some(error.to_string()),
    };
    if metadata.is_dir() != (entry.source == Source::Directory) || metadata.is_symlink() {
        return Some("has the wrong file type".to_owned());
    }
    if metadata.is_file() && metadata.nlink() != links {
        return Some("has the wrong number of hard links".to_owned());
    }
    if metadata.mode() & 0o7777 != entry.mode {
        return Some(format!("mode {:o}, not {:o}", metadata.mode() & 0o7777, entry.mode));
    }
    let owner = (metadata.uid(), metadata.gid());
    (is_root() && owner != entry.owner).then(|| format!("owner {owner:?}, not {:?}", entry.owner))
}

/// Refuses an altered schema file, a program without the build ID by which the lab identifies
/// it, and a release program that contains a mutant.
fn check_content(
    entry: &Entry,
    path: &Path,
    generated: &Path,
    profile: Profile,
) -> Result<(), Failure> {
    match entry.source {
        Source::Schema(name) if fs::read(path)? != fs::read(generated.join(name))? => {
            Err(Failure::new("is not the schema that this build writes"))
        }
        Source::Program { .. } => {
            let bytes = fs::read(path)?;
            elf::build_id(&bytes)?;
            match (profile == Profile::Release).then(|| find_mutant(&bytes)).flatten() {
                Some(name) => Err(Failure(format!("was built with the mutant {name}"))),
                None => Ok(()),
            }
        }
        Source::Schema(_)
        | Source::Directory
        | Source::File(_)
        | Source::Notice(_)
        | Source::Manual(_) => Ok(()),
    }
}

/// The name of a mutant, such as `ID/weaken`, if the program contains one. In a build without
/// mutants, the optimizer removes all their names.
fn find_mutant(bytes: &[u8]) -> Option<String> {
    let is_id = |byte: &&u8| byte.is_ascii_uppercase() || byte.is_ascii_digit() || **byte == b'-';
    let windows = bytes.windows(7).enumerate();
    let kinds = windows.filter(|(_, window)| *window == b"/weaken" || *window == b"/remove");
    let mut names = kinds.map(|(at, _)| {
        let len = bytes[..at].iter().rev().take_while(is_id).count();
        String::from_utf8_lossy(&bytes[at - len..at + 7]).into_owned()
    });
    names.find(|name| !name.starts_with('/'))
}

fn build_id(path: &Path) -> Result<String, Failure> {
    elf::build_id(&fs::read(path)?)
}

/// All paths in a tree, sorted, in the absolute form that the table uses.
pub(crate) fn paths(tree: &Path) -> Vec<String> {
    let mut found = Vec::new();
    let mut pending = vec![tree.to_owned()];
    while let Some(directory) = pending.pop() {
        for entry in fs::read_dir(&directory).into_iter().flatten().flatten() {
            let path = entry.path();
            if let Ok(inside) = path.strip_prefix(tree) {
                found.push(format!("/{}", inside.display()));
            }
            if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                pending.push(path);
            }
        }
    }
    found.sort();
    found
}

/// Lists the mode, owner, size, path and build ID of each file in a tree.
fn contents(tree: &Path) -> Result<String, Failure> {
    let mut text = String::new();
    for path in paths(tree) {
        let full = within(tree, &path);
        let metadata = full.symlink_metadata()?;
        let id =
            if metadata.is_file() { build_id(&full).unwrap_or_default() } else { String::new() };
        let size = if metadata.is_file() { metadata.len().to_string() } else { "-".to_owned() };
        let (mode, uid, gid) = (metadata.mode() & 0o7777, metadata.uid(), metadata.gid());
        let line = format!("{mode:04o} {uid}:{gid} {size:>9} {path:<32} {id}");
        text.push_str(line.trim_end());
        text.push('\n');
    }
    Ok(text)
}

#[cfg(test)]
mod tests;
