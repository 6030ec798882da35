//! [REM-28] Finds out when a remote node that is down accepts connections again.
//!
//! A check opens a TCP connection and closes it. It makes no TLS handshake, because the remote
//! executor would report a new client to a host that has connected meanwhile (REM-2).

use std::collections::BTreeMap;
use std::time::Duration;

use cib_status::NodeState;
use ha_xml::NodeRef;
use planner::Absence;
use sansio::Mono;
use sansio::edge::{Conn, Level, Security};

use crate::dc::transition::{Abort, Transition};
use crate::fsm::{Fsm, State};
use crate::links::cib::{CibLink, CibRequest};
use crate::message::{CrmMessage, Header};
use crate::nodes::status::remote_state;
use crate::nodes::{JoinPhase, Nodes};
use crate::runtime::{LinkId, Runtime, Timer};
use crate::xml::{add, element, number, set_root};

/// Systole's message from the DC: check the port of a remote node.
pub(crate) const CHECK_TASK: &str = "check_remote";
/// The answer, which is sent only if the port accepts connections.
pub(crate) const OPEN_TASK: &str = "remote_listens";

/// The time between checks.
const PERIOD: Duration = Duration::from_secs(3);
/// The timeout of a check. It is shorter than [`PERIOD`], so checks do not overlap.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The pause between two cleanups of one connection doubles from the first value to the second.
const CLEANUP_PAUSE: (Duration, Duration) = (Duration::from_secs(120), Duration::from_secs(3600));

/// The remote nodes that the DC is checking, and their earlier cleanups.
#[derive(Debug, Default)]
pub(crate) struct Absences {
    watched: Vec<Absence>,
    /// For the nodes that have stayed down since a cleanup: its time, and the pause after it.
    cleanups: BTreeMap<String, (Mono, Duration)>,
    /// Counts the checks, to rotate through the members that check in addition to the DC.
    round: usize,
}

impl Absences {
    /// Replaces the watched nodes with those that the planner has found in a scheduler input.
    pub(crate) fn update(&mut self, rt: &mut Runtime, cib: NodeRef<'_>, watched: &[Absence]) {
        let is_down =
            |name: &str| cib_status::nodes(cib).any(|it| it.id() == name && !it.is_member());
        self.cleanups.retain(|name, _| is_down(name));
        self.watched = watched.to_vec();
        if !watched.is_empty() && rt.deadline(Timer::RemoteCheck).is_none() {
            rt.arm(Timer::RemoteCheck, PERIOD);
        }
    }

    fn is_due(&self, absence: &Absence, now: Mono) -> bool {
        absence.has_shut_down
            || self.cleanups.get(&absence.node).is_none_or(|(at, pause)| *at + *pause <= now)
    }

    fn note_cleanup(&mut self, node: &str, now: Mono) {
        let pause = self.cleanups.get(node).map_or(CLEANUP_PAUSE.0, |(_, pause)| *pause * 2);
        self.cleanups.insert(node.to_owned(), (now, pause.min(CLEANUP_PAUSE.1)));
    }
}

pub(crate) struct Watch<'a> {
    pub(crate) state: &'a mut Absences,
    pub(crate) rt: &'a mut Runtime,
    pub(crate) fsm: &'a mut Fsm,
    pub(crate) nodes: &'a mut Nodes,
    pub(crate) cib: &'a mut CibLink,
    pub(crate) transition: &'a mut Transition,
}

impl Watch<'_> {
    /// Checks the port of each watched node that is due. One other member checks too, a different
    /// one each time, in case the DC has no route to the node.
    pub(crate) fn on_timer(&mut self) {
        if !self.fsm.is_dc() {
            *self.state = Absences::default();
        }
        if self.state.watched.is_empty() {
            return;
        }
        self.rt.arm(Timer::RemoteCheck, PERIOD);
        self.state.round = self.state.round.wrapping_add(1);
        let (member, now) = (self.next_member(), self.rt.now().mono);
        for absence in self.state.watched.iter().filter(|it| self.state.is_due(it, now)) {
            dial(self.rt, &absence.node, &absence.server, absence.port);
            let Some(member) = &member else { continue };
            let request = message(self.rt, self.fsm, CHECK_TASK, member)
                .with("id", &absence.node)
                .with("server", &absence.server)
                .with_optional("port", absence.port.map(|port| port.to_string()).as_deref());
            self.nodes.send(self.rt, member, &request);
        }
    }

    pub(crate) fn on_request(&mut self, request: NodeRef<'_>) {
        let is_from_dc = request.attr("src").is_some() && request.attr("src") == self.fsm.dc();
        if let Some((node, server)) = request.xml_id().zip(request.attr("server"))
            && is_from_dc
        {
            dial(self.rt, node, server, number(request, "port"));
        }
    }

    /// Handles a check that has connected to the port of `node`, and reports that to the DC.
    pub(crate) fn on_connected(&mut self, conn: Conn, node: &str) {
        self.rt.close(conn, "the remote node accepts connections");
        if self.fsm.is_dc() {
            self.on_open(node);
        } else if let Some(dc) = self.fsm.dc() {
            let answer = message(self.rt, self.fsm, OPEN_TASK, dc).with("id", node);
            self.nodes.send(self.rt, dc, &answer);
        }
    }

    /// Removes what keeps the scheduler from starting the node's connection.
    pub(crate) fn on_open(&mut self, node: &str) {
        let (now, is_idle) = (self.rt.now().mono, *self.fsm.state() == State::Idle);
        // A transition may still be stopping the failed connection, or fencing the node.
        let is_ready = |it: &Absence| self.state.is_due(it, now) && (it.has_shut_down || is_idle);
        let index = self.state.watched.iter().position(|it| it.node == node && is_ready(it));
        let Some(index) = index.filter(|_| self.fsm.is_dc()) else { return };
        let absence = self.state.watched.remove(index);
        self.rt.log(Level::Notice, format!("Remote node {node} accepts connections again"));
        if absence.has_shut_down {
            let mut state = remote_state(self.rt, self.fsm, node, None);
            set_root(&mut state, NodeState::SHUT_DOWN, "0");
            let description = format!("Status update for remote node {node}");
            self.cib.update(self.rt, CibRequest::modify("status", &state), description);
        } else {
            self.state.note_cleanup(node, now);
            absence.failed_hosts.iter().for_each(|host| self.clear_failures(node, host));
        }
        self.transition.abort(self.rt, self.fsm, Abort::restart("Remote node reachable").by(node));
    }

    fn clear_failures(&mut self, connection: &str, host: &str) {
        let mut action = element("crm_event", &[("on_node", host)]);
        let root = action.root().id();
        add(&mut action, root, "primitive", &[("id", connection)]);
        let request = message(self.rt, self.fsm, "clear_failcount", host).with_data(action.root());
        self.nodes.send(self.rt, host, &request);
    }

    /// The other member whose turn it is to check. Only controllers of this version are chosen,
    /// because others do not know [`CHECK_TASK`].
    fn next_member(&self) -> Option<String> {
        let roster = self.nodes.roster();
        let joined = roster.in_phase(JoinPhase::Confirmed).into_iter();
        let names =
            joined.filter(|it| roster.get(*it).reconciles).filter_map(|it| self.nodes.name_of(it));
        let mut others: Vec<String> = names.filter(|name| !self.nodes.is_local(name)).collect();
        let index = self.state.round.checked_rem(others.len())?;
        Some(others.swap_remove(index))
    }
}

fn dial(rt: &mut Runtime, node: &str, server: &str, port: Option<u16>) {
    let port = port.unwrap_or_else(|| rt.machine().remote_port());
    rt.dial(
        LinkId::RemoteCheck(node.to_owned()),
        (server.to_owned(), port),
        Security::Clear,
        TIMEOUT,
    );
}

fn message(rt: &mut Runtime, fsm: &Fsm, task: &str, host: &str) -> CrmMessage {
    CrmMessage::request(rt, fsm, Header { host: Some(host), ..Header::to_controllers(task) })
}
