//! A process on one of the nodes joins the daemons' groups and says what nobody should:
//! bytes that are no message, heads that lie, requests out of state, from nodes that do not
//! exist, and with wrong digests. No daemon of ours ends, nobody is fenced, and the cluster
//! goes on doing what it is told.

use std::fs;
use std::time::Duration;

use lab::mix::DAEMONS;
use lab::{Lab, Mix, NODE_SHARE, Spec};
use messaging::cluster::{DaemonType, Destination, Message, Sender};

use crate::support::{compiled, light, tree, wait_for};

const PATIENCE: Duration = Duration::from_secs(60);
const NODES: [u32; 3] = [1, 2, 3];

/// The groups, and as whom one speaks there.
const GROUPS: [(&str, DaemonType); 4] = [
    ("cib", DaemonType::CIB),
    ("crmd", DaemonType::CRMD),
    ("attrd", DaemonType::ATTRD),
    ("stonith-ng", DaemonType::STONITH_NG),
];

/// Texts that each daemon is told: out of state, of nobody, or with what does not hold.
fn texts(group: &str) -> Vec<String> {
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
    let anybody = ["", "no xml", "<a", "<a/>", "<a t=\"crmd\"/><b/>"].map(str::to_owned);
    anybody.into_iter().chain(own).collect()
}

/// All that is said to a group: each text, and the first of them with heads that lie.
fn said(group: &str, kind: DaemonType) -> Vec<Vec<u8>> {
    let message = |number, text: &String| {
        let from = Sender { kind, pid: 4, name: "n9".into() };
        let text = text.clone().into_bytes();
        Message { number, from, to: Destination::All, kind, text }.encode().unwrap()
    };
    let texts = texts(group);
    let mut all: Vec<Vec<u8>> = (1..).zip(&texts).map(|(at, text)| message(at, text)).collect();
    let honest = message(99, texts.last().unwrap());
    // Class, length, error, compression, the sender's node, and the length of the text.
    for at in [0, 8, 16, 28, 308, 584, 588] {
        let mut lies = honest.clone();
        lies[at..at + 4].copy_from_slice(&0x7fff_fff0_u32.to_le_bytes());
        all.push(lies);
    }
    all.extend([honest[..100].to_vec(), honest[..honest.len() - 3].to_vec(), vec![0xff; 3000]]);
    all
}

/// The processes of all daemons.
fn daemons(lab: &Lab) -> Vec<String> {
    let named = |node: u32| {
        DAEMONS.iter().map(move |daemon| {
            let pid = lab.run_in(node, &["pidof", daemon.name]).unwrap_or_default();
            format!("n{node} {} {}", daemon.name, pid.trim())
        })
    };
    NODES.into_iter().flat_map(named).collect()
}

#[test]
fn a_stranger_among_the_daemons_does_no_harm() {
    let mut spec = Spec::new(3);
    spec.mix = Mix::parse("ours").unwrap();
    spec.dist = Some(tree());
    let (lab, _machine) = light(spec);
    let say = |node: u32, line: &str| lab.run_in(node, &["sh", "-c", line]);
    lab.start_stack(&NODES).unwrap();
    let online = || say(1, "crm_mon -1").is_ok_and(|text| text.contains("Online: [ n1 n2 n3 ]"));
    wait_for("three nodes online", PATIENCE, online);
    say(1, "crm_resource --wait --timeout=60").unwrap();
    let before = daemons(&lab);
    // Whoever speaks for the node that decides is believed; so the stranger is elsewhere.
    let dc = say(1, "crmadmin -D").unwrap();
    let others = NODES.into_iter().filter(|node| !dc.contains(&format!("n{node}")));
    let others: Vec<u32> = others.collect();

    let share = lab.dir().path().join("share");
    fs::copy(compiled("stranger", &["-lcpg"]), share.join("stranger")).unwrap();
    for (group, kind) in GROUPS {
        let messages = said(group, kind);
        for (number, message) in messages.iter().enumerate() {
            fs::write(share.join(format!("{group}-{number:02}")), message).unwrap();
        }
        for node in others.iter().copied() {
            say(node, &format!("{NODE_SHARE}/stranger {group} {NODE_SHARE}/{group}-??")).unwrap();
        }
    }

    let dummy = "<primitive id=\"dummy\" class=\"ocf\" provider=\"heartbeat\" type=\"Dummy\"/>";
    say(2, &format!("cibadmin --create --scope resources --xml-text '{dummy}'")).unwrap();
    say(2, "crm_resource --wait --timeout=60").unwrap();
    let runs = || say(3, "crm_resource --locate -r dummy").is_ok_and(|at| at.contains(" on: n"));
    wait_for("a resource that is new", PATIENCE, runs);
    assert_eq!(daemons(&lab), before);
    let fenced = say(1, "stonith_admin --history '*'").unwrap_or_else(|why| why);
    assert!(!fenced.contains("reboot") && !fenced.contains("turn"), "{fenced}");
    let shown = say(1, "crm_mon -1").unwrap();
    assert!(shown.contains("Online: [ n1 n2 n3 ]") && !shown.contains("n9"), "{shown}");
}
