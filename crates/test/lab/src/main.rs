//! The `lab` command, which is also the fence agent when it is invoked as `fence_lab`.

use std::process::ExitCode;

fn main() -> ExitCode {
    lab::cli::main()
}
