//! Parses the command line.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::PathBuf;

use cli_help::{Arg, Error, Opt, Reader, ValueExt};
use host::log::{SinkConfig, Target};
use sansio::edge::Level;

const USAGE: &str = "\
Usage: miniatured ring OPTION...
       miniatured keeper OPTION...

Run a daemon of the miniature, Systole's example cluster. The ring daemon
provides membership. The keeper daemon keeps one resource running on one node.
";

const COMMON: &[Opt] = &[
    Opt::long_only("node", "Set the local node's number (required)").takes("N"),
    Opt::long_only("service", "Set the name of the ring daemon's IPC service (required)")
        .takes("NAME"),
    Opt::long_only(
        "log",
        "Log to stderr=LEVEL, file=PATH, syslog=SOCKET or journal=SOCKET; may be repeated \
         (default: stderr=notice)",
    )
    .takes("TARGET"),
    Opt::long_only(
        "log-level",
        "Set the level of later --log targets: error, warning, notice, info (default), debug or \
         trace",
    )
    .takes("LEVEL"),
    Opt::long_only("observe", "Append observations for the test checkers to FILE").takes("FILE"),
    Opt::long_only("record", "Keep a flight recording in DIR").takes("DIR"),
    Opt::long_only("segment-bytes", "Set the size of a recording's segments (default: 4194304)")
        .takes("BYTES"),
    Opt::long_only("segments", "Set how many segments a recording keeps (default: 8)")
        .takes("COUNT"),
    Opt::long_only("pid-file", "Write the process ID to FILE and lock it").takes("FILE"),
    Opt::new("help", 'h', "Print this help and exit"),
];

const RING: &[Opt] = &[
    Opt::long_only(
        "peers",
        "List all nodes, including this one, as N=ADDRESS:PORT, separated by commas (required)",
    )
    .takes("LIST"),
    Opt::long_only("state-dir", "Keep the daemon's state in DIR (required)").takes("DIR"),
];

const KEEPER: &[Opt] = &[
    Opt::long_only("nodes", "List the numbers of all nodes, separated by commas (required)")
        .takes("LIST"),
    Opt::long_only("rsc", "Set the name of the resource (required)").takes("NAME"),
    Opt::long_only("agent", "Manage the resource with this agent (required)").takes("PATH"),
    Opt::long_only("fence-agent", "Fence lost nodes with this agent (required)").takes("PATH"),
];

/// The text of `--help`.
pub(crate) fn help() -> String {
    let groups =
        [("Common options", COMMON), ("Options for ring", RING), ("Options for keeper", KEEPER)];
    let sections = groups.map(|(title, options)| cli_help::section(title, options)).concat();
    format!("{USAGE}{sections}")
}

#[derive(Debug)]
pub(crate) enum Command {
    Help,
    Ring(RingArguments),
    Keeper(KeeperArguments),
}

/// The options of both daemons.
#[derive(Debug, Default)]
pub(crate) struct CommonArguments {
    pub(crate) node: u32,
    pub(crate) service: String,
    pub(crate) logs: Vec<SinkConfig>,
    pub(crate) observations: Option<PathBuf>,
    pub(crate) record: Option<PathBuf>,
    pub(crate) segment_bytes: Option<usize>,
    pub(crate) segments: Option<usize>,
    pub(crate) pid_file: Option<PathBuf>,
}

#[derive(Debug)]
pub(crate) struct RingArguments {
    pub(crate) common: CommonArguments,
    pub(crate) peers: BTreeMap<u32, SocketAddr>,
    pub(crate) state_dir: PathBuf,
}

#[derive(Debug)]
pub(crate) struct KeeperArguments {
    pub(crate) common: CommonArguments,
    pub(crate) nodes: BTreeSet<u32>,
    pub(crate) rsc: String,
    pub(crate) agent: String,
    pub(crate) fence_agent: String,
}

/// The options seen so far. The required ones are checked at the end.
#[derive(Default)]
struct PartialArguments {
    common: CommonArguments,
    node: Option<u32>,
    service: Option<String>,
    peers: BTreeMap<u32, SocketAddr>,
    nodes: BTreeSet<u32>,
    state_dir: Option<PathBuf>,
    rsc: Option<String>,
    agent: Option<String>,
    fence_agent: Option<String>,
    log_level: Option<Level>,
}

/// Parses the command line, which starts with the program's name.
pub(crate) fn parse(arguments: impl IntoIterator<Item = OsString>) -> Result<Command, Error> {
    let mut reader = Reader::new(&[COMMON, RING, KEEPER], arguments);
    let daemon = match reader.next_argument()? {
        Some(Arg::Operand(daemon)) => daemon.string()?,
        Some(Arg::Option(opt, _)) if opt.long == "help" => return Ok(Command::Help),
        _ => return Err("the first argument must be ring or keeper".into()),
    };
    let mut partial = PartialArguments::default();
    while let Some((opt, value)) = reader.next_option()? {
        if opt.long == "help" {
            return Ok(Command::Help);
        }
        partial.set(opt.long, value)?;
    }
    match daemon.as_str() {
        "ring" => partial.ring().map(Command::Ring),
        "keeper" => partial.keeper().map(Command::Keeper),
        other => Err(format!("unknown daemon \"{other}\": use ring or keeper").into()),
    }
}

impl PartialArguments {
    fn set(&mut self, name: &str, value: OsString) -> Result<(), Error> {
        let common = &mut self.common;
        match name {
            "node" => self.node = Some(value.parse()?),
            "peers" => self.peers = value.parse_with(parse_peers)?,
            "nodes" => self.nodes = value.parse_with(parse_nodes)?,
            "state-dir" => self.state_dir = Some(value.into()),
            "service" => self.service = Some(value.string()?),
            "rsc" => self.rsc = Some(value.string()?),
            "agent" => self.agent = Some(value.string()?),
            "fence-agent" => self.fence_agent = Some(value.string()?),
            "log-level" => self.log_level = Some(value.parse_with(parse_level)?),
            "log" => {
                let level = self.log_level.unwrap_or(Level::Info);
                common.logs.push(value.parse_with(|text| parse_sink(text, level))?);
            }
            "observe" => common.observations = Some(value.into()),
            "record" => common.record = Some(value.into()),
            "segment-bytes" => common.segment_bytes = Some(value.parse()?),
            "segments" => common.segments = Some(value.parse()?),
            "pid-file" => common.pid_file = Some(value.into()),
            other => return Err(format!("option --{other} is not implemented").into()),
        }
        Ok(())
    }

    fn common(&mut self) -> Result<CommonArguments, Error> {
        let mut common = std::mem::take(&mut self.common);
        common.node = required(self.node, "--node")?;
        common.service = required(self.service.take(), "--service")?;
        Ok(common)
    }

    fn ring(mut self) -> Result<RingArguments, Error> {
        let peers = Some(std::mem::take(&mut self.peers)).filter(|peers| !peers.is_empty());
        Ok(RingArguments {
            common: self.common()?,
            peers: required(peers, "--peers")?,
            state_dir: required(self.state_dir, "--state-dir")?,
        })
    }

    fn keeper(mut self) -> Result<KeeperArguments, Error> {
        let nodes = Some(std::mem::take(&mut self.nodes)).filter(|nodes| !nodes.is_empty());
        Ok(KeeperArguments {
            common: self.common()?,
            nodes: required(nodes, "--nodes")?,
            rsc: required(self.rsc, "--rsc")?,
            agent: required(self.agent, "--agent")?,
            fence_agent: required(self.fence_agent, "--fence-agent")?,
        })
    }
}

fn required<T>(value: Option<T>, option: &str) -> Result<T, Error> {
    value.ok_or_else(|| format!("{option} is missing").into())
}

fn parse_peers(text: &str) -> Result<BTreeMap<u32, SocketAddr>, ValueError> {
    let peer = |part: &str| {
        let (node, address) = part.split_once('=')?;
        Some((node.parse().ok()?, address.parse().ok()?))
    };
    text.split(',').map(|part| peer(part).ok_or_else(|| ValueError::Peer(part.into()))).collect()
}

/// Parses a list of node numbers. It also accepts the list of `--peers`, and ignores the addresses.
fn parse_nodes(text: &str) -> Result<BTreeSet<u32>, ValueError> {
    let number = |part: &str| part.split('=').next()?.parse().ok();
    text.split(',').map(|part| number(part).ok_or_else(|| ValueError::Node(part.into()))).collect()
}

fn parse_sink(text: &str, default: Level) -> Result<SinkConfig, ValueError> {
    let (kind, value) = text.split_once('=').unwrap_or((text, ""));
    let path = || match value {
        "" => Err(ValueError::MissingLogPath { target: kind.into() }),
        value => Ok(PathBuf::from(value)),
    };
    let (target, level) = match kind {
        "stderr" => (Target::Stderr, if value.is_empty() { default } else { parse_level(value)? }),
        "file" => (Target::File { path: path()?, mode: 0o640 }, default),
        "syslog" => (Target::Syslog { socket: path()?, facility: 3 }, default),
        "journal" => (Target::Journal { socket: path()? }, default),
        other => return Err(ValueError::LogTarget(other.into())),
    };
    Ok(SinkConfig::new(kind, target, Some(level)))
}

fn parse_level(text: &str) -> Result<Level, ValueError> {
    Ok(match text {
        "error" => Level::Error,
        "warning" => Level::Warning,
        "notice" => Level::Notice,
        "info" => Level::Info,
        "debug" => Level::Debug,
        "trace" => Level::Trace,
        other => return Err(ValueError::LogLevel(other.into())),
    })
}

/// An invalid value of an option.
#[derive(Debug, thiserror::Error)]
enum ValueError {
    #[error("\"{0}\" is not NODE=ADDRESS:PORT")]
    Peer(String),
    #[error("\"{0}\" is not a node number")]
    Node(String),
    #[error("--log {target}= requires a path")]
    MissingLogPath { target: String },
    #[error("unknown log target \"{0}\": use stderr, file, syslog or journal")]
    LogTarget(String),
    #[error("unknown log level \"{0}\"")]
    LogLevel(String),
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(line: &str) -> Result<Command, Error> {
        let words = std::iter::once("miniatured").chain(line.split(' ')).map(OsString::from);
        parse(words)
    }

    #[test]
    fn a_ring() {
        let line = "ring --node 2 --peers 1=127.0.0.1:7001,2=[::1]:7002 --state-dir /d --service s \
                    --log-level debug --log file=/l --log stderr=error --segment-bytes 4096";
        let Ok(Command::Ring(ring)) = parsed(line) else { panic!("no ring") };
        assert_eq!((ring.common.node, ring.peers.len()), (2, 2));
        assert_eq!(ring.common.logs[0].level, Some(Level::Debug));
        assert_eq!(ring.common.logs[1].level, Some(Level::Error));
        assert_eq!(ring.common.segment_bytes, Some(4096));
    }

    #[test]
    fn a_keeper() {
        let line = "keeper --node 1 --nodes 1,2 --service s --rsc vip --agent /a --fence-agent /f";
        let Ok(Command::Keeper(keeper)) = parsed(line) else { panic!("no keeper") };
        assert_eq!(keeper.nodes, [1, 2].into());
    }

    #[test]
    fn mistakes_are_named() {
        let why = |line| parsed(line).unwrap_err().to_string();
        assert_eq!(why("ring --node 1"), "--service is missing");
        assert_eq!(why("ring --node 1 --service s"), "--peers is missing");
        assert!(why("ring --peers 1:2").contains("NODE=ADDRESS:PORT"));
        assert!(why("ring --nod 1").contains("--nod"));
        assert!(why("king").contains("king"));
        assert!(why("ring --log file=").contains("requires a path"));
        assert!(why("ring --node x").contains('x'));
    }
}
