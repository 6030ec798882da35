//! The findings that need the facts of live nodes.

use super::*;

const CIB: &str = "<cib crm_feature_set='3.16.1' have-quorum='1' dc-uuid='1'><configuration>\
    <crm_config><cluster_property_set id='o'><nvpair id='a' name='enable-acl' value='true'/>\
    </cluster_property_set></crm_config>\
    <nodes><node id='1' uname='n1'/><node id='2' uname='n2'/></nodes>\
    <resources><primitive id='f' class='stonith' type='fence_x'><instance_attributes id='i'>\
    <nvpair id='d' name='pcmk_delay_max' value='9'/></instance_attributes></primitive></resources>\
    <constraints/><acls><acl_role id='r'><acl_permission id='p' kind='read' xpath='/cib'/></acl_role>\
    <acl_target id='web'><role id='r'/></acl_target></acls></configuration></cib>";

fn check(cib: &str, [n1, n2]: [NodeFacts; 2]) -> (String, String) {
    let evidence = Evidence {
        cib: as_started(&Document::parse(cib.as_bytes()).unwrap()),
        unpack_options: UnpackOptions { now: 1_772_373_930, ..UnpackOptions::default() },
        matches: |_, _| None,
        nodes: [("n1".into(), n1), ("n2".into(), n2)].into(),
        is_live: true,
        unanswered: BTreeMap::new(),
        metadata: BTreeMap::new(),
    };
    let report = evidence.check().unwrap();
    let found = report.findings.iter().map(|it| format!("{}:{}", it.code, it.subject));
    (found.collect::<Vec<_>>().join(" "), report.not_checked.join("\n"))
}

#[test]
fn what_an_older_node_does_not_report_is_not_checked() {
    let at = |version: &str| NodeFacts {
        versions: Some([("systole".into(), version.into())].into()),
        ..NodeFacts::default()
    };
    assert_eq!(check(CIB, [at("1"), at("2")]).0, "version-differs:systole");
    let (found, skipped) = check(CIB, [at("1"), NodeFacts::default()]);
    assert_eq!(found, "");
    assert!(skipped.contains("versions on n2") && skipped.contains("failed fencing"), "{skipped}");
}

#[test]
fn only_the_latest_fencing_of_a_known_node_counts() {
    let saw = |target: &str, is_unfencing, succeeded, time| {
        let result =
            FencingResult { target: target.into(), is_unfencing, succeeded, completed: (time, 0) };
        NodeFacts { fencing: Some(vec![result]), ..NodeFacts::default() }
    };
    for (other, expected) in [
        (saw("n2", false, true, 6), ""),
        (saw("n2", false, true, 4), "fencing-failed:n2"),
        (saw("n2", true, true, 6), "fencing-failed:n2"),
        (saw("n9", false, false, 6), "fencing-failed:n2"),
    ] {
        assert_eq!(check(CIB, [saw("n2", false, false, 5), other]).0, expected);
    }
}

#[test]
fn an_unprivileged_user_draws_no_conclusion_from_what_it_cannot_see() {
    let facts = || {
        [
            NodeFacts { unprivileged_user: Some("web".into()), ..NodeFacts::default() },
            NodeFacts::default(),
        ]
    };
    assert_eq!(check(&CIB.replace("fence_x", "fence_sbd"), facts()).0, "sbd-not-running:n2");
    let without_delay = CIB.replace("<nvpair id='d' name='pcmk_delay_max' value='9'/>", "");
    assert_eq!(check(&without_delay, facts()).0, "fence-race:cluster");
    let denial = "<acl_permission id='q' kind='deny' reference='d'/></acl_role>";
    let (found, skipped) = check(&without_delay.replace("</acl_role>", denial), facts());
    assert!(found.is_empty() && skipped.contains("an ACL may hide"), "{found}\n{skipped}");
}

#[test]
fn a_similar_name_differs_by_a_typing_error() {
    for (name, expected) in [
        ("montior", Some("monitor")),
        ("Target_Rol", Some("target-role")),
        ("mentor", None),
        ("", None),
    ] {
        assert_eq!(similar_name(name, ["monitor", "target-role"]), expected);
    }
}
