//! A client that sends faster than it reads is slowed down, and never deadlocked.

use std::time::Duration;

use qb_ipc::{BlockingClient, BrakeLimits, Error, Transport, allow_all};

use crate::support::{Service, config, eventually, options, unique};

const REQUESTS: u64 = 1000;
const ECHO: i32 = 1000;
const WAIT: Option<Duration> = Some(Duration::from_secs(60));

/// A client that has sent many requests, and then read a few of the responses.
fn client_with_backlog(timeout: Duration) -> (Service, BlockingClient) {
    let name = unique("brake");
    let mut config = config(&name, Transport::Shm);
    config.limits.brake = Some(BrakeLimits { requests: 100, timeout });
    let service = Service::start(config, allow_all());
    let mut client = BlockingClient::connect_with(&name, &options(16384)).unwrap();
    client.set_flow_control_max(2);
    let mut sent = 0;
    while sent < REQUESTS {
        match client.send_request(ECHO, &[0; 1000]) {
            Ok(()) => sent += 1,
            Err(Error::Again) => std::thread::yield_now(),
            Err(error) => panic!("{error}"),
        }
    }
    eventually("all requests", || service.stats().1[0].requests == REQUESTS);
    assert_eq!(service.stats().1[0].flow_control_count, 0);
    read(&mut client, 10);
    (service, client)
}

fn read(client: &mut BlockingClient, count: u64) {
    for _ in 0..count {
        assert_eq!(client.recv_response(WAIT).unwrap().id, ECHO);
    }
}

/// [CPG-12]
#[test]
fn a_client_cannot_send_until_it_has_caught_up() {
    let (service, mut client) = client_with_backlog(Duration::from_hours(1));
    eventually("the brake", || service.stats().1[0].flow_control_state == 2);
    assert!(matches!(client.send_request(ECHO, &[]), Err(Error::Again)));
    read(&mut client, REQUESTS - 10);
    eventually("the release", || service.stats().1[0].flow_control_state == 0);
    client.send_request(ECHO, &[]).unwrap();
    read(&mut client, 1);
}

/// [CPG-12]
#[test]
fn a_client_that_stops_reading_can_send_again() {
    let (service, mut client) = client_with_backlog(Duration::from_millis(10));
    eventually("the brake and its release", || service.stats().1[0].flow_control_count == 2);
    client.send_request(ECHO, &[]).unwrap();
    read(&mut client, REQUESTS - 9);
}
