//! The hub's TCP services for virtual machines, which cannot use its Unix sockets or its clock.

use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::net::{IpAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;

use super::{Hub, power};
use crate::journal;
use crate::vm::libvirt;

pub(super) fn listen(hub: &Arc<Hub>) -> Result<(), String> {
    serve(hub, libvirt::POWER_PORT, power::handle_connection)?;
    serve(hub, libvirt::JOURNAL_PORT, |hub, stream| {
        // The connection breaks whenever a guest loses its power.
        let _ = record(hub, &stream);
    })
}

fn serve(hub: &Arc<Hub>, port: u16, handler: fn(&Arc<Hub>, TcpStream)) -> Result<(), String> {
    let listener = TcpListener::bind((libvirt::management_address(libvirt::HYPERVISOR), port));
    let listener = listener.map_err(|e| format!("cannot listen on port {port}: {e}"))?;
    let hub = Arc::clone(hub);
    thread::spawn(move || {
        for stream in listener.incoming().filter_map(Result::ok) {
            let hub = Arc::clone(&hub);
            thread::spawn(move || handler(&hub, stream));
        }
    });
    Ok(())
}

/// Timestamps and acknowledges a guest's events until the boot that sent them ends.
fn record(hub: &Hub, mut stream: &TcpStream) -> Option<()> {
    let IpAddr::V4(address) = stream.peer_addr().ok()?.ip() else { return None };
    let node = u32::from(address.octets()[3]);
    let boot = hub.leader(node).ok()?;
    let path = hub.dir.journals().join(format!("n{node}.guest"));
    let mut file = File::options().create(true).append(true).open(path).ok()?;
    stream.set_nodelay(true).ok()?;
    for event in BufReader::new(stream).lines().map_while(Result::ok) {
        // The lock keeps an event from being journalled after the node's power loss.
        let slot = hub.slot(node).ok()?;
        slot.incarnation.as_ref().filter(|incarnation| incarnation.leader == boot)?;
        file.write_all(format!("{} n{node} {event}\n", journal::now()).as_bytes()).ok()?;
        drop(slot);
        stream.write_all(b"\n").ok()?;
    }
    Some(())
}
