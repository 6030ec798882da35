//! Accepts streams and runs their handshakes, within bounds that a flood cannot exceed (RTP-7).

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use sansio::edge::{Level, ListenerId, Security};
use socket2::{Domain, Socket, Type};
use tls::{Error, HANDSHAKE_TIMEOUT, Role};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{AbortHandle, JoinHandle, JoinSet};

use super::events::{ListenerEvent, Reporter};
use super::setup::{Setup, Target};

/// How many handshakes a listener runs at a time.
const MAX_HANDSHAKES: usize = 128;

const BACKLOG: i32 = 1024;

/// How long to wait after `accept` fails for lack of descriptors or memory. The kernel gives no
/// notice when they are available again.
const ACCEPT_RETRY: Duration = Duration::from_millis(100);

/// Runs a listener until its task is aborted. It first waits for the `stopped` listeners to end,
/// because one of them may still hold the port.
pub(super) async fn run(
    setup: Setup,
    target: Target,
    stopped: Vec<JoinHandle<()>>,
    reporter: Reporter<ListenerId>,
) {
    for task in stopped {
        let _ = task.await;
    }
    match open(&setup, &target).await {
        Ok(listener) => {
            reporter.report(ListenerEvent::Listening).await;
            accept_forever(&setup, &target, &listener, &reporter).await;
        }
        Err(error) => {
            let why = format!("cannot listen on {target}: {error}");
            reporter.report(ListenerEvent::Failed(why)).await;
        }
    }
}

/// Chooses the connection to drop, and returns its index: the oldest of the address with the most
/// connections. A flood thus displaces its own connections before those of other hosts.
pub(super) fn choose_victim<T>(oldest_first: &[(T, IpAddr)]) -> Option<usize> {
    let mut counts = BTreeMap::<IpAddr, usize>::new();
    oldest_first.iter().for_each(|(_, address)| *counts.entry(*address).or_default() += 1);
    let max = counts.values().max()?;
    oldest_first.iter().position(|(_, address)| counts[address] == *max)
}

async fn open(setup: &Setup, target: &Target) -> Result<TcpListener, Error> {
    // Prepare a trial connection, which reveals a broken setup at once. A missing key is only a
    // warning, because it may be installed later.
    let context = format!("Listener on {target}");
    match setup.prepare(Role::Server, target.security, &context).await {
        Ok(_) => {}
        Err(error @ Error::NoKey(_)) => {
            setup.problem_log.log(Level::Warning, &format!("{context}: {error}"));
        }
        Err(error) => return Err(error),
    }
    let mut addresses = match &target.host {
        Some(host) => setup.resolver.resolve(host, target.port).await?,
        None => vec![
            (Ipv6Addr::UNSPECIFIED, target.port).into(),
            (Ipv4Addr::UNSPECIFIED, target.port).into(),
        ],
    };
    // Upstream prefers IPv6 too, and listens on the first address that works.
    addresses.sort_by_key(SocketAddr::is_ipv4);
    let mut outcome = Err(io::ErrorKind::AddrNotAvailable.into());
    for address in addresses {
        outcome = bind(address);
        // Falling back from a port that is in use would hide the conflict.
        if !outcome.as_ref().is_err_and(|error| error.kind() != io::ErrorKind::AddrInUse) {
            break;
        }
    }
    Ok(outcome?)
}

fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    // `Socket::new` sets close-on-exec.
    let socket = Socket::new(Domain::for_address(address), Type::STREAM.nonblocking(), None)?;
    socket.set_reuse_address(true)?;
    if address.is_ipv6() {
        socket.set_only_v6(false)?;
    }
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    TcpListener::from_std(socket.into())
}

async fn accept_forever(
    setup: &Setup,
    target: &Target,
    listener: &TcpListener,
    reporter: &Reporter<ListenerId>,
) {
    // Dropping the set, when the listener stops, aborts the handshakes.
    let mut tasks = JoinSet::new();
    let mut pending: Vec<(AbortHandle, IpAddr)> = Vec::new();
    loop {
        let accepted = listener.accept().await;
        while tasks.try_join_next().is_some() {}
        pending.retain(|(task, _)| !task.is_finished());
        match accepted {
            Ok((socket, peer)) => {
                if pending.len() >= MAX_HANDSHAKES {
                    evict(setup, &mut pending);
                }
                let (peer, security) = (peer.ip().to_canonical(), target.security);
                let task = admit(setup.clone(), socket, peer, security, reporter.clone());
                pending.push((tasks.spawn(task), peer));
            }
            Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => {}
            Err(error) => {
                let text = format!("Cannot accept a connection on {target}: {error}");
                setup.disconnect_log.log(Level::Error, &text);
                if !evict(setup, &mut pending) {
                    tokio::time::sleep(ACCEPT_RETRY).await;
                }
            }
        }
        // Handshakes advance, and evicted ones release their sockets, before the next accept.
        tokio::task::yield_now().await;
    }
}

/// Aborts one handshake, and returns false if there is none.
fn evict(setup: &Setup, pending: &mut Vec<(AbortHandle, IpAddr)>) -> bool {
    let Some(index) = choose_victim(pending) else { return false };
    let (task, peer) = pending.remove(index);
    task.abort();
    let text = format!("Dropped the connection from {peer}: too many handshakes are pending");
    setup.disconnect_log.log(Level::Warning, &text);
    true
}

/// Runs the handshake of an accepted connection, and reports the stream to the loop or logs the
/// failure.
async fn admit(
    setup: Setup,
    socket: TcpStream,
    peer: IpAddr,
    security: Security,
    reporter: Reporter<ListenerId>,
) {
    let handshake = async {
        // Wait for the first byte, so that a silent peer costs neither a TLS session nor a key
        // read.
        if security != Security::Clear && socket.peek(&mut [0]).await? == 0 {
            return Err(Error::Closed);
        }
        let context = format!("Connection from {peer}");
        let connection = setup.prepare(Role::Server, security, &context).await?;
        setup.handshake(socket, connection).await
    };
    let outcome = tokio::time::timeout(HANDSHAKE_TIMEOUT, handshake).await;
    match outcome.unwrap_or(Err(Error::TimedOut)) {
        Ok(stream) => reporter.report(ListenerEvent::Accepted(stream)).await,
        Err(error @ (Error::Closed | Error::TimedOut | Error::Io(_))) => {
            let text = format!("The connection from {peer} ended during its handshake: {error}");
            setup.disconnect_log.log(Level::Notice, &text);
        }
        Err(error) => {
            let text = format!("Rejected the connection from {peer}: {error}");
            setup.problem_log.log(Level::Error, &text);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_busiest_address_loses_its_oldest_connection() {
        let victim = |hosts: &[u8]| {
            let entries = hosts.iter().map(|host| ((), IpAddr::from([127, 0, 0, *host])));
            choose_victim(&entries.collect::<Vec<_>>())
        };
        assert_eq!(victim(&[1, 2, 3, 2]), Some(1));
        assert_eq!(victim(&[3, 2, 1]), Some(0));
        assert_eq!(victim(&[]), None);
    }
}
