//! The DC's side.

use std::time::Duration;

use cib::{CallOptions, Operation};
use ha_xml::{Document, NodeRef};
use messages::{Kind, Peer, State as Presence};
use sansio::edge::Level;
use sansio::{Now, mutant};
use transition::Next;

use super::{Best, FEATURE_LIMIT, may_join};
use crate::Controller;
use crate::daemon::Timer;
use crate::manager::{Ask, Purpose, transaction};
use crate::membership::NodeUpdate;
use crate::note::{Heading, Note, data, element, system};
use crate::roster::{Expected, Join};
use crate::state::{Finalizing, Signal, State};

/// What is older than our own: no failure of the node that it came from.
const OLD_DATA: i32 = -205;
/// Our CIB manager knows no other on that node: "node not found", "no route to host".
const UNREACHED: [i32; 2] = [-214, -113];
/// How often and how soon a CIB is asked for again that could not be reached.
const SYNC_ATTEMPTS: u32 = 30;
const SYNC_RETRY: Duration = Duration::from_secs(1);
/// Nodes that a DC has known.
const KNOWN: &str = "//node_state[@in_ccm]";
/// Who is older is not told that he may not join: he would not understand it.
const TOLD_FROM: cib::Level = cib::Level::new(3, 17, 0);

impl Controller {
    /// All nodes are asked, in a new round.
    pub(crate) fn offer_all(&mut self, now: Now) {
        self.round.id = self.round.id.checked_add(1).unwrap_or(1);
        self.log(Level::Debug, format!("Starting new join round join-{}", self.round.id));
        self.roster.restart();
        self.round.best = None;
        self.forget_dc();
        for peer in self.peers() {
            self.offer(now, &peer, false);
        }
        if !self.lost_with_the_last().is_empty() {
            let options = CallOptions::XPATH.with(CallOptions::SCOPE_LOCAL);
            let ask = Ask { section: Some(KNOWN), options, ..Ask::new(Operation::Query) };
            self.ask(now, ask, Purpose::Expectations);
        }
        self.log_outstanding();
    }

    /// A node is asked that is new, or all that take no part if it is not known
    /// which one is; and this node with it, whose CIB counts, too.
    pub(crate) fn offer_new(&mut self, now: Now, newcomer: Option<&str>) {
        let peers = self.peers();
        let Some(newcomer) = newcomer else {
            for peer in &peers {
                self.offer(now, peer, true);
            }
            self.check_join(now);
            return;
        };
        let own = self.own_name().to_owned();
        for name in [newcomer, own.as_str()] {
            if let Some(peer) = peers.iter().find(|peer| is_named(peer, name)) {
                self.offer(now, peer, false);
            }
            if own.eq_ignore_ascii_case(newcomer) {
                break;
            }
        }
        self.abort(now, Next::Restart, "Node join", None);
        self.log_outstanding();
    }

    fn offer(&mut self, now: Now, peer: &Peer, only_new: bool) {
        let Some(node) = peer.node else { return };
        let join = self.round.id;
        let Some(name) = peer.name.as_deref().filter(|_| peer.is_active()) else {
            let label = peer.name.as_deref().unwrap_or("with unknown name");
            let text = format!("Not making join-{join} offer to inactive node {label}");
            self.log(Level::Info, text);
            return;
        };
        self.round.membership = self.membership.seq;
        let standing = self.roster.get(node.0).join;
        if only_new && standing > Join::None {
            return;
        }
        self.set_join(node.0, Join::None);
        let level = self.level.to_string();
        let offer = self.for_member(now, "join_offer", name).with("crm_feature_set", &level);
        self.log(Level::Info, format!("Sending join-{join} offer to {name}"));
        self.tell(now, name, Kind::CRMD, &offer);
        self.set_join(node.0, Join::Welcomed);
    }

    /// Nodes that this one saw leave without a word, and of which no DC has told it.
    fn lost_with_the_last(&self) -> Vec<u32> {
        let peers = self.peers().into_iter().filter(|peer| peer.state == Some(Presence::Lost));
        let nodes = peers.filter_map(|peer| peer.node).map(|node| node.0);
        nodes.filter(|node| self.roster.get(*node).expected.is_none()).collect()
    }

    /// [CTRL-35] Of who was lost with the last DC the CIB says what that one expected. Where it
    /// says nothing there was none, and the node may decide for itself by now. What it says of
    /// who was lost with its controller may be from before that one came: nobody had taken it in
    /// yet, and it decides for itself, too.
    pub(crate) fn expectations_found(&mut self, found: Option<NodeRef<'_>>) {
        let all =
            found.into_iter().flat_map(|root| std::iter::once(root).chain(root.descendants()));
        let states = all.filter(|node| node.is_element() && node.is("node_state"));
        let known: Vec<u32> = states.filter_map(|state| state.xml_id()?.parse().ok()).collect();
        for node in self.lost_with_the_last() {
            if mutant::active("CTRL-35/remove") {
                self.expect(node, Expected::Down);
                continue;
            }
            let is_told = known.contains(&node) && !self.roster.get(node).vanished;
            if !is_told && !mutant::active("CTRL-35/weaken") {
                self.expect(node, Expected::Member);
            }
        }
    }

    /// A message of the DC about the present round.
    fn for_member(&mut self, now: Now, task: &str, name: &str) -> Note {
        let heading = Heading { task, to: system::CONTROLLER, from: system::DC, host: Some(name) };
        let leaving = if self.leaving { "true" } else { "false" };
        let join = self.round.id.to_string();
        self.request(now, heading).with("join_id", &join).with("dc-leaving", leaving)
    }

    fn log_outstanding(&mut self) {
        let (join, count) = (self.round.id, self.roster.count(Join::Welcomed));
        let text = format!("Waiting on join-{join} requests from {count} outstanding nodes");
        self.log(Level::Info, text);
    }

    /// [CTRL-10] A node wants to join.
    pub(crate) fn consider(&mut self, now: Now, request: NodeRef<'_>) {
        let Some((node, name)) = self.sender(request) else {
            return self.log(Level::Error, "Ignoring invalid join request without node name");
        };
        let round = self.round.id;
        let join = request.attr("join_id").and_then(|text| text.parse::<i32>().ok());
        if join != Some(round) && !mutant::active("CTRL-10/remove") {
            let text =
                format!("Ignoring join request from {name}: the current round is join-{round}");
            self.log(Level::Debug, text);
            self.check_join(now);
            return;
        }
        let limit = request.attr(FEATURE_LIMIT).or(request.attr("crm_feature_set"));
        self.roster.entry(node).limit = limit.map(cib::Level::parse);
        match self.refusal(node, &name, request) {
            None => {
                self.set_join(node, Join::Integrated);
                self.expect(node, Expected::Member);
            }
            Some(why) => {
                let text = format!("Rejecting join-{round} request from node {name} because {why}");
                self.log(Level::Error, text);
                let level = cib::Level::parse(request.attr("crm_feature_set").unwrap_or_default());
                let told = level >= TOLD_FROM;
                self.set_join(node, if told { Join::Nack } else { Join::NackQuiet });
                self.expect(node, Expected::Banned);
            }
        }
        self.check_join(now);
    }

    /// [CTRL-15] Why a node may not join, or nothing; its CIB counts from now on.
    fn refusal(&mut self, node: u32, name: &str, request: NodeRef<'_>) -> Option<String> {
        if let Some(round) = self.round.failed.get(&name.to_ascii_lowercase()) {
            return Some(format!("we failed to sync its CIB in join-{round}"));
        }
        if !self.is_active(node) {
            return Some("it is not active".into());
        }
        let Some(tuple) = data(request) else {
            return Some("its CIB generation is missing".into());
        };
        let theirs = request.attr("crm_feature_set").unwrap_or_default();
        let ours = self.level.to_string();
        if !may_join(&ours, theirs) {
            return Some(format!("feature set {theirs} is incompatible with ours ({ours})"));
        }
        let number = |name: &str| tuple.attr(name).and_then(|text| text.parse().ok()).unwrap_or(-1);
        let version = [number("admin_epoch"), number("epoch"), number("num_updates")];
        let is_own = self.own_name().eq_ignore_ascii_case(name);
        let better = self.round.best.as_ref().is_none_or(|best| {
            is_newer(version, best.version) || (version == best.version && is_own)
        });
        if better {
            let schema = tuple.attr("validate-with").unwrap_or("none");
            if !is_schema(schema) {
                return Some(format!("its CIB uses the unknown schema version {schema}"));
            }
            self.round.best = Some(Best { node: name.to_owned(), version });
        }
        None
    }

    /// [CTRL-14] All have answered: the best CIB goes to all.
    pub(crate) fn finalize(&mut self, now: Now) {
        let join = self.round.id;
        let refused = self.roster.count(Join::Nack) + self.roster.count(Join::NackQuiet);
        let count = self.roster.count(Join::Integrated) + refused;
        if self.roster.count(Join::Welcomed) > 0 {
            return;
        }
        // Also where nobody is to join: the scheduler must not be asked while the
        // result of an action is unknown, or the action is done a second time.
        let goes_on =
            mutant::active("CTRL-14/remove") || (mutant::active("CTRL-14/weaken") && count == 0);
        if !self.course.is_complete() && !goes_on {
            let text = format!("Delaying join-{join} finalization while transition in progress");
            self.log(Level::Info, text);
            self.state = State::Finalizing(Finalizing::Halting);
            return self.abort(now, Next::Restart, "Node join", None);
        }
        if count == 0 {
            self.state = State::Finalizing(Finalizing::Answering);
            self.check_join(now);
            return;
        }
        let own = self.own_name().to_owned();
        let from = self.round.best.as_ref().map_or(own.clone(), |best| best.node.clone());
        let is_own = from.eq_ignore_ascii_case(&own);
        let level = if is_own { Level::Debug } else { Level::Notice };
        let text = format!("Finalizing join-{join} for {count} nodes (sync'ing CIB from {from})");
        self.log(level, text);
        self.state = State::Finalizing(Finalizing::Syncing);
        let ask = Ask { host: Some(&from), ..Ask::new(Operation::SyncAll) };
        self.ask(now, ask, Purpose::Sync(from.clone()));
    }

    /// All have the same CIB, or it could not be had.
    pub(crate) fn synced(&mut self, now: Now, from: &str, rc: i32) {
        let join = self.round.id;
        if !self.leading || self.state != State::Finalizing(Finalizing::Syncing) {
            return self.log(
                Level::Debug,
                format!("Ignoring CIB sync result for join-{join}: no sync is pending"),
            );
        }
        if rc < 0 {
            return self.sync_failed(now, from, rc);
        }
        self.round.unreached = 0;
        self.state = State::Finalizing(Finalizing::Answering);
        let waiting = [Join::Integrated, Join::Nack, Join::NackQuiet];
        let waiting: Vec<u32> = waiting.iter().flat_map(|join| self.roster.at(*join)).collect();
        for node in waiting {
            self.answer_request(now, node);
        }
        self.check_join(now);
    }

    /// [CTRL-16] A CIB that is of no use keeps its node out, for good. One that could not be
    /// reached does not: its node may be gone, or its manager not yet among the others.
    fn sync_failed(&mut self, now: Now, from: &str, rc: i32) {
        let (join, why) = (self.round.id, ha_types::codes::LegacyCode(rc).text());
        let level = if rc == OLD_DATA { Level::Warning } else { Level::Error };
        self.log(level, format!("Could not sync CIB from {from} in join-{join}: {why}"));
        let is_here = self.number_of(from).is_some_and(|node| self.is_active(node));
        if is_here && UNREACHED.contains(&rc) && self.round.unreached < SYNC_ATTEMPTS {
            self.round.unreached += 1;
            self.state = State::Finalizing(Finalizing::Unreached);
            return self.timers.arm(Timer::Finalization, now.mono + SYNC_RETRY);
        }
        if is_here && rc != OLD_DATA {
            self.round.failed.insert(from.to_ascii_lowercase(), join);
        }
        self.begin_anew(now);
    }

    fn begin_anew(&mut self, now: Now) {
        self.enter(now, State::Integration, "I_ELECTION_DC");
        self.offer_all(now);
    }

    /// Tells a node whether it may join.
    fn answer_request(&mut self, now: Now, node: u32) {
        let Some(name) = self.name_of(node) else { return };
        let (uuid, standing) = (node.to_string(), self.roster.get(node).join);
        let entry = element("node", &[("id", &uuid), ("uname", &name)]);
        self.change(
            now,
            Ask::modify("nodes", &entry),
            format!("Update of the node entry for {name}"),
        );
        if standing == Join::NackQuiet {
            return;
        }
        if !self.is_active(node) {
            return self.expect(node, Expected::Pending);
        }
        let may = standing == Join::Integrated;
        let verdict = self.for_member(now, "join_ack_nack", &name);
        let verdict = verdict.with("join_ack_nack", if may { "true" } else { "false" });
        self.tell(now, &name, Kind::CRMD, &verdict);
        if may {
            self.set_join(node, Join::Finalized);
            self.expect(node, Expected::Member);
        }
    }

    /// [CTRL-10] A node has joined and tells of its resources.
    pub(crate) fn confirmed(&mut self, now: Now, message: NodeRef<'_>) {
        let Some((node, name)) = self.sender(message) else { return };
        let (round, standing) = (self.round.id, self.roster.get(node).join);
        let join = message.attr("join_id").and_then(|text| text.parse::<i32>().ok());
        if standing != Join::Finalized {
            let text = format!(
                "Ignoring out-of-sequence join-{round} confirmation from {name} (currently {} not \
                 finalized)",
                standing.name()
            );
            return self.log(Level::Info, text);
        }
        if join != Some(round) && !mutant::active("CTRL-10/weaken") {
            let text = format!(
                "Rejecting join confirmation from {name} because currently on join-{round}"
            );
            self.log(Level::Error, text);
            return self.set_join(node, Join::Nack);
        }
        self.set_join(node, Join::Confirmed);
        // What this node says of itself may have changed since.
        let own = self.own_name().eq_ignore_ascii_case(&name).then(|| self.own_state()).flatten();
        let state = own.or_else(|| data(message).map(Document::from_node));
        let Some(state) = state.filter(|state| state.root().is("node_state")) else {
            let text = format!("The join-{round} confirmation from {name} has no node history");
            self.log(Level::Error, text);
            return self.set_join(node, Join::Nack);
        };
        let xpath = self.history_path(&name);
        let (deletion, update) = (Ask::delete(&xpath), Ask::modify("status", &state));
        if self.level.has_transactions() {
            // Nobody ever sees the node without what it runs.
            let both = transaction(&[deletion, update]);
            let options = CallOptions::SCOPE_LOCAL;
            let data = Some(both.root());
            let ask = Ask { data, options, ..Ask::new(Operation::CommitTransaction) };
            self.ask(now, ask, Purpose::History(name));
            return;
        }
        self.change(now, deletion, format!("Deletion of resource history of {name}"));
        self.ask(now, update, Purpose::History(name));
    }

    /// Where the history of a node stands, but for resources that are kept for it
    /// while it is shut down. Whether that has lasted too long the scheduler says.
    fn history_path(&self, name: &str) -> String {
        let state = format!("//node_state[@uname='{name}']");
        if !self.options.shutdown_lock {
            return format!("{state}/lrm");
        }
        format!(
            "{state}//lrm_rsc_op|{state}//lrm_resource[not(@shutdown-lock) or @shutdown-lock=0]"
        )
    }

    pub(crate) fn history_written(&mut self, now: Now, node: &str, rc: i32) {
        if rc < 0 {
            let (join, why) = (self.round.id, ha_types::codes::LegacyCode(rc).text());
            let text = format!("join-{join} node history update for node {node} failed: {why}");
            return self.fail(now, Level::Critical, text);
        }
        self.check_join(now);
    }

    /// Whether a round goes on: nothing has changed since the nodes were asked, and
    /// nobody is waited for.
    pub(crate) fn check_join(&mut self, _: Now) {
        if !self.leading {
            return;
        }
        if self.round.membership != self.membership.seq {
            if self.round.noticed < self.membership.seq {
                self.round.noticed = self.membership.seq;
                self.signals.push_front(Signal::Newcomer(None));
            }
            return;
        }
        let nobody = |joins: &[Join]| joins.iter().all(|join| self.roster.count(*join) == 0);
        match self.state {
            State::Integration if nobody(&[Join::Welcomed]) => {
                self.signals.push_front(Signal::Integrated);
            }
            State::Finalizing(Finalizing::Answering)
                if nobody(&[Join::Welcomed, Join::Integrated, Join::Finalized])
                    && !self.manager.has_changes_under_way() =>
            {
                self.raise(Signal::Finalized);
            }
            _ => {}
        }
    }

    /// The time to answer is over: it goes on with those that did.
    pub(crate) fn integration_is_late(&mut self) {
        let silent = self.roster.at(Join::Welcomed);
        if self.roster.count(Join::Integrated) == 0 {
            let why = "no node responded to the join offer".to_owned();
            return self.raise(Signal::Elect(why));
        }
        self.go_on_without(silent);
        self.raise(Signal::Integrated);
    }

    /// [CTRL-17] All others have their full time.
    pub(crate) fn fenced_are_late(&mut self, now: Now) {
        let mut silent = std::mem::take(&mut self.round.fenced);
        silent.retain(|node| self.roster.get(*node).join == Join::Welcomed);
        if self.state == State::Integration && !silent.is_empty() {
            self.go_on_without(silent);
            self.check_join(now);
        }
    }

    fn go_on_without(&mut self, silent: Vec<u32>) {
        for node in silent {
            let name = self.name_of(node).unwrap_or_else(|| node.to_string());
            let text =
                format!("Node {name} failed to respond to join offer, continuing without it");
            self.log(Level::Warning, text);
            self.set_join(node, Join::None);
        }
    }

    pub(crate) fn finalization_is_late(&mut self, now: Now) {
        if self.state == State::Finalizing(Finalizing::Unreached) {
            return self.begin_anew(now);
        }
        let count = self.roster.count(Join::Finalized);
        self.raise(Signal::Elect(format!("{count} nodes failed to confirm join")));
    }

    /// All have joined: the CIB says how the nodes are, and whether we may act.
    pub(crate) fn all_joined(&mut self, now: Now) {
        self.write_nodes(now, NodeUpdate::ALL);
        self.write_quorum(now);
        let (active, joined) = (self.cluster.peers().active(), self.roster.count(Join::Confirmed));
        if joined < active {
            let text = format!("Only {joined} of {active} active cluster nodes fully joined");
            self.log(Level::Warning, text);
        }
    }

    fn set_join(&mut self, node: u32, join: Join) {
        let standing = self.roster.entry(node);
        let last = standing.join;
        if last == join {
            return;
        }
        if last.may_become(join) {
            standing.join = join;
            return;
        }
        let (round, last, join) = (self.round.id, last.name(), join.name());
        let text = format!("Rejecting join-{round} phase update for node {node}: {last} to {join}");
        self.log(Level::Warning, text);
    }
}

/// Whether a CIB of one version is newer than one of another.
fn is_newer(version: [i64; 3], best: [i64; 3]) -> bool {
    if mutant::active("CTRL-15/remove") {
        return false;
    }
    let from = usize::from(mutant::active("CTRL-15/weaken"));
    version[from..] > best[from..]
}

fn is_named(peer: &Peer, name: &str) -> bool {
    peer.name.as_deref().is_some_and(|own| own.eq_ignore_ascii_case(name))
}

/// Whether a CIB's `validate-with` is a version that this release knows.
fn is_schema(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    schema::OTHER_NAMES.contains(&name.as_str())
        || schema::Version::named(&name).is_some_and(|version| schema::VERSIONS.contains(&version))
}
