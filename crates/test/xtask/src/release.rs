//! `cargo xtask release source DIR [--verify]`: a source archive that builds without a network.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::dist::{self, Commit, RELEASE};
use crate::run::{Failure, capture, run as run_program};
use crate::setup::is_root;
use crate::workspace::Workspace;

/// The archive's addition to cargo's configuration. It is fixed, so that no setting of the build
/// host, such as a registry mirror, reaches the archive.
const VENDOR_CONFIG: &str = r#"
[source.crates-io]
replace-with = "vendored-sources"

[source.vendored-sources]
directory = "vendor"
"#;

/// Writes `DIR/systole-RELEASE.tar.gz`, and prints its checksum.
///
/// # Errors
/// When the checkout has uncommitted changes, a tool fails, or the archive fails its verification.
pub(crate) fn run(workspace: &Workspace, args: &[String]) -> Result<(), Failure> {
    let operands: Vec<&str> =
        args.iter().map(String::as_str).filter(|arg| *arg != "--verify").collect();
    let directory = match operands[..] {
        ["source", directory] if !directory.starts_with('-') => std::path::absolute(directory)?,
        _ => return Err(Failure::new("usage: cargo xtask release source DIR [--verify]")),
    };
    let commit = Commit::of(workspace)
        .filter(|_| workspace.root.join(".git").exists())
        .ok_or_else(|| Failure::new("a source archive needs git and a clone of the repository"))?;
    if commit.is_modified {
        return Err(Failure::new("the checkout has uncommitted changes; commit or stash them"));
    }
    fs::create_dir_all(&directory)
        .map_err(|error| Failure(format!("{}: {error}", directory.display())))?;
    let name = format!("systole-{RELEASE}");
    let archive = directory.join(format!("{name}.tar.gz"));
    let work = workspace.target().join("source-archive");
    let source = Workspace::at(work.join(&name));
    dist::remove(&work)?;
    export(workspace, &commit, &source)?;
    pack(&work, &name, &commit, &archive)?;
    dist::remove(&work)?;
    if args.iter().any(|arg| arg == "--verify") {
        unpack(&archive, &work)?;
        verify(&source, &work, &commit)?;
        dist::remove(&work)?;
    }
    run_program(Command::new("sha256sum").arg(archive))
}

/// Copies the files of the commit and the locked crates to `source`.
fn export(workspace: &Workspace, commit: &Commit, source: &Workspace) -> Result<(), Failure> {
    fs::create_dir_all(&source.root)?;
    let files = source.root.with_file_name("commit.tar");
    let mut git = workspace.program(Path::new("git"));
    run_program(git.args(["archive", &commit.id, "--output"]).arg(&files))?;
    unpack(&files, &source.root)?;
    let config = source.root.join(".cargo/config.toml");
    fs::write(&config, fs::read_to_string(&config)? + VENDOR_CONFIG)?;
    // The record omits the crates, because cargo verifies their checksums itself.
    commit.record_in(source)?;
    let mut cargo = workspace.cargo();
    cargo.args(["vendor", "--locked", "--quiet", "--versioned-dirs", "--respect-source-config"]);
    capture(cargo.arg(source.root.join("vendor"))).map(drop)
}

/// Packs the directory `name` of `parent`, without the host's times, owners, umask or file order.
fn pack(parent: &Path, name: &str, commit: &Commit, archive: &Path) -> Result<(), Failure> {
    let mut tar = Command::new("tar");
    tar.current_dir(parent).env_remove("TAR_OPTIONS").env_remove("GZIP");
    tar.args(["--create", "--format=gnu", "--sort=name", "--use-compress-program=gzip -n"]);
    tar.args(["--owner=0", "--group=0", "--numeric-owner", "--mode=u=rwX,go=rX,a-s"]);
    tar.arg(format!("--mtime=@{}", commit.timestamp));
    run_program(tar.arg("--file").arg(archive).arg(name))
}

fn unpack(archive: &Path, directory: &Path) -> Result<(), Failure> {
    fs::create_dir_all(directory)?;
    run_program(Command::new("tar").arg("-xf").arg(archive).arg("-C").arg(directory))
}

/// Builds the installation tree of an unpacked archive, without a network or cached crates.
fn verify(source: &Workspace, work: &Path, commit: &Commit) -> Result<(), Failure> {
    let (cargo_home, tree) = (work.join("cargo-home"), work.join("tree"));
    fs::create_dir(&cargo_home)?;
    let mut build = source.program(Path::new("unshare"));
    if !is_root() {
        build.arg("--map-root-user");
    }
    build.arg("--net").arg(source.cargo().get_program());
    build.args(["xtask", "dist", "--layout", "debian"]).arg(&tree);
    build.env("CARGO_HOME", cargo_home).env("CARGO_TARGET_DIR", work.join("target"));
    build.env_remove("CARGO_BUILD_BUILD_DIR").env_remove("RUSTC_WRAPPER");
    // The tree has no debug information, so generating it would only cost time.
    capture(build.env("CARGO_PROFILE_RELEASE_DEBUG", "false"))?;
    dist::check_versions(&tree, Some(commit))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;
    use std::time::{Duration, UNIX_EPOCH};

    use tempfile::TempDir;

    use super::*;

    fn packed(names: [&str; 2], mode: u32, modified_s: u64) -> Vec<u8> {
        let directory = TempDir::new().unwrap();
        let (source, archive) = (directory.path().join("source"), directory.path().join("archive"));
        fs::create_dir(&source).unwrap();
        for name in names {
            let file = fs::File::create(source.join(name)).unwrap();
            file.set_permissions(fs::Permissions::from_mode(mode)).unwrap();
            file.set_modified(UNIX_EPOCH + Duration::from_secs(modified_s)).unwrap();
        }
        let commit = Commit { id: "ab".repeat(20), timestamp: 1000, is_modified: false };
        pack(directory.path(), "source", &commit, &archive).unwrap();
        fs::read(archive).unwrap()
    }

    #[test]
    fn the_archive_keeps_execute_bits_but_not_the_order_umask_or_times_of_files() {
        let archive = packed(["a", "b"], 0o664, 1);
        assert_eq!(archive, packed(["b", "a"], 0o600, 2000));
        assert_ne!(archive, packed(["a", "b"], 0o700, 1));
    }
}
