//! Reads the files of a configuration from disk.

use std::io::{self, Read};
use std::path::{Path, PathBuf};

use corosync_conf::{AccountNames, Files, SourceFile};
use membership::ConfigSource;
use nix::errno::Errno;

use crate::{host_info, resolver};

/// The size limit of a configuration file. No real configuration is longer, and the limit also ends
/// a read from a device.
const MAX_LEN: u64 = 1 << 20;

/// Why there is no configuration to validate.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReadError {
    #[error("Can't read file {0}")]
    MainFile(UnreadablePath),
    /// A 1.x configuration is incomplete without `service.d`.
    #[error(transparent)]
    ServiceFile(UnreadablePath),
}

#[derive(Debug, thiserror::Error)]
#[error("{}: {cause}", path.display())]
pub(crate) struct UnreadablePath {
    path: PathBuf,
    cause: Cause,
}

#[derive(Debug, thiserror::Error)]
enum Cause {
    #[error("{}", strerror(.0))]
    File(#[from] io::Error),
    #[error("the file exceeds the limit of {MAX_LEN} bytes")]
    TooLong,
    #[error(transparent)]
    Directory(io::Error),
}

/// Reads the main file and the directories beside it, and looks up the names in them. Also
/// returns a warning for each file that had to be skipped.
pub(crate) fn read(path: &Path) -> Result<(ConfigSource, Vec<String>), ReadError> {
    let main = read_file(path).map_err(ReadError::MainFile)?;
    let (uidgid, skipped) = read_directory(&path.with_file_name("uidgid.d"));
    let (service, mut skipped_services) = read_directory(&path.with_file_name("service.d"));
    let files = Files { main, uidgid, service };
    let mut host = host_info::look_up(&AccountNames::of(&files));
    // Resolve names only if the files parse. The caller reports a syntax error, and that report
    // need not wait for the resolver.
    if let Ok(document) = corosync_conf::parse(&files, &host) {
        // In a 1.x configuration, service.d decides on quorum and encryption.
        if !document.has_nodelist && !skipped_services.is_empty() {
            return Err(ReadError::ServiceFile(skipped_services.remove(0)));
        }
        resolver::resolve_names(&document, &mut host);
    }
    let skipped = skipped.iter().chain(&skipped_services);
    let warnings = skipped.map(|error| format!("ignoring {error}")).collect();
    Ok((ConfigSource { files, host, keys_differ: false, key_fingerprint: 0 }, warnings))
}

/// The regular files of a directory, sorted by name, and an error for each that cannot be read.
fn read_directory(path: &Path) -> (Vec<SourceFile>, Vec<UnreadablePath>) {
    let (mut files, mut skipped) = (Vec::new(), Vec::new());
    let entries = match std::fs::read_dir(path) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return (files, skipped),
        Err(error) => {
            let error = UnreadablePath { path: path.to_owned(), cause: Cause::Directory(error) };
            return (files, vec![error]);
        }
    };
    for path in entries.flatten().map(|entry| entry.path()).filter(|path| path.is_file()) {
        match read_file(&path) {
            Ok(file) => files.push(file),
            Err(error) => skipped.push(error),
        }
    }
    files.sort_by(|a, b| a.name.cmp(&b.name));
    (files, skipped)
}

fn read_file(path: &Path) -> Result<SourceFile, UnreadablePath> {
    match read_limited(path) {
        Ok(bytes) => Ok(SourceFile { name: path.display().to_string(), bytes }),
        Err(cause) => Err(UnreadablePath { path: path.to_owned(), cause }),
    }
}

fn read_limited(path: &Path) -> Result<Vec<u8>, Cause> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)?.take(MAX_LEN + 1).read_to_end(&mut bytes)?;
    match u64::try_from(bytes.len()) {
        Ok(len) if len <= MAX_LEN => Ok(bytes),
        _ => Err(Cause::TooLong),
    }
}

/// The system's description of an error without its number, as upstream prints it.
fn strerror(error: &io::Error) -> String {
    match error.raw_os_error() {
        Some(errno) => Errno::from_raw(errno).desc().to_owned(),
        None => error.to_string(),
    }
}
