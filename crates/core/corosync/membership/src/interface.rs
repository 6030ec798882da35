//! The state of the local node's network interface.

use std::net::IpAddr;
use std::time::Duration;

use sansio::Mono;
use sansio::edge::Level;
use totem::Totem;

use crate::outbox::Outbox;
use crate::timer::{Timer, Timers};

#[derive(Clone, Debug)]
pub(crate) struct InterfaceMonitor {
    /// False with knet, whose sockets keep working after their interface has been down.
    needs_polling: bool,
    /// The state that was logged last.
    is_up: Option<bool>,
}

impl InterfaceMonitor {
    pub(crate) fn new(needs_polling: bool) -> Self {
        Self { needs_polling, is_up: None }
    }

    /// Logs that the interface is up when the first ring forms, unless the driver has reported a
    /// state before.
    pub(crate) fn on_ring(&mut self, address: IpAddr, out: &mut Outbox) {
        if self.is_up.is_none() {
            self.on_up(address, out);
        }
    }

    pub(crate) fn on_up(&mut self, address: IpAddr, out: &mut Outbox) {
        if self.is_up.replace(true) != Some(true) {
            let text = format!("The network interface [{address}] is now up.");
            out.log("TOTEM", Level::Notice, text);
        }
    }

    pub(crate) fn on_down(&mut self, reason: &str, out: &mut Outbox) {
        self.is_up = Some(false);
        out.log("TOTEM", Level::Notice, format!("The network interface is down: {reason}"));
    }

    /// Polls the interface only while the node is alone. With other members, the token shows that
    /// the interface works.
    pub(crate) fn schedule_check(
        &self,
        now: Mono,
        totem: &Totem,
        interval_ms: u32,
        timers: &mut Timers,
    ) {
        let is_alone = totem.members().is_none_or(|members| members.len() < 2);
        if is_alone && self.needs_polling {
            timers.arm(Timer::Downcheck, now + Duration::from_millis(interval_ms.into()));
        } else {
            timers.disarm(Timer::Downcheck);
        }
    }
}
