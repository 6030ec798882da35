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

fn check(cib: &str, facts: [NodeFacts; 2]) -> (String, String) {
    check_document(as_started(&Document::parse(cib.as_bytes()).unwrap()), facts)
}

fn evidence(cib: Option<Document>, [n1, n2]: [NodeFacts; 2]) -> Evidence {
    Evidence {
        cib,
        unpack_options: UnpackOptions { now: 1_772_373_930, ..UnpackOptions::default() },
        matches: |_, _| None,
        nodes: [("n1".into(), n1), ("n2".into(), n2)].into(),
        is_live: true,
        is_joining: false,
        unanswered: BTreeMap::new(),
        metadata: BTreeMap::new(),
    }
}

fn check_document(cib: Option<Document>, facts: [NodeFacts; 2]) -> (String, String) {
    let report = evidence(cib, facts).check().unwrap();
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
fn a_read_only_disk_is_reported() {
    let disk = DiskFacts { path: "/var".into(), is_read_only: true, ..DiskFacts::default() };
    let facts = NodeFacts { disks: vec![disk], ..NodeFacts::default() };
    assert_eq!(check(CIB, [NodeFacts::default(), facts]).0, "disk-read-only:n2");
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

/// [`CIB`] with a resource, after the nodes have reported these results.
fn with_history(meta: &str, results: [&[(&str, &str, u8)]; 2]) -> Document {
    let state = |(index, results): (usize, &&[(&str, &str, u8)])| {
        let histories = results.iter().map(|(rsc, task, rc)| {
            let agent = match *rsc {
                "f" => "class='stonith' type='fence_x'",
                _ => "class='ocf' provider='heartbeat' type='Dummy'",
            };
            format!(
                "<lrm_resource id='{rsc}' {agent}><lrm_rsc_op id='{rsc}_last_0' operation='{task}' \
                 call-id='1' rc-code='{rc}' op-status='0' interval='0' transition-key='1:1:0:{:036}'/>\
                 </lrm_resource>",
                0
            )
        });
        format!(
            "<node_state id='{0}' uname='n{0}' in_ccm='true' crmd='online' join='member' \
             expected='member'><lrm id='{0}'><lrm_resources>{1}</lrm_resources></lrm></node_state>",
            index + 1,
            String::from_iter(histories)
        )
    };
    let status = String::from_iter(results.iter().enumerate().map(state));
    let web = format!(
        "<primitive id='web' class='ocf' provider='heartbeat' type='Dummy'>\
         <meta_attributes id='m'>{meta}</meta_attributes></primitive></resources>"
    );
    let text = CIB
        .replace("</resources>", &web)
        .replace("</cib>", &format!("<status>{status}</status></cib>"));
    Document::parse(text.as_bytes()).unwrap()
}

#[test]
fn a_device_that_runs_only_on_its_target_cannot_fence_it() {
    let cib = with_history("", [&[("f", "start", 1)], &[("f", "start", 0)]]);
    let found = check_document(Some(cib), Default::default()).0;
    assert!(found.contains("unfenceable-node:n2") && !found.contains(":n1"), "{found}");
}

#[test]
fn a_resource_that_is_left_active_on_two_nodes_is_an_error() {
    let block = "<nvpair id='b' name='multiple-active' value='block'/>";
    let cib = with_history(block, [&[("web", "start", 0)], &[("web", "start", 0)]]);
    assert!(check_document(Some(cib), Default::default()).0.starts_with("multiple-active:web"));
}

#[test]
fn a_failure_is_predicted_with_the_votes_of_the_running_corosync() {
    let stops = |unloaded, expected_votes| {
        let settings = [("nodelist.node.0.nodeid", "1"), ("nodelist.node.1.nodeid", "2")];
        let settings = settings.map(|(key, value)| (key.into(), value.into())).into();
        let corosync = Some(CorosyncFacts { settings, ..CorosyncFacts::default() });
        let unloaded_corosync = Some(unloaded);
        let facts =
            NodeFacts { corosync, unloaded_corosync, expected_votes, ..NodeFacts::default() };
        let cib = with_history("", [&[("web", "start", 0)], &[]]);
        check_document(Some(cib), [facts.clone(), facts]).0.contains("node-failure")
    };
    let (key, running) = ("quorum.two_node".into(), Some("1".into()));
    let two_node = vec![UnloadedSetting { key, in_file: None, running }];
    assert!(stops(Vec::new(), None));
    assert!(!stops(two_node.clone(), Some(2)));
    assert!(stops(two_node, Some(3)));
}

#[test]
fn a_failure_is_predicted_with_votes_that_were_changed_at_run_time() {
    let stops = |member_votes: [(u32, u32); 2]| {
        let settings = [("nodelist.node.0.nodeid", "1"), ("nodelist.node.1.nodeid", "2")];
        let settings = settings.map(|(key, value)| (key.into(), value.into())).into();
        let corosync = Some(CorosyncFacts { settings, ..CorosyncFacts::default() });
        let facts =
            NodeFacts { corosync, member_votes: member_votes.into(), ..NodeFacts::default() };
        let cib = with_history("", [&[("web", "start", 0)], &[]]);
        let found = check_document(Some(cib), [facts.clone(), facts]).0;
        ["n1", "n2"].map(|node| found.contains(&format!("node-failure:{node}")))
    };
    assert_eq!(stops([(1, 1), (2, 1)]), [true, true]);
    assert_eq!(stops([(1, 3), (2, 1)]), [true, false]);
}

/// The findings for two running nodes, with `absent` further ones in the node list.
fn quorum_findings(absent: u32, options: &[(&str, &str)], state: Option<(u32, &[u32])>) -> String {
    quorum_findings_with_master_wins(absent, options, state, &[])
}

fn quorum_findings_with_master_wins(
    absent: u32,
    options: &[(&str, &str)],
    state: Option<(u32, &[u32])>,
    master_wins: &[u32],
) -> String {
    let entry = |id: u32| (format!("nodelist.node.{}.nodeid", id - 1), id.to_string());
    let options = options.iter().map(|(key, value)| (format!("quorum.{key}"), (*value).into()));
    let settings = (1..=2 + absent).map(entry).chain(options).collect();
    let corosync = Some(CorosyncFacts { settings, ..CorosyncFacts::default() });
    let facts = [1, 2].map(|local_node| {
        let votequorum = state.map(|(quorum, nodes)| VotequorumFacts {
            quorum,
            without_device_vote: nodes.iter().copied().collect(),
            master_wins: master_wins.iter().copied().collect(),
            local_node,
        });
        NodeFacts { corosync: corosync.clone(), votequorum, ..NodeFacts::default() }
    });
    check_document(Some(with_history("", [&[("web", "start", 0)], &[]])), facts).0
}

fn fatal_failures(found: &str) -> [bool; 2] {
    ["n1", "n2"].map(|node| found.contains(&format!("node-failure:{node}")))
}

#[test]
fn with_master_wins_the_vote_for_one_survivor_keeps_quorum() {
    let device = [("device.model", "net"), ("device.votes", "1")];
    // Only n1 has the device's vote, so only its own flag matters.
    let cases =
        [(&[][..], [true; 2]), (&[1, 2], [true, false]), (&[1], [true, false]), (&[2], [true; 2])];
    for (master_wins, fatal) in cases {
        let found = quorum_findings_with_master_wins(1, &device, Some((3, &[2])), master_wins);
        assert_eq!(fatal_failures(&found), fatal, "{found}");
    }
}

#[test]
fn a_quorum_device_counts_only_for_survivors_that_have_its_vote() {
    let device = [("device.model", "net"), ("device.votes", "1")];
    for (nodes, fatal) in [(&[][..], [false; 2]), (&[2], [true, false]), (&[1, 2], [true; 2])] {
        let found = quorum_findings(0, &device, Some((2, nodes)));
        assert_eq!(fatal_failures(&found), fatal, "{found}");
        assert_eq!(found.contains("qdevice-no-vote:n2"), !nodes.is_empty(), "{found}");
        assert!(!found.contains("quorum-votes:quorum.device.votes"), "{found}");
    }
    let too_few = [device[0], device[1], ("expected_votes", "3")];
    assert!(quorum_findings(1, &too_few, None).contains("quorum-votes:quorum.expected_votes"));
    assert!(quorum_findings(0, &device[..1], None).contains("quorum-votes:quorum.device.votes"));
}

#[test]
fn a_failure_is_predicted_with_the_quorum_that_is_in_effect() {
    let fatal =
        |quorum| fatal_failures(&quorum_findings(0, &[("two_node", "1")], Some((quorum, &[]))));
    assert_eq!([1, 2].map(fatal), [[false; 2], [true; 2]]);
}

#[test]
fn a_tie_breaker_in_an_odd_cluster_counts_only_with_wait_for_all() {
    let options = [("auto_tie_breaker", "1"), ("wait_for_all", "1")];
    assert_eq!(fatal_failures(&quorum_findings(1, &options, None)), [true, false]);
    assert_eq!(fatal_failures(&quorum_findings(1, &options[..1], None)), [true; 2]);
}

#[test]
fn secrets_are_compared_on_the_nodes_that_may_use_them() {
    let cib = CIB
        .replace("<nvpair id='d'", "<nvpair id='s' name='passwd' value='lrm://'/><nvpair id='d'");
    let has = |fingerprint: Option<&str>| NodeFacts {
        secrets: Some(fingerprint.map(|it| ("f/passwd".into(), it.into())).into_iter().collect()),
        ..NodeFacts::default()
    };
    assert_eq!(check(&cib, [has(Some("1")), has(Some("1"))]).0, "");
    assert_eq!(check(&cib, [has(Some("1")), has(Some("2"))]).0, "secret-differs:f");
    assert_eq!(check(&cib, [has(Some("1")), has(None)]).0, "secret-missing:f");
    let ban =
        "<constraints><rsc_location id='l' rsc='f' node='n2' score='-INFINITY'/></constraints>";
    let found = check(&cib.replace("<constraints/>", ban), [has(Some("1")), has(None)]).0;
    assert!(!found.contains("secret"), "{found}");
    let (found, skipped) = check(&cib, [has(Some("1")), NodeFacts::default()]);
    assert!(found.is_empty() && skipped.contains("CIB secrets on n2"), "{found}{skipped}");
}

#[test]
fn only_an_enabled_alert_needs_its_agent() {
    let alerts = "<alerts><alert id='on' path='/a'><recipient id='x' value='1'/>\
        <recipient id='y' value='2'/></alert><alert id='off' path='/a'><meta_attributes id='m'>\
        <nvpair id='e' name='enabled' value='false'/></meta_attributes></alert></alerts><acls>";
    let lacking =
        NodeFacts { unusable_alert_agents: Some(["/a".into()].into()), ..NodeFacts::default() };
    let (found, skipped) = check(&CIB.replace("<acls>", alerts), [NodeFacts::default(), lacking]);
    assert_eq!(found, "alert-agent:on");
    assert!(skipped.contains("alert agents on n1"), "{skipped}");
}

#[test]
fn settings_without_an_effect_are_reported() {
    let found = |cib: &str| check(cib, Default::default()).0;
    let pending =
        CIB.replace("name='enable-acl' value='true'", "name='node-pending-timeout' value='60'");
    assert_eq!(found(&pending), "configuration-warning:node-pending-timeout");
    assert_eq!(found(&pending.replace("3.16.1", "3.19.6")), "");
    let operation = "<operations><op id='m' name='monitor' interval='9'><meta_attributes id='x'>\
        <nvpair id='e' name='enabled' value='false'/></meta_attributes></op></operations></primitive>";
    assert_eq!(found(&CIB.replace("</primitive>", operation)), "unknown-option:m");
}

#[test]
fn an_ignored_failure_is_reported_where_it_can_double_a_service() {
    let defaults = "</resources><op_defaults><meta_attributes id='od'>\
        <nvpair id='of' name='on-fail' value='ignore'/></meta_attributes></op_defaults>";
    let dummy = |id: &str| format!("<primitive id='{id}' class='ocf' provider='x' type='Dummy'/>");
    let resources = format!(
        "{}<clone id='c'>{}</clone><clone id='pc'><meta_attributes id='pm'><nvpair id='pp' \
         name='promotable' value='true'/></meta_attributes>{}</clone>{defaults}",
        dummy("single"),
        dummy("cloned"),
        dummy("promotable"),
    );
    let found = check(&CIB.replace("</resources>", &resources), Default::default()).0;
    let ignored =
        Vec::from_iter(found.split(' ').filter_map(|it| it.strip_prefix("ignored-failure:")));
    assert_eq!(ignored, ["promotable", "single"]);
}

#[test]
fn a_node_that_waits_to_join_does_not_report_a_healthy_cluster() {
    let cib = as_started(&Document::parse(CIB.as_bytes()).unwrap());
    let evidence = Evidence { is_joining: true, ..evidence(cib, Default::default()) };
    let findings = evidence.check().unwrap().findings;
    assert_eq!(Vec::from_iter(findings.iter().map(|it| it.code)), ["no-dc"]);
    assert!(findings[0].message.contains("waiting to join"), "{findings:?}");
}

#[test]
fn a_secret_of_a_group_is_needed_under_the_name_of_each_member() {
    let group = "<group id='g'><instance_attributes id='p'><nvpair id='s' name='passwd' \
        value='lrm://'/></instance_attributes><primitive id='db' class='ocf' provider='p' type='t'/>\
        </group></resources>";
    let facts = NodeFacts { secrets: Some(BTreeMap::new()), ..NodeFacts::default() };
    let found = check(&CIB.replace("</resources>", group), [facts.clone(), facts]).0;
    assert!(found.contains("secret-missing:db"), "{found}");
}

#[test]
fn a_unit_must_be_neither_masked_nor_enabled_unless_it_is_cloned() {
    let unit = "<primitive id='web' class='systemd' type='nginx'/>";
    let clone = format!("<clone id='c'>{unit}</clone>");
    for (resource, state, expected) in [
        (unit, "disabled", None),
        (unit, "enabled", Some("unit-enabled:systemd:nginx")),
        (&clone, "enabled", None),
        (&clone, "masked", Some("unit-masked:systemd:nginx")),
    ] {
        let unit_files = [("systemd:nginx".to_owned(), state.to_owned())].into();
        let facts = [NodeFacts::default(), NodeFacts { unit_files, ..NodeFacts::default() }];
        let found =
            check(&CIB.replace("</resources>", &format!("{resource}</resources>")), facts).0;
        assert_eq!(found.split(' ').find(|it| it.starts_with("unit-")), expected, "{state}");
    }
}
