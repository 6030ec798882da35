//! What a host tells its fencer and its remote nodes about watchdogs.

use super::*;

#[test]
pub(super) fn the_watchdog_is_checked_at_the_connection() {
    for (list, checks) in [("n2 FAR", 1), ("n2", 0), ("", 1)] {
        let mut kit = Kit::member();
        let core = &mut kit.core;
        core.watchdog.on_reply(&mut core.rt, &core.options, "n1", Some(list));
        core.options.watchdog_timeout = Some("10s".into());
        connect(&mut kit, "start", "");
        assert_eq!(kit.count("remote", &["lrmd_check", "lrmd_watchdog=\"10s\""]), checks);
    }
}

/// [FENCE-32]
#[test]
fn a_node_that_leaves_a_service_running_withdraws_its_watchdog() {
    for (task, withdrawals) in [("start", 1), ("stop", 0)] {
        let mut kit = Kit::member();
        let core = &mut kit.core;
        core.watchdog.on_reply(&mut core.rt, &core.options, "n1", Some(""));
        invoke(&mut kit, task, "on_node='n1'", "id='web' provider='heartbeat' type='Dummy'", "");
        let result = format!(
            "<lrmd_notify lrmd_op='lrmd_rsc_exec' lrmd_rsc_id='web' lrmd_rsc_action='{task}' \
             lrmd_callid='1' lrmd_rsc_interval='0' lrmd_exec_rc='0' lrmd_exec_op_status='0' \
             lrmd_rsc_userdata_str='1:1:0:{UUID}'/>"
        );
        assert_eq!(kit.count("stonith-ng", &["st_with_watchdog=\"n1\""]), 1, "{task}");
        kit.event("lrmd", &result);
        assert_eq!(kit.count("stonith-ng", &["st_needs_fencing"]), withdrawals, "{task}");
        kit.input(Input::Stop);
        kit.receive(2, &message("do_shutdown", "crm_sys_to='crmd' crm_sys_from='tengine'", ""));
        assert_eq!(kit.count("stonith-ng", &["st_needs_fencing"]), withdrawals, "{task}");
        let is_empty = ["st_with_watchdog=\"n1\"", "st_leaves_no_services"];
        assert_eq!(kit.count("stonith-ng", &is_empty), 1 - withdrawals, "{task}");
        assert_eq!(kit.count("stonith-ng", &["st_without_watchdog=\"n1\""]), withdrawals, "{task}");
    }
}

/// [RMD-13]
#[test]
fn a_remote_node_is_released_when_the_cluster_stops_relying_on_its_watchdog() {
    let disable: fn(&mut Kit) = |kit| kit.load_options(&Document::parse(b"<crm_config/>").unwrap());
    let shut_down: fn(&mut Kit) = |kit| {
        kit.input(Input::Stop);
        kit.receive(2, &message("do_shutdown", "crm_sys_to='crmd' crm_sys_from='tengine'", ""));
    };
    for (name, change) in [("disable", disable), ("shut down", shut_down)] {
        let mut kit = Kit::member();
        let core = &mut kit.core;
        core.watchdog.on_reply(&mut core.rt, &core.options, "n1", Some(""));
        core.options.watchdog_timeout = Some("10s".into());
        connect(&mut kit, "start", "");
        let releases = |kit: &Kit| kit.count("remote", &["lrmd_check", "lrmd_watchdog=\"0\""]);
        assert_eq!(releases(&kit), 0, "{name}");
        change(&mut kit);
        kit.run();
        assert_eq!(releases(&kit), 1, "{name}");
    }
}
