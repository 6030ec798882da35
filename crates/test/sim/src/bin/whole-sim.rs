//! The simulator with clusters of the whole resource manager, which take longer to build:
//! `cargo xtask sim --stack whole ARGS`.

use std::process::ExitCode;

fn main() -> ExitCode {
    sim::cli::main(sim::whole::campaign::SUBJECTS)
}
