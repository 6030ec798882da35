//! Runs Debian's pacemaker-based on files that Systole's store wrote, and the reverse.
//!
//! These tests need root. The daemon runs in stand-alone mode (`-s -w`) as hacluster, in its own
//! namespaces.

use std::fs;
use std::os::unix::fs::chown;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use cib_store::{Change, CibSource, LoadedCib, names};
use ha_xml::Document;
use ha_xml::patchset::Version;
use pcmk_client::cib_files::{SettleOutcome, read_current, settle};
use sansio::edge::Level;

use crate::cib_files::disk_store::DiskStore;

const CIB: &str = r#"<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config><cluster_property_set id="o"><nvpair id="o-a" name="a" value="it's &lt;here&gt;"/></cluster_property_set></crm_config><nodes/><resources><primitive id="r" class="ocf" provider="pacemaker" type="Dummy"/></resources><constraints/></configuration></cib>"#;

/// A temporary CIB directory that belongs to hacluster.
struct CibDirectory(tempfile::TempDir);

impl CibDirectory {
    fn new() -> Self {
        let directory = Self(tempfile::tempdir().expect("a new directory"));
        directory.chown_to_hacluster();
        directory
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    fn owner() -> (u32, u32) {
        let user = nix::unistd::User::from_name("hacluster").ok().flatten();
        let user = user.expect("the user hacluster: apt install pacemaker");
        (user.uid.as_raw(), user.gid.as_raw())
    }

    /// Gives the directory and its files to hacluster.
    fn chown_to_hacluster(&self) {
        let (uid, gid) = Self::owner();
        chown(self.path(), Some(uid), Some(gid)).expect("root");
        for entry in fs::read_dir(self.path()).expect("readable") {
            chown(entry.expect("readable").path(), Some(uid), Some(gid)).expect("root");
        }
    }

    fn names(&self) -> Vec<String> {
        let entries = fs::read_dir(self.path()).expect("readable");
        let names = entries.map(|entry| entry.expect("readable").file_name());
        names.map(|name| name.into_string().expect("UTF-8")).collect()
    }

    /// Runs Debian's daemon on the directory, and returns its CIB and its log.
    fn run_upstream(&self) -> (Document, String) {
        self.chown_to_hacluster();
        let script = "mount -t tmpfs none /dev/shm; mount -t tmpfs none /run; mount -t tmpfs none /var/log
            PCMK_stderr=1 /usr/lib/pacemaker/pacemaker-based -s -w -r \"$0\" >/run/log 2>&1 &
            for try in $(seq 100); do
                cibadmin -Q -l >/run/cib 2>/dev/null && break
                sleep 0.1
            done
            # The daemon writes the file some time after it has started.
            for try in $(seq 100); do grep -q 'Wrote version\\|Disabling CIB' /run/log && break; sleep 0.1; done
            # The child process that logs this has not renamed the files yet.
            for try in $(seq 600); do pgrep --parent $! >/dev/null || break; sleep 0.05; done
            kill $!; wait $!
            cat /run/cib; printf '\\n--\\n'; cat /run/log";
        let output = Command::new("unshare")
            .args([
                "--mount-proc",
                "--net",
                "--pid",
                "--fork",
                "--kill-child",
                "bash",
                "-c",
                script,
            ])
            .arg(self.path())
            .output()
            .expect("unshare: apt install util-linux");
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        let (cib, log) = text.split_once("\n--\n").expect("both parts");
        let cib = Document::parse(cib.as_bytes());
        (cib.unwrap_or_else(|error| panic!("{error}: {log}")), log.to_string())
    }

    /// Loads the directory with Systole's store, and returns the result and the logged errors.
    fn load_with_systole(&self) -> (LoadedCib, Vec<String>) {
        let store = DiskStore::start(self.path(), Self::owner());
        let errors = store.log.iter().filter(|(level, _)| *level == Level::Error);
        (store.started.clone(), errors.map(|(_, text)| text.clone()).collect())
    }
}

fn version(cib: &Document) -> String {
    let Version([admin_epoch, epoch, _]) = Version::of(cib.root());
    format!("{admin_epoch}.{epoch}")
}

fn value(cib: &Document) -> Option<&str> {
    cib.root().descendants().find(|node| node.xml_id() == Some("o-a"))?.attr("value")
}

/// Changes the configuration by setting a cluster property.
fn set(store: &mut DiskStore, value: &str) {
    let mut cib = store.cib.snapshot();
    let before = cib.snapshot();
    cib.begin();
    let pair = cib.root().descendants().find(|node| node.xml_id() == Some("o-a")).expect("it").id();
    cib.set_attr(pair, "value", value).expect("a name");
    let Version([_, epoch, _]) = Version::of(cib.root());
    let root = cib.root().id();
    cib.set_attr(root, "epoch", &(epoch + 1).to_string()).expect("a name");
    let changes = cib.commit().expect("begun");
    let patch = ha_xml::patchset::from_changes(&changes, &cib);
    store.cib = cib.snapshot();
    store.change(Change { before, after: cib, patch });
}

/// Starts Systole's store on a new CIB, and makes five changes.
fn store_with_changes(directory: &CibDirectory) -> DiskStore {
    fs::write(directory.path().join(names::XML), CIB).expect("written");
    directory.chown_to_hacluster();
    let mut store = DiskStore::start(directory.path(), CibDirectory::owner());
    store.write_cib_xml();
    for n in 0..5 {
        set(&mut store, &format!("it's {n} & ä"));
    }
    store
}

#[test]
fn upstream_and_systole_read_each_others_files_after_a_clean_stop() {
    let directory = CibDirectory::new();
    let mut store = store_with_changes(&directory);
    store.stop();
    drop(store);
    let (cib, log) = directory.run_upstream();
    assert_eq!(version(&cib), "0.6");
    assert_eq!(value(&cib), Some("it's 4 & ä"));
    let bad = log.lines().find(|line| line.contains("error:") || line.contains("digest present"));
    assert_eq!(bad, None, "{log}");
    let (started, errors) = directory.load_with_systole();
    assert_eq!(errors, [""; 0]);
    assert_eq!((started.source, version(&started.cib)), (CibSource::File, "0.6".into()));
    assert_eq!(value(&started.cib), value(&cib));
}

#[test]
fn after_a_kill_it_gets_everything_by_settling() {
    let directory = CibDirectory::new();
    let store = store_with_changes(&directory);
    assert!(store.is_durable());
    drop(store);
    assert!(directory.names().contains(&names::JOURNAL.to_string()));
    let cib = read_current(directory.path()).expect("readable").expect("usable");
    assert_eq!(version(&cib), "0.6");
    let settled = settle(directory.path(), Some(CibDirectory::owner()), Duration::ZERO);
    assert!(matches!(settled, Ok(SettleOutcome::Done(_))), "{settled:?}");
    let (cib, log) = directory.run_upstream();
    assert_eq!((version(&cib).as_str(), value(&cib)), ("0.6", Some("it's 4 & ä")));
    assert!(!log.contains("error:"), "{log}");
}

#[test]
fn without_settling_lost_changes_are_logged_with_both_versions() {
    let directory = CibDirectory::new();
    let mut store = store_with_changes(&directory);
    store.write_cib_xml();
    set(&mut store, "last");
    assert!(store.is_durable());
    drop(store);
    let (cib, log) = directory.run_upstream();
    assert_eq!(version(&cib), "0.6", "only what the last second changed is missing: {log}");
    assert!(!log.contains("error:"), "{log}");
    let (started, errors) = directory.load_with_systole();
    assert_eq!(version(&started.cib), "0.6");
    let [error] = &errors[..] else { panic!("{errors:?}") };
    assert!(error.contains("version 0.7.0") && error.contains("version 0.6.0"), "{error}");
    assert!(directory.names().iter().any(|name| name.starts_with(names::SET_ASIDE_PREFIX)));
    assert!(!directory.names().contains(&names::JOURNAL.to_string()));
}

type Damage = fn(&Path);

/// Systole and upstream load the same CIB from damaged files.
#[test]
fn both_daemons_choose_the_same_cib_from_damaged_files() {
    let cases: [(&str, Damage); 6] = [
        ("no digest", |dir| fs::remove_file(dir.join(names::SIG)).expect("it")),
        ("an empty digest", |dir| fs::write(dir.join(names::SIG), "").expect("it")),
        ("a wrong digest", |dir| fs::write(dir.join(names::SIG), "0".repeat(32)).expect("it")),
        ("an empty file", |dir| fs::write(dir.join(names::XML), "").expect("it")),
        ("a torn file", |dir| {
            let text = fs::read(dir.join(names::XML)).expect("it");
            fs::write(dir.join(names::XML), &text[..text.len() / 2]).expect("it");
        }),
        ("no file", |dir| fs::remove_file(dir.join(names::XML)).expect("it")),
    ];
    for (what, damage) in cases {
        let loaded = ["systole", "upstream"].map(|stack| {
            let directory = CibDirectory::new();
            let mut store = store_with_changes(&directory);
            for n in 0..3 {
                store.write_cib_xml();
                set(&mut store, &n.to_string());
            }
            store.stop();
            drop(store);
            damage(directory.path());
            directory.chown_to_hacluster();
            let cib = if stack == "systole" {
                directory.load_with_systole().0.cib
            } else {
                directory.run_upstream().0
            };
            (version(&cib), value(&cib).map(str::to_string))
        });
        assert_eq!(loaded[0], loaded[1], "{what}");
    }
}
