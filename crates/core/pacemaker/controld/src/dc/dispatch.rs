//! Who carries each action out: this node, another one, the fencer, or nobody.

use std::collections::BTreeSet;
use std::time::Duration;

use ha_xml::Document;
use messages::Kind as Daemon;
use sansio::edge::Level;
use sansio::{Now, mutant};
use transition::{Action, ActionIx, Executor, Graph, Initiated, Jobs, Kind, Next, Resource, Walk};

use crate::Controller;
use crate::fencing::Fencing;
use crate::load::Load;
use crate::note::{Heading, is_true, set, system};
use crate::roster::Expected;
use crate::seen::Promotions;

/// Something to be done that a pass over the graph has begun.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Order {
    /// To a resource.
    Resource(ActionIx),
    /// By a controller.
    Controller(ActionIx),
    /// By the fencer.
    Fence(ActionIx),
    /// Remote nodes are in maintenance now, or no longer.
    Maintenance(ActionIx),
    /// This node may leave.
    LeaveOurselves,
}

/// Decides while the graph is walked; what it ordered is done after.
pub(crate) struct Dispatcher<'a> {
    own: &'a str,
    jobs: &'a mut Jobs,
    load: &'a Load,
    /// Resources that are being looked for.
    looked_for: BTreeSet<String>,
    /// Nodes on which something is looked for.
    searched: BTreeSet<String>,
    /// What may be promoted where nothing can be looked for.
    unattended: &'a Promotions,
    pub(crate) orders: Vec<Order>,
}

impl<'a> Dispatcher<'a> {
    pub(crate) fn new(
        (own, unattended): (&'a str, &'a Promotions),
        jobs: &'a mut Jobs,
        load: &'a Load,
        fencing: &Fencing,
        walk: &Walk,
    ) -> Self {
        // A probe that waits for unfencing comes, unless that fails. On a remote node it may wait
        // for the very promotion.
        let comes =
            |probe: &Action| probe.header.router.is_none() && !fencing.has_failed(router(probe));
        let coming = walk.probes().filter(|(probe, waits)| !waits || comes(probe));
        let looked_for =
            coming.filter_map(|(probe, _)| probe.resource.as_ref()).map(clone_of).collect();
        let ready = walk.probes().filter(|(_, waits)| !waits);
        let searched = ready.map(|(probe, _)| router(probe).to_lowercase()).collect();
        Self { own, jobs, load, looked_for, searched, unattended, orders: Vec::new() }
    }

    /// [CTRL-37] Where a controller has begun anew nobody knows what is promoted before it
    /// was looked for; the graph makes starts wait for that, and not promotions.
    fn may_be_promoted(&self, action: &Action) -> bool {
        let is_promotion = &*action.header.operation == "promote";
        let resource = action.resource.as_ref().filter(|_| is_promotion);
        resource.is_none_or(|resource| {
            let clone = clone_of(resource);
            !self.unattended.may_include(&clone) && !self.looked_for.contains(&clone)
        })
    }

    /// [CTRL-54] The graph holds back only the starts of resources that seem stopped.
    fn may_start(&self, action: &Action) -> bool {
        let resource = action.resource.as_ref().filter(|_| &*action.header.operation == "start");
        resource.is_none_or(|resource| !self.unattended.holds_start_of(&resource.id))
    }

    /// [CTRL-39] What a probe finds has to be stopped before the node goes; the graph lets it go
    /// as soon as all has stopped that is known.
    fn may_go(&self, action: &Action) -> bool {
        let goes = &*action.header.operation == "do_shutdown"
            && (!mutant::active("CTRL-39/weaken") || is_same(router(action), self.own));
        !goes || !self.searched.contains(&router(action).to_lowercase())
    }
}

/// The name that all instances of a clone have in common.
fn clone_of(resource: &Resource) -> String {
    if mutant::active("CTRL-37/weaken") {
        return resource.long_id.as_ref().unwrap_or(&resource.id).to_string();
    }
    resource.id.split(':').next().unwrap_or_default().to_owned()
}

/// The cluster node that does it.
fn router(action: &Action) -> &str {
    let header = &action.header;
    let place = header.node.as_ref().map_or("", |place| &*place.name);
    header.router.as_deref().unwrap_or(place)
}

fn is_not_waited_for(action: &Action) -> bool {
    action.meta("op_no_wait").is_some_and(is_true)
}

impl Executor for Dispatcher<'_> {
    fn allows(&mut self, graph: &Graph, action: &Action) -> bool {
        let limit = |node: &str| self.load.job_limit(node);
        let is_known = self.may_be_promoted(action) || mutant::active("CTRL-37/remove");
        let may_go = self.may_go(action) || mutant::active("CTRL-39/remove");
        is_known
            && may_go
            && self.may_start(action)
            && self.jobs.allow(action, limit, graph.settings.migration_limit())
    }

    /// [CTRL-28] What fences is waited for, whatever it says of itself.
    fn initiate(&mut self, _: &Graph, at: ActionIx, action: &Action) -> Initiated {
        let waits = if is_not_waited_for(action) { Initiated::Done } else { Initiated::Sent };
        let operation = &*action.header.operation;
        match action.header.kind {
            Kind::Pseudo => {
                if operation == "maintenance_nodes" {
                    self.orders.push(Order::Maintenance(at));
                }
                Initiated::Done
            }
            Kind::Resource => {
                self.orders.push(Order::Resource(at));
                if waits == Initiated::Sent {
                    self.jobs.begun(action);
                }
                waits
            }
            Kind::Cluster if operation.eq_ignore_ascii_case("stonith") => {
                self.orders.push(Order::Fence(at));
                if mutant::active("CTRL-28/remove") { Initiated::Done } else { Initiated::Sent }
            }
            Kind::Cluster if operation == "do_shutdown" && is_same(router(action), self.own) => {
                self.orders.push(Order::LeaveOurselves);
                Initiated::Done
            }
            Kind::Cluster => {
                self.orders.push(Order::Controller(at));
                waits
            }
        }
    }
}

fn is_same(one: &str, other: &str) -> bool {
    one.eq_ignore_ascii_case(other)
}

impl Controller {
    pub(crate) fn perform(&mut self, now: Now, order: Order) {
        match order {
            Order::Resource(at) => self.order_resource(now, at),
            Order::Controller(at) => self.order_controller(now, at),
            Order::Fence(at) => self.fence(now, at),
            Order::Maintenance(at) => self.tell_maintenance(now, at),
            Order::LeaveOurselves => {
                // What else was planned goes on; only then this node leaves.
                self.abort_below(now, 0, Next::Shutdown, "local shutdown", None);
            }
        }
    }

    /// Until when a result is waited for: messages take time, too.
    fn expect_result(&mut self, now: Now, at: ActionIx, action: &Action) {
        let Some(walk) = self.course.walk().filter(|walk| walk.is_under_way(at)) else { return };
        let delay = u64::from(walk.graph().settings.network_delay_ms());
        let timeout = if action.timeout_ms() > 0 { action.timeout_ms() } else { delay };
        self.course.expect_until(at, now.mono + Duration::from_millis(timeout + delay));
    }

    /// The key by which a result is known to belong to an action.
    pub(crate) fn transition_key(&self, id: u32, expected_rc: i32) -> String {
        format!("{id}:{}:{expected_rc}:{}", self.course.number(), self.config.uuid)
    }

    fn with_key(&self, action: &Action) -> Option<Document> {
        let expected = action.meta("op_target_rc").and_then(|rc| rc.parse().ok()).unwrap_or(0);
        let mut element = self.course.element(action.header.id)?;
        let root = element.root().id();
        let key = self.transition_key(action.header.id, expected);
        set(&mut element, root, "transition-key", &key);
        Some(element)
    }

    fn order_resource(&mut self, now: Now, at: ActionIx) {
        let Some(action) = self.course.action(at).cloned() else { return };
        let Some(element) = self.with_key(&action) else { return };
        let (task, key) = (&action.header.operation, &action.header.key);
        let router = router(&action).to_owned();
        let node = action.header.node.as_ref().map_or("", |place| &place.name);
        let is_local = is_same(&router, self.own_name());
        let locally = if is_local { " locally" } else { "" };
        let unwatched = if is_not_waited_for(&action) { " without waiting" } else { "" };
        let id = action.header.id;
        let text = format!(
            "Initiating {task} operation {key}{locally} on {node}{unwatched} | action {id}"
        );
        self.log(Level::Notice, text);
        self.expect_result(now, at, &action);
        if is_local {
            return self.invoke(now, "lrm_invoke", system::TRANSITIONER, None, None, &element);
        }
        let heading = Heading {
            task: "lrm_invoke",
            to: system::EXECUTOR,
            from: system::TRANSITIONER,
            host: Some(&router),
        };
        let note = self.request(now, heading).around(element.root());
        if !self.tell(now, &router, Daemon::LRMD, &note) {
            self.not_sent(now, at);
        }
    }

    fn order_controller(&mut self, now: Now, at: ActionIx) {
        let Some(action) = self.course.action(at).cloned() else { return };
        let Some(element) = self.with_key(&action) else { return };
        let task = action.header.operation.to_string();
        let node = action.header.node.as_ref().map_or("", |place| &place.name);
        let is_history = task == "lrm_delete" && action.header.mode.as_deref() == Some("cib");
        let router = if is_history && action.header.router.is_none() {
            self.own_name().to_owned()
        } else {
            router(&action).to_owned()
        };
        let id = action.header.id;
        self.log(Level::Info, format!("Handling controller request '{id}' ({task} on {node})"));
        if task == "do_shutdown"
            && let Some(node) = self.number_of(&router)
        {
            self.expect(node, Expected::Down);
        }
        self.expect_result(now, at, &action);
        let heading = Heading {
            task: &task,
            to: system::CONTROLLER,
            from: system::TRANSITIONER,
            host: Some(&router),
        };
        let key = element.root().attr("transition-key").unwrap_or_default();
        let note = self.request(now, heading).around(element.root()).with("transition-key", key);
        if !self.tell(now, &router, Daemon::CRMD, &note) {
            self.not_sent(now, at);
        }
    }

    /// The others look after remote nodes, too.
    fn tell_maintenance(&mut self, now: Now, at: ActionIx) {
        let id = self.course.action(at).map(|action| action.header.id);
        let Some(element) = id.and_then(|id| self.course.element(id)) else { return };
        let heading = Heading {
            task: "maintenance_nodes",
            to: system::CONTROLLER,
            from: system::TRANSITIONER,
            host: None,
        };
        let note = self.request(now, heading).around(element.root());
        self.tell_all(now, &note);
    }

    fn not_sent(&mut self, now: Now, at: ActionIx) {
        self.confirm_action(at, true);
        self.abort(now, Next::Restart, "Action could not be sent", None);
    }
}
