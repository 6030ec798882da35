//! Log lines about the daemon as a whole. Administrators and scripts search for upstream's wording,
//! so the lines that upstream has too are the same.

use std::time::Duration;

use corosync_conf::Config;
use corosync_conf::link::Member;
use corosync_conf::totem::Transport;
use sansio::Now;
use sansio::edge::Level;
use services::Services;
use totem::Totem;

use crate::outbox::Outbox;

/// The number and name of each service, in the order in which upstream loads them.
const SERVICE_ENGINES: [(u16, &str); 8] = [
    (0, "corosync configuration map access"),
    (1, "corosync configuration service"),
    (2, "corosync cluster closed process group service v1.01"),
    (4, "corosync profile loading service"),
    (6, "corosync resource monitoring service"),
    (7, "corosync watchdog service"),
    (VOTEQUORUM, "corosync vote quorum service v1.0"),
    (3, "corosync cluster quorum service v0.1"),
];
const VOTEQUORUM: u16 = 5;

/// Logs the transport, the services and the members of a udpu ring.
pub(crate) fn startup(config: &Config, out: &mut Outbox) {
    let transport = match config.totem.transport {
        Transport::Udp => "UDP/IP Multicast",
        Transport::Udpu => "UDP/IP Unicast",
        Transport::Knet => "Kronosnet",
    };
    out.log("TOTEM", Level::Notice, format!("Initializing transport ({transport})."));
    for (number, name) in service_engines(config) {
        if number == VOTEQUORUM {
            out.log("QUORUM", Level::Notice, "Using quorum provider corosync_votequorum");
        }
        out.log("SERV", Level::Notice, format!("Service engine loaded: {name} [{number}]"));
    }
    let members = config.links.first().map_or(&[][..], |link| &link.members);
    udpu_members(config, &[], members, out);
}

/// Logs changes of the member list, if the transport is udpu.
pub(crate) fn udpu_members(
    config: &Config,
    removed: &[Member],
    added: &[Member],
    out: &mut Outbox,
) {
    if config.totem.transport != Transport::Udpu {
        return;
    }
    for Member { address, .. } in removed {
        out.log("TOTEM", Level::Notice, format!("removing UDPU member {{{address}}}"));
    }
    for Member { address, .. } in added {
        out.log("TOTEM", Level::Notice, format!("adding new UDPU member {{{address}}}"));
    }
}

/// Logs that the process did not run for `ms` milliseconds.
pub(crate) fn scheduling_pause(now: Now, ms: u64, threshold: Duration, out: &mut Outbox) {
    let (at_ms, threshold_ms) = (now.wall.0 / 1_000_000, threshold.as_millis());
    let text = format!(
        "Corosync main process was not scheduled (@{at_ms}) for {ms} ms (threshold is \
         {threshold_ms} ms). Consider token timeout increase."
    );
    out.log("MAIN", Level::Warning, text);
}

/// Logs the ring, the votes and the process groups, for `runtime.blackbox.dump_state`.
pub(crate) fn state_dump(totem: &Totem, services: &Services, out: &mut Outbox) {
    let ring = totem.ring_id();
    let members: String =
        totem.members().into_iter().flatten().map(|node| format!(" {}", node.0)).collect();
    let quorate = if services.is_quorate() { "quorate" } else { "not quorate" };
    out.log("MAIN", Level::Notice, format!("ring {ring}: members{members}, {quorate}"));
    for (node, votes) in
        services.votequorum().into_iter().flat_map(|votequorum| votequorum.nodes().iter())
    {
        out.log("VOTEQ", Level::Notice, format!("node {}: {votes:?}", node.0));
    }
    for process in services.cpg().processes() {
        let text = format!("{}: pid {} on node {}", process.group, process.pid, process.node.0);
        out.log("CPG", Level::Notice, text);
    }
}

pub(crate) fn exit(code: u8, config: &Config, out: &mut Outbox) {
    if code != 0 {
        let text = format!("Corosync Cluster Engine exiting with status {code}");
        return out.log("MAIN", Level::Error, text);
    }
    out.log("SERV", Level::Notice, "Unloading all Corosync service engines.");
    for (_, name) in service_engines(config) {
        out.log("SERV", Level::Notice, format!("Service engine unloaded: {name}"));
    }
    out.log("MAIN", Level::Notice, "Corosync Cluster Engine exiting normally");
}

fn service_engines(config: &Config) -> impl Iterator<Item = (u16, &'static str)> {
    let has_votequorum = config.quorum.is_some();
    SERVICE_ENGINES.into_iter().filter(move |(number, _)| has_votequorum || *number != VOTEQUORUM)
}
