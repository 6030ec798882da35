//! A CIB that is changed in thought: states of nodes, results of operations, fail counts.
//!
//! Each change is counted as the CIB's manager would count it, so that what is saved has
//! the version that the reference gives it.

use std::hash::{BuildHasher, RandomState};

use cib_status::{History, Record, Times};
use ha_xml::{Document, EditError, NodeId, NodeRef};
use pcmk_types::codes::ExitCode;
use pcmk_types::key::{
    last_entry_id, last_failure_id, notify_key, op_key, unplanned_transition_key,
};
use pcmk_types::score::parse_score;
use pcmk_types::{ExecStatus, FeatureSet, Task};
use transition::{Action, Resource};

use super::Failure;

/// Who changed it.
const ORIGIN: &str = "crm_simulate";

/// See the module's header.
pub(super) struct Imagined {
    document: Document,
    /// Nodes that nobody knows are written into the configuration.
    pub(super) adds_nodes: bool,
    /// What new history entries record.
    feature_set: FeatureSet,
    /// Whether anything was changed.
    changed: bool,
}

/// What is not there to be changed, or is there twice.
fn cannot(what: &str) -> Failure {
    (ExitCode::SOFTWARE, format!("{ORIGIN}: {what}"))
}

/// A document of a permitted size takes what is written here.
#[expect(clippy::needless_pass_by_value, reason = "as it is handed over")]
fn refused(why: EditError) -> Failure {
    cannot(&why.to_string())
}

/// An agent.
pub(super) struct Agent<'a> {
    pub(super) class: Option<&'a str>,
    pub(super) provider: Option<&'a str>,
    pub(super) kind: Option<&'a str>,
}

/// A result of an operation.
pub(super) struct Outcome<'a> {
    /// The name of the resource in the history.
    pub(super) rsc: &'a str,
    /// What was done.
    pub(super) task: &'a Task,
    pub(super) interval_ms: u32,
    /// What came of it.
    pub(super) rc: i32,
    /// What was expected.
    pub(super) expected: i32,
    /// Why it failed, if it did.
    pub(super) why: &'static str,
    /// The action of a transition, where it was one.
    pub(super) action: Option<&'a Action>,
}

impl Imagined {
    /// As it is now.
    pub(super) fn new(document: Document, feature_set: FeatureSet) -> Self {
        Self { document, feature_set, adds_nodes: false, changed: false }
    }

    /// As it has become.
    pub(super) fn document(&self) -> &Document {
        &self.document
    }

    /// Whether anything was changed.
    pub(super) fn is_changed(&self) -> bool {
        self.changed
    }

    /// Has it changed by something else, which counts by itself.
    pub(super) fn change<T>(&mut self, with: impl FnOnce(Document) -> (Option<Document>, T)) -> T {
        let (document, result) = with(self.document.snapshot());
        if let Some(document) = document {
            self.document = document;
            self.changed = true;
        }
        result
    }

    fn number(&self, name: &str) -> i64 {
        self.document.root().attr(name).and_then(|text| text.parse().ok()).unwrap_or(0)
    }

    /// Counts a change of the status.
    fn count(&mut self) -> Result<(), Failure> {
        self.changed = true;
        let (root, next) = (self.document.root().id(), self.number("num_updates") + 1);
        self.document.set_attr(root, "num_updates", &next.to_string()).map_err(refused)?;
        Ok(())
    }

    /// Counts a change of the configuration.
    fn count_configuration(&mut self) -> Result<(), Failure> {
        self.changed = true;
        let (root, next) = (self.document.root().id(), self.number("epoch") + 1);
        for (name, value) in [("epoch", next), ("num_updates", 0)] {
            self.document.set_attr(root, name, &value.to_string()).map_err(refused)?;
        }
        Ok(())
    }

    /// Sets attributes in order; says whether that changed anything.
    fn set(&mut self, node: NodeId, attrs: &[(&str, &str)]) -> Result<bool, Failure> {
        let mut changed = false;
        for (name, value) in attrs {
            if self.document.node(node).attr(name) != Some(*value) {
                self.document.set_attr(node, name, value).map_err(refused)?;
                changed = true;
            }
        }
        Ok(changed)
    }

    fn add(&mut self, parent: NodeId, name: &str) -> Result<NodeId, Failure> {
        self.document.add_element(parent, name).map_err(refused)
    }

    /// A child of a name, made where it is missing; says whether it was.
    fn child(&mut self, parent: NodeId, name: &str) -> Result<(NodeId, bool), Failure> {
        if let Some(known) = self.document.node(parent).child(name) {
            return Ok((known.id(), false));
        }
        Ok((self.add(parent, name)?, true))
    }

    /// Whether there is quorum.
    pub(super) fn set_quorum(&mut self, value: &str) -> Result<(), Failure> {
        let root = self.document.root().id();
        if self.set(root, &[("have-quorum", value)])? {
            self.count()?;
        }
        Ok(())
    }

    /// An attribute of a ticket.
    pub(super) fn set_ticket(&mut self, id: &str, name: &str, value: bool) -> Result<(), Failure> {
        let root = self.document.root().id();
        let (status, _) = self.child(root, "status")?;
        let (tickets, mut changed) = self.child(status, "tickets")?;
        let known = self.document.node(tickets).child_with_id("ticket_state", id);
        let state = match known.map(NodeRef::id) {
            Some(state) => state,
            None => {
                let state = self.add(tickets, "ticket_state")?;
                changed |= self.set(state, &[("id", id)])?;
                state
            }
        };
        changed |= self.set(state, &[(name, if value { "true" } else { "false" })])?;
        if changed { self.count() } else { Ok(()) }
    }

    /// The state that an attribute says it is.
    fn state_with(&self, name: &str, value: &str) -> Result<Option<NodeId>, Failure> {
        let status = self.document.root().child("status");
        let states = status.into_iter().flat_map(NodeRef::elements);
        let mut states = states
            .filter(|state| state.is("node_state") && state.attr(name) == Some(value))
            .map(NodeRef::id);
        match (states.next(), states.next()) {
            (_, Some(_)) => {
                Err(cannot(&format!("multiple node_state entries have {name} '{value}'")))
            }
            (first, None) => Ok(first),
        }
    }

    /// The state of a node, made where it is missing.
    ///
    /// # Errors
    /// It is there twice, or nobody knows the node.
    pub(super) fn node_state(&mut self, node: &str, uuid: Option<&str>) -> Result<NodeId, Failure> {
        let spelling = self.spelling(node);
        let node = spelling.as_deref().unwrap_or(node);
        if self.adds_nodes {
            self.configure_node(node)?;
        }
        if let Some(state) = self.state_with("uname", node)? {
            return Ok(state);
        }
        let uuid = uuid.map(str::to_owned).or_else(|| self.known_uuid(node));
        let uuid = uuid.ok_or_else(|| {
            let what = format!("{ORIGIN}: node '{node}' is not in the CIB");
            (ExitCode(105), what)
        })?;
        if let Some(state) = self.state_with("id", &uuid)? {
            self.set(state, &[("uname", node)])?;
            self.count()?;
            return Ok(state);
        }
        let root = self.document.root().id();
        let (status, _) = self.child(root, "status")?;
        let state = self.add(status, "node_state")?;
        self.set(state, &[("id", &uuid), ("uname", node)])?;
        self.count()?;
        Ok(state)
    }

    /// How the CIB spells a node's name, since names are case-insensitive. An exact match wins.
    fn spelling(&self, name: &str) -> Option<String> {
        let root = self.document.root();
        let nodes = root.child("configuration").and_then(|section| section.child("nodes"));
        let entries = root.child("status").into_iter().chain(nodes).flat_map(NodeRef::elements);
        let names = entries.filter_map(|entry| entry.attr("uname"));
        let alike = names.filter(|known| known.eq_ignore_ascii_case(name));
        let known = alike.min_by_key(|known| *known != name).map(str::to_owned);
        // The id of a remote or guest node is its name.
        known.or_else(|| self.known_uuid(name).filter(|id| id.eq_ignore_ascii_case(name)))
    }

    fn section(&mut self, name: &str) -> Result<NodeId, Failure> {
        let root = self.document.root().id();
        let (configuration, _) = self.child(root, "configuration")?;
        self.child(configuration, name).map(|(section, _)| section)
    }

    fn configure_node(&mut self, node: &str) -> Result<(), Failure> {
        let mut all = self.document.root().descendants();
        if all.any(|known| known.is("node") && known.attr("uname") == Some(node)) {
            return Ok(());
        }
        let nodes = self.section("nodes")?;
        let entry = self.add(nodes, "node")?;
        self.set(entry, &[("id", node), ("uname", node)])?;
        self.count_configuration()
    }

    /// The id of a node of this name: one of the configuration, a remote node, a guest, or
    /// one that only the status has.
    fn known_uuid(&self, name: &str) -> Option<String> {
        let is = |text: Option<&str>| text.is_some_and(|text| text.eq_ignore_ascii_case(name));
        let root = self.document.root();
        let id = |found: NodeRef<'_>, attr: &str| found.attr(attr).map(str::to_owned);
        let configuration = root.child("configuration")?;
        let nodes = configuration.child("nodes").into_iter().flat_map(NodeRef::elements);
        let mut nodes = nodes.filter(|node| node.is("node") && is(node.attr("uname")));
        if let Some(node) = nodes.next() {
            let is_remote = node.attr("type").is_some_and(|t| t.eq_ignore_ascii_case("remote"));
            return id(node, if is_remote { "uname" } else { "id" });
        }
        let resources = configuration.child("resources").into_iter();
        for part in resources.flat_map(NodeRef::descendants) {
            let is_remote = part.is("primitive")
                && part.attr("provider") == Some("pacemaker")
                && part.attr("type") == Some("remote");
            if is_remote && is(part.attr("id")) {
                return id(part, "id");
            }
            if part.is("nvpair")
                && part.attr("name") == Some("remote-node")
                && is(part.attr("value"))
            {
                return id(part, "value");
            }
        }
        let states = root.child("status").into_iter().flat_map(NodeRef::elements);
        let mut states = states.filter(|state| state.attr("remote_node") == Some("true"));
        states.find(|state| is(state.attr("id"))).and_then(|state| id(state, "uname"))
    }

    /// A node comes or goes, or fails.
    pub(super) fn set_state(
        &mut self,
        node: &str,
        up: bool,
        member: bool,
        origin: &str,
    ) -> Result<(), Failure> {
        let state = self.node_state(node, None)?;
        let (crmd, join) = if up { ("online", "member") } else { ("offline", "down") };
        let changed = self.set(
            state,
            &[
                ("in_ccm", if member { "true" } else { "false" }),
                ("crmd", crmd),
                ("join", join),
                ("expected", join),
                ("crm-debug-origin", origin),
            ],
        )?;
        if changed { self.count() } else { Ok(()) }
    }

    /// A node comes online.
    pub(super) fn node_up(&mut self, node: &str) -> Result<(), Failure> {
        self.set_state(node, true, true, ORIGIN)
    }

    /// A node fails.
    pub(super) fn node_fail(&mut self, node: &str) -> Result<(), Failure> {
        self.set_state(node, true, false, ORIGIN)
    }

    /// A node leaves: what was known of it is gone.
    pub(super) fn node_down(&mut self, node: &str, origin: &str) -> Result<(), Failure> {
        self.set_state(node, false, false, origin)?;
        let state = self.node_state(node, None)?;
        for part in ["lrm", "transient_attributes"] {
            if let Some(part) = self.document.node(state).child(part).map(NodeRef::id) {
                self.document.remove(part).map_err(refused)?;
                self.count()?;
            }
        }
        Ok(())
    }

    /// A node leaves, on demand.
    pub(super) fn node_leaves(&mut self, node: &str) -> Result<(), Failure> {
        self.node_down(node, ORIGIN)
    }

    /// A node has been fenced.
    pub(super) fn node_fenced(&mut self, node: &str) -> Result<(), Failure> {
        self.node_down(node, "simulate_fencing_action")
    }

    /// How often an operation failed on a node, by its attribute.
    pub(super) fn fail_count(&self, state: NodeId, name: &str) -> i32 {
        let attributes = self.document.node(state).child("transient_attributes");
        let pairs = attributes.into_iter().flat_map(NodeRef::descendants);
        let mut pairs = pairs.filter(|pair| pair.is("nvpair") && pair.attr("name") == Some(name));
        let first = pairs.next();
        match pairs.next() {
            None => first.and_then(|pair| parse_score(pair.attr("value")?)).unwrap_or(0),
            Some(_) => 0,
        }
    }

    /// Sets a transient attribute. The change is counted with the result that it is of.
    pub(super) fn set_transient(
        &mut self,
        state: NodeId,
        name: &str,
        value: &str,
    ) -> Result<(), Failure> {
        let id = self.document.node(state).attr("id").unwrap_or_default().to_owned();
        let (attributes, made) = self.child(state, "transient_attributes")?;
        if made {
            self.set(attributes, &[("id", &id)])?;
        }
        let (set, made) = self.child(attributes, "instance_attributes")?;
        if made {
            self.set(set, &[("id", &id)])?;
        }
        let set_id = self.document.node(set).attr("id").unwrap_or("nvpair");
        let pair_id = format!("{set_id}-{name}").replace([':', '#'], ".");
        let known = self.document.node(set).child_with_id("nvpair", &pair_id);
        let pair = match known.map(NodeRef::id) {
            Some(pair) => pair,
            None => self.add(set, "nvpair")?,
        };
        self.set(pair, &[("id", &pair_id), ("name", name), ("value", value)])?;
        Ok(())
    }

    /// The history of a resource on a node, made where it is missing, and whether calls are
    /// counted from the beginning: where it is there twice the reference finds none, makes
    /// a new one, and that becomes part of the first [HISTORY-1]. `written` is the name
    /// that a new one has.
    ///
    /// # Errors
    /// There is none, and the agent is not known.
    pub(super) fn history(
        &mut self,
        state: NodeId,
        name: &str,
        written: &str,
        agent: &Agent<'_>,
    ) -> Result<(NodeId, bool), String> {
        if !self.document.has_id_index() {
            self.document.index_ids(RandomState::new().hash_one(ORIGIN));
        }
        if let Some(known) =
            self.known_history(state, name).or_else(|| self.known_history(state, written))
        {
            return Ok(known);
        }
        let id = self.document.node(state).attr("id").unwrap_or_default().to_owned();
        let (class, kind) = agent_of(agent, name, &id)?;
        let make = |this: &mut Self| {
            let (lrm, made) = this.child(state, "lrm")?;
            if made {
                this.set(lrm, &[("id", &id)])?;
            }
            let (resources, _) = this.child(lrm, "lrm_resources")?;
            let history = this.add(resources, "lrm_resource")?;
            this.set(history, &[("id", written), ("class", class)])?;
            if let Some(provider) = agent.provider {
                this.set(history, &[("provider", provider)])?;
            }
            this.set(history, &[("type", kind)])?;
            Ok(history)
        };
        make(self).map(|history| (history, true)).map_err(|(_, why): Failure| why)
    }

    /// The first history of a name in a node's state, and whether there are others.
    fn known_history(&self, state: NodeId, name: &str) -> Option<(NodeId, bool)> {
        let is_here = |history: &NodeRef<'_>| {
            history.is("lrm_resource") && history.ancestors().any(|above| above.id() == state)
        };
        let mut found = self.document.by_id(name).filter(is_here).map(NodeRef::id);
        let one = found.next()?;
        if found.next().is_none() {
            return Some((one, false));
        }
        // The index has them in no order.
        let mut all = self.document.node(state).descendants();
        let first = all.find(|h| h.is("lrm_resource") && h.attr("id") == Some(name));
        first.map(|first| (first.id(), true))
    }

    /// Notes a result in a history. `anew` counts calls from the beginning, `now` is the
    /// time in seconds since 1970.
    pub(super) fn note(
        &mut self,
        (history, anew): (NodeId, bool),
        outcome: &Outcome<'_>,
        now: i64,
    ) -> Result<(), Failure> {
        let calls = self.document.node(history).elements();
        let calls = calls.filter_map(|op| op.attr("call-id")?.parse::<i64>().ok());
        let last = calls.max().filter(|_| !anew).unwrap_or(0).max(0);
        let entries = Entries::of(outcome);
        let state = History(self.document.node(history)).node();
        let node = state.map(|state| state.name().to_owned()).unwrap_or_default();
        let digest = outcome.action.map(|action| {
            let all = action.attributes.iter().chain(&action.parameters);
            sched_model::digest::of_parameters(all.map(|(n, v)| (&**n, &**v)))
        });
        let migration = outcome.action.filter(|_| outcome.task.is_migration());
        for id in &entries.ids {
            let record = Record {
                id,
                key: &entries.key,
                task: entries.task,
                interval_ms: outcome.interval_ms,
                transition_key: &unplanned_transition_key(last + 1, outcome.expected),
                call_id: last + 1,
                rc: entries.rc,
                status: ExecStatus::Done,
                origin: Some(ORIGIN),
                feature_set: Some(&self.feature_set.to_string()),
                reason: Some(entries.why),
                on_node: self.feature_set.drops_pacemaker_1_status().then_some(&node),
                times: Some(Times::at(now)),
                migration: ["migrate_source", "migrate_target"].map(|end| migration?.meta(end)),
                digest: digest.as_deref(),
            };
            record.write(&mut self.document, history);
        }
        self.count()
    }
}

/// Class and type of an agent.
fn agent_of<'a>(agent: &Agent<'a>, name: &str, state: &str) -> Result<(&'a str, &'a str), String> {
    let (Some(class), Some(kind)) = (agent.class, agent.kind) else {
        return Err(format!(
            "Resource {name} not found in the status section of {state} (supply class and type \
             to continue)"
        ));
    };
    let classes = ["ocf", "stonith", "service", "upstart", "systemd", "lsb"];
    if !classes.iter().any(|known| known.eq_ignore_ascii_case(class)) {
        return Err(format!("Invalid class for {name}: {class}"));
    }
    if class.eq_ignore_ascii_case("ocf") && agent.provider.is_none() {
        return Err(format!("Please specify the provider for resource {name}"));
    }
    Ok((class, kind))
}

/// The agent of a graph's resource.
impl<'a> From<&'a Resource> for Agent<'a> {
    fn from(resource: &'a Resource) -> Self {
        Self {
            class: resource.class.as_deref(),
            provider: resource.provider.as_deref(),
            kind: resource.agent.as_deref(),
        }
    }
}

/// The entries of the history that a result is written to.
struct Entries<'a> {
    ids: Vec<String>,
    key: String,
    task: &'a Task,
    rc: i32,
    why: &'static str,
}

impl<'a> Entries<'a> {
    fn of(outcome: &Outcome<'a>) -> Self {
        let (rsc, interval_ms) = (outcome.rsc, outcome.interval_ms);
        let did = outcome.task;
        let task = if did.is_reload() { &Task::Start } else { did };
        let key = op_key(rsc, task, interval_ms);
        let one = |id: String| (vec![id], outcome.rc, "");
        let (ids, rc, why) = if *task == Task::Notify {
            let meta = |name| outcome.action.and_then(|action| action.meta(name));
            let meta = |name| meta(name).unwrap_or_default();
            (vec![notify_key(rsc, meta("notify_type"), &meta("notify_operation").into())], 0, "")
        } else if did.is_migration() {
            one(key.clone())
        } else if outcome.rc != outcome.expected {
            let mut ids = vec![last_failure_id(rsc)];
            if interval_ms == 0 {
                ids.push(last_entry_id(rsc));
            }
            (ids, outcome.rc, outcome.why)
        } else if interval_ms > 0 {
            one(key.clone())
        } else {
            one(last_entry_id(rsc))
        };
        Self { ids, key, task, rc, why }
    }
}

#[cfg(test)]
mod tests;
