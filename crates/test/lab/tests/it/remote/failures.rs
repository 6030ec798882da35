//! The loss of a remote node, and of the cluster node that hosts its connection.

use std::time::Duration;

use lab::Stack;
use sansio::observe::{Event, Node, Step};

use super::Pair;
use super::fixture::{CONNECTION_OPS, REMOTE, RemoteLab};

/// Only the monitor's timeout reveals a silent node, so it is short.
const SHORT_OPS: &str = "<op id='n3-monitor' name='monitor' interval='1s' timeout='5s'/>\
    <op id='n3-start' name='start' interval='0s' timeout='10s'/>";

/// Applies a fault to the remote node, as an order to the lab.
pub(super) fn fenced_after(pair: Pair, fault: &[&str]) {
    let mut spec = pair.spec();
    // The node stays off, so the service cannot return to it.
    spec.cib.properties.push(("stonith-action".into(), "off".into()));
    let lab = RemoteLab::start(spec);
    lab.add_connection("", SHORT_OPS);
    lab.add_service();
    lab.ok(1, "crm_resource --ban --resource service --node n1");
    assert_eq!(lab.history(), ["start n3"]);

    lab.order(fault);
    lab.wait_until_on(1, "service", "n2");
    assert_eq!(lab.recovery_history(pair.cluster)[..3], ["start n3", "fence n3", "start n2"]);
    assert!(lab.run(REMOTE, "true").unwrap_err().contains("n3 has no power"));
    lab.assert_no_respawn();
}

/// The connection fails and is stopped after the fencing, which must not hide the fencing's cause.
pub(super) fn fenced_for_a_ticket(pair: Pair) {
    let mut spec = pair.spec();
    spec.cib.properties.push(("stonith-action".into(), "off".into()));
    let lab = RemoteLab::start(spec);
    lab.add_connection("", SHORT_OPS);
    lab.add_service();
    lab.ok(1, "crm_ticket --ticket site --grant --force");
    lab.configure("", "<rsc_ticket id='needs' rsc='service' ticket='site' loss-policy='fence'/>");
    lab.settle(1);
    lab.ok(1, "crm_ticket --ticket site --revoke --force");
    lab.wait_for_xpath(
        1,
        "//lrm_resource[@id='n3']/lrm_rsc_op[@operation='monitor'][@rc-code='1']",
    );
    lab.wait_for_xpath(1, "//node_state[@id='n3'][@node_fenced!='0']");
    let answer = lab.ok(1, "systole why n3");
    assert!(answer.contains("Last fencing") && answer.contains("lost its ticket"), "{answer}");
}

pub(super) fn host_killed(pair: Pair) {
    let mut spec = pair.spec();
    spec.cib.properties.push(("stonith-action".into(), "off".into()));
    let lab = RemoteLab::with_service(spec);
    lab.wait_until_on(2, "n3", "n1");
    lab.ok(REMOTE, "attrd_updater --name color --update blue");
    lab.wait_for_xpath(2, "//node_state[@uname='n3']//nvpair[@name='color']");

    lab.order(&["kill", "1"]);
    lab.wait_until_on(2, "n3", "n2");
    lab.settle(2);
    lab.wait_until_on(REMOTE, "service", "n3");
    assert_eq!(lab.history(), ["start n3", "fence n1"]);
    // The controller keeps attributes only if pacemaker-remoted reports its uptime. Pacemaker
    // 2.1.5 does neither.
    if (pair.cluster, pair.remoted) == (Stack::Ours, Stack::Ours) {
        assert_eq!(lab.ok(2, "crm_attribute -N n3 -l reboot -n color -Gq"), "blue");
    }
    lab.assert_no_respawn();
}

/// The fenced node reboots at once, but the cluster waits for the interval before it reconnects.
pub(super) fn reconnect_interval(pair: Pair) {
    const INTERVAL: Duration = Duration::from_secs(15);
    let mut spec = pair.spec();
    spec.cib.properties.push(("cluster-recheck-interval".into(), "2s".into()));
    let lab = RemoteLab::start(spec);
    let seconds = INTERVAL.as_secs();
    let parameter = format!("<nvpair id='n3-ri' name='reconnect_interval' value='{seconds}s'/>");
    lab.add_connection(&parameter, CONNECTION_OPS);
    lab.add_service();
    lab.ok(1, "crm_resource --ban --resource service --node n1");
    // The failure bans the connection only from the node on which it failed.
    lab.ok(1, "crm_resource --ban --resource n3 --node n2");

    lab.order(&["kill", "3"]);
    let lost =
        lab.observed("the loss", |seen| matches!(seen.event, Event::Power { on: false, .. }));
    let back = lab.observed("the service's return", |seen| {
        let is_start = matches!(seen.event, Event::Start { step: Step::Ok, .. });
        is_start && seen.node == Node(REMOTE) && seen.at > lost.at
    });
    assert_eq!(lab.history(), ["start n3", "fence n3", "start n2", "stop n2", "start n3"]);
    // The CIB has the time of a failure in whole seconds.
    let delay = Duration::from_nanos(back.at - lost.at);
    assert!(delay + Duration::from_secs(2) >= INTERVAL, "reconnected after {delay:?}");
}

/// [PLAN-14] The attempts to connect never end. Systole recovers the service meanwhile, and uses
/// the node again when it returns. Upstream leaves the service down.
pub(super) fn retried_without_fencing(pair: Pair) {
    const OPS: &str = "<op id='n3-monitor' name='monitor' interval='1s' timeout='5s'/>\
        <op id='n3-start' name='start' interval='0s' timeout='5s'/>";
    let mut spec = pair.spec();
    spec.cib.fencing = false;
    spec.cib.properties.push(("start-failure-is-fatal".into(), "false".into()));
    let lab = RemoteLab::start(spec);
    lab.add_connection("", OPS);
    lab.add_service();
    lab.ok(1, "crm_resource --ban --resource service --node n1");

    lab.order(&["kill", "3"]);
    if pair.cluster == Stack::Ours {
        // During each attempt, `crm_mon` also lists the unfenced node's instance.
        let started = "lrm_resource[@id='service']/lrm_rsc_op[@operation='start'][@rc-code='0']";
        lab.wait_for_xpath(1, &format!("//node_state[@uname='n2']//{started}"));
        assert_eq!(lab.history(), ["start n3", "start n2"]);
        lab.order(&["boot", "3"]);
        lab.wait_until_on(1, "service", "n3");
        assert_eq!(lab.history(), ["start n3", "start n2", "stop n2", "start n3"]);
    } else {
        // Three attempts are more than one for each cluster node.
        lab.wait_for_xpath(1, "//nvpair[@name='fail-count-n3#start_0'][@value>=3]");
        assert_eq!(lab.history(), ["start n3"]);
    }
    lab.assert_no_respawn();
}

/// [REM-35] A service fails during an attempt to connect to a dead remote node. Systole recovers it
/// before the attempt ends, and upstream afterwards.
pub(super) fn recovery_during_an_attempt(pair: Pair) {
    let is_ours = pair.cluster == Stack::Ours;
    let mut spec = pair.spec();
    spec.cib.properties.push(("stonith-action".into(), "off".into()));
    let lab = RemoteLab::start(spec);
    lab.add_connection("", &SHORT_OPS.replace("'10s'", if is_ours { "'1h'" } else { "'20s'" }));
    lab.add_service();
    lab.ok(1, "crm_resource --ban --resource service --node n1");
    lab.order(&["kill", "3"]);
    lab.wait_until_on(1, "service", "n2");
    let attempt = "//lrm_resource[@id='n3']/lrm_rsc_op[@operation='start']";
    lab.wait_for_xpath(1, &format!("{attempt}[@op-status='-1']"));

    let failed_attempts = format!("cibadmin --query --xpath \"{attempt}[@rc-code='1']\"");
    let before = lab.actions().len();
    lab.ok(2, "crm_resource --fail --resource service --node n2");
    lab.observed("the service's stop", |seen| {
        matches!(seen.event, Event::Stop { .. }) && seen.node == Node(2)
    });
    assert_eq!(lab.run(1, &failed_attempts).is_err(), is_ours);
    if is_ours {
        lab.expect_actions(before, &["stop service n2", "start service n2"]);
    }
    lab.assert_no_respawn();
}
