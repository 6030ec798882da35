//! Bad keys, bad frames and too many connections, while another session must keep working.

use std::io::{Read, Write};
use std::net::TcpStream;

use super::*;

fn plain_socket(server: &Node) -> TcpStream {
    let socket = TcpStream::connect(("127.0.0.1", server.port.number)).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    socket
}

#[test]
fn key_problems_name_the_file_and_the_peer_and_need_no_restart() {
    let (server, client) = (Node::new(b"", &[]).listen(Security::Psk), Node::new(b"", &[]));
    let (port, client_key, server_key) =
        (server.port.number, client.scratch.at("key"), server.scratch.at("key"));
    let dial = |conn| client.dial(conn, port, Security::Psk);
    assert_has(&dial(1), &["dial-failed 1 Key", &client_key, "empty", "127.0.0.1"]);
    std::fs::remove_file(&client_key).unwrap();
    assert_has(&dial(2), &["dial-failed 2 Key", &client_key, "No such file", "127.0.0.1"]);

    std::fs::write(&client_key, KEY).unwrap();
    assert_has(&dial(3), &["dial-failed 3"]);
    server.await_log(&["Rejected the connection from 127.0.0.1", &server_key, "empty"]);

    std::fs::write(&server_key, &KEY[..5]).unwrap();
    assert_has(&dial(4), &["dial-failed 4 Rejected", &client_key, "4096 bytes", "127.0.0.1"]);
    server.await_log(&["Rejected the connection from 127.0.0.1", &server_key, "(5 bytes)"]);
    server.await_log(&["has only 5 bytes", &server_key, "127.0.0.1"]);

    std::fs::write(&server_key, KEY).unwrap();
    assert_eq!(dial(5), "dialed 5");
}

#[test]
fn invalid_priorities_fail_the_listener() {
    let node = Node::new(KEY, &["priorities=BOGUS"]);
    let answer = node.daemon.request(&format!("listen 1 {} Psk 127.0.0.1", node.port.number));
    assert_has(&answer, &["listen-failed 1", "BOGUS", "PCMK_tls_priorities"]);
}

#[test]
fn a_bad_frame_ends_only_its_own_stream() {
    let server = Node::new(KEY, &[]).listen(Security::Clear);
    let (mut good, good_conn) = (server.connect(Security::Clear), server.incoming());
    let corpus = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/fuzz/corpus/remote_frame");
    for (file, reason) in [
        ("oversized", "exceeds the limit of 16384"),
        ("compressed", "compressed"),
        ("unterminated", "terminated"),
        ("half", "the peer closed"),
    ] {
        let (mut socket, conn) = (plain_socket(&server), server.incoming());
        socket.write_all(&std::fs::read(format!("{corpus}/{file}")).unwrap()).unwrap();
        if file == "half" {
            server.assert_works(&mut good, &good_conn);
            drop(socket);
        }
        assert_has(&server.daemon.receive(), &[&format!("closed {conn}"), reason]);
        server.assert_works(&mut good, &good_conn);
    }
}

#[test]
fn surplus_handshakes_are_evicted_quietly() {
    let server = Node::new(KEY, &[]).listen(Security::Psk);
    let (mut good, conn) = (server.connect(Security::Psk), server.incoming());
    let mut sockets = Vec::new();
    for n in 0..600 {
        let mut socket = plain_socket(&server);
        // Silence, the start of a TLS record, or another protocol.
        socket
            .write_all([&b""[..], b"\x16\x03\x01\x01\x00", b"GET / HTTP/1.0\r\n\r\n"][n % 3])
            .unwrap();
        sockets.push(socket);
        if n % 50 == 0 {
            server.assert_works(&mut good, &conn);
        }
    }
    let (mut late, late_conn) = (server.connect(Security::Psk), server.incoming());
    server.assert_works(&mut late, &late_conn);
    let open = std::fs::read_dir(format!("/proc/{}/fd", server.daemon.pid())).unwrap().count();
    assert!(open < 128 + 40, "{open} descriptors");
    server.await_log(&["too many handshakes"]);
    assert!(server.log().lines().count() < 30, "{}", server.log());
}

#[test]
fn surplus_streams_that_have_not_logged_in_are_evicted() {
    let server = Node::new(KEY, &[]).listen(Security::Clear);
    let (mut good, conn) = (server.connect(Security::Clear), server.incoming());
    server.assert_works(&mut good, &conn);
    let idle: Vec<_> = (0..128).map(|_| (plain_socket(&server), server.incoming())).collect();
    let _surplus = plain_socket(&server);
    assert_has(&server.daemon.receive(), &[&format!("closed {}", idle[0].1), "not logged in"]);
    server.incoming();
    assert_eq!((&idle[0].0).read(&mut [0]).unwrap(), 0);
    server.assert_works(&mut good, &conn);
}

#[test]
fn a_silent_peer_is_dropped_after_the_handshake_timeout() {
    let server = Node::new(KEY, &[]).listen(Security::Psk);
    assert_eq!(plain_socket(&server).read(&mut [0]).unwrap(), 0);
    server.await_log(&["127.0.0.1", "timed out"]);
}

#[test]
fn a_listener_survives_a_lack_of_descriptors() {
    let server = Node::new(KEY, &[]).listen(Security::Psk);
    let (mut good, conn) = (server.connect(Security::Psk), server.incoming());
    let limit_descriptors = |count: u32| {
        let arguments = [format!("--pid={}", server.daemon.pid()), format!("--nofile={count}:")];
        assert!(std::process::Command::new("prlimit").args(arguments).status().unwrap().success());
    };
    limit_descriptors(3);
    let _waiting = plain_socket(&server);
    server.await_log(&["Cannot accept", "Too many open files"]);
    server.assert_works(&mut good, &conn);
    limit_descriptors(1000);
    let (mut late, late_conn) = (server.connect(Security::Psk), server.incoming());
    server.assert_works(&mut late, &late_conn);
}
