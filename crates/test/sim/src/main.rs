//! The program behind `cargo xtask sim`.

use std::process::ExitCode;

fn main() -> ExitCode {
    sim::cli::main()
}
