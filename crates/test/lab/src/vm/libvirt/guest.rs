//! The commands that the `lab` binary runs inside a guest: `lab __guest ...`.

use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use super::{HYPERVISOR, JOURNAL_PORT, MARKER, management_address};
use crate::agents;
use crate::mix::DAEMONS;
use crate::running_daemon::RunningDaemon;

pub(crate) fn is_this_machine() -> bool {
    Path::new(MARKER).exists()
}

/// Connects to one of the hub's services.
pub(crate) fn connect(port: u16) -> io::Result<TcpStream> {
    let stream = TcpStream::connect((management_address(HYPERVISOR), port))?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// Sends an event to the hub, which timestamps it because the guests' clocks differ. This waits
/// for the acknowledgement, so the timestamp precedes everything that the caller does next.
pub(crate) fn journal(event: &str) -> Result<(), String> {
    static CONNECTION: Mutex<Option<TcpStream>> = Mutex::new(None);
    let failed = |e: io::Error| format!("cannot send \"{event}\" to the lab's journal: {e}");
    let mut connection = CONNECTION.lock().unwrap_or_else(PoisonError::into_inner);
    let mut stream = connection.take().map_or_else(|| connect(JOURNAL_PORT), Ok).map_err(failed)?;
    stream.write_all(format!("{event}\n").as_bytes()).map_err(failed)?;
    stream.read_exact(&mut [0]).map_err(failed)?;
    *connection = Some(stream);
    Ok(())
}

pub(crate) fn main(args: &[String]) -> Result<(), String> {
    match args.split_first().map(|(verb, rest)| (verb.as_str(), rest)) {
        Some(("journal", [event])) => journal(event),
        Some(("daemons", [])) => {
            RunningDaemon::find_all(1, DAEMONS).iter().for_each(|process| println!("{process}"));
            Ok(())
        }
        Some(("wrap", agents)) => agents.iter().try_for_each(|agent| agents::wrap_in_place(agent)),
        _ => Err(format!("__guest: unknown request {args:?}")),
    }
}
