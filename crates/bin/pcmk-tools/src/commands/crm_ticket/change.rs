//! The commands that change a ticket's state.

use cib_status::LEASE_END;
use ha_xml::{Document, EditError, NodeId, NodeRef};
use pcmk_proto::cib::{Call, CallOptions, Operation};
use pcmk_types::boolean::is_true;
use pcmk_types::codes::{ExitCode, ReturnCode};

use super::error::TicketError;
use super::options::CrmTicketArgs;
use super::query::{find_state, matches};
use super::tickets::{Ticket, Tickets};
use crate::cib_source::CibSource;
use crate::errno::{EINVAL, ENXIO};
use crate::output::Output;

/// Deletes a ticket's state. That revokes a granted ticket, so it then requires `--force`.
pub(super) fn cleanup(
    args: &CrmTicketArgs,
    tickets: &Tickets,
    cib: &mut CibSource,
    output: &mut Output,
) -> Result<(), TicketError> {
    let id = args.required_ticket()?;
    if !args.force && tickets.require(id)?.granted {
        warn_of_revoking(id, output);
        return Err(TicketError::Silent(ExitCode::INSUFFICIENT_PRIV));
    }
    let found = match find_state(Some(id), cib, output) {
        Err(ENXIO) => return Ok(()),
        found => found.map_err(TicketError::Cleanup)?,
    };
    // Duplicate states come inside a wrapper element, which itself matches nothing in the CIB.
    matches(&found, "ticket_state")
        .try_for_each(|state| change_status(cib, Operation::Delete, state))
        .map_err(TicketError::Cleanup)?;
    output.line(&format!("Cleaned up {id}"));
    Ok(())
}

/// Sets and deletes a ticket's attributes.
pub(super) fn change(
    args: &CrmTicketArgs,
    tickets: &Tickets,
    cib: &mut CibSource,
    output: &mut Output,
) -> Result<(), TicketError> {
    if args.set.is_empty() && args.delete.is_empty() {
        let name = args.unpaired_name.clone().filter(|name| !name.is_empty());
        let name = name.ok_or(TicketError::NoCommand)?;
        args.required_ticket()?;
        return Err(TicketError::NoValue(name));
    }
    let id = args.required_ticket()?;
    if let Some(value) = &args.unpaired_value {
        return Err(TicketError::UnpairedValue(value.clone()));
    }
    if let Some(name) = &args.unpaired_name {
        return Err(TicketError::UnpairedName(name.clone()));
    }
    if !args.force {
        refuse_grant_or_revoke(args, id, output)?;
    }
    modify(args, id, tickets.get(id), cib, output).map_err(TicketError::Modify)
}

/// Explains the risk and fails if the change would grant or revoke the ticket.
fn refuse_grant_or_revoke(
    args: &CrmTicketArgs,
    ticket: &str,
    output: &mut Output,
) -> Result<(), TicketError> {
    match args.set.get("granted") {
        Some(value) if is_true(value.as_str()) => warn_of_granting(ticket, output),
        Some(_) => warn_of_revoking(ticket, output),
        None if args.delete.iter().any(|name| name.eq_ignore_ascii_case("granted")) => {
            warn_of_revoking(ticket, output);
        }
        None => return Ok(()),
    }
    Err(TicketError::ForceRequired)
}

fn modify(
    args: &CrmTicketArgs,
    id: &str,
    before: Option<&Ticket>,
    cib: &mut CibSource,
    output: &mut Output,
) -> Result<(), ReturnCode> {
    let (mut input, is_new) = match find_state(Some(id), cib, output) {
        // Send only the changed attributes: the ticket may have been revoked since the query.
        Ok(_) if args.delete.is_empty() => (new_state(id).map_err(|_| EINVAL)?, true),
        Ok(found) => (found, false),
        Err(ENXIO) if args.set.is_empty() => return Ok(()),
        Err(ENXIO) => (new_state(id).map_err(|_| EINVAL)?, true),
        Err(code) => return Err(code),
    };
    let root = input.root();
    let state = root.descendants().last().filter(|_| is_new).unwrap_or(root).id();
    for attribute in &args.delete {
        input.remove_attr(state, attribute);
    }
    set_attributes(&mut input, state, args, before).map_err(|_| EINVAL)?;
    // A modification cannot remove an attribute, so a deletion replaces the whole element.
    let replaces = !is_new && !args.delete.is_empty();
    change_status(cib, if replaces { Operation::Replace } else { Operation::Modify }, input.root())
}

/// An empty `ticket_state` inside the elements that may be missing too.
fn new_state(name: &str) -> Result<Document, EditError> {
    let mut doc = Document::new("status")?;
    let status = doc.root().id();
    let tickets = doc.add_element(status, "tickets")?;
    let state = doc.add_element(tickets, "ticket_state")?;
    doc.set_attr(state, "id", name)?;
    Ok(doc)
}

/// Sets the requested attributes, `last-granted` if the ticket becomes granted, and the lease.
fn set_attributes(
    doc: &mut Document,
    state: NodeId,
    args: &CrmTicketArgs,
    before: Option<&Ticket>,
) -> Result<(), EditError> {
    let was_granted = before.is_some_and(|ticket| ticket.granted);
    for (name, value) in args.set.iter() {
        doc.set_attr(state, name, value)?;
        if name.eq_ignore_ascii_case("granted") && !was_granted && is_true(value.as_str()) {
            let now = crate::times::local_now().epoch_s;
            // [CTRL-90] A join revokes a grant that is not later than a revoked one.
            let previous = before.and_then(|ticket| ticket.last_granted);
            let time = previous.map_or(now, |previous| now.max(previous.saturating_add(1)));
            doc.set_attr(state, "last-granted", &time.to_string())?;
        }
    }
    if let Some(time) = lease_end(args, before) {
        doc.set_attr(state, LEASE_END, &time.to_string())?;
    }
    Ok(())
}

/// [PLAN-19] The new value of [`LEASE_END`], if the command changes it. A revocation or a grant by
/// hand ends the lease. booth's repetition of an expired grant does not.
fn lease_end(args: &CrmTicketArgs, before: Option<&Ticket>) -> Option<i64> {
    let was_granted = before.is_some_and(|ticket| ticket.granted);
    let sets_granted = args.set.get("granted").map(|value| is_true(value.as_str()));
    let expires = args.set.get("expires");

    // booth can round the present time up by a second.
    let now = crate::times::local_now().epoch_s + 1;
    let new_end = expires.and_then(|text| text.parse().ok()).filter(|time| *time > now);
    if new_end.is_some() && sets_granted.unwrap_or(was_granted) {
        return new_end;
    }

    let had_lease = before.is_some_and(|ticket| ticket.attributes.get(LEASE_END).is_some());
    let repeats_grant = was_granted && sets_granted == Some(true) && expires.is_some();
    (had_lease && sets_granted.is_some() && !repeats_grant).then_some(0)
}

fn change_status(
    cib: &mut CibSource,
    operation: Operation,
    input: NodeRef<'_>,
) -> Result<(), ReturnCode> {
    let call = Call::new(operation).with(CallOptions::SYNC_CALL);
    cib.execute(Call { section: Some("status"), data: Some(input), ..call })
}

fn warn_of_granting(ticket: &str, output: &mut Output) {
    let risk = format!(
        "This command cannot help you verify whether '{ticket}' has been already granted elsewhere.\n"
    );
    warn(&risk, "grant", &format!("'{ticket}' to"), output);
}

fn warn_of_revoking(ticket: &str, output: &mut Output) {
    let risk = format!(
        "Revoking '{ticket}' can trigger the specified 'loss-policy'(s) relating to '{ticket}'.\n\n\
         You can check that with:\n\
         crm_ticket --ticket {ticket} --constraints\n\n\
         Otherwise before revoking '{ticket}', you may want to make '{ticket}' standby with:\n\
         crm_ticket --ticket {ticket} --standby\n\n"
    );
    warn(&risk, "revoke", &format!("'{ticket}' from"), output);
}

/// As in Pacemaker 2.1.5, text output has the warning on standard output. XML has it as an error.
fn warn(risk: &str, verb: &str, object: &str, output: &mut Output) {
    let text = format!(
        "{risk}If you really want to {verb} {object} this site now, and you know what you are doing,\n\
         please specify --force."
    );
    if output.is_xml() { output.error(&text) } else { output.line(&text) }
}
