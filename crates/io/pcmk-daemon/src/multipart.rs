//! Multipart messages on all local connections of a daemon.

use std::collections::BTreeMap;

use crm_ipc::Parts;
use sansio::edge::{Channel, Conn, Frame, Level};

/// The limit for the incomplete messages of all connections together.
const PENDING_MAX_MIB: usize = 256;

pub(crate) struct Multipart {
    buffer: usize,
    connections: BTreeMap<Conn, Parts>,
}

impl Multipart {
    pub(crate) fn new() -> Self {
        Self { buffer: pcmk_ipc::codec().buffer, connections: BTreeMap::new() }
    }
}

impl host::Framing for Multipart {
    fn outgoing(&mut self, conn: Conn, message: Frame) -> Result<Vec<Frame>, String> {
        let (channel, unknown) = (message.channel, Parts::default());
        match self.connections.get(&conn).unwrap_or(&unknown).split(message, self.buffer) {
            Ok(frames) => Ok(frames),
            // The client is not waiting for this event. It stays connected, as with upstream.
            Err(why) if channel == Channel::Event => {
                host::log::say("ipc", Level::Error, &format!("Dropped an event: {why}"));
                Ok(Vec::new())
            }
            Err(why) => Err(why.to_string()),
        }
    }

    fn incoming(&mut self, conn: Conn, frame: Frame) -> Result<Option<Frame>, String> {
        let parts = self.connections.entry(conn).or_default();
        let message = parts.join(frame).map_err(|why| why.to_string())?;
        let pending = || self.connections.values().map(Parts::pending_bytes).sum::<usize>();
        if message.is_none() && pending() > PENDING_MAX_MIB << 20 {
            return Err(format!("incomplete messages exceed the limit of {PENDING_MAX_MIB} MiB"));
        }
        Ok(message)
    }

    fn closed(&mut self, conn: Conn) {
        self.connections.remove(&conn);
    }
}
