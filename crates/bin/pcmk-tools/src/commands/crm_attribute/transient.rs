//! Changes of transient attributes, which go through the attribute manager in a running cluster.

use pcmk_proto::attrd::Update;

use super::error::CrmAttributeError;
use super::options::{Command, CrmAttributeArgs};
use super::target::TargetNode;
use crate::cib_source::CibLocation;
use crate::daemons::attrd::{self, AttrdError, SyncPoint};
use crate::output::Output;

/// Sends the change to the attribute manager. Returns false if the caller must use the CIB instead.
///
/// # Errors
/// The attribute manager refused the change, or `wait` timed out.
pub(super) fn send(
    args: &CrmAttributeArgs,
    target: Option<&TargetNode>,
    wait: Option<SyncPoint>,
    output: &mut Output,
) -> Result<bool, CrmAttributeError> {
    let is_live = CibLocation::from_environment() == CibLocation::Live;
    let value = match &args.command {
        Command::Query | Command::ListOptions(_) => return Ok(false),
        Command::Delete => None,
        Command::Update(value) => Some(value.as_str()),
    };
    let name = args.pattern.as_deref().or(args.name.as_deref());
    let Some((name, target)) = name.zip(target).filter(|_| is_live && args.is_transient()) else {
        return Ok(false);
    };
    let update = Update {
        node: Some(target.node.name.as_deref().unwrap_or(&target.name)),
        is_remote: target.node.is_remote,
        name,
        is_pattern: args.pattern.is_some(),
        value,
        set: if value.is_some() { args.set.as_deref() } else { None },
        set_type: args.set_kind,
        sync_point: wait.map(SyncPoint::wire_name),
        ..Update::default()
    };
    match attrd::update("crm_attribute", update) {
        Ok(()) => Ok(true),
        Err(error) => report(error, name, value, output).map(|()| false),
    }
}

/// Like Pacemaker, the tool continues with the CIB if the attribute manager is unavailable. One
/// that replied is running and would overwrite a direct change, so its error is final.
fn report(
    cause: AttrdError,
    name: &str,
    value: Option<&str>,
    output: &mut Output,
) -> Result<(), CrmAttributeError> {
    let (name, value) = (name.to_owned(), value.map(str::to_owned));
    let error = CrmAttributeError::Attrd { name, value, code: cause.code() };
    match cause {
        AttrdError::Reported(_) => Err(error),
        AttrdError::Unavailable(_) => {
            output.error(&format!("crm_attribute: {error}"));
            Ok(())
        }
    }
}

#[cfg(test)]
mod tests {
    use pcmk_types::codes::{ExitCode, ReturnCode};

    use super::*;
    use crate::output::{Destination, Format};

    fn status(error: AttrdError) -> Result<(), ExitCode> {
        let mut output = Output::new(Format::None, Destination::Stdout, String::new());
        report(error, "a", Some("1"), &mut output).map_err(|error| error.exit_code())
    }

    #[test]
    fn only_an_unavailable_attribute_manager_is_bypassed() {
        let (denied, timed_out, not_running) = (ReturnCode(13), ReturnCode(62), ReturnCode(111));
        assert_eq!(status(AttrdError::Reported(denied)), Err(ExitCode::INSUFFICIENT_PRIV));
        assert_eq!(status(AttrdError::Reported(timed_out)), Err(ExitCode::TIMEOUT));
        assert_eq!(status(AttrdError::Unavailable(not_running)), Ok(()));
    }
}
