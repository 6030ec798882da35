//! Transitions for clusters with nodes of older Pacemaker releases.

use ha_xml::digest::md5_hex;

use super::*;

/// The graph for a running resource whose parameter `note` is now `it's é`. `recorded` is the value
/// as it was escaped for the digest of the start.
fn graph(feature_set: &str, recorded: &str) -> String {
    let digest = md5_hex(format!(" <parameters note=\"{recorded}\"/>\n").as_bytes());
    let restart_digest = md5_hex(b" <parameters/>\n");
    let cib = format!(
        "<crm_xml><cib crm_feature_set='{feature_set}' validate-with='pacemaker-3.5' epoch='1' \
         num_updates='0' admin_epoch='0' have-quorum='1'><configuration><crm_config>\
         <cluster_property_set id='o'><nvpair id='o-s' name='stonith-enabled' value='false'/>\
         </cluster_property_set></crm_config><nodes><node id='1' uname='n1'/></nodes><resources>\
         <primitive id='web' class='ocf' provider='lab' type='Web'><instance_attributes id='p'>\
         <nvpair id='p-n' name='note' value=\"it's \u{e9}\"/></instance_attributes></primitive>\
         </resources><constraints/></configuration><status><node_state id='1' uname='n1' \
         in_ccm='true' crmd='online' join='member' expected='member'><lrm id='1'><lrm_resources>\
         <lrm_resource id='web' class='ocf' provider='lab' type='Web'><lrm_rsc_op id='web_last_0' \
         operation_key='web_start_0' operation='start' crm_feature_set='{feature_set}' \
         transition-key='1:1:0:dc' call-id='2' rc-code='0' op-status='0' interval='0' \
         op-digest='{digest}' op-force-restart='' op-restart-digest='{restart_digest}'/>\
         </lrm_resource></lrm_resources></lrm></node_state></status></cib></crm_xml>"
    );
    let mut kit = Kit::started(["", "", ""]);
    // The scheduler finds no changed parameter in the first second of 1970.
    kit.now.wall = sansio::Wall(1_700_000_000_000_000_000);
    kit.connect(CLIENT, ROOT);
    let (_, outputs) = kit.send(CLIENT, &request("pe_calc", &cib));
    let frame = kit.run_job(&outputs).into_iter().find_map(|output| match output {
        Output::Frame { frame, .. } => Some(frame),
        _ => None,
    });
    let reply = kit.codec.read(&frame.expect("a reply")).expect("a valid frame");
    String::from_utf8_lossy(&reply.text).into_owned()
}

#[test]
fn a_reload_has_the_name_that_every_controller_knows() {
    let old = graph("3.6.1", "other");
    assert!(old.contains(r#"operation="reload" operation_key="web_reload_0""#), "{old}");
    assert!(old.contains(r#"crm_feature_set="3.6.1""#), "{old}");
    assert!(graph("3.10.0", "other").contains(r#"operation="reload-agent""#));
}

#[test]
fn a_digest_with_an_older_escaping_is_no_change() {
    let octal = r"it&apos;s \37777777703\37777777651";
    for (feature_set, recorded, is_changed) in [
        ("3.6.1", octal, false),
        ("3.6.1", "it&apos;s \u{e9}", false),
        ("3.16.1", "it&apos;s \u{e9}", false),
        ("3.16.1", "it's \u{e9}", false),
        ("3.19.6", "it's \u{e9}", false),
        ("3.19.6", octal, true),
    ] {
        let graph = graph(feature_set, recorded);
        assert_eq!(graph.contains("<rsc_op"), is_changed, "{feature_set} {recorded}: {graph}");
    }
}
