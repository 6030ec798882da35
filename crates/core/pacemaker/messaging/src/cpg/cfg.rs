//! The cfg service: pacemakerd objects to every shutdown of the membership
//! daemon that somebody asks for while resources may run, and can end it itself.

use std::time::Duration;

use sansio::Now;
use sansio::edge::{Channel, Conn, Frame, Level};
use sansio::wire::Malformed;

use crate::cpg::layout::cfg;
use crate::cpg::{Shared, Timer};

/// Between tries to connect.
const RETRY: Duration = Duration::from_secs(1);

/// See the module's header.
#[derive(Clone, Debug, Default)]
pub(crate) struct Watch {
    conn: Option<Conn>,
    connected: bool,
}

impl Watch {
    pub(crate) fn is(&self, conn: Conn) -> bool {
        self.conn == Some(conn)
    }

    pub(crate) fn conn(&self) -> Option<Conn> {
        self.conn
    }

    pub(crate) fn connect(&mut self, shared: &mut Shared) {
        self.conn = Some(shared.connect("cfg"));
    }

    pub(crate) fn connected(&mut self, _now: Now, shared: &mut Shared) {
        self.connected = true;
        self.request(shared, cfg::TRACK_START, cfg::track_start());
    }

    pub(crate) fn closed(&mut self, now: Now, why: &str, shared: &mut Shared) {
        self.conn = None;
        if std::mem::take(&mut self.connected) {
            let text = format!("Lost connection to Corosync's CFG service ({why}), reconnecting");
            shared.log(Level::Warning, text);
        }
        shared.timers.arm(Timer::Watch, now.mono + RETRY);
    }

    pub(crate) fn frame(&mut self, frame: &Frame, shared: &mut Shared) -> Result<(), Malformed> {
        if frame.channel == Channel::Event && frame.id == cfg::TEST_SHUTDOWN {
            let text = "Vetoing Corosync's shutdown request because Pacemaker is running";
            shared.log(Level::Info, text.into());
            self.request(shared, cfg::REPLY_TO_SHUTDOWN, cfg::reply_no());
        }
        Ok(())
    }

    pub(crate) fn shut_down(&mut self, shared: &mut Shared) {
        if self.connected {
            self.request(shared, cfg::TRY_SHUTDOWN, cfg::shut_down());
        }
    }

    fn request(&mut self, shared: &mut Shared, id: i32, body: Vec<u8>) {
        if let Some(conn) = self.conn {
            shared.request(conn, id, body);
        }
    }
}
