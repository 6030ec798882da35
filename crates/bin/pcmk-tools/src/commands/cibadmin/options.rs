//! The command line of `cibadmin`, which is parsed as getopt does.

use std::time::Duration;

use cli_help::{Getopt, Opt};
use pcmk_proto::cib::{CallOptions, Operation};
use pcmk_types::codes::ExitCode;

use super::access::AccessStyle;
use crate::input::XmlSource;
use crate::print::{print, print_error};
use crate::tool::{OUTPUT_AS, OUTPUT_TO, OutputOptions};

const GENERAL: &[Opt] = &[
    Opt::new("help", '?', "Print this help"),
    Opt::new("version", '$', "Print the version"),
    Opt::new("verbose", 'V', "With --upgrade, list what is renamed, moved or dropped"),
];

const COMMANDS: &[Opt] = &[
    Opt::new(
        "upgrade",
        'u',
        "Upgrade the configuration to the newest usable schema (requires --force)",
    ),
    Opt::new("query", 'Q', "Print the CIB, or the part that --scope or --xpath selects"),
    Opt::new("erase", 'E', "Erase the whole CIB (requires --force)"),
    Opt::new("bump", 'B', "Increment epoch without changing the configuration"),
    Opt::new("create", 'C', "Add the input element to the CIB; fail if it already exists"),
    Opt::new(
        "modify",
        'M',
        "Merge the input's attributes and children into the element with the same name and ID",
    ),
    Opt::new("patch", 'P', "Apply the input as a patchset, such as one from crm_diff"),
    Opt::new("replace", 'R', "Replace an element, a section or the whole CIB with the input"),
    Opt::new(
        "delete",
        'D',
        "Delete the first element that matches --xpath, or the input's name and attributes",
    ),
    Opt::new("delete-all", 'd', "Delete all elements that match --xpath (requires --force)"),
    Opt::new("empty", 'a', "Print an empty CIB; a schema name may follow as the next argument"),
    Opt::new("md5-sum", '5', "Print the input's on-disk digest, as stored in cib.xml.sig"),
    Opt::new(
        "md5-sum-versioned",
        '6',
        "Print the input's digest that nodes use to compare their CIBs",
    ),
];

const MODIFIERS: &[Opt] = &[
    Opt::new(
        "show-access",
        'S',
        "With --query and --user, mark the user's ACL access; STYLE is text, color, \
               namespace or auto (default)",
    )
    .takes("[STYLE]"),
    Opt::new(
        "force",
        'f',
        "Confirm --erase, --delete-all, --upgrade, or the removal of a lost node's records",
    ),
    Opt::new("timeout", 't', "How long to wait for the result (default: 30)").takes("SECONDS"),
    Opt::new(
        "user",
        'U',
        "Act with this user's ACLs; on a live cluster this requires root or hacluster",
    )
    .takes("USER"),
    Opt::new(
        "sync-call",
        's',
        "Send a synchronous request; cibadmin waits for the result in either case",
    ),
    Opt::new("local", 'l', "Query the local node's copy of the CIB; changes still go to all nodes"),
    Opt::new("allow-create", 'c', "With --modify, create the element if it does not exist"),
    Opt::new("no-children", 'n', "With --query, print the element without its children"),
    Opt::new("no-bcast", 'b', ""),
    Opt::long_only(
        "score",
        "Accepted for compatibility; --modify always expands \"NAME++\" and \"NAME+=N\"",
    ),
];

const INPUT: &[Opt] = &[
    Opt::new("xml-text", 'X', "Use this string as the input").takes("XML"),
    Opt::new("xml-file", 'x', "Read the input from this file, which may be compressed")
        .takes("FILE"),
    Opt::new("xml-pipe", 'p', "Read the input from standard input"),
];

const SELECTION: &[Opt] = &[
    Opt::new(
        "scope",
        'o',
        "Limit the command to a section, such as crm_config, resources or constraints",
    )
    .takes("SECTION"),
    Opt::new("xpath", 'A', "Apply the command to what this XPath expression selects")
        .takes("XPATH"),
    Opt::new(
        "node-path",
        'e',
        "With --query and --xpath, print the paths of the matches instead of their XML",
    ),
    Opt::new("node", 'N', "Send the request to the CIB manager on this node").takes("NODE"),
    Opt::new("host", 'h', "").takes("NODE"),
    Opt::new("-spacer-", '!', ""),
];

const OUTPUT: &[Opt] = &[OUTPUT_AS, OUTPUT_TO];

/// The order is the one in which an ambiguous abbreviation lists its candidates.
const GROUPS: [(&str, &[Opt]); 6] = [
    ("General Options", GENERAL),
    ("Commands", COMMANDS),
    ("Command Modifiers", MODIFIERS),
    ("XML Input", INPUT),
    ("Target Selection", SELECTION),
    ("Output Options", OUTPUT),
];

const NOTES: &str = "
Set CIB_file or CIB_shadow to work on a file or a shadow CIB instead of the
cluster. See cibadmin(8) for examples.
";

const DEFAULT_TIMEOUT_S: u32 = 30;

#[derive(Debug)]
pub(super) struct CibadminArgs {
    pub(super) command: Command,
    pub(super) output: OutputOptions,
}

#[derive(Debug)]
pub(super) enum Command {
    Version,
    /// The hidden `-!`, which prints the release and the build.
    ExtendedVersion,
    /// Prints an empty CIB.
    Empty {
        schema: Option<String>,
    },
    /// A command that takes XML input or modifiers.
    Request(Action, Box<Modifiers>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Cib(Operation),
    Digest(DigestKind),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DigestKind {
    /// `--md5-sum`: the digest in `cib.xml.sig`.
    OnDisk,
    /// `--md5-sum-versioned`: the digest with which nodes compare their CIBs.
    Versioned,
}

/// The options that apply to an [`Action`].
#[derive(Debug, Default)]
pub(super) struct Modifiers {
    pub(super) call_options: CallOptions,
    pub(super) host: Option<String>,
    /// A section's name, or with [`CallOptions::XPATH`] an expression.
    pub(super) section: Option<String>,
    pub(super) user: Option<String>,
    pub(super) input: Option<XmlSource>,
    pub(super) show_access: Option<AccessStyle>,
    timeout_s: Option<u32>,
    /// Whether any option requires `--force`, even one that a later command has overridden.
    pub(super) is_dangerous: bool,
    pub(super) force: bool,
}

impl Modifiers {
    pub(super) fn timeout(&self) -> Duration {
        Duration::from_secs(self.timeout_s.unwrap_or(DEFAULT_TIMEOUT_S).into())
    }

    pub(super) fn has_xpath(&self) -> bool {
        self.call_options.contains(CallOptions::XPATH)
    }

    /// Whether an erase names a part of the CIB. The CIB manager would erase everything.
    pub(super) fn erases_more_than_named(&self, action: Action) -> bool {
        let is_whole =
            matches!(self.section.as_deref(), None | Some("all" | "cib" | "configuration"));
        matches!(action, Action::Cib(Operation::Erase)) && !is_whole
    }

    /// Whether the action cannot work without XML input.
    pub(super) fn needs_input(&self, action: Action) -> bool {
        use Operation::{Bump, Delete, Erase, Query, Upgrade};
        match action {
            Action::Cib(Delete) => !self.has_xpath(),
            Action::Cib(Query | Bump | Erase | Upgrade) => false,
            Action::Cib(_) | Action::Digest(_) => true,
        }
    }
}

/// Whether the rules of Pacemaker 3.0.2 apply: the command line has an option that only that
/// release has, or the CIB has its feature set. This may query the CIB.
pub(super) fn follows_3_0_2(output: &OutputOptions) -> bool {
    output.is_set() || crate::cib_source::feature_set("cibadmin").has_tools_of_3_0_2()
}

impl CibadminArgs {
    /// Parses the command line, and handles `--help`.
    ///
    /// # Errors
    /// The tool must exit with this status.
    pub(super) fn parse(argv0: &str, args: &[String]) -> Result<Self, ExitCode> {
        let args = &rewrite_for_getopt(args);
        let mut getopt = Getopt::from_text(&GROUPS.map(|(_, options)| options), args);
        let mut request = RequestBuilder::default();
        let mut output = OutputOptions::default();
        // After one of these commands, only the output options count.
        let mut immediate = None;
        while let Some(found) = getopt.next() {
            let found = match found {
                Ok(found) => found,
                Err(_) if immediate.is_some() => break,
                Err(error) => {
                    print_error(&format!("{argv0}: {error}\n"));
                    return Err(usage());
                }
            };
            match found.opt.long {
                "output-as" => output.format = found.text(),
                "output-to" => output.destination = found.text(),
                _ if immediate.is_some() => {}
                "help" if found.is_letter => return Err(usage()),
                "help" => {
                    print(&help());
                    return Err(ExitCode::OK);
                }
                "version" => immediate = Some(Command::Version),
                "-spacer-" => immediate = Some(Command::ExtendedVersion),
                "empty" => {
                    let schema = getopt.peek_text().filter(|next| !next.starts_with("--output-"));
                    immediate = Some(Command::Empty { schema });
                }
                name => request.apply(name, found.text()),
            }
        }
        if let Some(command) = immediate {
            return Ok(Self { command, output });
        }
        let operands = getopt.text_operands();
        if !operands.is_empty() {
            print(&format!("non-option ARGV-elements: {} \n", operands.join(" ")));
            return Err(usage());
        }
        Ok(Self { command: request.finish(&output).ok_or_else(usage)?, output })
    }
}

/// Collects the options of a [`Command::Request`].
#[derive(Default)]
struct RequestBuilder {
    /// The last command on the command line.
    action: Option<Action>,
    modifiers: Modifiers,
    xml_file: Option<String>,
    xml_text: Option<String>,
    xml_pipe: bool,
    node_path: bool,
    is_invalid: bool,
}

impl RequestBuilder {
    fn apply(&mut self, option: &str, value: Option<String>) {
        let modifiers = &mut self.modifiers;
        match option {
            "query" => self.action = Some(Action::Cib(Operation::Query)),
            "bump" => self.action = Some(Action::Cib(Operation::Bump)),
            "create" => self.action = Some(Action::Cib(Operation::Create)),
            "modify" => self.action = Some(Action::Cib(Operation::Modify)),
            "patch" => self.action = Some(Action::Cib(Operation::ApplyPatch)),
            "replace" => self.action = Some(Action::Cib(Operation::Replace)),
            "delete" => self.action = Some(Action::Cib(Operation::Delete)),
            "upgrade" => self.select_dangerous(Operation::Upgrade),
            "erase" => self.select_dangerous(Operation::Erase),
            "delete-all" => {
                modifiers.call_options |= CallOptions::MULTIPLE;
                self.select_dangerous(Operation::Delete);
            }
            "md5-sum" => self.action = Some(Action::Digest(DigestKind::OnDisk)),
            "md5-sum-versioned" => self.action = Some(Action::Digest(DigestKind::Versioned)),
            "allow-create" => modifiers.call_options |= CallOptions::CAN_CREATE,
            "no-children" => modifiers.call_options |= CallOptions::NO_CHILDREN,
            "verbose" => modifiers.call_options |= CallOptions::VERBOSE,
            "local" => modifiers.call_options |= CallOptions::SCOPE_LOCAL,
            "sync-call" => modifiers.call_options |= CallOptions::SYNC_CALL,
            "no-bcast" => {
                modifiers.call_options |= CallOptions::INHIBIT_BROADCAST | CallOptions::SCOPE_LOCAL;
                modifiers.is_dangerous = true;
            }
            "force" => {
                modifiers.call_options |= CallOptions::QUORUM_OVERRIDE;
                modifiers.force = true;
            }
            "xpath" => {
                modifiers.call_options |= CallOptions::XPATH;
                modifiers.section = value;
            }
            "scope" => modifiers.section = value,
            "timeout" => modifiers.timeout_s = value.as_deref().and_then(parse_timeout_s),
            "user" => modifiers.user = value,
            "node" | "host" => modifiers.host = value,
            "xml-file" => self.xml_file = value,
            "xml-text" => self.xml_text = value,
            "xml-pipe" => self.xml_pipe = true,
            "node-path" => self.node_path = true,
            "show-access" => {
                modifiers.call_options |= CallOptions::SYNC_CALL;
                modifiers.show_access = AccessStyle::parse(value.as_deref());
                if modifiers.show_access.is_none() {
                    let value = value.unwrap_or_default();
                    print_error(&format!("Unrecognized value for --show-access: \"{value}\"\n"));
                    self.is_invalid = true;
                }
            }
            _ => {}
        }
    }

    fn select_dangerous(&mut self, operation: Operation) {
        self.action = Some(Action::Cib(operation));
        self.modifiers.is_dangerous = true;
    }

    /// Returns `None` if an option was invalid or the command is missing.
    fn finish(self, output: &OutputOptions) -> Option<Command> {
        let default = || follows_3_0_2(output).then_some(Action::Cib(Operation::Query));
        let action = self.action.or_else(default).filter(|_| !self.is_invalid)?;
        let mut modifiers = self.modifiers;
        // Pacemaker 3.0.2 ignores --node-path without --xpath.
        if self.node_path && (modifiers.has_xpath() || !follows_3_0_2(output)) {
            modifiers.call_options |= CallOptions::XPATH_ADDRESS;
        }
        if action == Action::Cib(Operation::Modify) {
            modifiers.call_options |= CallOptions::SCORE_UPDATE;
        }
        modifiers.input = (self.xml_file.map(XmlSource::File))
            .or(self.xml_text.map(XmlSource::Text))
            .or(self.xml_pipe.then_some(XmlSource::Stdin));
        Some(Command::Request(action, Box::new(modifiers)))
    }
}

/// Rewrites the spellings that later releases accept, whose parser is GLib's instead of getopt.
fn rewrite_for_getopt(args: &[String]) -> Vec<String> {
    let mut rewritten = Vec::new();
    let mut args = args.iter().peekable();
    while let Some(arg) = args.next() {
        if let Some(schema) = arg.strip_prefix("--empty=") {
            rewritten.extend(["--empty".to_owned(), schema.to_owned()]);
        } else if arg.starts_with("--help-")
            || (arg == "-h" && args.peek().is_none() && rewritten.is_empty())
        {
            rewritten.push("--help".to_owned());
        } else if matches!(arg.as_str(), "-S" | "--show-access")
            && let Some(style) = args.next_if(|next| AccessStyle::parse(Some(next)).is_some())
        {
            rewritten.push(format!("--show-access={style}"));
        } else {
            rewritten.push(arg.clone());
        }
    }
    rewritten
}

/// Parses the leading digits. Returns `None` unless they are a positive number.
fn parse_timeout_s(text: &str) -> Option<u32> {
    let text = text.trim_start();
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    text[..digits].parse().ok().filter(|seconds| *seconds > 0)
}

fn usage() -> ExitCode {
    print_error(&help());
    ExitCode::USAGE
}

fn help() -> String {
    let options = GROUPS.map(|(title, options)| cli_help::section(title, options)).concat();
    format!(
        "cibadmin - query and edit the Cluster Information Base (CIB)\n\
         Usage: cibadmin COMMAND [OPTION...]\n{options}{NOTES}"
    )
}
