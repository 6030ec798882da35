//! The `systole` command.

mod apt;
mod error;
mod install;
mod payload;
mod record;
mod root;
mod system;
mod tree;
mod uninstall;

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

use cli_help::{Arg, Opt, Reader};
use error::{Error, PathContext};
use nix::sys::stat::{Mode, umask};
use root::Root;

const USAGE: &str = "\
Usage: systole install [--root DIR] [--force] [--from DIR]
       systole uninstall [--root DIR]

install    Install or upgrade the daemons, tools, units, agents, schemas and man
           pages. Existing configuration files are kept, and nothing is started.
uninstall  Remove them, and restore the files that they replaced. The cluster's
           configuration, keys and CIB are kept.
";

const INSTALL: &[Opt] = &[
    Opt::long_only("force", "Move the files of other packages aside instead of refusing"),
    Opt::long_only("from", "Install the tree that `cargo xtask dist` wrote to DIR").takes("DIR"),
];

const GENERAL: &[Opt] = &[
    Opt::long_only("root", "Use DIR instead of /").takes("DIR"),
    Opt::new("help", 'h', "Print this help and exit"),
    Opt::long_only("version", "Print the version and exit"),
];

const EXIT_USAGE: u8 = 64;

enum Command {
    Help,
    Version,
    Install { root: PathBuf, from: Option<PathBuf>, force: bool },
    Uninstall { root: PathBuf },
}

fn main() -> ExitCode {
    let command = match parse(std::env::args_os()) {
        Ok(command) => command,
        Err(why) => {
            eprintln!("systole: {why} (see systole --help)");
            return ExitCode::from(EXIT_USAGE);
        }
    };
    // The unprivileged daemons must be able to enter the new directories.
    umask(Mode::from_bits_truncate(0o022));
    match run(command) {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            eprintln!("systole: {why}");
            ExitCode::FAILURE
        }
    }
}

fn run(command: Command) -> Result<(), Error> {
    match command {
        Command::Help => {
            let install = cli_help::section("Options for install", INSTALL);
            print!("{USAGE}{install}{}", cli_help::section("General options", GENERAL));
        }
        Command::Version => println!("Systole {}", env!("CARGO_PKG_VERSION")),
        Command::Install { root, from, force } => {
            let mut entries = payload::load(from.as_deref())?;
            std::fs::create_dir_all(&root).at(&root)?;
            let root = Root::open(&root)?;
            entries.extend(apt::guard(&root));
            install::run(&root, &entries, force)?;
        }
        Command::Uninstall { root } => uninstall::run(&Root::open(&root)?)?,
    }
    Ok(())
}

fn parse(arguments: impl IntoIterator<Item = OsString>) -> Result<Command, cli_help::Error> {
    let mut reader = Reader::new(&[INSTALL, GENERAL], arguments);
    let (mut verb, mut root, mut from, mut force) = (None, PathBuf::from("/"), None, false);
    while let Some(argument) = reader.next_argument()? {
        match argument {
            Arg::Operand(word) if verb.is_none() => verb = Some(word),
            Arg::Operand(word) => return Err(cli_help::unexpected(word)),
            Arg::Option(opt, value) => match (opt.long, value) {
                // An unset shell variable must not select the running system.
                (name, Some(value)) if value.is_empty() => {
                    return Err(format!("--{name} needs a directory").into());
                }
                ("root", Some(path)) => root = path.into(),
                ("from", path) => from = path.map(PathBuf::from),
                ("force", _) => force = true,
                ("version", _) => return Ok(Command::Version),
                _ => return Ok(Command::Help),
            },
        }
    }
    match verb.as_deref().map(|verb| verb.to_string_lossy()).as_deref() {
        Some("install") => Ok(Command::Install { root, from, force }),
        Some("uninstall") if force || from.is_some() => {
            Err("--force and --from apply only to install".into())
        }
        Some("uninstall") => Ok(Command::Uninstall { root }),
        Some(other) => Err(format!("unknown command {other:?}").into()),
        None => Err("a command is required: install or uninstall".into()),
    }
}
