//! `schema-files DIR`: writes the RELAX NG files of every CIB schema version into a directory.
//!
//! `cargo xtask dist` runs this program instead of linking `schema`, so that xtask still
//! builds when the product does not.

use std::path::Path;
use std::process::ExitCode;
use std::{env, fs, io};

fn main() -> ExitCode {
    let args: Vec<_> = env::args_os().skip(1).collect();
    let [directory] = args.as_slice() else {
        eprintln!("usage: schema-files DIR");
        return ExitCode::from(2);
    };
    match write(Path::new(directory)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("schema-files: cannot write to {}: {error}", directory.display());
            ExitCode::FAILURE
        }
    }
}

fn write(directory: &Path) -> io::Result<()> {
    fs::create_dir_all(directory)?;
    schema::files().into_iter().try_for_each(|(name, text)| fs::write(directory.join(name), text))
}
