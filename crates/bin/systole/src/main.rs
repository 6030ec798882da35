//! The `systole` command.

mod apt;
mod arguments;
mod error;
mod inspect;
mod install;
mod mask_report;
mod payload;
mod record;
mod root;
mod system;
mod tree;
mod uninstall;
mod web;

use std::path::Path;
use std::process::ExitCode;

use arguments::{Args, Subcommand};
use error::{Error, PathContext};
use inspect::stack;
use nix::sys::stat::{Mode, umask};
use root::Root;

/// Scheduling makes many small allocations.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const EXIT_USAGE: u8 = 64;

fn main() -> ExitCode {
    let (command, args) = match arguments::parse(std::env::args_os()) {
        Ok(parsed) => parsed,
        Err(error) => {
            eprintln!("systole: {error} (see systole --help)");
            return ExitCode::from(EXIT_USAGE);
        }
    };
    // The unprivileged daemons must be able to enter the new directories.
    umask(Mode::from_bits_truncate(0o022));
    run(command, &args).unwrap_or_else(|error| {
        eprintln!("systole: {error}");
        if matches!(command, Subcommand::Check | Subcommand::Plan) {
            inspect::check::EXIT_NOT_RUN.into()
        } else {
            ExitCode::FAILURE
        }
    })
}

fn run(command: Subcommand, args: &Args) -> Result<ExitCode, Box<dyn std::error::Error>> {
    let root = args.root.as_deref().unwrap_or(Path::new("/"));
    match command {
        Subcommand::Help => print!("{}", arguments::help()),
        Subcommand::Version => print_version(),
        Subcommand::Install => install_into(root, args)?,
        Subcommand::Uninstall => uninstall::run(&Root::open(root)?)?,
        Subcommand::Why => stack::run(|| inspect::why::run(args))?,
        Subcommand::Timeline => inspect::timeline::run(args)?,
        Subcommand::Check => return Ok(stack::run(|| inspect::check::run(args))?),
        Subcommand::Plan => return Ok(stack::run(|| inspect::plan::run(args))?),
        Subcommand::Metrics => web::print_metrics(args)?,
        Subcommand::Web => web::run(args)?,
        Subcommand::ServeIncidents => web::incidents::serve()?,
        Subcommand::MaskReport => {
            let directory = args.root.as_deref().ok_or("mask-report needs --root")?;
            mask_report::run(directory, &std::io::read_to_string(std::io::stdin())?)?;
        }
        Subcommand::AnswerPeer => stack::run(inspect::questions::answer_stdin)?,
    }
    Ok(ExitCode::SUCCESS)
}

fn print_version() {
    // `cargo xtask dist` stamps the embedded programs, but not the command that contains them.
    let release_line =
        option_env!("SYSTOLE_EMBEDDED_RELEASE").map_or_else(cli_help::release_line, str::to_owned);
    println!("Systole {}\n{}", cli_help::RELEASE, release_line.trim_end());
}

fn install_into(root: &Path, args: &Args) -> Result<(), Error> {
    let mut entries = payload::load(args.from.as_deref())?;
    std::fs::create_dir_all(root).at(root)?;
    let root = Root::open(root)?;
    entries.extend(apt::guard(&root));
    install::run(&root, &entries, args.force)
}
