//! Executes an operation on the CIB, and prints its reply.

use ha_xml::xpath::XPath;
use ha_xml::{Document, EditError, Form, NodeRef};
use pcmk_proto::cib::{Call, CallOptions, Operation, Reply};
use pcmk_types::codes::{ExitCode, LegacyCode, ReturnCode};
use schema::{UpgradeError, UpgradeReport};

use super::error::CibadminError;
use super::options::Modifiers;
use super::{access, only_records};
use crate::cib_source::{CibSource, keep_status};
use crate::errno::{EINVAL, ENXIO};
use crate::output::Output;
use crate::schemas::{self, Validation};

/// Returns the exit status for the CIB's reply, which may be a refusal.
pub(super) fn execute(
    operation: Operation,
    modifiers: &Modifiers,
    mut input: Option<Document>,
    output: &mut Output,
) -> Result<ExitCode, CibadminError> {
    // With --show-access, --user names the user whose access is shown. The query itself must not be
    // filtered by that user's ACLs.
    let user = modifiers.user.as_deref();
    let shows_access = modifiers.show_access.is_some() && modifiers.input.is_none();
    if shows_access {
        access::check_caller(modifiers.force, output)?;
        user.ok_or(CibadminError::NoAccessUser)?;
    }
    let mut cib = CibSource::open("cibadmin").map_err(CibadminError::Connect)?;
    cib.set_timeout(modifiers.timeout());
    if let (Operation::Replace, Some(input)) = (operation, &mut input) {
        add_missing_status(input)?;
        let is_whole =
            input.root().is("cib") && modifiers.section.as_deref().is_none_or(|it| it == "all");
        if is_whole {
            keep_status("cibadmin", &mut cib, input, output)?;
        }
    }
    let call = Call {
        host: modifiers.host.as_deref(),
        section: modifiers.section.as_deref(),
        data: input.as_ref().map(Document::root),
        options: modifiers.call_options,
        user: user.filter(|_| !shows_access),
        ..Call::new(operation)
    };
    // `--delete-all` always needs `--force`, so that option shows no consent there.
    if !modifiers.force || call.options.contains(CallOptions::MULTIPLE) {
        only_records::check(&mut cib, call)?;
    }
    let preview = if operation == Operation::Upgrade { upgrade_copy(&mut cib, call) } else { None };
    let reply = cib.call(call);
    // The conversion to schema 4.0 changes behaviour, so its notes do not need `--verbose`.
    if let Some(Ok(report)) = preview.filter(|_| reply.code.0 >= 0)
        && (modifiers.call_options.contains(CallOptions::VERBOSE)
            || report.to == Some(schema::Version::V4_0))
    {
        for note in &report.notes {
            output.error(&format!("cibadmin: {note}"));
        }
    }
    if reply.code.0 < 0 && modifiers.has_xpath() {
        explain_xpath(operation, modifiers, reply.code.modern(), cib.is_live(), output);
    }
    // Pacemaker's cibadmin words a failure differently if the reply arrives as an event.
    let is_async = cib.is_live() && !modifiers.call_options.contains(CallOptions::SYNC_CALL);
    let code = if is_async {
        report_async_reply(operation, modifiers, &reply, output)
    } else {
        let code = report_sync_result(operation, &reply, &mut cib, call, output);
        match (modifiers.show_access, reply.output()) {
            (Some(style), Some(result)) => access::print(style, user, result, output)?,
            (None, Some(result)) => print_result(modifiers, result, output),
            (_, None) => {}
        }
        code
    };
    Ok(match cib.finish() {
        Err(write_error) if code == ExitCode::OK => write_error.modern().exit(),
        Ok(()) | Err(_) => code,
    })
}

/// A replacement for the whole CIB needs a status section, even if that is empty.
fn add_missing_status(input: &mut Document) -> Result<(), EditError> {
    if input.root().is("cib") && input.root().child("status").is_none() {
        let root = input.root().id();
        input.add_element(root, "status")?;
    }
    Ok(())
}

/// Prints what is wrong with the XPath of a failed request. The CIB manager sends only a code, and
/// "no match" is also the code for an invalid expression.
fn explain_xpath(
    operation: Operation,
    modifiers: &Modifiers,
    code: ReturnCode,
    is_live: bool,
    output: &mut Output,
) {
    let removes = matches!(operation, Operation::Delete | Operation::Replace);
    let reason = match XPath::parse(modifiers.section.as_deref().unwrap_or_default()) {
        Err(error) if is_live || code == ENXIO => format!("invalid XPath: {error}"),
        Ok(xpath) if is_live && removes && code == EINVAL && !xpath.selects_only_elements() => {
            "only elements can be deleted or replaced, not attributes, text or comments".to_owned()
        }
        Ok(_) | Err(_) => return,
    };
    output.error(&format!("cibadmin: {reason}"));
}

fn report_async_reply(
    operation: Operation,
    modifiers: &Modifiers,
    reply: &Reply,
    output: &mut Output,
) -> ExitCode {
    let code = reply.code.modern();
    if code == ReturnCode::SCHEMA_UNCHANGED {
        return report_upgrade_unnecessary(output);
    }
    if code != ReturnCode::OK {
        output.error(&format!("Call {} failed: {}", operation.name(), code.text()));
    }
    if let Some(result) = reply.output() {
        print_result(modifiers, result, output);
    }
    code.exit()
}

/// Prints why a synchronous call failed, if it did. The caller prints the reply's XML.
fn report_sync_result(
    operation: Operation,
    reply: &Reply,
    cib: &mut CibSource,
    call: Call<'_>,
    output: &mut Output,
) -> ExitCode {
    if reply.code.0 >= 0 {
        return ExitCode::OK;
    }
    let code = reply.code.modern();
    let is_upgrade = operation == Operation::Upgrade;
    if code == ReturnCode::SCHEMA_UNCHANGED && is_upgrade {
        return report_upgrade_unnecessary(output);
    }
    let subject = if output.is_xml() { "cibadmin: CIB API call" } else { "Call" };
    output.error(&format!("{subject} failed: {}", code.text()));
    if code == ReturnCode::SCHEMA_VALIDATION && is_upgrade {
        if let Some(Err(error)) = upgrade_copy(cib, call) {
            output.error(&format!("cibadmin: {error}"));
        }
    } else if code == ReturnCode::SCHEMA_VALIDATION
        && let Some(refused) = reply.output()
        && let Validation::Invalid(violations) = schemas::validate(&Document::from_node(refused))
    {
        violations.iter().for_each(|violation| output.error(&violation.to_string()));
    }
    code.exit()
}

fn report_upgrade_unnecessary(output: &mut Output) -> ExitCode {
    output.info(&format!("Upgrade unnecessary: {}", ReturnCode::SCHEMA_UNCHANGED.text()));
    ExitCode::OK
}

/// The reply to an upgrade is only a code. Upgrading a copy of the CIB shows what is dropped, or why
/// the upgrade fails. Returns `None` if the CIB cannot be read.
fn upgrade_copy(
    cib: &mut CibSource,
    call: Call<'_>,
) -> Option<Result<UpgradeReport, UpgradeError>> {
    let query = Call { operation: Operation::Query.name(), data: None, section: None, ..call };
    let reply = cib.call(query);
    let code = reply.code;
    let mut copy = reply.into_output().filter(|_| code == LegacyCode(0))?;
    let newest = schemas::newest_for(copy.root());
    Some(schema::upgrade(&mut copy, newest))
}

/// Prints the reply's XML. With `--node-path`, text output has only the path of each match, which
/// the reply gives as its ID.
fn print_result(modifiers: &Modifiers, result: NodeRef<'_>, output: &mut Output) {
    if output.is_xml() || !modifiers.call_options.contains(CallOptions::XPATH_ADDRESS) {
        return output.embedded("output", &result.to_text(Form::FORMATTED));
    }
    if result.name().eq_ignore_ascii_case("xpath-query") {
        result.elements().for_each(|found| print_result(modifiers, found, output));
    } else if let Some(path) = result.xml_id() {
        output.line(path);
    }
}
