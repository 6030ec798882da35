//! A DC without quorum, and a node that its CIB shows as down.

use ha_xml::Document;

use super::kit::Kit;

/// The nodes that the DC marks for fencing, if node 3 has left and is expected as given.
fn marked(kit: &Kit, options: &[(&str, &str)], n3_expected: &str) -> Vec<String> {
    let pair = |(name, value): &(&str, &str)| {
        format!("<nvpair id='{name}' name='{name}' value='{value}'/>")
    };
    let state = |id: u32, expected: &str| {
        format!(
            "<node_state id='{id}' uname='n{id}' in_ccm='0' join='down' expected='{expected}'/>"
        )
    };
    let cib = format!(
        "<cib><configuration><crm_config><cluster_property_set id='options'>{}\
         </cluster_property_set></crm_config></configuration><status>{}</status></cib>",
        options.iter().map(pair).collect::<String>(),
        state(2, "down") + &state(3, n3_expected) + &state(4, "down"),
    );
    let cib = Document::parse(cib.as_bytes()).expect("XML");
    let states = kit.core.absent(kit.now, cib.root());
    let fenced = states.iter().map(Document::root).filter(|s| s.attr("expected") == Some("member"));
    fenced.filter_map(|state| Some(state.attr("uname")?.to_owned())).collect()
}

#[test]
pub(super) fn a_dc_that_ignores_quorum_fences_a_down_node_that_it_never_saw() {
    let ignore = ("no-quorum-policy", "ignore");
    let mut kit = Kit::decides();
    kit.goes(2);
    kit.goes(3);
    assert_eq!(marked(&kit, &[ignore], "member"), [""; 0], "the partition has quorum");
    kit.core.view_changed(kit.now, false, 2);
    assert_eq!(marked(&kit, &[ignore], "member"), ["n4"], "the DC saw node 2 leave");
    assert_eq!(marked(&kit, &[ignore], "down"), [""; 0], "all nodes left cleanly");
    assert_eq!(marked(&kit, &[("no-quorum-policy", "stop")], "member"), [""; 0]);
    assert_eq!(marked(&kit, &[ignore, ("startup-fencing", "false")], "member"), [""; 0]);
    kit.core.is_down(4);
    assert_eq!(marked(&kit, &[ignore], "member"), [""; 0], "node 4 is fenced only once");
}
