//! The power switch, which serves the nodes' fence agents. A connection carries one request,
//! `ACTION NODE`, and one reply: lines of data followed by `rc=CODE`.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixListener;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use sansio::observe::{Event, Node, PowerCause};
use scenario::PowerMode;

use super::Hub;
use crate::fence;

const MAX_REQUEST_LEN: u64 = 256;

/// Opens the switch's socket in the share, where every node can reach it.
pub(super) fn listen(hub: &Arc<Hub>) -> Result<(), String> {
    let path = hub.dir.share().join(fence::SOCKET);
    let failed = |e: std::io::Error| format!("{}: {e}", path.display());
    let listener = UnixListener::bind(&path).map_err(failed)?;
    fs::set_permissions(&path, fs::Permissions::from_mode(0o666)).map_err(failed)?;
    let hub = Arc::clone(hub);
    thread::spawn(move || {
        for stream in listener.incoming().filter_map(Result::ok) {
            let hub = Arc::clone(&hub);
            thread::spawn(move || handle_connection(&hub, stream));
        }
    });
    Ok(())
}

pub(super) fn handle_connection(hub: &Arc<Hub>, stream: impl Read + Write) {
    let mut line = String::new();
    let mut reader = BufReader::new(stream);
    // The client is under test, so limit how much is read from it.
    if reader.by_ref().take(MAX_REQUEST_LEN).read_line(&mut line).is_err() {
        return;
    }
    let mut words = line.split_whitespace();
    let (action, target) = (words.next().unwrap_or(""), words.next().unwrap_or(""));
    let Some(reply) = execute(hub, action, target) else { return };
    let _ = reader.get_mut().write_all(reply.as_bytes());
}

/// Executes a request and returns the reply, or `None` to close the connection without one.
fn execute(hub: &Arc<Hub>, action: &str, target: &str) -> Option<String> {
    let code = |code: i32| Some(format!("rc={code}\n"));
    match action {
        "list" => {
            let lines: String = hub.nodes().map(|n| format!("n{n},\n")).collect();
            return Some(lines + "rc=0\n");
        }
        "monitor" => return code(0),
        _ => {}
    }
    let number = target.strip_prefix('n').and_then(|t| t.parse().ok());
    let Some(node) = number.filter(|n| hub.nodes().contains(n)) else { return code(1) };
    match action {
        "status" => {
            let slot = hub.slot(node).ok()?;
            code(if slot.incarnation.is_some() && !slot.falsely_reported_off { 0 } else { 2 })
        }
        "off" | "reboot" => fence_node(hub, node, action),
        "on" => code(i32::from(hub.boot(node, PowerCause::Fence).is_err())),
        _ => code(1),
    }
}

fn fence_node(hub: &Arc<Hub>, node: u32, action: &str) -> Option<String> {
    let mode = hub.slot(node).ok()?.power;
    let ok = match mode {
        PowerMode::Ok => hub.kill(node, PowerCause::Fence).is_ok(),
        PowerMode::Fail => false,
        PowerMode::Lie => {
            hub.slot(node).ok()?.falsely_reported_off = action == "off";
            true
        }
        PowerMode::Hang => {
            // Block until the mode changes. The fence agent usually times out first.
            while hub.slot(node).ok()?.power == PowerMode::Hang {
                thread::sleep(Duration::from_millis(100));
            }
            return None;
        }
    };
    hub.journal_event(0, Event::Fenced { target: Node(node), ok });
    if action == "reboot" && mode == PowerMode::Ok {
        let hub = Arc::clone(hub);
        thread::spawn(move || {
            if let Err(why) = hub.boot(node, PowerCause::Fence) {
                eprintln!("lab: {why}");
            }
        });
    }
    Some(format!("rc={}\n", i32::from(!ok)))
}
