//! Systole's tools in one executable, built here so that this package's tests can find it.

use std::process::ExitCode;

fn main() -> ExitCode {
    pcmk_tools::main()
}
