//! `crm_standby`: queries or changes a node's `standby` attribute.
//!
//! Without `--lifetime`, an update is permanent, a query prefers the permanent attribute to the
//! transient one, and a deletion removes both.

use cli_help::Opt;
use pcmk_types::boolean::parse_boolean;
use pcmk_types::codes::ExitCode;

use super::script::{
    ATTR_ID, ATTR_VALUE, DELETE_ATTR, GET_VALUE, HELP, ID, NODE, OLD_QUIET, QUIET, Script,
    ScriptOption, UNAME, VERBOSE, VERSION, local_node_name, run_crm_attribute,
};
use crate::print::print_error;

const OPTIONS: &[Opt] = &[
    HELP,
    VERSION,
    VERBOSE,
    QUIET,
    OLD_QUIET,
    Opt::new("query", 'G', "Print the node's standby setting (the default command)"),
    Opt::new("update", 'v', "Put the node in standby (on) or take it out (off)").takes("VALUE"),
    Opt::new("delete", 'D', "Delete the node's standby setting, which ends standby"),
    NODE,
    Opt::new(
        "lifetime",
        'l',
        "Use only the permanent (forever) or transient (reboot) setting; --update defaults to \
         forever",
    )
    .takes("LIFETIME"),
    ID,
    UNAME,
    GET_VALUE,
    DELETE_ATTR,
    ATTR_VALUE,
    ATTR_ID,
];

const SCRIPT: Script = Script {
    name: "crm_standby",
    summary: "query or change a node's standby mode",
    options: OPTIONS,
    usage_status: ExitCode::ERROR,
};

const PERMANENT: &str = "--lifetime=forever";
const TRANSIENT: &str = "--lifetime=reboot";

#[derive(Clone, Copy)]
enum Command {
    Query,
    Update,
    Delete,
}

struct CrmStandbyArgs {
    /// The last command on the command line.
    command: Command,
    has_lifetime: bool,
    /// The arguments for `crm_attribute`, which include the command.
    forwarded: Vec<String>,
}

impl CrmStandbyArgs {
    fn new(options: Vec<ScriptOption>) -> Self {
        let (mut command, mut has_lifetime) = (Command::Query, false);
        let mut node = String::new();
        let mut forwarded = vec!["--name=standby".to_owned()];
        for option in options {
            match option {
                ScriptOption::Node(name) => {
                    node = name;
                    continue;
                }
                ScriptOption::Query => command = Command::Query,
                ScriptOption::Update(ref value) => {
                    warn_if_not_boolean(value);
                    command = Command::Update;
                }
                ScriptOption::Delete => command = Command::Delete,
                ScriptOption::Lifetime(_) => has_lifetime = true,
                _ => {}
            }
            forwarded.extend(option.to_crm_attribute());
        }
        if node.is_empty() {
            node = local_node_name();
        }
        forwarded.insert(0, format!("--node={node}"));
        Self { command, has_lifetime, forwarded }
    }
}

/// An empty `--node`, as from an unset shell variable, would select the local node.
fn changes_unnamed_node(options: &[ScriptOption]) -> bool {
    options.iter().any(|it| matches!(it, ScriptOption::Node(name) if name.is_empty()))
        && options.iter().any(|it| matches!(it, ScriptOption::Update(_) | ScriptOption::Delete))
}

fn warn_if_not_boolean(value: &str) {
    if parse_boolean(value).is_none() {
        print_error(&format!(
            "crm_standby: Warning: '{value}' is not a boolean, so it counts as off. For standby, use on\n"
        ));
    }
}

pub(crate) fn run(_argv0: &str, args: &[String]) -> ExitCode {
    let args = match SCRIPT.parse(args) {
        Ok(options) if changes_unnamed_node(&options) => {
            return SCRIPT
                .usage_error("--node is empty. To change the local node, omit that option");
        }
        Ok(options) => CrmStandbyArgs::new(options),
        Err(code) => return code,
    };
    let run_with = |extra: &[&str]| {
        let extra = extra.iter().copied().map(str::to_owned);
        run_crm_attribute(&args.forwarded.iter().cloned().chain(extra).collect::<Vec<_>>())
    };
    let query_silently = |lifetime| run_with(&[lifetime, "--query", "--output-as=none"]);
    match args.command {
        _ if args.has_lifetime => run_with(&[]),
        Command::Update => run_with(&[PERMANENT]),
        Command::Delete => {
            let (permanent, transient) = (run_with(&[PERMANENT]), run_with(&[TRANSIENT]));
            let transient_is_unset = || query_silently(TRANSIENT) == ExitCode::NOSUCH;
            standby_deletion_status(permanent, transient, transient_is_unset)
        }
        // For the scheduler, a transient setting overrides the permanent one.
        Command::Query
            if query_silently(PERMANENT) == ExitCode::OK
                && query_silently(TRANSIENT) != ExitCode::OK =>
        {
            run_with(&[PERMANENT])
        }
        Command::Query => run_with(&[TRANSIENT, "--default=off"]),
    }
}

/// The first failure of the two deletions. The attribute manager refuses a user who may write only
/// the configuration even if there is no transient setting, but then standby has ended anyway.
fn standby_deletion_status(
    permanent: ExitCode,
    transient: ExitCode,
    transient_is_unset: impl FnOnce() -> bool,
) -> ExitCode {
    if permanent != ExitCode::OK {
        return permanent;
    }
    let is_harmless_refusal = transient == ExitCode::INSUFFICIENT_PRIV && transient_is_unset();
    if is_harmless_refusal { ExitCode::OK } else { transient }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_counts_only_if_there_is_a_transient_setting() {
        let (ok, refused) = (ExitCode::OK, ExitCode::INSUFFICIENT_PRIV);
        assert_eq!(standby_deletion_status(ok, refused, || true), ok);
        assert_eq!(standby_deletion_status(ok, refused, || false), refused);
        assert_eq!(standby_deletion_status(refused, ok, || true), refused);
    }
}
