//! A process on one node joins the daemons' CPG groups and sends invalid input: garbage, corrupt
//! headers, requests in the wrong state or from unknown nodes, and wrong digests. No daemon may
//! exit, no node may be fenced, and the cluster must keep working.

use std::fs;
use std::time::Duration;

use lab::mix::DAEMONS;
use lab::{Lab, Mix, NODE_SHARE, Spec};
use messaging::cluster::{DaemonType, Destination, Message, Sender};

use crate::support::{compiled, light, tree, wait_for};

const TIMEOUT: Duration = Duration::from_secs(60);
const NODES: [u32; 3] = [1, 2, 3];

/// The CPG groups, each with the daemon type that its messages carry.
const GROUPS: [(&str, DaemonType); 4] = [
    ("cib", DaemonType::CIB),
    ("crmd", DaemonType::CRMD),
    ("attrd", DaemonType::ATTRD),
    ("stonith-ng", DaemonType::STONITH_NG),
];

/// Payloads for a group that are malformed, in the wrong state, or from an unknown node.
fn payloads(group: &str) -> Vec<String> {
    let control = |task: &str, head: &str, data: &str| {
        format!(
            "<create_request_adv origin=\"x\" t=\"crmd\" version=\"3.16.1\" subt=\"request\" \
             reference=\"r\" crm_task=\"{task}\" crm_sys_from=\"crmd\" src=\"n9\" {head}>\
             <crm_xml>{data}</crm_xml></create_request_adv>"
        )
    };
    let own = match group {
        "crmd" => vec![
            control("join_request", "crm_sys_to=\"dc\" join_id=\"77\"", "<generation_tuple/>"),
            control("join_confirm", "crm_sys_to=\"dc\" join_id=\"1\"", "<node_state id=\"9\"/>"),
            control("join_ack_nack", "crm_sys_to=\"crmd\" join_ack_nack=\"false\"", ""),
            control("join_offer", "crm_sys_to=\"crmd\" join_id=\"x\"", ""),
            control("vote", "crm_sys_to=\"crmd\" election-owner=\"9\" election-id=\"-1\"", ""),
            control("lrm_invoke", "crm_sys_to=\"lrmd\" crm_host_to=\"n1\"", "<rsc_op/>"),
            control("rm_node_cache", "crm_sys_to=\"crmd\" id=\"99\" uname=\"n99\"", ""),
            control("nonsense", "crm_sys_to=\"tengine\"", "<rsc_op/>"),
        ],
        "cib" => {
            let diff = "<diff format=\"2\" digest=\"00000000000000000000000000000000\"><version>\
                        <source admin_epoch=\"0\" epoch=\"1\" num_updates=\"0\"/>\
                        <target admin_epoch=\"9\" epoch=\"9\" num_updates=\"9\"/></version>\
                        <change operation=\"delete\" path=\"/cib/configuration\"/></diff>";
            let command = |operation: &str, data: &str| {
                format!(
                    "<cib_command t=\"cib\" cib_op=\"{operation}\" cib_callid=\"7\" \
                     cib_callopt=\"0\" cib_clientid=\"nobody\" src=\"n9\" cib_update=\"true\">\
                     <cib_calldata>{data}</cib_calldata></cib_command>"
                )
            };
            vec![
                command("cib_apply_diff", diff),
                command("cib_replace", "<cib epoch=\"x\"/>"),
                command("cib_modify", "<nodes><unheard-of/></nodes>"),
                command("nonsense", ""),
            ]
        }
        "attrd" => [("update", "9"), ("sync-response", "-1"), ("nonsense", "x")]
            .map(|(task, id)| {
                format!(
                    "<attrd_update_attribute t=\"attrd\" src=\"n9\" task=\"{task}\" \
                     attr_host=\"n9\" attr_host_id=\"{id}\"><attrd_update_attribute/>\
                     </attrd_update_attribute>"
                )
            })
            .to_vec(),
        _ => ["st_fence", "st_notify_fence", "st_query", "nonsense"]
            .map(|operation| {
                format!(
                    "<st-reply t=\"stonith-ng\" st_op=\"{operation}\" src=\"n9\" st_rc=\"0\" \
                     st_remote_op=\"00000000-0000-0000-0000-000000000000\" st_target=\"n1\" \
                     st_device_action=\"reboot\"><st_calldata/></st-reply>"
                )
            })
            .to_vec(),
    };
    let malformed = ["", "no xml", "<a", "<a/>", "<a t=\"crmd\"/><b/>"].map(str::to_owned);
    malformed.into_iter().chain(own).collect()
}

/// All encoded messages for a group: each payload, and corrupt copies of the last one.
fn encoded_messages(group: &str, kind: DaemonType) -> Vec<Vec<u8>> {
    let message = |number, text: &String| {
        let from = Sender { kind, pid: 4, name: "n9".into() };
        let text = text.clone().into_bytes();
        Message { number, from, to: Destination::All, kind, text }.encode().unwrap()
    };
    let payloads = payloads(group);
    let mut all: Vec<Vec<u8>> = (1..).zip(&payloads).map(|(at, text)| message(at, text)).collect();
    let valid = message(99, payloads.last().unwrap());
    // The offsets of the class, length, error, compression flag, sender's node and payload length.
    for at in [0, 8, 16, 28, 308, 584, 588] {
        let mut corrupt = valid.clone();
        corrupt[at..at + 4].copy_from_slice(&0x7fff_fff0_u32.to_le_bytes());
        all.push(corrupt);
    }
    all.extend([valid[..100].to_vec(), valid[..valid.len() - 3].to_vec(), vec![0xff; 3000]]);
    all
}

/// The process IDs of all daemons on all nodes.
fn daemon_pids(lab: &Lab) -> Vec<String> {
    let named = |node: u32| {
        DAEMONS.iter().map(move |daemon| {
            let pid = lab.run_in(node, &["pidof", daemon.name]).unwrap_or_default();
            format!("n{node} {} {}", daemon.name, pid.trim())
        })
    };
    NODES.into_iter().flat_map(named).collect()
}

#[test]
fn an_unauthorized_group_member_does_no_harm() {
    let mut spec = Spec::new(3);
    spec.mix = Mix::parse("ours").unwrap();
    spec.dist = Some(tree());
    let (lab, _machine) = light(spec);
    let shell = |node: u32, line: &str| lab.run_in(node, &["sh", "-c", line]);
    lab.start_stack(&NODES).unwrap();
    let online = || shell(1, "crm_mon -1").is_ok_and(|text| text.contains("Online: [ n1 n2 n3 ]"));
    wait_for("three nodes online", TIMEOUT, online);
    shell(1, "crm_resource --wait --timeout=60").unwrap();
    let before = daemon_pids(&lab);
    // Messages from the DC's node are trusted, so the sender runs on the other nodes.
    let dc = shell(1, "crmadmin -D").unwrap();
    let others = NODES.into_iter().filter(|node| !dc.contains(&format!("n{node}")));
    let others: Vec<u32> = others.collect();

    let share = lab.dir().path().join("share");
    fs::copy(compiled("stranger", &["-lcpg"]), share.join("stranger")).unwrap();
    for (group, kind) in GROUPS {
        let messages = encoded_messages(group, kind);
        for (number, message) in messages.iter().enumerate() {
            fs::write(share.join(format!("{group}-{number:02}")), message).unwrap();
        }
        for node in others.iter().copied() {
            shell(node, &format!("{NODE_SHARE}/stranger {group} {NODE_SHARE}/{group}-??")).unwrap();
        }
    }

    let dummy = "<primitive id=\"dummy\" class=\"ocf\" provider=\"heartbeat\" type=\"Dummy\"/>";
    shell(2, &format!("cibadmin --create --scope resources --xml-text '{dummy}'")).unwrap();
    shell(2, "crm_resource --wait --timeout=60").unwrap();
    let runs = || shell(3, "crm_resource --locate -r dummy").is_ok_and(|at| at.contains(" on: n"));
    wait_for("a resource that is new", TIMEOUT, runs);
    assert_eq!(daemon_pids(&lab), before);
    let fenced = shell(1, "stonith_admin --history '*'").unwrap_or_else(|error| error);
    assert!(!fenced.contains("reboot") && !fenced.contains("turn"), "{fenced}");
    let shown = shell(1, "crm_mon -1").unwrap();
    assert!(shown.contains("Online: [ n1 n2 n3 ]") && !shown.contains("n9"), "{shown}");
}
