//! The files of a configuration, from the disk.

use std::io::Read;
use std::path::Path;

use corosync_conf::{Files, Text, Wanted};
use membership::Reading;

use crate::{host_info, resolver};

/// Nobody writes a longer configuration; a device would never end.
const MAX_LEN: u64 = 1 << 20;

/// Reads the main file and the directories beside it, and looks up the names in them. Also
/// returns a warning for each file that had to be skipped.
pub(crate) fn read(file: &Path) -> Result<(Reading, Vec<String>), String> {
    let bytes = whole(file).map_err(|why| format!("Can't read file {}: {why}", file.display()))?;
    let main = Text { name: file.display().to_string(), bytes };
    let (uidgid, mut skipped) = folder(&file.with_file_name("uidgid.d"));
    let (service, skipped_services) = folder(&file.with_file_name("service.d"));
    let files = Files { main, uidgid, service };
    let mut host = host_info::look_up(&Wanted::of(&files));
    // The caller reports a syntax error, which need not wait for the resolver.
    if let Ok(document) = corosync_conf::read(&files, &host) {
        // In a configuration of 1.x, service.d decides on quorum and encryption.
        if let Some(why) = skipped_services.first().filter(|_| !document.has_nodelist) {
            return Err(why.clone());
        }
        resolver::resolve_names(&document, &mut host);
    }
    skipped.extend(skipped_services);
    let warnings = skipped.iter().map(|why| format!("ignoring {why}")).collect();
    Ok((Reading { files, host, keys_differ: false, key_fingerprint: 0 }, warnings))
}

/// A file's content, or why not in the system's words.
fn whole(path: &Path) -> Result<Vec<u8>, String> {
    let words = |error: std::io::Error| match error.raw_os_error() {
        Some(errno) => nix::errno::Errno::from_raw(errno).desc().to_owned(),
        None => error.to_string(),
    };
    let mut bytes = Vec::new();
    let file = std::fs::File::open(path).map_err(words)?;
    file.take(MAX_LEN + 1).read_to_end(&mut bytes).map_err(words)?;
    match u64::try_from(bytes.len()) {
        Ok(len) if len <= MAX_LEN => Ok(bytes),
        _ => Err(format!("the file exceeds the limit of {MAX_LEN} bytes")),
    }
}

/// The regular files of a directory, by name, and a message for each that cannot be read.
fn folder(path: &Path) -> (Vec<Text>, Vec<String>) {
    let (mut texts, mut skipped) = (Vec::new(), Vec::new());
    let entries = match std::fs::read_dir(path) {
        Ok(entries) => entries,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return (texts, skipped),
        Err(error) => return (texts, vec![format!("{}: {error}", path.display())]),
    };
    for path in entries.flatten().map(|entry| entry.path()).filter(|path| path.is_file()) {
        match whole(&path) {
            Ok(bytes) => texts.push(Text { name: path.display().to_string(), bytes }),
            Err(why) => skipped.push(format!("{}: {why}", path.display())),
        }
    }
    texts.sort_by(|a, b| a.name.cmp(&b.name));
    (texts, skipped)
}
