//! Multipart messages on the connections between Pacemaker's daemons and tools.

use std::collections::BTreeMap;

use messaging::ipc::MultipartCodec;
use sansio::edge::{Channel, Conn, Frame, Level};

/// The limit for the incomplete messages of all connections together.
const MAX_PENDING_MIB: usize = 256;

#[derive(Debug, thiserror::Error)]
#[error("incomplete messages exceed the limit of {MAX_PENDING_MIB} MiB")]
struct PendingLimitExceeded;

/// Splits outgoing messages that exceed the IPC buffer, and reassembles incoming ones, so that a
/// core handles only whole messages.
pub(crate) struct MultipartFraming {
    /// The size of the IPC buffer in bytes.
    buffer: usize,
    connections: BTreeMap<Conn, MultipartCodec>,
}

impl MultipartFraming {
    pub(crate) fn new() -> Self {
        Self { buffer: pcmk_client::ipc::codec().buffer, connections: BTreeMap::new() }
    }
}

impl host::Framing for MultipartFraming {
    fn opened(&mut self, conn: Conn, service: &str) {
        // Corosync's services have messages of their own, which pass unchanged.
        if corosync_proto::Service::named(service).is_none() {
            self.connections
                .insert(conn, MultipartCodec::expecting(pcmk_client::ipc::header_format()));
        }
    }

    fn outgoing(&mut self, conn: Conn, message: Frame) -> Result<Vec<Frame>, host::BoxError> {
        let Some(parts) = self.connections.get(&conn) else { return Ok(vec![message]) };
        let channel = message.channel;
        match parts.split(message, self.buffer) {
            Ok(frames) => Ok(frames),
            // The client is not waiting for this event. It stays connected, as with upstream.
            Err(error) if channel == Channel::Event => {
                host::log::emit("ipc", Level::Error, &format!("Dropped an event: {error}"));
                Ok(Vec::new())
            }
            Err(error) => Err(error.into()),
        }
    }

    fn incoming(&mut self, conn: Conn, frame: Frame) -> Result<Option<Frame>, host::BoxError> {
        let Some(parts) = self.connections.get_mut(&conn) else { return Ok(Some(frame)) };
        let message = parts.join(frame)?;
        let pending =
            || self.connections.values().map(MultipartCodec::pending_bytes).sum::<usize>();
        if message.is_none() && pending() > MAX_PENDING_MIB << 20 {
            return Err(PendingLimitExceeded.into());
        }
        Ok(message)
    }

    fn closed(&mut self, conn: Conn) {
        self.connections.remove(&conn);
    }
}

#[cfg(test)]
mod tests {
    use host::Framing;

    use super::*;

    #[test]
    fn messages_to_corosync_are_not_marked() {
        let frame = Frame { channel: Channel::Request, id: 1, error: 0, body: vec![0; 64] };
        for (service, is_changed) in [("cmap", false), ("cpg", false), ("cib_rw", true)] {
            let mut multipart = MultipartFraming::new();
            multipart.opened(Conn(1), service);
            let sent = multipart.outgoing(Conn(1), frame.clone()).unwrap();
            assert_eq!(sent[0] != frame, is_changed, "{service}");
        }
    }
}
