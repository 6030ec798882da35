//! The command line of `cibsecret`.

use cli_help::Opt;

use crate::arguments::parse;
use crate::tool::{OUTPUT_AS, OUTPUT_TO, OutputOptions, VERBOSE_IGNORED};

const OPTIONS: &[Opt] = &[
    Opt::new("no-cib", 'C', "Do not read or change the resource in the CIB"),
    OUTPUT_AS,
    OUTPUT_TO,
    Opt::new("verbose", 'V', VERBOSE_IGNORED),
    Opt::long_only("help", "Print this help"),
    Opt::long_only("help-all", ""),
    Opt::long_only("version", "Print the version"),
];

const USAGE: &str = "\
cibsecret - keep sensitive resource parameters out of the CIB

Usage: cibsecret [OPTION...] COMMAND [ARGUMENT...]

COMMAND is one of
  set RESOURCE PARAMETER [VALUE]  Store a secret (default: read it from stdin)
  get RESOURCE PARAMETER          Print this node's copy of a secret
  check RESOURCE PARAMETER        Verify this node's copy against its digest
  stash RESOURCE PARAMETER        Move a value from the CIB to a secret
  unstash RESOURCE PARAMETER      Move a secret back into the CIB as plain text
  delete RESOURCE PARAMETER       Delete a secret and its parameter
  sync                            Copy this node's secrets to the other nodes
";

const NOTES: &str = "
Secrets are files in /var/lib/pacemaker/lrm/secrets that only root can read.
Changes are copied to the other nodes that answer a ping. If a node was down,
run 'cibsecret sync' on an up-to-date node before you start the cluster on it.
";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Command {
    Set,
    Get,
    Check,
    Stash,
    Unstash,
    Delete,
    Sync,
}

impl Command {
    const ALL: [Self; 7] =
        [Self::Set, Self::Get, Self::Check, Self::Stash, Self::Unstash, Self::Delete, Self::Sync];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Set => "set",
            Self::Get => "get",
            Self::Check => "check",
            Self::Stash => "stash",
            Self::Unstash => "unstash",
            Self::Delete => "delete",
            Self::Sync => "sync",
        }
    }

    /// The minimum and maximum number of operands.
    fn operand_counts(self) -> (usize, usize) {
        match self {
            Self::Set => (2, 3),
            Self::Get | Self::Check | Self::Stash | Self::Unstash | Self::Delete => (2, 2),
            Self::Sync => (0, 0),
        }
    }
}

pub(super) struct CibsecretArgs<'a> {
    pub(super) command: Option<Command>,
    /// Whether there is a command, with the right operands and only valid options.
    pub(super) is_valid: bool,
    /// Empty for `sync`, as is `parameter`.
    pub(super) resource: &'a str,
    pub(super) parameter: &'a str,
    /// The secret, if `set` has it on the command line.
    pub(super) value: Option<&'a str>,
    pub(super) no_cib: bool,
    pub(super) help: bool,
    pub(super) version: bool,
    pub(super) output: OutputOptions,
    /// The arguments that XML output repeats, with the secret masked.
    pub(super) masked: Vec<String>,
}

impl<'a> CibsecretArgs<'a> {
    /// Options go before the command or after its operands. The operands are taken by position,
    /// because a secret may begin with a dash.
    pub(super) fn parse(args: &'a [String]) -> Self {
        let only_options = |args| parse(args, &[OPTIONS]).is_ok_and(|it| it.operands.is_empty());
        let found = args.iter().enumerate().find_map(|(index, word)| {
            let command = Command::ALL.into_iter().find(|command| command.name() == word)?;
            only_options(&args[..index]).then_some((command, index))
        });
        let (before, operands, after) = match found {
            Some((command, index)) => {
                let end = args.len().min(index + 1 + command.operand_counts().1);
                (&args[..index], &args[index + 1..end], &args[end..])
            }
            None => (args, &[][..], &[][..]),
        };
        let command = found.map(|(command, _)| command);
        let options = parse(&[before, after].concat(), &[OPTIONS]);
        let is_valid = command.is_some_and(|command| operands.len() >= command.operand_counts().0)
            && options.as_ref().is_ok_and(|it| it.operands.is_empty());
        let operand = |index: usize| operands.get(index).map(String::as_str);
        let value = operand(2);
        // In an invalid command line, the secret could be anywhere.
        let mut masked = if is_valid { args.to_vec() } else { Vec::new() };
        if is_valid && value.is_some() {
            masked[before.len() + operands.len()] = "****".to_owned();
        }
        let options = options.unwrap_or_default();
        Self {
            command,
            is_valid,
            resource: operand(0).unwrap_or_default(),
            parameter: operand(1).unwrap_or_default(),
            value,
            no_cib: options.has("no-cib"),
            help: options.has("help") || options.has("help-all"),
            version: options.has("version"),
            output: OutputOptions {
                format: options.value("output-as").map(str::to_owned),
                destination: options.value("output-to").map(str::to_owned),
            },
            masked,
        }
    }
}

pub(super) fn help() -> String {
    format!("{USAGE}{}{NOTES}", cli_help::section("Options", OPTIONS))
}
