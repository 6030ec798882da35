//! The program; what it does is in the library beside it.

use std::process::ExitCode;

fn main() -> ExitCode {
    pacemaker_daemons::based::main()
}
