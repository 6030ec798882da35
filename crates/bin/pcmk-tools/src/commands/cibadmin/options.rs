//! The command line.

use cli_help::{Getopt, Opt};
use pcmk_proto::cib::CallOptions;
use pcmk_types::codes::ExitCode;

use crate::common::{OUTPUT_AS, OUTPUT_TO};
use crate::input::Origin;
use crate::print::{print, print_error};

use super::access::How;

const GENERAL: &[Opt] = &[
    Opt::new("help", '?', "Print this help"),
    Opt::new("version", '$', "Print the version"),
    Opt::new("verbose", 'V', "Accepted for compatibility; has no effect"),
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
    Opt::new("force", 'f', "Confirm --erase, --delete-all or --upgrade"),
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

/// What is wanted of the tool.
#[derive(Clone, Debug)]
pub(super) enum Asked {
    /// Its version.
    Version { extended: bool },
    /// An empty CIB, with this schema.
    Empty(Option<String>),
    /// Something with a CIB or with XML.
    Request(Box<Request>),
}

/// The values of `--output-as` and `--output-to`.
#[derive(Debug, Default)]
pub(super) struct OutputOptions {
    pub(super) format: Option<String>,
    pub(super) to: Option<String>,
}

impl OutputOptions {
    /// Whether the rules of Pacemaker 3.0.2 apply: the command line has an option that only that
    /// release has, or the CIB has its feature set. This may query the CIB.
    pub(super) fn follows_3_0_2(&self) -> bool {
        self.format.is_some()
            || self.to.is_some()
            || crate::cib_source::feature_set("cibadmin").has_tools_of_3_0_2()
    }
}

/// One request.
#[derive(Clone, Debug, Default)]
pub(super) struct Request {
    /// As libcib names it.
    pub(super) operation: &'static str,
    pub(super) options: CallOptions,
    pub(super) host: Option<String>,
    pub(super) section: Option<String>,
    pub(super) user: Option<String>,
    pub(super) input: Option<Origin>,
    pub(super) access: Option<How>,
    pub(super) timeout_s: u32,
    pub(super) dangerous: bool,
    pub(super) force: bool,
    /// In the order in which they count: file, text, standard input.
    inputs: [Option<Origin>; 3],
    wants_paths: bool,
    mistaken: bool,
}

impl Request {
    /// Whether the command cannot work without XML input.
    pub(super) fn needs_input(&self) -> bool {
        match self.operation {
            "cib_delete" => !self.options.contains(CallOptions::XPATH),
            "cib_query" | "cib_bump" | "cib_erase" | "cib_upgrade" => false,
            _ => true,
        }
    }

    /// How the reference calls where the input comes from.
    pub(super) fn input_name(&self) -> &str {
        match &self.input {
            Some(Origin::File(name)) => name,
            Some(Origin::Standard) => "STDIN",
            Some(Origin::Text(_)) | None => "input string",
        }
    }
}

/// Reads the command line.
///
/// # Errors
/// The tool has ended, with this status.
pub(super) fn read(
    called: &str,
    args: &[String],
    output: &mut OutputOptions,
) -> Result<Asked, ExitCode> {
    let args = &as_for_getopt(args);
    let mut getopt = Getopt::from_text(&GROUPS.map(|(_, options)| options), args);
    let mut request = Request { timeout_s: 30, ..Request::default() };
    // After one of these commands, only the output options count.
    let mut immediate = None;
    while let Some(found) = getopt.next() {
        let found = match found {
            Ok(found) => found,
            Err(_) if immediate.is_some() => break,
            Err(error) => {
                print_error(&format!("{called}: {error}\n"));
                return Err(usage());
            }
        };
        match found.opt.long {
            "output-as" => output.format = found.text(),
            "output-to" => output.to = found.text(),
            _ if immediate.is_some() => {}
            "help" if found.is_letter => return Err(usage()),
            "help" => {
                print(&help());
                return Err(ExitCode::OK);
            }
            "version" => immediate = Some(Asked::Version { extended: false }),
            "-spacer-" => immediate = Some(Asked::Version { extended: true }),
            "empty" => {
                let schema = getopt.peek_text().filter(|next| !next.starts_with("--output-"));
                immediate = Some(Asked::Empty(schema));
            }
            name => request.option(name, found.text()),
        }
    }
    if let Some(asked) = immediate {
        return Ok(asked);
    }
    let operands = getopt.text_operands();
    if !operands.is_empty() {
        print(&format!("non-option ARGV-elements: {} \n", operands.join(" ")));
        return Err(usage());
    }
    if request.operation.is_empty() && output.follows_3_0_2() {
        request.operation = "cib_query";
    }
    if request.operation.is_empty() || request.mistaken {
        return Err(usage());
    }
    if request.wants_paths
        && (request.options.contains(CallOptions::XPATH) || !output.follows_3_0_2())
    {
        request.options = request.options.union(CallOptions::XPATH_ADDRESS);
    }
    request.finish();
    Ok(Asked::Request(Box::new(request)))
}

/// Rewrites the spellings that later releases accept, whose parser is GLib's instead of getopt.
fn as_for_getopt(args: &[String]) -> Vec<String> {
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
            && let Some(style) = args.next_if(|next| How::named(Some(next)).is_some())
        {
            rewritten.push(format!("--show-access={style}"));
        } else {
            rewritten.push(arg.clone());
        }
    }
    rewritten
}

impl Request {
    fn option(&mut self, name: &'static str, value: Option<String>) {
        let bit = match name {
            "allow-create" => CallOptions::CAN_CREATE,
            "no-children" => CallOptions::NO_CHILDREN,
            "verbose" => CallOptions::VERBOSE,
            "local" => CallOptions::SCOPE_LOCAL,
            "sync-call" | "show-access" => CallOptions::SYNC_CALL,
            "delete-all" => CallOptions::MULTIPLE,
            "force" => CallOptions::QUORUM_OVERRIDE,
            "xpath" => CallOptions::XPATH,
            "no-bcast" => CallOptions::INHIBIT_BROADCAST.union(CallOptions::SCOPE_LOCAL),
            _ => CallOptions::NONE,
        };
        self.options = self.options.union(bit);
        self.dangerous |= ["upgrade", "erase", "delete-all", "no-bcast"].contains(&name);
        if let Some(operation) = operation(name) {
            self.operation = operation;
        }
        let given = value.clone().unwrap_or_default();
        match name {
            "timeout" => self.timeout_s = seconds(&given),
            "xpath" | "scope" => self.section = value,
            "user" => self.user = value,
            "node" | "host" => self.host = value,
            "xml-file" => self.inputs[0] = Some(Origin::File(given)),
            "xml-text" => self.inputs[1] = Some(Origin::Text(given)),
            "xml-pipe" => self.inputs[2] = Some(Origin::Standard),
            "node-path" => self.wants_paths = true,
            "force" => self.force = true,
            "show-access" => match How::named(value.as_deref()) {
                Some(how) => self.access = Some(how),
                None => {
                    let what = "Unrecognized value for --show-access:";
                    print_error(&format!("{what} \"{given}\"\n"));
                    self.mistaken = true;
                }
            },
            _ => {}
        }
    }

    fn finish(&mut self) {
        self.input = self.inputs.iter_mut().find_map(Option::take);
        if self.operation == "cib_modify" {
            self.options = self.options.union(CallOptions::SCORE_UPDATE);
        }
    }
}

fn operation(name: &str) -> Option<&'static str> {
    Some(match name {
        "upgrade" => "cib_upgrade",
        "query" => "cib_query",
        "erase" => "cib_erase",
        "bump" => "cib_bump",
        "create" => "cib_create",
        "modify" => "cib_modify",
        "patch" => "cib_apply_diff",
        "replace" => "cib_replace",
        "delete" | "delete-all" => "cib_delete",
        "md5-sum" => "md5-sum",
        "md5-sum-versioned" => "md5-sum-versioned",
        _ => return None,
    })
}

/// The number that a text begins with; 30 when that is none, or less than 1.
fn seconds(text: &str) -> u32 {
    let text = text.trim_start();
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    text[..digits].parse().ok().filter(|seconds| *seconds > 0).unwrap_or(30)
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
