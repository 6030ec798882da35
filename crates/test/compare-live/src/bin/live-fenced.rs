//! Systole's fencer, built here so that this package's tests can find the executable.

use std::process::ExitCode;

fn main() -> ExitCode {
    pacemaker_daemons::fenced::main()
}
