//! The former host of a connection that migrates.

use super::*;

#[test]
fn a_healthy_monitor_reports_once_and_survives_a_migration_attempt() {
    let mut kit = monitored();
    on_connection(&mut kit, "migrate_to", "");
    for _ in 0..3 {
        kit.advance(10);
        notify(&mut kit, "lrmd_rsc_poke", "");
    }
    assert_eq!((kit.count("remote", &["poke"]), kit.count("cib_shm", &["far_monitor"])), (3, 0));
    on_connection(&mut kit, "stop", "");
    kit.advance(9);
    assert_eq!(results(&kit, "far_stop_0", 0, 0), 0);
    kit.advance(2);
    assert_eq!((results(&kit, "far_stop_0", 0, 0), kit.count("peer", &["remote_state"])), (1, 1));
}

#[test]
fn a_stop_does_not_wait_for_the_takeover_of_a_lost_connection() {
    for is_lost_first in [true, false] {
        let mut kit = monitored();
        on_connection(&mut kit, "migrate_to", "");
        if is_lost_first {
            kit.disconnect("remote");
        }
        on_connection(&mut kit, "stop", "");
        if !is_lost_first {
            kit.disconnect("remote");
        }
        assert_eq!(results(&kit, "far_stop_0", 0, 0), 1, "{is_lost_first}");
    }
}

#[test]
fn a_takeover_that_the_node_has_not_reported_forces_probes() {
    for is_reported in [true, false] {
        let mut kit = monitored();
        on_connection(&mut kit, "migrate_to", "");
        if is_reported {
            notify(&mut kit, "lrmd_rsc_new_client", "");
        }
        announce(&mut kit, true);
        assert_eq!(kit.count("cib_shm", &[ENTRIES]), usize::from(!is_reported));
    }
}

#[test]
fn the_first_state_of_a_remote_node_in_a_join_result_causes_no_event_or_alert() {
    let mut kit = Kit::new();
    let options = "<found><crm_config/><alerts><alert id='a' path='/bin/tell'/></alerts></found>";
    kit.load_options(&ha_xml::Document::parse(options.as_bytes()).expect("XML"));
    let head = "crm_sys_to='crmd' crm_sys_from='dc' join_id='7' crm_feature_set='3.19.6'";
    for (state, events) in [("member", 0), ("member", 0), ("lost", 1)] {
        kit.receive(2, &message("join_offer", head, ""));
        let list = format!("<nodes><node id='far' node_state='{state}'/></nodes></");
        let result = message("join_ack_nack", &format!("{head} join_ack_nack='true'"), "");
        let (start, end) = result.rsplit_once("</").unwrap();
        kit.receive(2, &format!("{start}{list}{end}"));
        let known = kit.core.nodes.cache().remote_named("far").and_then(|it| it.state);
        assert_eq!(known.map(messaging::cluster::MembershipState::name), Some(state));
        assert_eq!(kit.count("journal", &["\"far\""]), events, "{state}");
        assert_eq!(kit.count("lrmd", &["CRM_alert_node=\"far\""]), events, "{state}");
    }
}
