//! Where the output of Pacemaker 2.1.9 differs from that of 2.1.5, Systole follows 2.1.9. Each test
//! names the upstream commits. `cargo xtask beside` excludes the same changes from its comparison.

use crate::beside::{Sandbox, Side, words};

/// The cluster of `simulate.xml`, extended with everything that the two versions print differently.
fn place() -> Sandbox {
    let place = Sandbox::new(Side::Ours);
    let rule = "<rsc_location id=\"l3\" rsc=\"p1\"><rule id=\"r\" score=\"-5\" boolean-op=\"or\">\
                <expression id=\"e\" attribute=\"#uname\" operation=\"defined\"/></rule></rsc_location>";
    let maintenance = "<nvpair id=\"p2-ma-2\" name=\"maintenance\" value=\"true\"/>";
    let on_n2 = "<lrm id=\"2\"><lrm_resources><lrm_resource id=\"p2\" class=\"ocf\" \
                 provider=\"heartbeat\" type=\"Dummy\"><lrm_rsc_op id=\"p2_monitor_60000\" \
                 operation=\"monitor\" crm_feature_set=\"3.16.1\" \
                 transition-key=\"3:1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx\" \
                 transition-magic=\"0:1;3:1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx\" call-id=\"4\" \
                 rc-code=\"1\" op-status=\"0\" interval=\"60000\"/><lrm_rsc_op id=\"p2_monitor_10000\" \
                 operation=\"monitor\" crm_feature_set=\"3.16.1\" \
                 transition-key=\"4:1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx\" \
                 transition-magic=\"0:1;4:1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx\" call-id=\"5\" \
                 rc-code=\"1\" op-status=\"0\" interval=\"10000\"/></lrm_resource></lrm_resources></lrm>";
    let state = |expected: &str, inside: &str| {
        let head =
            "<node_state id=\"2\" uname=\"n2\" in_ccm=\"true\" crmd=\"online\" join=\"member\"";
        match inside {
            "" => format!("{head} expected=\"{expected}\"/>"),
            inside => format!("{head} expected=\"{expected}\">{inside}</node_state>"),
        }
    };
    let mut text = include_str!("simulate.xml").to_owned();
    for (old, new) in [
        ("<group id=\"g\">", "<group id=\"g\" description=\"my own\">".to_owned()),
        ("<rsc_ticket ", format!("{rule}<rsc_ticket ")),
        ("<nvpair id=\"p2-ma-1\"", format!("{maintenance}<nvpair id=\"p2-ma-1\"")),
        (&*state("member", ""), state("member", on_n2)),
        (
            "uname=\"n3\" in_ccm=\"true\" crmd=\"online\" join=\"member\" expected=\"member\"",
            "uname=\"n3\" in_ccm=\"true\" crmd=\"online\" join=\"member\" expected=\"down\""
                .to_owned(),
        ),
    ] {
        assert!(text.contains(old), "{old}");
        text = text.replacen(old, &new, 1);
    }
    place.put("cib.xml", &text);
    place
}

fn stdout_of(line: &str) -> String {
    let mut place = place();
    place.set("CIB_file", "cib.xml");
    place.set("LC_ALL", "C");
    let all = words(line);
    let did = place.run(&all[0], &all[1..], "");
    assert_eq!(did.code, Some(0), "{line}: {did:?}");
    did.out
}

#[test]
fn resources_are_in_maintenance_and_have_descriptions() {
    // 87ad7d1da5, 104abca63c; 2a2aeb4d03
    let text = stdout_of("crm_mon -1 -r -R");
    assert!(text.contains("(maintenance)") || text.contains(", maintenance)"), "{text}");
    assert!(text.contains("Resource Group: g (my own):"), "{text}");
    assert!(stdout_of("crm_resource -L").contains("Resource Group: g (my own):"));
}

#[test]
fn failures_without_keys_are_listed_separately_with_readable_intervals() {
    // 4c93005a14; 6d44208906
    let text = stdout_of("crm_mon -1");
    assert!(text.contains("p2 1m-interval monitor on n2 returned 'error'"), "{text}");
    assert!(text.contains("p2 10s-interval monitor on n2 returned 'error'"), "{text}");
}

#[test]
fn a_node_that_leaves_has_no_version() {
    // 585f084127
    let text = stdout_of("crm_mon -1 -R");
    assert!(text.contains("* Node n2 (2): online, feature set <3.15.1"), "{text}");
    assert!(text.contains("* Node n3 (3): pending\n"), "{text}");
}

#[test]
fn the_last_node_of_a_rule_comes_first() {
    // 9dfea5a36b
    let text = stdout_of("crm_mon -1 -L");
    let at = |node: &str| text.find(&format!("r\tprevents p1 from running on {node}"));
    let places = ["n3", "n2", "n1"].map(at);
    assert!(places.iter().all(Option::is_some) && places.is_sorted(), "{text}");
}

/// Anchors in `simulate.xml`: the state of the second node, and the starts of two attribute sets.
const STATE: &str = "<node_state id=\"2\" uname=\"n2\" in_ccm=\"true\" crmd=\"online\" join=\"member\" \
                     expected=\"member\"/>";
const OPTIONS: &str = "<cluster_property_set id=\"o\">";
const P2_META: &str = "<meta_attributes id=\"p2-ma\">";

/// The output of `crm_mon` if the second node has `state`, and each pair in `more` is added after
/// its anchor.
fn status_with(state: &str, more: &[(&str, (&str, &str))]) -> String {
    let mut cib = include_str!("simulate.xml").replace(STATE, state);
    for (at, (name, value)) in more {
        let option = format!("{at}<nvpair id=\"more-{name}\" name=\"{name}\" value=\"{value}\"/>");
        assert!(cib.contains(at), "{at}");
        cib = cib.replace(at, &option);
    }
    let mut place = Sandbox::new(Side::Ours);
    place.put("cib.xml", &cib);
    place.set("CIB_file", "cib.xml");
    place.set("LC_ALL", "C");
    let did = place.run("crm_mon", &words("-1 -r"), "");
    assert_eq!(did.code, Some(0), "{did:?}");
    did.out
}

/// A state of the second node with a history of one resource. Each operation has the suffix of its
/// entry's ID, its task, and `STATUS:RC`.
fn history(rsc: &str, operations: &[(&str, &str, &str)]) -> String {
    let uuid = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";
    let mut entries = String::new();
    for ((entry, task, result), call) in operations.iter().zip(4..) {
        let interval = if *task == "monitor" { 10000 } else { 0 };
        let (status, rc) = result.split_once(':').expect("a status and a result");
        let call = if status == "-1" { -1 } else { call };
        let changed = 1_600_000_000 + i64::from(call);
        entries.push_str(&format!(
            "<lrm_rsc_op id=\"{rsc}_{entry}\" operation_key=\"{rsc}_{task}_{interval}\" \
             operation=\"{task}\" crm_feature_set=\"3.16.1\" transition-key=\"{call}:1:0:{uuid}\" \
             transition-magic=\"{result};{call}:1:0:{uuid}\" call-id=\"{call}\" rc-code=\"{rc}\" \
             op-status=\"{status}\" interval=\"{interval}\" last-rc-change=\"{changed}\"/>"
        ));
    }
    format!(
        "<node_state id=\"2\" uname=\"n2\" in_ccm=\"true\" crmd=\"online\" join=\"member\" \
         expected=\"member\"><lrm id=\"2\"><lrm_resources><lrm_resource id=\"{rsc}\" class=\"ocf\" \
         provider=\"heartbeat\" type=\"Dummy\">{entries}</lrm_resource></lrm_resources></lrm></node_state>"
    )
}

#[test]
fn node_states_may_be_timestamps() {
    // 1950cab269
    let since = STATE.replace("\"true\"", "\"1700000000\"").replace("online", "1700000001");
    let text = status_with(&since, &[]);
    assert!(text.contains("* Online: [ n1 n2 n3 ]"), "{text}");
}

#[test]
fn a_node_that_joins_is_pending_until_its_time_is_over() {
    // 00dd1989fd: its name may not be known yet
    let text = status_with("<node_state id=\"2\" in_ccm=\"true\" crmd=\"offline\"/>", &[]);
    assert!(text.contains("* Node n2: pending\n"), "{text}");
    // b1947fea3e
    let long_ago = "<node_state id=\"2\" in_ccm=\"1700000000\" crmd=\"0\"/>";
    let text = status_with(long_ago, &[]);
    assert!(text.contains("* Node n2: pending\n"), "{text}");
    let text = status_with(long_ago, &[(OPTIONS, ("node-pending-timeout", "5min"))]);
    assert!(text.contains("* Node n2: UNCLEAN (online)\n"), "{text}");
}

#[test]
fn a_failure_that_has_expired_blocks_nothing() {
    // 27361e775c
    let failed = history("p2", &[("last_0", "stop", "0:4"), ("last_failure_0", "stop", "0:4")]);
    // The first value of an option counts.
    let without_fencing = (OPTIONS, ("stonith-enabled", "false"));
    let text = status_with(&failed, &[without_fencing]);
    assert!(text.contains("p2\t(ocf:heartbeat:Dummy):\t FAILED n2 (blocked)"), "{text}");
    let text = status_with(&failed, &[without_fencing, (P2_META, ("failure-timeout", "1min"))]);
    assert!(text.contains("p2\t(ocf:heartbeat:Dummy):\t Stopped\n"), "{text}");
}

#[test]
fn a_failed_resource_is_not_shown_as_pending() {
    // 5e59653bfb
    let pending = ("monitor_10000", "monitor", "-1:193");
    let (stopped, failed) = (("last_0", "stop", "0:0"), ("last_failure_0", "monitor", "0:7"));
    let text = status_with(&history("p2", &[stopped, pending]), &[]);
    assert!(text.contains("p2\t(ocf:heartbeat:Dummy):\t Stopped n2 (Monitoring)"), "{text}");
    let text = status_with(&history("p2", &[stopped, failed, pending]), &[]);
    assert!(text.contains("p2\t(ocf:heartbeat:Dummy):\t FAILED n2\n"), "{text}");
}

#[test]
fn lasting_attributes_are_changed_by_pattern_and_counted_up() {
    // 02879048cc; 7aba5c5786; 6f6c542c45
    let mut place = place();
    place.set("CIB_file", "cib.xml");
    for (line, code, printed) in [
        ("-n rack-a -v 1", 0, ""),
        ("-n rack-b -v 2 --wait=cluster", 0, ""),
        ("-P ^rack- -v 5", 0, ""),
        ("-n rack-b -v value+=2 --score", 0, ""),
        ("-P ^rack- -G", 0, "5\n7\n"),
        ("-P ^rack- -D", 0, ""),
        ("-n rack-a -G", 105, ""),
        ("-n rack-a -v 1 --wait=ever", 64, ""),
    ] {
        let did = place.run("crm_attribute", &words(&format!("-q -N n1 {line}")), "");
        assert_eq!((did.code, did.out.as_str()), (Some(code), printed), "{line}: {did:?}");
    }
}

#[test]
fn a_quiet_check_has_its_status_alone() {
    // ca67eaef21
    let place = place();
    let wrong = include_str!("simulate.xml").replace("<rsc_ticket ", "<rsc_nonsense ");
    place.put("cib.xml", &wrong);
    let did = place.run("crm_verify", &words("--quiet -x cib.xml"), "");
    assert_eq!(did.code, Some(78));
    assert!(!did.err.contains("config not valid"), "{did:?}");
}
