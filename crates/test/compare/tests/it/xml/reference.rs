//! Runs Debian's programs on a test's files.

use std::io::Write;
use std::process::{Command, Stdio};

use compare::xml::random::DocumentFeatures;
use tempfile::TempDir;

/// The seeds for a test: `default_count` from 0, unless the environment overrides either.
pub(crate) fn seeds(default_count: u64) -> std::ops::Range<u64> {
    let number = |name: &str| std::env::var(name).ok().and_then(|n| n.parse().ok());
    let from = number("XML_COMPARE_FROM").unwrap_or(0);
    from..from + number("XML_COMPARE_SEEDS").unwrap_or(default_count)
}

/// All optional document features.
pub(crate) const ALL: DocumentFeatures =
    DocumentFeatures { specials: true, comments: true, twins: true };

/// A program's output and exit code. The code is `None` if a signal killed it.
#[derive(Debug)]
pub(crate) struct ToolOutput {
    pub(crate) out: String,
    pub(crate) err: String,
    pub(crate) code: Option<i32>,
}

/// A temporary directory for the input files of a test.
pub(crate) struct InputDir(TempDir);

impl InputDir {
    pub(crate) fn new() -> Self {
        Self(TempDir::new().expect("a temporary directory"))
    }

    /// Writes a file, and returns its path.
    pub(crate) fn file(&self, name: &str, text: &str) -> String {
        let path = self.0.path().join(name);
        std::fs::write(&path, text).expect("a file for the test");
        path.display().to_string()
    }
}

/// Runs a program with `input` on its stdin.
pub(crate) fn run(program: &str, args: &[&str], input: &str) -> ToolOutput {
    run_with(program, args, input, &[])
}

/// Like [`run`], with additional environment variables.
pub(crate) fn run_with(
    program: &str,
    args: &[&str],
    input: &str,
    env: &[(&str, &str)],
) -> ToolOutput {
    let mut command = Command::new(program);
    command.envs(env.iter().copied());
    command.args(args).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap_or_else(|error| {
        panic!("{program} does not start ({error}): run `cargo xtask setup`")
    });
    child.stdin.take().expect("piped").write_all(input.as_bytes()).expect("it reads");
    let out = child.wait_with_output().expect("it ends");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    ToolOutput { out: text(&out.stdout), err: text(&out.stderr), code: out.status.code() }
}
