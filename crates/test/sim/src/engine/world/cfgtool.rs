//! `corosync-cfgtool`, as a client that has no process in the world.

use corosync_proto::Status;
use sansio::edge::{Conn, Credentials, Frame, Input};
use sansio::observe::Node;

use super::output::ACCEPTED;
use super::{World, WorldEvent};
use crate::engine::local::Pid;

const RETRY_NS: u64 = 100_000_000;

impl World {
    /// Runs `corosync-cfgtool -R` on the node: every member of its ring reloads corosync.conf.
    /// Nothing happens if Corosync does not run there.
    pub fn reload_corosync(&mut self, node: Node) {
        let Some(pid) = self.socket_owner(node) else { return };
        let Some(slot) = self.slot(pid) else { return };
        slot.accepted += 1;
        let conn = Conn(ACCEPTED + slot.accepted);
        slot.cfgtools.insert(conn);
        let frame = corosync_proto::cfg::Request::Reload.encode();
        let peer = Credentials::default();
        self.deliver_input(pid, Input::Accepted { conn, service: "cfg".into(), peer });
        self.deliver_input(pid, Input::Frame { conn, frame });
    }

    /// Handles Corosync's response if `conn` is a tool's. Corosync refuses a reload while it
    /// synchronizes, and the tool then retries.
    pub(super) fn answer_cfgtool(&mut self, pid: Pid, conn: Conn, frame: &Frame) {
        if !self.slot(pid).is_some_and(|slot| slot.cfgtools.remove(&conn)) {
            return;
        }
        let input = Input::Closed { conn, why: "the tool has exited".into() };
        self.schedule(0, WorldEvent::Input { pid, input });
        if frame.error == Status::TryAgain.code() {
            self.schedule(RETRY_NS, WorldEvent::ReloadCorosync(pid.node));
        }
    }
}
