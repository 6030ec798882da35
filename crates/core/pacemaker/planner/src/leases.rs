//! [PLAN-19] Tickets that are still granted although booth's lease on them has expired.

use cib_status::{Held, Hold, Selection};
use ha_xml::NodeRef;
use pcmk_types::boolean::is_true;

use crate::reach::Constraints;

/// A grant in booth's manual mode has no lease, and its `expires` is not after the grant. But
/// booth can round that time up by a second at each of its restarts.
const DRIFT_S: i64 = 60;

/// Holds the starts and promotions that need such a ticket, because another site may have it.
pub(crate) fn holds(cib: NodeRef<'_>, constraints: &Constraints<'_>, now_s: i64) -> Vec<Hold> {
    let tickets = cib.child("status").and_then(|status| status.child("tickets"));
    let states = tickets.into_iter().flat_map(NodeRef::elements);
    let expired = states.filter_map(|state| state.xml_id().zip(expired_grant(state, now_s)));
    let hold = |(ticket, granted_s): (&str, i64), held: Held| {
        let ids = constraints.needing_ticket(ticket, held);
        (!ids.is_empty())
            .then(|| Hold::for_expired_lease(held, Selection::Only(ids), ticket, granted_s))
    };
    expired
        .flat_map(|grant| [Held::Start, Held::Promotion].map(|held| hold(grant, held)))
        .flatten()
        .collect()
}

/// The time of a ticket's grant, if its lease has expired.
fn expired_grant(state: NodeRef<'_>, now_s: i64) -> Option<i64> {
    let time = |name| state.attr(name)?.parse::<i64>().ok();
    let (granted_s, expires_s) = time("last-granted").zip(time("expires"))?;
    let is_lease = granted_s.saturating_add(DRIFT_S) < expires_s;
    (is_true(state.attr("granted")) && is_lease && expires_s < now_s).then_some(granted_s)
}

#[cfg(test)]
mod tests {
    use ha_xml::Document;
    use sched_model::{Cluster, UnpackOptions};

    use crate::{Hold, Input, Planner};

    fn options() -> UnpackOptions {
        UnpackOptions { now: 1000, ..UnpackOptions::default() }
    }

    fn input(ticket_state: &str) -> Input {
        let cib = format!(
            "<cib><configuration><nodes><node id='1' uname='n1'/></nodes><resources><primitive \
             id='free' class='lsb' type='a'/><group id='g'><primitive id='web' class='lsb' type='a'/>\
             </group><clone id='c'><meta_attributes id='m'><nvpair id='p' name='promotable' \
             value='true'/></meta_attributes><primitive id='db' class='ocf' provider='a' type='a'/>\
             </clone><bundle id='b'><podman image='i'/><network control-port='3122'/><primitive \
             id='inner' class='lsb' type='a'/></bundle></resources><constraints><rsc_ticket id='w' \
             ticket='t' rsc='inner'/>\
             <rsc_ticket id='x' ticket='t'><resource_set id='s'>\
             <resource_ref id='g'/></resource_set></rsc_ticket><rsc_ticket id='y' ticket='t' rsc='db' \
             rsc-role='Promoted'/><rsc_ticket id='z' ticket='other' rsc='free'/></constraints>\
             </configuration><status><tickets><ticket_state id='t' {ticket_state}/></tickets></status>\
             </cib>"
        );
        Planner::default().prepare(Document::parse(cib.as_bytes()).unwrap(), options())
    }

    fn held(ticket_state: &str) -> Vec<String> {
        let input = input(ticket_state);
        let holds = input.doubts.holds().iter();
        let covered = |hold: &Hold| {
            let ids =
                ["free", "web", "db", "inner"].into_iter().filter(|id| hold.resources.contains(id));
            Vec::from_iter(ids.map(|id| format!("{} {id}", hold.held.task())))
        };
        holds.flat_map(covered).collect()
    }

    #[test]
    fn an_expired_lease_holds_what_needs_the_ticket() {
        let expired = held("granted='true' last-granted='100' expires='999'");
        assert_eq!(
            expired,
            ["start web", "start inner", "promote web", "promote db", "promote inner"]
        );
    }

    #[test]
    fn a_graph_is_valid_until_the_lease_has_ended() {
        let cib = input("granted='true' last-granted='100' expires='1200'").cib;
        let cluster = Cluster::unpack_with_options(&cib, options()).unwrap();
        assert_eq!(
            scheduler::Plan::make(cluster, Default::default()).graph().settings.valid_until,
            Some(1201)
        );
    }

    #[test]
    fn other_tickets_hold_nothing() {
        for state in [
            "granted='true' last-granted='100' expires='1000'",
            "granted='true' last-granted='100' expires='160'",
            "granted='true' last-granted='100'",
            "granted='false' last-granted='100' expires='999'",
        ] {
            assert_eq!(held(state), [""; 0], "{state}");
        }
    }
}
