//! The administrator's commands, as the requests that the tools send.

use cib::{CallOptions, Operation};
use ha_xml::Form;
use pcmk_proto::attrd::{self, FailureFilter, Update};
use pcmk_proto::cib::session::Call;
use pcmk_proto::fencer;
use sansio::observe::Node;

use super::Driver;
use crate::stacks::whole::generated::check::Status;
use crate::stacks::whole::generated::client;
use crate::stacks::whole::generated::config::{MILLI, Member, Role, Verb};
use crate::stacks::whole::generated::incidents::Fact;
use crate::stacks::whole::generated::replica::{Replica, primitive_of};
use crate::stacks::whole::generated::truth::{Failure, Truth};
use crate::stacks::whole::remotes::is_remote;
use crate::stacks::whole::shape::TICKET;
use crate::stacks::whole::tools::{hello, request};

impl Driver {
    /// The node on which the administrator works: a joined member of the DC's quorate partition.
    pub(super) fn console(&self) -> Option<Node> {
        let dc = &self.truth.nodes[&self.dc()?];
        dc.ring.iter().copied().filter(|_| dc.is_quorate).find(|id| {
            let node = &self.truth.nodes[id];
            node.is_up()
                && !self.world.is_frozen(*id)
                && (node.is_dc() || node.controller_state == "S_NOT_DC")
        })
    }

    pub(super) fn run_tool(&mut self, node: Node, service: &str, requests: &[String]) {
        let order = client::order(service, requests);
        self.world
            .order(node, crate::stacks::corosync::CLIENT, &order)
            .expect("the stack has a client");
    }

    pub(super) fn call_cib(&mut self, node: Node, tool: &str, call: Call<'_>) {
        let requests = [pcmk_proto::cib::registration(tool), call.to_xml("", 1)];
        self.run_tool(node, pcmk_proto::cib::SERVICE_READ_WRITE, &requests);
    }

    pub(super) fn call_attrd(&mut self, node: Node, request: attrd::Request<'_>) {
        self.run_tool(
            node,
            attrd::SERVICE,
            &[request.to_xml(attrd::Sender::Tool("attrd_updater"))],
        );
    }

    pub(super) fn set_attribute(&mut self, node: Node, name: &str, value: Option<&str>) {
        self.note(Fact::AttributeSet(node, name.to_owned()));
        let update = Update { name, value, is_remote: is_remote(node), ..Update::default() };
        self.call_attrd(node, attrd::Request::Update(update));
    }

    pub(super) fn abort_transition(&mut self, node: Node) {
        self.set_attribute(node, "unused", Some(&self.truth.now.to_string()));
    }

    /// `crm_resource --refresh --resource RSC --node NODE`.
    pub(super) fn refresh(&mut self, rsc: &str, node: Node) -> Option<()> {
        let replicas = self.replicas_on(node);
        if let Some(replica) = replicas.into_iter().find(|it| it.primitive() == rsc) {
            return self.refresh_replica(replica, node);
        }
        let status = Status::on(&self.world, self.console()?)?;
        let mut ids: Vec<String> =
            status.histories(node, rsc).filter_map(|it| Some(it.xml_id()?.to_owned())).collect();
        if ids.is_empty() && !self.truth.config().member(rsc)?.resource.is_clone {
            ids.push(rsc.to_owned());
        }
        ids.iter().try_for_each(|id| self.delete_history(id, node))
    }

    /// The refresh of a bundle covers all parts of a replica.
    fn refresh_replica(&mut self, replica: Replica, host: Node) -> Option<()> {
        self.delete_history(&replica.container(), host)?;
        self.delete_history(&replica.name(), host)?;
        self.delete_history(&replica.primitive(), replica.node())
    }

    fn delete_history(&mut self, id: &str, node: Node) -> Option<()> {
        let status = Status::on(&self.world, self.console()?)?;
        let history = status.all_histories(node).find(|it| it.xml_id() == Some(id));
        let agent =
            [("class", "ocf"), ("provider", "sim"), ("type", "Service")].map(|(name, usual)| {
                let value = history.map_or(Some(usual), |it| it.attr(name));
                value.map_or(String::new(), |value| format!(" {name}='{value}'"))
            });
        let data = |route: &str| {
            format!(
                "<rsc_op transition-key='7:0:0:xxxxxxxx-xrsc-opxx-xcrm-resourcexxxx' {route}>\
                 <primitive id='{id}'{}/><attributes crm_feature_set='3.16.1' \
                 CRM_meta_timeout='60000'/></rsc_op>",
                agent.concat()
            )
        };
        self.erase(node, Some(id), "lrm_delete", data)
    }

    /// `crm_resource --refresh --node NODE`.
    pub(super) fn refresh_node(&mut self, node: Node) -> Option<()> {
        self.erase(node, None, "probe_again", |route| format!("<data_for_probe_again {route}/>"))
    }

    /// Clears fail counts, and asks the node's controller to erase history.
    fn erase(
        &mut self,
        node: Node,
        rsc: Option<&str>,
        task: &str,
        data: impl Fn(&str) -> String,
    ) -> Option<()> {
        let (console, config) = (self.console()?, self.truth.config().clone());
        let router = if is_remote(node) { self.host_of(node)? } else { node };
        let replica = Replica::of_node(node);
        let name =
            replica.map(Replica::name).or_else(|| Some(config.nodes.get(&node)?.name.clone()));
        let (name, router) = (&name?, &config.nodes.get(&router)?.name);
        self.narrate(
            node,
            format_args!("the administrator refreshes {} on {name}", rsc.unwrap_or("everything")),
        );
        let failures = FailureFilter {
            node: Some(name),
            is_remote: is_remote(node),
            rsc,
            ..FailureFilter::default()
        };
        self.call_attrd(console, attrd::Request::ClearFailures(failures));
        let ever = self.truth.versions.iter().flat_map(|config| config.members());
        let removed = ever.map(Member::id).filter(|id| config.member(id).is_none());
        let removed = removed.collect::<Vec<_>>().join(" ");
        let mut route = format!("on_node='{name}' removed_resources='{removed}'");
        route.extend((name != router).then(|| format!(" router_node='{router}'")));
        let message = request(task, &format!("crm_host_to='{router}'"), &data(&route));
        self.run_tool(console, controld::SERVICE, &[hello(), message]);
        self.world.counters.count("administrator: refresh");
        for member in self.truth.versions.clone().iter().flat_map(|config| config.members()) {
            if rsc.is_none_or(|rsc| rsc.split(':').next() == Some(member.id())) {
                self.truth.refreshed.insert(member.id().to_owned());
                let all = self.truth.instances.iter_mut();
                let here = all.filter(|(id, it)| {
                    it.replica.map_or(id.node, Replica::node) == node && it.rsc == member.id()
                });
                here.for_each(|(_, it)| it.is_refreshed = true);
            }
        }
        Some(())
    }

    /// `crm_resource --cleanup`.
    pub(super) fn clean_up(&mut self) -> Option<()> {
        let console = self.console()?;
        let status = Status::on(&self.world, console)?;
        let nodes = self.world.all_nodes();
        let failed: Vec<(String, Node)> = nodes
            .iter()
            .flat_map(|node| status.failed(*node).map(|id| (id.to_owned(), *node)))
            .collect();
        let has_settled = self.truth.episode.began_at == self.truth.now;
        let reaches_all = self.truth.nodes.keys().all(|node| status.is_online(*node));
        self.call_attrd(console, attrd::Request::ClearFailures(FailureFilter::default()));
        // A cleanup after new parameters gives up the claim on a service that has failed to stop
        // (CLAIM-5), so the administrator removes its remains first.
        let Truth { instances, failures, episode, .. } = &mut self.truth;
        instances.retain(|id, it| {
            let member = episode.configs.last().and_then(|config| config.member(&it.rsc));
            let is_stuck = |failure: &Failure| {
                failure.verb == Verb::Stop && failure.node == id.node && failure.rsc == it.rsc
            };
            it.serves(Role::Started)
                || !failures.iter().any(is_stuck)
                || member.is_none_or(|member| member.primitive.service == id.service)
        });
        for (id, node) in failed {
            self.truth.episode.has_node_change = true;
            self.truth.episode.affected.extend(id.split(':').next().map(primitive_of));
            self.delete_history(&id, node);
        }
        if has_settled && reaches_all {
            self.truth.episode.affected.extend(self.truth.failures.drain(..).map(|it| it.rsc));
            self.truth.instances.values_mut().for_each(|it| it.reported = None);
        }
        Some(())
    }

    /// The copy has the current configuration, and the status of the last settled cluster.
    pub(super) fn replace_cib(&mut self) -> Option<()> {
        let console = self.console()?;
        let root = Status::on(&self.world, console)?.root();
        let epoch = root.attr("epoch")?.parse::<u32>().ok()? + 1;
        let kept = ["crm_feature_set", "validate-with", "admin_epoch", "have-quorum", "dc-uuid"]
            .map(|name| root.attr(name).map_or(String::new(), |it| format!(" {name}='{it}'")));
        let saved = self.saved_cib.as_ref().map_or(root, |it| it.root());
        let data = format!(
            "<cib epoch='{epoch}' num_updates='0'{}>{}{}</cib>",
            kept.concat(),
            root.child("configuration")?.to_text(Form::UNFORMATTED),
            saved.child("status")?.to_text(Form::UNFORMATTED),
        );
        // Restoring a status from before a grant revokes the ticket.
        self.truth.has_lost_ticket |= Status(root).has_ticket() && !Status(saved).has_ticket();
        self.world.counters.count("administrator: replace the CIB");
        self.truth.episode.has_replaced_cib = true;
        self.call_cib(
            console,
            "cibadmin",
            Call { data: Some(&data), ..Call::new(Operation::Replace) },
        );
        Some(())
    }

    pub(super) fn grant_ticket(&mut self, is_granted: bool, lease_s: Option<u64>) -> Option<()> {
        let now_s = self.world.clock(self.console()?).wall.0 / 1_000_000_000;
        let lease = match (lease_s, self.truth.lease_ends_at) {
            (Some(seconds), _) => format!(" lease-end='{}'", now_s + seconds.cast_signed()),
            (None, Some(_)) => " lease-end='0'".to_owned(),
            (None, None) => String::new(),
        };
        self.truth.lease_ends_at = lease_s.map(|seconds| self.truth.now + seconds * 1000 * MILLI);
        let data = format!(
            "<status><tickets><ticket_state id='{TICKET}' granted='{is_granted}'{lease}/></tickets></status>"
        );
        let call =
            Call { section: Some("status"), data: Some(&*data), ..Call::new(Operation::Modify) };
        self.call_cib(self.console()?, "crm_ticket", call.with(CallOptions::CAN_CREATE));
        self.truth.has_granted_ticket |= is_granted;
        self.truth.has_lost_ticket |= !is_granted;
        let config = self.truth.config().clone();
        let dependents = config.members().filter(|it| it.ticket().is_some());
        self.truth.episode.affected.extend(dependents.map(|it| it.id().to_owned()));
        Some(())
    }

    /// `stonith_admin --reboot NODE`.
    pub(super) fn fence(&mut self, node: Node) -> Option<()> {
        let console = self.console()?;
        // A guest is fenced through its container.
        let entry = crate::stacks::whole::remotes::container(node)
            .is_none()
            .then_some(&self.truth.config().nodes[&node]);
        let target = &entry?.name;
        let fencing = fencer::Fencing { target, action: "reboot", tolerance_s: 0, delay_s: 0 };
        let command = fencer::Command::Fence(fencing);
        let request =
            fencer::Request { command, options: fencer::options::SELF_FENCING, timeout_s: 60 };
        let requests = [
            fencer::registration("stonith_admin"),
            request.to_xml(fencer::Sender::StonithAdmin, 1),
        ];
        self.truth.disturb(node);
        self.run_tool(console, fencer::SERVICE, &requests);
        Some(())
    }
}
