//! The command line of `crm_shadow`, which is parsed as getopt does.

use cli_help::{Getopt, Opt};
use pcmk_proto::cib::CallOptions;
use pcmk_types::codes::ExitCode;

use crate::cib_source::SHADOW_VARIABLE;
use crate::print::{print, print_error};
use crate::tool::{self, OutputOptions};

const GENERAL: &[Opt] = &[
    Opt::new("help", '?', "Print this help"),
    Opt::new("version", '$', "Print the version"),
    Opt::new("verbose", 'V', "Accepted for compatibility; has no effect"),
];

const ACTIVE_COMMANDS: &[Opt] = &[
    Opt::new("which", 'w', "Print the name of the active shadow CIB"),
    Opt::new("display", 'p', "Print the contents of the active shadow CIB"),
    Opt::new("edit", 'E', "Open the active shadow CIB in $EDITOR"),
    Opt::new("diff", 'd', "Show how the active shadow CIB differs from the cluster's CIB"),
    Opt::new("file", 'F', "Print the path of the active shadow CIB's file"),
];

const NAMED_COMMANDS: &[Opt] = &[
    Opt::new(
        "create",
        'c',
        "Copy the cluster's CIB to a new shadow CIB and start a shell that uses it",
    )
    .takes("NAME"),
    Opt::new("create-empty", 'e', "Create an empty shadow CIB and start a shell that uses it")
        .takes("NAME"),
    Opt::new(
        "commit",
        'C',
        "Replace the cluster's configuration with that of a shadow CIB (requires --force)",
    )
    .takes("NAME"),
    Opt::new("delete", 'D', "Delete a shadow CIB (requires --force)").takes("NAME"),
    Opt::new(
        "reset",
        'r',
        "Overwrite a shadow CIB with the cluster's CIB and start a shell that uses it",
    )
    .takes("NAME"),
    Opt::new("switch", 's', "Start a shell that uses an existing shadow CIB").takes("NAME"),
];

const MODIFIERS: &[Opt] = &[
    Opt::new("force", 'f', "Confirm --commit or --delete, or allow overwriting a shadow CIB"),
    Opt::new(
        "batch",
        'b',
        "Print the command that activates the shadow CIB instead of starting a shell",
    ),
    Opt::new("all", 'a', "With --commit, replace the whole CIB, including the status section"),
    Opt::new(
        "validate-with",
        'v',
        "With --create-empty, the schema to use (default: the newest installed)",
    )
    .takes("SCHEMA"),
];

const OUTPUT: &[Opt] = &[
    Opt::long_only("output-as", "Set the output format: text (default), xml or none")
        .takes("FORMAT"),
    Opt::long_only("output-to", "Write the output to this file (default: -, standard output)")
        .takes("FILE"),
];

const GROUPS: [(&str, &[Opt]); 5] = [
    ("General Options", GENERAL),
    ("Commands for the Active Shadow CIB", ACTIVE_COMMANDS),
    ("Commands for a Named Shadow CIB", NAMED_COMMANDS),
    ("Command Modifiers", MODIFIERS),
    ("Output Options", OUTPUT),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Command {
    Which,
    Display,
    Edit,
    Diff,
    File,
    Create,
    CreateEmpty,
    Commit,
    Delete,
    Reset,
    Switch,
}

#[derive(Clone, Debug, Default)]
pub(super) struct CrmShadowArgs {
    /// The last command on the command line.
    pub(super) command: Option<Command>,
    /// The command's operand, or the active shadow CIB's name for a command that takes none.
    pub(super) shadow: Option<String>,
    pub(super) schema: Option<String>,
    pub(super) output: OutputOptions,
    pub(super) all: bool,
    pub(super) force: bool,
    pub(super) batch: bool,
    pub(super) call_options: CallOptions,
}

impl CrmShadowArgs {
    /// Parses the command line, and handles `--help` and `--version`.
    ///
    /// # Errors
    /// The tool must exit with this status.
    pub(super) fn parse(argv0: &str, arguments: &[String]) -> Result<Self, ExitCode> {
        if arguments.is_empty() {
            return Err(usage());
        }
        // Later releases have --help-all, and a --help-GROUP for each group of options.
        if arguments[0].starts_with("--help-") {
            print(&help());
            return Err(ExitCode::OK);
        }
        let mut getopt = Getopt::from_text(&GROUPS.map(|(_, options)| options), arguments);
        let mut args = Self { call_options: CallOptions::SYNC_CALL, ..Self::default() };
        for found in &mut getopt {
            let found = found.map_err(|error| {
                print_error(&format!("{argv0}: {error}\n"));
                usage()
            })?;
            args.apply(&found)?;
        }
        let operands = getopt.text_operands();
        if !operands.is_empty() {
            print(&format!("non-option ARGV-elements: {} \n", operands.join(" ")));
            return Err(usage());
        }
        Ok(args)
    }

    fn apply(&mut self, option: &cli_help::Match) -> Result<(), ExitCode> {
        let value = option.text();
        let active = || std::env::var(SHADOW_VARIABLE).ok();
        match option.opt.long {
            // getopt also returns `?` for an unknown option, so Pacemaker takes `-?` for an error.
            "help" if option.is_letter => return Err(usage()),
            "help" => {
                print(&help());
                return Err(ExitCode::OK);
            }
            "version" => {
                print(&tool::version_text());
                return Err(ExitCode::OK);
            }
            "which" => self.select(Command::Which, active()),
            "display" => self.select(Command::Display, active()),
            "edit" => self.select(Command::Edit, active()),
            "diff" => self.select(Command::Diff, active()),
            "file" => self.select(Command::File, active()),
            "create" => self.select(Command::Create, value),
            "create-empty" => self.select(Command::CreateEmpty, value),
            "commit" => self.select(Command::Commit, value),
            "delete" => self.select(Command::Delete, value),
            "reset" => self.select(Command::Reset, value),
            "switch" => self.select(Command::Switch, value),
            "all" => self.all = true,
            "batch" => self.batch = true,
            "validate-with" => self.schema = value,
            "output-as" => self.output.format = value,
            "output-to" => self.output.destination = value,
            "verbose" => self.call_options |= CallOptions::VERBOSE,
            "force" => {
                self.force = true;
                self.call_options |= CallOptions::QUORUM_OVERRIDE;
            }
            _ => {}
        }
        Ok(())
    }

    fn select(&mut self, command: Command, shadow: Option<String>) {
        (self.command, self.shadow) = (Some(command), shadow);
    }
}

fn usage() -> ExitCode {
    print_error(&help());
    ExitCode::USAGE
}

pub(super) fn help() -> String {
    let options = GROUPS.map(|(title, options)| cli_help::section(title, options)).concat();
    format!(
        "crm_shadow - test configuration changes on a copy of the CIB\n\
         Usage: crm_shadow COMMAND [OPTION...]\n{options}"
    )
}
