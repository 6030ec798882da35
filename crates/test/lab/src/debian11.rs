//! Debian 11's Corosync 3.1.2 and Pacemaker 2.0.5, unpacked as a tree for light nodes.
//!
//! A tree in [`Spec::initial_trees`](crate::Spec::initial_trees) is copied over a node's `/usr`, so
//! this one also has the libraries of the cluster stack.

use std::fs;
use std::path::{Path, PathBuf};

use crate::{image, tool};

const PACKAGES: &str = "corosync libcfg7 libcmap4 libcorosync-common4 libcpg4 libquorum5 \
    libvotequorum8 libknet1 libnozzle1 libqb100 libssl1.1 pacemaker pacemaker-common \
    pacemaker-cli-utils pacemaker-resource-agents libcib27 libcrmcluster29 libcrmcommon34 \
    libcrmservice28 liblrmd28 libpacemaker1 libpe-rules26 libpe-status28 libstonithd26";

/// Takes the tree, the mirror and the packages. apt gets a state of its own, so that this machine's
/// package lists stay as they are.
const UNPACK: &str = r#"
    tree=$1 mirror=$2 work=$1/work
    shift 2
    mkdir -p "$work/lists/partial" "$work/cache" && cd "$work"
    key=/usr/share/keyrings/debian-archive-keyring.gpg
    echo "deb [signed-by=$key] $mirror bullseye main" > sources.list
    apt() {
        apt-get -q -o Dir::Etc::SourceList="$work/sources.list" -o Dir::Etc::SourceParts=/dev/null \
            -o Dir::State::Lists="$work/lists" -o Dir::State::Status=/dev/null \
            -o Dir::Cache="$work/cache" "$@"
    }
    apt update
    apt download "$@"
    for package in *.deb; do dpkg-deb --extract "$package" root; done
    mv root/usr "$tree/"
"#;

/// Returns the tree. If it is not cached, this downloads the packages from this machine's mirror.
pub fn ensure_unpacked() -> Result<PathBuf, String> {
    let tree = image::cache()?.join(format!("debian11-{:016x}", image::hash(PACKAGES)));
    image::cached(tree, "Debian 11 nodes", unpack)
}

fn unpack(tree: &Path) -> Result<(), String> {
    let (path, mirror) = (tree.to_string_lossy(), image::mirror()?);
    let mut words = vec!["-ec", UNPACK, "sh", &path, &mirror];
    words.extend(PACKAGES.split_whitespace());
    tool::run("sh", &words)?;
    fs::remove_dir_all(tree.join("work")).map_err(|e| format!("{path}: {e}"))
}
