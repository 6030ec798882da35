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

    /// Reports a state without blocking. The report is lost if the manager's socket is full.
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
        if let Err(error) = socket.send_to_addr(text.as_bytes(), to) {
            tracing::warn!("Cannot notify the service manager of state {state:?}: {error}");
        }
    }
}
