//! Two connections joined in memory. The driver's tests in `host` use sockets.

use std::path::PathBuf;

use sansio::edge::DialError;

use super::*;

mod authentication;

const TLS_1_2: &str = "NORMAL:-VERS-TLS1.3";

/// A key file that is removed on drop.
struct KeyFile {
    path: PathBuf,
    _directory: tempfile::TempDir,
}

impl KeyFile {
    fn new(bytes: &[u8]) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("key");
        std::fs::write(&path, bytes).unwrap();
        Self { path, _directory: directory }
    }

    fn settings(&self, priorities: &str) -> Settings {
        let key_files = vec![self.path.clone()];
        Settings { key_files, priorities: priorities.into(), ..Settings::default() }
    }
}

fn take_output(from: &mut Connection) -> Vec<u8> {
    let mut bytes = Vec::new();
    while let output @ [_, ..] = from.output().unwrap() {
        bytes.extend(output);
        let count = output.len();
        from.written(count);
    }
    bytes
}

fn transfer(from: &mut Connection, to: &mut Connection) {
    take_output(from).chunks(1000).for_each(|piece| to.feed(piece).unwrap());
}

/// The client and the server after their handshake, or the first error of each.
fn join(
    security: Security,
    client: &Settings,
    server: &Settings,
) -> [Result<Connection, Error>; 2] {
    let mut client = Connection::new(Role::Client, security, client).unwrap();
    let mut server = Connection::new(Role::Server, security, server).unwrap();
    let (mut client_state, mut server_state) = (Ok(false), Ok(false));
    for _ in 0..5 {
        client_state = client_state.and_then(|_| client.handshake());
        transfer(&mut client, &mut server);
        server_state = server_state.and_then(|_| server.handshake());
        transfer(&mut server, &mut client);
    }
    [(client_state, client), (server_state, server)].map(|(state, end)| {
        assert!(state?, "the handshake is stuck");
        Ok(end)
    })
}

fn assert_carries(from: &mut Connection, to: &mut Connection, size: usize) {
    from.send(9, vec![b'x'; size]).unwrap();
    transfer(from, to);
    assert!(to.next_message().unwrap() == Some(Message { id: 9, text: vec![b'x'; size] }));
    assert!(to.next_message().unwrap().is_none());
    assert_eq!(from.unsent_bytes(), 0);
}

#[test]
fn keys_of_all_sizes_work_with_both_versions() {
    for size in [1, 64, 256, 512, 4096] {
        let key = KeyFile::new(&(0..=255).cycle().take(size).collect::<Vec<u8>>());
        for priorities in ["NORMAL", TLS_1_2, "NORMAL:-VERS-ALL:+VERS-TLS1.3"] {
            let ends = join(Security::Psk, &key.settings(priorities), &key.settings("NORMAL"));
            let [mut client, mut server] = ends.map(Result::unwrap);
            assert_carries(&mut client, &mut server, 100_000);
            assert_carries(&mut server, &mut client, 10);
            assert_eq!(client.warnings().len(), usize::from(size == 1));
            client.close();
            transfer(&mut client, &mut server);
            assert!(matches!(server.next_message(), Err(Error::Closed)));
        }
    }
}

#[test]
fn a_key_that_differs_only_at_its_end_is_rejected_by_both() {
    let ours = KeyFile::new(&[7; 4096]);
    for theirs in [[&[7; 4095][..], &[8]].concat(), vec![7; 4095]].map(|key| KeyFile::new(&key)) {
        for priorities in ["NORMAL", TLS_1_2] {
            let ends = join(Security::Psk, &ours.settings(priorities), &theirs.settings("NORMAL"));
            for (end, key) in ends.into_iter().zip([&ours, &theirs]) {
                let error = end.err().unwrap();
                assert_eq!(error.dial_error(), DialError::Rejected);
                assert!(error.to_string().contains(key.path.to_str().unwrap()), "{error}");
            }
        }
    }
}

#[test]
fn the_header_has_its_own_record() {
    let key = KeyFile::new(&[7; 64]);
    let settings = key.settings("NORMAL");
    let [mut client, _] = join(Security::Psk, &settings, &settings).map(Result::unwrap);
    client.send(1, b"<a/>".to_vec()).unwrap();
    let bytes = take_output(&mut client);
    // A record of TLS 1.3 has a header of 5 bytes, and adds a type and a tag of 17 bytes.
    assert_eq!(bytes[3..5], [0, 40 + 17]);
    assert_eq!(bytes.len(), (5 + 40 + 17) + (5 + 5 + 17));
}

#[test]
fn unusable_key_files_are_skipped_and_named() {
    let (empty, good) = (KeyFile::new(b""), KeyFile::new(&[7; 64]));
    let key_files =
        vec![empty.path.with_extension("absent"), empty.path.clone(), std::env::temp_dir()];
    let mut settings = Settings { key_files, ..Settings::default() };
    let error = Connection::new(Role::Client, Security::Psk, &settings).err().unwrap();
    assert_eq!(error.dial_error(), DialError::Key);
    for part in [".absent: No such file", "is empty", "not a regular file", "copy the"] {
        assert!(error.to_string().contains(part), "{error}");
    }
    settings.key_files.push(good.path.clone());
    let connection = Connection::new(Role::Client, Security::Psk, &settings).unwrap();
    assert!(connection.warnings()[0].contains(good.path.to_str().unwrap()));
}

#[test]
fn invalid_priorities_are_reported_before_a_missing_key() {
    let settings =
        Settings { key_files: vec![], priorities: "BOGUS".into(), ..Settings::default() };
    let error = Connection::new(Role::Server, Security::Psk, &settings).err().unwrap();
    assert!(error.to_string().contains("'BOGUS:+DHE-PSK:+PSK'"), "{error}");
}

#[test]
fn a_peer_without_a_key_is_limited_until_it_is_answered() {
    // Some systems' policies forbid the finite-field exchange, but allow the elliptic one.
    let settings = Settings { priorities: "NORMAL:+ANON-ECDH".into(), ..Settings::default() };
    for security in [Security::Clear, Security::Anonymous] {
        let [mut client, mut server] = join(security, &settings, &settings).map(Result::unwrap);
        client.send(1, vec![b'x'; 20_000]).unwrap();
        transfer(&mut client, &mut server);
        assert!(matches!(server.next_message(), Err(Error::Frame(FrameError::TooLarge { .. }))));

        let [mut client, mut server] = join(security, &settings, &settings).map(Result::unwrap);
        assert_carries(&mut client, &mut server, 200);
        assert_carries(&mut server, &mut client, 100_000);
        assert_carries(&mut client, &mut server, 100_000);
    }
}

#[test]
fn default_anonymous_tls_works_or_points_to_the_policy() {
    match join(Security::Anonymous, &Settings::default(), &Settings::default()) {
        [Ok(mut client), Ok(mut server)] => assert_carries(&mut client, &mut server, 10),
        [client, _] => assert!(client.err().unwrap().to_string().contains("TLS policy")),
    }
}

#[test]
fn an_anonymous_client_cannot_pass_a_server_that_needs_a_key() {
    let key = KeyFile::new(&[7; 64]);
    let settings = key.settings("NORMAL:+ANON-ECDH");
    let mut client = Connection::new(Role::Client, Security::Anonymous, &settings).unwrap();
    let mut server = Connection::new(Role::Server, Security::Psk, &settings).unwrap();
    assert!(!client.handshake().unwrap());
    transfer(&mut client, &mut server);
    assert!(server.handshake().is_err());
}

#[test]
fn a_server_with_its_own_prime_size_works() {
    let key = KeyFile::new(&[7; 64]);
    let server = Settings { dh_max_bits: Some(1024), ..key.settings("NORMAL") };
    let client = Settings { dh_min_bits: Some(1024), ..key.settings("NORMAL") };
    for _ in 0..2 {
        assert!(join(Security::Psk, &client, &server).iter().all(Result::is_ok));
    }
}

#[test]
fn settings_follow_upstream() {
    let of = |options: &[(&str, &str)]| {
        Settings::from_options(|name| Some(options.iter().find(|o| o.0 == name)?.1.to_owned()))
    };
    let (pacemaker, corosync) = ("/etc/pacemaker/authkey", "/etc/corosync/authkey");
    let files = |location| of(&[("authkey_location", location)]).key_files;
    assert_eq!(files(""), [pacemaker, corosync].map(PathBuf::from));
    assert_eq!(files("/key"), ["/key", pacemaker, corosync].map(PathBuf::from));
    assert_eq!(files(corosync), [corosync, pacemaker].map(PathBuf::from));
    assert_eq!(of(&[]).priorities, "NORMAL");
    let bits = |min, max| of(&[("dh_min_bits", min), ("dh_max_bits", max)]).server_dh_bits();
    let sizes = [bits("", "x"), bits("3072", "0"), bits("0", "1024"), bits("1536", "1024")];
    assert_eq!(sizes, [2048, 3072, 1024, 2048]);
}

#[test]
fn a_key_file_is_limited() {
    let read = |len| crate::key::read(&KeyFile::new(&vec![7; len]).path).map(|key| key.len());
    assert_eq!(read(1 << 20).ok(), Some(1 << 20));
    assert!(read((1 << 20) + 1).is_err_and(|error| error.to_string().contains("1 MiB")));
}
