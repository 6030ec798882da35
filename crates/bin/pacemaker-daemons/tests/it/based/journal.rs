//! Acknowledged changes survive a kill and a clean stop, and a switch to Debian's daemon and back.
//! Needs root.

use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use compare::based::{Based, Mode, ScratchDir, Setup};
use ha_xml::Document;
use nix::sys::signal::Signal;
use pcmk_client::cib::{Channel, Client};
use pcmk_proto::cib::{Call, CallOptions};
use pcmk_types::codes::LegacyCode;

const OURS: &str = env!("CARGO_BIN_EXE_pacemaker-based");
const WRITERS: usize = 4;

fn start_systole(files: &Path) -> Based {
    let mut setup = Setup::reference(Mode::StandAlone, files);
    setup.program = OURS.into();
    Based::start(&setup).unwrap_or_else(|why| panic!("{why}"))
}

fn start_upstream(files: &Path) -> Based {
    let based = Based::start(&Setup::reference(Mode::StandAlone, files));
    based.unwrap_or_else(|why| panic!("{why}; cargo xtask setup"))
}

fn id(writer: usize) -> String {
    format!("w-{writer}")
}

/// Sets a writer's value. Returns whether the change was acknowledged.
fn set(client: &mut Client, writer: usize, value: u64) -> bool {
    let id = id(writer);
    let text = format!(
        "<crm_config><cluster_property_set id=\"w\"><nvpair id=\"{id}\" name=\"{id}\" \
         value=\"{value}\"/></cluster_property_set></crm_config>"
    );
    let input = Document::parse(text.as_bytes()).expect("well-formed");
    let mut modify = Call::new("cib_modify");
    modify.section = Some("crm_config");
    modify.data = Some(input.root());
    modify.options = CallOptions::SYNC_CALL;
    client.call(modify).is_ok_and(|reply| reply.code == LegacyCode(0))
}

/// The values of all writers in the daemon's CIB.
fn values(based: &Based) -> Vec<u64> {
    let cib = based.in_namespaces(|| {
        let mut client = Client::connect(Channel::Query, "test").expect("it serves");
        let mut query = Call::new("cib_query");
        // Without a cluster, Debian's daemon replies only to local queries.
        query.options = CallOptions::SYNC_CALL.union(CallOptions::SCOPE_LOCAL);
        client.call(query).expect("answered").into_output().expect("a CIB")
    });
    values_in(&cib.expect("its namespaces"))
}

fn values_in(cib: &Document) -> Vec<u64> {
    let value = |writer| {
        let mut pairs = cib.root().descendants().filter(|node| node.is("nvpair"));
        let pair = pairs.find(|node| node.xml_id() == Some(&id(writer)));
        pair.and_then(|pair| pair.attr("value")?.parse().ok()).unwrap_or(0)
    };
    (0..WRITERS).map(value).collect()
}

/// Runs the writers until `changes` changes are acknowledged, and then signals the daemon while
/// they continue. Returns each writer's last acknowledged value.
fn writers_until(based: &Based, changes: u64, signal: Signal) -> Vec<u64> {
    let before = values(based);
    let (acks, connected) = (AtomicU64::new(0), AtomicUsize::new(0));
    std::thread::scope(|scope| {
        let write = |writer: usize, mut last: u64| {
            let (acks, connected) = (&acks, &connected);
            move || {
                let written = based.in_namespaces(|| {
                    let mut client = Client::connect(Channel::Command, "test").expect("it serves");
                    connected.fetch_add(1, Ordering::Relaxed);
                    while set(&mut client, writer, last + 1) {
                        last += 1;
                        acks.fetch_add(1, Ordering::Relaxed);
                    }
                    last
                });
                written.expect("its namespaces")
            }
        };
        let threads: Vec<_> = before
            .iter()
            .enumerate()
            .map(|(writer, last)| scope.spawn(write(writer, *last)))
            .collect();
        let end = Instant::now() + Duration::from_secs(60);
        while acks.load(Ordering::Relaxed) < changes || connected.load(Ordering::Relaxed) < WRITERS
        {
            assert!(Instant::now() < end, "only {acks:?} changes in a minute");
            std::thread::sleep(Duration::from_millis(5));
        }
        based.signal(signal).expect("it runs");
        threads.into_iter().map(|thread| thread.join().expect("it ends")).collect()
    })
}

/// Asserts that each value is the acknowledged one, or the one that was in flight.
fn assert_kept(found: &[u64], acknowledged: &[u64]) {
    let kept = found.iter().zip(acknowledged).all(|(found, acks)| found - acks <= 1);
    assert!(kept, "found {found:?}, acknowledged {acknowledged:?}");
}

fn has_journal(files: &Path) -> bool {
    files.join("cib.journal").exists()
}

/// Runs `--settle` on a directory, and returns its exit status and output.
fn settle(files: &Path) -> (Option<i32>, String) {
    let mut command = Command::new(OURS);
    command.arg(format!("--settle={}", files.display()));
    let output = command.env("PCMK_logfile", "none").env("PCMK_logfacility", "none").output();
    let output = output.expect("it runs");
    let text = [output.stdout, output.stderr].concat();
    (output.status.code(), String::from_utf8_lossy(&text).into_owned())
}

#[test]
fn a_kill_under_writers_loses_nothing_acknowledged() {
    let folder = ScratchDir::new().expect("a folder");
    let mut acknowledged = vec![0; WRITERS];
    let mut journals = 0;
    for life in 1..6 {
        let based = start_systole(folder.path());
        assert_kept(&values(&based), &acknowledged);
        acknowledged = writers_until(&based, 40 * life, Signal::SIGKILL);
        drop(based);
        journals += usize::from(has_journal(folder.path()));
    }
    assert!(journals > 0, "no kill has come before cib.xml was up to date");
    let based = start_systole(folder.path());
    assert_kept(&values(&based), &acknowledged);
    assert!(based.stop().expect("it ends").success());
    assert!(!has_journal(folder.path()));
}

#[test]
fn upstream_takes_the_files_over_and_gives_them_back() {
    let folder = ScratchDir::new().expect("a folder");
    let files = folder.path();
    // After a clean stop, the files need no settling.
    let based = start_systole(files);
    let acknowledged = writers_until(&based, 60, Signal::SIGTERM);
    assert!(based.wait().expect("it ends").success());
    assert!(!has_journal(files));
    let theirs = start_upstream(files);
    let found = values(&theirs);
    assert_kept(&found, &acknowledged);
    theirs.stop().expect("it ends");
    // Switch back to Systole. After a kill, the files must be settled first.
    let based = start_systole(files);
    assert_eq!(values(&based), found);
    let acknowledged = writers_until(&based, 60, Signal::SIGKILL);
    drop(based);
    let (code, printed) = settle(files);
    assert_eq!(code, Some(0), "{printed}");
    assert!(!has_journal(files));
    let theirs = start_upstream(files);
    let found = values(&theirs);
    assert_kept(&found, &acknowledged);
    theirs.stop().expect("it ends");
    let based = start_systole(files);
    assert_eq!(values(&based), found);
    assert!(based.stop().expect("it ends").success());
}

#[test]
fn settling_leaves_a_daemon_alone_and_nothing_behind() {
    let missing = std::env::temp_dir().join("no-such-folder-of-a-cib");
    assert_eq!(settle(&missing), (Some(0), String::new()));
    let folder = ScratchDir::new().expect("a folder");
    assert_eq!(settle(folder.path()), (Some(0), String::new()));
    let based = start_systole(folder.path());
    let (code, printed) = settle(folder.path());
    assert_eq!(code, Some(75), "{printed}");
    assert!(printed.contains("are in use") && printed.contains("Stop the cluster"), "{printed}");
    writers_until(&based, 10, Signal::SIGKILL);
    drop(based);
    assert_eq!(settle(folder.path()).0, Some(0));
    assert_eq!(settle(folder.path()), (Some(0), String::new()), "there is nothing left to do");
}
