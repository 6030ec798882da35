//! The `pcmk-tools` executable. The library contains the tools, so that tests can link them too.

use std::process::ExitCode;

/// The scheduler makes hundreds of thousands of small allocations. With the C library's allocator,
/// `crm_simulate` takes a quarter longer.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    pcmk_tools::main()
}
