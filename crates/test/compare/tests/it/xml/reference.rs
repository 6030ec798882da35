//! Debian's programs on files of a test.

use std::io::Write;
use std::process::{Command, Stdio};

use compare::xml::random::Taste;
use tempfile::TempDir;

/// The seeds that a test takes.
pub(crate) fn seeds(few: u64) -> std::ops::Range<u64> {
    let number = |name: &str| std::env::var(name).ok().and_then(|n| n.parse().ok());
    let from = number("XML_COMPARE_FROM").unwrap_or(0);
    from..from + number("XML_COMPARE_SEEDS").unwrap_or(few)
}

/// Everything at once.
pub(crate) const ALL: Taste = Taste { specials: true, comments: true, twins: true };

/// What a program printed, and its exit code; a signal gives none.
#[derive(Debug)]
pub(crate) struct Ran {
    pub(crate) out: String,
    pub(crate) err: String,
    pub(crate) code: Option<i32>,
}

/// A temporary directory for the input files of a test.
pub(crate) struct Folder(TempDir);

impl Folder {
    pub(crate) fn new() -> Self {
        Self(TempDir::new().expect("a temporary directory"))
    }

    /// Writes a file and gives its path.
    pub(crate) fn file(&self, name: &str, text: &str) -> String {
        let path = self.0.path().join(name);
        std::fs::write(&path, text).expect("a file for the test");
        path.display().to_string()
    }
}

/// Runs a program with this input.
pub(crate) fn run(program: &str, args: &[&str], input: &str) -> Ran {
    run_with(program, args, input, &[])
}

/// The same with more in its environment.
pub(crate) fn run_with(program: &str, args: &[&str], input: &str, env: &[(&str, &str)]) -> Ran {
    let mut command = Command::new(program);
    command.envs(env.iter().copied());
    command.args(args).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap_or_else(|error| {
        panic!("{program} does not start ({error}): run `cargo xtask setup`")
    });
    child.stdin.take().expect("piped").write_all(input.as_bytes()).expect("it reads");
    let out = child.wait_with_output().expect("it ends");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    Ran { out: text(&out.stdout), err: text(&out.stderr), code: out.status.code() }
}
