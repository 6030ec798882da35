//! Queries the state of `pacemakerd`, which starts and stops the other daemons.
//!
//! Source: Pacemaker 2.1.5's `crm_mon` and `crmadmin --pacemakerd` as observed.

use std::time::Duration;

use ha_xml::{Document, NodeRef};
use pcmk_client::ipc::{Client, Error};
use pcmk_types::codes::ReturnCode;
use status::PacemakerdState;

use super::{connect_error_code, message, request_error_code};
use crate::errno::{EPROTO, EREMOTEIO};

/// Pings the local `pacemakerd`, and returns its state.
///
/// # Errors
/// It is unreachable, does not reply within `timeout`, or sends an invalid reply.
pub(crate) fn state(tool: &str, timeout: Duration) -> Result<PacemakerdState, ReturnCode> {
    let mut client = match Client::connect("pacemakerd") {
        Err(Error::Connection(qb_ipc::Error::Refused(number))) if number.abs() == EREMOTEIO.0 => {
            return Ok(PacemakerdState::Remote);
        }
        client => client.map_err(|error| connect_error_code(&error))?,
    };
    let ping = message::request(&message::sender_name(tool), "ping", Some("pacemakerd"));
    let no_reply = |error| request_error_code(&error);
    let mut received = client.request(ping.as_bytes(), Some(timeout)).map_err(no_reply)?;
    loop {
        let document = Document::parse(&received.text).map_err(|_| EPROTO)?;
        let root = document.root();
        if root.attr("crm_task") == Some("ping") {
            let data = root.child("crm_xml").and_then(NodeRef::first_child);
            let name = data.and_then(|data| data.attr("pacemakerd_state"));
            return name.and_then(PacemakerdState::from_name).ok_or(EPROTO);
        }
        // That was only the acknowledgement. The reply follows as an event.
        received = client.next_event(Some(timeout)).map_err(no_reply)?;
    }
}
