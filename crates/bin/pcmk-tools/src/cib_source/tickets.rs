//! Keeps the replacement of a whole CIB from restoring an outdated state of the tickets. Another
//! site may hold a ticket that was granted when the copy was made.

use ha_xml::{Document, EditError, NodeRef};
use pcmk_types::boolean::is_true;

use crate::output::Output;

/// Gives `replacement` the tickets of the `live` CIB, and warns of each state in it that is ignored.
pub(super) fn keep_tickets(
    tool: &str,
    replacement: &mut Document,
    live: NodeRef<'_>,
    output: &mut Output,
) -> Result<(), EditError> {
    let none = Document::new("tickets")?;
    let live = live.child("status").and_then(|it| it.child("tickets")).unwrap_or(none.root());
    let ended = drop_ended_grants(replacement, live)?;
    for id in ended.into_iter().chain(keep_states(replacement, live)?) {
        output.error(&format!(
            "{tool}: warning: Ignoring the state of ticket {id} in the input, which differs from \
             the cluster's. Use crm_ticket to change it"
        ));
    }
    Ok(())
}

/// Removes the earlier grants of tickets that `live` lacks, as after a restart of the cluster, and
/// returns their IDs. A state without `last-granted` was written by hand, and is no earlier grant.
fn drop_ended_grants(
    replacement: &mut Document,
    live: NodeRef<'_>,
) -> Result<Vec<String>, EditError> {
    let tickets = replacement.root().child("status").and_then(|status| status.child("tickets"));
    let grants = tickets
        .into_iter()
        .flat_map(NodeRef::elements)
        .filter(|state| is_true(state.attr("granted")) && state.attr("last-granted").is_some());
    let grants = grants.filter_map(|state| Some((state.id(), state.xml_id()?.to_owned())));
    let ended =
        Vec::from_iter(grants.filter(|(_, id)| live.child_with_id("ticket_state", id).is_none()));
    ended.into_iter().map(|(state, id)| replacement.remove(state).map(|_| id)).collect()
}

/// Gives `replacement` the state of each ticket that `live` has. Returns the IDs of the tickets
/// that it would have granted, revoked, activated or put in standby.
fn keep_states(replacement: &mut Document, live: NodeRef<'_>) -> Result<Vec<String>, EditError> {
    let mut differing = Vec::new();
    let Some(status) = replacement.root().child("status").map(NodeRef::id) else {
        return Ok(differing);
    };
    for state in live.elements().filter(|state| state.is("ticket_state")) {
        let Some(id) = state.xml_id() else { continue };
        let tickets = match replacement.node(status).child("tickets").map(NodeRef::id) {
            Some(tickets) => tickets,
            None => replacement.add_element(status, "tickets")?,
        };
        let copy = replacement.node(tickets).child_with_id("ticket_state", id);
        let is_set = |it: Option<NodeRef<'_>>, name| is_true(it.and_then(|it| it.attr(name)));
        let differs = |name| is_set(copy, name) != is_set(Some(state), name);
        differing.extend((differs("granted") || differs("standby")).then(|| id.to_owned()));
        let copy = copy.map(NodeRef::id);
        replacement.insert_copy(tickets, copy, state)?;
        if let Some(copy) = copy {
            replacement.remove(copy)?;
        }
    }
    Ok(differing)
}

#[cfg(test)]
mod tests {
    use ha_xml::Form;

    use super::*;

    #[test]
    fn a_known_ticket_keeps_its_state() {
        let state = |id, granted| format!("<ticket_state id=\"{id}\" granted=\"{granted}\"/>");
        let cib = |states: &str| format!("<cib><status><tickets>{states}</tickets></status></cib>");
        let live = format!("<tickets>{}{}</tickets>", state("a", false), state("b", true));
        let live = Document::parse(live.as_bytes()).unwrap();
        let old = cib(&(state("a", true) + &state("new", true)));
        let mut replacement = Document::parse(old.as_bytes()).unwrap();
        assert_eq!(keep_states(&mut replacement, live.root()).unwrap(), ["a", "b"]);
        let expected = cib(&(state("a", false) + &state("new", true) + &state("b", true)));
        assert_eq!(replacement.to_text(Form::UNFORMATTED), expected);
        assert!(keep_states(&mut replacement, live.root()).unwrap().is_empty());
    }

    #[test]
    fn a_grant_from_before_a_restart_is_not_restored() {
        let cib = |states: &str| format!("<cib><status><tickets>{states}</tickets></status></cib>");
        let written = "<ticket_state id=\"new\" granted=\"true\"/>";
        let old = cib(&format!("<ticket_state id='a' granted='true' last-granted='5'/>{written}"));
        let mut replacement = Document::parse(old.as_bytes()).unwrap();
        let live = Document::new("tickets").unwrap();
        assert_eq!(drop_ended_grants(&mut replacement, live.root()).unwrap(), ["a"]);
        assert_eq!(replacement.to_text(Form::UNFORMATTED), cib(written));
    }
}
