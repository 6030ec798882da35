//! Locates the workspace and runs cargo in it.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use crate::architecture::Architecture;
use crate::run::{Failure, capture, is_ci, take_option};

/// The Cargo workspace that the commands operate on.
#[derive(Clone, Debug)]
pub(crate) struct Workspace {
    /// The directory of the root manifest.
    pub(crate) root: PathBuf,
    /// The architecture of the programs to install, unless it is this machine's.
    pub(crate) foreign: Option<Architecture>,
    /// The target directory, unless it is cargo's own choice.
    target: Option<PathBuf>,
}

impl Workspace {
    /// The workspace that this program was built from.
    ///
    /// # Errors
    /// When the directory does not exist, for example after it was moved without a rebuild.
    pub(crate) fn find() -> Result<Self, Failure> {
        let here = std::env::var_os("CARGO_MANIFEST_DIR")
            .map_or_else(|| PathBuf::from(env!("CARGO_MANIFEST_DIR")), PathBuf::from);
        let root = here.ancestors().nth(3).unwrap_or(&here);
        let root = root.canonicalize().map_err(|error| {
            Failure::new(format!("{}: {error}; run it as `cargo xtask`", root.display()))
        })?;
        Ok(Self::at(root))
    }

    pub(crate) fn at(root: impl Into<PathBuf>) -> Self {
        Self { root: root.into(), foreign: None, target: None }
    }

    /// The same workspace, with a target directory for programs in another layout than Debian 12's.
    /// The layout is compiled in, so a build in the usual directory would invalidate every test.
    pub(crate) fn for_other_layouts(&self) -> Self {
        Self { target: Some(self.target().join("other-layouts")), ..self.clone() }
    }

    /// The same workspace, with programs for this architecture.
    ///
    /// # Errors
    /// When the name is unknown.
    pub(crate) fn for_architecture(&self, name: &str) -> Result<Self, Failure> {
        Ok(Self { foreign: Architecture::foreign(name)?, ..self.clone() })
    }

    /// Removes `--arch NAME` from a command line, and applies it.
    ///
    /// # Errors
    /// When the name is unknown.
    pub(crate) fn take_architecture(&self, args: &mut Vec<String>) -> Result<Self, Failure> {
        take_option(args, "--arch").map_or(Ok(self.clone()), |name| self.for_architecture(&name))
    }

    /// A cargo command that runs in the root directory.
    pub(crate) fn cargo(&self) -> Command {
        let program = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
        let mut cargo = self.program(Path::new(&program));
        // `cargo run` sets these for xtask. The build script of ring watches them, so passing
        // them on would rebuild it whenever a plain cargo command ran in between.
        let is_of_xtask =
            |name: &str| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_");
        for (name, _) in
            std::env::vars_os().filter(|(name, _)| is_of_xtask(&name.to_string_lossy()))
        {
            cargo.env_remove(name);
        }
        cargo.envs(self.target.as_ref().map(|target| ("CARGO_TARGET_DIR", target)));
        if is_ci() {
            // CI builds only once, and incremental data would take a third of the disk.
            cargo.env("CARGO_INCREMENTAL", "0");
        }
        cargo
    }

    /// Like [`Self::cargo`], with a wrapper that shortens a dev build. Cargo's fingerprints omit
    /// the wrapper, so other cargo commands reuse the build.
    pub(crate) fn cargo_for_tests(&self) -> Command {
        let mut cargo = self.cargo();
        if std::env::var_os("RUSTC_WRAPPER").is_none() {
            let wrapper = self.root.join("crates/test/xtask/src/test/rustc-wrapper.sh");
            cargo.env("RUSTC_WRAPPER", wrapper);
        }
        cargo
    }

    /// A command that runs in the root directory.
    pub(crate) fn program(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        command.current_dir(&self.root);
        command
    }

    /// Cargo's target directory.
    pub(crate) fn target(&self) -> PathBuf {
        let configured = || std::env::var_os("CARGO_TARGET_DIR").map(PathBuf::from);
        self.root.join(self.target.clone().or_else(configured).unwrap_or_else(|| "target".into()))
    }

    /// The directory in which cargo puts the programs of a profile, such as `debug`.
    pub(crate) fn programs(&self, profile: &str) -> PathBuf {
        let target = self.foreign.map(Architecture::rust_target).unwrap_or_default();
        self.target().join(target).join(profile)
    }

    /// The output of `cargo metadata`, resolved for the build target.
    ///
    /// # Errors
    /// When cargo or rustc fails, as with a manifest that does not parse.
    pub(crate) fn metadata(&self) -> Result<Value, Failure> {
        let target = self.build_target()?;
        let text = capture(self.cargo().args([
            "metadata",
            "--format-version=1",
            "--locked",
            "--filter-platform",
            &target,
        ]))?;
        serde_json::from_str(&text)
            .map_err(|error| Failure::new(format!("cargo metadata printed invalid JSON: {error}")))
    }

    /// The target triple: `CARGO_BUILD_TARGET` if it is set, and the host's otherwise.
    pub(crate) fn build_target(&self) -> Result<String, Failure> {
        if let Ok(target) = std::env::var("CARGO_BUILD_TARGET") {
            return Ok(target);
        }
        let text = capture(self.program(Path::new("rustc")).arg("-vV"))?;
        text.lines()
            .find_map(|line| line.strip_prefix("host: "))
            .map(str::to_owned)
            .ok_or_else(|| Failure::new("`rustc -vV` did not print the host target"))
    }
}
