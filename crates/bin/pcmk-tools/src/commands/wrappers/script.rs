//! The options, help and helper programs that the three scripts share.

use std::process::{Command, Stdio};

use cli_help::{Getopt, Match, Opt};
use pcmk_types::codes::ExitCode;

use crate::print::{print, print_error};
use crate::tool;

pub(super) const HELP: Opt = Opt::long_only("help", "Print this help");
pub(super) const VERSION: Opt = Opt::long_only("version", "Print the version");
pub(super) const VERBOSE: Opt =
    Opt::new("verbose", 'V', "Accepted for compatibility; has no effect");
pub(super) const QUIET: Opt = Opt::new("quiet", 'q', "Print only the value");
pub(super) const OLD_QUIET: Opt = Opt::new("quiet", 'Q', "");
pub(super) const NODE: Opt =
    Opt::new("node", 'N', "Node to act on (default: the local node)").takes("NODE");
pub(super) const ID: Opt =
    Opt::new("id", 'i', "Use the attribute (nvpair) with this XML ID").takes("XML_ID");
pub(super) const UNAME: Opt = Opt::new("uname", 'U', "").takes("NODE");
pub(super) const GET_VALUE: Opt = Opt::long_only("get-value", "");
pub(super) const DELETE_ATTR: Opt = Opt::long_only("delete-attr", "");
pub(super) const ATTR_VALUE: Opt = Opt::long_only("attr-value", "").takes("VALUE");
pub(super) const ATTR_ID: Opt = Opt::long_only("attr-id", "").takes("XML_ID");

/// An option of any of the scripts. Deprecated names map to the same variant as the current one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ScriptOption {
    Help,
    Version,
    Verbose,
    Quiet,
    Query,
    Delete,
    Update(String),
    Node(String),
    Lifetime(String),
    Id(String),
    Resource(String),
    Operation(String),
    Interval(String),
}

impl ScriptOption {
    fn parse(option: &Match) -> Option<Self> {
        let value = option.text().unwrap_or_default();
        Some(match option.opt.long {
            "help" => Self::Help,
            "version" => Self::Version,
            "verbose" => Self::Verbose,
            "quiet" => Self::Quiet,
            "query" | "get-value" => Self::Query,
            "delete" | "delete-attr" => Self::Delete,
            "update" | "attr-value" => Self::Update(value),
            "node" | "uname" => Self::Node(value),
            "lifetime" => Self::Lifetime(value),
            "id" | "attr-id" => Self::Id(value),
            "resource" | "resource-id" => Self::Resource(value),
            "operation" => Self::Operation(value),
            "interval" => Self::Interval(value),
            _ => return None,
        })
    }

    /// The equivalent argument of `crm_attribute`, if the option is passed on to it.
    pub(super) fn to_crm_attribute(&self) -> Option<String> {
        Some(match self {
            Self::Verbose => "--verbose".to_owned(),
            Self::Quiet => "--quiet".to_owned(),
            Self::Query => "--query".to_owned(),
            Self::Delete => "--delete".to_owned(),
            Self::Update(value) => format!("--update={value}"),
            Self::Node(node) => format!("--node={node}"),
            Self::Lifetime(lifetime) => format!("--lifetime={lifetime}"),
            Self::Id(id) => format!("--id={id}"),
            Self::Help
            | Self::Version
            | Self::Resource(_)
            | Self::Operation(_)
            | Self::Interval(_) => return None,
        })
    }
}

/// A script's description, from which its parser and its help are derived.
pub(super) struct Script {
    pub(super) name: &'static str,
    pub(super) summary: &'static str,
    pub(super) options: &'static [Opt],
    /// The exit status for an invalid command line.
    pub(super) usage_status: ExitCode,
}

impl Script {
    /// Returns the options in order, and handles `--help` and `--version`. Like getopt(1), it
    /// reports every invalid option and not only the first.
    ///
    /// # Errors
    /// The script must exit with this status.
    pub(super) fn parse(&self, args: &[String]) -> Result<Vec<ScriptOption>, ExitCode> {
        let mut options = Vec::new();
        let mut is_invalid = false;
        for found in Getopt::from_text(&[self.options], args) {
            match found {
                Ok(found) => options.extend(ScriptOption::parse(&found)),
                Err(error) => {
                    print_error(&format!("{}: {error}\n", self.name));
                    is_invalid = true;
                }
            }
        }
        if is_invalid {
            print(&format!("\n{}", self.help()));
            return Err(self.usage_status);
        }
        if options.contains(&ScriptOption::Help) {
            print(&format!("{} - {}\n\n{}", self.name, self.summary, self.help()));
            return Err(ExitCode::OK);
        }
        if options.contains(&ScriptOption::Version) {
            print(&tool::version_text());
            return Err(ExitCode::OK);
        }
        Ok(options)
    }

    /// Prints an error and the help, and returns the exit status.
    pub(super) fn usage_error(&self, message: &str) -> ExitCode {
        print_error(&format!("error: {message}\n"));
        print(&format!("\n{}", self.help()));
        self.usage_status
    }

    fn help(&self) -> String {
        let (name, options) = (self.name, cli_help::section("Options", self.options));
        format!("Usage: {name} [OPTION...]\n{options}")
    }
}

pub(super) fn run_crm_attribute(args: &[String]) -> ExitCode {
    crate::commands::crm_attribute::run("crm_attribute", args)
}

/// The output of `crm_node -n`, which is empty if the cluster is not running.
pub(super) fn local_node_name() -> String {
    let output = Command::new("crm_node").arg("-n").stderr(Stdio::null()).output();
    let name = output.map(|output| String::from_utf8_lossy(&output.stdout).trim().to_owned());
    name.unwrap_or_default()
}
