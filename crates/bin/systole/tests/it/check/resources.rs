//! Findings about resources, fence devices and their state, each beside its harmless look-alikes.

use super::{CHECK, DEVICE, NO_STATUS, WATCHDOG, findings};
use crate::Scratch;
use crate::files::{PROMOTABLE, run};

#[track_caller]
fn assert_cases(name: &str, cases: &[(&[&str], &str)]) {
    let scratch = Scratch::new(name);
    for (edits, expected) in cases {
        let (_, text) = run(&scratch, &edits.join("; "), CHECK);
        assert_eq!(findings(&text).join(" "), *expected, "{edits:#?}\n{text}");
    }
}

/// An edit that adds the monitored resource `x`.
fn resource(provider: &str, agent: &str, params: &str) -> String {
    let pairs = params.split(' ').filter_map(|it| it.split_once('='));
    let pairs: String = pairs
        .map(|(name, value)| format!(r#"<nvpair id="x-{name}" name="{name}" value="{value}"/>"#))
        .collect();
    let ops = [("monitor", 10), ("start", 0), ("stop", 0)]
        .map(|(name, interval)| {
            format!(r#"<op id="x-{name}" name="{name}" interval="{interval}" timeout="5m"/>"#)
        })
        .concat();
    format!(
        r#"s|</resources>|<primitive id="x" class="ocf" provider="{provider}" type="{agent}"><instance_attributes id="x-i">{pairs}</instance_attributes><operations>{ops}</operations></primitive>&|"#
    )
}

fn constraint(xml: &str) -> String {
    format!("s|</constraints>|<{xml}/>&|")
}

const CLONE: &str = r#"s|<primitive id="x".*</primitive>|<clone id="xs">&</clone>|"#;

#[test]
fn storage() {
    let mount = &resource("heartbeat", "Filesystem", "device=/dev/a directory=/a fstype=xfs");
    let pin = &constraint(r#"rsc_location id="pin" rsc="x" node="n2" score="-INFINITY""#);
    let needed = &constraint(r#"rsc_order id="o" first="x" then="web""#);
    let dlm = &resource("pacemaker", "controld", "");
    let freeze = r#"s/stonith-enabled" value="true/no-quorum-policy" value="freeze/"#;
    assert_cases(
        "check-storage",
        &[
            (&[mount, CLONE], "cloned-filesystem:x"),
            (&[mount, CLONE, "s/xfs/nfs/"], ""),
            (&[mount, pin], ""),
            (&[mount, pin, needed], "node-failure:n1"),
            (&[dlm, CLONE], "dlm-quorum-policy:x"),
            (&[dlm, CLONE, freeze], ""),
        ],
    );
}

#[test]
fn a_health_agent_that_bans_itself() {
    let agent = &resource("pacemaker", "HealthCPU", "");
    let strategy = r#"s|<nvpair [^>]*"stonith-enabled"|<nvpair id="hs" name="node-health-strategy" value="migrate-on-red"/>&|"#;
    let allowed = r#"s|<clone id="xs">|&<meta_attributes id="xm"><nvpair id="xa" name="allow-unhealthy-nodes" value="true"/></meta_attributes>|"#;
    assert_cases(
        "check-health",
        &[
            (&[agent, CLONE], ""),
            (&[agent, CLONE, strategy], "health-agent:x"),
            (&[agent, CLONE, strategy, allowed], ""),
        ],
    );
}

#[test]
fn a_remote_start_that_fences() {
    let remote = &resource("pacemaker", "remote", "");
    let default = r#"s|</configuration>|<op_defaults><meta_attributes id="od"><nvpair id="of" name="on-fail" value="fence"/></meta_attributes></op_defaults>&|"#;
    let own = r#"s/id="x-start"/& on-fail="restart"/"#;
    let scratch = Scratch::new("check-remote");
    let is_found = |edits: &[&str]| {
        let (_, text) = run(&scratch, &edits.join("; "), CHECK);
        findings(&text).iter().any(|it| *it == "remote-start-fences:x")
    };
    assert!(is_found(&[remote, default]));
    assert!(!is_found(&[remote, default, own]) && !is_found(&[remote]));
}

#[test]
fn a_remote_start_that_puts_its_host_in_standby() {
    let remote = resource("pacemaker", "remote", "");
    let edits = format!(
        r#"{remote}; s/id="x-start"/& on-fail="standby"/; s/n2:2/&;x:3/; /<status/,/<.status/d"#
    );
    let (_, text) = run(&Scratch::new("check-remote-standby"), &edits, CHECK);
    let has_finding = findings(&text).join(" ").contains("remote-start-standby:x");
    assert!(has_finding && text.contains("at_risk"), "{text}");
}

#[test]
fn monitors_and_orders() {
    let stateful = &resource("pacemaker", "Stateful", "");
    let promotable = r#"s|<clone id="xs">|&<meta_attributes id="m"><nvpair id="p" name="promotable" value="true"/></meta_attributes>|"#;
    let second =
        r#"s|<op id="x-stop"|<op id="x-p" name="monitor" interval="9" role="Promoted"/>&|"#;
    let with = &constraint(r#"rsc_colocation id="c" rsc="db" with-rsc="x" score="INFINITY""#);
    let order = &constraint(r#"rsc_order id="o" first="x" then="db""#);
    let role = r#"s/with-rsc="x"/with-rsc="xs" with-rsc-role="Promoted"/; s/first="x"/first="xs"/"#;
    let replicated = &[NO_STATUS, stateful, CLONE, promotable].join("; ");
    assert_cases(
        "check-monitors",
        &[
            (&[stateful, r#"s/name="monitor"/& enabled="false"/"#], "missing-monitor:x"),
            (&[replicated], "missing-monitor:x"),
            (&[replicated, second], ""),
            (&[stateful, with], "colocation-without-order:c"),
            (&[stateful, with, "s/INFINITY/2000/"], ""),
            (&[stateful, with, order], ""),
            (&[stateful, with, order, r#"s/then="db"/then="web"/"#], ""),
            (&[replicated, second, with, order, role], "colocation-without-order:c"),
            (
                &[
                    replicated,
                    second,
                    with,
                    order,
                    role,
                    r#"s/first="xs"/& first-action="promote" then-action="start"/"#,
                ],
                "",
            ),
        ],
    );
}

#[test]
fn a_standby_site_waits_for_its_ticket() {
    let ticket = &constraint(r#"rsc_ticket id="t" rsc="db" ticket="a""#);
    let granted = r#"s|<status>|&<tickets><ticket_state id="a" granted="true"/></tickets>|"#;
    let expired = r#"s/granted="true"/& lease-end="5"/"#;
    let role = r#"s/id="t" rsc="db"/id="t" rsc="dbs" rsc-role="Promoted"/"#;
    let promotable = &format!("{PROMOTABLE}; {}", super::PROMOTE_FIRST);
    assert_cases(
        "check-tickets",
        &[
            (&[ticket], ""),
            (&[ticket, granted, "/ticket_state/s/true/false/"], ""),
            (&[ticket, granted, expired], "ticket-expired:a node-failure:n1"),
            (&[granted, expired], ""),
            (&[promotable, ticket, role], ""),
            (&[promotable, ticket, role, r#"s/ticket="a"/& loss-policy="stop"/"#], ""),
            (&[promotable, ticket, role, granted], "resource-down:web"),
        ],
    );
}

#[test]
fn a_guest_is_not_down_without_a_reason_if_its_machine_is_disabled() {
    let guest = r#"s|<resources>|&<primitive id="vm" class="ocf" provider="heartbeat" type="Dummy"><meta_attributes id="v"><nvpair id="g" name="remote-node" value="g1"/><nvpair id="r" name="target-role" value="Stopped"/></meta_attributes></primitive>|"#;
    assert_cases("check-guest-resources", &[(&[guest], "")]);
}

#[test]
fn fence_devices() {
    let listed = r#"s/pcmk_host_map" value="[^"]*/pcmk_host_list" value="n1,n2/"#;
    let fixed = r#"s|<nvpair id="pdu-ip"|<nvpair id="plug" name="plug" value="3"/>&|"#;
    let second = r#"s/;n2:2//; s|</resources>|<primitive id="pdu2" class="stonith" type="fence_apc"><instance_attributes id="i"><nvpair id="i1" name="ipaddr" value="192.0.2.9"/><nvpair id="i2" name="login" value="b"/><nvpair id="i3" name="pcmk_host_map" value="n2:1"/></instance_attributes></primitive>&|"#;
    let failed = r#"s|<lrm_resources>|&<lrm_resource id="pdu" class="stonith" type="fence_apc"><lrm_rsc_op id="pdu_last_0" operation="start" call-id="2" rc-code="6" op-status="0" interval="0" transition-key="1:1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx"/></lrm_resource>|"#;
    let disk = "s|^SBD_DEVICE.*|SBD_DEVICE=./disk|";
    assert_cases(
        "check-devices",
        &[
            (&["s/n2:2/n2:1/"], "shared-plug:pdu"),
            (&["s/n2:2/n2:2,1/"], "shared-plug:pdu"),
            (&[listed], ""),
            (&["/pdu-password/d"], "missing-parameter:pdu"),
            (&[listed, fixed], "shared-plug:pdu"),
            (&[listed, "s/fence_apc/fence_ipmilan/"], "shared-plug:pdu"),
            (&[second], "shared-plug:pdu"),
            (&[second, "/pdu2/s/2[.]9/2.8/"], ""),
            (
                &[failed],
                "unfenceable-node:n1 unfenceable-node:n2 resource-down:pdu fence-device-failed:pdu \
             node-failure:n1 node-failure:n2",
            ),
            (&[DEVICE, WATCHDOG, disk], "sbd-no-reset:cluster"),
            (&[disk, "s/^# Diskless.*/SBD_PACEMAKER=no/"], "sbd-setting:SBD_PACEMAKER"),
            (&["s/^# Diskless.*/SBD_STARTMODE=claen/"], "sbd-setting:SBD_STARTMODE"),
        ],
    );
}

#[test]
fn a_fail_count_is_reported_until_it_expires() {
    let count = r#"s|<lrm id="1">|<transient_attributes id="1"><instance_attributes id="s"><nvpair id="s1" name="fail-count-db#monitor_10000" value="2"/><nvpair id="s2" name="last-failure-db#monitor_10000" value="9"/></instance_attributes></transient_attributes>&|"#;
    let timeout = r#"s/target-role" value="Started/failure-timeout" value="60s/"#;
    assert_cases("check-fail-count", &[(&[count], "fail-count:db"), (&[count, timeout], "")]);
}

#[test]
fn an_acknowledged_finding_is_shown_but_does_not_count() {
    let scratch = Scratch::new("check-acknowledge");
    for (patterns, status, part) in [
        ("fence-race", 1, "acknowledged error [fence-race]"),
        ("fence-race operation-timeout:web", 1, "Warnings: 1. Acknowledged: 1."),
        ("fence-race operation-timeout:db", 0, "Errors: 0. Warnings: 0. Acknowledged: 2."),
        ("operation-timeout", 2, "Subject: db"),
        ("fence-rase", 3, "no finding has the code \"fence-rase\""),
    ] {
        let options = patterns.replace(' ', " --acknowledge ");
        let command = format!("systole check -x cib.xml --acknowledge {options}");
        let (actual, text) = run(&scratch, "s/60s/5s/; /pdu-delay/d", &command);
        assert!(actual == status && text.contains(part), "{patterns}: {actual}\n{text}");
    }
}

#[test]
fn the_manual_lists_every_code() {
    let manual = include_str!("../../../../../../docs/CHECKING.md");
    let cells = manual.lines().filter_map(|line| line.strip_prefix("| `")?.split("` |").next());
    let mut listed: Vec<&str> = cells.flat_map(|cell| cell.split("`, `")).collect();
    listed.sort_unstable();
    assert_eq!(listed, inspect::audit::CODES);
}
