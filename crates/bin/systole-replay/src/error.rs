//! The errors that end the program with the exit status for invalid arguments.

use std::io;
use std::path::PathBuf;

const COMMANDS: &str = "print, timeline, failover or run";

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    Arguments(#[from] cli_help::Error),
    #[error("a command is required: {COMMANDS}")]
    MissingCommand,
    #[error("unknown command \"{0}\": use {COMMANDS}")]
    UnknownCommand(String),
    #[error("a recording is required (see systole-replay --help)")]
    MissingRecording,
    #[error("run takes only one recording")]
    SeveralRecordings,
    #[error("unknown core \"{core}\": use one of {}", .known.join(", "))]
    UnknownCore { core: String, known: Vec<&'static str> },
    #[error("{} has no such segment", .0.display())]
    NoSuchSegment(PathBuf),
    #[error("found no pacemaker.log or corosync.log; specify the log files to read")]
    NoLogs,
    #[error("{}: {error}", .path.display())]
    Read { path: PathBuf, error: io::Error },
}
