//! `pacemaker-based`. Its code is in this package's library.

use std::process::ExitCode;

fn main() -> ExitCode {
    pacemaker_daemons::based::main()
}
