//! The client of the attribute manager: what the cluster says of its nodes.

use std::collections::VecDeque;
use std::time::Duration;

use crm_ipc::Codec;
use ha_xml::Form;
use messages::{Peer, State as Presence};
use sansio::Now;
use sansio::edge::{Channel, Frame, Level, Output};

use crate::Controller;
use crate::daemon::{Timer, exit};
use crate::line::{Line, Stage};
use crate::manager::Ask;
use crate::note::{element, set};
use crate::roster::Expected;

const SERVICE: &str = "attrd";
const RETRY: Duration = Duration::from_secs(1);
/// Without it nobody can be asked to let a node go, and failures are not counted.
const ATTEMPTS: u32 = 60;
/// Changes that may wait for it.
const MOST_WAITING: usize = 10_000;

/// The connection, and what waits for it.
#[derive(Clone, Debug)]
pub(crate) struct Attributes {
    pub(crate) line: Line,
    waiting: VecDeque<Update>,
    /// Updates that are sent but not acknowledged, with their request numbers, oldest first.
    in_flight: VecDeque<(i32, Update)>,
}

/// A request to the attribute manager.
#[derive(Clone, Debug)]
struct Update {
    text: String,
    /// An update is repeated only once, in case it is what makes the daemon exit.
    is_repeat: bool,
}

impl Attributes {
    pub(crate) fn new(codec: Codec) -> Self {
        Self { line: Line::new(codec), waiting: VecDeque::new(), in_flight: VecDeque::new() }
    }

    /// The daemon acknowledges requests in order, so earlier ones have arrived too.
    pub(crate) fn acknowledged(&mut self, frame: &Frame) {
        let at = self.in_flight.iter().position(|(id, _)| *id == frame.id);
        if let Some(at) = at.filter(|_| frame.channel == Channel::Response) {
            self.in_flight.drain(..=at);
        }
    }
}

impl Controller {
    pub(crate) fn connect_attributes(&mut self) {
        if self.attributes.line.stage == Stage::Off {
            let conn = self.new_conn();
            self.attributes.line.connecting(conn);
            self.out.push(Output::Connect { conn, service: SERVICE.into() });
        }
    }

    pub(crate) fn attributes_connected(&mut self, _: Now) {
        self.attributes.line.ready();
        for update in std::mem::take(&mut self.attributes.waiting) {
            self.send_update(update);
        }
    }

    pub(crate) fn attributes_closed(&mut self, now: Now, why: &str) {
        self.attributes.line.stage = Stage::Off;
        // [CTRL-50] Nothing else would repeat a lost shutdown request or fail count.
        let lost = self.attributes.in_flight.drain(..).filter(|(_, update)| !update.is_repeat);
        self.attributes
            .waiting
            .extend(lost.map(|(_, update)| Update { is_repeat: true, ..update }));
        if self.attributes.waiting.is_empty() || self.over {
            return;
        }
        if self.attributes.line.attempts >= ATTEMPTS {
            let text = format!(
                "Could not update node attributes: cannot connect to the attribute manager: {why}"
            );
            self.log(if self.leading { Level::Critical } else { Level::Error }, text);
            if self.leading {
                // Another node can do better.
                self.end(exit::FATAL);
            }
            return;
        }
        self.timers.arm(Timer::Attributes, now.mono + RETRY);
    }

    fn tell_attributes(&mut self, text: String) {
        self.send_update(Update { text, is_repeat: false });
    }

    fn send_update(&mut self, update: Update) {
        if !self.attributes.line.is_ready() {
            if self.attributes.waiting.len() >= MOST_WAITING {
                let text = format!(
                    "Dropping a node attribute update: the limit of {MOST_WAITING} updates queued \
                     for the attribute manager is reached"
                );
                return self.log(Level::Error, text);
            }
            self.attributes.waiting.push_back(update);
            return self.connect_attributes();
        }
        let conn = self.attributes.line.conn();
        match self.attributes.line.request(true, update.text.as_bytes()) {
            Ok((id, frame)) => {
                self.out.push(Output::Frame { conn, frame });
                if self.attributes.in_flight.len() < MOST_WAITING {
                    self.attributes.in_flight.push_back((id, update));
                }
            }
            Err(why) => self.log(
                Level::Error,
                format!("Could not send an update to the attribute manager: {why}"),
            ),
        }
    }

    /// Sets a node's attribute until it leaves the cluster, or removes it.
    pub(crate) fn set_attribute(
        &mut self,
        _: Now,
        node: &str,
        name: &str,
        value: Option<&str>,
        is_remote: bool,
    ) {
        let remote = if is_remote { "1" } else { "0" };
        let mut update = element(
            "attrd_update",
            &[
                ("t", SERVICE),
                ("src", "pacemaker-controld"),
                ("attr_name", name),
                ("attr_set_type", "instance_attributes"),
                ("task", "update"),
                ("attr_host", node),
                ("attr_is_remote", remote),
                ("attr_is_private", "0"),
            ],
        );
        if let Some(value) = value {
            let root = update.root().id();
            set(&mut update, root, "attr_value", value);
        }
        self.tell_attributes(update.to_text(Form::UNFORMATTED));
    }

    /// [CTRL-36] A node's controller has ended. Where it is started again, the attribute managers
    /// have lived on and write nothing anew: without its scores the node would lose its roles.
    pub(crate) fn attributes_are_unattended(&mut self, now: Now, peer: &Peer, name: &str) {
        let member = peer.node.filter(|_| peer.state == Some(Presence::Member));
        let stays = member.filter(|node| {
            !matches!(self.roster.get(node.0).expected, Some(Expected::Leaving | Expected::Down))
        });
        let Some(node) = stays else { return self.forget_attributes(now, name, "") };
        self.roster.entry(node.0).keeps_attributes = true;
        // [CTRL-34] By a wish to leave that we have not heard of, nobody would fence it.
        self.forget_attributes(now, name, "//nvpair[@name='shutdown']");
    }

    /// Takes a node's transient attributes out of the CIB: all, or what a path `below` them finds.
    pub(crate) fn forget_attributes(&mut self, now: Now, name: &str, below: &str) {
        let xpath = format!("//node_state[@uname='{name}']/transient_attributes{below}");
        let what = format!("Deletion of transient attributes of {name}");
        self.change(now, Ask::delete(&xpath), what);
    }

    /// Failures of a resource on a node are forgotten: all, or those of one action.
    pub(crate) fn forget_failures(
        &mut self,
        node: &str,
        rsc: &str,
        action: Option<(&str, u32)>,
        is_remote: bool,
    ) {
        let remote = if is_remote { "1" } else { "0" };
        let mut clear = element(
            "attrd_clear_failure",
            &[
                ("t", SERVICE),
                ("src", "pacemaker-controld"),
                ("task", "clear-failure"),
                ("attr_host", node),
                ("attr_resource", rsc),
                ("attr_is_remote", remote),
            ],
        );
        let root = clear.root().id();
        if let Some((action, interval_ms)) = action {
            set(&mut clear, root, "attr_clear_operation", action);
            if interval_ms > 0 {
                set(&mut clear, root, "attr_clear_interval", &format!("{interval_ms}ms"));
            }
        }
        self.tell_attributes(clear.to_text(Form::UNFORMATTED));
    }
}
