//! The messages that peers send to the controller under test.

use ha_xml::Document;

/// A request from a peer.
pub(super) fn message(task: &str, head: &str, data: &str) -> String {
    let text = format!(
        "<create_request_adv t=\"crmd\" version=\"3.19.6\" subt=\"request\" reference=\"r\" \
         crm_task=\"{task}\" {head}><crm_xml>{data}</crm_xml></create_request_adv>"
    );
    Document::parse(text.as_bytes()).expect("it is XML");
    text
}

/// The reply to an offer. `version` is the CIB's version, starting with the value of `admin_epoch`.
pub(super) fn join_request(join: &str, version: &str) -> String {
    let tuple =
        format!("<generation_tuple admin_epoch=\"{version}\" validate-with=\"pacemaker-3.9\"/>");
    let head = format!(
        "crm_sys_to=\"dc\" crm_sys_from=\"crmd\" join_id=\"{join}\" crm_feature_set=\"3.19.6\""
    );
    message("join_request", &head, &tuple)
}

pub(super) fn join_confirm(node: u32, join: &str) -> String {
    let state = format!(
        "<node_state id=\"{node}\" uname=\"n{node}\"><lrm id=\"{node}\"><lrm_resources/></lrm>\
         </node_state>"
    );
    let head = format!("crm_sys_to=\"dc\" crm_sys_from=\"crmd\" join_id=\"{join}\"");
    message("join_confirm", &head, &state)
}
