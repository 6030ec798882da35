//! Reads the edge counters that LLVM's SanitizerCoverage adds to the program.
#![allow(unsafe_code, reason = "the counters are known only by linker symbols")]

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::Path;

use crate::Target;

// The linker defines these. Each edge has one counter, and at the same index its address and flags.
unsafe extern "C" {
    static mut __start___sancov_cntrs: [u8; 0];
    static mut __stop___sancov_cntrs: [u8; 0];
    static __start___sancov_pcs: [[usize; 2]; 0];
    static __ehdr_start: [u8; 0];
}

/// Runs every file in `directories`. Writes one line for each edge of the program: its offset in
/// the executable, and 1 if an input reached it or else 0.
pub(crate) fn write(
    target: Target,
    directories: impl Iterator<Item = String>,
    report: &Path,
) -> io::Result<()> {
    let counters = (&raw mut __start___sancov_cntrs).cast::<u8>();
    let edges = (&raw mut __stop___sancov_cntrs).addr() - counters.addr();
    let mut reached = vec![0_u8; edges];
    for directory in directories {
        for entry in fs::read_dir(directory)? {
            target(&fs::read(entry?.path())?);
            // A counter wraps to zero, so it is read after every input.
            for (index, bits) in reached.iter_mut().enumerate() {
                // SAFETY: The index is inside the section, and the target has returned.
                *bits |= unsafe { counters.add(index).read_volatile() };
            }
        }
    }
    let table = (&raw const __start___sancov_pcs).cast::<[usize; 2]>();
    // SAFETY: The table has one entry for each counter, and never changes.
    let table = unsafe { std::slice::from_raw_parts(table, edges) };
    let base = (&raw const __ehdr_start).addr();
    let mut file = BufWriter::new(File::create(report)?);
    for ([address, _], bits) in table.iter().zip(reached) {
        // A block that the code generator removed has the address 1.
        if let Some(offset) = address.checked_sub(base) {
            writeln!(file, "{offset:x} {}", u8::from(bits != 0))?;
        }
    }
    file.flush()
}
