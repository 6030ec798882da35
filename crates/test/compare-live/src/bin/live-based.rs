//! Our CIB manager, as a program that this package's tests find.

use std::process::ExitCode;

fn main() -> ExitCode {
    pacemaker_daemons::based::main()
}
