//! Clients that violate the protocol. Each loses only its own connection, while a well-behaved
//! client continues to be served.

use std::fs;
use std::io::{IoSlice, Read, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use nix::sys::socket::{ControlMessage, MsgFlags, sendmsg};
use qb_ipc::{
    BlockingClient, ConnectOptions, Event, Naming, Server, ServerConfig, Transport, allow_all,
};
use sansio::Rng;

use crate::support::logs;
use crate::support::raw::{RawClient, request, stream};
use crate::support::{
    LONG, Log, ROOT, Service, TempShmDir, UNKNOWN_USER, block_on, c_client, config, config_in,
    eventually, options, pattern, run_as, unique,
};

/// A client that keeps sending requests in a thread, and counts the responses.
struct HealthyClient {
    stop: Arc<AtomicBool>,
    served: Arc<AtomicU32>,
    thread: Option<JoinHandle<()>>,
}

impl HealthyClient {
    fn start(name: &str, options: ConnectOptions) -> Self {
        let (stop, served) = (Arc::<AtomicBool>::default(), Arc::<AtomicU32>::default());
        let mut client = BlockingClient::connect_with(name, &options).unwrap();
        let (stop_too, served_too) = (Arc::clone(&stop), Arc::clone(&served));
        let thread = std::thread::spawn(move || {
            while !stop_too.load(Ordering::Relaxed) {
                let count = served_too.load(Ordering::Relaxed);
                let body = pattern(count, count as usize % 3000);
                let answer = client.request(1, &body, LONG).unwrap();
                assert!(answer.body == body);
                served_too.store(count + 1, Ordering::Relaxed);
            }
        });
        Self { stop, served, thread: Some(thread) }
    }

    /// Waits until it has received further responses.
    fn check(&self) {
        let before = self.served.load(Ordering::Relaxed);
        eventually("the good client to be served", || {
            self.served.load(Ordering::Relaxed) > before + 1
                || self.thread.as_ref().unwrap().is_finished()
        });
        assert!(!self.thread.as_ref().unwrap().is_finished(), "the good client was disturbed");
    }
}

impl Drop for HealthyClient {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        let result = self.thread.take().unwrap().join();
        assert!(result.is_ok() || std::thread::panicking(), "the good client was disturbed");
    }
}

/// The client options for a service whose files are in `dir`.
fn options_in(dir: &TempShmDir) -> ConnectOptions {
    ConnectOptions { shm_root: dir.0.clone(), ..options(16384) }
}

/// Reads until the server hangs up.
fn until_closed(mut stream: &std::os::unix::net::UnixStream) {
    let mut rest = Vec::new();
    // A reset also means that the server has hung up.
    let _ = stream.read_to_end(&mut rest);
}

#[test]
fn handshakes_that_are_wrong_or_never_end() {
    let name = unique("shake");
    let mut config = config(&name, Transport::Shm);
    config.limits.handshake_timeout = Duration::from_millis(200);
    let service = Service::start(config, allow_all());
    let healthy = HealthyClient::start(&name, options(16384));
    for bad in [
        request(0, 24, 1),
        request(-2, 24, 1),
        request(-3, 24, 1),
        request(i32::MIN, 24, 1),
        request(-1, 0, 1),
        request(-1, -24, 1),
        request(-1, i32::MAX, 1),
    ] {
        let mut stream = stream(&name);
        stream.write_all(&bad).unwrap();
        until_closed(&stream);
    }
    for len in [0, 1, 23] {
        let mut stream = stream(&name);
        stream.write_all(&request(-1, 24, 1)[..len]).unwrap();
        until_closed(&stream);
    }
    let mut half = stream(&name);
    half.write_all(&[0xff]).unwrap();
    drop(half);
    healthy.check();
    eventually("handshakes to fail", || service.stats().0.failed_handshakes == 11);
    assert_eq!(service.accepted(), 1);
}

#[test]
fn a_slow_handshake_still_succeeds() {
    let name = unique("slow");
    let _service = Service::start(config(&name, Transport::Shm), allow_all());
    let mut stream = stream(&name);
    for byte in request(-1, 24, 1) {
        stream.write_all(&[byte]).unwrap();
        std::thread::yield_now();
    }
    let mut answer = vec![0; qb_ipc::CONNECTION_RESPONSE_SIZE];
    stream.read_exact(&mut answer).unwrap();
    assert_eq!(qb_ipc::decode_connection_response(&answer).unwrap().error, 0);
}

/// The number of this process's descriptors, including the server's, that refer to `target`.
fn descriptors_to(target: &str) -> usize {
    let entries = fs::read_dir("/proc/self/fd").unwrap().flatten();
    let links = entries.filter_map(|entry| fs::read_link(entry.path()).ok());
    links.filter(|link| link.to_string_lossy().contains(target)).count()
}

#[test]
fn descriptors_sent_along_are_not_kept() {
    for count in [1_usize, 4, 5, 200] {
        let (name, dir) = (unique("rights"), TempShmDir::new());
        let service = Service::start(config(&name, Transport::Shm), allow_all());
        let gift = fs::File::create(dir.0.join("gift")).unwrap();
        let path = dir.0.join("gift").display().to_string();
        let fds = vec![gift.as_raw_fd(); count];
        for _ in 0..10 {
            let mut stream = stream(&name);
            let part = request(-1, 24, 12328);
            let slices = [IoSlice::new(&part[..20])];
            let rights = [ControlMessage::ScmRights(&fds)];
            sendmsg::<()>(stream.as_raw_fd(), &slices, &rights, MsgFlags::empty(), None).unwrap();
            stream.write_all(&part[20..]).unwrap();
            let mut answer = vec![0; qb_ipc::CONNECTION_RESPONSE_SIZE];
            stream.read_exact(&mut answer).unwrap();
            assert_eq!(qb_ipc::decode_connection_response(&answer).unwrap().error, 0);
        }
        assert_eq!(descriptors_to(&path), 1, "{count} sent along");
        HealthyClient::start(&name, options(16384)).check();
        drop(service);
    }
}

#[test]
fn unfinished_handshakes_make_room_for_others() {
    let name = unique("many");
    let mut config = config(&name, Transport::Shm);
    config.limits.handshakes = 8;
    let service = Service::start(config, allow_all());
    let held: Vec<_> = (0..50).map(|_| stream(&name)).collect();
    HealthyClient::start(&name, options(16384)).check();
    assert!(service.stats().0.over_limit >= 42);
    drop(held);
}

#[test]
fn too_much_is_refused_by_number() {
    logs::capture();
    let name = unique("huge");
    let mut config = config(&name, Transport::Shm);
    config.limits.connections_per_user = 2;
    config.limits.connections = 3;
    config.limits.reserved_for_root = 1;
    config.limits.shared_bytes_per_user = 2 << 20;
    let service = Service::start(config, allow_all());
    for max in [u32::MAX, u32::MAX - 13, (64 << 20) + 1] {
        assert_eq!(
            RawClient::connect(&name, max).response.error,
            -(nix::errno::Errno::EMSGSIZE as i32)
        );
    }
    let connect = |user: crate::support::User, max: &str| {
        let mut client = c_client(&["-u", &user.spec(), &name, max, "hold"]);
        let line = client.line();
        (client, line)
    };
    let (_, line) = connect(UNKNOWN_USER, "1048576");
    assert_eq!(line, "connect failed 12", "three rings of 1 MiB are more than 2 MiB");
    let held: Vec<_> = (0..2).map(|_| connect(UNKNOWN_USER, "1")).collect();
    assert!(held.iter().all(|(_, line)| line == "connected 12328"), "{:?}", held[0].1);
    assert_eq!(connect(UNKNOWN_USER, "1").1, "connect failed 24", "two of a user");
    let other = connect(crate::support::member(), "1");
    assert_eq!(other.1, "connected 12328");
    assert_eq!(connect(crate::support::hacluster(), "1").1, "connect failed 24", "three in all");
    let root = connect(ROOT, "1");
    assert_eq!(root.1, "connected 12328", "user 0 has a reserve");
    assert_eq!(connect(ROOT, "1").1, "connect failed 24", "of one");
    assert_eq!(service.stats().0.over_limit, 3 + 1 + 3);
    let lines = logs::about(&name).join("\n");
    for limit in [
        "67108864 bytes per message",
        "2097152 bytes of shared memory per user",
        "2 connections per user",
        "3 connections per service",
    ] {
        assert!(lines.contains(&format!("the limit is {limit}")), "{limit}: {lines}");
    }
}

#[test]
fn requests_with_impossible_sizes_and_ids() {
    let name = unique("sizes");
    let service = Service::start(config(&name, Transport::Shm), allow_all());
    let healthy = HealthyClient::start(&name, options(16384));
    type BadRequest = Box<dyn Fn(&mut RawClient)>;
    let message = |id, size, len| -> BadRequest { Box::new(move |raw| raw.message(id, size, len)) };
    let chunk = |state, len| -> BadRequest { Box::new(move |raw| raw.chunk(state, len, &[0; 64])) };
    let mut bad_requests: Vec<BadRequest> = Vec::new();
    for size in [i32::MIN, -1, 0, 1, 15, 33, 12329, i32::MAX] {
        bad_requests.push(message(1, size, 32));
    }
    for id in [-1, -2, -4, i32::MIN] {
        bad_requests.push(message(id, 32, 32));
    }
    for len in [0, 1, 15, 12329, 16384, 0x7fff_ffff, u32::MAX - 11, u32::MAX] {
        bad_requests.push(message(1, 16, len));
    }
    for state in [0, 0xA110_CED0, 0xD0D0_D0D0, u32::MAX] {
        bad_requests.push(chunk(state, 32));
    }
    let count = bad_requests.len();
    for bad_request in bad_requests {
        let mut raw = RawClient::connect(&name, 12328);
        bad_request(&mut raw);
        until_closed(&raw.stream);
    }
    service.wait_closed(count);
    for why in service.closed() {
        assert!(why.starts_with("protocol error from the client: "), "{why}");
    }
    RawClient::connect(&name, 12328).message(-3, 16, 16);
    assert_eq!(service.wait_closed(count + 1), "the client disconnected");
    healthy.check();
}

#[test]
fn datagrams_with_invalid_sizes_or_senders_are_rejected() {
    let name = unique("dgram");
    let service = Service::start(config(&name, Transport::Socket), allow_all());
    let healthy = HealthyClient::start(&name, options(16384));
    let datagram = |id: i32, size: i32, len: usize| {
        let mut bytes = vec![0; len];
        bytes.resize(len.max(12), 0);
        bytes[..4].copy_from_slice(&id.to_ne_bytes());
        bytes[8..12].copy_from_slice(&size.to_ne_bytes());
        bytes.truncate(len);
        bytes
    };
    let mut bad_requests = vec![datagram(-1, 16, 16), datagram(i32::MIN, 16, 16), vec![0; 20_000]];
    for size in [i32::MIN, -1, 0, 15, 33, i32::MAX] {
        bad_requests.push(datagram(1, size, 32));
    }
    for len in [1, 8, 15] {
        bad_requests.push(datagram(1, 16, len));
    }
    let count = bad_requests.len();
    for bad_request in &bad_requests {
        let raw = RawClient::connect(&name, 12328);
        let socket = std::os::unix::net::UnixDatagram::unbound().unwrap();
        socket
            .connect_addr(&crate::support::raw::address(&format!(
                "{}-request",
                raw.response.response
            )))
            .unwrap();
        socket.send(bad_request).unwrap();
        until_closed(&raw.stream);
    }
    service.wait_closed(count);
    // A datagram from another user that knows the socket's name is ignored.
    let raw = RawClient::connect(&name, 12328);
    let target = format!("{}-request", raw.response.response);
    let sent = run_as(UNKNOWN_USER, |_| {
        let socket = std::os::unix::net::UnixDatagram::unbound().unwrap();
        socket.connect_addr(&crate::support::raw::address(&target)).unwrap();
        format!("{:?}", socket.send(&datagram(crate::support::ASK_CLOSE, 16, 16)).is_ok())
    });
    assert_eq!(sent.finish(), "true");
    healthy.check();
    assert_eq!(service.closed().len(), count, "another user closed a client's connection");
}

#[test]
fn a_client_that_never_reads_is_dropped_with_one_line() {
    logs::capture();
    for transport in [Transport::Shm, Transport::Socket] {
        let name = unique("deaf");
        let mut config = config(&name, transport);
        config.limits.queue_bytes = 1 << 20;
        config.limits.queue_messages = 300;
        let service = Service::start(config, allow_all());
        let mut non_reader = c_client(&["-u", &UNKNOWN_USER.spec(), &name, "16384", "hold"]);
        non_reader.expect("connected 16384");
        for i in 0..20_000 {
            service.event(i, vec![0; 1000]);
            if i % 100 == 0 && !service.closed().is_empty() {
                break;
            }
        }
        assert_eq!(service.wait_closed(1), "the client is not reading its messages");
        // Let the service process the remaining broadcasts, so that the next client does not get
        // them.
        service.stats();
        service.wait_for(|entry| matches!(entry, Log::Blocked(_)));
        let lines = logs::about(&name);
        assert_eq!(lines.len(), 1, "{lines:#?}");
        let line = &lines[0];
        for part in [
            format!("pid={}", non_reader.pid()),
            format!("uid={}", UNKNOWN_USER.uid),
            format!("dropping client {} of {name}", non_reader.pid()),
        ] {
            assert!(line.contains(&part), "{part} is not in {line}");
        }
        HealthyClient::start(&name, options(16384)).check();
    }
}

/// Each client stays within its own limit, and only the total is exceeded.
#[test]
fn clients_that_never_read_are_bounded_by_the_total_queue_limit() {
    let name = unique("deaf-all");
    let mut config = config(&name, Transport::Socket);
    config.limits.queue_bytes_total = 1 << 20;
    let service = Service::start(config, allow_all());
    let mut non_reader: Vec<_> = (0..3)
        .map(|_| {
            let mut client = c_client(&[&name, "16384", "hold"]);
            client.expect("connected 16384");
            client
        })
        .collect();
    for i in 0..20_000 {
        service.event(i, vec![0; 1000]);
        if i % 100 == 0 && !service.closed().is_empty() {
            break;
        }
    }
    assert_eq!(service.wait_closed(1), "the client is not reading its messages");
    non_reader.clear();
}

#[test]
fn files_truncated_at_any_moment() {
    let name = unique("cut");
    let service = Service::start(config(&name, Transport::Shm), allow_all());
    let healthy = HealthyClient::start(&name, options(16384));
    let mut closed = 0;
    for ring in ["request", "response", "event"] {
        for part in ["header", "data"] {
            for len in [0, 100, 4096, 8192] {
                let mut raw = RawClient::connect(&name, 12328);
                raw.file(ring, part).set_len(len).unwrap();
                // Make the server touch the files for a request, its response and an event.
                if part == "data" || ring != "request" {
                    raw.file("request", "header").write_all_at(&1_u32.to_ne_bytes(), 8208).unwrap();
                }
                let _ = raw.stream.write_all(&[1; 3]);
                service.event(1, vec![1; 9000]);
                drop(raw);
                closed += 1;
                service.wait_closed(closed);
            }
        }
    }
    healthy.check();
}

#[test]
fn a_disconnect_detected_while_notifying_is_reported() {
    let (name, dir) = (unique("found"), TempShmDir::new());
    let config = config_in(&name, Transport::Shm, &dir);
    crate::support::block_on(async {
        let mut server = Server::listen(config, allow_all()).unwrap();
        let client = std::thread::spawn(move || RawClient::connect(&name, 12328));
        let Event::Accepted { conn, .. } = server.next_event().await else { panic!("accepted") };
        let raw = client.join().unwrap();
        // Let the server handle everything that is pending.
        let quiet = tokio::time::timeout(Duration::from_millis(50), server.next_event()).await;
        assert!(quiet.is_err());
        server.send_event(conn, 1, 0, &[1; 100]).unwrap();
        drop(raw);
        // Nothing else polls the server, so it must report the disconnect without another wake-up.
        tokio::select! {
            biased;
            () = tokio::time::sleep(Duration::from_secs(4)) => panic!("no disconnect was reported"),
            event = server.next_event() => assert!(matches!(event, Event::Closed { .. }), "{event:?}"),
        }
    });
}

#[test]
fn files_unlinked_renamed_or_replaced() {
    let (name, dir) = (unique("gone"), TempShmDir::new());
    let victim = dir.0.join("victim");
    let service = Service::start(config_in(&name, Transport::Shm, &dir), allow_all());
    fs::write(&victim, "untouched").unwrap();
    let mut closed = 0;
    for what in 0..5 {
        let raw = RawClient::connect(&name, 12328);
        let path = raw.path("request", "data");
        let home = std::path::Path::new(&path).parent().unwrap().to_path_buf();
        match what {
            0 => fs::remove_file(&path).unwrap(),
            1 => {
                fs::remove_file(&path).unwrap();
                std::os::unix::fs::symlink(&victim, &path).unwrap();
            }
            2 => fs::rename(&home, dir.0.join("moved")).unwrap(),
            3 => {
                fs::rename(&home, dir.0.join("moved2")).unwrap();
                std::os::unix::fs::symlink(&dir.0, &home).unwrap();
            }
            _ => fs::create_dir(home.join("mine")).unwrap(),
        }
        service.event(1, vec![1; 100]);
        drop(raw);
        closed += 1;
        service.wait_closed(closed);
    }
    assert_eq!(fs::read_to_string(&victim).unwrap(), "untouched");
    HealthyClient::start(&name, options_in(&dir)).check();
}

/// Writes random words to random offsets of the client's files, and sends notifications.
fn scribble(rng: &mut Rng, raw: &mut RawClient) {
    let rings = ["request", "response", "event"];
    for _ in 0..1 + rng.below(20) {
        let ring = rings[rng.below(3) as usize];
        let part = if rng.below(2) == 0 { "header" } else { "data" };
        let Ok(file) = fs::OpenOptions::new().write(true).open(raw.path(ring, part)) else {
            return;
        };
        // The offsets of the cursors, word size, reference count, semaphore and flow control level.
        let fields = [0, 4, 8, 8204, 8208, 8212, 8216, 8240];
        let at = if part == "header" && rng.below(4) > 0 {
            fields[rng.below(8) as usize]
        } else {
            rng.below(16384) & !3
        };
        let interesting =
            [0, 1, 2, 16, 4095, 4096, 0x7fff_ffff, u32::MAX, 0xA1A1_A1A1, 0xA110_CED0];
        let word = match rng.below(3) {
            0 => u32::try_from(rng.below(1 << 32)).unwrap(),
            _ => interesting[rng.below(10) as usize],
        };
        match rng.below(40) {
            0 => drop(file.set_len(rng.below(20_000))),
            1 => drop(fs::remove_file(raw.path(ring, part))),
            _ => drop(file.write_all_at(&word.to_ne_bytes(), at)),
        }
        if rng.below(2) == 0 {
            let _ = raw.stream.write_all(&[1]);
        }
    }
}

#[test]
fn corrupted_shared_memory_does_not_affect_other_clients() {
    let name = unique("scribble");
    let service = Service::start(config(&name, Transport::Shm), allow_all());
    let healthy = HealthyClient::start(&name, options(16384));
    for seed in 0..400 {
        let mut rng = Rng::new(seed);
        let mut raw = RawClient::connect(&name, 12328);
        raw.stream.set_nonblocking(true).unwrap();
        for round in 0..5 {
            if rng.below(2) == 0 {
                raw.message(1, 32, 32);
            }
            scribble(&mut rng, &mut raw);
            if round % 2 == 0 {
                service.event(round, vec![3; 500]);
            }
        }
        if seed % 50 == 0 {
            healthy.check();
        }
    }
    service.wait_closed(400);
    healthy.check();
}

#[test]
fn a_scribbled_control_file_hurts_only_its_owner() {
    let name = unique("control");
    let service = Service::start(config(&name, Transport::Socket), allow_all());
    let healthy = HealthyClient::start(&name, options(16384));
    for seed in 0..100 {
        let mut rng = Rng::new(seed);
        let raw = RawClient::connect(&name, 12328);
        let control = fs::OpenOptions::new().write(true).open(&raw.response.request).unwrap();
        for _ in 0..5 {
            let word = u32::try_from(rng.below(1 << 32)).unwrap();
            control.write_all_at(&word.to_ne_bytes(), rng.below(6) * 4).unwrap();
            service.event(1, vec![3; 50]);
        }
        control.set_len(rng.below(2) * 24).unwrap();
        service.event(1, vec![3; 50]);
    }
    service.wait_closed(100);
    healthy.check();
}

#[test]
fn a_thousand_clients_connect_and_disconnect() {
    for transport in [Transport::Shm, Transport::Socket] {
        let (name, dir) = (unique("crowd"), TempShmDir::new());
        let service = Service::start(config_in(&name, transport, &dir), allow_all());
        let healthy = HealthyClient::start(&name, options_in(&dir));
        for _ in 0..1000 {
            assert_eq!(RawClient::connect(&name, 12328).response.error, 0);
        }
        service.wait_closed(1000);
        healthy.check();
        drop(healthy);
        eventually("all folders to go", || dir.entries().is_empty());
        assert_eq!(service.stats().0.closed_connections, 1001);
    }
}

#[test]
fn a_flood_of_notifications_starves_no_client() {
    let name = unique("flood");
    let service = Service::start(config(&name, Transport::Shm), allow_all());
    let healthy = HealthyClient::start(&name, options(16384));
    let mut raw = RawClient::connect(&name, 12328);
    let stop = Arc::<AtomicBool>::default();
    let stopped = Arc::clone(&stop);
    let flood = std::thread::spawn(move || {
        while !stopped.load(Ordering::Relaxed) && raw.stream.write_all(&[1; 4096]).is_ok() {}
    });
    for _ in 0..20 {
        healthy.check();
        service.stats();
    }
    stop.store(true, Ordering::Relaxed);
    flood.join().unwrap();
}

#[test]
fn foreign_things_in_the_socket_files_place() {
    let dir = TempShmDir::new();
    let config = |name: &str| ServerConfig {
        naming: Naming::Filesystem(dir.0.clone()),
        ..config_in(name, Transport::Shm, &dir)
    };
    let listen =
        |name: &str| block_on(async { Server::listen(config(name), allow_all()).map(drop) });
    fs::write(dir.0.join("file"), "foreign").unwrap();
    std::os::unix::fs::symlink("file", dir.0.join("link")).unwrap();
    fs::create_dir(dir.0.join("folder")).unwrap();
    for name in ["file", "link", "folder"] {
        let error = listen(name).unwrap_err();
        assert_eq!(error.kind(), std::io::ErrorKind::AlreadyExists, "{name}: {error}");
        assert!(error.to_string().contains("not a socket"), "{error}");
    }
    assert_eq!(fs::read_to_string(dir.0.join("file")).unwrap(), "foreign");
    let service = Service::start(config("taken"), allow_all());
    let error = listen("taken").unwrap_err();
    assert_eq!(error.kind(), std::io::ErrorKind::AddrInUse, "{error}");
    drop(service);
    assert!(!dir.0.join("taken").exists());
    drop(std::os::unix::net::UnixListener::bind(dir.0.join("stale")).unwrap());
    listen("stale").unwrap();
    let name = unique("abstract");
    let _service = Service::start(crate::support::config(&name, Transport::Shm), allow_all());
    let taken = crate::support::config(&name, Transport::Shm);
    let error = block_on(async { Server::listen(taken, allow_all()).map(drop) }).unwrap_err();
    assert_eq!(error.kind(), std::io::ErrorKind::AddrInUse, "{error}");
}
