//! `systole-replay` prints flight recordings, merges those of several nodes into one timeline, and
//! replays them on the daemon's core.

mod cores;
mod error;
mod failover;
mod play;
mod print;
mod run;

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

use cli_help::{Arg, Opt, Reader, ValueExt};

use crate::error::Error;

const USAGE: &str = "\
Usage: systole-replay print RECORDING...
       systole-replay timeline RECORDING...
       systole-replay failover [--records DIR]... [LOG|DIR]...
       systole-replay run [--core CORE] [--from SEGMENT] [--quiet] RECORDING

print     Print every record of the flight recordings.
timeline  Merge the recordings of several daemons and nodes by wall-clock time.
failover  Print the steps of the last failover, with causes and durations, from
          the given logs or this node's own. Directories are searched for
          pacemaker.log and corosync.log.
run       Replay the recorded inputs and compare the outputs with the recording.

A RECORDING is a daemon's recording directory or one segment file. The exit
status is 0 on success, 1 if a replay differs from the recording, 2 if part of a
recording cannot be read or replayed, and 64 for invalid arguments.
";

const FAILOVER: &[Opt] = &[Opt::long_only(
    "records",
    "Also print what the recording in DIR holds for the time of the failover; may be repeated",
)
.takes("DIR")];

const RUN: &[Opt] = &[
    Opt::long_only(
        "core",
        "Use this daemon's logic, such as corosync or pacemaker-controld (default: the daemon that \
         made the recording)",
    )
    .takes("CORE"),
    Opt::long_only("from", "Start from the snapshot in the segment with this number")
        .takes("SEGMENT"),
    Opt::new("quiet", 'q', "Print only differences, gaps and the summary"),
];

const GENERAL: &[Opt] = &[
    Opt::new("help", 'h', "Print this help and exit"),
    Opt::long_only("version", "Print the version and exit"),
];

/// The result of a command, which determines the exit status.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Verdict {
    /// Success. For a replay, all outputs matched the recording.
    Same,
    /// Part of a recording could not be read or replayed.
    Incomplete,
    /// A replay differed from the recording.
    Different,
}

fn main() -> ExitCode {
    match parse(std::env::args_os()).and_then(Command::run) {
        Ok(Verdict::Same) => ExitCode::SUCCESS,
        Ok(Verdict::Different) => ExitCode::from(1),
        Ok(Verdict::Incomplete) => ExitCode::from(2),
        Err(why) => {
            eprintln!("systole-replay: {why}");
            ExitCode::from(64)
        }
    }
}

enum Command {
    Help,
    Version,
    Print(Vec<PathBuf>),
    Timeline(Vec<PathBuf>),
    Failover { logs: Vec<PathBuf>, records: Vec<PathBuf> },
    Run { core: Option<String>, from: Option<u64>, quiet: bool, path: PathBuf },
}

impl Command {
    fn run(self) -> Result<Verdict, Error> {
        match self {
            Self::Help => {
                print!("{}", help());
                Ok(Verdict::Same)
            }
            Self::Version => {
                print!("Systole {}\n{}", cli_help::RELEASE, cli_help::release_line());
                Ok(Verdict::Same)
            }
            Self::Print(paths) => Ok(print::print(&paths)),
            Self::Timeline(paths) => Ok(print::timeline(&paths)),
            Self::Failover { logs, records } => failover::run(&logs, &records),
            Self::Run { core, from, quiet, path } => run::run(core, from, quiet, &path),
        }
    }
}

fn help() -> String {
    let groups = [
        ("Options for failover", FAILOVER),
        ("Options for run", RUN),
        ("General options", GENERAL),
    ];
    let sections = groups.map(|(title, options)| cli_help::section(title, options)).concat();
    format!("{USAGE}{sections}")
}

fn parse(arguments: impl IntoIterator<Item = OsString>) -> Result<Command, Error> {
    let mut reader = Reader::new(&[FAILOVER, RUN, GENERAL], arguments);
    let (mut operands, mut core, mut from, mut quiet) = (Vec::new(), None, None, false);
    let mut records = Vec::new();
    while let Some(argument) = reader.next_argument()? {
        match argument {
            Arg::Operand(operand) => operands.push(operand),
            Arg::Option(opt, value) => match (opt.long, value) {
                ("core", Some(name)) => core = Some(name.string()?),
                ("from", Some(segment)) => from = Some(segment.parse()?),
                ("records", Some(path)) => records.push(PathBuf::from(path)),
                ("quiet", _) => quiet = true,
                ("version", _) => return Ok(Command::Version),
                _ => return Ok(Command::Help),
            },
        }
    }
    let mut operands = operands.into_iter();
    let verb = operands.next().ok_or(Error::MissingCommand)?.string()?;
    let mut paths: Vec<PathBuf> = operands.map(PathBuf::from).collect();
    if verb == "failover" {
        return Ok(Command::Failover { logs: paths, records });
    }
    if paths.is_empty() {
        return Err(Error::MissingRecording);
    }
    match verb.as_str() {
        "print" => Ok(Command::Print(paths)),
        "timeline" => Ok(Command::Timeline(paths)),
        "run" if paths.len() > 1 => Err(Error::SeveralRecordings),
        "run" => Ok(Command::Run { core, from, quiet, path: paths.remove(0) }),
        other => Err(Error::UnknownCommand(other.into())),
    }
}
