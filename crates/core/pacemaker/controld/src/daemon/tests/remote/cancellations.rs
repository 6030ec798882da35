//! [REM-12] The cancellation of a recurring action on a node whose connection has ended.

use super::{Kit, begin, complete, monitored, on_far};

#[test]
fn a_cancel_on_an_unconnected_node_succeeds_and_deletes_the_entry() {
    let mut kit = Kit::member();
    on_far(&mut kit, "cancel", "CRM_meta_operation='monitor' CRM_meta_interval='10000'");
    assert_eq!(kit.count("cib_shm", &["cib_delete", "web_monitor_10000"]), 1);
    assert_eq!(kit.count("peer", &["web_monitor_10000", "rc-code=\"0\""]), 1);
}

#[test]
fn a_pending_cancel_is_confirmed_when_the_connection_is_lost() {
    let mut kit = monitored();
    begin(&mut kit, "monitor", "CRM_meta_interval='10000'");
    complete(&mut kit, "monitor", 10_000);
    on_far(&mut kit, "cancel", "CRM_meta_operation='monitor' CRM_meta_interval='10000'");
    let deletions = |kit: &Kit| kit.count("cib_shm", &["cib_delete", "web_monitor_10000"]);
    let before = deletions(&kit);
    kit.disconnect("remote");
    assert_eq!(deletions(&kit), before + 1);
}
