//! The votequorum service: votes, expected votes and the quorum device.

use std::time::Duration;

use corosync_proto::Service;
use corosync_proto::quorum::TrackFlags;
use corosync_proto::votequorum::{
    ExpectedVotesNotification, NodeInfo, NodeListNotification, QuorumNotification, Request,
};
use sansio::cluster::{Node, RingId};

use crate::CsError;
use crate::connection::Connection;

/// A connection to the votequorum service.
pub struct Votequorum {
    connection: Connection,
}

impl Votequorum {
    pub fn open() -> Result<Self, CsError> {
        Ok(Self { connection: Connection::open(Service::VOTEQUORUM)? })
    }

    /// A node's votes and flags, and the totals of the local partition.
    pub fn info(&mut self, node: u32) -> Result<NodeInfo, CsError> {
        Ok(NodeInfo::decode(&self.call(Request::GetInfo { node: Node(node) })?)?)
    }

    /// Sets the expected votes on all members.
    pub fn set_expected(&mut self, votes: u32) -> Result<(), CsError> {
        self.call(Request::SetExpected { votes }).map(drop)
    }

    pub fn set_votes(&mut self, node: u32, votes: u32) -> Result<(), CsError> {
        self.call(Request::SetVotes { node: Node(node), votes }).map(drop)
    }

    /// Unregisters the local node's quorum device.
    pub fn unregister_device(&mut self, name: &[u8]) -> Result<(), CsError> {
        self.call(Request::DeviceUnregister { name }).map(drop)
    }

    /// Requests the notifications for the current state.
    pub fn track_current(&mut self) -> Result<(), CsError> {
        self.call(Request::TrackStart { context: 0, flags: TrackFlags::CURRENT }).map(drop)
    }

    /// Requests the notifications for the current state, and for each change.
    pub fn track_changes(&mut self) -> Result<(), CsError> {
        self.call(Request::TrackStart { context: 0, flags: TrackFlags::CHANGES }).map(drop)
    }

    /// Waits for the next node list and returns its ring ID, skipping other notifications. Returns
    /// `None` after the timeout, if there is one.
    pub fn next_ring(&mut self, timeout: Option<Duration>) -> Result<Option<RingId>, CsError> {
        loop {
            let Some(frame) = self.connection.event(timeout)? else { return Ok(None) };
            match frame.id {
                NodeListNotification::ID => {
                    return Ok(Some(NodeListNotification::decode_ring(&frame.body)?));
                }
                QuorumNotification::ID | ExpectedVotesNotification::ID => {}
                _ => return Err(CsError::LIBRARY),
            }
        }
    }

    fn call(&mut self, request: Request<'_>) -> Result<Vec<u8>, CsError> {
        self.connection.call(&request.encode())
    }
}
