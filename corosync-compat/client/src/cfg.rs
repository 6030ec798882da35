//! The cfg service: nodes and links, reloading, log files and shutdown.

use std::net::IpAddr;
use std::time::Duration;

use corosync_proto::Service;
use corosync_proto::cfg::{
    self, LocalNodeReply, NodeAddressesReply, REASON_LEN, Request, ShutdownMode, TestShutdown,
};
use sansio::cluster::Node;

use crate::CsError;
use crate::connection::Connection;

/// A node's links, with the addresses as the bytes that the daemon sent.
pub type NodeStatusReply = cfg::NodeStatusReply<Vec<u8>>;

/// A connection to the cfg service.
pub struct Cfg {
    connection: Connection,
}

impl Cfg {
    pub fn open() -> Result<Self, CsError> {
        Ok(Self { connection: Connection::open(Service::CFG)? })
    }

    /// The local node's ID.
    pub fn local_node(&mut self) -> Result<u32, CsError> {
        let LocalNodeReply(node) = LocalNodeReply::decode(&self.call(&Request::LocalNode)?)?;
        Ok(node.0)
    }

    /// A node's address on each link, or `None` if the link is unused.
    pub fn addresses(&mut self, node: u32) -> Result<Vec<Option<IpAddr>>, CsError> {
        let body = self.call(&Request::NodeAddresses { node: Node(node) })?;
        Ok(NodeAddressesReply::decode(&body)?.addresses)
    }

    /// The state of the links to a node.
    pub fn node_status(&mut self, node: u32) -> Result<NodeStatusReply, CsError> {
        let version = cfg::NodeStatusReply::VERSION;
        let body = self.call(&Request::NodeStatus { node: Node(node), version })?;
        NodeStatusReply::decode(&body)?.ok_or(CsError::NOT_SUPPORTED)
    }

    /// Makes Corosync exit on a node.
    pub fn kill_node(&mut self, node: u32, reason: &str) -> Result<(), CsError> {
        if reason.len() >= REASON_LEN {
            return Err(CsError::NAME_TOO_LONG);
        }
        self.call(&Request::KillNode { node: Node(node), reason: reason.into() }).map(drop)
    }

    /// Requests a shutdown of the local daemon.
    pub fn try_shutdown(&mut self, mode: ShutdownMode) -> Result<(), CsError> {
        self.call(&Request::TryShutdown(mode)).map(drop)
    }

    /// Makes all members reload their configuration.
    pub fn reload(&mut self) -> Result<(), CsError> {
        self.call(&Request::Reload).map(drop)
    }

    /// Makes the local daemon reopen its log files.
    pub fn reopen_logs(&mut self) -> Result<(), CsError> {
        self.call(&Request::ReopenLogs).map(drop)
    }

    /// Subscribes to shutdown requests, so that this client can veto them.
    pub fn track_shutdown(&mut self) -> Result<(), CsError> {
        self.call(&Request::TrackStart).map(drop)
    }

    /// Waits for a shutdown request. Returns `false` after the timeout, if there is one.
    pub fn wait_for_shutdown_request(
        &mut self,
        timeout: Option<Duration>,
    ) -> Result<bool, CsError> {
        match self.connection.event(timeout)? {
            Some(frame) if frame.id == TestShutdown::ID => Ok(true),
            Some(_) => Err(CsError::LIBRARY),
            None => Ok(false),
        }
    }

    /// Agrees to the pending shutdown, or vetoes it.
    pub fn reply_to_shutdown(&mut self, agrees: bool) -> Result<(), CsError> {
        self.call(&Request::ReplyToShutdown { agrees }).map(drop)
    }

    fn call(&mut self, request: &Request) -> Result<Vec<u8>, CsError> {
        self.connection.call(&request.encode())
    }
}
