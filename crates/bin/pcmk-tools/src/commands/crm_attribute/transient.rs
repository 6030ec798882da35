//! Changes of transient attributes, which go through the attribute manager in a running cluster.

use pcmk_proto::attrd::Update;

use super::{Action, Asked, End};
use crate::cib_source::Place;
use crate::daemons::{self, AttrdError};
use crate::nodes;
use crate::output::Output;

/// Sends the change to the attribute manager. Returns false if the caller must use the CIB instead.
///
/// # Errors
/// The attribute manager refused the change, or `wait` timed out.
pub(super) fn send(
    asked: &Asked,
    node: Option<&(String, nodes::Node)>,
    wait: Option<&str>,
    output: &mut Output,
) -> Result<bool, End> {
    let in_file = Place::of_environment() != Place::Live;
    let value = match &asked.action {
        Action::Query | Action::List(_) => return Ok(false),
        Action::Delete => None,
        Action::Update(value) => Some(value.as_str()),
    };
    let name = asked.pattern.as_deref().or(asked.name.as_deref());
    let (Some(name), Some((uname, node)), true, false) =
        (name, node, asked.is_transient(), in_file)
    else {
        return Ok(false);
    };
    let attribute = Update {
        node: Some(node.name.as_deref().unwrap_or(uname)),
        is_remote: node.is_remote,
        name,
        is_pattern: asked.pattern.is_some(),
        value,
        set: if value.is_some() { asked.set.as_deref() } else { None },
        set_type: asked.set_kind,
        sync_point: wait,
        ..Update::default()
    };
    match daemons::set_transient("crm_attribute", attribute) {
        Ok(()) => Ok(true),
        Err(error) => report(error, name, value, output).map(|()| false),
    }
}

/// Like Pacemaker, the tool continues with the CIB if the attribute manager is unavailable. One
/// that replied is running and would overwrite a direct change, so its error is final.
fn report(
    error: AttrdError,
    name: &str,
    value: Option<&str>,
    output: &mut Output,
) -> Result<(), End> {
    let code = error.code();
    let (value, text, number) = (value.unwrap_or("(null)"), code.text(), code.0);
    let why = format!("Could not update {name}={value}: {text} ({number})");
    match error {
        AttrdError::Reported(_) => Err((code.exit(), why)),
        AttrdError::Unavailable(_) => {
            output.error(&format!("crm_attribute: {why}"));
            Ok(())
        }
    }
}

#[cfg(test)]
mod tests {
    use pcmk_types::codes::{ExitCode, ReturnCode};

    use super::*;
    use crate::output::{Format, Target};

    fn status(error: AttrdError) -> Result<(), ExitCode> {
        let mut output = Output::new(Format::None, Target::Standard, String::new());
        report(error, "a", Some("1"), &mut output).map_err(|(code, _)| code)
    }

    #[test]
    fn only_an_unavailable_attribute_manager_is_bypassed() {
        let (denied, timed_out, not_running) = (ReturnCode(13), ReturnCode(62), ReturnCode(111));
        assert_eq!(status(AttrdError::Reported(denied)), Err(ExitCode::INSUFFICIENT_PRIV));
        assert_eq!(status(AttrdError::Reported(timed_out)), Err(ExitCode::TIMEOUT));
        assert_eq!(status(AttrdError::Unavailable(not_running)), Ok(()));
    }
}
