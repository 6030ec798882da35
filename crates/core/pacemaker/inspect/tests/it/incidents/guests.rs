//! Incidents that follow an earlier one of a guest or a bundle.

use super::*;

#[test]
fn a_recovered_guest_no_longer_belongs_to_the_incident_of_its_fencing() {
    let mut journals = Journals::default();
    let containers = [("guest".into(), "vm".into())].into();
    let services =
        Event::Services { nodes: vec![], fence_devices: vec![], bundles: None, containers };
    journals.add(0, "n1", services);
    let start = |journals: &mut Journals, time_s| {
        journals.action_on("vm", time_s, "n1", "start", ocf::OK);
        journals.action_on("guest", time_s + 2, "n1", "start", ocf::OK);
        journals.action(time_s + 4, "guest", "start", ocf::OK);
        journals.add(time_s + 6, "n1", Event::DcIdle);
    };
    start(&mut journals, 1);
    let fencing = vec![("guest".into(), "guest is unclean".into())];
    journals.add(50, "n1", Event::Decision(Decision { fencing, ..Decision::default() }));
    journals.action_on("vm", 51, "n1", "stop", ocf::OK);
    start(&mut journals, 53);
    let (client, origin, changes) = ("cibadmin".into(), "n1".into(), vec!["deleted web".into()]);
    journals.add(100, "n1", Event::ConfigChanged { user: None, client, origin, changes });
    journals.action(101, "guest", "stop", ocf::OK);
    let last = journals.incidents().pop().unwrap();
    assert!(last.cause.to_string().contains("deleted web"), "{last:#?}");
}

#[test]
fn a_stopped_replica_is_no_earlier_outage_while_its_bundle_runs() {
    let mut journals = Journals::with_web_on_n2();
    journals.action_on("db-podman-0", 2, "n1", "start", ocf::OK);
    journals.action_on("db-podman-1", 2, "n2", "start", ocf::OK);
    journals.action_on("db-podman-1", 10, "n2", "stop", ocf::OK);
    journals.add(12, "n1", Event::DcIdle);
    journals.loses(105, "n1", "n2", true);
    journals.fences(105, "n2", true);
    assert!(!journals.incidents().pop().unwrap().has_earlier_outage);
}
