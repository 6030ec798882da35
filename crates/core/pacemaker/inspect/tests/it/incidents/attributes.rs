//! Incidents that a node attribute causes.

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
