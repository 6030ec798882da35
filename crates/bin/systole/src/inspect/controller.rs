//! Asks the local controller whether it has joined a DC.

use std::sync::mpsc::channel;
use std::time::Duration;

use ha_xml::Document;
use pcmk_client::ipc::{Client, message};

use super::CLIENT_NAME;

const WAIT: Duration = Duration::from_secs(1);

/// Whether the controller is waiting to join a DC. The CIB cannot show that: a node that the
/// others have lost for a moment keeps its last copy until it is fenced.
pub(super) fn is_joining() -> bool {
    // The connection to a frozen controller blocks.
    let (sender, receiver) = channel();
    std::thread::spawn(move || sender.send(state()));
    receiver.recv_timeout(WAIT).ok().flatten().is_some_and(|state| state == "S_PENDING")
}

fn state() -> Option<String> {
    let mut client = Client::connect("crmd").ok()?;
    let ping = message::request(&message::sender_name(CLIENT_NAME), "ping", Some("crmd"));
    for request in [message::hello(CLIENT_NAME), ping] {
        client.request(request.as_bytes(), Some(WAIT)).ok()?;
    }
    let reply = Document::parse(&client.next_event(Some(WAIT)).ok()?.text).ok()?;
    reply.root().descendants().find_map(|it| it.attr("crmd_state")).map(str::to_owned)
}
