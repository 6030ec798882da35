//! A server that has nothing to do lets its task sleep.

use std::io::Read;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Wake, Waker};

use qb_ipc::{Event, Server, Transport, allow_all};

use crate::support::raw::RawClient;
use crate::support::{block_on, config, unique};

#[derive(Default)]
struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

#[test]
fn the_server_sleeps_after_a_response_sent_the_outstanding_notifications() {
    const EVENTS: usize = 5000;
    let name = unique("idle");
    block_on(async {
        let mut server = Server::listen(config(&name, Transport::Shm), allow_all()).unwrap();
        let client = std::thread::spawn(move || RawClient::connect(&name, 1 << 20));
        let Event::Accepted { conn, .. } = server.next_event().await else { panic!("no client") };
        let mut client = client.join().unwrap();
        for _ in 0..EVENTS {
            server.send_event(conn, 1, 0, b"").unwrap();
            server.flush_notifications();
        }
        let notified = client.stream.read(&mut [0; EVENTS]).unwrap();
        assert!(notified < EVENTS, "the stream never filled up");
        server.send_event(conn, 1, 0, b"").unwrap();
        server.respond(conn, 1, 0, b"").unwrap();
        client.stream.read_exact(&mut vec![0; EVENTS + 1 - notified]).unwrap();

        tokio::task::yield_now().await;
        let woken = Arc::new(Woken::default());
        let waker = Waker::from(Arc::clone(&woken));
        assert!(server.poll_event(&mut Context::from_waker(&waker)).is_pending());
        assert!(!woken.0.load(Ordering::Relaxed), "the server asks to be polled again");
    });
}
