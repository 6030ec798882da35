//! The service manager's notification protocol (`sd_notify(3)`): one datagram
//! to the socket that `NOTIFY_SOCKET` names.

use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::{env, io};

use crate::clock;

/// A state that is reported to the service manager. The log shows its `Debug` text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ServiceState {
    /// The daemon serves clients.
    Ready,
    /// The configuration is being reloaded. `Ready` follows.
    Reloading,
    Stopping,
}

/// The connection to the service manager. It does nothing if `NOTIFY_SOCKET` is not set.
#[derive(Debug, Default)]
pub(crate) struct Notifier {
    socket: Option<(UnixDatagram, SocketAddr)>,
}

impl Notifier {
    pub(crate) fn from_env() -> io::Result<Self> {
        let Some(name) = env::var_os("NOTIFY_SOCKET").filter(|name| !name.is_empty()) else {
            return Ok(Self::default());
        };
        let to = match name.as_bytes() {
            [b'@', rest @ ..] => SocketAddr::from_abstract_name(rest)?,
            path => SocketAddr::from_pathname(std::ffi::OsStr::from_bytes(path))?,
        };
        let socket = UnixDatagram::unbound()?;
        socket.set_nonblocking(true)?;
        Ok(Self { socket: Some((socket, to)) })
    }

    /// Reports a state without blocking. If the manager's socket is full, as it can be at boot, a
    /// thread delivers `Ready` later, and any other report is lost.
    pub(crate) fn notify(&self, state: ServiceState) {
        let Some((socket, to)) = &self.socket else { return };
        let text = match state {
            ServiceState::Ready => "READY=1\n".to_string(),
            ServiceState::Reloading => {
                // The manager compares this with its CLOCK_MONOTONIC.
                format!("RELOADING=1\nMONOTONIC_USEC={}\n", clock::monotonic_us())
            }
            ServiceState::Stopping => "STOPPING=1\n".to_string(),
        };
        let sent = match socket.send_to_addr(text.as_bytes(), to) {
            // Without this report, the manager would end the daemon after its start timeout.
            Err(error)
                if error.kind() == io::ErrorKind::WouldBlock && state == ServiceState::Ready =>
            {
                send_later(text, to.clone())
            }
            sent => sent.map(drop),
        };
        if let Err(error) = sent {
            tracing::warn!("Cannot notify the service manager of state {state:?}: {error}");
        }
    }
}

/// Sends a report from a thread, which waits until the manager's socket has room.
fn send_later(text: String, to: SocketAddr) -> io::Result<()> {
    let socket = UnixDatagram::unbound()?;
    let send = move || {
        if let Err(error) = socket.send_to_addr(text.as_bytes(), &to) {
            tracing::warn!("Cannot notify the service manager: {error}");
        }
    };
    std::thread::Builder::new().name("notify".into()).spawn(send).map(drop)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn readiness_is_reported_although_the_socket_is_full() {
        let directory = tempfile::tempdir().unwrap();
        let manager = UnixDatagram::bind(directory.path().join("notify")).unwrap();
        let (socket, to) = (UnixDatagram::unbound().unwrap(), manager.local_addr().unwrap());
        socket.set_nonblocking(true).unwrap();
        let queued = (0..).take_while(|_| socket.send_to_addr(b"x", &to).is_ok()).count();
        Notifier { socket: Some((socket, to)) }.notify(ServiceState::Ready);

        manager.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        let mut buffer = [0; 16];
        let lengths = Vec::from_iter((0..=queued).map(|_| manager.recv(&mut buffer).unwrap()));
        assert_eq!(&buffer[..lengths[queued]], b"READY=1\n");
    }
}
