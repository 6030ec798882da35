//! Debian's pacemaker-based on files that ours left, and ours on what it left.
//!
//! Needs root: it runs alone (`-s -w`) as hacluster in namespaces of its own.

use std::fs;
use std::os::unix::fs::chown;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use cib_store::{Change, From, Started, names};
use ha_xml::Document;
use ha_xml::patchset::Version;
use pcmk_client::cib_files::{Settled, current, settle};
use sansio::edge::Level;

use crate::cib_files::disk_store::Live;

const CIB: &str = r#"<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config><cluster_property_set id="o"><nvpair id="o-a" name="a" value="it's &lt;here&gt;"/></cluster_property_set></crm_config><nodes/><resources><primitive id="r" class="ocf" provider="pacemaker" type="Dummy"/></resources><constraints/></configuration></cib>"#;

/// A directory of hacluster's.
struct Folder(PathBuf);

impl Folder {
    fn new(name: &str) -> Self {
        let path =
            std::env::temp_dir().join(format!("cib-reference-{name}-{}", std::process::id()));
        fs::create_dir(&path).expect("a new directory");
        let folder = Self(path);
        folder.give();
        folder
    }

    fn path(&self) -> &Path {
        &self.0
    }

    fn owner() -> (u32, u32) {
        let user = nix::unistd::User::from_name("hacluster").ok().flatten();
        let user = user.expect("the user hacluster: apt install pacemaker");
        (user.uid.as_raw(), user.gid.as_raw())
    }

    /// Everything in it becomes hacluster's.
    fn give(&self) {
        let (uid, gid) = Self::owner();
        chown(&self.0, Some(uid), Some(gid)).expect("root");
        for entry in fs::read_dir(&self.0).expect("readable") {
            chown(entry.expect("readable").path(), Some(uid), Some(gid)).expect("root");
        }
    }

    fn names(&self) -> Vec<String> {
        let entries = fs::read_dir(&self.0).expect("readable");
        let names = entries.map(|entry| entry.expect("readable").file_name());
        names.map(|name| name.into_string().expect("UTF-8")).collect()
    }

    /// Lets Debian's daemon start, and says what it runs on and what it logged.
    fn reference(&self) -> (Document, String) {
        self.give();
        let script = "mount -t tmpfs none /dev/shm; mount -t tmpfs none /run; mount -t tmpfs none /var/log
            PCMK_stderr=1 /usr/lib/pacemaker/pacemaker-based -s -w -r \"$0\" >/run/log 2>&1 &
            for try in $(seq 100); do
                cibadmin -Q -l >/run/cib 2>/dev/null && break
                sleep 0.1
            done
            # The file is written behind the start.
            for try in $(seq 100); do grep -q 'Wrote version\\|Disabling CIB' /run/log && break; sleep 0.1; done
            # The child that says so has not yet given the files their names.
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
            .arg(&self.0)
            .output()
            .expect("unshare: apt install util-linux");
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        let (cib, log) = text.split_once("\n--\n").expect("both parts");
        let cib = Document::parse(cib.as_bytes());
        (cib.unwrap_or_else(|error| panic!("{error}: {log}")), log.to_string())
    }

    /// Starts ours on it, and ends it again.
    fn ours(&self) -> (Started, Vec<String>) {
        let live = Live::start(self.path(), Self::owner());
        let errors = live.said.iter().filter(|(level, _)| *level == Level::Error);
        (live.started.clone(), errors.map(|(_, text)| text.clone()).collect())
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

fn version(cib: &Document) -> String {
    let Version([admin_epoch, epoch, _]) = Version::of(cib.root());
    format!("{admin_epoch}.{epoch}")
}

fn value(cib: &Document) -> Option<&str> {
    cib.root().descendants().find(|node| node.xml_id() == Some("o-a"))?.attr("value")
}

/// Gives a property a value, as a change of the configuration.
fn set(live: &mut Live, value: &str) {
    let mut cib = live.cib.snapshot();
    let before = cib.snapshot();
    cib.begin();
    let pair = cib.root().descendants().find(|node| node.xml_id() == Some("o-a")).expect("it").id();
    cib.set_attr(pair, "value", value).expect("a name");
    let Version([_, epoch, _]) = Version::of(cib.root());
    let root = cib.root().id();
    cib.set_attr(root, "epoch", &(epoch + 1).to_string()).expect("a name");
    let changes = cib.commit().expect("begun");
    let patch = ha_xml::patchset::from_changes(&changes, &cib);
    live.cib = cib.snapshot();
    live.change(Change { before, after: cib, patch });
}

/// Files of ours with some changes.
fn begun(folder: &Folder) -> Live {
    fs::write(folder.path().join(names::XML), CIB).expect("written");
    folder.give();
    let mut live = Live::start(folder.path(), Folder::owner());
    live.follow();
    for n in 0..5 {
        set(&mut live, &format!("it's {n} & ä"));
    }
    live
}

#[test]
fn the_reference_takes_the_files_over_after_a_clean_stop_and_we_take_them_back() {
    let folder = Folder::new("stop");
    let mut live = begun(&folder);
    live.stop();
    drop(live);
    let (cib, log) = folder.reference();
    assert_eq!(version(&cib), "0.6");
    assert_eq!(value(&cib), Some("it's 4 & ä"));
    let bad = log.lines().find(|line| line.contains("error:") || line.contains("digest present"));
    assert_eq!(bad, None, "{log}");
    let (started, errors) = folder.ours();
    assert_eq!(errors, [""; 0]);
    assert_eq!((started.from, version(&started.cib)), (From::File, "0.6".into()));
    assert_eq!(value(&started.cib), value(&cib));
}

#[test]
fn after_a_kill_it_gets_everything_by_settling() {
    let folder = Folder::new("settle");
    let live = begun(&folder);
    assert!(live.is_durable());
    drop(live);
    assert!(folder.names().contains(&names::JOURNAL.to_string()));
    let cib = current(folder.path()).expect("readable").expect("usable");
    assert_eq!(version(&cib), "0.6");
    let settled = settle(folder.path(), Some(Folder::owner()), Duration::ZERO);
    assert!(matches!(settled, Ok(Settled::Done(_))), "{settled:?}");
    let (cib, log) = folder.reference();
    assert_eq!((version(&cib).as_str(), value(&cib)), ("0.6", Some("it's 4 & ä")));
    assert!(!log.contains("error:"), "{log}");
}

#[test]
fn without_settling_what_is_missing_is_said_with_both_versions() {
    let folder = Folder::new("kill");
    let mut live = begun(&folder);
    live.follow();
    set(&mut live, "last");
    assert!(live.is_durable());
    drop(live);
    let (cib, log) = folder.reference();
    assert_eq!(version(&cib), "0.6", "only what the last second changed is missing: {log}");
    assert!(!log.contains("error:"), "{log}");
    let (started, errors) = folder.ours();
    assert_eq!(version(&started.cib), "0.6");
    let [error] = &errors[..] else { panic!("{errors:?}") };
    assert!(error.contains("version 0.7.0") && error.contains("version 0.6.0"), "{error}");
    assert!(folder.names().iter().any(|name| name.starts_with(names::ASIDE)));
    assert!(!folder.names().contains(&names::JOURNAL.to_string()));
}

type Spoil = fn(&Path);

/// What is run on with files that are not in order, by both.
#[test]
fn both_run_on_the_same_of_files_that_are_not_in_order() {
    let spoilt: [(&str, Spoil); 6] = [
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
    for (what, spoil) in spoilt {
        let seen = ["ours", "theirs"].map(|who| {
            let folder = Folder::new(&format!("spoilt-{who}"));
            let mut live = begun(&folder);
            for n in 0..3 {
                live.follow();
                set(&mut live, &n.to_string());
            }
            live.stop();
            drop(live);
            spoil(folder.path());
            folder.give();
            let cib = if who == "ours" { folder.ours().0.cib } else { folder.reference().0 };
            (version(&cib), value(&cib).map(str::to_string))
        });
        assert_eq!(seen[0], seen[1], "{what}");
    }
}
