//! Tests the files to which the CIB refers: secrets and alert agents.

use std::collections::{BTreeMap, BTreeSet};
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
    // The bits of the group also stand for the entries of an ACL.
    let is_denied = |file: &std::fs::Metadata| {
        file.mode() & if Some(file.uid()) == user { 0o100 } else { 0o011 } == 0
    };
    let is_unusable = |path: &&str| {
        let path = Path::new(path);
        path.is_absolute()
            && (!path.is_file()
                || path.ancestors().filter_map(|it| it.metadata().ok()).any(|it| is_denied(&it)))
    };
    let paths = elements(cib, "alert").filter_map(|alert| alert.attr("path"));
    paths.filter(is_unusable).map(str::to_owned).collect()
}

fn elements<'a>(cib: &'a Document, name: &'a str) -> impl Iterator<Item = NodeRef<'a>> {
    let all = cib.root().child("configuration").into_iter().flat_map(NodeRef::descendants);
    all.filter(move |it| it.is(name))
}
