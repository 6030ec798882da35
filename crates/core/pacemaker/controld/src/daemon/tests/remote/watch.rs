//! [REM-28] A remote node that is down is connected again when it accepts connections.

use sansio::edge::Input;

use super::super::kit::{Kit, message, plan};
use super::{monitored, on_connection, say};

const WITH_FAR: &str = "<crm_config/><resources><primitive id='far' class='ocf' \
                        provider='pacemaker' type='remote'/></resources>";
const CLEANUP: [&str; 2] = ["clear_failcount", "on_node=\"n2\""];

/// An idle DC. The connection is stopped on n2, after the entries in `earlier`.
fn dc_without_far(state: &str, earlier: &str) -> Kit {
    let mut kit = Kit::idle_dc();
    kit.configuration = WITH_FAR;
    kit.states = format!(
        "<node_state id='2' uname='n2' in_ccm='true' crmd='online' join='member' expected='member'>\
         <lrm><lrm_resources><lrm_resource id='far'>{earlier}<lrm_rsc_op id='far_last_0' \
         operation='stop' interval='0' rc-code='0' call-id='5'/></lrm_resource></lrm_resources></lrm>\
         </node_state><node_state id='far' uname='far' remote_node='true' in_ccm='0' {state}/>"
    );
    kit.plan(&plan(50, ""));
    kit
}

fn accepts(kit: &mut Kit) {
    let conn = kit.conn("remote").expect("a check");
    kit.input(Input::Dialed { conn });
}

#[test]
fn the_host_records_a_stop_that_the_node_has_asked_for() {
    for has_asked in [true, false] {
        let mut kit = monitored();
        if has_asked {
            say(&mut kit, "<lrmd_ipc_proxy lrmd_ipc_op='shutdown_req' lrmd_ipc_session='0'/>");
        }
        on_connection(&mut kit, "stop", "");
        assert_eq!(kit.count("cib_shm", &["node_shut_down=\"1\""]), usize::from(has_asked));
    }
}

#[test]
fn a_node_that_has_shut_down_is_held_until_its_port_is_open() {
    let mut kit = dc_without_far("node_fenced='0' node_shut_down='1'", "");
    assert!(kit.core.transition.has_holds());
    kit.advance(3);
    assert_eq!(
        (kit.count("dial", &["far:3121"]), kit.count("cib_shm", &["node_shut_down"])),
        (1, 0)
    );
    accepts(&mut kit);
    assert_eq!((kit.count("cib_shm", &["node_shut_down=\"0\""]), kit.conn("remote")), (1, None));
    assert_eq!(kit.count("log", &["Remote node reachable"]).min(1), 1);
}

#[test]
fn failed_starts_are_cleared_with_growing_pauses() {
    let failure = "<lrm_rsc_op id='far_last_failure_0' operation='start' interval='0' rc-code='1' \
                   call-id='4'/>";
    let mut kit = dc_without_far("node_fenced='9'", failure);
    let answer = message("remote_listens", "crm_sys_to='crmd' crm_sys_from='crmd' id='far'", "");
    for (seconds, cleanups) in [(3, 1), (110, 0), (11, 1), (230, 0), (11, 1)] {
        kit.plan(&plan(50, ""));
        kit.advance(seconds);
        kit.sent.clear();
        kit.receive(2, &answer);
        assert_eq!(kit.count("peer", &CLEANUP), cleanups, "after {seconds} s");
    }
}

#[test]
fn a_member_checks_for_the_dc_only() {
    let head = "crm_sys_to='crmd' crm_sys_from='crmd' id='far' server='192.0.2.7' port='99'";
    let mut kit = Kit::member();
    kit.receive(3, &message("check_remote", head, ""));
    assert_eq!(kit.conn("remote"), None);
    kit.receive(2, &message("check_remote", head, ""));
    assert_eq!(kit.count("dial", &["192.0.2.7:99"]), 1);
    accepts(&mut kit);
    assert_eq!(kit.count("peer", &["remote_listens", "id=\"far\""]), 1);
}
