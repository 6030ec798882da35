//! The feature set that the cluster speaks, and how an administrator raises it
//! (`docs/spec/feature-level.md`).

use cib::{CallOptions, Level as Feature, Operation};
use ha_xml::{Document, NodeRef};
use sansio::Now;
use sansio::edge::Level;
use transition::Next;

use crate::Controller;
use crate::join::may_join;
use crate::manager::{Ask, Purpose};
use crate::note::element;
use crate::roster::Join;
use crate::state::State;

impl Controller {
    /// The cluster's feature set is what its CIB says, until a DC says something else.
    pub(crate) fn level_read(&mut self, _: Now, cib: Option<NodeRef<'_>>) {
        if let Some(level) = cib.and_then(|cib| cib.attr("crm_feature_set")) {
            let level = Feature::parse(level);
            self.level = level.clamp(Feature::LOWEST, self.config.feature_limit);
            self.dc_level = self.level;
        }
    }

    /// [CTRL-5] As the DC: an administrator wants all to speak what this release can.
    pub(crate) fn asked_to_raise(&mut self, now: Now, request: Document) {
        let (level, limit) = (self.level, self.config.feature_limit);
        if level >= limit {
            return self.answer_raise(now, request.root(), Ok(level));
        }
        if self.raising.is_some() {
            let why = "another request to raise it is in progress".to_owned();
            return self.answer_raise(now, request.root(), Err(why));
        }
        self.raising = Some(request);
        let options = CallOptions::SCOPE_LOCAL;
        let ask = Ask { section: Some("nodes"), options, ..Ask::new(Operation::Query) };
        self.ask(now, ask, Purpose::Followers);
    }

    /// Every node that the CIB knows must be able to follow.
    pub(crate) fn followers_read(&mut self, now: Now, rc: i32, list: Option<NodeRef<'_>>) {
        let Some(request) = self.raising.take() else { return };
        let limit = self.config.feature_limit;
        let answer = match list.filter(|_| rc >= 0) {
            None => Err("the node list could not be read from the CIB".to_owned()),
            Some(_) if !self.leading => {
                Err("the DC changed during the request; try again".to_owned())
            }
            Some(list) => match self.hindrances(limit, list) {
                hindrances if hindrances.is_empty() => Ok(()),
                hindrances => Err(hindrances.join("; ")),
            },
        };
        if let Err(why) = answer {
            return self.answer_raise(now, request.root(), Err(why));
        }
        let text = format!("Raising the cluster's feature set from {} to {limit}", self.level);
        self.log(Level::Notice, text);
        let user = request.root().attr("crm_user").map(str::to_owned);
        let level = limit.to_string();
        let cib = element("cib", &[("crm_feature_set", &level)]);
        let ask = Ask { user: user.as_deref(), ..Ask::modify("cib", &cib) };
        self.raising = Some(request);
        self.ask(now, ask, Purpose::Raised);
    }

    /// The CIB says so now, or refuses it.
    pub(crate) fn raised(&mut self, now: Now, rc: i32) {
        let Some(request) = self.raising.take() else { return };
        let answer = match rc {
            0.. => Ok(self.config.feature_limit),
            _ => Err(format!("the CIB update failed: {}", ha_types::codes::LegacyCode(rc).text())),
        };
        self.answer_raise(now, request.root(), answer);
    }

    fn answer_raise(&mut self, now: Now, request: NodeRef<'_>, answer: Result<Feature, String>) {
        let level = self.level.to_string();
        let mut said = element("feature_set", &[("level", &level)]);
        let root = said.root().id();
        let (name, value) = match answer {
            Ok(level) => ("level", level.to_string()),
            Err(why) => ("refused", why),
        };
        crate::note::set(&mut said, root, name, &value);
        self.answer(now, request, &said);
    }

    /// Nodes that cannot speak this, or cannot be asked, each with what to do.
    fn hindrances(&self, wanted: Feature, list: NodeRef<'_>) -> Vec<String> {
        let is_member =
            |node: &NodeRef<'_>| node.is("node") && node.attr("type").is_none_or(|t| t == "member");
        let hindrance = |node: NodeRef<'_>| {
            let name = node.attr("uname").unwrap_or_default();
            let number = node.xml_id().and_then(|id| id.parse().ok()).unwrap_or(0);
            let standing = self.roster.get(number);
            let has_joined = self.is_active(number) && standing.join == Join::Confirmed;
            match standing.limit.filter(|_| has_joined) {
                None => Some(format!("{name} has not joined the cluster: start it or remove it")),
                Some(limit) if limit < wanted => {
                    Some(format!("{name} supports only feature set {limit}: upgrade it"))
                }
                Some(_) => None,
            }
        };
        list.elements().filter(is_member).filter_map(hindrance).collect()
    }

    /// Who is older ends when he is asked to join, and only his own log would say why.
    pub(crate) fn warn_of_older(&mut self, message: NodeRef<'_>) {
        let (Some(name), Some(theirs)) = (message.attr("src"), message.attr("version")) else {
            return;
        };
        if !may_join(&self.level.to_string(), theirs) {
            let text = format!(
                "Node {name} cannot join: its feature set {theirs} is incompatible with the \
                 cluster's ({}). Upgrade the node",
                self.level
            );
            self.log(Level::Warning, text);
        }
    }

    /// The CIB says that the cluster speaks a higher feature set from now on. All learn it by
    /// the same change: whoever is DC next does not go back.
    pub(crate) fn follow_level(&mut self, now: Now, told: &str) {
        let told = Feature::parse(told);
        if told <= self.level || told > self.config.feature_limit {
            return;
        }
        let last = self.level;
        let cannot = |node: &u32| self.roster.get(*node).limit.is_some_and(|limit| limit < told);
        if self.leading && self.roster.at(Join::Confirmed).iter().any(cannot) {
            let text = format!("Keeping feature set {last}: not all nodes support {told}");
            self.log(Level::Warning, text);
            let last = last.to_string();
            let cib = element("cib", &[("crm_feature_set", &last)]);
            return self.change(now, Ask::modify("cib", &cib), "Feature update");
        }
        self.level = told;
        self.log(Level::Notice, format!("The cluster's feature set is now {told} (was {last})"));
        if !self.leading {
            return;
        }
        match self.state {
            State::Idle | State::Transition => {
                self.abort(now, Next::Wait, "Feature set raised", None);
            }
            State::Scheduling(_) | State::Integration | State::Finalizing(_) => {}
            // Whoever is elected asks all.
            State::Starting
            | State::Pending
            | State::Member
            | State::Election
            | State::Stopping(_) => return,
        }
        // What nodes say of themselves depends on it.
        self.enter(now, State::Integration, "feature set raised");
        self.offer_all(now);
    }
}
