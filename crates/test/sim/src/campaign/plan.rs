//! The plan that a seed determines: a cluster, its workload, and a schedule of faults.

use std::collections::BTreeSet;
use std::fmt;

use sansio::edge::Link;
use sansio::observe::{Node, PowerCause};
use scenario::PowerMode;

use super::{AnyShape, Subject};
use crate::{DiskWeather, Weather, World};

/// The name of the simulated client that receives [`Fault::Order`] in every stack.
pub const CLIENT: &str = "client";

const SECOND: u64 = 1_000_000_000;
/// How long [`Fault::LoseIn`] waits for a daemon to enter the state.
const STATE_WAIT_NS: u64 = 4 * SECOND;

/// A cluster, its workload, and the faults to inject.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    /// The seed of the plan, which also seeds the world.
    pub seed: u64,
    pub nodes: u32,
    /// The stack that the nodes run.
    pub subject: &'static dyn Subject,
    /// The configuration of that stack.
    pub shape: AnyShape,
    /// The capacity in messages of each direction of a local connection.
    pub local_bound: usize,
    /// Whether each daemon has a shadow core that replays its recording.
    pub shadow: bool,
    /// The faults in chronological order.
    pub faults: Vec<TimedFault>,
    /// The virtual time at which all faults are healed.
    pub heal_at: u64,
}

/// A fault and when it happens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimedFault {
    /// Virtual time in nanoseconds.
    pub at: u64,
    pub fault: Fault,
}

/// A fault, a repair or an administrative action. Plans are printed with `Debug`, so the variants'
/// names appear in the simulator's output.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Sets the default weather of all links.
    Weather(Weather),
    /// Sets the weather from the first node to the second.
    LocalWeather(Node, Node, Weather),
    /// Partitions the network into these sides.
    Cut(Vec<BTreeSet<Node>>),
    /// Drops all packets from the first node to the second.
    OneWay(Node, Node),
    /// Applies a fault to one link, from the first node to the second.
    OnLink(Node, Node, Link, LinkFault),
    /// All other nodes get a false ICMP "port unreachable" for the node's address on this link.
    Refusal(Node, Link),
    /// Sets the delay in nanoseconds before a daemon that exits is respawned.
    RespawnDelay(u64),
    /// Limits the node's traffic to this many bytes per second.
    Throttle(Node, u64),
    /// Repairs all network faults.
    HealNetwork,
    /// Cuts the node's power.
    Kill(Node),
    /// Powers the node on.
    Boot(Node),
    /// Cuts the node's power and replaces its disk.
    LoseDisk(Node),
    /// Suspends all processes of the node.
    Freeze(Node),
    /// Resumes a frozen node.
    Thaw(Node),
    /// SIGKILL.
    KillDaemon(Node, &'static str),
    /// SIGSTOP.
    Pause(Node, &'static str),
    /// SIGCONT.
    Resume(Node, &'static str),
    /// Sets the weather of the node's disk.
    Disk(Node, DiskWeather),
    /// Sets the rates per mille of failed starts, failed stops, failed monitors and hanging
    /// actions, and the maximum duration of an action in nanoseconds.
    Agents([u32; 4], u64),
    /// Delays the node's local IPC messages by up to this many nanoseconds.
    SlowLocal(Node, u64),
    /// Sets the power switch's mode for this target.
    Switch(Node, PowerMode),
    /// Sets the rate per mille of lost jobs, and the maximum duration of a job in nanoseconds.
    Jobs(u32, u64),
    /// Steps the node's wall clock by this many nanoseconds.
    Calendar(Node, i64),
    /// SIGHUP.
    Reload(Node),
    /// Stops the node's cluster software cleanly.
    Stop(Node),
    /// Starts the node's cluster software.
    Start(Node),
    /// Writes the configuration with this number to the node's files.
    Configure(Node, u32),
    /// Sends a text command to the node's simulated client.
    Order(Node, String),
    /// Injects this many hostile datagrams from the first node's address to the second node, within
    /// this many nanoseconds.
    Inject(Node, Node, u32, u64),
    /// Crashes the first node or daemon for which the named daemon is in the named state. Waits a
    /// few seconds for one if necessary.
    LoseIn(&'static str, &'static str, CrashKind),
    /// Applies a fault to the connection host of this remote node, if it has one.
    OnHost(Node, HostFault),
}

/// A fault in one direction of one link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LinkFault {
    /// All packets are lost.
    Cut,
    /// Packets are lost at this rate per mille.
    Loss(u32),
    /// Larger IP packets are lost.
    Mtu(usize),
}

impl LinkFault {
    fn apply(&self, world: &mut World, from: Node, to: Node, link: Link) {
        let network = &mut world.network;
        match *self {
            Self::Cut => network.cut(from, to, Some(link)),
            Self::Loss(loss) => {
                network.local_weather(from, to, link, Weather { loss, ..Weather::default() });
            }
            Self::Mtu(mtu) => network.limits.set_mtu(from, to, link, mtu),
        }
    }
}

/// A fault of the cluster node that hosts the connection to a remote node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HostFault {
    /// It loses power.
    Kill,
    /// All its processes are stopped.
    Freeze,
    /// Its cluster software is stopped cleanly.
    Stop,
    /// This daemon gets SIGKILL.
    KillDaemon(&'static str),
    /// This daemon gets SIGSTOP.
    Pause(&'static str),
    /// It is cut off from the other cluster nodes, but not from the remote nodes.
    CutFromCluster,
    /// It is cut off from the remote node only.
    CutFromRemote,
    /// Its client gets this order.
    Order(String),
}

/// What [`Fault::LoseIn`] crashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CrashKind {
    /// The node loses power.
    Power,
    /// The daemon is killed.
    Process,
}

impl fmt::Display for TimedFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.3}s {:?}", self.at as f64 / SECOND as f64, self.fault)
    }
}

impl Fault {
    pub fn apply(&self, world: &mut World) {
        match self {
            Fault::Weather(weather) => world.network.weather = weather.clone(),
            Fault::LocalWeather(from, to, weather) => {
                world.network.local_weather(*from, *to, Link(0), weather.clone());
            }
            Fault::Cut(sides) => world.network.partition(sides.clone()),
            Fault::OneWay(from, to) => world.network.cut(*from, *to, None),
            Fault::OnLink(from, to, link, fault) => fault.apply(world, *from, *to, *link),
            Fault::Throttle(node, rate) => world.network.limits.throttle(*node, *rate),
            Fault::Refusal(target, link) => {
                world
                    .nodes()
                    .into_iter()
                    .for_each(|sender| world.report_refusal(sender, *target, *link));
            }
            Fault::RespawnDelay(ns) => world.processes.respawn_ns = (*ns, *ns + 1),
            Fault::HealNetwork => world.network.heal(),
            Fault::Kill(node) => world.power_off(*node, PowerCause::Fault),
            Fault::Boot(node) => world.power_on(*node, PowerCause::Operator),
            Fault::LoseDisk(node) => {
                world.power_off(*node, PowerCause::Fault);
                world.lose_disk(*node);
            }
            Fault::Freeze(node) => world.freeze(*node),
            Fault::Thaw(node) => world.thaw(*node),
            Fault::KillDaemon(node, daemon) => {
                expect_known_daemon(world.kill_daemon(*node, daemon));
            }
            Fault::Pause(node, daemon) => expect_known_daemon(world.pause_daemon(*node, daemon)),
            Fault::Resume(node, daemon) => expect_known_daemon(world.resume_daemon(*node, daemon)),
            Fault::Disk(node, weather) => world.set_disk(*node, weather.clone()),
            Fault::Agents([start, stop, monitor, hang], max_ns) => {
                world.agents.call_ns.1 = *max_ns;
                world.agents.start_fails = *start;
                world.agents.stop_fails = *stop;
                world.agents.monitor_fails = *monitor;
                world.agents.hangs = *hang;
            }
            Fault::SlowLocal(node, max_ns) => world.slow_local(*node, *max_ns),
            Fault::Switch(node, mode) => {
                world.agents.switch.insert(*node, *mode);
            }
            Fault::Jobs(lost, max_ns) => {
                world.processes.job_lost = *lost;
                world.processes.job_ns.1 = *max_ns;
            }
            Fault::Calendar(node, by_ns) => world.jump_wall_clock(*node, *by_ns),
            Fault::Reload(node) => world.reload(*node),
            Fault::Stop(node) => world.stop(*node),
            Fault::Start(node) => world.start(*node),
            Fault::Configure(node, number) => world.configure(*node, *number),
            Fault::Order(node, order) => {
                expect_known_daemon(world.order(*node, CLIENT, order));
                world.counters.count(counter_of(order));
            }
            Fault::Inject(from, to, count, within_ns) => {
                world.inject(*from, *to, *count, *within_ns);
            }
            Fault::LoseIn(daemon, state, loss) => lose_in(world, daemon, state, *loss),
            Fault::OnHost(remote, fault) => fault.apply(world, *remote),
        }
    }
}

fn counter_of(order: &str) -> &'static str {
    match order.split(' ').next() {
        Some("expected") => "order: expected votes",
        Some("reload") => "order: reload",
        Some("shutdown") => "order: shutdown",
        Some("raise") => "order: another admin_epoch",
        Some("level") => "order: another feature set",
        Some("burst") => "order: many changes at once",
        Some("standby") => "order: standby",
        Some("maintenance") => "order: maintenance",
        Some("ticket") => "order: ticket",
        Some("move") => "order: move",
        Some("edit") => "order: edit",
        Some("refresh") => "order: refresh",
        _ => "order: another",
    }
}

impl HostFault {
    fn apply(&self, world: &mut World, remote: Node) {
        let Some(host) = world.connected_to(remote).pop() else { return };
        let cut = |other| [Fault::OneWay(host, other), Fault::OneWay(other, host)];
        let (counter, faults) = match self {
            Self::Kill => ("fault: connection host killed", vec![Fault::Kill(host)]),
            Self::Freeze => ("fault: connection host frozen", vec![Fault::Freeze(host)]),
            Self::Stop => ("fault: connection host leaves", vec![Fault::Stop(host)]),
            Self::KillDaemon(daemon) => {
                ("fault: connection host loses a daemon", vec![Fault::KillDaemon(host, daemon)])
            }
            Self::Pause(daemon) => {
                ("fault: connection host has a paused daemon", vec![Fault::Pause(host, daemon)])
            }
            Self::CutFromCluster => {
                let others = world.nodes().into_iter().filter(|node| *node != host);
                ("fault: connection host cut off", others.flat_map(cut).collect())
            }
            Self::CutFromRemote => ("fault: connection cut", cut(remote).into()),
            Self::Order(order) => return Fault::Order(host, order.clone()).apply(world),
        };
        world.counters.count(counter);
        faults.iter().for_each(|fault| fault.apply(world));
    }
}

fn lose_in(world: &mut World, daemon: &'static str, state: &str, loss: CrashKind) {
    let end = world.now() + STATE_WAIT_NS;
    let find = |world: &World| {
        let is = |node: &Node| world.daemon_state(*node, daemon) == Some(state);
        world.nodes().into_iter().find(is)
    };
    while find(world).is_none() && world.now() < end {
        world.run_until(world.now() + 100_000);
    }
    let Some(node) = find(world) else { return };
    match loss {
        CrashKind::Power => {
            world.counters.count("fault: power lost in a state");
            world.power_off(node, PowerCause::Fault);
        }
        CrashKind::Process => {
            world.counters.count("fault: killed in a state");
            expect_known_daemon(world.kill_daemon(node, daemon));
        }
    }
}

/// A plan names only daemons of its own stack, so an unknown name is a bug in the plan.
fn expect_known_daemon(result: Result<(), String>) {
    if let Err(why) = result {
        unreachable!("{why}");
    }
}
