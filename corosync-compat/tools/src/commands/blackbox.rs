//! `corosync-blackbox`: prints the daemon's flight recording.
//!
//! Like upstream's script, it first makes the daemon flush its records. Systole's daemon writes
//! them to a directory of segment files, in the format of `systole-replay`.

use std::path::Path;
use std::time::SystemTime;

use cli_help::{Opt, section};
use corosync_client::{Cmap, Value};
use recorder::replay::{describe, format_time, read, segments};

use crate::getopt::{Found, Options};
use crate::output::{Exit, eprint, flush, print};

const USAGE: &str = "\
Usage: corosync-blackbox [DIRECTORY|FILE]

Print a flight recording of corosync: the daemon's inputs and their times.
The default directory is /var/lib/corosync/recording.
";

const OPTIONS: &[Opt] = &[Opt::letter_only('h', "Print this help and exit")];

/// The daemon's recording directory.
const RECORDING_DIR: &str = "/var/lib/corosync/recording";

/// The keys that make the daemon flush its records, in the order in which upstream sets them.
const DUMP_KEYS: [&str; 2] = ["runtime.blackbox.dump_state", "runtime.blackbox.dump_flight_data"];

pub fn main(arguments: Vec<Vec<u8>>) -> Exit {
    let mut options = Options::new(&[OPTIONS], arguments);
    match options.next() {
        Some(Found::Option(..)) => {
            print(USAGE);
            print(section("Options", OPTIONS));
            return Exit::Success;
        }
        Some(Found::Invalid) => return Exit::Failure,
        None => {}
    }
    match options.operands().as_slice() {
        [] => {
            request_dump();
            print_recording(Path::new(RECORDING_DIR))
        }
        [name] => {
            use std::os::unix::ffi::OsStrExt;
            print_recording(Path::new(std::ffi::OsStr::from_bytes(name)))
        }
        _ => {
            eprint("corosync-blackbox: only one directory or file can be given\n");
            Exit::Failure
        }
    }
}

/// A failure is only reported, because the earlier records are on disk anyway.
fn request_dump() {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    let seconds = Value::Text(since.map_or(0, |d| d.as_secs()).to_string().into());
    let result = Cmap::open().and_then(|mut cmap| {
        DUMP_KEYS.iter().try_for_each(|key| cmap.set(key.as_bytes(), &seconds))
    });
    if let Err(e) = result {
        eprint(format!(
            "corosync-blackbox: cannot ask corosync to flush its latest records: {e}\n"
        ));
    }
}

fn print_recording(path: &Path) -> Exit {
    let files = match segments(path) {
        Ok(files) => files,
        Err(e) if e.kind() == std::io::ErrorKind::NotFound => Vec::new(),
        Err(e) => {
            eprint(format!("corosync-blackbox: {}: {e}\n", path.display()));
            return Exit::Failure;
        }
    };
    if files.is_empty() {
        eprint(format!(
            "corosync-blackbox: there is no recording in {}; corosync records only if \
             SYSTOLE_RECORDING is set in {}/corosync\n",
            path.display(),
            option_env!("SYSTOLE_SYSCONFIG_DIR").unwrap_or("/etc/default")
        ));
        return Exit::Failure;
    }
    let mut is_complete = true;
    for file in files {
        is_complete &= print_segment(&file);
        if flush().is_err() {
            return Exit::Failure;
        }
    }
    Exit::from_success(is_complete)
}

/// Prints the readable part of a segment. Returns whether that was all of it.
fn print_segment(file: &Path) -> bool {
    let segment = match read(file) {
        Ok(segment) => segment,
        Err(e) => {
            eprint(format!("corosync-blackbox: {}: {e}\n", file.display()));
            return false;
        }
    };
    print(format!("== {}\n", file.display()));
    for entry in &segment.entries {
        print(format!("{} {}\n", format_time(entry), describe(entry)));
    }
    if let Some(damage) = &segment.damage {
        eprint(format!("corosync-blackbox: {}: {damage}\n", file.display()));
    }
    segment.damage.is_none()
}
