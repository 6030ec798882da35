//! Elections, and what the elected one does first.

use cib::{CallOptions, Operation};
use election::{Output as Wish, Verdict};
use ha_xml::NodeRef;
use messages::{Destination, Kind};
use sansio::Now;
use sansio::edge::Level;

use crate::Controller;
use crate::manager::{Ask, Purpose};
use crate::note::element;
use crate::state::{Signal, State};

/// As which release the DC is known (`dc-version`).
const VERSION: &str = concat!("2.1.9-", env!("CARGO_PKG_VERSION"));

impl Controller {
    pub(crate) fn vote(&mut self, now: Now) {
        if let Some(election) = &mut self.election {
            election.vote(now, self.cluster.peers(), self.level);
        }
    }

    /// A vote, or an answer to one.
    pub(crate) fn count_vote(&mut self, now: Now, message: NodeRef<'_>) {
        let Some(from) = message.attr("src") else { return };
        let may_win = !matches!(self.state, State::Starting | State::Stopping(_));
        let Some(election) = &mut self.election else { return };
        let peers = self.cluster.peers();
        match election.count(now, peers, self.level, from, message, may_win) {
            Verdict::Better => {
                election.reset();
                self.raise(Signal::Elect(format!("{from} is a weaker candidate")));
            }
            Verdict::Lost => {
                self.forget_dc();
                self.raise(Signal::Outvoted);
            }
            Verdict::Counted => self.check_election(),
            Verdict::Nothing => {}
        }
    }

    pub(crate) fn check_election(&mut self) {
        if self.state == State::Election
            && let Some(election) = &mut self.election
        {
            election.check(self.cluster.peers());
        }
    }

    pub(crate) fn election_wants(&mut self, now: Now, wish: Wish) {
        match wish {
            Wish::Won => self.raise(Signal::Elected),
            Wish::Log { level, text } => self.log(level, text),
            Wish::Send { to: None, text } => {
                self.send(now, Destination::All, Kind::CRMD, &text);
            }
            Wish::Send { to: Some(name), text } => {
                let node = self.number_of(&name).unwrap_or(0);
                let to = Destination::Node { node, name: Some(name) };
                self.send(now, to, Kind::CRMD, &text);
            }
        }
    }

    /// We decide from now on.
    pub(crate) fn take_over(&mut self, now: Now) {
        self.log(Level::Info, "Taking over DC status for this partition");
        self.leading = true;
        self.complete_old_fencing(now);
        if let Some(election) = &mut self.election {
            election.reset();
        }
        let options = CallOptions::SCOPE_LOCAL;
        let ask = Ask { options, ..Ask::new(Operation::Primary) };
        self.change(now, ask, "Making the local CIB primary");
        let level = self.level.to_string();
        let cib = element("cib", &[("crm_feature_set", &level)]);
        self.ask(now, Ask::modify("cib", &cib), Purpose::Essential("Feature update"));
        let watchdog = if self.machine.has_sbd() { "true" } else { "false" };
        let mut values = vec![
            ("have-watchdog", watchdog),
            ("dc-version", VERSION),
            ("cluster-infrastructure", "corosync"),
        ];
        let name = self.cluster.cluster_name().map(str::to_owned);
        if let Some(name) = name.as_deref().filter(|_| !self.options.has_cluster_name) {
            values.push(("cluster-name", name));
        }
        self.set_options(now, &values);
        self.read_options(now);
        self.connect_scheduler();
    }

    /// We decide no longer, if we did.
    pub(crate) fn resign(&mut self, now: Now) {
        if std::mem::replace(&mut self.leading, false) {
            self.log(Level::Info, "DC role released");
            self.course.forget();
            self.disconnect_scheduler();
        }
        if self.manager.line.is_ready() {
            let options = CallOptions::SCOPE_LOCAL;
            let ask = Ask { options, ..Ask::new(Operation::Secondary) };
            self.change(now, ask, "Making the local CIB secondary");
        }
    }
}
