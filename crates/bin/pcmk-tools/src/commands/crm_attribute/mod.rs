//! `crm_attribute`: queries and changes cluster options, resource and operation defaults, node
//! attributes and ticket attributes.
//!
//! Options, messages and exit statuses are those of Pacemaker 2.1.5, plus the additions of 2.1.9.

mod error;
mod options;
mod stored;
mod target;
mod transient;

use pcmk_types::FeatureSet;
use pcmk_types::codes::ExitCode;
use pcmk_types::options::resolve_names;

use crate::cib_source::{self, CibSource};
use crate::daemons::attrd::SyncPoint;
use crate::option_lists::{self, OptionTable};
use crate::output::Output;
use crate::print::{hint, print_error};
use crate::tool::{Invocation, Tool, VERBOSE_IGNORED};
use error::CrmAttributeError;
use options::{Command, CrmAttributeArgs};
use target::TargetNode;

const TOOL: &str = "crm_attribute";

pub(crate) fn run(argv0: &str, args: &[String]) -> ExitCode {
    let tool = Tool {
        argv0,
        name: TOOL,
        operands: "",
        summary: "query and change cluster options and node attributes",
        verbose_help: VERBOSE_IGNORED,
        groups: options::GROUPS,
        options: options::OPTIONS,
    };
    let Invocation { parsed, mut output } = match tool.start(args) {
        Ok(started) => started,
        Err(code) => return code,
    };
    let args = CrmAttributeArgs::parse(&parsed);
    output.set_quiet(args.quiet);
    if let Some(text) = args.usage_hint() {
        hint(text);
    }
    let code = execute(&args, &mut output).unwrap_or_else(|error| {
        output.error(&format!("{TOOL}: {error}"));
        error.exit_code()
    });
    output.finish(code)
}

/// Returns a status other than `OK` if `CIB_file` could not be written, which has been reported.
fn execute(args: &CrmAttributeArgs, output: &mut Output) -> Result<ExitCode, CrmAttributeError> {
    let wait = args.wait.as_deref().map_or(Ok(None), SyncPoint::parse)?;
    if args.promotion && args.name.is_none() {
        return Err(CrmAttributeError::NoPromotionResource);
    }
    if let Command::ListOptions(table) = &args.command {
        if table != "cluster" {
            return Err(CrmAttributeError::InvalidOptionTable(table.clone()));
        }
        option_lists::show(OptionTable::Cluster, cib_source::feature_set(TOOL), args.all, output);
        return Ok(ExitCode::OK);
    }
    let cib = CibSource::open(TOOL).map_err(|code| CrmAttributeError::Connect(code.modern()))?;
    let mut cib = cib.quiet_if_missing();
    let target = args.needs_node().then(|| TargetNode::resolve(args.node.as_deref(), &mut cib));
    let target = target.transpose()?;
    if args.command == Command::Delete && args.name.is_none() && args.pattern.is_none() {
        return Err(CrmAttributeError::NothingToDelete);
    }
    // Pacemaker 2.1.5 accepts a query with both, which is harmless.
    if args.name.is_some() && args.pattern.is_some() && args.command != Command::Query {
        return Err(CrmAttributeError::NameAndPattern);
    }
    if let Some(pattern) = args.pattern.as_deref().filter(|_| args.command != Command::Query) {
        crate::pattern::validate(pattern)?;
    }
    let result = match transient::send(args, target.as_ref(), wait, output)? {
        true => Ok(()),
        false => stored::execute(args, target.as_ref(), &mut cib, output),
    };
    // With a pattern, the changes that preceded a failure are still written.
    let written = cib.finish();
    result.map_err(CrmAttributeError::from_cib)?;
    if let Err(code) = written {
        return Ok(code.modern().exit());
    }
    warn_if_ignored(args);
    Ok(ExitCode::OK)
}

/// Warns of a cluster option that was set but needs a higher feature set than the cluster's.
fn warn_if_ignored(args: &CrmAttributeArgs) {
    if !matches!(args.command, Command::Update(_)) || args.section() != "crm_config" {
        return;
    }
    let is_set = |name: &str| (args.name.as_deref() == Some(name)).then_some(());
    let ignored_at = |feature_set| resolve_names(feature_set, is_set).1;
    // Querying the feature set costs a CIB call, so skip it for an option that every supported
    // feature set has.
    if !ignored_at(FeatureSet::LOWEST).is_empty() {
        for option in ignored_at(cib_source::feature_set(TOOL)) {
            print_error(&format!("crm_attribute: warning: {option}\n"));
        }
    }
}
