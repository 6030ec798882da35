//! The election of the DC. [`messaging::election`] counts the votes.

use std::time::Duration;

use ha_xml::NodeRef;
use messaging::cluster::DaemonType;
use messaging::election::{Election, Output, VoteOutcome};

use crate::fsm::{Fsm, Signal, State};
use crate::nodes::{LocalNode, Nodes};
use crate::runtime::Runtime;

/// This node's part in DC elections. It does nothing until the local node is known.
#[derive(Default)]
pub(crate) struct DcElection(Option<Election>);

impl DcElection {
    pub(crate) fn new(rt: &Runtime, local: &LocalNode, timeout: Duration) -> Self {
        Self(Some(Election::new(messaging::election::Config {
            election_name: "DC",
            node_name: local.name.clone(),
            node_id: local.id.to_string(),
            timeout,
            cpu_time: rt.machine().clone(),
        })))
    }

    pub(crate) fn set_timeout(&mut self, timeout: Duration) {
        self.0.iter_mut().for_each(|election| election.set_timeout(timeout));
    }

    /// Starts a round in which this node is a candidate.
    pub(crate) fn vote(&mut self, rt: &Runtime, fsm: &Fsm, nodes: &Nodes) {
        if let Some(election) = &mut self.0 {
            election.vote(rt.now(), nodes.cache(), fsm.feature_set());
        }
    }

    pub(crate) fn set_ranks_last(&mut self, ranks_last: bool) {
        self.0.iter_mut().for_each(|election| election.set_ranks_last(ranks_last));
    }

    /// Handles a `vote` or `no-vote` message.
    pub(crate) fn on_vote(
        &mut self,
        rt: &mut Runtime,
        fsm: &mut Fsm,
        nodes: &Nodes,
        message: NodeRef<'_>,
    ) {
        let (Some(election), Some(from)) = (&mut self.0, message.attr("src")) else { return };
        let may_win = fsm.state().is_running();
        match election.count_vote(
            rt.now(),
            nodes.cache(),
            fsm.feature_set(),
            from,
            message,
            may_win,
        ) {
            VoteOutcome::LocalIsBetter => {
                election.reset();
                fsm.raise(Signal::Elect(format!("{from} is a weaker candidate")));
            }
            VoteOutcome::Lost => {
                fsm.unset_dc(rt);
                fsm.raise(Signal::ElectionLost);
            }
            VoteOutcome::Counted => self.check(fsm, nodes),
            VoteOutcome::Ignored => {}
        }
    }

    /// Checks whether all remaining voters have conceded.
    pub(crate) fn check(&mut self, fsm: &Fsm, nodes: &Nodes) {
        if let Some(election) = self.0.as_mut().filter(|_| *fsm.state() == State::Election) {
            election.check(nodes.cache());
        }
    }

    /// Removes the vote of a node that has left. If that node was the DC, the next election is not
    /// delayed by the last lost one.
    pub(crate) fn remove_voter(&mut self, fsm: &Fsm, name: &str) {
        let Some(election) = &mut self.0 else { return };
        election.remove_voter(name);
        if fsm.dc_is(name) {
            election.clear_dampening();
        }
    }

    pub(crate) fn reset(&mut self) {
        self.0.iter_mut().for_each(Election::reset);
    }

    pub(crate) fn stop_timeout(&mut self) {
        self.0.iter_mut().for_each(Election::stop_timeout);
    }

    pub(crate) fn deadline(&self) -> Option<sansio::Mono> {
        self.0.as_ref()?.poll_timeout()
    }

    pub(crate) fn handle_timeout(&mut self, rt: &Runtime) {
        self.0.iter_mut().for_each(|election| election.handle_timeout(rt.now()));
    }

    /// Performs one queued output of the election. Returns false if there is none.
    pub(crate) fn step(&mut self, rt: &mut Runtime, fsm: &mut Fsm, nodes: &mut Nodes) -> bool {
        let Some(output) = self.0.as_mut().and_then(Election::poll_output) else { return false };
        match output {
            Output::Won => fsm.raise(Signal::ElectionWon),
            Output::Log { level, text } => rt.log(level, text),
            Output::Send { to, text } => {
                nodes.send_text(rt, to.as_deref(), DaemonType::CRMD, &text);
            }
        }
        true
    }
}
