//! [PLAN-19] Tickets that are still granted although booth's lease on them has expired.

use cib_status::{Held, Hold, Selection, Subject, TicketState, lease_remedy};
use ha_xml::NodeRef;
use sansio::mutant;

use crate::reach::Constraints;

/// Holds the starts and promotions that need such a ticket, because another site may have it.
pub(crate) fn holds(cib: NodeRef<'_>, constraints: &Constraints<'_>, now_s: i64) -> Vec<Hold> {
    let tickets = cib.child("status").and_then(|status| status.child("tickets"));
    let states = tickets.into_iter().flat_map(NodeRef::elements);
    let expired = states.filter(|it| TicketState(*it).lease_end_s().is_some_and(|end| end < now_s));
    let mut holds = Vec::new();
    for ticket in expired.filter_map(NodeRef::xml_id) {
        for held in [Held::Start, Held::Promotion] {
            let ids = constraints.needing_ticket(ticket, held);
            let is_missed = mutant::active("PLAN-19/remove")
                || held == Held::Promotion && mutant::active("PLAN-19/weaken");
            holds.extend((!ids.is_empty() && !is_missed).then(|| Hold {
                held,
                resources: Selection::Only(ids),
                subject: Subject::Ticket(ticket.to_owned()),
                reason: format!("it needs ticket {ticket}, whose lease from booth has expired"),
                remedy: lease_remedy(ticket),
            }));
        }
    }
    holds
}

#[cfg(test)]
pub(crate) mod tests {
    use ha_xml::Document;
    use sched_model::{Cluster, UnpackOptions};

    use crate::{Hold, Input, Planner};

    fn options() -> UnpackOptions {
        UnpackOptions { now: 1000, ..UnpackOptions::default() }
    }

    fn input(ticket_state: &str) -> Input {
        let cib = format!(
            "<cib have-quorum='1'><configuration><crm_config><cluster_property_set id='o'><nvpair \
             id='f' name='stonith-enabled' value='false'/></cluster_property_set></crm_config>\
             <nodes><node id='1' uname='n1'/></nodes><resources><primitive \
             id='free' class='lsb' type='a'/><group id='g'><primitive id='web' class='lsb' type='a'/>\
             </group><clone id='c'><meta_attributes id='m'><nvpair id='p' name='promotable' \
             value='true'/></meta_attributes><primitive id='db' class='ocf' provider='a' type='a'/>\
             </clone><clone id='d'><meta_attributes id='n'><nvpair id='q' name='promotable' \
             value='true'/></meta_attributes><primitive id='strict' class='ocf' provider='a' type='a'/>\
             </clone><bundle id='b'><podman image='i'/><network control-port='3122'/><primitive \
             id='inner' class='lsb' type='a'/></bundle></resources><constraints><rsc_ticket id='w' \
             ticket='t' rsc='inner'/>\
             <rsc_ticket id='x' ticket='t'><resource_set id='s'>\
             <resource_ref id='g'/></resource_set></rsc_ticket><rsc_ticket id='y' ticket='t' rsc='db' \
             rsc-role='Promoted'/><rsc_ticket id='v' ticket='t' rsc='d' rsc-role='Promoted' \
             loss-policy='stop'/><rsc_ticket id='z' ticket='other' rsc='free'/></constraints>\
             </configuration><status><node_state id='1' uname='n1' in_ccm='5' crmd='5' join='member' \
             expected='member'/><tickets><ticket_state id='t' {ticket_state}/></tickets></status>\
             </cib>"
        );
        Planner::default().prepare(Document::parse(cib.as_bytes()).unwrap(), options())
    }

    fn held(ticket_state: &str) -> Vec<String> {
        let input = input(ticket_state);
        let holds = input.doubts.holds().iter();
        let covered = |hold: &Hold| {
            let ids = ["free", "web", "db", "inner", "strict"]
                .into_iter()
                .filter(|id| hold.resources.contains(id));
            Vec::from_iter(ids.map(|id| format!("{} {id}", hold.held.task())))
        };
        holds.flat_map(covered).collect()
    }

    #[test]
    pub(crate) fn an_expired_lease_holds_what_needs_the_ticket() {
        let expired = held("granted='true' lease-end='999'");
        assert_eq!(
            expired.join(", "),
            "start web, start inner, start strict, promote web, promote db, promote inner, \
             promote strict"
        );
    }

    #[test]
    fn a_graph_is_valid_until_the_lease_has_ended() {
        let cib = input("granted='true' lease-end='1200'").cib;
        let cluster = Cluster::unpack_with_options(&cib, options()).unwrap();
        assert_eq!(
            scheduler::Plan::make(cluster, Default::default()).graph().settings.valid_until,
            Some(1201)
        );
    }

    #[test]
    fn a_held_action_names_the_ticket() {
        let cib = input("granted='true' lease-end='999'").cib;
        let cluster = Cluster::unpack_with_options(&cib, options()).unwrap();
        let plan = scheduler::Plan::make(cluster, Default::default());
        let mut reasons = plan.actions.latest_first().map(|it| plan.actions[it].reason.as_deref());
        assert!(reasons.any(|it| it == Some("expired ticket t")));
    }

    #[test]
    fn other_tickets_hold_nothing() {
        for state in ["granted='true' lease-end='1000'", "granted='true' expires='999'"] {
            assert_eq!(held(state), [""; 0], "{state}");
        }
    }
}
