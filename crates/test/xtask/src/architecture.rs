//! Builds and runs programs for another processor than this machine's.

use std::env::consts::ARCH;
use std::fs::File;
use std::io::Read;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use crate::run::{Failure, capture, find_program};

/// A processor architecture that Systole is packaged for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Architecture {
    /// The name in `uname -m`, in Rust's targets and in RPM.
    pub(crate) name: &'static str,
    pub(crate) debian_name: &'static str,
    /// `e_machine` in an ELF header.
    elf_machine: u16,
}

const ARCHITECTURES: [Architecture; 2] = [
    Architecture { name: "x86_64", debian_name: "amd64", elf_machine: 62 },
    Architecture { name: "aarch64", debian_name: "arm64", elf_machine: 183 },
];

impl Architecture {
    /// The architecture with this name, or `None` if it is this machine's.
    ///
    /// # Errors
    /// When the name is unknown.
    pub(crate) fn foreign(name: &str) -> Result<Option<Self>, Failure> {
        let known = ARCHITECTURES.into_iter().find(|it| [it.name, it.debian_name].contains(&name));
        let known =
            known.ok_or_else(|| Failure(format!("--arch {name}: use x86_64 or aarch64")))?;
        Ok(Some(known).filter(|it| it.name != ARCH))
    }

    pub(crate) fn rust_target(self) -> String {
        format!("{}-unknown-linux-gnu", self.name)
    }

    /// The name of a program of the cross toolchain, such as `strip`.
    pub(crate) fn tool(self, name: &str) -> String {
        format!("{}-linux-gnu-{name}", self.name)
    }

    /// Makes a `cargo build` produce programs for this architecture.
    ///
    /// # Errors
    /// When the C compiler, the emulator or Rust's standard library is missing.
    pub(crate) fn configure(self, cargo: &mut Command) -> Result<(), Failure> {
        let (target, compiler) = (self.rust_target(), self.tool("gcc"));
        if find_program(&compiler).is_none() || find_program(&self.emulator()).is_none() {
            return Err(Failure(format!(
                "--arch {} needs the packages gcc-{}-linux-gnu, libc6-dev-{}-cross and qemu-user",
                self.name,
                self.name.replace('_', "-"),
                self.debian_name
            )));
        }
        let linker = format!("CARGO_TARGET_{}_LINKER", target.to_uppercase().replace('-', "_"));
        cargo.args(["--target", &target]).env(linker, compiler);

        let sysroot = capture(Command::new("rustc").args(["--print", "sysroot"]))?;
        let libraries = Path::new(sysroot.trim()).join("lib/rustlib");
        if libraries.join(&target).is_dir() {
            return Ok(());
        }
        if !libraries.join("src/rust/library").is_dir() {
            return Err(Failure(format!(
                "Rust's standard library for {} is missing; run `rustup target add {target}`, or \
                 install the component rust-src",
                self.name
            )));
        }
        // Building the standard library is an unstable feature of cargo.
        cargo.arg("-Zbuild-std=std,panic_abort").env("RUSTC_BOOTSTRAP", "1");
        Ok(())
    }

    fn emulator(self) -> String {
        format!("qemu-{}", self.name)
    }
}

/// A command that runs a built program or a script with its file name as `argv[0]`. A program for
/// another architecture runs in qemu, with the libraries of the cross toolchain.
pub(crate) fn command(program: &Path) -> Command {
    let name = program.file_name().unwrap_or_default();
    let mut header = [0; 20];
    let read = File::open(program).and_then(|mut file| file.read_exact(&mut header));
    let foreign = architecture_of(&header).filter(|it| read.is_ok() && it.name != ARCH);
    let Some(architecture) = foreign else {
        let mut command = Command::new(program);
        command.arg0(name);
        return command;
    };
    let mut qemu = Command::new(architecture.emulator());
    qemu.args(["-L", &format!("/usr/{}-linux-gnu", architecture.name), "-0"])
        .arg(name)
        .arg(program);
    qemu
}

fn architecture_of(header: &[u8; 20]) -> Option<Architecture> {
    let machine = u16::from_le_bytes([header[18], header[19]]);
    ARCHITECTURES.into_iter().find(|it| header.starts_with(b"\x7fELF") && it.elf_machine == machine)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn this_machines_architecture_is_not_foreign() {
        assert_eq!(Architecture::foreign(ARCH), Ok(None));
        assert_eq!(Architecture::foreign("arm64"), Architecture::foreign("aarch64"));
        assert!(Architecture::foreign("s390x").unwrap_err().0.contains("aarch64"));
    }

    #[test]
    fn only_a_foreign_program_is_emulated() {
        let path = std::env::temp_dir().join(format!("program-{}", std::process::id()));
        let runner = |magic: &[u8], architecture: Architecture| {
            let header = [magic, &[0; 14], &architecture.elf_machine.to_le_bytes()].concat();
            std::fs::write(&path, header).unwrap();
            command(&path).get_program().to_owned()
        };
        for architecture in ARCHITECTURES {
            let is_emulated = runner(b"\x7fELF", architecture) == *architecture.emulator();
            assert_eq!(is_emulated, architecture.name != ARCH);
            assert_eq!(runner(b"#!/b", architecture), path);
        }
        std::fs::remove_file(path).unwrap();
    }
}
