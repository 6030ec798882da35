//! Tests the files to which the CIB refers: secrets and alert agents.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use ha_xml::{Document, NodeRef};
use zeroize::Zeroizing;

use super::fingerprint;

/// The fingerprint of each usable secret of a configured primitive, by `RESOURCE/PARAMETER`.
pub(super) fn secrets(cib: &Document, salt: u64) -> BTreeMap<String, String> {
    let root = pcmk_client::local_agents::default_agent_paths(Vec::new()).secrets;
    let keys = elements(cib, "primitive").filter_map(NodeRef::xml_id).flat_map(|id| {
        let files = std::fs::read_dir(Path::new(&root).join(id)).into_iter().flatten().flatten();
        files.map(move |file| format!("{id}/{}", file.file_name().to_string_lossy()))
    });
    let read = |key: String| {
        let value = Zeroizing::new(host::secret::read(&format!("{root}/{key}")).ok()?);
        Some((key, fingerprint(&value, salt)))
    };
    keys.filter_map(read).collect()
}

/// The alert agents that hacluster certainly cannot execute. A remote node runs none.
pub(super) fn unusable_alert_agents(cib: &Document) -> BTreeSet<String> {
    if crate::system::is_remote_node() {
        return BTreeSet::new();
    }
    let user = nix::unistd::User::from_name("hacluster").ok().flatten().map(|it| it.uid.as_raw());
    let is_unusable = |path: &&str| path.starts_with('/') && !may_execute(Path::new(path), user);
    let paths = elements(cib, "alert").filter_map(|alert| alert.attr("path"));
    paths.filter(is_unusable).map(str::to_owned).collect()
}

fn may_execute(program: &Path, user: Option<u32>) -> bool {
    const READ: u32 = 0o4;
    const EXECUTE: u32 = 0o1;
    // The bits of the group also stand for the entries of an ACL.
    let permits = |path: &Path, access: u32| {
        path.metadata().is_ok_and(|file| {
            let bits = if Some(file.uid()) == user { access << 6 } else { access << 3 | access };
            file.mode() & bits != 0
        })
    };
    program.is_file()
        && program.ancestors().all(|it| permits(it, EXECUTE))
        && interpreter(program).is_none_or(|it| Path::new(&it).is_file() && permits(program, READ))
}

/// The interpreter of a script. As for the kernel, a carriage return is part of its name.
fn interpreter(script: &Path) -> Option<String> {
    let mut head = Vec::new();
    File::open(script).ok()?.take(256).read_to_end(&mut head).ok()?;
    let line = String::from_utf8_lossy(head.strip_prefix(b"#!")?);
    line.trim_start_matches([' ', '\t']).split([' ', '\t', '\n']).next().map(str::to_owned)
}

fn elements<'a>(cib: &'a Document, name: &'a str) -> impl Iterator<Item = NodeRef<'a>> {
    let all = cib.root().child("configuration").into_iter().flat_map(NodeRef::descendants);
    all.filter(move |it| it.is(name))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn a_script_must_be_readable_and_have_its_interpreter() {
        let file = tempfile::NamedTempFile::new_in("/tmp").unwrap();
        for (content, mode, expected) in [
            ("#! /bin/sh -e\n", 0o755, true),
            ("#!/bin/sh\n", 0o744, false),
            ("#!/bin/sh\n", 0o711, false),
            ("\x7fELF", 0o711, true),
            ("#!/bin/sh\r\n", 0o755, false),
        ] {
            std::fs::write(&file, content).unwrap();
            file.as_file().set_permissions(PermissionsExt::from_mode(mode)).unwrap();
            assert_eq!(may_execute(file.path(), None), expected, "{content:?} {mode:o}");
        }
    }
}
