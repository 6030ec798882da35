//! Systole's clients against a server that sends invalid responses and names forbidden files, and
//! their behaviour under flow control.

use std::fs;
use std::io::{Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixListener;
use std::time::Duration;

use qb_ipc::{
    AsyncClient, BlockingClient, ClientEvent, ConnectOptions, Error, Transport, allow_all,
};

use crate::support::raw::address;
use crate::support::{
    ASK_FLOW, LONG, Service, TempShmDir, UNKNOWN_USER, block_on, config, eventually, options,
    unique,
};

/// Damages the file at a path.
type Corruption = fn(&str);

const MAX: u32 = 12328;
const DATA: u64 = 16384;

/// A connection response with any fields.
fn response(error: i32, kind: i32, max: u32, names: [&str; 3]) -> Vec<u8> {
    let mut bytes = vec![0; 12328];
    let mut put = |at: usize, value: [u8; 4]| bytes[at..at + 4].copy_from_slice(&value);
    put(0, (-1_i32).to_ne_bytes());
    put(8, 12328_i32.to_ne_bytes());
    put(16, error.to_ne_bytes());
    put(24, kind.to_ne_bytes());
    put(28, max.to_ne_bytes());
    for (i, name) in names.iter().enumerate() {
        let at = 40 + i * 4096;
        bytes[at..at + name.len()].copy_from_slice(name.as_bytes());
    }
    bytes
}

/// The error with which the client fails if the server sends this response.
fn connect_error_for(bytes: Vec<u8>, dir: &TempShmDir) -> Error {
    let name = unique("fake");
    let listener = UnixListener::bind_addr(&address(&name)).unwrap();
    let server = std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        stream.read_exact(&mut [0; 24]).unwrap();
        stream.write_all(&bytes).unwrap();
        stream.shutdown(std::net::Shutdown::Write).unwrap();
        let _ = stream.read(&mut [0]);
    });
    let connect_options = ConnectOptions { shm_root: dir.0.clone(), ..options(MAX) };
    let error = BlockingClient::connect_with(&name, &connect_options).err();
    server.join().unwrap();
    error.expect("the answer should not be taken")
}

/// Creates the files of three valid ring buffers in `dir/home`, and returns their names.
fn create_valid_rings(dir: &TempShmDir) -> [String; 3] {
    let home = dir.0.join("home");
    fs::create_dir(&home).unwrap();
    ["request", "response", "event"].map(|ring| {
        let stem = home.join(ring);
        let stem = stem.to_str().unwrap();
        let mut header = vec![0; 8252];
        header[8..12].copy_from_slice(&(DATA as u32 / 4).to_ne_bytes());
        let data = format!("{stem}-data");
        header[4108..4108 + data.len()].copy_from_slice(data.as_bytes());
        fs::write(format!("{stem}-header"), header).unwrap();
        fs::write(data, vec![0; DATA as usize]).unwrap();
        stem.to_string()
    })
}

#[test]
fn answers_that_make_no_sense() {
    let dir = TempShmDir::new();
    let names = ["a", "b", "c"];
    assert!(matches!(connect_error_for(response(-13, 9, 0, names), &dir), Error::Refused(13)));
    assert!(matches!(connect_error_for(response(i32::MIN, 1, 0, names), &dir), Error::Refused(_)));
    for kind in [-1, 2, 3, 4, i32::MAX] {
        let error = connect_error_for(response(0, kind, MAX, names), &dir);
        assert!(matches!(error, Error::Malformed(_)), "{kind}: {error}");
    }
    for max in [0, 1, 12327] {
        let error = connect_error_for(response(0, 1, max, names), &dir);
        assert!(matches!(error, Error::Malformed(_)), "{max}: {error}");
    }
    for cut in [0, 24, 12327] {
        let error = connect_error_for(response(0, 1, MAX, names)[..cut].to_vec(), &dir);
        // The server then hangs up.
        assert!(matches!(error, Error::Disconnected(_)), "{cut}: {error}");
    }
}

#[test]
fn forbidden_file_names_are_rejected() {
    let dir = TempShmDir::new();
    let valid = create_valid_rings(&dir);
    let in_folder = |name: &str| format!("{}/{name}", dir.0.display());
    let (deep, up) = (in_folder("home/a/b"), in_folder("../request"));
    for astray in ["/etc/passwd", "/etc/qb", "", "request/../x", &deep, &up, &in_folder("home/..")]
    {
        let error = connect_error_for(response(0, 1, MAX, [astray, &valid[1], &valid[2]]), &dir);
        assert!(matches!(error, Error::Io(_) | Error::Disconnected(_)), "{astray}: {error}");
        let error = connect_error_for(response(0, 0, MAX, [astray, "/dev/shm/x", ""]), &dir);
        assert!(matches!(error, Error::Io(_) | Error::Disconnected(_)), "{astray}: {error}");
    }
}

#[test]
fn invalid_ring_files_are_refused() {
    let corrupt: [(&str, Corruption); 8] = [
        ("a link", |path| {
            fs::rename(path, format!("{path}.real")).unwrap();
            std::os::unix::fs::symlink(format!("{path}.real"), path).unwrap();
        }),
        ("a second name", |path| fs::hard_link(path, format!("{path}.too")).unwrap()),
        ("too short", |path| {
            fs::OpenOptions::new().write(true).open(path).unwrap().set_len(100).unwrap();
        }),
        ("a folder", |path| {
            fs::remove_file(path).unwrap();
            fs::create_dir(path).unwrap();
        }),
        ("a pipe", |path| {
            fs::remove_file(path).unwrap();
            nix::unistd::mkfifo(path, nix::sys::stat::Mode::S_IRWXU).unwrap();
        }),
        ("gone", |path| fs::remove_file(path).unwrap()),
        ("another user's", |path| {
            std::os::unix::fs::chown(path, Some(UNKNOWN_USER.uid), Some(UNKNOWN_USER.gid)).unwrap();
        }),
        ("a device", |path| {
            fs::remove_file(path).unwrap();
            std::os::unix::fs::symlink("/dev/zero", path).unwrap();
        }),
    ];
    for (what, corrupt) in corrupt {
        for file in ["request-header", "event-data"] {
            let dir = TempShmDir::new();
            let [a, b, c] = create_valid_rings(&dir);
            corrupt(dir.0.join("home").join(file).to_str().unwrap());
            let error = connect_error_for(response(0, 1, MAX, [&a, &b, &c]), &dir);
            assert!(matches!(error, Error::Io(_) | Error::Disconnected(_)), "{what}: {error}");
        }
    }
}

#[test]
fn rings_that_lie_about_their_size() {
    let dir = TempShmDir::new();
    let [a, b, c] = create_valid_rings(&dir);
    let header = format!("{b}-header");
    for words in [0, 1, 4095, 4097, u32::MAX] {
        let mut bytes = fs::read(&header).unwrap();
        bytes[8..12].copy_from_slice(&words.to_ne_bytes());
        fs::write(&header, bytes).unwrap();
        let error = connect_error_for(response(0, 1, MAX, [&a, &b, &c]), &dir);
        assert!(matches!(error, Error::Malformed(_)), "{words}: {error}");
    }
    fs::set_permissions(&header, PermissionsExt::from_mode(0o600)).unwrap();
}

#[test]
fn a_server_that_never_answers() {
    let name = unique("mute");
    let listener = UnixListener::bind_addr(&address(&name)).unwrap();
    let connect_options = ConnectOptions { timeout: Duration::from_millis(50), ..options(MAX) };
    assert!(matches!(BlockingClient::connect_with(&name, &connect_options), Err(Error::TimedOut)));
    assert!(matches!(
        block_on(AsyncClient::connect(&name, &connect_options)),
        Err(Error::TimedOut)
    ));
    drop(listener);
}

#[test]
fn requests_wait_while_the_server_holds_them_back() {
    for transport in [Transport::Shm, Transport::Socket] {
        let name = unique("wait");
        let service = Service::start(config(&name, transport), allow_all());
        block_on(async {
            let connect_options = ConnectOptions { queue_messages: 100, ..options(MAX) };
            let mut client = AsyncClient::connect(&name, &connect_options).await.unwrap();
            client.request(ASK_FLOW, &1_u32.to_ne_bytes()).await.unwrap();
            for i in 0..100 {
                client.send_request(i, &[0; 100]).unwrap();
            }
            assert!(matches!(client.send_request(0, &[]), Err(Error::Again)));
            assert_eq!(client.next_event().await, ClientEvent::Blocked);
            service.flow(0);
            let (mut next, mut writable) = (0, 0);
            while next < 100 || writable == 0 {
                match client.next_event().await {
                    ClientEvent::Frame(frame) => {
                        assert_eq!(frame.id, next);
                        next += 1;
                    }
                    ClientEvent::Writable => writable += 1,
                    other => panic!("{other:?}"),
                }
            }
            assert_eq!(writable, 1);
        });
    }
}

#[test]
fn statistics_count_connections_and_messages() {
    for transport in [Transport::Shm, Transport::Socket] {
        let name = unique("stats");
        let service = Service::start(config(&name, transport), allow_all());
        let mut client = BlockingClient::connect_with(&name, &options(MAX)).unwrap();
        for _ in 0..3 {
            client.request(1, &[0; 10], LONG).unwrap();
        }
        service.event(1, vec![0; 5]);
        service.event(2, vec![0; 5]);
        service.flow(1);
        service.flow(2);
        service.flow(2);
        let stats = service.stats().1[0];
        assert_eq!((stats.requests, stats.responses, stats.events), (3, 3, 2));
        assert_eq!((stats.bytes_received, stats.bytes_sent), (3 * 26, 3 * 34 + 2 * 29));
        assert_eq!((stats.flow_control_state, stats.flow_control_count), (2, 2));
        assert_eq!((stats.client_pid, stats.event_queue_length), (std::process::id(), 2));
        assert!(matches!(client.send_request(1, &[]), Ok(())), "2 lets ordinary clients send");
        service.flow(0);
        client.recv_response(LONG).unwrap();
        client.recv_event(LONG).unwrap();
        client.recv_event(LONG).unwrap();
        assert_eq!(service.stats().1[0].event_queue_length, 0);
        drop(client);
        eventually("the end", || service.stats().0.closed_connections == 1);
        assert_eq!(service.stats().0.active_connections, 0);
    }
}
