//! The resource agent, which changes the services in
//! [`crate::stacks::whole::generated::truth::Truth`].

use std::collections::{BTreeMap, BTreeSet};

use pcmk_types::ocf;
use sansio::edge::ChildEvent;
use sansio::observe::Node;

use super::{Driver, Timer, Work};
use crate::stacks::whole::generated::case::Trait;
use crate::stacks::whole::generated::check::{self, Status, bounds};
use crate::stacks::whole::generated::config::{MILLI, Role, Verb};
use crate::stacks::whole::generated::replica::Replica;
use crate::stacks::whole::generated::service::{
    Call, Health, Instance, InstanceId, means_inactive,
};
use crate::stacks::whole::generated::truth::Failure;

pub(super) const METADATA: &str = "<resource-agent name='Service'><version>1.1</version>\
    <parameters><parameter name='service' unique-group='service'/>\
    <parameter name='tuning' reloadable='1'/></parameters><actions><action name='start'/>\
    <action name='stop'/><action name='monitor'/><action name='reload-agent'/></actions>\
    </resource-agent>";

/// The local messages with which a tool connects through the proxy and gets its reply.
const PROXIED_UPDATE_HOPS: u64 = 8;

#[derive(Default)]
pub(super) struct Agents {
    /// The exit code of the next such action. Without one, the action hangs.
    pub armed: BTreeMap<(String, Verb), Option<i32>>,
    /// The primitives whose next recurring monitor fails without a reason.
    pub false_alarms: BTreeSet<String>,
    /// The node whose replicas are ahead of the others.
    pub preferred: Option<Node>,
    /// The promotion score that each agent has written last, by node and attribute.
    scores: BTreeMap<(Node, String), Option<&'static str>>,
    /// The primitive and the node of the latest action.
    pub acting: Option<(String, Node)>,
}

pub(super) struct Run {
    pub call: Call,
    pub hangs: bool,
    /// This is the first probe of its instance after a refresh.
    pub ends_refresh: bool,
    injected_code: Option<i32>,
}

impl Driver {
    /// Returns the agent and its duration, unless it hangs.
    pub(super) fn begin_agent(&mut self, call: Call) -> (Work, Option<u64>) {
        let member = self.truth.config().member(&call.rsc);
        let most_ms = member.map_or(100, |it| it.primitive.duration_ms);
        let most_ms = match call.verb.changes_role() {
            true => most_ms,
            false if call.interval_ms > 0 && self.site.has(Trait::RacingAgents) => {
                bounds::MONITOR_MS
            }
            false => most_ms.min(200),
        };
        let mut duration_ns = self.rng.range(most_ms * MILLI / 2, most_ms * MILLI);
        // An agent exits only after the update of its score has been acknowledged.
        let is_proxied_probe =
            call.replica.is_some() && call.verb == Verb::Monitor && call.interval_ms == 0;
        if is_proxied_probe {
            duration_ns += PROXIED_UPDATE_HOPS * self.world.processes.local_ns.1;
        }
        if call.interval_ms == 0 {
            if call.verb != Verb::Monitor {
                self.narrate(call.id.node, format_args!("{call} begins"));
            }
            let is_reserved = self.wait.trigger.is_none();
            if self.count_action(call.verb, duration_ns) || !is_reserved && call.verb.changes_role()
            {
                self.agents.acting = Some((call.rsc.clone(), call.id.node));
            }
            self.adopt_returned_config();
            self.count_interruption(&call);
            if let Some(prediction) = &mut self.prediction {
                prediction.on_action(&self.truth, &call);
            }
            self.report(check::before_action(&self.truth, &call));
        }
        let is_refreshed = |it: &Self| Some(it.truth.instances.get(&call.id)?.is_refreshed);
        let was_refreshed = is_refreshed(self);
        self.begin_effect(&call);
        if is_proxied_probe {
            self.update_score(&call);
        }
        let ends_refresh = was_refreshed == Some(true) && is_refreshed(self) == Some(false);
        let fault = self.agents.armed.remove(&(call.rsc.clone(), call.verb));
        let run =
            Run { call, hangs: fault == Some(None), ends_refresh, injected_code: fault.flatten() };
        let duration_ns = (!run.hangs).then_some(duration_ns);
        (Work::Agent(Box::new(run)), duration_ns)
    }

    /// Lets some of a node's agents exit now, so that their results race with what has just
    /// happened there.
    pub(super) fn hurry_agents(&mut self, node: Node) {
        let can_exit = |work: &Work| matches!(work, Work::Agent(run) if !run.hangs && run.call.id.node == node);
        let keys = self.children.iter().filter(|(_, it)| can_exit(&it.work)).map(|(key, _)| *key);
        for key in keys.collect::<Vec<_>>() {
            if self.rng.chance(250) {
                self.after(0, Timer::ChildExits(key));
            }
        }
    }

    fn count_interruption(&mut self, call: &Call) {
        let works = self.truth.instances.get(&call.id).is_some_and(|it| it.serves(Role::Started));
        if works && matches!(call.verb, Verb::Stop | Verb::Demote | Verb::MigrateTo) {
            let count = self.wait.interruptions.entry(call.id.clone()).or_default();
            *count += 1;
            let count = *count;
            if count > bounds::INTERRUPTIONS {
                let text = format!("the {call} begins again and again");
                self.report([check::Violation::new(check::Checker::Convergence, text)]);
            }
        }
    }

    fn begin_effect(&mut self, call: &Call) {
        let now = self.truth.now;
        if call.verb == Verb::Stop && self.truth.nodes[&call.id.node].is_stopping {
            self.truth.stopped_by_shutdown.insert(call.rsc.clone(), call.id.node);
        }
        if call.verb == Verb::Start {
            self.truth.stopped_by_shutdown.remove(&call.rsc);
            self.truth.has_run.insert((call.rsc.clone(), call.id.node));
            let instance = self.truth.instances.entry(call.id.clone());
            let instance = instance.or_insert_with(|| Instance::starting(call, now));
            if instance.held == Role::Stopped {
                *instance = Instance::starting(call, now);
            }
        }
        let Some(instance) = self.truth.instances.get_mut(&call.id) else { return };
        // A refresh declares that the service has the parameters of the next probe.
        let is_probe = call.verb == Verb::Monitor && call.interval_ms == 0;
        if is_probe && std::mem::take(&mut instance.is_refreshed) {
            instance.tuning = call.tuning;
        }
        match (call.verb, call.notified) {
            (Verb::Promote, _) if instance.held > Role::Stopped => instance.held = Role::Promoted,
            (Verb::Demote, _) => instance.role = instance.role.min(Role::Started),
            (Verb::Stop, _) => instance.role = Role::Stopped,
            (Verb::Monitor, _) => _ = instance.monitored_at.insert(call.interval_ms, now),
            (Verb::Notify, Some(verb)) if call.is_post => _ = instance.owed.remove(&verb),
            (Verb::Notify, Some(verb)) => _ = instance.announced.insert(verb),
            _ => {}
        }
        if call.verb.changes_role() {
            (instance.pending, instance.is_arriving) = (Some(call.verb), false);
            if self.site.has(Trait::AgentsSetAttributes) {
                let name = format!("{}-state", call.rsc);
                self.set_attribute(call.attribute_target(), &name, Some(call.verb.name()));
            }
        }
    }

    /// Applies the outcome of an action, and returns its exit code.
    pub(super) fn end_agent(&mut self, run: &Run, killed: Option<&ChildEvent>) -> i32 {
        let (call, code) = (&run.call, self.apply_outcome(run, killed));
        if call.interval_ms > 0 && code != ocf::OK {
            let key = (call.rsc.clone(), call.id.node);
            *self.truth.unsuccessful_monitors.entry(key).or_default() += 1;
        }
        code
    }

    fn apply_outcome(&mut self, run: &Run, killed: Option<&ChildEvent>) -> i32 {
        let call = &run.call;
        let is_signalled = matches!(killed, Some(ChildEvent::Signalled { .. }));
        if is_signalled && call.verb == Verb::Monitor {
            return ocf::UNKNOWN_ERROR;
        }
        if killed.is_none() && self.raises_false_alarm(call) {
            return ocf::UNKNOWN_ERROR;
        }
        let injected = killed.map(|_| ocf::UNKNOWN_ERROR).or(run.injected_code);
        let code = match injected.filter(|code| *code != ocf::DEGRADED) {
            Some(code) => self.fail_action(call, code, is_signalled),
            None => self.complete_action(call),
        };
        if let Some(instance) = self.truth.instances.get_mut(&call.id) {
            instance.pending = None;
        }
        let is_known = self.truth.instances.contains_key(&call.id);
        let is_good = match (call.verb, code) {
            (_, ocf::OK) => true,
            (Verb::Monitor, ocf::NOT_RUNNING) => !is_known,
            (Verb::Monitor, ocf::PROMOTED | ocf::DEGRADED | ocf::DEGRADED_PROMOTED) => true,
            _ => false,
        };
        let is_new = !is_good && self.record_failure(call, code);
        if call.interval_ms == 0 || is_new {
            self.wait.progress_at = self.truth.now;
            self.narrate(call.id.node, format_args!("{call} returns {code}"));
        }
        self.update_score(call);
        self.follow_container(&call.id, &call.rsc);
        code
    }

    /// Whether this monitor fails although its service works.
    fn raises_false_alarm(&mut self, call: &Call) -> bool {
        let works = self.truth.instances.get(&call.id).is_some_and(|it| it.serves(Role::Started));
        if call.interval_ms == 0 || !works || !self.agents.false_alarms.remove(&call.rsc) {
            return false;
        }
        let (rsc, node) = (call.rsc.clone(), call.id.node);
        self.world.counters.count("fault: false alarm");
        self.narrate(node, format_args!("{call} fails once"));
        self.wait.progress_at = self.truth.now;
        self.truth.record_failure(Failure { rsc, node, verb: call.verb, code: ocf::UNKNOWN_ERROR });
        true
    }

    /// Returns false if a recurring monitor only repeats its failure.
    fn record_failure(&mut self, call: &Call, code: i32) -> bool {
        let (node, verb) = (call.id.node, call.verb);
        let instance = self.truth.instances.get_mut(&call.id).filter(|_| call.interval_ms > 0);
        if instance.is_some_and(|it| it.reported.replace(code) == Some(code)) {
            return false;
        }
        self.world.counters.count("agent: action failed");
        self.truth.record_failure(Failure { rsc: call.rsc.clone(), node, verb, code });
        true
    }

    /// A failed action leaves the service half started or half stopped.
    fn fail_action(&mut self, call: &Call, code: i32, is_signalled: bool) -> i32 {
        // A monitor does not claim a role that the service does not have.
        let claims_role = matches!(code, ocf::PROMOTED | ocf::FAILED_PROMOTED);
        let code =
            if claims_role && call.verb == Verb::Monitor { ocf::UNKNOWN_ERROR } else { code };
        let is_past_the_process = self.rng.chance(500);
        let Some(instance) = self.truth.instances.get_mut(&call.id) else { return code };
        match call.verb {
            Verb::Notify => return code,
            // The process is gone, but the agent has not released everything.
            Verb::Stop if is_signalled && is_past_the_process => {
                instance.health = Health::Failed(ocf::NOT_RUNNING);
            }
            // An agent validates its parameters before it starts anything.
            Verb::Start if code == ocf::NOT_CONFIGURED => instance.crash(ocf::NOT_RUNNING),
            _ if means_inactive(code) => instance.crash(ocf::NOT_RUNNING),
            _ => instance.health = Health::Failed(ocf::UNKNOWN_ERROR),
        }
        self.truth.episode.lost.insert(call.rsc.clone());
        code
    }

    fn complete_action(&mut self, call: &Call) -> i32 {
        let Some(instance) = self.truth.instances.get_mut(&call.id) else {
            let succeeds = matches!(call.verb, Verb::Stop | Verb::Notify);
            return if succeeds { ocf::OK } else { ocf::NOT_RUNNING };
        };
        let has_failed = matches!(instance.health, Health::Failed(_));
        match call.verb {
            Verb::Notify => {}
            Verb::Monitor => return instance.monitor_code(),
            Verb::Stop => _ = self.truth.instances.remove(&call.id),
            _ if instance.held == Role::Stopped => return ocf::NOT_RUNNING,
            Verb::Demote => instance.held = Role::Started,
            Verb::Start => {
                (instance.role, instance.health) = (instance.held, Health::Good);
                instance.reported = None;
            }
            _ if has_failed => return ocf::UNKNOWN_ERROR,
            Verb::Promote => instance.role = Role::Promoted,
            Verb::Reload | Verb::MigrateFrom => instance.tuning = call.tuning,
            Verb::MigrateTo => return self.migrate(call),
        }
        if call.is_notified() {
            // A node whose link has just returned is not a member of the same cluster yet.
            let ring = &self.truth.nodes[&call.id.node].ring;
            let is_peer = |node| {
                ring.is_empty()
                    || crate::stacks::whole::remotes::is_remote(node)
                    || ring.contains(&node)
            };
            let peers = self.truth.instances.iter_mut().filter(|(id, it)| {
                it.rsc == call.rsc
                    && it.serves(Role::Started)
                    && self.world.reaches(call.id.node, id.node)
                    && is_peer(id.node)
            });
            peers.for_each(|(_, it)| _ = it.owed.insert(call.verb));
        }
        ocf::OK
    }

    /// As with a virtual machine, the service runs on the target when `migrate_to` returns.
    fn migrate(&mut self, call: &Call) -> i32 {
        let target = call.migration_target.as_ref().and_then(|name| self.truth.node_named(name));
        let Some(node) = target.filter(|target| {
            self.truth.nodes[target].booted_at.is_some_and(|at| at <= call.began_at)
                && !self.world.is_frozen(*target)
                && self.world.reaches(call.id.node, *target)
        }) else {
            return ocf::UNKNOWN_ERROR;
        };
        self.world.counters.count("agent: migrated");
        self.world.migrate_container(&call.rsc, call.id.node, node);
        self.truth.instances.remove(&call.id);
        let arrived = Instance {
            role: Role::Started,
            is_arriving: true,
            ..Instance::starting(call, self.truth.now)
        };
        self.truth.instances.insert(InstanceId { node, ..call.id.clone() }, arrived);
        self.truth.has_run.insert((call.rsc.clone(), node));
        ocf::OK
    }

    /// The agent corrects its promotion score in every action.
    fn update_score(&mut self, call: &Call) {
        if !call.is_promotable {
            return;
        }
        let node = call.id.node;
        let instance = self.truth.instances.get(&call.id).filter(|it| it.serves(Role::Started));
        let score = instance.map(|it| match it.role {
            _ if self.agents.preferred == Some(node) => "10000",
            Role::Promoted => "10",
            _ => "5",
        });
        let score = if self.site.has(Trait::Forecast) { Some("5") } else { score };
        let (node, name) = (call.attribute_target(), format!("master-{}", call.history_id));
        let status = Status::on(&self.world, node).or_else(|| Status::on(&self.world, self.dc()?));
        if status.is_none_or(|status| status.attribute(node, &name) != score) {
            self.truth.episode.switched.insert(call.rsc.clone());
            // An agent raises its score only in its next action, which can follow a settled cluster.
            self.truth.expects_no_stop &= self.agents.preferred.is_none();
            self.prediction.iter_mut().for_each(|it| it.has_score_change = true);
            self.set_attribute(node, &name, score);
            // With a transition-delay, the DC is idle for a while before it acts on a new score.
            if self.agents.scores.insert((node, name), score) != Some(score) {
                self.wait.progress_at = self.truth.now;
            }
        }
    }

    pub(super) fn follow_container(&mut self, id: &InstanceId, rsc: &str) {
        let is_machine =
            self.truth.config().member(rsc).is_some_and(|it| it.resource.is_container());
        if is_machine || Replica::of_container(rsc).is_some() {
            let is_active = self.truth.instances.get(id).is_some_and(|it| it.held > Role::Stopped);
            let host =
                Replica::of_container(rsc).map(|it| (it.node(), self.world.machine_of(it.node())));
            self.has_doubled_replica |=
                is_active && host.is_some_and(|(guest, host)| ![guest, id.node].contains(&host));
            self.world.set_container(id.node, rsc, is_active);
        }
    }
}
