//! `pacemakerd`, which starts the cluster's daemons, as its clients ask it.
//!
//! Source: Pacemaker 2.1.5's `crm_mon` and `crmadmin --pacemakerd` as observed.

use std::time::Duration;

use ha_xml::{Document, NodeRef};
use pcmk_client::ipc::{Client, Error};
use pcmk_types::codes::ReturnCode;
use status::Launcher;

use crate::daemons::{code, request, unreachable};

/// What a connection is refused with on a remote node without a cluster.
const EREMOTEIO: i32 = 121;
const EPROTO: ReturnCode = ReturnCode(71);

/// The state of this machine's `pacemakerd`.
///
/// # Errors
/// It cannot be reached, or gives no sense.
pub(crate) fn state(tool: &str, timeout: Duration) -> Result<Launcher, ReturnCode> {
    let mut client = match Client::connect("pacemakerd") {
        Err(Error::Connection(qb_ipc::Error::Refused(number))) if number.abs() == EREMOTEIO => {
            return Ok(Launcher::Remote);
        }
        client => client.map_err(|why| unreachable(&why))?,
    };
    let from = format!("{}_{tool}", std::process::id());
    let ping = request(&from, "ping", Some("pacemakerd"));
    let mut answer = client.request(ping.as_bytes(), Some(timeout)).map_err(|why| code(&why))?;
    loop {
        let document = Document::parse(&answer.text).map_err(|_| EPROTO)?;
        let root = document.root();
        if root.attr("crm_task") == Some("ping") {
            let data = root.child("crm_xml").and_then(NodeRef::first_child);
            let name = data.and_then(|data| data.attr("pacemakerd_state"));
            return name.and_then(Launcher::named).ok_or(EPROTO);
        }
        // An acknowledgement, and the answer as an event behind it.
        answer = client.event(Some(timeout)).map_err(|why| code(&why))?;
    }
}
