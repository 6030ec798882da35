//! Changes of a ticket's state.

use ha_xml::{Document, EditError, NodeId, NodeRef};
use pcmk_proto::cib::{Call, CallOptions};
use pcmk_types::boolean::is_true;
use pcmk_types::codes::{ExitCode, ReturnCode};

use crate::attributes::ENXIO;
use crate::cib_source::CibSource;
use crate::output::Output;

use super::tickets::Tickets;
use super::{Asked, End, each, state, unknown};

const EINVAL: ReturnCode = ReturnCode(22);

/// Forgets a ticket.
pub(super) fn cleanup(
    asked: &Asked,
    tickets: &Tickets,
    cib: &mut CibSource,
    output: &mut Output,
) -> Result<(), End> {
    let name = asked.ticket()?;
    if !asked.force && tickets.get(name).ok_or_else(|| unknown(name))?.granted {
        warn_of_revoking(name, output);
        return Err(End { code: ExitCode::INSUFFICIENT_PRIV, message: None });
    }
    let found = match state(Some(name), cib, output) {
        Ok(found) => found,
        Err(ENXIO) => return Ok(()),
        Err(code) => return Err(End::because("Could not clean up ticket", code)),
    };
    // Duplicate states come inside a wrapper element, which itself matches nothing in the CIB.
    let done = each(&found, "ticket_state").try_for_each(|state| call(cib, "cib_delete", state));
    done.map_err(|code| End::because("Could not clean up ticket", code))?;
    output.line(&format!("Cleaned up {name}"));
    Ok(())
}

/// Sets and deletes attributes.
pub(super) fn change(
    asked: &Asked,
    tickets: &Tickets,
    cib: &mut CibSource,
    output: &mut Output,
) -> Result<(), End> {
    let name = asked.ticket()?;
    if let Some(value) = &asked.value {
        let what = format!("Must supply attribute name with -S for -v {value}");
        return Err(End::usage(what));
    }
    if let Some(attribute) = &asked.name {
        return Err(End::usage(format!("Must supply attribute value with -v for -S {attribute}")));
    }
    if !asked.force && !is_harmless(asked, name, output) {
        return Err(End::new(ExitCode::INSUFFICIENT_PRIV, "Ticket modification not allowed"));
    }
    let was_granted = tickets.get(name).is_some_and(|ticket| ticket.granted);
    let done = modify(asked, name, was_granted, cib, output);
    done.map_err(|code| End::because("Could not modify ticket", code))
}

/// Whether nothing is granted or revoked; if it is, says what that means.
fn is_harmless(asked: &Asked, ticket: &str, output: &mut Output) -> bool {
    match asked.set.get("granted") {
        Some(value) if is_true(value.as_str()) => warn_of_granting(ticket, output),
        Some(_) => warn_of_revoking(ticket, output),
        None if asked.delete.iter().any(|name| name.eq_ignore_ascii_case("granted")) => {
            warn_of_revoking(ticket, output);
        }
        None => return true,
    }
    false
}

fn modify(
    asked: &Asked,
    name: &str,
    was_granted: bool,
    cib: &mut CibSource,
    output: &mut Output,
) -> Result<(), ReturnCode> {
    let (mut input, is_new) = match state(Some(name), cib, output) {
        // What was read is not written back: the ticket may have been revoked meanwhile.
        Ok(_) if asked.delete.is_empty() => (new_state(name).map_err(|_| EINVAL)?, true),
        Ok(found) => (found, false),
        Err(ENXIO) if asked.set.is_empty() => return Ok(()),
        Err(ENXIO) => (new_state(name).map_err(|_| EINVAL)?, true),
        Err(code) => return Err(code),
    };
    let root = input.root();
    let deepest = root.descendants().last().filter(|_| is_new).unwrap_or(root).id();
    for attribute in &asked.delete {
        input.remove_attr(deepest, attribute);
    }
    fill(&mut input, deepest, asked, was_granted).map_err(|_| EINVAL)?;
    // What goes goes only with a whole new element.
    let replaces = !is_new && !asked.delete.is_empty();
    call(cib, if replaces { "cib_replace" } else { "cib_modify" }, input.root())
}

fn new_state(name: &str) -> Result<Document, EditError> {
    let mut doc = Document::new("status")?;
    let status = doc.root().id();
    let tickets = doc.add_element(status, "tickets")?;
    let state = doc.add_element(tickets, "ticket_state")?;
    doc.set_attr(state, "id", name)?;
    Ok(doc)
}

fn fill(
    doc: &mut Document,
    state: NodeId,
    asked: &Asked,
    was_granted: bool,
) -> Result<(), EditError> {
    for (name, value) in asked.set.iter() {
        doc.set_attr(state, name, value)?;
        if name.eq_ignore_ascii_case("granted") && !was_granted && is_true(value.as_str()) {
            let now = host::now().wall.0.div_euclid(1_000_000_000);
            doc.set_attr(state, "last-granted", &now.to_string())?;
        }
    }
    Ok(())
}

fn call(cib: &mut CibSource, operation: &str, input: NodeRef<'_>) -> Result<(), ReturnCode> {
    let (section, input, options) = (Some("status"), Some(input), CallOptions::SYNC_CALL);
    let reply = cib.call(Call { section, data: input, options, ..Call::new(operation) });
    if reply.code.0 < 0 { Err(reply.code.modern()) } else { Ok(()) }
}

fn warn_of_granting(ticket: &str, output: &mut Output) {
    let known = format!(
        "This command cannot help you verify whether '{ticket}' has been already granted elsewhere.\n"
    );
    warn(&known, "grant", &format!("'{ticket}' to"), output);
}

fn warn_of_revoking(ticket: &str, output: &mut Output) {
    let consequence = format!(
        "Revoking '{ticket}' can trigger the specified 'loss-policy'(s) relating to '{ticket}'.\n\n\
         You can check that with:\n\
         crm_ticket --ticket {ticket} --constraints\n\n\
         Otherwise before revoking '{ticket}', you may want to make '{ticket}' standby with:\n\
         crm_ticket --ticket {ticket} --standby\n\n"
    );
    warn(&consequence, "revoke", &format!("'{ticket}' from"), output);
}

/// For people a part of the answer, as in 2.1.5; for programs a mistake.
fn warn(why: &str, what: &str, where_from: &str, output: &mut Output) {
    let text = format!(
        "{why}If you really want to {what} {where_from} this site now, and you know what you are doing,\n\
         please specify --force."
    );
    if output.is_xml() { output.error(&text) } else { output.line(&text) }
}
