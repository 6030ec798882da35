//! Writes the cluster's own `cib.xml` while the cluster is stopped.
//!
//! The CIB manager verifies this file against the digest in `cib.xml.sig`, so both are replaced.
//! The previous version is archived as `cib-N.raw`.
//!
//! Source: Pacemaker 2.1.5's tools with `CIB_file` on that file, and `lib/cib/cib_file.c`.

use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{PermissionsExt, fchown};
use std::path::{Path, PathBuf};

use ha_xml::{Document, EditError, Escaping, Form, NodeRef, digest};
use nix::unistd::{Gid, Uid, User, geteuid};
use pcmk_types::FeatureSet;
use pcmk_types::time::Time;

use crate::input::{self, InputError};
use crate::times::local_now;

/// The CIB manager's directory.
pub(super) const DIRECTORY: &str = "/var/lib/pacemaker/cib";
/// Archive numbers wrap around at this count, so that the oldest archive is overwritten.
const MAX_ARCHIVES: u32 = 100;
const DIGEST_LEN: usize = 32;

#[derive(Debug, thiserror::Error)]
pub(super) enum WriteError {
    #[error("user hacluster does not exist")]
    NoClusterUser,
    #[error("only root and hacluster may write the cluster's CIB file")]
    NotPermitted,
    #[error("cannot read its .sig file: {0}")]
    UnreadableDigest(io::Error),
    /// The existing file cannot be read, so its digest cannot be verified.
    #[error(transparent)]
    UnreadableFile(#[from] InputError),
    #[error(
        "the file does not match its .sig digest; if you edited it on purpose, delete the .sig \
         file"
    )]
    DigestMismatch,
    #[error(transparent)]
    Edit(#[from] EditError),
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Whether `path` is the cluster's own `cib.xml` after symbolic links are resolved.
pub(super) fn is_cluster_file(path: &Path) -> bool {
    match (path.canonicalize(), Path::new(DIRECTORY).join("cib.xml").canonicalize()) {
        (Ok(path), Ok(cluster_file)) => path == cluster_file,
        _ => false,
    }
}

/// Archives the existing file, which must match its digest, and replaces the file and the digest.
pub(super) fn write(path: &Path, document: &Document) -> Result<(), WriteError> {
    let owner = owner()?;
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    let directory = CibDirectory { path: parent.unwrap_or(Path::new(".")), owner };
    verify_digest(path)?;
    directory.archive(path)?;
    let document = on_disk_form(document)?;
    let digest = digest_of(&document);
    // The escaping of older peers can lose characters of values, so the text does not use it. The
    // digest is computed from the tree, and is the same either way.
    let text = document.to_text(Form::FORMATTED);
    let (new_file, new_digest) =
        (directory.write_temporary(&text), directory.write_temporary(&digest));
    let (new_file, new_digest) = (new_file?, new_digest?);
    fs::rename(new_file, path)?;
    fs::rename(new_digest, digest_path(path))?;
    // The renames are durable only when the directory is synced.
    Ok(File::open(directory.path)?.sync_all()?)
}

/// The owner to give new files, or `None` if the process already runs as that user.
fn owner() -> Result<Option<(Uid, Gid)>, WriteError> {
    let user = User::from_name("hacluster").ok().flatten().ok_or(WriteError::NoClusterUser)?;
    match geteuid() {
        uid if uid.is_root() => Ok(Some((user.uid, user.gid))),
        uid if uid == user.uid => Ok(None),
        _ => Err(WriteError::NotPermitted),
    }
}

fn digest_path(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".sig");
    name.into()
}

fn digest_of(cib: &Document) -> String {
    let level = cib.root().attr("crm_feature_set").map_or(FeatureSet::DEFAULT, FeatureSet::parse);
    digest::v1(cib.root(), Escaping::of(level))
}

/// Detects a file that was edited by hand. As in Pacemaker, a file without a digest is accepted.
fn verify_digest(path: &Path) -> Result<(), WriteError> {
    if !path.exists() {
        return Ok(());
    }
    let expected = match fs::read(digest_path(path)) {
        Ok(expected) => expected,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(WriteError::UnreadableDigest(error)),
    };
    let actual = digest_of(&input::read_file(path)?);
    if expected.get(..DIGEST_LEN).is_some_and(|it| it.eq_ignore_ascii_case(actual.as_bytes())) {
        return Ok(());
    }
    Err(WriteError::DigestMismatch)
}

/// The CIB as it is stored: with the time of writing, and without the status and its update count.
fn on_disk_form(document: &Document) -> Result<Document, EditError> {
    let mut copy = document.snapshot();
    let root = copy.root().id();
    let now = Time::at(local_now()).format_ctime();
    for (name, value) in [("num_updates", "0"), ("cib-last-written", &now)] {
        copy.set_attr(root, name, value)?;
    }
    if let Some(status) = copy.root().child("status").map(NodeRef::id) {
        copy.remove(status)?;
    }
    Ok(copy)
}

struct CibDirectory<'a> {
    path: &'a Path,
    /// The result of [`owner`].
    owner: Option<(Uid, Gid)>,
}

impl CibDirectory<'_> {
    /// Hard-links the file and its digest under the number in `cib.last`, and advances that number.
    fn archive(&self, path: &Path) -> io::Result<()> {
        let last = self.path.join("cib.last");
        let number = fs::read_to_string(&last).unwrap_or_default();
        let number: u32 = number.trim().parse().unwrap_or(0);
        let number = if number < MAX_ARCHIVES { number } else { 0 };
        let archive = self.path.join(format!("cib-{number}.raw"));
        let ignore_missing = |error: io::Error| match error.kind() {
            io::ErrorKind::NotFound => Ok(()),
            _ => Err(error),
        };
        let digests = (digest_path(path), digest_path(&archive));
        for (from, to) in [(path.to_path_buf(), archive), digests] {
            fs::remove_file(&to).or_else(ignore_missing)?;
            fs::hard_link(from, to).or_else(ignore_missing)?;
        }
        let next = (number + 1) % MAX_ARCHIVES;
        let new = self.write_temporary(&next.to_string())?;
        fs::set_permissions(&new, Permissions::from_mode(0o640))?;
        fs::rename(new, last)
    }

    /// Writes and syncs a new file that only the cluster's user can read, and returns its path.
    fn write_temporary(&self, text: &str) -> io::Result<PathBuf> {
        let (fd, path) = nix::unistd::mkstemp(&self.path.join("cib.XXXXXX"))?;
        let mut file = File::from(fd);
        let written = (|| {
            file.set_permissions(Permissions::from_mode(0o600))?;
            if let Some((user, group)) = self.owner {
                fchown(&file, Some(user.as_raw()), Some(group.as_raw()))?;
            }
            file.write_all(text.as_bytes())?;
            file.sync_all()
        })();
        if written.is_err() {
            // The caller does not learn the path, so it could not remove the file.
            let _ = fs::remove_file(&path);
        }
        written.map(|()| path)
    }
}
