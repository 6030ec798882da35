//! The simulator's command: `cargo xtask sim ARGS`.

use std::process::ExitCode;

fn main() -> ExitCode {
    sim::cli::main(sim::campaign::SUBJECTS)
}
