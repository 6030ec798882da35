//! The member's side; the DC is a member, too.

use cib::{CallOptions, Operation};
use ha_xml::{Document, NodeRef};
use messages::{Kind, State as Presence};
use sansio::edge::Level;
use sansio::{Now, mutant};

use super::{FEATURE_LIMIT, may_join};
use crate::Controller;
use crate::manager::{Ask, Purpose};
use crate::membership::NodeUpdate;
use crate::note::{Heading, add, element, is_true, set, system};
use crate::roster::Expected;
use crate::state::State;

/// What a DC speaks that does not say it.
const UNSAID: &str = "3.0.14";

impl Controller {
    /// Whoever decides shall know of us. Who answers is the one, whoever it was before.
    pub(crate) fn announce(&mut self, now: Now) {
        if !self.leading {
            self.forget_dc();
        }
        let heading =
            Heading { task: "join_announce", to: system::DC, from: system::CONTROLLER, host: None };
        let note = self.request(now, heading);
        self.tell_all(now, &note);
    }

    /// Whether we speak what a DC wants; its feature set becomes ours. Ends the
    /// daemon for good if not: nothing gets better without an administrator.
    pub(crate) fn adopt_level(&mut self, offer: NodeRef<'_>) -> bool {
        let theirs = offer.attr("crm_feature_set").unwrap_or(UNSAID);
        let highest = self.config.feature_limit;
        if !may_join(theirs, &highest.to_string()) {
            let text =
                format!("Local feature set ({highest}) is incompatible with DC's ({theirs})");
            self.log(Level::Error, text);
            self.stays_down = true;
            let status = self.exit_status(crate::daemon::exit::FATAL);
            self.end(status);
            return false;
        }
        if !self.leading {
            self.level = cib::Level::parse(theirs).clamp(cib::Level::LOWEST, highest);
        }
        true
    }

    /// [CTRL-19] An offer of our own from when we decided, or one of another than the DC that
    /// has taken us in: nobody would ever answer who followed it.
    pub(crate) fn is_stray(&self, offer: NodeRef<'_>) -> bool {
        let from = offer.attr("src").unwrap_or_default();
        let is_of_another = self.dc.as_deref().is_some_and(|dc| !dc.eq_ignore_ascii_case(from));
        let is_own = self.own_name().eq_ignore_ascii_case(from);
        (is_own && !self.leading) || (self.state == State::Member && is_of_another)
    }

    /// A DC asks us to join: it hears the version of our CIB.
    pub(crate) fn offered(&mut self, now: Now, offer: NodeRef<'_>) {
        if !self.follow(now, offer) {
            return;
        }
        if self.config.start_state.is_some() && !self.round.joined_before {
            let (section, options) = (Some("nodes"), CallOptions::SCOPE_LOCAL);
            self.ask(now, Ask { section, options, ..Ask::new(Operation::Query) }, Purpose::Standby);
        }
        let join = offer.attr("join_id").unwrap_or_default().to_owned();
        let options = CallOptions::SCOPE_LOCAL.with(CallOptions::NO_CHILDREN);
        let ask = Ask { options, ..Ask::new(Operation::Query) };
        let call = self.ask(now, ask, Purpose::Generation(join));
        self.round.generation = Some(call);
    }

    pub(crate) fn generation_read(
        &mut self,
        now: Now,
        call: i32,
        join: &str,
        rc: i32,
        cib: Option<NodeRef<'_>>,
    ) {
        if self.round.generation != Some(call) {
            return;
        }
        self.round.generation = None;
        let Some(cib) = cib.filter(|_| rc >= 0) else {
            let why = ha_types::codes::LegacyCode(rc).text();
            let text = format!("Could not retrieve version details for join-{join}: {why}");
            return self.fail(now, Level::Error, text);
        };
        let Some(dc) = self.dc.clone() else { return };
        let mut tuple = element("generation_tuple", &[]);
        let root = tuple.root().id();
        for attr in cib.attrs() {
            set(&mut tuple, root, attr.name, attr.value);
        }
        let level = self.level.to_string();
        let request = self.for_dc(now, "join_request", &dc).around(tuple.root());
        let request = request.with("join_id", join).with("crm_feature_set", &level);
        // Who speaks less than it could says so: else nobody knows when all can do better.
        let limit = self.config.feature_limit.to_string();
        let request = request.with(FEATURE_LIMIT, &limit);
        self.log(Level::Debug, format!("Respond to join offer join-{join} from {dc}"));
        self.tell(now, &dc, Kind::CRMD, &request);
    }

    fn for_dc(&mut self, now: Now, task: &str, dc: &str) -> crate::note::Note {
        let heading = Heading { task, to: system::DC, from: system::CONTROLLER, host: Some(dc) };
        self.request(now, heading)
    }

    /// The DC says whether we may join: it hears of our resources.
    pub(crate) fn judged(&mut self, now: Now, verdict: NodeRef<'_>) {
        let join = verdict.attr("join_id").unwrap_or_default().to_owned();
        let from = verdict.attr("src").unwrap_or_default().to_owned();
        if !verdict.attr("join_ack_nack").is_some_and(is_true) {
            if !self.may_turn_away(&from) {
                let text =
                    format!("Ignoring join-{join} rejection from {from}, which is not the DC");
                return self.log(Level::Warning, text);
            }
            let text = format!(
                "Shutting down because cluster join with leader {from} failed | join-{join} NACK'd"
            );
            self.stays_down = true;
            return self.fail(now, Level::Error, text);
        }
        if !self.leading && self.own_name().eq_ignore_ascii_case(&from) {
            let text = "Discarding our own welcome - we're no longer the DC";
            return self.log(Level::Warning, text);
        }
        if !self.follow(now, verdict) {
            return;
        }
        let (own, level) = (self.own_name().to_owned(), self.level.to_string());
        self.set_attribute(now, &own, "#feature-set", Some(&level), false);
        let Some(state) = self.own_state() else {
            let text = format!(
                "Could not confirm join-{join} with {from}: the local node state is unavailable"
            );
            return self.fail(now, Level::Error, text);
        };
        if !std::mem::replace(&mut self.round.joined_before, true) && !self.leaving {
            // [CTRL-18] The attribute managers may have outlived a controller that wanted to go.
            self.set_attribute(now, &own, "shutdown", None, false);
            self.set_start_state(now);
        }
        self.repeat_load_at_join(now);
        let confirm = self.for_dc(now, "join_confirm", &from).around(state.root());
        let confirm = confirm.with("join_id", &join);
        let text = format!("Confirming join-{join}: sending local operation history to {from}");
        self.log(Level::Debug, text);
        self.tell(now, &from, Kind::CRMD, &confirm);
        self.hear_of_remotes(now, verdict);
        if !self.leading {
            self.enter(now, State::Member, "I_NOT_DC");
        }
    }

    /// [CTRL-38] Only who decides keeps a node out of the cluster.
    fn may_turn_away(&self, from: &str) -> bool {
        let own = self.leading.then(|| self.own_name());
        let dc = own.or(self.dc.as_deref().filter(|_| !mutant::active("CTRL-38/weaken")));
        dc.is_none_or(|dc| dc.eq_ignore_ascii_case(from)) || mutant::active("CTRL-38/remove")
    }

    /// Whether a message comes from the node that decides. If another does, or if we
    /// do, it must be found out who it is.
    fn follow(&mut self, now: Now, message: NodeRef<'_>) -> bool {
        let (Some(from), Some(version)) = (message.attr("src"), message.attr("version")) else {
            return false;
        };
        let (from, version) = (from.to_owned(), version.to_owned());
        let is_own = self.own_name().eq_ignore_ascii_case(&from);
        let is_known = |dc: &String| dc.eq_ignore_ascii_case(&from);
        if (self.leading && !is_own) || !self.dc.as_ref().is_none_or(is_known) {
            let dc = self.dc.clone().unwrap_or_else(|| "this node".into());
            self.log(Level::Warning, format!("New DC {from} is not {dc}"));
            self.announce(now);
            self.wait_for_dc(now);
            return false;
        }
        self.dc_level = cib::Level::parse(&version);
        let node = self.number_of(&from);
        if self.dc.is_none() {
            self.log(Level::Info, format!("Set DC to {from} ({version})"));
            self.dc = Some(from);
            if let Some(node) = node {
                self.expect(node, Expected::Member);
            }
        }
        if let Some(node) = node
            && message.attr("dc-leaving").is_some_and(is_true)
        {
            self.expect(node, Expected::Leaving);
        }
        true
    }

    /// Nobody is known who decides.
    pub(crate) fn forget_dc(&mut self) {
        if let Some(last) = self.dc.take() {
            self.log(Level::Info, format!("Unset DC (was {last})"));
        }
    }

    /// This node as it is, with the history of its resources.
    pub(crate) fn own_state(&mut self) -> Option<Document> {
        let number = self.own.as_ref()?.node.0;
        let history = self.resources.as_mut()?.history();
        let update = NodeUpdate::CLUSTER.with(NodeUpdate::PEER);
        let mut state = self.node_state(number, update)?;
        let root = state.root().id();
        let _ = state.insert_copy(root, None, history.0.root());
        Some(state)
    }

    /// The environment may want this node to join in standby, or not so.
    fn set_start_state(&mut self, now: Now) {
        let Some(wanted) = self.config.start_state.clone() else { return };
        let standby = match wanted.to_ascii_lowercase().as_str() {
            "standby" => "true",
            "online" => "false",
            "default" | "" => return,
            _ => {
                let text = format!("Unrecognized start state '{wanted}', using 'default'");
                return self.log(Level::Warning, text);
            }
        };
        let Some(own) = self.own.clone() else { return };
        let text = format!(
            "Forcing node {} to join in {wanted} state per configured environment",
            own.name
        );
        self.log(Level::Notice, text);
        let mut node = element("node", &[("id", &own.uuid), ("uname", &own.name)]);
        let fresh = || (format!("nodes-{}", own.uuid), format!("nodes-{}-standby", own.uuid));
        let (root, (set, id)) = (node.root().id(), self.round.standby.take().unwrap_or_else(fresh));
        let set = add(&mut node, root, "instance_attributes", &[("id", &set)]);
        add(&mut node, set, "nvpair", &[("id", &id), ("name", "standby"), ("value", standby)]);
        self.change(now, Ask::modify("nodes", &node), "Update of the local node's start state");
    }

    /// Where this node's `standby` stands already: a second one behind it would not count.
    pub(crate) fn standby_in(&self, nodes: NodeRef<'_>) -> Option<(String, String)> {
        let sets = nodes.child_with_id("node", &self.own.as_ref()?.uuid)?.elements();
        sets.filter(|set| set.is("instance_attributes") && set.child("rule").is_none()).find_map(
            |set| {
                let pair = set.elements().find(|pair| pair.attr("name") == Some("standby"))?;
                Some((set.xml_id()?.to_owned(), pair.xml_id()?.to_owned()))
            },
        )
    }

    /// Remote nodes as the DC knows them.
    fn hear_of_remotes(&mut self, now: Now, verdict: NodeRef<'_>) {
        let Some(list) = verdict.child("nodes") else { return };
        for remote in list.elements().filter(|node| node.is("node")) {
            let state = match remote.attr("node_state") {
                Some("member") => Presence::Member,
                Some("lost") => Presence::Lost,
                _ => continue,
            };
            if let Some(name) = remote.xml_id() {
                self.cluster.with_peers(|peers| peers.set_remote_state(now, name, state));
            }
        }
    }
}
