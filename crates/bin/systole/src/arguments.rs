//! The command line.

use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use cli_help::{Arg, Error, Opt, Reader, ValueExt};

use crate::inspect::times;

/// The hidden subcommand that `systole web` runs as its child.
pub(crate) const SERVE_INCIDENTS: &str = "serve-incidents";

const USAGE: &str = "\
Usage: systole why [RESOURCE|NODE] [--verbose] [--at TIME] [--xml-file FILE]
       systole timeline [--list] [--since TIME] [--until TIME]
       systole check [--xml-file FILE] [--corosync-conf FILE]... [--sbd-config FILE]
                     [--acknowledge CODE[:SUBJECT]]...
       systole check --migration [--xml-file FILE] [--corosync-conf FILE]
       systole plan [FILE] [--standby NODE]... [--fail NODE]... [--verbose]
                    [--xml-file FILE [--corosync-conf FILE] [--sbd-config FILE]]
       systole metrics
       systole web [--listen ADDRESS] [--allow-host NAME]... [--user NAME]
       systole install [--root DIR] [--force] [--from DIR]
       systole uninstall [--root DIR]

why        Explain why a resource runs where it does, is stopped or has moved, or
           why a node is unavailable or was fenced. Without a name, explain
           everything that is wrong.
timeline   Show the last failover with its cause, outcome and downtimes, list all
           incidents, or show all events of a time range.
check      Look for problems in the live cluster, or in the given files. The exit
           status is 1 for warnings, 2 for errors and 3 if the check cannot run.
           With --migration, report whether the cluster can switch to Systole and back.
plan       Show what the cluster would do if the configuration in FILE were pushed,
           or if nodes went into standby or failed. The exit status is 1 if a service
           would be interrupted, 2 if one would stay down and 3 if plan cannot run.
metrics    Print the current metrics in OpenMetrics format.
web        Serve a read-only status page, and the metrics at /metrics.
install    Install or upgrade the daemons, tools, units, agents, schemas and man
           pages. Existing configuration files are kept, and nothing is started.
uninstall  Remove them, and restore the files that they replaced. The cluster's
           configuration, keys and CIB are kept.

A TIME is like now, '10 minutes ago', 14:05, '2026-03-01 14:05:30' or @1772373930.
";

const INSPECT: &[Opt] = &[
    Opt::long_only("json", "Print JSON instead of text (also for metrics and web)"),
    Opt::new("xml-file", 'x', "Read a CIB or a saved scheduler input instead of the cluster")
        .takes("FILE"),
    Opt::long_only("verbose", "Show every cause and score (why), or every action (plan)"),
    Opt::long_only("at", "Explain the last change at or before this time").takes("TIME"),
    Opt::long_only("list", "List the incidents instead of the events"),
    Opt::long_only("since", "Begin the timeline at this time").takes("TIME"),
    Opt::long_only("until", "End the timeline at this time").takes("TIME"),
    Opt::long_only("corosync-conf", "Check this corosync.conf; repeat it to compare nodes")
        .takes("FILE"),
    Opt::long_only("sbd-config", "Check this environment file of sbd").takes("FILE"),
    Opt::long_only("acknowledge", "Accept the findings with this CODE or CODE:SUBJECT")
        .takes("FINDING"),
    Opt::long_only("migration", "Check whether the cluster can switch to Systole and back"),
    Opt::long_only("standby", "Plan for this node going into standby").takes("NODE"),
    Opt::long_only("fail", "Plan for a crash of this node").takes("NODE"),
    Opt::long_only(
        "timeout",
        "How long to wait for the other nodes (default 15), and how long check --migration \
         replays scheduler inputs (default 60)",
    )
    .takes("SECONDS"),
];

const WEB: &[Opt] = &[
    Opt::long_only("listen", "Listen on this address and port (default 127.0.0.1:9665)")
        .takes("ADDRESS"),
    Opt::long_only("allow-host", "Also accept this name in the Host header").takes("NAME"),
    Opt::long_only("user", "If started by root, run as this user (default systole-web)")
        .takes("NAME"),
];

const INSTALL: &[Opt] = &[
    Opt::long_only("root", "Use DIR instead of / (also for uninstall)").takes("DIR"),
    Opt::long_only("force", "Move the files of other packages aside instead of refusing"),
    Opt::long_only("from", "Install the tree that `cargo xtask dist` wrote to DIR").takes("DIR"),
];

const GENERAL: &[Opt] = &[
    Opt::new("help", 'h', "Print this help and exit"),
    Opt::long_only("version", "Print the version and exit"),
];

/// Each subcommand with the options that apply to it.
const SUBCOMMANDS: &[(&str, Subcommand, &[&str])] = &[
    ("why", Subcommand::Why, &["json", "xml-file", "verbose", "at", "timeout"]),
    ("timeline", Subcommand::Timeline, &["json", "list", "since", "until", "timeout"]),
    (
        "check",
        Subcommand::Check,
        &["json", "xml-file", "corosync-conf", "sbd-config", "acknowledge", "migration", "timeout"],
    ),
    (
        "plan",
        Subcommand::Plan,
        &[
            "json",
            "xml-file",
            "corosync-conf",
            "sbd-config",
            "standby",
            "fail",
            "verbose",
            "timeout",
        ],
    ),
    ("metrics", Subcommand::Metrics, &["json"]),
    ("web", Subcommand::Web, &["json", "listen", "allow-host", "user"]),
    ("install", Subcommand::Install, &["root", "force", "from"]),
    ("uninstall", Subcommand::Uninstall, &["root"]),
    (messaging::peer_query::ANSWER_COMMAND, Subcommand::AnswerPeer, &[]),
    (SERVE_INCIDENTS, Subcommand::ServeIncidents, &[]),
    ("mask-report", Subcommand::MaskReport, &["root"]),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Subcommand {
    Help,
    Version,
    Why,
    Timeline,
    Check,
    Plan,
    Metrics,
    Web,
    Install,
    Uninstall,
    /// Run by pacemakerd.
    AnswerPeer,
    /// Run by `systole web`.
    ServeIncidents,
    /// Run by crm_report, with the patterns of its `-p` on standard input.
    MaskReport,
}

/// The options of all subcommands. Times are in seconds since the epoch.
#[derive(Debug, Default)]
pub(crate) struct Args {
    /// Empty if `why` was given no name.
    pub(crate) subject: String,
    pub(crate) verbose: bool,
    pub(crate) json: bool,
    pub(crate) list: bool,
    pub(crate) migration: bool,
    pub(crate) xml_file: Option<PathBuf>,
    pub(crate) at: Option<i64>,
    pub(crate) since: Option<i64>,
    pub(crate) until: Option<i64>,
    pub(crate) corosync_confs: Vec<PathBuf>,
    pub(crate) sbd_config: Option<PathBuf>,
    pub(crate) acknowledged: Vec<String>,
    /// The file with the new configuration, for `plan`.
    pub(crate) proposal: Option<PathBuf>,
    pub(crate) standby: Vec<String>,
    pub(crate) fail: Vec<String>,
    pub(crate) timeout: Option<Duration>,
    pub(crate) listen: Option<SocketAddr>,
    pub(crate) allowed_hosts: Vec<String>,
    pub(crate) user: Option<String>,
    pub(crate) root: Option<PathBuf>,
    pub(crate) from: Option<PathBuf>,
    pub(crate) force: bool,
}

pub(crate) fn help() -> String {
    let sections = [
        ("Options for why, timeline, check and plan", INSPECT),
        ("Options for web", WEB),
        ("Options for install", INSTALL),
        ("General options", GENERAL),
    ];
    USAGE.to_owned() + &sections.map(|(title, options)| cli_help::section(title, options)).concat()
}

pub(crate) fn parse(
    arguments: impl IntoIterator<Item = OsString>,
) -> Result<(Subcommand, Args), Error> {
    let mut reader = Reader::new(&[INSPECT, WEB, INSTALL, GENERAL], arguments);
    let (mut args, mut operands, mut used_options) = (Args::default(), Vec::new(), Vec::new());
    while let Some(argument) = reader.next_argument()? {
        match argument {
            Arg::Operand(word) => operands.push(word),
            Arg::Option(opt, _) if opt.long == "help" => return Ok((Subcommand::Help, args)),
            Arg::Option(opt, _) if opt.long == "version" => return Ok((Subcommand::Version, args)),
            // Reject an empty value, so that `--root "$UNSET"` cannot select the running system.
            Arg::Option(opt, Some(value)) if value.is_empty() => {
                let value_kind = if INSTALL.contains(&opt) { "directory" } else { "value" };
                return Err(format!("--{} needs a {value_kind}", opt.long).into());
            }
            Arg::Option(opt, value) => {
                args.set(opt.long, value.unwrap_or_default())
                    .map_err(|error| format!("--{}: {error}", opt.long))?;
                used_options.push(opt.long);
            }
        }
    }
    let mut operands = operands.into_iter();
    let verb = operands.next().ok_or("a command is required")?;
    let (name, command, allowed) = SUBCOMMANDS
        .iter()
        .find(|(name, ..)| verb == *name)
        .ok_or_else(|| format!("unknown command {verb:?}"))?;
    if let Some(option) = used_options.iter().find(|option| !allowed.contains(option)) {
        return Err(format!("--{option} does not apply to {name}").into());
    }
    if args.since.zip(args.until).is_some_and(|(since, until)| since > until) {
        return Err("--since is later than --until".into());
    }
    if args.migration && (args.sbd_config.is_some() || args.corosync_confs.len() > 1) {
        return Err("--migration takes one --corosync-conf, and no --sbd-config".into());
    }
    if *command == Subcommand::Why {
        match operands.next() {
            Some(name) if name.is_empty() => return Err("the name after why is empty".into()),
            Some(name) => args.subject = name.string()?,
            None if args.at.is_some() => return Err("--at needs a resource or node".into()),
            None => {}
        }
    }
    if *command == Subcommand::Plan {
        args.proposal = operands.next().map(PathBuf::from);
        if args.proposal.as_ref().is_some_and(|path| path.as_os_str().is_empty()) {
            return Err("the file name after plan is empty".into());
        }
        let has_settings = !args.corosync_confs.is_empty() || args.sbd_config.is_some();
        if has_settings && args.xml_file.is_none() {
            return Err("plan takes --corosync-conf and --sbd-config only with --xml-file".into());
        }
    }
    operands.next().map_or(Ok((*command, args)), |extra| Err(cli_help::unexpected(extra)))
}

impl Args {
    fn set(&mut self, name: &str, value: OsString) -> Result<(), Error> {
        let time = || {
            value
                .parse_with(|text| times::parse(text, times::now()).ok_or("it is not a time"))
                .map(Some)
        };
        match name {
            "json" => self.json = true,
            "migration" => self.migration = true,
            "list" => self.list = true,
            "verbose" => self.verbose = true,
            "acknowledge" => self.acknowledged.push(value.string()?),
            "standby" => self.standby.push(value.string()?),
            "fail" => self.fail.push(value.string()?),
            "force" => self.force = true,
            "at" => self.at = time()?,
            "since" => self.since = time()?,
            "until" => self.until = time()?,
            "timeout" => {
                self.timeout =
                    Some(Duration::from_secs(value.parse::<std::num::NonZeroU16>()?.get().into()));
            }
            "listen" => {
                self.listen = Some(value.parse_with(|text| {
                    text.parse().map_err(|_| "use an IP address and a port, such as [::1]:9665")
                })?);
            }
            "allow-host" => self.allowed_hosts.push(value.string()?),
            "user" => self.user = Some(value.string()?),
            "xml-file" => self.xml_file = Some(value.into()),
            "corosync-conf" => self.corosync_confs.push(value.into()),
            "sbd-config" => self.sbd_config = Some(value.into()),
            "root" => self.root = Some(value.into()),
            "from" => self.from = Some(value.into()),
            _ => return Err("this option is not supported".into()),
        }
        Ok(())
    }
}
