//! Requests to the attribute manager, each on a connection of its own.

use ha_xml::Document;
use pcmk_client::ipc::Client;
use pcmk_proto::attrd::{self, FailureFilter, Request, RequestError, Sender, Update};
use pcmk_types::codes::ReturnCode;

use super::{IPC_TIMEOUT, connect_error_code, request_error_code};
use crate::errno::EPROTO;

/// Why a request to the attribute manager failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AttrdError {
    /// The attribute manager is not running, or did not reply.
    Unavailable(ReturnCode),
    /// The attribute manager refused the request, or reported that the sync point timed out.
    Reported(ReturnCode),
}

impl AttrdError {
    pub(crate) fn code(self) -> ReturnCode {
        match self {
            Self::Unavailable(code) | Self::Reported(code) => code,
        }
    }
}

/// Which nodes must have a new value before the attribute manager acknowledges an update.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SyncPoint {
    Local,
    Cluster,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("--wait= must be one of 'no', 'local', 'cluster'")]
pub(crate) struct InvalidSyncPoint;

impl SyncPoint {
    /// Parses the value of `--wait`. The value `no` gives `None`.
    pub(crate) fn parse(value: &str) -> Result<Option<Self>, InvalidSyncPoint> {
        match value {
            "no" => Ok(None),
            "local" => Ok(Some(Self::Local)),
            "cluster" => Ok(Some(Self::Cluster)),
            _ => Err(InvalidSyncPoint),
        }
    }

    /// The value of `attr_sync_point` in a request.
    pub(crate) fn wire_name(self) -> &'static str {
        match self {
            Self::Local => "local",
            Self::Cluster => "cluster",
        }
    }
}

/// Sets or deletes a transient node attribute.
pub(crate) fn update(tool: &str, update: Update<'_>) -> Result<(), AttrdError> {
    send_change(tool, Request::Update(update))
}

/// Clears the fail counts of the selected resources and operations.
pub(crate) fn clear_failures(tool: &str, failures: FailureFilter<'_>) -> Result<(), ReturnCode> {
    send_change(tool, Request::ClearFailures(failures)).map_err(AttrdError::code)
}

/// Sends a request, and returns the reply or acknowledgement without interpreting it.
///
/// # Errors
/// The attribute manager is unreachable, does not reply, or sends a reply that is not XML.
pub(crate) fn call(tool: &str, request: Request<'_>) -> Result<Document, ReturnCode> {
    exchange(tool, request)?.ok_or(EPROTO)
}

/// Turns the attribute manager's acknowledgement into a result.
///
/// # Errors
/// The request was refused, or did not reach its sync point in time.
pub(crate) fn check_ack(ack: &Document) -> Result<(), ReturnCode> {
    attrd::check_acknowledgement(ack.root()).map_err(RequestError::code)
}

/// An acknowledgement that is not XML counts as success.
fn send_change(tool: &str, request: Request<'_>) -> Result<(), AttrdError> {
    let ack = exchange(tool, request).map_err(AttrdError::Unavailable)?;
    ack.as_ref().map_or(Ok(()), check_ack).map_err(AttrdError::Reported)
}

/// Returns the reply, or `None` if it is not XML.
fn exchange(tool: &str, request: Request<'_>) -> Result<Option<Document>, ReturnCode> {
    let text = request.to_xml(Sender::Tool(tool));
    let mut client = Client::connect(attrd::SERVICE).map_err(|error| connect_error_code(&error))?;
    let reply = client.request(text.as_bytes(), Some(IPC_TIMEOUT));
    let reply = reply.map_err(|error| request_error_code(&error))?;
    Ok(Document::parse(&reply.text).ok())
}
