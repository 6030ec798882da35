//! Sends initiated actions to executors and controllers.

use std::time::Duration;

use crate::local_resources::{EXPECT_ARRIVAL, Requester};
use ha_xml::{Document, NodeRef};
use messaging::cluster::DaemonType;
use pcmk_types::Task;
use sansio::edge::Level;
use transition::{Action, ActionIndex};

use super::transition::{Abort, ProbeBatch, Transition, is_no_wait, router, target};
use crate::executors::Executors;
use crate::fsm::Fsm;
use crate::message::{CrmMessage, Header, system};
use crate::nodes::{Expected, Nodes};
use crate::probe_queue::{QUEUE_TASK, RECALL_TASK, WAIT_MAX};
use crate::runtime::Runtime;
use crate::xml::{element, set, set_root};

pub(crate) struct Dispatcher<'a> {
    pub(crate) rt: &'a mut Runtime,
    pub(crate) fsm: &'a mut Fsm,
    pub(crate) nodes: &'a mut Nodes,
    pub(crate) executors: &'a mut Executors,
    pub(crate) transition: &'a mut Transition,
}

impl Dispatcher<'_> {
    pub(crate) fn send_to_executor(&mut self, index: ActionIndex) {
        let Some((action, xml)) = self.with_key(index) else { return };
        let router = &self.transition.router_of(&action).to_owned();
        self.log_initiation(&action, router);
        self.transition.await_result(self.rt, index, Duration::ZERO);
        if let Some(migrate_from) = self.transition.migrate_from_after(&action) {
            self.announce_migration(migrate_from);
        }
        if !self.invoke("lrm_invoke", router, &xml) {
            self.fail_unsent(index);
        }
    }

    /// [CLAIM-12] Sends a migration's `migrate_from` action to its target in advance, so that the
    /// target knows the parameters with which the resource is migrating.
    fn announce_migration(&mut self, index: ActionIndex) {
        let Some((action, mut xml)) = self.with_key(index) else { return };
        if let Some(call) = self.transition.last_call_before(&action) {
            set_root(&mut xml, cib_status::EXPECTED_ARRIVAL, &call.to_string());
        }
        let router = &self.transition.router_of(&action).to_owned();
        // A controller of another version would execute the action at once.
        if self.nodes.id_of(router).is_some_and(|node| self.nodes.roster().get(node).reconciles) {
            self.invoke(EXPECT_ARRIVAL, router, &xml);
        }
    }

    /// Passes a request to the executor of the node `router`. Returns false if it could not be
    /// sent.
    fn invoke(&mut self, task: &str, router: &str, xml: &Document) -> bool {
        if self.nodes.is_local(router) {
            let requester =
                Requester { system: system::TRANSITIONER.to_owned(), ..Requester::default() };
            self.executors.invoke(self.rt, self.nodes, task, &requester, xml.root());
            return true;
        }
        let request = self.request(task, system::EXECUTOR, Some(router), xml);
        self.nodes.send_text(self.rt, Some(router), DaemonType::LRMD, &request.text())
    }

    /// [CTRL-59] Sends a node more probes than it may run at once.
    pub(crate) fn send_probes(&mut self, node: &str, batch: &ProbeBatch) {
        let (limit, free) = (batch.job_limit.to_string(), batch.free.to_string());
        let scale = batch.scale.to_string();
        let mut list = element("probes", &[("limit", &limit), ("free", &free), ("scale", &scale)]);
        for index in &batch.probes {
            let Some((action, xml)) = self.with_key(*index) else { continue };
            self.log_initiation(&action, node);
            self.transition.await_result(self.rt, *index, WAIT_MAX * batch.scale);
            // The graph's own document held these elements, so they fit into one.
            let _ = list.insert_copy(list.root().id(), None, xml.root());
        }
        let request = self.request(QUEUE_TASK, system::CONTROLLER, Some(node), &list);
        if !self.nodes.send(self.rt, node, &request) {
            batch.probes.iter().for_each(|index| self.fail_unsent(*index));
        }
    }

    pub(crate) fn recall_probes(&mut self) {
        let request = CrmMessage::request(self.rt, self.fsm, Header::to_controllers(RECALL_TASK));
        self.nodes.broadcast(self.rt, &request);
    }

    pub(crate) fn send_to_controller(&mut self, index: ActionIndex) {
        let Some((action, xml)) = self.with_key(index) else { return };
        let (header, node) = (&action.header, target(&action));
        let (task, id) = (&header.operation, header.id);
        // The DC itself deletes the history of a node that is down.
        let is_cib_only = *task == Task::LrmDelete && header.mode.as_deref() == Some("cib");
        let is_local = is_cib_only && header.router.is_none();
        let router = if is_local { self.nodes.local_name() } else { router(&action) }.to_owned();
        self.rt.log(Level::Info, format!("Handling controller request '{id}' ({task} on {node})"));
        if *task == Task::DoShutdown
            && let Some(node) = self.nodes.id_of(&router)
        {
            self.nodes.roster_mut().expect(node, Expected::Down);
        }
        self.transition.await_result(self.rt, index, Duration::ZERO);
        let request = self.request(task.as_str(), system::CONTROLLER, Some(&router), &xml);
        let request = request.with("transition-key", &self.transition.key_of(&action));
        if !self.nodes.send(self.rt, &router, &request) {
            self.fail_unsent(index);
        }
    }

    /// Broadcasts the list of remote nodes that enter or leave maintenance mode. Every controller
    /// gets it, because any of them may host the connection to such a node.
    pub(crate) fn broadcast_maintenance(&mut self, index: ActionIndex) {
        let xml = self.transition.action(index).and_then(|action| self.transition.xml_of(action));
        let Some(xml) = xml else { return };
        let request = self.request("maintenance_nodes", system::CONTROLLER, None, &xml);
        self.nodes.broadcast(self.rt, &request);
    }

    fn log_initiation(&mut self, action: &Action, router: &str) {
        let (task, key, id) = (&action.header.operation, &action.header.key, action.header.id);
        let locally = if self.nodes.is_local(router) { " locally" } else { "" };
        let no_wait = if is_no_wait(action) { " without waiting" } else { "" };
        let node = target(action);
        let text =
            format!("Initiating {task} operation {key}{locally} on {node}{no_wait} | action {id}");
        self.rt.log(Level::Notice, text);
    }

    /// An action, and its XML with the transition key.
    fn with_key(&self, index: ActionIndex) -> Option<(Action, Document)> {
        let action = self.transition.action(index)?;
        let mut xml = self.transition.xml_of(action)?;
        set_root(&mut xml, "transition-key", &self.transition.key_of(action));
        let parameters = xml.root().child("attributes").map(NodeRef::id);
        for (name, applies) in [
            (claims::MIGRATION_PENDING, self.transition.may_precede_arrival(action)),
            (claims::SUPERSEDED, self.transition.is_superseded_probe(action)),
        ] {
            if let Some(parameters) = parameters.filter(|_| applies) {
                set(&mut xml, parameters, name, "true");
            }
        }
        Some((action.clone(), xml))
    }

    fn request(&mut self, task: &str, to: &str, host: Option<&str>, xml: &Document) -> CrmMessage {
        let header = Header { task, to, from: system::TRANSITIONER, host };
        CrmMessage::request(self.rt, self.fsm, header).with_data(xml.root())
    }

    fn fail_unsent(&mut self, index: ActionIndex) {
        self.transition.confirm(index, true);
        self.transition.abort(self.rt, self.fsm, Abort::restart("Action could not be sent"));
    }
}
