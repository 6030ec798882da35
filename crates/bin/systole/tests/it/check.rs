//! `systole check` on the cluster in `tests/files`.

mod migration;
mod resources;
mod shells;

use serde_json::Value;

use crate::Scratch;
use crate::files::{PROMOTABLE, run};

const CHECK: &str =
    "systole check --json -x cib.xml --corosync-conf corosync.conf --sbd-config sbd";
const DEVICE: &str = r"s/two_node: 1/device {\nmodel: net\nvotes: 1\nsync_timeout: 9000\ntimeout: 5000\nnet {\nhost: arbiter\n}\n}/";
const WATCHDOG: &str = r#"s/stonith-enabled" value="true/stonith-watchdog-timeout" value="20s/"#;

const NO_STATUS: &str = "/<status/,/<.status/d";
/// Gives the clone of `PROMOTABLE` an agent, monitors and an order that suit it.
const PROMOTE_FIRST: &str = concat!(
    r#"/id="db"/s/heartbeat" type="Dummy/pacemaker" type="Stateful/; "#,
    r#"s|<operations>|&<op id="m1" name="monitor" interval="8"/><op id="m2" name="monitor" interval="9" role="Promoted"/>|; "#,
    r#"s|</constraints>|<rsc_order id="o" first="dbs" first-action="promote" then="web" then-action="start"/>&|"#,
);

/// The findings of a JSON report, as `CODE:SUBJECT`.
fn findings(text: &str) -> Vec<String> {
    let report: Value = serde_json::from_str(text).expect(text);
    let name = |it: &Value| ["code", "subject"].map(|key| it[key].as_str().unwrap()).join(":");
    report["findings"].as_array().unwrap().iter().map(name).collect()
}

#[track_caller]
fn assert_findings(scratch: &Scratch, edit: &str, command: &str, expected: (i32, &str)) {
    let (status, text) = run(scratch, edit, command);
    let found = findings(&text);
    let codes: Vec<&str> = found.iter().filter_map(|it| it.split(':').next()).collect();
    assert_eq!((status, codes.join(" ").as_str()), expected, "{edit}\n{text}");
}

#[test]
fn check_finds_faults_in_the_cib() {
    let scratch = Scratch::new("check-cib");
    let level = r#"s|</constraints>|&<fencing-topology><fencing-level id="l" target="n1" index="1" devices="pdu,ups"/></fencing-topology>|"#;
    let fallback =
        r#"s|</fencing-topology>|<fencing-level id="l2" target="n1" index="2" devices="pdu"/>&|"#;
    let delayed = r#"/pdu-delay/d; s/pdu,ups/slow,ups/; s|<resources>|&<primitive id="slow" class="stonith" type="fence_ipmilan"><instance_attributes id="s"><nvpair id="s1" name="delay" value="9"/></instance_attributes></primitive>|"#;
    let heuristics = r#"s|<resources>|&<primitive id="ping" class="stonith" type="fence_heuristics_ping"><instance_attributes id="h"><nvpair id="h1" name="ping_targets" value="192.0.2.1"/></instance_attributes></primitive>|"#;
    for (edit, status, codes) in [
        ("", 0, ""),
        (r"/<status/,/<.status/d; s/have-quorum=.1.//", 0, ""),
        ("s/n1:1;//", 2, "unfenceable-node node-failure"),
        (
            r#"s/rsc="db" node="n1" score="100"/rsc="pdu" node="n2" score="-1"/"#,
            2,
            "unfenceable-node node-failure",
        ),
        (level, 2, "unfenceable-node fencing-level node-failure"),
        (&format!("{level}; {fallback}"), 1, "fencing-level"),
        (&format!("{level}; {fallback}; {delayed}"), 2, "fence-race fencing-level"),
        (&format!("{level}; s/pdu,ups/pdu,ping/; {heuristics}"), 0, ""),
        (&format!("s/n1:1;//; {heuristics}"), 2, "unfenceable-node node-failure"),
        ("s/n1:10s/10s/", 2, "fence-race"),
        ("s/n1:10s/10s/; s/delay_base/delay_max/", 0, ""),
        (&format!("/pdu-delay/d; {DEVICE}"), 0, ""),
        ("/stonith-enabled/s/true/false/", 2, "fencing-disabled"),
        ("s/have-quorum=.1.//", 2, "no-quorum"),
        ("s/<nodes>/&<typo\\/>/", 2, "invalid-configuration"),
        (
            "s/fence_apc/fence_kdump/; /pdu-password/d",
            2,
            "unfenceable-node unfenceable-node node-failure node-failure",
        ),
        ("/<node /d; /<status/,/<.status/d; s/n1:1;//", 2, "unfenceable-node node-failure"),
        ("s/stonith-enabled/maintenance-mode/", 1, "maintenance node-failure"),
        ("/uname=.n2/s/true/false/", 2, "unclean-node node-failure"),
        ("s/rc-code=.0/rc-code=\"6/", 1, "resource-down resource-down"),
        (r#"s|<constraints>|&<rsc_order id="back" first="web" then="db"/>|"#, 2, "ordering-loop"),
        (r#"s/target-role" value="Started/critical" value="flase/"#, 1, "configuration-warning"),
        ("s/60s/5s/", 1, "operation-timeout"),
        ("s/db-on-n1/cli-prefer-db/", 1, "leftover-constraint"),
        (r#"s/"n1" score="100"/"n2" score="-INFINITY"/"#, 1, "node-failure"),
    ] {
        assert_findings(&scratch, edit, CHECK, (status, codes));
    }
    let (_, text) =
        run(&scratch, r#"s/"n1" score="100"/"n2" score="-INFINITY"/"#, "systole check -x cib.xml");
    assert!(text.contains("If n1 failed now, db, web would stop"), "{text}");
}

#[test]
fn check_finds_levels_that_the_fencer_cannot_use() {
    let scratch = Scratch::new("check-hidden-levels");
    let topology = |levels: &[(&str, u8)]| {
        let levels = String::from_iter(levels.iter().enumerate().map(|(at, (target, index))| {
            format!(r#"<fencing-level id="l{at}" {target} index="{index}" devices="pdu"/>"#)
        }));
        format!("s|</constraints>|&<fencing-topology>{levels}</fencing-topology>|")
    };
    let [name, some, all] = [r#"target="n1""#, r#"target-pattern="1""#, r#"target-pattern="n""#];
    for (levels, expected) in [
        ([(name, 1), (all, 1)], (0, "")),
        ([(all, 1), (all, 2)], (0, "")),
        ([(name, 1), (all, 2)], (1, "fencing-level")),
        ([(some, 1), (all, 1)], (1, "fencing-level")),
    ] {
        assert_findings(&scratch, &topology(&levels), CHECK, expected);
    }
    let utilization = r#"s|<node id="1" uname="n1"/>|<node id="1" uname="n1"><utilization id="u"><nvpair id="u1" name="rack" value="1"/></utilization></node>|"#;
    let by_rack = topology(&[(r#"target-attribute="rack" target-value="1""#, 1)]);
    assert_findings(&scratch, &format!("{utilization}; {by_rack}"), CHECK, (1, "fencing-level"));
    for (is_unique, expected) in
        [(false, (0, "")), (true, (2, "unfenceable-node fencing-level node-failure"))]
    {
        let clone = format!(
            r#"s|<primitive id="pdu"|<clone id="c"><meta_attributes id="m"><nvpair id="g" name="globally-unique" value="{is_unique}"/></meta_attributes>&|; s|<primitive id="db"|</clone>&|"#
        );
        assert_findings(&scratch, &format!("{clone}; {}", topology(&[(name, 1)])), CHECK, expected);
    }
}

#[test]
fn check_finds_references_to_unknown_nodes() {
    let scratch = Scratch::new("check-unknown-nodes");
    let rack = r#"s|<node id="1" uname="n1"/>|<node id="1" uname="n1"><instance_attributes id="a"><nvpair id="a1" name="rack" value="1"/></instance_attributes></node>|"#;
    for (target, expected) in [
        (r#"target="N1""#, (0, "")),
        (r#"target="n1.example.org""#, (1, "fencing-level")),
        (r#"target-pattern="^n[0-9]""#, (0, "")),
        (r#"target-pattern="^node""#, (1, "fencing-level")),
        (r#"target-attribute="rack" target-value="1""#, (0, "")),
        (r#"target-attribute="rack" target-value="2""#, (1, "fencing-level")),
    ] {
        let level = format!(r#"<fencing-level id="l" {target} index="1" devices="pdu"/>"#);
        let edit =
            format!("{rack}; s|</constraints>|&<fencing-topology>{level}</fencing-topology>|");
        assert_findings(&scratch, &edit, CHECK, expected);
    }
    let third = r#"/<status/,/<.status/d; s|</nodes>|<node id="3" uname="n3"/>&|; s/n2:2/&;n3:3/; s/n1:10s/&;n2:5s/"#;
    assert_findings(&scratch, third, CHECK, (1, "unlisted-node"));
}

/// After the abort, the group from the remote node is placed as a stopped one, and displaces d.
#[test]
fn a_fail_count_may_abort_the_recovery_of_a_remote_node() {
    let scratch = Scratch::new("check-abort");
    let [first, second, single, displaced] = ["a", "b", "c", "d"].map(|id| {
        format!(r#"<primitive id="{id}" class="ocf" provider="heartbeat" type="Dummy"/>"#)
    });
    let services = format!(
        r#"<group id="g">{first}{second}</group>{single}<group id="h">{displaced}</group>"#
    );
    let remote = r#"<primitive id="n102" class="ocf" provider="pacemaker" type="remote"/>"#;
    let edit = format!(
        "/<status/,/<.status/d; /<primitive id=.db/,/<primitive id=.web/d; /<rsc_/d; \
         s/n2:2/&;n102:3/; s|<resources>|&{services}|; s|</resources>|{remote}&|"
    );
    for command in ["check", "plan --fail n102"] {
        let (_, text) = run(&scratch, &edit, &format!("systole {command} -x cib.xml"));
        assert!(text.contains("d may be interrupted"), "{text}");
    }
}

#[test]
fn check_simulates_the_failure_of_a_guest_and_of_its_host() {
    let scratch = Scratch::new("check-guest");
    let guest = concat!(
        r#"s|<nvpair id="db-role"|<nvpair id="g" name="remote-node" value="vm"/>&|; "#,
        r#"s|<rsc_order.*|<rsc_location id="a" rsc="web" node="n1" score="-INFINITY"/>"#,
        r#"<rsc_location id="b" rsc="web" node="n2" score="-INFINITY"/>|"#,
    );
    let monitor = r#"s|<operations>|&<op id="m" name="monitor" interval="10s" timeout="60s"/>|"#;
    let threshold = r#"s|<nvpair id="g"|<nvpair id="t" name="migration-threshold" value="1"/>&|"#;
    let fatal = r#"s/name="monitor"/& on-fail="stop"/"#;
    for status in ["", "/<status/,/<.status/d"] {
        for (edit, part) in [
            ("", "If n1 failed now, nothing would stop; db would move; web would restart."),
            ("", "If vm failed now, nothing would stop; db, web would restart."),
            ("s/n1:1;//", "If n1 failed now, db, web would stop."),
            (monitor, "If vm failed now, nothing would stop; db, web would restart."),
            (
                &format!("{monitor}; {threshold}"),
                "If vm failed now, nothing would stop; db would move",
            ),
            (&format!("{monitor}; {fatal}"), "If vm failed, db, web would stop"),
        ] {
            let edit = format!("{guest}; {status}; {edit}");
            let (_, text) = run(&scratch, &edit, "systole check -x cib.xml");
            assert!(text.contains(part), "{edit}\n{text}");
        }
    }
}

#[test]
fn the_primitive_of_a_bundle_moves_with_it() {
    let scratch = Scratch::new("check-bundle");
    let bundle = r#"/<status/,/<.status/d; s|<resources>|&<bundle id="b"><podman image="i"/><network control-port="3121"/><primitive id="inner" class="ocf" provider="heartbeat" type="Dummy"/></bundle>|"#;
    let (_, text) = run(&scratch, bundle, "systole check -x cib.xml");
    // Only web restarts, because it is ordered after db.
    assert!(text.contains("b, db, inner would move; web would restart."), "{text}");
}

#[test]
fn only_a_priority_that_favours_one_node_prevents_a_fence_race() {
    let scratch = Scratch::new("check-priority");
    let priority = concat!(
        r#"/<status/,/<.status/d; /pdu-delay/d; s/target-role" value="Started/priority" value="1/; "#,
        r#"s/stonith-enabled" value="true/priority-fencing-delay" value="15s/"#,
    );
    let promotable = format!("{priority}; {PROMOTABLE}; {PROMOTE_FIRST}");
    let plain = format!(
        r#"{promotable}; s/"promotable"/"interleave"/; /<rsc_colocation/d; s/first-action=.promote.//; s/<op id="m2"[^>]*>//"#
    );
    assert_findings(&scratch, priority, CHECK, (0, ""));
    for (max, expected) in [("7s", (0, "")), ("20s", (1, "fence-race"))] {
        let random = format!(
            r#"{priority}; s|<nvpair id="pdu-map"|<nvpair id="max" name="pcmk_delay_max" value="{max}"/>&|"#
        );
        assert_findings(&scratch, &random, CHECK, expected);
    }
    assert_findings(&scratch, &promotable, CHECK, (0, ""));
    assert_findings(&scratch, &plain, CHECK, (2, "fence-race"));
}

#[test]
fn unmanaged_resources_are_an_obstacle_but_a_fenced_node_in_maintenance_is_not() {
    let scratch = Scratch::new("check-maintenance");
    let edit = r#"s|<node id="1" uname="n1"/>|<node id="1" uname="n1"><instance_attributes id="a"><nvpair id="a1" name="maintenance" value="on"/></instance_attributes></node>|"#;
    let (_, text) = run(&scratch, edit, "systole check -x cib.xml");
    assert!(text.contains("If n1 failed now, nothing would stop; db would move"), "{text}");
    let edit = r#"s|<primitive id="db".*>|&<meta_attributes id="m"><nvpair id="m1" name="is-managed" value="false"/></meta_attributes>|"#;
    let (_, text) = run(&scratch, edit, "systole check -x cib.xml");
    assert!(
        text.contains("db, web would stop: the cluster recovers nothing that is unm"),
        "{text}"
    );
}

#[test]
fn maintenance_mode_from_a_rule_names_that_rule() {
    let scratch = Scratch::new("check-window");
    let edit = r#"s|<crm_config>|&<cluster_property_set id="w"><rule id="window" score="1"><date_expression id="d" operation="gt" start="2001-01-01"/></rule><nvpair id="w1" name="maintenance-mode" value="true"/></cluster_property_set>|"#;
    let (_, text) = run(&scratch, edit, "systole check -x cib.xml");
    assert!(text.contains("It lasts while rule window applies"), "{text}");
}

#[test]
fn a_file_without_a_status_is_treated_as_a_started_cluster() {
    let scratch = Scratch::new("no-status");
    let strip = "/<status/,/<.status/d";
    let ticket = r#"s|<constraints>|&<rsc_ticket id="site" rsc="web" ticket="a"/>|"#;
    let ping = r#"s|<constraints>|&<rsc_location id="net" rsc="web"><rule id="r" score="-INFINITY"><expression id="e" attribute="pingd" operation="not_defined"/></rule></rsc_location>|"#;
    let promotable = format!("{PROMOTABLE}; {PROMOTE_FIRST}");
    for (edit, with_status) in
        [(&*promotable, (1, "resource-down")), (ticket, (0, "")), (ping, (1, "resource-down"))]
    {
        assert_findings(&scratch, edit, CHECK, with_status);
        assert_findings(&scratch, &format!("{strip}; {edit}"), CHECK, (0, ""));
    }
    let (_, text) = run(&scratch, &format!("{strip}; {ping}"), "systole check -x cib.xml");
    assert!(text.contains("Not checked: the effect of net"), "{text}");
    let (_, text) = run(&scratch, strip, "systole why db -x cib.xml");
    let parts = ["has no status", "will start on n1", "line 31: <rsc_location"];
    assert!(parts.iter().all(|part| text.contains(part)), "{text}");
}

/// [VQ-4] Of four nodes, n4 is down. The cluster therefore needs n3 to win a tie.
#[test]
fn the_tie_breaker_is_a_current_member() {
    let scratch = Scratch::new("check-tie-breaker");
    let mut edit = r"s/two_node: 1/auto_tie_breaker: 1\nauto_tie_breaker_node: highest/".to_owned();
    for (id, state) in [
        (3, r#"in_ccm="true" crmd="online" join="member" expected="member""#),
        (4, r#"in_ccm="false" crmd="offline" join="down" expected="down""#),
    ] {
        let addresses = format!(r"ring0_addr: 192.0.2.{id}\nring1_addr: 198.51.100.{id}");
        edit = format!(
            r#"{edit}; s/^nodelist {{/&\nnode {{\nnodeid: {id}\nname: n{id}\n{addresses}\n}}/; s|</nodes>|<node id="{id}" uname="n{id}"/>&|; s|</status>|<node_state id="{id}" uname="n{id}" {state}/>&|; s/n2:2/&;n{id}:{id}/"#
        );
    }
    let (_, text) = run(&scratch, &edit, CHECK);
    let mut failures = findings(&text);
    failures.retain(|it| it.starts_with("node-failure"));
    assert_eq!(failures, ["node-failure:n3"], "{text}");
}

#[test]
fn check_finds_faults_in_links_votes_and_timeouts() {
    let scratch = Scratch::new("check-conf");
    for (edit, status, codes) in [
        ("/ring1_addr/d", 1, "single-link"),
        ("/198.51.100.2/d", 2, "invalid-configuration"),
        ("/provider:/d", 2, "invalid-configuration"),
        ("s/nodeid: 2/nodeid: 1/", 2, "invalid-configuration"),
        ("s/name: n2/name: n1/", 2, "invalid-configuration"),
        ("/nodeid: 2/d", 2, "invalid-configuration"),
        ("s/token: 3000/transport: udpu/", 2, "invalid-configuration"),
        ("s/token: 3000/crypto_cipher: aes256/", 2, "invalid-configuration"),
        ("s/198.51.100.2/2001:db8::2/", 2, "invalid-configuration"),
        (&format!(r"{DEVICE}; s/provider:/last_man_standing: 1\n&/"), 2, "invalid-configuration"),
        ("s/192.0.2./host/; s/198.51.100.2/other/", 0, ""),
        ("s/198.51.100.1/2001:db8::1/; s/198.51.100.2/other/", 0, ""),
        ("s/token: 3000/ip_version: ipv6/; s/192.0.2./a/; s/198.51.100./b/", 0, ""),
        ("/two_node/d", 1, "quorum-votes node-failure node-failure"),
        ("s/192.0.2.2/192.0.2.1/", 2, "invalid-configuration"),
        ("s/192.0.2.2/127.0.1.1/", 2, "invalid-configuration"),
        ("/^nodelist/,/^}/d", 2, "invalid-configuration single-link"),
        (
            "s/two_node: 1/expected_votes: 5/",
            2,
            "invalid-configuration quorum-votes node-failure node-failure",
        ),
        ("s/192.0.2.2/localhost/", 2, "invalid-configuration"),
        ("s/192.0.2.2/192.0.2.300/", 2, "invalid-configuration"),
        ("s|192.0.2.2|&/24|", 2, "invalid-configuration"),
        ("s/token:/tokne:/", 1, "unknown-option"),
        (&format!("{DEVICE}; /cluster_name/d"), 1, "quorum-votes"),
        ("s/two_node/auto_tie_breaker/", 1, "node-failure"),
        (r"s/token: 3000/&\nconsensus: 3000/", 1, "consensus-timeout"),
        ("s/token: 3000/token: 10000/", 1, "sbd-timeout"),
        (&format!("{DEVICE}; s/9000/4000/"), 1, "qdevice-timeout"),
        (&format!("{DEVICE}; s/9000/30000/"), 2, "qdevice-timeout"),
        (&format!("{DEVICE}; {WATCHDOG}; s/n1:1;//; s/=.20s/=\"24s/"), 0, ""),
        (&format!("{DEVICE}; {WATCHDOG}; s/n1:1;//"), 1, "qdevice-timeout"),
        (&format!(r"{DEVICE}; s/nodeid: 1/&\nquorum_votes: 2/"), 1, "quorum-votes node-failure"),
        (&format!("{DEVICE}; {WATCHDOG}; s/20s/8s/"), 2, "sbd-timeout"),
        (WATCHDOG, 2, "sbd-no-reset"),
        (&format!("{DEVICE}; {WATCHDOG}; s/^SBD_DEVICE.*/SBD_PACEMAKER=no/"), 2, "sbd-no-reset"),
    ] {
        assert_findings(&scratch, edit, CHECK, (status, codes));
    }
    let compare = format!("{CHECK} --corosync-conf original.conf");
    assert_findings(&scratch, r"s/^totem/# A comment\n&/", &compare, (0, ""));
    assert_findings(
        &scratch,
        r"s/version: 2/&\nkey: hunter2/",
        &compare,
        (2, "corosync-conf-differs"),
    );
}
