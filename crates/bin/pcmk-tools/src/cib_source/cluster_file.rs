//! The file of the cluster's own CIB, changed while the cluster does not run:
//! with its digest beside it, and what it was before in the series of archives.
//!
//! Source: Pacemaker 2.1.5's tools with `CIB_file` on that file, and
//! `lib/cib/cib_file.c`.

use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{PermissionsExt, fchown};
use std::path::{Path, PathBuf};

use ha_xml::{Document, Escaping, Form, NodeRef, digest};
use nix::unistd::{Gid, Uid, User, geteuid};
use pcmk_types::FeatureSet;
use pcmk_types::codes::{LegacyCode, ReturnCode};
use pcmk_types::time::Time;

use crate::times::here;

/// How many archives there are; then the first is written again.
const ARCHIVES: u32 = 100;
const DIGEST_LEN: usize = 32;

/// Why it was not written.
pub(super) type Refusal = (LegacyCode, String);

/// Writes the file; what is found must be what the digest beside it says.
///
/// # Errors
/// Nobody but root and the cluster's user may; the file was changed by hand;
/// or the system's.
pub(super) fn write(path: &Path, document: &Document) -> Result<(), Refusal> {
    let owner = owner()?;
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty());
    let folder = Folder { path: folder.unwrap_or(Path::new(".")), owner };
    check(path)?;
    let failed = |code: ReturnCode| move |why: io::Error| (code.legacy(), why.to_string());
    folder.archive(path).map_err(failed(ReturnCode::CIB_BACKUP))?;
    let document = settled(document).map_err(|why| (ReturnCode::CIB_SAVE.legacy(), why))?;
    let level =
        document.root().attr("crm_feature_set").map_or(FeatureSet::DEFAULT, FeatureSet::parse);
    let digest = digest::v1(document.root(), Escaping::of(level));
    // The peers' escapes may lose what is in values; their digest is over the tree.
    let text = document.to_text(Form::FORMATTED);
    let failed = failed(ReturnCode::CIB_SAVE);
    let (new, new_sum) = (folder.temporary(&text), folder.temporary(&digest));
    let ((new, new_sum), sum) = ((new.map_err(failed)?, new_sum.map_err(failed)?), sum_of(path));
    fs::rename(new, path).and_then(|()| fs::rename(new_sum, sum)).map_err(failed)?;
    File::open(folder.path).and_then(|folder| folder.sync_all()).map_err(failed)
}

/// Who is to own what is written; nothing when that is who writes anyway.
fn owner() -> Result<Option<(Uid, Gid)>, Refusal> {
    let error = |what: &str| (ReturnCode::ERROR.legacy(), what.to_string());
    let user = User::from_name("hacluster").ok().flatten();
    let user = user.ok_or_else(|| error("user hacluster does not exist"))?;
    match geteuid() {
        me if me.is_root() => Ok(Some((user.uid, user.gid))),
        me if me == user.uid => Ok(None),
        _ => Err(error("only root and hacluster may write the cluster's CIB file")),
    }
}

fn sum_of(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".sig");
    name.into()
}

/// Whether the file is what was written, by its digest. Without a digest any
/// file is taken, as the reference takes it.
fn check(path: &Path) -> Result<(), Refusal> {
    let modified = |what: String| (ReturnCode::CIB_MODIFIED.legacy(), what);
    if !path.exists() {
        return Ok(());
    }
    let expected = match fs::read(sum_of(path)) {
        Ok(expected) => expected,
        Err(why) if why.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(why) => return Err(modified(format!("cannot read its .sig file: {why}"))),
    };
    let found = crate::input::file(path).map_err(modified)?;
    let level = found.root().attr("crm_feature_set").map_or(FeatureSet::DEFAULT, FeatureSet::parse);
    let digest = digest::v1(found.root(), Escaping::of(level));
    if expected.get(..DIGEST_LEN).is_some_and(|it| it.eq_ignore_ascii_case(digest.as_bytes())) {
        return Ok(());
    }
    let why = "the file does not match its .sig digest; if you edited it on purpose, delete the \
               .sig file";
    Err(modified(why.into()))
}

/// As it lies on disk: without status, and with the time.
fn settled(document: &Document) -> Result<Document, String> {
    let mut copy = document.snapshot();
    let root = copy.root().id();
    let now = Time::at(here()).show_like_ctime();
    for (name, value) in [("num_updates", "0"), ("cib-last-written", &now)] {
        copy.set_attr(root, name, value).map_err(|why| why.to_string())?;
    }
    let status = copy.root().child("status").map(NodeRef::id);
    status.map_or(Ok(()), |status| copy.remove(status)).map_err(|why| why.to_string())?;
    Ok(copy)
}

struct Folder<'a> {
    path: &'a Path,
    owner: Option<(Uid, Gid)>,
}

impl Folder<'_> {
    /// Links file and digest under the next names of the series.
    fn archive(&self, path: &Path) -> io::Result<()> {
        let last = self.path.join("cib.last");
        let number = fs::read_to_string(&last).unwrap_or_default();
        let number: u32 = number.trim().parse().unwrap_or(0);
        let number = if number < ARCHIVES { number } else { 0 };
        let archive = self.path.join(format!("cib-{number}.raw"));
        for (from, to) in [(path.to_path_buf(), archive.clone()), (sum_of(path), sum_of(&archive))]
        {
            let missing = |why: &io::Error| why.kind() == io::ErrorKind::NotFound;
            fs::remove_file(&to).or_else(|why| if missing(&why) { Ok(()) } else { Err(why) })?;
            fs::hard_link(from, to).or_else(|why| if missing(&why) { Ok(()) } else { Err(why) })?;
        }
        let next = (number + 1) % ARCHIVES;
        let new = self.temporary(&next.to_string())?;
        fs::set_permissions(&new, Permissions::from_mode(0o640))?;
        fs::rename(new, last)
    }

    /// A new file with this in it, on disk, for the cluster's user alone.
    fn temporary(&self, text: &str) -> io::Result<PathBuf> {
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
            // Nobody else knows of it.
            let _ = fs::remove_file(&path);
        }
        written.map(|()| path)
    }
}
