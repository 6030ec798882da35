//! The quorum service: whether the node is quorate, and the members of its ring.

use std::time::Duration;

use corosync_proto::Service;
use corosync_proto::quorum::{Notification, QuorateReply, QuorumType, Request, TrackFlags};

use crate::CsError;
use crate::connection::Connection;

/// The quorum and the membership that a notification reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumStatus {
    pub quorate: bool,
    pub ring_seq: u64,
    /// The members' node IDs, in ring order.
    pub members: Vec<u32>,
}

/// A connection to the quorum service.
pub struct Quorum {
    connection: Connection,
    has_provider: bool,
}

impl Quorum {
    pub fn open() -> Result<Self, CsError> {
        let mut connection = Connection::open(Service::QUORUM)?;
        let quorum_type = QuorumType::decode(&connection.call(&Request::GetType.encode())?)?;
        Ok(Self { connection, has_provider: quorum_type != QuorumType::FREE })
    }

    /// Whether a quorum provider is configured. Without one, the node is always quorate.
    pub fn has_provider(&self) -> bool {
        self.has_provider
    }

    pub fn is_quorate(&mut self) -> Result<bool, CsError> {
        let body = self.connection.call(&Request::GetQuorate.encode())?;
        Ok(QuorateReply::decode(&body)?.quorate)
    }

    /// Requests one notification with the current state.
    pub fn track_current(&mut self) -> Result<(), CsError> {
        self.connection.call(&Request::TrackStart(TrackFlags::CURRENT).encode()).map(drop)
    }

    /// Requests a notification with the current state, and one for each change.
    pub fn track_changes(&mut self) -> Result<(), CsError> {
        self.connection.call(&Request::TrackStart(TrackFlags::CHANGES).encode()).map(drop)
    }

    pub fn track_stop(&mut self) -> Result<(), CsError> {
        self.connection.call(&Request::TrackStop.encode()).map(drop)
    }

    /// Waits for the next notification. Returns `None` after the timeout, if there is one.
    pub fn next_status(
        &mut self,
        timeout: Option<Duration>,
    ) -> Result<Option<QuorumStatus>, CsError> {
        let Some(frame) = self.connection.event(timeout)? else { return Ok(None) };
        if frame.id != Notification::ID {
            return Err(CsError::LIBRARY);
        }
        decode_status(&frame.body).map(Some)
    }
}

fn decode_status(body: &[u8]) -> Result<QuorumStatus, CsError> {
    let Notification { quorate, ring_seq, members, .. } = Notification::decode(body)?;
    Ok(QuorumStatus { quorate, ring_seq, members: members.iter().map(|node| node.0).collect() })
}

#[cfg(test)]
mod tests {
    use sansio::wire::Writer;

    use super::*;

    #[test]
    fn views_are_read_and_short_ones_refused() {
        let bytes = Writer::new().u32(1).u32(0).u64(0x1c).u32(2).u32(1).u32(3).finish();
        let status = QuorumStatus { quorate: true, ring_seq: 0x1c, members: vec![1, 3] };
        assert_eq!(decode_status(&bytes), Ok(status));
        for len in 0..bytes.len() {
            assert_eq!(decode_status(&bytes[..len]), Err(CsError::LIBRARY));
        }
    }
}
