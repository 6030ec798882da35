//! A daemon that joins a CPG group and prints one line for each event. Tests use it, and it helps
//! to inspect a cluster by hand:
//!
//! ```text
//! cluster-probe group=cib user=hacluster out=/tmp/events send=1000 size=500 quorum=yes
//! ```
//!
//! Once the group has `start` members, it sends `send` messages of `size` bytes as fast as flow
//! control allows. `noise=yes` fills them with random text so that they do not compress well. With
//! `only=pacemakerd` it joins no group, and grants the group `haclient` access to Corosync.
//!
//! It exits with 0 on SIGTERM. Like Pacemaker's daemons, it exits with 100 if it cannot connect and
//! with 102 if it loses the connection.

mod probe;

use std::process::ExitCode;

use host::privileges::Role;
use host::{Config, InitialCore};

use probe::{Probe, ProbeOptions};

fn main() -> ExitCode {
    let mut setup = ProbeOptions::default();
    let mut config = Config::new("cluster-probe");
    for argument in std::env::args().skip(1) {
        let Some((key, value)) = argument.split_once('=') else {
            eprintln!("cluster-probe: '{argument}' is no KEY=VALUE");
            return ExitCode::FAILURE;
        };
        if let Err(why) = apply_option(&mut config, &mut setup, key, value) {
            eprintln!("cluster-probe: {argument}: {why}");
            return ExitCode::FAILURE;
        }
    }
    let host_name = nix::unistd::gethostname().unwrap_or_default().to_string_lossy().into_owned();
    setup.cluster.host_name = host_name;
    setup.cluster.pid = std::process::id();
    host::run(config, |_, _| Ok(InitialCore { core: Probe::new(setup), setup: Vec::new() }))
}

fn apply_option(
    config: &mut Config,
    setup: &mut ProbeOptions,
    key: &str,
    value: &str,
) -> Result<(), String> {
    let number = || value.parse::<usize>().map_err(|why| why.to_string());
    match key {
        "group" => setup.cluster.kind = Some(messaging::cluster::DaemonType::from_name(value)),
        "only" => {
            let group = nix::unistd::Group::from_name("haclient").ok().flatten();
            setup.cluster.admit_gid = group.map(|group| group.gid.as_raw());
            setup.cluster.veto_shutdown = true;
            setup.cluster.kind = None;
        }
        "user" => {
            let mut privileges = Role::Based.privileges();
            privileges.user = Some(value.into());
            config.privileges = Some(privileges);
        }
        "out" => setup.out = Some(std::fs::File::create(value).map_err(|why| why.to_string())?),
        "quorum" => setup.cluster.track_quorum = true,
        "reaping" => setup.cluster.reaping = value == "yes",
        "send" => setup.send = number()?,
        "size" => setup.size = number()?,
        "noise" => setup.noise = value == "yes",
        "start" => setup.start = number()?,
        _ => return Err("no such key".into()),
    }
    Ok(())
}
