//! What a seed stands for: a cluster, its work, and faults with their times.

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
/// How long a daemon may take to come into the state in which it is lost.
const IN_STATE_NS: u64 = 4 * SECOND;

/// A cluster, its work, and what will happen to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    /// The seed, also of the world's own randomness.
    pub seed: u64,
    /// How many nodes.
    pub nodes: u32,
    /// The stack that the nodes run.
    pub subject: &'static dyn Subject,
    /// The configuration of that stack.
    pub shape: AnyShape,
    /// Bound of local connections.
    pub local_bound: usize,
    /// Whether recordings are replayed beside the daemons.
    pub shadow: bool,
    /// What happens, in order of time.
    pub faults: Vec<Timed>,
    /// When everything heals.
    pub heal_at: u64,
}

/// A fault and when it happens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Timed {
    /// Virtual time in nanoseconds.
    pub at: u64,
    /// What.
    pub fault: Fault,
}

/// Something that happens to a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// All links behave so.
    Weather(Weather),
    /// One direction between two nodes behaves so.
    LocalWeather(Node, Node, Weather),
    /// Only nodes of a side can talk.
    Cut(Vec<BTreeSet<Node>>),
    /// Nothing goes from the first to the second.
    OneWay(Node, Node),
    /// Something happens to one direction of one link.
    OnLink(Node, Node, Link, LinkFault),
    /// All other nodes get a false ICMP "port unreachable" for the node's address on this link.
    Refusal(Node, Link),
    /// A daemon that exits from now on is restarted after so many nanoseconds.
    RespawnDelay(u64),
    /// The node sends and receives only so many bytes a second.
    Throttle(Node, u64),
    /// The network is quiet again.
    HealNetwork,
    /// Power lost.
    Kill(Node),
    /// Power back.
    Boot(Node),
    /// The disk is lost, and with it the power.
    LoseDisk(Node),
    /// All processes stopped.
    Freeze(Node),
    /// They go on.
    Thaw(Node),
    /// SIGKILL.
    KillDaemon(Node, &'static str),
    /// SIGSTOP.
    Pause(Node, &'static str),
    /// SIGCONT.
    Resume(Node, &'static str),
    /// The disk behaves so.
    Disk(Node, DiskWeather),
    /// Starts, stops, looks fail and calls hang: per mille; calls take up to so
    /// many nanoseconds.
    Agents([u32; 4], u64),
    /// Local messages of the node take up to so many nanoseconds.
    SlowLocal(Node, u64),
    /// The power switch answers so for the node.
    Switch(Node, PowerMode),
    /// Jobs are lost, per mille, and take up to so many nanoseconds.
    Jobs(u32, u64),
    /// The calendar jumps by so many nanoseconds.
    Calendar(Node, i64),
    /// SIGHUP.
    Reload(Node),
    /// The software is stopped in good order.
    Stop(Node),
    /// And started.
    Start(Node),
    /// The files of the node hold this configuration from now on.
    Configure(Node, u32),
    /// The node's client is told what to do.
    Order(Node, String),
    /// So many datagrams that nobody should send reach the second from the
    /// address of the first, within so many nanoseconds.
    Inject(Node, Node, u32, u64),
    /// The first node whose daemon is in this state is lost: now, or as soon as there is one
    /// within some seconds.
    LoseIn(&'static str, &'static str, Loss),
    /// Something happens to the node that is connected to this remote node, if there is one.
    OnHost(Node, HostFault),
}

/// What happens to one direction of one link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LinkFault {
    /// Nothing passes.
    Cut,
    /// So many packets of a thousand are lost.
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

/// What happens to the cluster node that hosts the connection to a remote node.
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
    /// It loses the other cluster nodes, but not the remote nodes.
    CutFromCluster,
    /// It loses the remote node, and nothing else.
    CutFromRemote,
    /// Its client gets this order.
    Order(String),
}

/// How a node is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// It has no power.
    Power,
    /// The daemon is killed.
    Process,
}

impl fmt::Display for Timed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.3}s {:?}", self.at as f64 / SECOND as f64, self.fault)
    }
}

impl Fault {
    /// Does it.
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
            Fault::KillDaemon(node, daemon) => known(world.kill_daemon(*node, daemon)),
            Fault::Pause(node, daemon) => known(world.pause_daemon(*node, daemon)),
            Fault::Resume(node, daemon) => known(world.resume_daemon(*node, daemon)),
            Fault::Disk(node, weather) => world.set_disk(*node, weather.clone()),
            Fault::Agents([start, stop, monitor, hang], most_ns) => {
                world.agents.call_ns.1 = *most_ns;
                world.agents.start_fails = *start;
                world.agents.stop_fails = *stop;
                world.agents.monitor_fails = *monitor;
                world.agents.hangs = *hang;
            }
            Fault::SlowLocal(node, most_ns) => world.slow_local(*node, *most_ns),
            Fault::Switch(node, mode) => {
                world.agents.switch.insert(*node, *mode);
            }
            Fault::Jobs(lost, most_ns) => {
                world.processes.job_lost = *lost;
                world.processes.job_ns.1 = *most_ns;
            }
            Fault::Calendar(node, by_ns) => world.jump_calendar(*node, *by_ns),
            Fault::Reload(node) => world.reload(*node),
            Fault::Stop(node) => world.stop(*node),
            Fault::Start(node) => world.start(*node),
            Fault::Configure(node, number) => world.configure(*node, *number),
            Fault::Order(node, order) => {
                known(world.order(*node, CLIENT, order));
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

fn lose_in(world: &mut World, daemon: &'static str, state: &str, loss: Loss) {
    let end = world.now() + IN_STATE_NS;
    let find = |world: &World| {
        let is = |node: &Node| world.daemon_state(*node, daemon) == Some(state);
        world.nodes().into_iter().find(is)
    };
    while find(world).is_none() && world.now() < end {
        world.run_until(world.now() + 100_000);
    }
    let Some(node) = find(world) else { return };
    match loss {
        Loss::Power => {
            world.counters.count("fault: power lost in a state");
            world.power_off(node, PowerCause::Fault);
        }
        Loss::Process => {
            world.counters.count("fault: killed in a state");
            known(world.kill_daemon(node, daemon));
        }
    }
}

/// Plans name daemons of the stack that they are made for.
fn known(result: Result<(), String>) {
    if let Err(why) = result {
        unreachable!("{why}");
    }
}
