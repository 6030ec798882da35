//! [CTRL-46] Members of the cluster group may connect, but only some of their requests are allowed.

use messaging::ipc::{Codec, Flags};
use sansio::edge::{Conn, Credentials, Input};

use super::kit::{Kit, UUID, message, plan, start};

fn send_as(kit: &mut Kit, uid: u32, text: &str) {
    let (conn, peer) = (Conn(1 << 40), Credentials { pid: 7, uid, gid: 189 });
    kit.input(Input::Accepted { conn, service: "crmd".into(), peer });
    let frame = Codec::default().request(1, Flags::NONE, text.as_bytes()).expect("short");
    kit.input(Input::Frame { conn, frame });
}

#[test]
fn users_cannot_run_agents_or_shut_nodes_down() {
    let stop = "<rsc_op operation='stop'>\
         <primitive id='evil' class='ocf' provider='heartbeat' type='Dummy'/></rsc_op>";
    for (request, service, word) in [
        (message("ping", "crm_sys_to='lrmd'", stop), "lrmd", "evil"),
        (message("req_shutdown", "crm_sys_to='crmd'", ""), "peer", "req_shutdown"),
    ] {
        for (uid, may) in [(0, true), (1000, false)] {
            let mut kit = Kit::idle_dc();
            send_as(&mut kit, uid, &request);
            assert_eq!(kit.count(service, &[word]) > 0, may, "{uid} {request}");
        }
    }
}

#[test]
fn a_relayed_request_cannot_claim_another_user() {
    let mut kit = Kit::idle_dc();
    let head = "crm_sys_to='crmd' crm_host_to='n2' acl_target='root' crm_user='root'";
    send_as(&mut kit, 1000, &message("lrm_fail", head, ""));
    assert_eq!((kit.count("peer", &["lrm_fail"]), kit.count("peer", &["\"root\""])), (1, 0));
}

#[test]
fn a_request_without_room_for_its_user_is_refused() {
    let head = "crm_sys_to='crmd' crm_host_to='n2'";
    let plain = ha_xml::Document::parse(message("lrm_fail", head, "").as_bytes()).expect("XML");
    let room = 1024 - plain.root().attrs().count();
    let padding: String = (0..room).map(|number| format!(" a{number}=''")).collect();
    let mut kit = Kit::idle_dc();
    send_as(&mut kit, 1000, &message("lrm_fail", &format!("{head}{padding}"), ""));
    assert_eq!((kit.count("peer", &["lrm_fail"]), kit.count("log", &["too many attr"])), (0, 1));
}

#[test]
fn results_are_accepted_only_from_executors() {
    let result = format!("<lrm_rsc_op transition-key='1:50:0:{UUID}' rc-code='0' op-status='0'/>");
    for (from, next) in [("a-client", 0), ("lrmd", 1)] {
        let mut kit = Kit::idle_dc();
        kit.plan(&plan(50, &(start(1, 2, "") + &start(2, 3, "1"))));
        let head = format!("crm_sys_to='tengine' crm_sys_from='{from}'");
        kit.receive(2, &message("lrm_invoke", &head, &result));
        assert_eq!(kit.count("peer", &["web2_start_0"]), next, "{from}");
    }
}

#[test]
fn a_flood_of_results_does_not_stop_the_controller() {
    let mut kit = Kit::idle_dc();
    let results = "<lrm_rsc_op transition-key='x'/>".repeat(140_000);
    kit.receive(2, &message("lrm_invoke", "crm_sys_to='tengine' crm_sys_from='lrmd'", &results));
    assert_eq!(kit.exit, None);
}
