//! [PLAN-19] Tickets that are still granted although booth's lease on them has expired.

use cib_status::{Held, Hold, Selection};
use ha_xml::NodeRef;
use pcmk_types::boolean::is_true;

use crate::reach::Constraints;

/// Holds the starts and promotions that need such a ticket, because another site may have it.
pub(crate) fn holds(cib: NodeRef<'_>, constraints: &Constraints<'_>, now_s: i64) -> Vec<Hold> {
    let tickets = cib.child("status").and_then(|status| status.child("tickets"));
    let states = tickets.into_iter().flat_map(NodeRef::elements);
    let expired = states.filter(|state| has_expired(*state, now_s)).filter_map(NodeRef::xml_id);
    let hold = |ticket: &str, held: Held| {
        let ids = constraints.needing_ticket(ticket, held);
        (!ids.is_empty()).then(|| Hold {
            held,
            resources: Selection::Only(ids),
            node: format!("ticket {ticket}"),
            reason: format!("it needs ticket {ticket}, and booth's lease on that has expired"),
            remedy: format!(
                "Start booth at this site. If no other site can hold the ticket, run `crm_ticket \
                 -t {ticket} -D expires` instead."
            ),
        })
    };
    expired
        .flat_map(|id| [Held::Start, Held::Promotion].map(|held| hold(id, held)))
        .flatten()
        .collect()
}

/// A grant by hand, or in booth's manual mode, has no lease. It keeps an earlier `expires`, which
/// booth may have rounded up.
fn has_expired(state: NodeRef<'_>, now_s: i64) -> bool {
    let time = |name| state.attr(name)?.parse::<i64>().ok();
    let Some((granted_s, expires_s)) = time("last-granted").zip(time("expires")) else {
        return false;
    };
    is_true(state.attr("granted")) && granted_s.saturating_add(1) < expires_s && expires_s < now_s
}

#[cfg(test)]
mod tests {
    use ha_xml::Document;
    use sched_model::UnpackOptions;

    use crate::{Hold, Planner};

    /// The held actions at the time 1000.
    fn held(ticket_state: &str) -> Vec<String> {
        let cib = format!(
            "<cib><configuration><nodes><node id='1' uname='n1'/></nodes><resources><primitive \
             id='free' class='lsb' type='a'/><group id='g'><primitive id='web' class='lsb' type='a'/>\
             </group><clone id='c'><meta_attributes id='m'><nvpair id='p' name='promotable' \
             value='true'/></meta_attributes><primitive id='db' class='ocf' provider='a' type='a'/>\
             </clone></resources><constraints><rsc_ticket id='x' ticket='t'><resource_set id='s'>\
             <resource_ref id='g'/></resource_set></rsc_ticket><rsc_ticket id='y' ticket='t' rsc='c' \
             rsc-role='Promoted'/><rsc_ticket id='z' ticket='other' rsc='free'/></constraints>\
             </configuration><status><tickets><ticket_state id='t' {ticket_state}/></tickets></status>\
             </cib>"
        );
        let options = UnpackOptions { now: 1000, ..UnpackOptions::default() };
        let input = Planner::default().prepare(Document::parse(cib.as_bytes()).unwrap(), options);
        let holds = input.doubts.holds().iter();
        let covered = |hold: &Hold| {
            let ids = ["free", "web", "db"].into_iter().filter(|id| hold.resources.contains(id));
            Vec::from_iter(ids.map(|id| format!("{} {id}", hold.held.task())))
        };
        holds.flat_map(covered).collect()
    }

    #[test]
    fn an_expired_lease_holds_what_needs_the_ticket() {
        let expired = held("granted='true' last-granted='100' expires='999'");
        assert_eq!(expired, ["start web", "promote web", "promote db"]);
    }

    #[test]
    fn other_tickets_hold_nothing() {
        for state in [
            "granted='true' last-granted='100' expires='1000'",
            "granted='true' last-granted='100' expires='101'",
            "granted='true' last-granted='100'",
            "granted='false' last-granted='100' expires='999'",
        ] {
            assert_eq!(held(state), [""; 0], "{state}");
        }
    }
}
