//! The layer between a core's messages and the frames of its local connections.

use sansio::edge::{Conn, Frame};

use crate::ipc::{Happened, Ipc};

/// Splits and joins messages that are larger than a connection's buffer.
pub trait Framing {
    /// A connection to or from this service is being made.
    fn opened(&mut self, conn: Conn, service: &str);

    /// The frames that carry a message.
    ///
    /// # Errors
    /// Why the connection has to be closed.
    fn outgoing(&mut self, conn: Conn, message: Frame) -> Result<Vec<Frame>, String>;

    /// The message that this frame completes, if any.
    ///
    /// # Errors
    /// Why the connection has to be closed.
    fn incoming(&mut self, conn: Conn, frame: Frame) -> Result<Option<Frame>, String>;

    /// Drops what is known of a connection.
    fn closed(&mut self, conn: Conn);
}

/// A daemon's framing. Without one, each message is one frame.
pub(crate) struct Framer(pub(crate) Option<Box<dyn Framing>>);

impl Framer {
    pub(crate) fn connect(&mut self, ipc: &mut Ipc, conn: Conn, service: String) {
        if let Some(framing) = &mut self.0 {
            framing.opened(conn, &service);
        }
        ipc.connect(conn, service);
    }

    /// Sends a message. Returns why the connection was closed instead, if it was.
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
            Err(why) => {
                self.abort(ipc, conn, &why);
                Some(why)
            }
        }
    }

    /// The event as the core sees it. None: a message is still incomplete.
    pub(crate) fn receive(&mut self, ipc: &mut Ipc, happened: Happened) -> Option<Happened> {
        match (&mut self.0, happened) {
            (Some(framing), Happened::Frame { conn, frame }) => match framing.incoming(conn, frame)
            {
                Ok(message) => message.map(|frame| Happened::Frame { conn, frame }),
                Err(why) => {
                    self.abort(ipc, conn, &why);
                    Some(Happened::Closed { conn, why })
                }
            },
            (Some(framing), Happened::Accepted { conn, service, peer }) => {
                framing.opened(conn, &service);
                Some(Happened::Accepted { conn, service, peer })
            }
            (Some(framing), Happened::Closed { conn, why }) => {
                framing.closed(conn);
                Some(Happened::Closed { conn, why })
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

    fn abort(&mut self, ipc: &mut Ipc, conn: Conn, why: &str) {
        tracing::error!("Closing an IPC connection: {why}");
        self.close(ipc, conn, why);
    }
}
