//! The layer between a core's messages and the frames of its local connections.

use sansio::edge::{Conn, Frame};

use crate::BoxError;
use crate::ipc::{Ipc, IpcEvent};

/// Splits and joins messages that are larger than a connection's buffer.
pub trait Framing {
    /// A connection to or from `service` is being opened.
    fn opened(&mut self, conn: Conn, service: &str);

    /// Splits a message into frames.
    ///
    /// # Errors
    /// An error closes the connection.
    fn outgoing(&mut self, conn: Conn, message: Frame) -> Result<Vec<Frame>, BoxError>;

    /// Returns the message that this frame completes, if any.
    ///
    /// # Errors
    /// An error closes the connection.
    fn incoming(&mut self, conn: Conn, frame: Frame) -> Result<Option<Frame>, BoxError>;

    /// Drops the state of a connection.
    fn closed(&mut self, conn: Conn);
}

/// Applies a daemon's [`Framing`]. Without one, each message is one frame.
pub(crate) struct Framer(pub(crate) Option<Box<dyn Framing>>);

impl Framer {
    pub(crate) fn connect(&mut self, ipc: &mut Ipc, conn: Conn, service: String) {
        if let Some(framing) = &mut self.0 {
            framing.opened(conn, &service);
        }
        ipc.connect(conn, service);
    }

    /// Sends a message. If that fails, closes the connection and returns the reason.
    pub(crate) fn send(&mut self, ipc: &mut Ipc, conn: Conn, message: Frame) -> Option<String> {
        let frames = match &mut self.0 {
            Some(framing) => framing.outgoing(conn, message),
            None => Ok(vec![message]),
        };
        match frames {
            Ok(frames) => {
                frames.iter().for_each(|frame| ipc.send(conn, frame));
                None
            }
            Err(error) => Some(self.abort(ipc, conn, &error)),
        }
    }

    /// Returns the event for the core, or `None` while a message is incomplete.
    pub(crate) fn receive(&mut self, ipc: &mut Ipc, event: IpcEvent) -> Option<IpcEvent> {
        match (&mut self.0, event) {
            (Some(framing), IpcEvent::Frame { conn, frame }) => match framing.incoming(conn, frame)
            {
                Ok(message) => message.map(|frame| IpcEvent::Frame { conn, frame }),
                Err(error) => Some(IpcEvent::Closed { conn, why: self.abort(ipc, conn, &error) }),
            },
            (Some(framing), IpcEvent::Accepted { conn, service, peer }) => {
                framing.opened(conn, &service);
                Some(IpcEvent::Accepted { conn, service, peer })
            }
            (Some(framing), IpcEvent::Closed { conn, why }) => {
                framing.closed(conn);
                Some(IpcEvent::Closed { conn, why })
            }
            (_, other) => Some(other),
        }
    }

    pub(crate) fn close(&mut self, ipc: &mut Ipc, conn: Conn, why: &str) {
        if let Some(framing) = &mut self.0 {
            framing.closed(conn);
        }
        ipc.close(conn, why);
    }

    /// Closes a connection after a framing error, and returns the reason for the core.
    fn abort(&mut self, ipc: &mut Ipc, conn: Conn, error: &BoxError) -> String {
        let why = error.to_string();
        tracing::error!("Closing an IPC connection: {why}");
        self.close(ipc, conn, &why);
        why
    }
}
