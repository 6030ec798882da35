//! A remote node on which nothing fails.

use lab::Stack;

use super::Pair;
use super::fixture::{CONNECTION_OPS, REMOTE, RemoteLab};

pub(super) fn connection_moves(pair: Pair) {
    let lab = RemoteLab::with_service(pair.spec());
    lab.wait_until_on(1, "n3", "n1");
    lab.ok(REMOTE, "attrd_updater --name color --update blue");
    lab.wait_for_xpath(1, "//node_state[@uname='n3']//nvpair[@name='color']");

    lab.ok(1, "crm_resource --move --resource n3 --node n2");
    lab.wait_until_on(1, "n3", "n2");
    lab.settle(1);
    assert_eq!(lab.history(), ["start n3"]);
    assert_eq!(lab.ok(REMOTE, "crm_attribute -N n3 -l reboot -n color -Gq"), "blue");
    lab.assert_healthy();

    // The new host must receive the results of monitors and route actions to the node.
    lab.ok(REMOTE, "rm /run/resource-agents/Dummy-service.state");
    lab.wait(REMOTE, "test -e /run/resource-agents/Dummy-service.state");
    assert_eq!(lab.history(), ["start n3", "stop n3", "start n3"]);
}

pub(super) fn tools_work(pair: Pair) {
    use_tools(&RemoteLab::with_service(pair.spec()));
}

/// Runs Systole's tools with upstream's pacemaker-remoted, or the reverse.
pub(super) fn other_tools_work(pair: Pair) {
    let rule = match pair.remoted {
        Stack::Reference => "n3:tools=ours",
        Stack::Ours => "n3:tools=reference",
    };
    use_tools(&RemoteLab::with_service(pair.spec_with(rule)));
}

pub(super) fn check_on_the_node(pair: Pair) {
    let lab = RemoteLab::with_service(pair.spec());
    let report = lab.ok(REMOTE, "rm -f /etc/corosync/corosync.conf; systole check; true");
    assert!(report.contains("this is a remote node") && !report.contains("unreadable"), "{report}");
}

fn use_tools(lab: &RemoteLab) {
    assert_eq!(lab.ok(REMOTE, "crm_node --name"), "n3");
    let status = lab.ok(REMOTE, "crm_mon -1");
    assert!(status.contains("RemoteOnline: [ n3 ]"), "{status}");
    assert!(lab.ok(REMOTE, "cibadmin --query --scope resources").contains("id=\"service\""));
    assert!(lab.ok(REMOTE, "stonith_admin --list-registered").contains("fencing"));
    assert_eq!(lab.ok(REMOTE, "crm_resource --quiet --locate --resource service"), "n3");

    // An update that names no node is for the remote node, not for its connection host.
    lab.ok(REMOTE, "attrd_updater --name color --update blue");
    lab.wait_for_xpath(2, "//node_state[@uname='n3']//nvpair[@name='color'][@value='blue']");
    let answer = lab.ok(REMOTE, "attrd_updater --name color --query --node n3");
    assert_eq!(answer, "name=\"color\" host=\"n3\" value=\"blue\"");
    lab.ok(REMOTE, "crm_attribute --node n3 --name rack --update 7");
    lab.wait_for_xpath(2, "//node[@uname='n3'][@type='remote']//nvpair[@name='rack'][@value='7']");

    // A refresh goes through the controller, and its probe finds the resource running.
    lab.ok(REMOTE, "crm_resource --refresh --resource service --node n3");
    lab.settle(REMOTE);
    lab.wait_until_on(REMOTE, "service", "n3");
    lab.ok(REMOTE, "crm_resource -r service --meta -p target-role -v Stopped");
    lab.settle(REMOTE);
    assert_eq!(lab.history(), ["start n3", "stop n3"]);
    lab.assert_healthy();
}

pub(super) fn graceful_stop(pair: Pair) {
    let lab = RemoteLab::with_service(pair.spec());
    lab.ok(1, "crm_resource --ban --resource service --node n1");
    // pacemaker-remoted 2.1.5 exits before its resources are stopped, so it must be fenced. That
    // can kill the command that waits on the node for the exit.
    if let Err(error) = lab.try_order(&["stop", "3"]) {
        assert!(pair.remoted != Stack::Ours && error.contains("SIGKILL"), "{error}");
    }
    lab.wait_until_on(1, "service", "n2");
    lab.wait_for_node(1, "n3", "online=\"false\"");
    let release = if pair.remoted == Stack::Ours { "stop n3" } else { "fence n3" };
    assert_eq!(lab.recovery_history(pair.cluster)[..3], ["start n3", release, "start n2"]);

    lab.order(&["boot", "3"]);
    lab.order(&["start", "3"]);
    // A clean shutdown leaves no failure for `--cleanup`, which would then do nothing.
    lab.ok(1, "crm_resource --refresh --resource n3");
    lab.wait_until_on(1, "service", "n3");
    let mut history = lab.recovery_history(pair.cluster).split_off(3);
    // Failed attempts to reconnect get a node fenced again, unless it shut down cleanly.
    history.retain(|event| event != "fence n3" || pair.remoted == Stack::Ours);
    assert_eq!(history, ["stop n2", "start n3"]);
    lab.assert_no_respawn();
}

/// After a clean shutdown, upstream reconnects at the next transition, and fences the node if it
/// does not answer. [REM-28] Systole leaves the node alone until it listens again.
pub(super) fn reconnect_after_shutdown(pair: Pair) {
    let mut spec = pair.spec();
    spec.cib.properties.push(("stonith-action".into(), "off".into()));
    let lab = RemoteLab::start(spec);
    let start = "<op id='n3-start' name='start' interval='0s' timeout='10s'/>";
    lab.add_connection("", &format!("{CONNECTION_OPS}{start}"));
    lab.add_service();
    lab.ok(1, "crm_resource --ban --resource service --node n1");
    let shut_down = || {
        lab.settle(1);
        lab.order(&["stop", "3"]);
        lab.wait_until_on(1, "service", "n2");
        lab.wait(1, "crmadmin --status $(crmadmin --dc_lookup --quiet) | grep S_IDLE");
    };

    shut_down();
    lab.order(&["start", "3"]);
    lab.ok(1, "crm_attribute --name unrelated --update 1");
    lab.wait_until_on(1, "service", "n3");
    assert_eq!(lab.history(), ["start n3", "stop n3", "start n2", "stop n2", "start n3"]);

    shut_down();
    lab.ok(1, "crm_attribute --name unrelated --update 2");
    if pair.cluster == Stack::Ours {
        lab.settle(1);
        lab.ok(1, "cibadmin --query >/tmp/cib && ! grep fail-count /tmp/cib");
        lab.order(&["start", "3"]);
        lab.wait_until_on(1, "service", "n3");
        assert_eq!(lab.history()[5..], ["stop n3", "start n2", "stop n2", "start n3"]);
    } else {
        lab.wait(1, "stonith_admin --history n3 --output-as=xml | grep 'status=\"success\"'");
        assert_eq!(lab.history()[5..8], ["stop n3", "start n2", "fence n3"]);
    }
    lab.assert_no_respawn();
}
