//! A libqb connection to one service.

use std::os::fd::BorrowedFd;
use std::time::Duration;

use corosync_proto::Service;
use qb_ipc::{BlockingClient, Frame};

use crate::CsError;

/// The buffer size that Corosync's libraries request, in bytes. No message is longer.
const MAX_MESSAGE: u32 = 1 << 20;

pub(crate) struct Connection {
    client: BlockingClient,
}

impl Connection {
    pub(crate) fn open(service: Service) -> Result<Self, CsError> {
        let name = service.ipc_name().ok_or(CsError::LIBRARY)?;
        Ok(Self { client: BlockingClient::connect(name, MAX_MESSAGE)? })
    }

    /// Sends a request, and returns the body of its reply if that has no error. Like upstream's
    /// libraries, it waits for as long as the daemon exists.
    pub(crate) fn call(&mut self, request: &Frame) -> Result<Vec<u8>, CsError> {
        let reply = self.client.request(request.id, &request.body, None)?;
        CsError::check(reply.error)?;
        Ok(reply.body)
    }

    /// Returns the next event, or `None` after the timeout. Without a timeout, it waits
    /// indefinitely.
    pub(crate) fn event(&mut self, timeout: Option<Duration>) -> Result<Option<Frame>, CsError> {
        match self.client.recv_event(timeout) {
            Ok(frame) => Ok(Some(frame)),
            Err(qb_ipc::Error::TimedOut) => Ok(None),
            Err(e) => Err(e.into()),
        }
    }

    /// Becomes readable when an event arrives or the daemon disconnects.
    pub(crate) fn fd(&self) -> BorrowedFd<'_> {
        self.client.fd()
    }
}
