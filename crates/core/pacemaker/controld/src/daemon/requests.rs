//! What other controllers and clients ask of this one.

use ha_xml::{Document, NodeRef};
use messages::{Known, Peer, State as Presence};
use sansio::edge::Level;
use sansio::{Now, mutant};
use transition::Next;

use crate::Controller;
use crate::daemon::exit;
use crate::note::{Heading, Note, add, data, element, set, system};
use crate::roster::Expected;
use crate::state::{Signal, State};

impl Controller {
    /// A message for this controller.
    pub(crate) fn handle(&mut self, now: Now, doc: Document, is_ours: bool) {
        let root = doc.root();
        if root.attr("subt") != Some("request") {
            return;
        }
        let task = root.attr("crm_task").unwrap_or_default().to_owned();
        match task.as_str() {
            "vote" | "no-vote" => self.count_vote(now, root),
            "noop" => {}
            "join_offer" => self.raise(Signal::Offer(doc)),
            "join_ack_nack" => self.raise(Signal::Verdict(doc)),
            "join_announce" if self.leading => {
                self.warn_of_older(root);
                let from = root.attr("src").map(str::to_owned);
                self.raise(Signal::Newcomer(from));
            }
            "join_request" if self.leading => self.raise(Signal::Request(doc)),
            "join_confirm" if self.leading => self.raise(Signal::Confirm(doc)),
            "req_shutdown" => self.wants_to_leave(now, root),
            "do_shutdown" => self.may_leave(now, root),
            "throttle" => self.load_told(root),
            "remote_state" => self.remote_changed(now, root),
            "clear_failcount" => {
                if let Some(action) = data(root)
                    && let Some(resources) = &mut self.resources
                {
                    resources.clear_failures(now, action);
                }
            }
            "lrm_delete" | "lrm_fail" | "lrm_refresh" | "probe_again" => {
                self.pass_on(now, doc, &task, is_ours);
            }
            "ping" => self.answer_ping(now, root),
            "node-info" => self.answer_node_info(now, root),
            "list-nodes" => self.answer_node_list(now, root),
            "rm_node_cache" => self.forget_node(now, root, is_ours),
            "raise_feature_set" => self.asked_to_raise(now, doc),
            "maintenance_nodes" | "join_announce" | "join_request" | "join_confirm" => {}
            _ => {
                let from = root.attr("src").unwrap_or("a client");
                self.log(Level::Warning, format!("Unexpected request ({task}) from {from}"));
            }
        }
    }

    /// Something about a node's resources, which are handled there. What concerns the
    /// CIB alone is done here.
    fn pass_on(&mut self, now: Now, mut doc: Document, task: &str, is_ours: bool) {
        let is_about_cib = data(doc.root()).is_some_and(|data| data.attr("mode") == Some("cib"));
        if task == "lrm_delete" && is_about_cib {
            return self.delete_history(now, doc.root());
        }
        let root = doc.root().id();
        set(&mut doc, root, "crm_sys_to", system::EXECUTOR);
        self.route(now, doc, is_ours);
    }

    /// Deletes the history of a resource on a node that is not there.
    fn delete_history(&mut self, now: Now, message: NodeRef<'_>) {
        let Some(action) = data(message) else { return };
        let rsc = action.child("primitive").and_then(NodeRef::xml_id).unwrap_or_default();
        let node = self.canonical_name(action.attr("on_node").unwrap_or_default());
        let xpath =
            format!("//node_state[@uname='{node}']/lrm/lrm_resources/lrm_resource[@id='{rsc}']");
        let options = cib::CallOptions::XPATH;
        let ask = crate::manager::Ask {
            section: Some(&xpath),
            options,
            user: message.attr("crm_user"),
            ..crate::manager::Ask::new(cib::Operation::Delete)
        };
        self.change(now, ask, format!("Deletion of resource history for {rsc} on {node}"));
        let key = message.attr("transition-key").or_else(|| action.attr("transition-key"));
        if let Some((id, transition, _, uuid)) =
            key.and_then(sched_model::key::parse_transition_key)
            && message.attr("crm_sys_from") == Some(system::TRANSITIONER)
        {
            let found = u32::try_from(id).ok().and_then(|id| self.course.walk()?.find(id));
            // [CTRL-21] It confirms what we ordered in this plan, and never a fencing.
            let is_ours = uuid == self.config.uuid && transition == i64::from(self.course.number());
            let ordered = found.and_then(|at| self.course.action(at));
            let deletes = ordered.is_some_and(|action| &*action.header.operation == "lrm_delete");
            if let Some(at) = found.filter(|_| is_ours && deletes) {
                self.confirm_action(at, false);
            }
            return;
        }
        let own = self.own_name().to_owned();
        let heading = Heading {
            task: "lrm_invoke",
            to: message.attr("crm_sys_from").unwrap_or_default(),
            from: system::EXECUTOR,
            host: message.attr("src").or(Some(&own)),
        };
        let note = self.request(now, heading);
        self.route(now, note.document(), true);
        let at = crate::note::seconds(now).to_string();
        self.set_options(now, &[("last-lrm-refresh", &at)]);
    }

    /// A node wants to leave: the scheduler sees it by an attribute, and stops what
    /// runs there.
    fn wants_to_leave(&mut self, now: Now, request: NodeRef<'_>) {
        let Some((node, name)) = self.sender(request) else { return };
        self.expect(node, Expected::Leaving);
        if self.leading {
            let text =
                format!("Creating shutdown request for {name} (state={})", self.state.name());
            self.log(Level::Info, text);
            let at = crate::note::seconds(now).to_string();
            self.set_attribute(now, &name, "shutdown", Some(&at), false);
        }
    }

    /// [CTRL-30] Whoever decides says that this node may leave.
    fn may_leave(&mut self, _: Now, message: NodeRef<'_>) {
        let from = message.attr("src").unwrap_or_default().to_owned();
        // While nobody is known who decides, only who wants to leave believes it.
        let is_dc = match &self.dc {
            Some(dc) => dc.eq_ignore_ascii_case(&from),
            None => self.leaving,
        };
        if !is_dc && !mutant::active("CTRL-30/weaken") {
            let text = format!("Ignoring shutdown request from {from}, which is not our DC");
            return self.log(Level::Warning, text);
        }
        if !self.leaving {
            // [CTRL-18] An earlier life has asked for it; the next one takes that back.
            let text =
                format!("Restarting controller after unexpected shutdown request from {from}");
            self.log(Level::Error, text);
        }
        self.raise(Signal::Stop);
    }

    fn remote_changed(&mut self, now: Now, message: NodeRef<'_>) {
        let Some(name) = message.xml_id() else { return };
        let is_up = message.attr("in_ccm").is_some_and(crate::note::is_true);
        let state = if is_up { Presence::Member } else { Presence::Lost };
        self.cluster.with_peers(|peers| {
            peers.remote(name);
            peers.set_remote_state(now, name, state);
        });
    }

    /// A client hears an answer; one on another node by its controller.
    pub(crate) fn answer(&mut self, now: Now, request: NodeRef<'_>, data: &Document) {
        let note = Note::response(request, self.level).around(data.root());
        self.route(now, note.document(), true);
    }

    pub(crate) fn answer_ping(&mut self, now: Now, request: NodeRef<'_>) {
        let state = self.state.name();
        self.log(Level::Notice, format!("Current ping state: {state}"));
        let to = request.attr("crm_sys_to").unwrap_or_default();
        let pong = element(
            "ping_response",
            &[("crm_subsystem", to), ("crmd_state", state), ("result", "ok")],
        );
        if self.dc.is_none() && to == system::DC {
            let note = Note::response(request, self.level).around(pong.root()).document();
            let client = request.attr("crm_sys_from").unwrap_or_default();
            return self.tell_client_as(client, &note, None);
        }
        self.answer(now, request, &pong);
    }

    /// What `crm_node` asks: a node by number or name, else this one.
    fn answer_node_info(&mut self, now: Now, request: NodeRef<'_>) {
        let quorate = if self.membership.quorate { "true" } else { "false" };
        let mut info =
            element("node", &[("crm_subsystem", system::CONTROLLER), ("have-quorum", quorate)]);
        let number = request.attr("id").and_then(|id| id.trim().parse::<u32>().ok()).unwrap_or(0);
        let own = self.own_name().to_owned();
        let name = request.attr("uname").or_else(|| (number == 0).then_some(own.as_str()));
        let known = self.cluster.with_peers(|peers| peers.known(number, name, true));
        let root = info.root().id();
        let mut fill = |id: Option<&str>, name: Option<&str>, state: Option<&str>, remote: bool| {
            let remote = if remote { "true" } else { "false" };
            for (key, value) in
                [("id", id), ("uname", name), ("crmd", state), ("remote_node", Some(remote))]
            {
                if let Some(value) = value {
                    set(&mut info, root, key, value);
                }
            }
        };
        match known {
            Some(Known::Peer(key)) => {
                if let Some(peer) = self.cluster.peers().peer(key) {
                    let state = peer.state.map(Presence::name);
                    fill(peer.uuid.as_deref(), peer.name.as_deref(), state, peer.remote);
                }
            }
            Some(Known::Configured(node)) => fill(Some(&node.uuid), Some(&node.name), None, false),
            None => {}
        }
        self.answer(now, request, &info);
    }

    fn answer_node_list(&mut self, now: Now, request: NodeRef<'_>) {
        let mut list = element("nodes", &[]);
        let root = list.root().id();
        for peer in self.peers() {
            let Peer { node: Some(node), name, state, .. } = peer else { continue };
            let entry = add(&mut list, root, "node", &[("id", &node.0.to_string())]);
            if let Some(name) = &name {
                set(&mut list, entry, "uname", name);
            }
            if let Some(state) = state {
                set(&mut list, entry, "in_ccm", state.name());
            }
        }
        self.answer(now, request, &list);
    }

    /// A node was removed from the cluster: everybody forgets it.
    fn forget_node(&mut self, now: Now, request: NodeRef<'_>, is_ours: bool) {
        let number = request.attr("id").and_then(|id| id.trim().parse::<u32>().ok()).unwrap_or(0);
        let name = request.attr("uname");
        let label = format!("{}/{number}", name.unwrap_or("?"));
        if is_ours {
            let (to, from) = (system::CONTROLLER, system::CONTROLLER);
            let mut note =
                self.request(now, Heading { task: "rm_node_cache", to, from, host: None });
            if number > 0 {
                note = note.with("id", &number.to_string());
            }
            if let Some(name) = name {
                note = note.with("uname", name);
            }
            self.log(
                Level::Notice,
                format!("Instructing peers to remove references to node {label}"),
            );
            self.tell_all(now, &note);
            return;
        }
        self.cluster.with_peers(|peers| peers.purge(number, name));
        if let Some(name) = name {
            self.fencing.forget_failures(name);
        }
    }

    /// [CTRL-30] SIGTERM: the node leaves the cluster in good order, or at once when it is said
    /// again.
    pub(crate) fn asked_to_leave(&mut self, now: Now) {
        if std::mem::replace(&mut self.leaving, true) {
            let text =
                "Escalating shutdown: received a second shutdown signal, exiting immediately";
            self.log(Level::Error, text);
            return self.end(exit::ERROR);
        }
        let limit = self.options.shutdown_escalation;
        let text =
            format!("Initiating controller shutdown sequence | limit={}ms", limit.as_millis());
        self.log(Level::Notice, text);
        self.timers.arm(crate::daemon::Timer::Escalation, now.mono + limit);
        if self.state == State::Starting || mutant::active("CTRL-30/remove") {
            return self.raise(Signal::Stop);
        }
        self.raise(Signal::Leave);
    }

    /// All hear it: whoever decides sees to it.
    pub(crate) fn ask_to_leave(&mut self, now: Now) {
        let dc = self.dc.as_deref().unwrap_or("not set");
        self.log(Level::Info, format!("Sending shutdown request to all peers (DC is {dc})"));
        let (to, from) = (system::CONTROLLER, system::CONTROLLER);
        let note = self.request(now, Heading { task: "req_shutdown", to, from, host: None });
        self.tell_all(now, &note);
    }

    /// Nobody has let this node go in time.
    pub(crate) fn escalate(&mut self, now: Now) {
        self.log(
            Level::Error,
            "Shutdown Escalation just popped: the DC did not approve the shutdown within \
             shutdown-escalation, exiting anyway",
        );
        self.escalated = !matches!(self.state, State::Stopping(_));
        self.abort(now, Next::Shutdown, "Shutdown Escalation", None);
        self.raise(Signal::Stop);
    }
}
