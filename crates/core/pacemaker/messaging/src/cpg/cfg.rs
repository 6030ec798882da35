//! pacemakerd's connection to the cfg service.
//!
//! pacemakerd vetoes every request to shut Corosync down, because resources may be running. It can
//! also shut Corosync down itself.

use std::time::Duration;

use corosync_proto::Service;
use corosync_proto::cfg::{Request, ShutdownMode, TestShutdown};
use sansio::Now;
use sansio::edge::{Channel, Conn, Frame, Level};

use crate::cpg::{Shared, Timer};

const RECONNECT_DELAY: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, Default)]
pub(super) struct CfgClient {
    conn: Option<Conn>,
    connected: bool,
}

impl CfgClient {
    pub(super) fn owns(&self, conn: Conn) -> bool {
        self.conn == Some(conn)
    }

    pub(super) fn conn(&self) -> Option<Conn> {
        self.conn
    }

    pub(super) fn connect(&mut self, shared: &mut Shared) {
        self.conn = Some(shared.connect(Service::CFG));
    }

    pub(super) fn connected(&mut self, shared: &mut Shared) {
        self.connected = true;
        self.request(shared, &Request::TrackStart);
    }

    pub(super) fn closed(&mut self, now: Now, reason: &str, shared: &mut Shared) {
        self.conn = None;
        if std::mem::take(&mut self.connected) {
            let text =
                format!("Lost connection to cluster layer (Corosync CFG: {reason}), reconnecting");
            shared.log(Level::Warning, text);
        }
        shared.timers.arm(Timer::Cfg, now.mono + RECONNECT_DELAY);
    }

    pub(super) fn on_frame(&self, frame: &Frame, shared: &mut Shared) {
        if frame.channel == Channel::Event && frame.id == TestShutdown::ID {
            let text = "Vetoing Corosync's shutdown request because Pacemaker is running";
            shared.log(Level::Info, text.into());
            self.request(shared, &Request::ReplyToShutdown { agrees: false });
        }
    }

    pub(super) fn shut_down(&self, shared: &mut Shared) {
        if self.connected {
            self.request(shared, &Request::TryShutdown(ShutdownMode::IMMEDIATE));
        }
    }

    fn request(&self, shared: &mut Shared, request: &Request) {
        if let Some(conn) = self.conn {
            shared.send(conn, request.encode());
        }
    }
}
