//! Our tools in one program, which this package's tests find.

use std::process::ExitCode;

fn main() -> ExitCode {
    pcmk_tools::main()
}
