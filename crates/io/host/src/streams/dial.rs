//! Establishes an outgoing stream.

use std::net::SocketAddr;
use std::time::Duration;

use sansio::edge::Conn;
use tls::{Error, HANDSHAKE_TIMEOUT, Role};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::{Instant, timeout};

use super::events::{Reporter, StreamEvent};
use super::setup::{Established, Setup, Target};

/// The step that a dial has reached, for its error message.
#[derive(Clone, Copy)]
enum DialStep {
    ReadKey,
    Resolve,
    Connect,
    Handshake,
}

pub(super) async fn run(setup: Setup, target: Target, limit: Duration, reporter: Reporter<Conn>) {
    let mut step = DialStep::Connect;
    let outcome = timeout(limit, establish(&setup, &target, limit, &mut step)).await;
    let event = match outcome.unwrap_or(Err(Error::TimedOut)) {
        Ok(stream) => StreamEvent::Dialed(stream),
        Err(error) => {
            let step = match (&error, step) {
                (Error::TimedOut, DialStep::ReadKey) => " while reading the key",
                (Error::TimedOut, DialStep::Resolve) => " while resolving the name",
                (Error::TimedOut, DialStep::Handshake) => " during the TLS handshake",
                // A peer without a usable key closes the connection before it has read anything.
                (Error::Io(_), DialStep::Handshake) => {
                    " during the TLS handshake; see that node's log, and check that it has the key"
                }
                _ => "",
            };
            let why = format!("cannot connect to {target}: {error}{step}");
            StreamEvent::DialFailed(error.dial_error(), why)
        }
    };
    reporter.report(event).await;
}

/// Reads the key, resolves the name, connects and completes the handshake. `step` is set to the
/// current step, so that the caller can name it in an error message.
async fn establish(
    setup: &Setup,
    target: &Target,
    limit: Duration,
    step: &mut DialStep,
) -> Result<Box<Established>, Error> {
    let started = Instant::now();
    *step = DialStep::ReadKey;
    let context = format!("Connection to {target}");
    let connection = setup.prepare(Role::Client, target.security, &context).await?;
    *step = DialStep::Resolve;
    let host = target.host.as_deref().unwrap_or_default();
    let addresses = setup.resolver.resolve(host, target.port).await?;
    *step = DialStep::Connect;
    let socket = connect_any(&addresses, limit.saturating_sub(started.elapsed())).await?;
    *step = DialStep::Handshake;
    let handshake = timeout(HANDSHAKE_TIMEOUT, setup.handshake(socket, connection));
    handshake.await.unwrap_or(Err(Error::TimedOut))
}

/// Tries each address with an equal share of the remaining time, so that one that drops packets
/// cannot use up all of it.
async fn connect_any(addresses: &[SocketAddr], limit: Duration) -> Result<TcpStream, Error> {
    let started = Instant::now();
    let mut failure = Error::TimedOut;
    for (index, address) in addresses.iter().enumerate() {
        let untried = u32::try_from(addresses.len() - index).unwrap_or(u32::MAX);
        let share = limit.saturating_sub(started.elapsed()) / untried;
        match timeout(share, connect(*address)).await {
            Ok(Ok(socket)) => return Ok(socket),
            Ok(Err(error)) => failure = error.into(),
            Err(_) => failure = Error::TimedOut,
        }
    }
    Err(failure)
}

async fn connect(address: SocketAddr) -> std::io::Result<TcpStream> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    // [RTP-9] The kernel must not retransmit requests once this process has given up or died.
    // The option is set first, so that it also covers a dial that is cancelled while it connects.
    socket2::SockRef::from(&socket).set_linger(Some(Duration::ZERO))?;
    socket.connect(address).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_next_address_is_tried_after_a_refusal() {
        let [closed, open] = [(); 2].map(|()| TcpSocket::new_v4().unwrap());
        let addresses = [&closed, &open].map(|socket| {
            socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
            socket.local_addr().unwrap()
        });
        let _listener = open.listen(1).unwrap();
        let socket = connect_any(&addresses, Duration::from_secs(30)).await.unwrap();
        assert_eq!(socket.peer_addr().unwrap(), addresses[1]);
    }
}
