//! An installation by release 549456fe, with version 1 of the record; see `tests/fixtures`.

use crate::{INSTALL, Scratch, UNINSTALL};

const FIXTURE: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/fixtures/549456fe/installed");

#[test]
fn an_installation_of_version_1_is_removed() {
    assert_uninstalls(&installed("version-1-removed"));
}

#[test]
fn an_installation_of_version_1_is_upgraded_without_force() {
    let scratch = installed("version-1-upgraded");
    scratch.ok(&format!("{INSTALL}; diff -r tree/usr/sbin root/usr/sbin"));
    assert_uninstalls(&scratch);
}

fn installed(name: &str) -> Scratch {
    let scratch = Scratch::new(name);
    scratch.ok(&format!("cp -rT '{FIXTURE}' root; test -s root/var/lib/dpkg/diversions"));
    scratch
}

/// Only the packaged file that the release had moved aside remains.
fn assert_uninstalls(scratch: &Scratch) {
    scratch.ok(&format!("{UNINSTALL}; test ! -s root/var/lib/dpkg/diversions"));
    assert_eq!(scratch.ok("find root -type f -not -path '*/dpkg/*'"), "root/usr/sbin/crm_mon\n");
    assert_eq!(scratch.ok("cat root/usr/sbin/crm_mon"), "packaged\n");
    scratch.ok("test ! -e root/usr/lib");
}
