//! How many actions the DC runs at once.

use super::kit::{Kit, message};

#[test]
fn a_changed_action_limit_applies_at_once() {
    let mut kit = Kit::idle_dc();
    assert_eq!(kit.core.throttle.job_limit("n1"), 4);
    let options = "<crm_config><cluster_property_set id='s'>\
         <nvpair id='a' name='node-action-limit' value='1'/></cluster_property_set></crm_config>";
    let options = ha_xml::Document::parse(options.as_bytes()).expect("XML");
    kit.load_options(&options);
    kit.run();
    assert_eq!(kit.count("peer", &["crm-limit-max=\"1\""]), 1);
    assert_eq!((kit.core.throttle.job_limit("n1"), kit.core.throttle.job_limit("n2")), (1, 1));
}

#[test]
fn a_node_sends_its_own_limit_when_it_joins() {
    let mut kit = Kit::new();
    kit.core.throttle = crate::dc::throttle::Throttle::new(Some(1));
    kit.win_election();
    assert_eq!(kit.count("peer", &["crm-limit-max=\"1\""]), 1);
}

#[test]
fn a_lost_node_does_not_throttle_the_cluster() {
    let mut kit = Kit::idle_dc();
    let head = "crm_sys_to='crmd' crm_sys_from='crmd' crm-limit-mode='4096' crm-limit-max='4'";
    kit.receive(3, &message("throttle", head, ""));
    assert_eq!(kit.core.throttle.batch_limit(0, 3), 1);
    kit.lose_node(3);
    assert_eq!(kit.core.throttle.batch_limit(0, 2), 0);
}
