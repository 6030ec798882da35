//! Tests of the CIB client against Debian's pacemaker-based.

use std::time::Duration;

use compare::based::{Based, Mode, ScratchDir, Setup};
use ha_xml::{Document, Form};
use pcmk_client::cib::{Channel, Client, Error};
use pcmk_proto::cib::{Call, CallOptions};
use pcmk_types::codes::LegacyCode;

/// Starts Debian's daemon on an empty directory, and calls `run` in its namespaces.
fn with_upstream_daemon<T: Send>(run: impl FnOnce(&Based) -> T + Send) -> T {
    let directory = ScratchDir::new().expect("a folder");
    let based = Based::start(&Setup::reference(Mode::Cluster, directory.path()));
    let based = based.unwrap_or_else(|why| panic!("{why}; cargo xtask setup"));
    let within = &based;
    based.in_namespaces(|| run(within)).expect("its namespaces")
}

fn document(text: &str) -> Document {
    Document::parse(text.as_bytes()).expect("well-formed")
}

const CHANNELS: [Channel; 2] = [Channel::Command, Channel::SharedMemory];

#[test]
fn calls_are_answered_by_response_and_by_event() {
    with_upstream_daemon(|_| {
        for (index, channel) in CHANNELS.into_iter().enumerate() {
            let mut client = Client::connect(channel, "test").expect("it serves");
            for (round, options) in
                [CallOptions::SYNC_CALL, CallOptions::NONE].into_iter().enumerate()
            {
                let id = format!("p{index}{round}");
                let input = document(&format!("<node id=\"{id}\" uname=\"{id}\"/>"));
                let mut create = Call::new("cib_create");
                create.section = Some("nodes");
                create.data = Some(input.root());
                create.options = options;
                assert_eq!(client.call(create).expect("answered").code, LegacyCode(0));
                // Creating the same node again fails with EEXIST.
                assert_eq!(client.call(create).expect("answered").code, LegacyCode(-17));
                let mut query = Call::new("cib_query");
                query.section = Some("nodes");
                query.options = options;
                let reply = client.call(query).expect("answered");
                let nodes = reply.output().expect("found");
                assert!(nodes.child_with_id("node", &id).is_some());
            }
        }
    });
}

#[test]
fn long_messages_travel_both_ways() {
    with_upstream_daemon(|_| {
        let mut client = Client::connect(Channel::Command, "test").expect("it serves");
        let nodes: String =
            (0..4_000).map(|n| format!("<node id=\"{n}\" uname=\"node-{n}\"/>")).collect();
        let input = document(&format!("<nodes>{nodes}</nodes>"));
        let mut replace = Call::new("cib_replace");
        replace.section = Some("nodes");
        replace.data = Some(input.root());
        replace.options = CallOptions::SYNC_CALL;
        assert_eq!(client.call(replace).expect("answered").code, LegacyCode(0));
        let mut query = Call::new("cib_query");
        query.section = Some("nodes");
        let found = client.call(query).expect("answered").into_output().expect("found");
        assert_eq!(found.to_text(Form::UNFORMATTED), input.to_text(Form::UNFORMATTED));
    });
}

#[test]
fn the_service_for_queries_answers_them() {
    with_upstream_daemon(|_| {
        let mut client = Client::connect(Channel::Query, "test").expect("it serves");
        let mut query = Call::new("cib_query");
        query.options = CallOptions::SYNC_CALL;
        let reply = client.call(query).expect("answered");
        assert_eq!((reply.code, reply.output().map(|n| n.is("cib"))), (LegacyCode(0), Some(true)));
    });
}

#[test]
fn subscribers_are_notified_of_changes() {
    with_upstream_daemon(|_| {
        let mut listener = Client::connect(Channel::Command, "listener").expect("it serves");
        listener.set_subscription("cib_diff_notify", true).expect("acknowledged");
        let mut other = Client::connect(Channel::Command, "other").expect("it serves");
        let mut bump = Call::new("cib_bump");
        bump.options = CallOptions::SYNC_CALL;
        assert_eq!(other.call(bump).expect("answered").code, LegacyCode(0));
        let notification = listener.next_notification(Duration::from_secs(10)).expect("notified");
        assert_eq!(notification.root().attr("subt"), Some("cib_diff_notify"));
        assert_eq!(notification.root().attr("cib_op"), Some("cib_bump"));
        // A notification that arrives while a call waits for its reply is queued.
        assert_eq!(other.call(bump).expect("answered").code, LegacyCode(0));
        assert_eq!(listener.call(Call::new("cib_query")).expect("answered").code, LegacyCode(0));
        assert!(listener.next_notification(Duration::from_secs(10)).is_ok());
        listener.set_subscription("cib_diff_notify", false).expect("acknowledged");
        assert_eq!(other.call(bump).expect("answered").code, LegacyCode(0));
        let nothing = listener.next_notification(Duration::from_millis(50));
        assert!(matches!(nothing, Err(Error::TimedOut)));
    });
}

#[test]
fn an_exited_daemon_is_reported() {
    let (stopped, gone) = with_upstream_daemon(|based| {
        let mut client = Client::connect(Channel::Command, "test").expect("it serves");
        based.signal(nix::sys::signal::Signal::SIGSTOP).expect("there");
        client.set_timeout(Duration::from_millis(100));
        let stopped = client.call(Call::new("cib_query")).expect_err("no answer").code();
        based.signal(nix::sys::signal::Signal::SIGKILL).expect("there");
        client.set_timeout(Duration::from_secs(10));
        let gone = loop {
            // The kernel takes a moment to close its sockets.
            match client.call(Call::new("cib_query")).expect_err("no answer") {
                Error::TimedOut => {}
                other => break other.code(),
            }
        };
        (stopped, gone)
    });
    assert_eq!((stopped, gone), (LegacyCode(-62), LegacyCode(-70)));
    let directory = ScratchDir::new().expect("a folder");
    let based =
        Based::start(&Setup::reference(Mode::StandAlone, directory.path())).expect("it starts");
    let refused = based.in_namespaces(|| {
        nix::sched::unshare(nix::sched::CloneFlags::CLONE_NEWNET).expect("root");
        Client::connect(Channel::Command, "test").map(drop).expect_err("no server").code()
    });
    assert_eq!(refused.expect("its namespaces"), LegacyCode(-107));
    assert!(based.stop().expect("it ends").success());
}

/// No service manager stops the Corosync that was started for the daemon, so the fixture must.
#[test]
fn a_daemon_that_ends_leaves_no_process() {
    let directory = ScratchDir::new().expect("a folder");
    let based =
        Based::start(&Setup::reference(Mode::Cluster, directory.path())).expect("it serves");
    let link = format!("/proc/{}/ns/net", based.pid());
    let _pins_namespace_id = std::fs::File::open(&link).expect("its own");
    let namespace = std::fs::read_link(link).expect("its own");
    let left = || {
        let processes = std::fs::read_dir("/proc").expect("processes").flatten();
        let of = |entry: std::fs::DirEntry| std::fs::read_link(entry.path().join("ns/net")).ok();
        processes.filter_map(of).filter(|other| *other == namespace).count()
    };
    assert!(left() > 1, "corosync runs beside it");
    drop(based);
    let end = std::time::Instant::now() + Duration::from_secs(10);
    while left() > 0 {
        assert!(std::time::Instant::now() < end, "{} processes are left", left());
        std::thread::sleep(Duration::from_millis(10));
    }
}
