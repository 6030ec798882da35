//! The CPG service, as far as it lists the groups and their members.

use corosync_proto::Service;
use corosync_proto::cpg::{IterationEntry, IterationHandle, IterationScope, Request};

use crate::CsError;
use crate::connection::Connection;

/// A connection to the CPG service.
pub struct Cpg {
    connection: Connection,
}

impl Cpg {
    pub fn open() -> Result<Self, CsError> {
        Ok(Self { connection: Connection::open(Service::CPG)? })
    }

    /// Returns a handle for [`Cpg::iterate`] and [`Cpg::end_iteration`].
    pub fn begin_iteration(&mut self, scope: IterationScope) -> Result<u64, CsError> {
        let body = self.connection.call(&Request::IterationInit(scope).encode())?;
        Ok(IterationHandle::decode(&body)?.0)
    }

    /// Returns the next entry, or [`CsError::NO_SECTIONS`] after the last.
    pub fn iterate(&mut self, handle: u64) -> Result<IterationEntry, CsError> {
        let body = self.connection.call(&Request::IterationNext { handle }.encode())?;
        Ok(IterationEntry::decode(&body)?)
    }

    pub fn end_iteration(&mut self, handle: u64) -> Result<(), CsError> {
        self.connection.call(&Request::IterationFinalize { handle }.encode()).map(drop)
    }
}
