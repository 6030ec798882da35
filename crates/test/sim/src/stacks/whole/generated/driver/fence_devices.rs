//! The fence agents, the switches behind them, and the fencer's reports about them.

use std::collections::{BTreeMap, BTreeSet};

use inspect::audit::FencingResult;
use sansio::edge::Spawn;
use sansio::observe::{Node, PowerCause};
use scenario::PowerMode;

use super::{Driver, Timer, Work};
use crate::stacks::whole::generated::case::Trait;
use crate::stacks::whole::generated::check;
use crate::stacks::whole::generated::config::{MILLI, SECOND, Verb};

#[derive(Default)]
pub(super) struct Devices {
    pub fault: Option<PowerMode>,
    feeds_off: BTreeSet<(Node, String)>,
    /// For each target, when the oldest request without a result was made.
    pub unanswered: BTreeMap<Node, u64>,
    /// For each target, when the latest series of overlapping requests began.
    requested_at: BTreeMap<Node, u64>,
    pub latest_request: BTreeMap<Node, u64>,
    reported: BTreeSet<(String, bool)>,
    /// The fencers' history.
    pub results: Vec<FencingResult>,
}

pub(super) struct Command {
    device: String,
    action: String,
    target: Node,
}

fn metadata(program: &str, has_remotes: bool) -> String {
    let on = match program.ends_with("storage") {
        // A remote node has no fencer, so it cannot unfence itself.
        true if has_remotes => " automatic='1'",
        true => " on_target='1' automatic='1'",
        false => "",
    };
    format!(
        "<resource-agent name='fence_sim'><parameters><parameter name='port'/>\
         <parameter name='plug'/></parameters><actions><action name='on'{on}/><action name='off'/>\
         <action name='reboot'/><action name='status'/><action name='list'/>\
         <action name='monitor'/></actions></resource-agent>"
    )
}

impl Driver {
    /// Returns the agent and its duration, unless it hangs.
    pub(super) fn begin_fence_agent(&mut self, spawn: &Spawn) -> (Work, Option<u64>) {
        let input = String::from_utf8_lossy(&spawn.stdin);
        let option =
            |name| input.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('='));
        let reply = |code, text| (Work::Reply(code, text), Some(20 * MILLI));
        let outlets = option("outlets").unwrap_or_default();
        let name = option("plug").or(option("port")).or(option("nodename"));
        let name = name.filter(|name| outlets.split(',').any(|outlet| outlet == *name));
        let target = name.and_then(|name| self.truth.node_named(name));
        let device = option("device").unwrap_or_default().to_owned();
        match (option("action").unwrap_or_default().trim_start_matches("do-"), target) {
            ("metadata", _) => {
                reply(0, metadata(&spawn.program, self.world.all_nodes() != self.world.nodes()))
            }
            ("list", _) => reply(0, outlets.replace(',', "\n")),
            ("monitor", _) | ("status", Some(_)) => reply(0, String::new()),
            (action @ ("on" | "off" | "reboot"), Some(target)) if device != "broken" => {
                self.begin_switching(Command { device, action: action.to_owned(), target })
            }
            _ => reply(1, String::new()),
        }
    }

    fn begin_switching(&mut self, command: Command) -> (Work, Option<u64>) {
        let delay_ns = self.rng.range(20 * MILLI, 2 * SECOND);
        let is_late = self.site.has(Trait::LateFenceAgent) && command.action == "reboot";
        let duration_ns = delay_ns + if is_late { 30 * SECOND } else { 200 * MILLI };
        self.count_action(Verb::Monitor, duration_ns);
        let mode = self.devices.fault.unwrap_or(PowerMode::Ok);
        if mode == PowerMode::Ok {
            self.after(delay_ns, Timer::Switch(command));
        } else {
            self.world.counters.count("fault: fence device");
        }
        let reply = Work::Reply(i32::from(mode == PowerMode::Fail), String::new());
        (reply, (mode != PowerMode::Hang).then_some(duration_ns))
    }

    pub(super) fn switch(&mut self, Command { device, action, target }: &Command) {
        self.narrate(*target, format_args!("{device} switches {target} {action}"));
        let (feed, feeds_off) = ((*target, device.clone()), &mut self.devices.feeds_off);
        if action == "on" {
            feeds_off.remove(&feed);
            self.truth.node(*target).is_unfenced = true;
        } else {
            if device.starts_with("feed") && action == "off" {
                feeds_off.insert(feed);
            }
            if device.starts_with("feed") && !self.has_both_feeds_off(*target) {
                return;
            }
            self.truth.node(*target).is_unfenced = false;
            self.world.power_off(*target, PowerCause::Fence);
        }
        if action == "reboot" || action == "on" && device != "storage" {
            self.schedule_boot(*target);
        }
    }

    /// The administrator repairs the devices, and makes the cluster retry: it may have reached
    /// `stonith-max-attempts`.
    pub(super) fn repair_fencing(&mut self) {
        self.devices.fault = None;
        if !self.devices.unanswered.is_empty()
            && self.children.values().any(|it| matches!(it.work, Work::Reply(..)))
        {
            self.after(10 * SECOND, Timer::RepairFencing);
        }
        for node in self.world.nodes() {
            self.abort_transition(node);
        }
    }

    pub(super) fn has_both_feeds_off(&self, node: Node) -> bool {
        self.devices.feeds_off.iter().filter(|(other, _)| *other == node).count() >= 2
    }

    pub(super) fn restore_feeds(&mut self, node: Node) {
        self.devices.feeds_off.retain(|(other, _)| *other != node);
    }

    pub(super) fn on_fencing_request(&mut self, origin: Node, name: &str) {
        self.narrate(origin, format_args!("{origin} requests the fencing of {name}"));
        let Some(target) = self.truth.node_named(name) else { return };
        let since = *self.devices.unanswered.entry(target).or_insert(self.truth.now);
        self.devices.latest_request.insert(target, self.truth.now);
        self.devices.requested_at.insert(target, since);
        let host = crate::stacks::whole::remotes::is_remote(target)
            .then(|| self.host_of(target))
            .flatten();
        self.report(check::fencing_cause(&self.truth, origin, target, host));
        self.truth.disturb(target);
    }

    pub(super) fn on_fencing_result(&mut self, name: &str, operation: String, is_ok: bool) {
        let Some(target) = self.truth.node_named(name) else { return };
        if !self.devices.reported.insert((operation, is_ok)) {
            return;
        }
        if is_ok {
            self.truth.node(target).unfenced_power_loss_at = None;
            self.truth.episode.forgotten.remove(&target);
        }
        let result = if is_ok { "succeeded" } else { "failed" };
        self.narrate(
            target,
            format_args!("the fencer reports that the fencing of {name} {result}"),
        );
        self.devices.unanswered.remove(&target);
        self.devices.results.push(FencingResult {
            target: name.to_owned(),
            is_unfencing: false,
            succeeded: is_ok,
            completed: ((self.truth.now / SECOND).cast_signed(), 0),
        });
        self.wait.progress_at = self.truth.now;
        if is_ok {
            self.prediction.iter_mut().for_each(|it| it.on_fenced(name));
            self.truth.unconfirmed.retain(|id, _| id.node != target);
            self.world.counters.count("checked: fencing result");
            let requested_at = self.devices.requested_at.get(&target).copied();
            self.report(check::fencing_result(&self.truth, target, requested_at));
            if self.truth.nodes[&target].has_pacemaker() {
                self.truth.node(target).has_booted_during_fencing = true;
            }
        }
    }
}
