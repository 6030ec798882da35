//! The release and the commit that `--version` prints.
//!
//! The commit is not compiled in, so a new commit rebuilds nothing. `cargo xtask dist` writes it
//! into its copies of the linked programs.

/// The number of this release of Systole.
pub const RELEASE: &str = env!("CARGO_PKG_VERSION");

/// xtask's `dist::stamp` searches for these bytes, and replaces those after the colon.
static STAMP: [u8; 39] = *b"systole-commit:unknown                 ";

/// The last line of every program's `--version`, with its newline.
///
/// Clients search the whole output for the words "Pacemaker", "Systole" and "version", so this line
/// has none of them.
pub fn release_line() -> String {
    // The optimizer must read the bytes from the program file instead of using their initial value.
    let stamp = String::from_utf8_lossy(std::hint::black_box(STAMP.as_slice()));
    let commit = stamp.rsplit(':').next().unwrap_or_default().trim_end();
    format!("Release {RELEASE}, commit {commit}\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_without_a_stamp_claims_no_commit() {
        assert_eq!(release_line(), format!("Release {RELEASE}, commit unknown\n"));
    }
}
