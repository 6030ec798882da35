//! Keeps apt from damaging an installation that dpkg does not know about. Installing a cluster
//! package would overwrite Systole's files, and purging one would delete the CIB and the keys.

use std::borrow::Cow;

use crate::payload::Entry;
use crate::record::checksum;
use crate::root::Root;
use crate::tree::Kind;

const SETTINGS: &str = "etc/apt/apt.conf.d";
const HOOK: &str = "usr/lib/systole/apt-guard";

/// The hook and its registration, or nothing on a system without apt.
pub(crate) fn guard(root: &Root) -> Vec<Entry> {
    if !root.has(SETTINGS) {
        return Vec::new();
    }
    // apt looks up a hook's options by the first word of its command. The command tests for the
    // hook, which may be missing after an interrupted installation.
    let settings = format!(
        "// Written by \"systole install\", and removed by \"systole uninstall\".\n\
         DPkg::Pre-Install-Pkgs {{ \"guard=/{HOOK} && if [ -x $guard ]; then $guard; fi\"; }};\n\
         DPkg::Tools::Options::guard=/{HOOK}::Version \"2\";\n"
    );
    vec![
        entry(SETTINGS, 0o755, Kind::Directory, ""),
        entry("usr/lib", 0o755, Kind::Directory, ""),
        entry("usr/lib/systole", 0o755, Kind::Directory, ""),
        entry(HOOK, 0o755, Kind::File, include_str!("apt-guard.sh")),
        entry(&format!("{SETTINGS}/50systole-install"), 0o644, Kind::File, &settings),
    ]
}

fn entry(path: &str, mode: u32, kind: Kind, text: &str) -> Entry {
    let bytes = text.as_bytes().to_vec();
    Entry {
        path: path.to_owned(),
        mode,
        kind,
        checksum: checksum(&bytes),
        bytes: Cow::Owned(bytes),
    }
}
