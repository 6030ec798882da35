//! Runs the daemons of the miniature as processes: `miniatured ring` and `miniatured keeper`. Each
//! builds its core's configuration from the arguments and passes the core to the `host` driver.

mod arguments;

use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::path::PathBuf;
use std::process::ExitCode;

use arguments::{Command, CommonArguments, KeeperArguments, RingArguments};
use host::{Config, InitialCore, Service};
use miniature::keeper::{self, Keeper};
use miniature::ring::{self, Ring};
use sansio::observe::Node;

fn main() -> ExitCode {
    match arguments::parse(std::env::args_os()) {
        Ok(Command::Help) => {
            print!("{}", arguments::help());
            ExitCode::SUCCESS
        }
        Ok(Command::Ring(arguments)) => ring(arguments),
        Ok(Command::Keeper(arguments)) => keeper(arguments),
        Err(why) => usage_error(&why.to_string()),
    }
}

/// `EX_USAGE` of sysexits.h.
const EXIT_USAGE: u8 = 64;

fn usage_error(why: &str) -> ExitCode {
    eprintln!("miniatured: {why} (see miniatured --help)");
    ExitCode::from(EXIT_USAGE)
}

fn ring(arguments: RingArguments) -> ExitCode {
    let RingArguments { common, peers, state_dir } = arguments;
    let Some(address) = peers.get(&common.node) else {
        return usage_error(&format!("node {} is not one of the peers", common.node));
    };
    let socket = match UdpSocket::bind(address) {
        Ok(socket) => socket,
        Err(error) => {
            eprintln!("miniatured: cannot bind {address}: {error}");
            return ExitCode::FAILURE;
        }
    };
    let mut config = host_config("mini-ring", &common);
    config.links = vec![socket];
    config.state_dir = Some(state_dir.clone());
    config.services.push(Service {
        config: qb_ipc::ServerConfig::new(common.service.clone()),
        rule: qb_ipc::corosync_rule(qb_ipc::UidGidTable::default()),
        waits_for_ready: false,
    });
    let nodes: BTreeMap<Node, SocketAddr> =
        peers.iter().map(|(node, address)| (Node(*node), *address)).collect();
    host::run(config, move |now, _| {
        let stored = read_state_file(state_dir.join(ring::SEQUENCE_FILE))?;
        // The start time identifies this incarnation. If the clock was set back, the incarnation's
        // messages may be lost, but safety is not affected.
        let epoch = u64::try_from(now.wall.0).unwrap_or(0);
        let config = ring::Config { node: Node(common.node), epoch, nodes, stored };
        Ok(InitialCore { setup: config.encode(), core: Ring::new(now, config) })
    })
}

/// Reads a state file, which is missing at a node's first start.
fn read_state_file(path: PathBuf) -> Result<Option<Vec<u8>>, StateFileError> {
    match std::fs::read(&path) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(StateFileError { path, error }),
    }
}

#[derive(Debug, thiserror::Error)]
#[error("cannot read {}: {error}", path.display())]
struct StateFileError {
    path: PathBuf,
    error: io::Error,
}

fn keeper(arguments: KeeperArguments) -> ExitCode {
    let KeeperArguments { common, nodes, rsc, agent, fence_agent } = arguments;
    let config = host_config("mini-keeper", &common);
    host::run(config, move |now, _| {
        let config = keeper::Config {
            node: Node(common.node),
            all: nodes.into_iter().map(Node).collect(),
            service: common.service,
            rsc,
            agent,
            fence_agent,
        };
        Ok(InitialCore { setup: config.encode(), core: Keeper::new(now, config) })
    })
}

fn host_config(daemon: &str, common: &CommonArguments) -> Config {
    let mut config = Config::new(daemon);
    config.node = common.node;
    if !common.logs.is_empty() {
        config.logs.clone_from(&common.logs);
    }
    config.observations.clone_from(&common.observations);
    config.pid_file.clone_from(&common.pid_file);
    config.recorder = common.record.clone().map(|directory| {
        let mut recorder = recorder::Config::in_directory(directory);
        recorder.segment_bytes = common.segment_bytes.unwrap_or(recorder.segment_bytes);
        recorder.segments = common.segments.unwrap_or(recorder.segments);
        recorder
    });
    config
}
