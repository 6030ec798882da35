//! `crm_master`: queries or changes a promotion score, which is permanent unless `--lifetime`
//! is given.

use cli_help::Opt;
use pcmk_types::codes::ExitCode;

use super::script::{
    ATTR_ID, ATTR_VALUE, DELETE_ATTR, GET_VALUE, HELP, ID, NODE, OLD_QUIET, QUIET, Script,
    ScriptOption, UNAME, VERBOSE, VERSION, run_crm_attribute,
};

const OPTIONS: &[Opt] = &[
    HELP,
    VERSION,
    VERBOSE,
    QUIET,
    OLD_QUIET,
    Opt::new("query", 'G', "Print the promotion score (the default command)"),
    Opt::new("update", 'v', "Set the promotion score").takes("SCORE"),
    Opt::new("delete", 'D', "Delete the promotion score"),
    NODE,
    Opt::new(
        "lifetime",
        'l',
        "Use the permanent (forever) or transient (reboot) score (default: forever)",
    )
    .takes("LIFETIME"),
    ID,
    Opt::new("resource", 'r', "Resource to act on (default: the calling agent's resource)")
        .takes("RESOURCE"),
    UNAME,
    GET_VALUE,
    DELETE_ATTR,
    ATTR_VALUE,
    ATTR_ID,
];

const SCRIPT: Script = Script {
    name: "crm_master",
    summary: "query or set a promotion score (deprecated; use crm_attribute --promotion)",
    options: OPTIONS,
    usage_status: ExitCode::ERROR,
};

pub(crate) fn run(_argv0: &str, args: &[String]) -> ExitCode {
    let options = match SCRIPT.parse(args) {
        Ok(options) => options,
        Err(code) => return code,
    };
    let mut resource = std::env::var("OCF_RESOURCE_INSTANCE").unwrap_or_default();
    // crm_attribute uses the last lifetime, so the user's own overrides this one.
    let mut forwarded = vec!["--lifetime=forever".to_owned()];
    for option in options {
        match option {
            ScriptOption::Resource(id) => resource = id,
            option => forwarded.extend(option.to_crm_attribute()),
        }
    }
    if resource.is_empty() {
        return SCRIPT.usage_error("No resource specified");
    }
    forwarded.insert(0, format!("--name=master-{resource}"));
    run_crm_attribute(&forwarded)
}
