//! The command line.

use cli_help::Opt;

use crate::arguments::{Parsed, parse};
use crate::common::{OUTPUT_AS, OUTPUT_TO, VERBOSE_IGNORED};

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

/// A parsed command line.
pub(super) struct CommandLine<'a> {
    pub(super) options: Parsed,
    /// The command and its operands. Empty if there is no known command.
    pub(super) words: &'a [String],
    /// Whether there is a command, with the right operands and only valid options.
    pub(super) is_valid: bool,
    /// All arguments, with the secret masked.
    pub(super) shown: Vec<String>,
}

/// Options go before the command or after its operands. The operands are taken by position,
/// because a secret may begin with a dash.
pub(super) fn read(args: &[String]) -> CommandLine<'_> {
    let only_options =
        |args: &[String]| parse(args, &[OPTIONS]).ok().filter(|it| it.rest.is_empty());
    let command = args.iter().enumerate().find_map(|(start, word)| {
        let (fewest, most) = match word.as_str() {
            "set" => (3, 4),
            "get" | "check" | "stash" | "unstash" | "delete" => (3, 3),
            "sync" => (1, 1),
            _ => return None,
        };
        only_options(&args[..start]).map(|_| (start, args.len().min(start + most), fewest))
    });
    let (start, end, fewest) = command.unwrap_or((0, 0, 1));
    let words = &args[start..end];
    let options = parse(&[&args[..start], &args[end..]].concat(), &[OPTIONS]);
    let is_valid = words.len() >= fewest && options.as_ref().is_ok_and(|it| it.rest.is_empty());
    // In an invalid line, the secret could be anywhere.
    let mut shown = if is_valid { args.to_vec() } else { Vec::new() };
    if is_valid && words.len() == 4 {
        shown[end - 1] = "****".to_owned();
    }
    CommandLine { options: options.unwrap_or_default(), words, is_valid, shown }
}

pub(super) fn help() -> String {
    format!("{USAGE}{}{NOTES}", cli_help::section("Options", OPTIONS))
}
