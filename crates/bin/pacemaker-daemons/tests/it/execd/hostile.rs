//! Malformed input, connection floods and clients that never read must not affect other clients or
//! recurring operations.

use std::io::Write;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixStream};
use std::time::Duration;

use compare::execd::ExecdSession;
use pcmk_client::ipc::Client;

use crate::execd::sandbox::{OURS, isolated};

const NOBODY: u32 = 65534;
/// How long to wait for a refusal or a reply.
const REPLY_TIMEOUT: Option<Duration> = Some(Duration::from_secs(10));
const REGISTRATION: &[u8] = b"<lrmd_command t='lrmd' lrmd_op='register' lrmd_clientname='bad' \
    lrmd_protocol_version='1.1'/>";

/// Runs `what` as an unprivileged member of the cluster group, which may only connect.
fn as_unprivileged<T>(what: impl FnOnce() -> T) -> T {
    use nix::unistd::{Group, setresgid, setresuid};
    let gid = Group::from_name("haclient").expect("groups").expect("haclient").gid;
    setresgid(gid, gid, 0.into()).expect("the group");
    setresuid(NOBODY.into(), NOBODY.into(), 0.into()).expect("the user");
    let done = what();
    setresuid(0.into(), 0.into(), 0.into()).expect("root again");
    setresgid(0.into(), 0.into(), 0.into()).expect("root's group again");
    done
}

fn socket() -> Option<UnixStream> {
    let address = SocketAddr::from_abstract_name("lrmd").expect("a name");
    UnixStream::connect_addr(&address).ok()
}

/// Invalid requests: not XML, truncated, too deep or too long, and privileged operations.
fn invalid_requests() -> Vec<Vec<u8>> {
    let deep = |depth: usize| [b"<a>".repeat(depth), b"</a>".repeat(depth)].concat();
    let long = format!("<lrmd_command lrmd_op='{}'/>", "x".repeat(100_000));
    let many =
        format!("<lrmd_command {}/>", (0..8000).map(|n| format!("a{n}='' ")).collect::<String>());
    vec![
        b"".to_vec(),
        b"\0\0\0\0".to_vec(),
        vec![0xff; 60_000],
        b"<".to_vec(),
        b"<lrmd_command lrmd_op='lrmd_rsc_exec'".to_vec(),
        b"<!DOCTYPE a [<!ENTITY b 'bbbbbbbb'><!ENTITY c '&b;&b;&b;&b;'>]><a>&c;</a>".to_vec(),
        deep(10),
        deep(15_000),
        long.into_bytes(),
        many.into_bytes(),
        b"<lrmd_command lrmd_op='lrmd_rsc_unregister'><lrmd_calldata><lrmd_rsc lrmd_rsc_id='o'/>\
          </lrmd_calldata></lrmd_command>"
            .to_vec(),
        b"<lrmd_command lrmd_op='lrmd_rsc_cancel'><lrmd_calldata><lrmd_rsc lrmd_rsc_id='o' \
          lrmd_rsc_action='monitor' lrmd_rsc_interval='1000'/></lrmd_calldata></lrmd_command>"
            .to_vec(),
    ]
}

/// Asserts that requests are answered and that the next monitor result is reported.
fn assert_served(good: &mut ExecdSession, why: &str) {
    let transcript = good.run("info o");
    assert!(transcript.contains("rsc_id=\"o\""), "after {why}: {transcript}");
    loop {
        // Clients are also notified of each new client.
        let transcript = good.run("await 1");
        assert!(!transcript.contains("nothing"), "after {why}: {transcript}");
        if transcript.contains("well") {
            return;
        }
    }
}

fn run_hostile_clients() {
    let mut good = ExecdSession::start(OURS);
    let transcript = good.run(
        "register o ocf:testing:script\nawait 1\nexec o monitor interval=1000 says=well\nawait 1",
    );
    assert!(transcript.contains("well"), "{transcript}");
    // Handshakes that are invalid, truncated or never continued.
    let mut held = Vec::new();
    for bytes in [&b""[..], b"GET / HTTP/1.0\r\n\r\n", &[0xff; 23], &[0xff; 24], &[0; 4096]] {
        held.extend(as_unprivileged(socket).map(|mut socket| {
            let _ = socket.write_all(bytes);
            socket
        }));
    }
    assert_served(&mut good, "broken handshakes");
    held.extend(as_unprivileged(|| (0..3000).filter_map(|_| socket()).collect::<Vec<_>>()));
    assert_served(&mut good, "thousands that say nothing");
    drop(held);
    let mut clients: Vec<Client> = Vec::new();
    loop {
        let connect = |_| Client::connect("lrmd").ok();
        let more: Vec<Client> = as_unprivileged(|| (0..1000).map_while(connect).collect());
        let is_full = more.len() < 1000;
        clients.extend(more);
        assert_served(&mut good, "as many connections as a user may have");
        if is_full {
            break;
        }
    }
    assert!(!clients.is_empty(), "no client could connect");
    clients.truncate(1);
    for text in invalid_requests() {
        let Some(client) = clients.last_mut() else { break };
        if client.request(&text, REPLY_TIMEOUT).is_err() {
            clients = as_unprivileged(|| Client::connect("lrmd")).into_iter().collect();
        }
    }
    assert_served(&mut good, "invalid requests");
    // A client that subscribes to notifications and never reads them.
    let mut non_reader = as_unprivileged(|| Client::connect("lrmd")).expect("there is room again");
    non_reader.request(REGISTRATION, REPLY_TIMEOUT).expect("it registers");
    let log = || std::fs::read_to_string("/tmp/execd.log").expect("a log");
    let is_dropped = || log().contains("dropping client");
    // Each registration causes a notification to all clients.
    let register = "register o ocf:testing:script\nawait 1\n".repeat(100);
    (0..100).take_while(|_| !is_dropped()).for_each(|_| drop(good.run(&register)));
    assert!(is_dropped(), "a client that never reads was not dropped");
    assert_served(&mut good, "one that never reads");
    let log = log();
    assert!(!log.contains("panic"), "{log}");
}

#[test]
fn hostile_clients_do_not_affect_other_clients() {
    isolated(run_hostile_clients);
}
