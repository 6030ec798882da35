//! The driver's settings for the process: its priority, its privileges and its IPC services.

use std::time::Duration;

use corosync_conf::Config;
use corosync_conf::system::{IpcType, Nice, RootCgroup, System};
use host::Service;
use host::privileges::{Capabilities, Privileges, Role};
use nix::sys::resource::{RLIM_INFINITY, Resource, setrlimit};

use crate::{exit, logs};

const SERVICES: [&str; 5] = ["cmap", "cfg", "cpg", "quorum", "votequorum"];
/// How long the requests of a busy client may wait, so that they are handled in batches. This is
/// about one rotation of the token.
const BATCH_DELAY: Duration = Duration::from_micros(200);
/// [CPG-12] When a CPG client that sends faster than it reads is slowed down.
const CPG_BRAKE: qb_ipc::BrakeLimits =
    qb_ipc::BrakeLimits { requests: 2048, timeout: Duration::from_millis(100) };

/// The limits of the output that is queued for one client. Upstream has none. They are high because
/// a client must not be disconnected if it is not scheduled for a few seconds, while others send as
/// fast as the ring allows.
const MAX_QUEUE_BYTES: usize = 256 << 20;
const MAX_QUEUE_MESSAGES: usize = 512 << 10;
/// The limit for all clients of a service together, which matters because the memory is locked.
const MAX_TOTAL_QUEUE_BYTES: usize = 2 * MAX_QUEUE_BYTES;

/// The highest priority of SCHED_RR.
const REALTIME_PRIORITY: i32 = 99;
/// The nice values with the highest and the lowest priority.
const NICE_HIGHEST: i32 = -20;
const NICE_LOWEST: i32 = 19;

/// The settings that follow from corosync.conf. This also tries to raise RLIMIT_MEMLOCK.
pub(crate) fn settings(config: &Config, foreground: bool) -> host::Config {
    let mut process = logs::process(&config.logging, foreground);
    process.node = config.local.node.0;
    process.report_client_names = true;
    process.exit_codes = host::StartupExitCodes {
        already_running: exit::ALREADY_RUNNING,
        pid_file: exit::PID_FILE,
        network: exit::NETWORK,
        ..host::StartupExitCodes::default()
    };
    process.realtime = host::realtime::Realtime {
        round_robin: config.system.sched_rr.then_some(REALTIME_PRIORITY),
        nice: nice(&config.system),
        // With a limit, locking all future memory would make later allocations fail.
        lock_memory: setrlimit(Resource::RLIMIT_MEMLOCK, RLIM_INFINITY, RLIM_INFINITY).is_ok(),
        root_cgroup: match config.system.root_cgroup {
            RootCgroup::Yes => host::realtime::RootCgroup::Yes,
            RootCgroup::No => host::realtime::RootCgroup::No,
            RootCgroup::Auto => host::realtime::RootCgroup::Auto,
        },
        ..Default::default()
    };
    let allowed = process.allowed.clone();
    process.services = SERVICES
        .into_iter()
        .filter(|name| *name != "votequorum" || config.quorum.is_some())
        .map(|name| service(name, config.system.ipc_type, &allowed))
        .collect();
    process
}

/// Keeps all privileges, but prevents core dumps and access to the process's memory.
pub(crate) fn undumpable() -> Privileges {
    let capabilities = Capabilities::All;
    Privileges { dumpable: false, no_new_privs: false, capabilities, ..Role::Corosync.privileges() }
}

/// The nice value for a daemon that does not get real-time scheduling [CONF-18].
fn nice(system: &System) -> Option<i32> {
    match system.nice {
        _ if system.sched_rr => Some(NICE_HIGHEST),
        Nice::Default | Nice::Value(0) => None,
        Nice::Max => Some(NICE_HIGHEST),
        Nice::Min => Some(NICE_LOWEST),
        Nice::Value(value) => Some(value.clamp(NICE_HIGHEST, NICE_LOWEST)),
    }
}

fn service(name: &str, ipc_type: IpcType, allowed: &qb_ipc::UidGidTable) -> Service {
    let mut config = qb_ipc::ServerConfig::new(name);
    if ipc_type == IpcType::Socket {
        config.transport = qb_ipc::Transport::Socket;
    }
    config.limits.queue_bytes = MAX_QUEUE_BYTES;
    config.limits.queue_messages = MAX_QUEUE_MESSAGES;
    config.limits.queue_bytes_total = MAX_TOTAL_QUEUE_BYTES;
    config.limits.brake = (name == "cpg").then_some(CPG_BRAKE);
    // A real-time process that spins for a request keeps the client from running and sending it.
    config.spin = Duration::ZERO;
    config.poll_interval = BATCH_DELAY;
    let rule = qb_ipc::corosync_rule(allowed.clone());
    Service { config, rule, waits_for_ready: true }
}
