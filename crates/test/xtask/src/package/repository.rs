//! `cargo xtask repository deb|rpm --key KEY DIR`: a signed apt or dnf repository of the packages
//! that have the distribution's own names.

use std::fs;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::{Format, Names, build_for, packages_in};
use crate::dist::{self, Layout, Profile};
use crate::run::{Failure, capture, find_program, run as run_program, take_option};
use crate::workspace::Workspace;

pub(crate) const ARGUMENTS: &str = "deb|rpm --key KEY [--debug] [--layout NAME] [--arch NAME] DIR";

/// The public key's file. It also marks a directory as a repository that may be replaced.
const PUBLIC_KEY: &str = "systole.asc";

/// The directory of the packages in a repository of either format.
const POOL: &str = "pool";

/// What to build.
#[derive(Clone, Copy)]
struct Request<'a> {
    format: Format,
    profile: Profile,
    layout: Option<&'a str>,
}

/// An OpenPGP key of the builder's.
struct Signer {
    key: String,
    /// GnuPG's home directory, if it is not the user's.
    home: Option<PathBuf>,
}

/// `cargo xtask repository deb|rpm --key KEY [--debug] [--layout NAME] [--arch NAME] DIR`
///
/// # Errors
/// When a tool or the key is missing, something does not build, or `DIR` has other content.
pub(crate) fn run(workspace: &Workspace, args: &[String]) -> Result<(), Failure> {
    let usage = || Failure(format!("usage: cargo xtask repository {ARGUMENTS}"));
    let mut args = args.to_vec();
    let layout = Layout::take_name(&mut args);
    let workspace = &workspace.take_architecture(&mut args)?;
    let key = take_option(&mut args, "--key").ok_or_else(usage)?;
    let (format, profile, directory) = super::parse(&args).ok_or_else(usage)?;
    let request = Request { format, profile, layout: layout.as_deref() };
    build(workspace, request, &Signer { key, home: None }, directory)?;
    println!("{}", directory.display());
    Ok(())
}

/// Builds a repository with the dev profile and a throwaway key, and returns its directory.
pub(crate) fn build_for_tests(
    workspace: &Workspace,
    format: Format,
    layout: &str,
) -> Result<PathBuf, Failure> {
    let directory = workspace.target().join(format!("repository-{}-{layout}", format.extension()));
    let home = workspace.target().join("gnupg");
    dist::remove(&home)?;
    fs::DirBuilder::new().recursive(true).mode(0o700).create(&home)?;
    let signer = Signer { key: "tests@example.org".into(), home: Some(home) };
    let mut generate = signer.command("gpg");
    generate.args(["--batch", "--quiet", "--passphrase=", "--quick-generate-key", &signer.key]);
    let request = Request { format, profile: Profile::Dev, layout: Some(layout) };
    let built = run_program(generate.args(["rsa2048", "sign"]))
        .and_then(|()| build(workspace, request, &signer, &directory));
    run_program(signer.command("gpgconf").args(["--kill", "gpg-agent"]))?;
    built.map(|()| directory)
}

fn build(
    workspace: &Workspace,
    request: Request<'_>,
    signer: &Signer,
    destination: &Path,
) -> Result<(), Failure> {
    // These checks come first, because the build takes minutes.
    require_tools(request.format)?;
    require_replaceable(destination)?;
    let public_key = signer.public_key()?;

    let work = workspace.target().join("package/repository");
    dist::remove(&work)?;
    let (built, staged) = (work.join("built"), work.join("staged"));
    let Request { format, profile, layout } = request;
    build_for(workspace, format, profile, layout, Names::Distribution, &built)?;
    fs::create_dir(&staged)?;
    let packages = match format {
        Format::Deb => built,
        // The RPM packages with the distribution's names are built beside the others.
        Format::Rpm => built.join("native"),
    };
    fs::rename(packages, staged.join(POOL))?;
    fs::write(staged.join(PUBLIC_KEY), public_key)?;
    let index = match format {
        Format::Deb => index_for_apt(workspace, &staged, signer)?,
        Format::Rpm => index_for_dnf(&staged, signer)?,
    };
    // apt and web servers read the files as unprivileged users, whatever the builder's umask is.
    run_program(Command::new("chmod").args(["-R", "a+rX"]).arg(&staged))?;
    for directory in [POOL, index] {
        dist::remove(&destination.join(directory))?;
    }
    fs::create_dir_all(destination)?;
    run_program(Command::new("cp").args(["-RT", "--preserve=mode"]).arg(&staged).arg(destination))?;
    dist::remove(&work)
}

fn require_tools(format: Format) -> Result<(), Failure> {
    let tools: &[_] = match format {
        Format::Deb => &[("gpg", "gnupg"), ("dpkg-scanpackages", "dpkg-dev")],
        Format::Rpm => &[
            ("gpg", "gnupg"),
            ("rpmsign", "rpm (rpm-sign on RHEL)"),
            ("createrepo_c", "createrepo-c (createrepo_c on RHEL)"),
        ],
    };
    match tools.iter().find(|(tool, _)| find_program(tool).is_none()) {
        Some((tool, package)) => {
            Err(Failure(format!("{tool} is missing; install the package {package}")))
        }
        None => Ok(()),
    }
}

fn require_replaceable(directory: &Path) -> Result<(), Failure> {
    let has_content = fs::read_dir(directory).is_ok_and(|mut entries| entries.next().is_some());
    if has_content && !directory.join(PUBLIC_KEY).is_file() {
        let directory = directory.display();
        return Err(Failure(format!("{directory} is neither empty nor a repository of Systole's")));
    }
    Ok(())
}

/// Writes the suite `systole` with the component `main`. Returns the directory of the index.
fn index_for_apt(
    workspace: &Workspace,
    repository: &Path,
    signer: &Signer,
) -> Result<&'static str, Failure> {
    let native = capture(Command::new("dpkg").arg("--print-architecture"))?;
    let architecture = workspace.foreign.map_or(native.trim(), |it| it.debian_name);
    let packages = capture(Command::new("dpkg-scanpackages").arg(POOL).current_dir(repository))?;
    let suite = repository.join("dists/systole");
    let list = format!("main/binary-{architecture}/Packages");
    fs::create_dir_all(suite.join(&list).parent().unwrap_or(&suite))?;
    fs::write(suite.join(&list), &packages)?;

    let date = capture(Command::new("date").args(["--utc", "--rfc-email"]))?;
    let checksum = capture(Command::new("sha256sum").arg(&list).current_dir(&suite))?;
    let checksum = checksum.split(' ').next().unwrap_or_default();
    // NotAutomatic gives these packages priority 1, so apt selects them only on request.
    // ButAutomaticUpgrades would switch a node whose installed version is in no other source.
    let release = format!(
        "Origin: Systole\nLabel: Systole\nNotAutomatic: yes\n\
         Suite: systole\nCodename: systole\nComponents: main\nArchitectures: {architecture}\n\
         Date: {date}SHA256:\n {checksum} {} {list}\n",
        packages.len()
    );
    fs::write(suite.join("Release"), release)?;
    signer.sign("--clearsign", &suite.join("Release"), &suite.join("InRelease"))?;
    Ok("dists")
}

/// Signs the packages and their index. Returns the directory of the index.
fn index_for_dnf(repository: &Path, signer: &Signer) -> Result<&'static str, Failure> {
    let mut sign = signer.command("rpmsign");
    sign.args(["--addsign", "--define", &format!("_gpg_name {}", signer.key)]);
    // Debian's rpm looks for gpg2, which the package gnupg does not have.
    let gpg = find_program("gpg").unwrap_or_default();
    sign.args(["--define", &format!("__gpg {}", gpg.display())]);
    run_program(sign.args(packages_in(&repository.join(POOL), Format::Rpm)?))?;
    run_program(Command::new("createrepo_c").arg("--quiet").arg(repository))?;
    let index = repository.join("repodata/repomd.xml");
    signer.sign("--detach-sign", &index, &index.with_extension("xml.asc"))?;
    Ok("repodata")
}

impl Signer {
    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command.envs(self.home.iter().map(|home| ("GNUPGHOME", home)));
        command
    }

    /// Exports the public key. Nodes trust every key in that file, so the name must match only one.
    fn public_key(&self) -> Result<String, Failure> {
        let mut list = self.command("gpg");
        list.args(["--with-colons", "--list-secret-keys", "--", &self.key]);
        let listed = capture(&mut list).unwrap_or_default();
        let count = listed.lines().filter(|line| line.starts_with("sec:")).count();
        let fingerprint = listed.lines().find_map(|line| line.strip_prefix("fpr:"));
        let Some(fingerprint) = fingerprint.filter(|_| count == 1) else {
            return Err(Failure(format!(
                "--key {} matches {count} secret keys, but must match one; \
                 see `gpg --list-secret-keys`",
                self.key
            )));
        };
        capture(self.command("gpg").args(["--armor", "--export", fingerprint.trim_matches(':')]))
    }

    fn sign(&self, mode: &str, file: &Path, signature: &Path) -> Result<(), Failure> {
        let mut gpg = self.command("gpg");
        gpg.args(["--armor", "--digest-algo", "SHA512", "--local-user", &self.key, "--output"]);
        run_program(gpg.arg(signature).arg(mode).arg(file))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_with_other_content_is_not_replaced() {
        let directory = std::env::temp_dir().join(format!("repository-{}", std::process::id()));
        assert_eq!(require_replaceable(&directory), Ok(()));
        fs::create_dir_all(directory.join(POOL)).unwrap();
        assert!(require_replaceable(&directory).is_err());
        fs::write(directory.join(PUBLIC_KEY), "").unwrap();
        assert_eq!(require_replaceable(&directory), Ok(()));
        fs::remove_dir_all(directory).unwrap();
    }
}
