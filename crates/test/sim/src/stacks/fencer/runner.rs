//! Runs one plan on a [`FencerCluster`], with a model of the controller, and checks the results.
//!
//! Each reply to a client records the state of the power switches at that moment, so a reported
//! success can be checked against what really happened.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use pcmk_proto::fencer::{Message, options};
use sansio::Mono;
use sansio::observe::Node;

use super::cluster::{ClientReply, DETECTION_TIME, DeviceBehaviour, FencerCluster, PowerState};
use super::shape::{Profile, Shape, Topology, WATCHDOG_TIMEOUT_MS};
use super::{level, name};
use crate::TraceRetention;
use crate::campaign::{Failure, Fault, Plan, Run, panic_text};

/// How long an agent may keep running after its operation has timed out.
const AGENT_OVERRUN: Duration = Duration::from_secs(30);
/// The interval at which the checks and the modelled controllers run.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Every operation has completed this long after the last fault.
const SETTLE_TIME: Duration = Duration::from_secs(400);
/// The time that powered-on nodes get to rejoin, and their fencers to answer outstanding requests.
const REJOIN_TIME: Duration = Duration::from_secs(60);
/// Longer than any timeout that the fencer reports to a client in a healthy cluster.
const MAX_FENCING_TIME: Duration = Duration::from_secs(120);

/// Runs a plan. A failed check panics, and the panic becomes the run's failure.
pub(crate) fn run_plan(plan: &Plan, shape: &Shape, keep: TraceRetention) -> Run {
    let mut runner = PlanRunner::new(plan, shape, keep);
    let result = catch_unwind(AssertUnwindSafe(|| runner.run_plan(plan)));
    let fault = result.err().map(|panic| Failure::Panic(panic_text(panic.as_ref())));
    let cluster = runner.cluster;
    Run {
        fault,
        hash: cluster.trace.hash(),
        counters: cluster.counters,
        node_seconds: (cluster.now - Mono(0)).as_secs_f64() * f64::from(plan.nodes),
        lines: cluster.trace.lines().map(String::from).collect(),
        converged_ns: runner.converged_ns,
        observations: Vec::new(),
    }
}

/// A client's fencing request.
#[derive(Clone, Debug)]
struct FencingRequest {
    at: Mono,
    by: String,
    target: String,
    action: &'static str,
    /// The target's number of power losses at the time of the request, and whether it had power.
    boots: u32,
    powered: bool,
    /// The length of the power log at the time of the request.
    deeds: usize,
}

/// The node that runs the service, and that node's number of power losses when the service started.
#[derive(Clone, Debug)]
struct Service {
    node: String,
    boots: u32,
}

struct PlanRunner<'a> {
    shape: &'a Shape,
    cluster: FencerCluster,
    names: Vec<String>,
    /// The fencing requests, by call ID.
    requests: BTreeMap<String, FencingRequest>,
    service: Service,
    /// For each controller, the call ID of the fencing that it waits for before starting the
    /// service.
    awaited_calls: BTreeMap<String, String>,
    /// The number of replies and of power log entries that have been checked.
    checked: (usize, usize),
    converged_ns: u64,
}

impl<'a> PlanRunner<'a> {
    fn new(plan: &Plan, shape: &'a Shape, keep: TraceRetention) -> Self {
        let count = usize::try_from(plan.nodes).unwrap_or(2);
        let config_delay = Duration::from_millis(shape.reads_ms);
        let mut cluster =
            FencerCluster::with_config_delay(count, plan.seed, &shape.devices, config_delay, keep);
        let names: Vec<String> = cluster.nodes.keys().cloned().collect();
        let ids: Vec<&str> = shape.devices.iter().map(|def| def.id.as_str()).collect();
        cluster.configure(|_, configured| {
            for name in &names {
                match (shape.topology, &ids[..]) {
                    (Topology::Fallback, [a, b, ..]) => {
                        configured.levels.push(level(name, 1, &[a]));
                        configured.levels.push(level(name, 2, &[b]));
                    }
                    (Topology::TwoFeeds, [a, b, ..]) => {
                        configured.levels.push(level(name, 1, &[a, b]));
                    }
                    _ => {}
                }
            }
            if shape.profile.has_watchdog() {
                configured.watchdog_ms = WATCHDOG_TIMEOUT_MS;
            }
        });
        for (number, node) in (1..).zip(cluster.nodes.values_mut()) {
            if shape.topology == Topology::TwoFeeds {
                node.feeds = ids[..2].iter().map(|id| (*id).to_owned()).collect();
            }
            if shape.has_watchdog(number) {
                node.watchdog = Some(Duration::from_millis(shape.watchdog_ms));
            }
        }
        if shape.profile.has_watchdog() {
            // A node that rejoins before the watchdog timeout has expired may never have rebooted.
            // `SBD_DELAY_START` prevents that by delaying the start.
            cluster.boot_time = Duration::from_millis(WATCHDOG_TIMEOUT_MS + 2_000);
        }
        cluster.agent_time = Duration::from_millis(shape.takes_ms);
        let service = Service { node: names[names.len() - 1].clone(), boots: 0 };
        let (requests, awaited_calls) = (BTreeMap::new(), BTreeMap::new());
        Self {
            shape,
            cluster,
            names,
            requests,
            service,
            awaited_calls,
            checked: (0, 0),
            converged_ns: 0,
        }
    }

    fn run_plan(&mut self, plan: &Plan) {
        if self.shape.profile == Profile::Race {
            self.race();
        }
        let start = self.cluster.now;
        for timed in &plan.faults {
            self.run_until(start + Duration::from_nanos(timed.at));
            self.apply(&timed.fault);
        }
        self.run_until(start + Duration::from_nanos(plan.heal_at));
        self.converge();
    }

    fn run_until(&mut self, end: Mono) {
        while self.cluster.now < end {
            self.cluster.run((end - self.cluster.now).min(CHECK_INTERVAL));
            self.check_results();
            self.run_controllers();
        }
    }

    fn run_for(&mut self, span: Duration) {
        self.run_until(self.cluster.now + span);
    }

    fn apply(&mut self, fault: &Fault) {
        let cluster = &mut self.cluster;
        cluster.trace.line(format_args!("{} * {fault:?}", cluster.now));
        match fault {
            Fault::Kill(node) => {
                cluster.counters.count("fault: node killed");
                cluster.kill(&name(*node));
            }
            Fault::KillDaemon(node, _) => {
                cluster.counters.count("fault: daemon killed");
                cluster.crash(&name(*node));
            }
            Fault::Cut(sides) => {
                cluster.counters.count("fault: cut");
                self.partition(sides);
            }
            Fault::HealNetwork => {
                cluster.counters.count("fault: network healed");
                cluster.partition(&[]);
            }
            Fault::Order(node, command) => self.execute(&name(*node), command),
            other => unreachable!("no plan of fencers has {other:?}"),
        }
    }

    fn partition(&mut self, sides: &[BTreeSet<Node>]) {
        let parts: Vec<Vec<String>> =
            sides.iter().map(|side| side.iter().copied().map(name).collect()).collect();
        let parts: Vec<Vec<&str>> =
            parts.iter().map(|part| part.iter().map(String::as_str).collect()).collect();
        let parts: Vec<&[&str]> = parts.iter().map(Vec::as_slice).collect();
        self.cluster.partition(&parts);
    }

    /// Executes a plan's command, of the form `VERB ARGUMENT`, on the node `at` or on a device.
    fn execute(&mut self, at: &str, command: &str) {
        let (verb, argument) = command.split_once(' ').unwrap_or((command, ""));
        let is_up = self.cluster.nodes.get(at).is_some_and(|node| node.engine.is_some());
        match verb {
            "reboot" if is_up => self.request_fencing(at, argument, "reboot"),
            "off" if is_up => self.request_fencing(at, argument, "off"),
            "on" if is_up => self.request_fencing(at, argument, "on"),
            "confirm" if is_up => self.confirm(at, argument),
            "forge" if is_up => self.forge(at, argument),
            "device" => self.set_device_behaviour(argument),
            _ => {}
        }
    }

    fn request_fencing(&mut self, by: &str, target: &str, action: &'static str) {
        let Some(node) = self.cluster.nodes.get(target) else { return };
        let (boots, powered) = (node.boots, node.powered);
        let (at, deeds) = (self.cluster.now, self.cluster.power_log.len());
        self.cluster.counters.count(match action {
            "on" => "wish: on",
            "off" => "wish: off",
            _ => "wish: reboot",
        });
        let call = self.cluster.fence(by, target, action);
        let (by, target) = (by.to_owned(), target.to_owned());
        self.requests
            .insert(call, FencingRequest { at, by, target, action, boots, powered, deeds });
    }

    /// An unprivileged client confirms manually that a node is off. The fencer must reject that.
    fn confirm(&mut self, by: &str, target: &str) {
        self.cluster.counters.count("order: somebody confirms");
        let data = format!("<f st_target='{target}' st_device_action='off'/>");
        let confirmed = options::MANUAL_ACK;
        let call = self.cluster.request_as(by, "st_fence", confirmed, &data, "somebody", false);
        self.cluster.run(Duration::from_millis(20));
        let reply = self.cluster.reply(&call);
        assert!(reply.is_none_or(|reply| !reply.ok), "words: somebody's word is enough: {reply:?}");
    }

    /// Sends a message that no correct fencer would send: a success for the latest operation from a
    /// node that has no part in it, or a watchdog request for a target other than the receiver.
    fn forge(&mut self, from: &str, argument: &str) {
        let operation = self.cluster.last_operation.clone();
        let is_uninvolved = |name: &str| {
            name != operation.origin
                && operation.target != operation.origin
                && !operation.delegates.contains(name)
        };
        let (id, origin, target) = (&operation.id, &operation.origin, &operation.target);
        let result = format!(
            "st_remote_op='{id}' st_origin='{origin}' st_target='{target}' st_delegate='{from}' \
             st_device_action='reboot' st_device_id='a' rc-code='0' op-status='0'"
        );
        let text = match argument {
            "end" if is_uninvolved(from) && !id.is_empty() => format!(
                "<st-reply t='st_notify' subt='broadcast' st_op='st_notify' count='1' {result}>\
                 <st_calldata><st_notify_fence state='2' {result}/></st_calldata></st-reply>"
            ),
            "result" if is_uninvolved(from) && !id.is_empty() => {
                format!("<st-reply t='stonith-ng' st_op='st_fence' {result}/>")
            }
            "watchdog" => "<stonith_command t='stonith-ng' st_op='st_fence' st_callid='1' \
                 st_clientid='x' st_remote_op='x' st_device_id='watchdog' \
                 st_device_action='off' st_target='nobody'/>"
                .to_owned(),
            _ => return,
        };
        self.cluster.counters.count(match argument {
            "end" => "forged: an end",
            "result" => "forged: a result",
            _ => "forged: an order",
        });
        if argument == "watchdog" {
            // A node must not self-fence for a client's request without a target, either.
            let data = "<d st_device_id='watchdog' st_device_action='off'/>";
            self.cluster.request(from, "st_execute", 0, data);
        }
        for to in self.names.iter().filter(|to| *to != from) {
            let message = Message::parse(text.as_bytes()).expect("XML");
            self.cluster.inject_message(to, from, message);
        }
    }

    /// Sets a device's behaviour. The argument has the form `DEVICE BEHAVIOUR`.
    fn set_device_behaviour(&mut self, argument: &str) {
        let (device, behaviour) = argument.split_once(' ').unwrap_or((argument, ""));
        let Some(behaviour) =
            DeviceBehaviour::ALL.into_iter().find(|known| known.as_str() == behaviour)
        else {
            return;
        };
        self.cluster.counters.count(match behaviour {
            DeviceBehaviour::Works => "device: works",
            DeviceBehaviour::Fails => "device: fails",
            DeviceBehaviour::FailsOnce => "device: fails once",
            DeviceBehaviour::Hangs => "device: hangs",
            DeviceBehaviour::Lies => "device: lies",
            DeviceBehaviour::Rants => "device: rants",
        });
        self.cluster.behaviours.insert(device.to_owned(), behaviour);
    }

    /// Checks the new replies, and that no node has self-fenced without a request.
    fn check_results(&mut self) {
        let (checked, deeds) = self.checked;
        for reply in self.cluster.replies[checked..].iter().filter(|reply| reply.ok) {
            let Some(request) = self.requests.get(&reply.call) else { continue };
            self.check_success(reply, request);
        }
        for entry in &self.cluster.power_log[deeds..] {
            let Some(node) = entry.strip_prefix("panic off ") else { continue };
            let is_fencing_request =
                |request: &FencingRequest| request.target == node && request.action != "on";
            let is_requested = self.requests.values().any(is_fencing_request);
            assert!(is_requested, "watchdog: {node} has ended itself, and nobody wanted it to");
        }
        self.checked = (self.cluster.replies.len(), self.cluster.power_log.len());
    }

    /// The requests that `request` may have been merged with, including itself. A request that has
    /// timed out still counts, because its agent may keep running. A relayed request counts until
    /// the peer ends its operation, even if the target has lost that peer and reported a failure.
    fn overlapping(&self, request: &FencingRequest) -> impl Iterator<Item = &FencingRequest> {
        let completed_at = |call: &str| {
            self.cluster.reply(call).map(|reply| {
                let has_timed_out = reply.reason.contains("did not complete");
                let at = if has_timed_out { reply.at + AGENT_OVERRUN } else { reply.at };
                self.cluster.relay_ends.get(call).map_or(at, |end| at.max(*end))
            })
        };
        let request = request.clone();
        self.requests.iter().filter_map(move |(call, other)| {
            let same = other.target == request.target && other.at <= request.at;
            (same && completed_at(call).is_none_or(|at| at >= request.at)).then_some(other)
        })
    }

    /// A reported success must be true, unless a device has lied.
    fn check_success(&self, reply: &ClientReply, request: &FencingRequest) {
        let since =
            self.overlapping(request).map(|request| request.deeds).min().unwrap_or(request.deeds);
        let deeds = &self.cluster.power_log[since..reply.deeds];
        let lie = format!(" lie {}", request.target);
        if deeds.iter().any(|entry| entry.ends_with(&lie)) {
            assert!(!reply.delegate.is_empty(), "truth: nobody is named for a lie: {reply:?}");
            return;
        }
        let is_true = if request.action == "on" {
            let requires_unfencing = |id: &&str| id.starts_with("scsi");
            let mut ids =
                self.shape.devices.iter().map(|def| def.id.as_str()).filter(requires_unfencing);
            ids.all(|id| deeds.contains(&format!("{id} on {}", request.target)))
        } else {
            let PowerState { boots, powered, idle } = reply.truth[&request.target];
            let by_watchdog = self.shape.profile.has_watchdog() && idle;
            let lost = |request: &FencingRequest| !request.powered || boots > request.boots;
            !powered || by_watchdog || self.overlapping(request).any(lost)
        };
        assert!(is_true, "truth: {reply:?} of {request:?}, and the switches have done {deeds:?}");
    }

    /// Models the controllers: in each quorate partition, the lowest node is the DC and recovers
    /// the service.
    fn run_controllers(&mut self) {
        // A controller does not survive the loss of power.
        self.awaited_calls.retain(|node, _| self.cluster.nodes[node].up);
        let (quorate, minorities): (Vec<_>, Vec<_>) =
            self.cluster.partitions().into_iter().partition(|part| self.is_quorate(part));
        // The loss of quorum aborts a transition, and its fencing result is not used later.
        for node in minorities.iter().flatten() {
            self.awaited_calls.remove(node);
        }
        for part in quorate {
            let (dc, holder) = (part[0].clone(), self.service.node.clone());
            let boots = self.cluster.nodes[&holder].boots;
            let has_rebooted = boots != self.service.boots;
            if !part.contains(&holder) {
                if let Some(call) = self.fence_for_start(&dc, &holder) {
                    self.take_over(&dc, &call);
                }
            } else if has_rebooted && part.len() == 1 && !self.cluster.nodes[&holder].had_quorum {
                self.restart_alone(&holder);
            } else {
                // A pending operation may still fence the holder, so keep it until it completes.
                let is_over = |call: &String| self.cluster.reply(call).is_some();
                if self.awaited_calls.get(&dc).is_some_and(is_over) {
                    self.awaited_calls.remove(&dc);
                }
                if has_rebooted && self.cluster.nodes[&holder].had_quorum {
                    self.service = Service { node: holder, boots };
                }
            }
        }
    }

    fn is_quorate(&self, part: &[String]) -> bool {
        match part {
            [node] if self.names.len() == 2 => {
                !self.shape.waits_for_all || self.cluster.nodes[node].had_quorum
            }
            _ => part.len() > self.names.len() / 2,
        }
    }

    /// Requests the fencing that a start waits for, and retries it. Returns the call that
    /// succeeded.
    fn fence_for_start(&mut self, dc: &str, target: &str) -> Option<String> {
        let Some(call) = self.awaited_calls.get(dc) else {
            self.request_fencing(dc, target, "reboot");
            self.awaited_calls.insert(dc.to_owned(), self.cluster.last_call());
            return None;
        };
        let result = self.cluster.reply(call).map(|reply| reply.ok);
        if result.is_none() && self.cluster.is_same_fencer(dc, self.requests[call].at) {
            return None;
        }
        self.awaited_calls.remove(dc).filter(|_| result == Some(true))
    }

    /// With `wait_for_all: 0`, the service's node has quorum alone after a reboot. It fences the
    /// peer that it has not seen, which may be about to start the service too.
    fn restart_alone(&mut self, node: &str) {
        let peer = self.names.iter().find(|name| *name != node).expect("two nodes").clone();
        let Some(call) = self.fence_for_start(node, &peer) else { return };
        if self.was_lied_to(&call) {
            // The peer survives, so its own start would be the device's fault.
            self.awaited_calls.remove(&peer);
        }
        self.cluster.counters.count("service: restarted after startup fencing");
        self.service.boots = self.cluster.nodes[node].boots;
    }

    /// Whether a device has falsely reported that it fenced the target of this call.
    fn was_lied_to(&self, call: &str) -> bool {
        let request = &self.requests[call];
        let lie = format!(" lie {}", request.target);
        let since = self.overlapping(request).map(|request| request.deeds).min().unwrap_or(0);
        self.cluster.power_log[since..].iter().any(|entry| entry.ends_with(&lie))
    }

    /// Starts the service on the DC. Its previous node must have lost power since the last start.
    fn take_over(&mut self, dc: &str, call: &str) {
        let old = &self.cluster.nodes[&self.service.node];
        let lied = self.was_lied_to(call);
        let is_over = !old.powered || old.boots > self.service.boots;
        assert!(is_over || lied, "start: on {dc}, and it runs on {} still", self.service.node);
        self.cluster.counters.count("service: started elsewhere");
        let boots = self.cluster.nodes[dc].boots;
        self.service = Service { node: dc.to_owned(), boots };
        self.awaited_calls.clear();
    }

    /// Two nodes fence each other. At most one survives, and exactly one does if a delay is longer
    /// than the device's run time.
    fn race(&mut self) {
        self.cluster.run(Duration::from_millis(self.shape.reads_ms) + DETECTION_TIME);
        self.cluster.partition(&[&["n1"], &["n2"]]);
        self.cluster.run(2 * DETECTION_TIME);
        self.request_fencing("n1", "n2", "off");
        self.cluster.run(Duration::from_millis(self.shape.takes_ms % 800));
        self.request_fencing("n2", "n1", "off");
        self.cluster.run(Duration::from_secs(60));
        self.check_results();
        let left = self.cluster.nodes.values().filter(|node| node.powered).count();
        assert!(left <= 1, "race: both go on");
        assert!(self.shape.delay_s == 0 || left == 1, "race: none is left");
        self.cluster.counters.count(if left == 1 {
            "race: one is left"
        } else {
            "race: none is left"
        });
        self.restore();
    }

    fn restore(&mut self) {
        self.cluster.partition(&[]);
        for name in &self.names {
            self.cluster.restore(name);
        }
        self.run_for(REJOIN_TIME);
    }

    /// Removes all faults. Every request must then get a reply, and a new fencing must succeed
    /// within the timeout that the fencer has calculated.
    fn converge(&mut self) {
        self.cluster.behaviours.clear();
        self.cluster.partition(&[]);
        self.run_for(SETTLE_TIME);
        // Skip recent requests: the DC keeps retrying for a node that no device can fence.
        let now = self.cluster.now;
        let is_old = |request: &FencingRequest| request.at + MAX_FENCING_TIME < now;
        let unanswered =
            self.requests.iter().filter(|(_, request)| is_old(request)).find(|(call, request)| {
                self.cluster.reply(call).is_none()
                    && self.cluster.is_same_fencer(&request.by, request.at)
            });
        assert!(unanswered.is_none(), "answers: none ever came to {unanswered:?}");
        self.restore();
        // If only some nodes have a watchdog, the target must be one of them.
        let (by, target) = if self.shape.unwatched == Some(2) { (2, 1) } else { (1, 2) };
        let (by, target) = (self.names[by - 1].clone(), self.names[target - 1].clone());
        let boots = self.cluster.nodes[&target].boots;
        self.request_fencing(&by, &target, "reboot");
        let call = self.cluster.last_call();
        let took = self.cluster.wait(&call, MAX_FENCING_TIME);
        self.check_results();
        let reply = self.cluster.reply(&call);
        let fenced =
            reply.is_some_and(|reply| reply.ok) && self.cluster.nodes[&target].boots > boots;
        assert!(fenced, "bound: all is well and {target} is not fenced: {took:?} {reply:?}");
        let limit = self.cluster.timeouts.get(&call).map(|limit_s| Duration::from_secs(*limit_s));
        let in_time = limit.zip(took).is_none_or(|(limit, took)| took <= limit);
        assert!(in_time, "bound: it took {took:?}, and {limit:?} were worked out");
        let took = took.unwrap_or_default();
        self.converged_ns = u64::try_from(took.as_nanos()).unwrap_or(u64::MAX);
    }
}
