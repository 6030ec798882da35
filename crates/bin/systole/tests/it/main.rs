//! `systole install` and `systole uninstall` in a scratch root, with a small tree. The lab's
//! `packages::` tests install the real one on running systems.

mod check;
mod files;
mod fixtures;
mod plan;
mod why;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const TREE: &str = "
    mkdir -p tree/usr/sbin tree/etc/default tree/usr/share/man/man8 tree/var/lib root
    echo daemon > tree/usr/sbin/pacemakerd
    echo tool > tree/usr/sbin/crm_mon
    chmod 755 tree/usr/sbin/*
    ln tree/usr/sbin/crm_mon tree/usr/sbin/cibadmin
    echo default > tree/etc/default/pacemaker
    echo page > tree/usr/share/man/man8/crm_mon.8";

/// `pack TEXT` installs a Debian package whose crm_mon contains the text.
const PACKAGE: &str = r#"
    pack() {
        mkdir -p deb/DEBIAN deb/usr/sbin deb/usr/share/man/man8 root/var/lib/dpkg
        printf 'Package: other\nVersion: 1\nArchitecture: all\n' > deb/DEBIAN/control
        echo "$1" | tee deb/usr/sbin/crm_mon > deb/usr/share/man/man8/crm_mon.8.gz
        dpkg-deb --build deb other.deb
        dpkg --root="$PWD/root" --log=/dev/null --force-not-root --install other.deb
    } > /dev/null 2>&1"#;

const INSTALL: &str = "systole install --from tree --root root";
const UNINSTALL: &str = "systole uninstall --root root";
const LIST: &str = "find root -mindepth 1 -not -path '*/dpkg/*' | sort";

struct Scratch(PathBuf);

impl Scratch {
    fn new(name: &str) -> Self {
        let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("systole-{name}"));
        let _ = fs::remove_dir_all(&directory);
        fs::create_dir_all(&directory).unwrap();
        let scratch = Self(directory);
        scratch.ok(TREE);
        scratch
    }

    /// The exit status and the output of a script.
    fn run(&self, script: &str) -> (i32, String) {
        let script = format!("systole() {{ \"$0\" \"$@\"; }}\n{PACKAGE}\nexec 2>&1\n{script}");
        let mut shell = Command::new("sh");
        shell.current_dir(&self.0).args(["-ec", &script, env!("CARGO_BIN_EXE_systole")]);
        let output = shell.output().unwrap();
        (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
    }

    #[track_caller]
    fn ok(&self, script: &str) -> String {
        let (status, output) = self.run(script);
        assert_eq!(status, 0, "{script}\n{output}");
        output
    }

    #[track_caller]
    fn fails(&self, script: &str, status: i32, message: &str) {
        let (actual, output) = self.run(script);
        assert!(actual == status && output.contains(message), "{script}\n{actual}: {output}");
    }
}

#[test]
fn uninstall_undoes_install() {
    let scratch = Scratch::new("undo");
    scratch.ok(&format!("umask 077; {INSTALL}; diff -r tree/usr root/usr"));
    let modes = scratch
        .ok("cd root; stat -c '%a %h' usr/sbin/cibadmin etc/default/pacemaker; stat -c %a usr");
    assert_eq!(modes, "755 2\n644 1\n755\n");
    scratch.ok(UNINSTALL);
    assert_eq!(scratch.ok(LIST), "");
    scratch.fails(UNINSTALL, 1, "has installed nothing here");
}

#[test]
fn configuration_survives_an_upgrade_and_the_removal() {
    let scratch = Scratch::new("configuration");
    scratch.ok(&format!("{INSTALL}; echo edited > root/etc/default/pacemaker"));
    scratch.ok(&format!(
        "echo newer > tree/usr/sbin/pacemakerd; rm tree/usr/sbin/cibadmin; {INSTALL}"
    ));
    scratch.ok(&format!("diff -r tree/usr root/usr; {UNINSTALL}; test ! -e root/usr"));
    assert_eq!(scratch.ok("cat root/etc/default/pacemaker"), "edited\n");
}

#[test]
fn files_of_another_package_are_refused_or_diverted() {
    let scratch = Scratch::new("foreign");
    let before = scratch.ok(&format!("pack old; {LIST}"));
    scratch.fails(INSTALL, 1, "/usr/sbin/crm_mon (package other)");
    assert_eq!(scratch.ok(LIST), before);

    scratch.ok(&format!("{INSTALL} --force; pack upgraded; {INSTALL}"));
    scratch.ok("diff -r tree/usr/sbin root/usr/sbin; diff -r tree/usr/share root/usr/share");
    scratch.ok(&format!("{UNINSTALL}; test ! -s root/var/lib/dpkg/diversions"));
    assert_eq!(scratch.ok("cat root/usr/sbin/crm_mon"), "upgraded\n");
    assert_eq!(scratch.ok(LIST), before);
}

#[test]
fn a_file_that_was_overwritten_later_is_not_deleted() {
    let scratch = Scratch::new("overwritten");
    let output = scratch.ok(&format!("{INSTALL}; pack later; {UNINSTALL}"));
    assert!(output.contains("crm_mon, which has changed"), "{output}");
    assert_eq!(scratch.ok("cat root/usr/sbin/crm_mon"), "later\n");
}

#[test]
fn the_apt_hook_allows_only_upgrades_of_cluster_packages() {
    let scratch = Scratch::new("apt");
    let before = scratch.ok(&format!("mkdir -p root/etc/apt/apt.conf.d; {LIST}"));
    scratch.ok(INSTALL);
    let hook = |line| format!("printf 'VERSION 2\\n\\n{line}\\n' | root/usr/lib/systole/apt-guard");
    scratch.ok(&hook("pacemaker 1 < 2 /a.deb\\npacemaker 1 < 2 **CONFIGURE**\\nless - < 2 /b.deb"));
    scratch.fails(&hook("pacemaker - < 2 /a.deb"), 1, "Installing pacemaker");
    scratch.fails(&hook("corosync 1 > - **REMOVE**"), 1, "Removing corosync");
    scratch.ok(UNINSTALL);
    assert_eq!(scratch.ok(LIST), before);
}

#[test]
fn an_install_that_failed_halfway_can_be_repeated_or_undone() {
    let scratch = Scratch::new("halfway");
    let obstacle = "root/usr/sbin/pacemakerd.systole-new";
    let before = scratch.ok(&format!("pack old; {LIST}"));
    for repeat in [format!("{INSTALL}; diff -r tree/usr/sbin root/usr/sbin"), "true".into()] {
        scratch.fails(&format!("mkdir {obstacle}; {INSTALL} --force"), 1, obstacle);
        scratch.ok(&format!("rmdir {obstacle}; {repeat}; {UNINSTALL}"));
        assert_eq!(scratch.ok(LIST), before);
        assert_eq!(scratch.ok("cat root/usr/sbin/crm_mon"), "old\n");
    }
}

#[test]
fn bad_input_changes_nothing() {
    let scratch = Scratch::new("bad");
    scratch.fails("systole install --root ''", 64, "--root needs a directory");
    scratch.fails("systole instal", 64, "unknown command");
    scratch.fails("systole install --root root --from root", 1, "is not a directory from");
    scratch.fails(
        &format!("mkdir outside; ln -s \"$PWD/outside\" root/usr; {INSTALL}"),
        1,
        "outside the root",
    );
    assert_eq!(scratch.ok("rm root/usr; find root outside -mindepth 1"), "");

    scratch.ok(&format!("{INSTALL}; echo 'replaced /../tree' >> root/var/lib/systole/installed"));
    scratch.fails(UNINSTALL, 1, "the record is damaged");
    scratch.ok("diff -r tree/usr root/usr");
}
