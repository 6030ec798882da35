//! Incidents that a node attribute or a ticket causes.

use event_journal::TICKET_CHANGE;

use super::*;

#[test]
fn a_promotion_score_does_not_hide_the_attribute_that_has_stopped_a_service() {
    let mut journals = Journals::with_web_on_n2();
    for name in ["#health-disk", "master-db"] {
        let description = format!("Transient attribute change: {name} on master-2");
        journals.add(100, "n1", Event::StatusChanged { description });
    }
    journals.action(101, "n2", "stop", 0);
    let incidents = journals.incidents();
    let outage = incidents.iter().find(|it| !it.services.is_empty()).unwrap();
    assert!(format!("{:?}", outage.cause).contains("#health-disk"), "{outage:?}");
}

#[test]
fn an_unrelated_edit_does_not_hide_a_later_ticket_change() {
    let mut journals = Journals::with_web_on_n2();
    let (client, origin) = ("cibadmin".to_owned(), "n1".to_owned());
    let changes = vec!["modified nvpair db-port".to_owned()];
    journals.add(99, "n1", Event::ConfigChanged { user: None, client, origin, changes });
    journals.add(100, "n1", Event::StatusChanged { description: TICKET_CHANGE.into() });
    journals.action(101, "n2", "stop", 0);
    assert_eq!(journals.only_incident().cause.to_string(), TICKET_CHANGE);
}
