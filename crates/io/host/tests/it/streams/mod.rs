//! TCP streams on loopback, between test daemons, the blocking client and GnuTLS's own tools.

mod bad_input;
mod interop;

use std::net::{SocketAddr, TcpListener};

use socket2::{Domain, Socket, Type};
use tls::{Client, Security, Settings};

use crate::daemon::{Daemon, Scratch, TIMEOUT, wait_for};

/// A port that stays reserved, but that a listener with SO_REUSEADDR can take.
struct Port {
    number: u16,
    _socket: Socket,
}

impl Port {
    fn new() -> Self {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        socket.set_reuse_address(true).unwrap();
        socket.bind(&SocketAddr::from(([127, 0, 0, 1], 0)).into()).unwrap();
        Self { number: socket.local_addr().unwrap().as_socket().unwrap().port(), _socket: socket }
    }
}

/// A test daemon with its own key file and log.
struct Node {
    daemon: Daemon,
    scratch: Scratch,
    port: Port,
}

const KEY: &[u8] = &[7; 4096];

impl Node {
    fn new(key: &[u8], arguments: &[&str]) -> Self {
        let scratch = Scratch::new();
        std::fs::write(scratch.at("key"), key).unwrap();
        let (key, log) =
            (format!("key={}", scratch.at("key")), format!("file={}", scratch.at("log")));
        let daemon = Daemon::start(&[&[&*key, &*log], arguments].concat());
        Self { daemon, scratch, port: Port::new() }
    }

    fn listen(self, security: Security) -> Self {
        let command = format!("listen 1 {} {security:?} 127.0.0.1", self.port.number);
        assert_eq!(self.daemon.request(&command), "listening 1");
        self
    }

    fn dial(&self, conn: u16, port: u16, security: Security) -> String {
        self.daemon.request(&format!("dial {conn} {port} {security:?} 127.0.0.1 30000"))
    }

    /// Waits for an incoming stream and returns its number.
    fn incoming(&self) -> String {
        let line = self.daemon.receive();
        let conn = line.strip_prefix("incoming ").and_then(|rest| rest.strip_suffix(" 127.0.0.1"));
        conn.unwrap_or_else(|| panic!("{line}")).to_owned()
    }

    fn connect(&self, security: Security) -> Client {
        let settings =
            Settings { key_files: vec![self.scratch.at("key").into()], ..Settings::default() };
        Client::connect("127.0.0.1", self.port.number, security, &settings, TIMEOUT).unwrap()
    }

    fn assert_works(&self, client: &mut Client, conn: &str) {
        client.send(b"<ping/>", TIMEOUT).unwrap();
        let line = self.daemon.receive();
        assert!(
            line.starts_with(&format!("frame {conn} Event ")) && line.ends_with(" 7"),
            "{line}"
        );
        self.daemon.send(&format!("event {conn} 1 3"));
        assert_eq!(client.receive(Some(TIMEOUT)).unwrap().unwrap(), b"bbb");
    }

    fn log(&self) -> String {
        std::fs::read_to_string(self.scratch.at("log")).unwrap_or_default()
    }

    fn await_log(&self, parts: &[&str]) {
        let matches = |line: &str| parts.iter().all(|part| line.contains(part));
        wait_for(parts[0], || self.log().lines().any(matches).then_some(()));
    }
}

/// Moves the test's thread and its children to a network namespace that has only loopback.
fn enter_private_network() {
    nix::sched::unshare(nix::sched::CloneFlags::CLONE_NEWNET).expect("run the tests as root");
    let up = std::process::Command::new("ip").args(["link", "set", "lo", "up"]).status();
    assert!(up.unwrap().success());
}

fn assert_has(line: &str, parts: &[&str]) {
    assert!(parts.iter().all(|part| line.contains(part)), "{line}");
}

#[test]
fn daemons_exchange_frames_in_both_directions() {
    // Some systems' policies forbid the finite-field exchange, but allow the elliptic one.
    let anonymous = "priorities=NORMAL:+ANON-ECDH";
    for (security, key_size, argument) in [
        (Security::Psk, 4096, "user-timeout=5000"),
        (Security::Psk, 64, "priorities=NORMAL:-VERS-TLS1.3"),
        (Security::Anonymous, 0, anonymous),
        (Security::Clear, 0, "lines=0"),
    ] {
        let server = Node::new(&KEY[..key_size], &[argument]).listen(security);
        let client = Node::new(&KEY[..key_size], &[argument]);
        assert_eq!(client.dial(1, server.port.number, security), "dialed 1");
        let conn = server.incoming();
        server.daemon.send(&format!("event {conn} 5 3000000"));
        assert_eq!(client.daemon.receive(), "frame 1 Event 5 3000000");
        client.daemon.send("event 1 6 3000000");
        assert_eq!(server.daemon.receive(), format!("frame {conn} Event 6 3000000"));
        client.daemon.send("event 1 7 3000");
        client.daemon.send("close 1");
        assert_eq!(server.daemon.receive(), format!("frame {conn} Event 7 3000"));
        assert_has(&server.daemon.receive(), &["closed", "127.0.0.1", "the peer closed"]);
        assert_eq!(client.daemon.request("nothing else"), "nothing else");
    }
}

#[test]
fn a_dialed_stream_leaves_nothing_to_retransmit() {
    let run = |command: &str| {
        let output = std::process::Command::new("sh").args(["-c", command]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    for is_killed in [false, true] {
        enter_private_network();
        let (server, client) = (Node::new(KEY, &[]).listen(Security::Psk), Node::new(KEY, &[]));
        assert_eq!(client.dial(1, server.port.number, Security::Psk), "dialed 1");
        server.incoming();
        run(
            "nft add table inet t; nft add chain inet t c '{ type filter hook input priority 0; }'",
        );
        run("nft add rule inet t c meta l4proto tcp drop");
        client.daemon.send("event 1 6 3000");
        let dialed = format!("ss -Htn state all dport = :{}", server.port.number);
        let unacknowledged = || run(&dialed).split_whitespace().nth(2)?.parse::<u32>().ok();
        wait_for("the frame is sent", || unacknowledged().filter(|bytes| *bytes > 3000));
        if is_killed {
            client.daemon.signal(nix::sys::signal::Signal::SIGKILL);
        } else {
            client.daemon.send("close 1");
        }
        wait_for("the socket is gone", || (!run(&dialed).contains("ESTAB")).then_some(()));
        assert_eq!(run(&dialed), "");
    }
}

#[test]
fn the_library_is_mapped_only_when_it_is_needed() {
    let node = Node::new(KEY, &[]).listen(Security::Clear);
    assert!(!node.daemon.proc("maps").contains("libgnutls"));
    // This also replaces the listener on the same port.
    assert!(node.listen(Security::Psk).daemon.proc("maps").contains("libgnutls"));
}

#[test]
fn the_default_listener_takes_both_families_until_it_stops() {
    enter_private_network();
    let (server, client) = (Node::new(KEY, &[]), Node::new(KEY, &[]));
    assert_eq!(server.daemon.request("listen 1 3121 Psk"), "listening 1");
    assert_has(&server.daemon.request("listen 2 3121 Psk"), &["listen-failed 2", "3121", "in use"]);
    for (conn, host) in [(1, "::1"), (2, "127.0.0.1")] {
        let answer = client.daemon.request(&format!("dial {conn} 3121 Psk {host} 30000"));
        assert_eq!(answer, format!("dialed {conn}"));
        assert!(server.daemon.receive().ends_with(&format!(" {host}")));
    }
    server.daemon.send("unlisten 1");
    assert_eq!(server.daemon.request("listen 3 3121 Psk localhost"), "listening 3");
    client.daemon.send("event 1 4 10");
    assert_has(&server.daemon.receive(), &["frame", "Event 4 10"]);
    assert_eq!(client.daemon.request("dial 3 3121 Psk localhost 30000"), "dialed 3");
}

#[test]
fn a_dial_is_refused_times_out_or_is_cancelled() {
    let client = Node::new(KEY, &[]);
    let refused = client.dial(1, client.port.number, Security::Psk);
    assert_has(&refused, &["dial-failed 1 Unreachable", "127.0.0.1 port", "refused"]);
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = silent.local_addr().unwrap().port();
    client.daemon.send(&format!("dial 2 {port} Psk 127.0.0.1 30000"));
    let (mut socket, _) = silent.accept().unwrap();
    client.daemon.send("close 2");
    let end = std::io::copy(&mut socket, &mut std::io::sink());
    assert_eq!(end.unwrap_err().kind(), std::io::ErrorKind::ConnectionReset);
    let late = client.daemon.request(&format!("dial 3 {port} Psk 127.0.0.1 200"));
    assert_has(&late, &["dial-failed 3 Unreachable", "timed out"]);
}

#[test]
fn a_slow_reader_blocks_its_stream_and_a_dead_one_loses_it() {
    let server = Node::new(KEY, &[]).listen(Security::Psk);
    let (mut client, conn) = (server.connect(Security::Psk), server.incoming());
    assert_eq!(
        server.daemon.request(&format!("events {conn} 30 1000000")),
        format!("blocked {conn}")
    );
    for _ in 0..30 {
        assert_eq!(client.receive(Some(TIMEOUT)).unwrap().unwrap().len(), 1_000_000);
    }
    assert_eq!(server.daemon.receive(), format!("writable {conn}"));
    assert!(client.receive(Some(std::time::Duration::ZERO)).unwrap().is_none());
    assert_has(
        &server.daemon.request(&format!("events {conn} 60 1000000")),
        &["closed", "is full"],
    );
}

#[test]
fn queued_frames_are_sent_before_the_daemon_exits() {
    let server = Node::new(KEY, &[]).listen(Security::Psk);
    let (mut client, conn) = (server.connect(Security::Psk), server.incoming());
    server.daemon.stop();
    server.daemon.send(&format!("event {conn} 1 3"));
    server.daemon.send("exit 0");
    server.daemon.signal(nix::sys::signal::Signal::SIGCONT);
    assert_eq!(client.receive(Some(TIMEOUT)).unwrap().unwrap(), b"bbb");
    assert!(matches!(client.receive(Some(TIMEOUT)), Err(tls::Error::Closed)));
}

#[test]
fn hundreds_of_streams_are_cheap() {
    let (server, client) = (Node::new(KEY, &[]).listen(Security::Psk), Node::new(KEY, &[]));
    let resident_kib =
        || client.daemon.status("RssAnon").replace(" kB", "").parse::<u64>().unwrap();
    let before = resident_kib();
    for conn in 1..=400 {
        assert_eq!(client.dial(conn, server.port.number, Security::Psk), format!("dialed {conn}"));
        server.daemon.send(&format!("event {} 1 50000", server.incoming()));
        assert_eq!(client.daemon.receive(), format!("frame {conn} Event 1 50000"));
    }
    let each_kib = (resident_kib() - before) / 400;
    assert!(each_kib < 48, "{each_kib} KiB for each stream");
    assert!(client.daemon.status("Threads").parse::<u32>().unwrap() < 16);
}
