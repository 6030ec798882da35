//! Links the programs against an older glibc than the build host's.

use std::collections::BTreeSet;
use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::run::{Failure, capture};

const VARIABLE: &str = "SYSTOLE_SYSROOT";
const LIBC: &str = "lib64/libc.so.6";

/// A directory with glibc's headers and libraries, at their paths in the RHEL family.
pub(super) struct Sysroot(PathBuf);

impl Sysroot {
    /// The directory in `SYSTOLE_SYSROOT`, if that is set.
    ///
    /// # Errors
    /// When it has no glibc, or its name cannot be part of a compiler flag.
    pub(super) fn from_environment() -> Result<Option<Self>, Failure> {
        let Ok(value) = env::var(VARIABLE) else { return Ok(None) };
        let path = PathBuf::from(&value);
        if !path.is_absolute() || value.contains(char::is_whitespace) || !path.join(LIBC).exists() {
            return Err(Failure(format!(
                "{VARIABLE}={value}: use an absolute path without spaces that contains {LIBC}"
            )));
        }
        Ok(Some(Self(path)))
    }

    /// Adds the flags for the C compiler and the linker to those of the environment.
    pub(super) fn configure(&self, cargo: &mut Command) {
        let root = self.0.display();
        let sysroot = format!("--sysroot={root}");
        let link = [
            &sysroot,
            // Debian's gcc would otherwise prefer the host's startup files and libraries.
            &format!("-B{root}/usr/lib64"),
            &format!("-L{root}/usr/lib64"),
            // The host's libgcc_s refers to the host's glibc. It is not shipped.
            "-Wl,--allow-shlib-undefined",
        ];
        let link = link.map(|flag| format!("-Clink-arg={flag}")).join(" ");
        for (variable, flags) in [("RUSTFLAGS", link), ("CFLAGS", sysroot)] {
            cargo.env(variable, format!("{} {flags}", env::var(variable).unwrap_or_default()));
        }
    }

    /// Refuses a program that needs a symbol version which this glibc does not define.
    ///
    /// # Errors
    /// Also when `readelf` fails.
    pub(super) fn check(&self, program: &Path) -> Result<(), Failure> {
        let versions = |file: &Path| {
            let mut readelf = Command::new("readelf");
            capture(readelf.args(["--version-info", "--wide"]).arg(file).env("LC_ALL", "C"))
        };
        let (needed, defined) = (versions(program)?, versions(&self.0.join(LIBC))?);
        match newer_version(&needed, &defined) {
            Some(name) => Err(Failure(format!(
                "{} needs {name}, which is newer than the glibc in {VARIABLE}",
                program.display()
            ))),
            None => Ok(()),
        }
    }
}

/// Compares two outputs of `readelf --version-info`.
fn newer_version<'a>(needed: &'a str, defined: &str) -> Option<&'a str> {
    let defined: BTreeSet<&str> = defined.split_whitespace().collect();
    needed.split_whitespace().find(|word| word.starts_with("GLIBC_") && !defined.contains(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_that_glibc_lacks_is_named() {
        let libc = "Cnt: 1  Name: GLIBC_2.2.5\n Cnt: 2  Name: GLIBC_2.28\n";
        assert_eq!(newer_version("Name: GCC_3.0\n Name: GLIBC_2.28  Flags: none", libc), None);
        let needed = "Name: GLIBC_2.2.5  Flags: none\n Name: GLIBC_2.34  Flags: none";
        assert_eq!(newer_version(needed, libc), Some("GLIBC_2.34"));
    }
}
