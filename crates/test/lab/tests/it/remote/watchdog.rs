//! Watchdog fencing of a remote node with Debian's sbd. A lab node has no watchdog device, so the
//! reset is the one that sbd itself performs when its timeout expires.

use sansio::observe::{Event, Node, Step};

use super::Pair;
use super::fixture::{LOG, REMOTE, RemoteLab};

const OPERATIONS: &str = "<op id='n3-monitor' name='monitor' interval='1s' timeout='5s'/>\
    <op id='n3-start' name='start' interval='0s' timeout='5s'/>";

fn guarded(pair: Pair) -> RemoteLab {
    let lab = start(pair, &[1, 2, REMOTE]);
    lab.add_connection("", OPERATIONS);
    lab.add_service();
    lab.ok(1, "crm_resource --ban --resource service --node n1");
    lab.wait(REMOTE, "grep 'Servant pcmk is healthy' /var/log/sbd.log");
    lab.assert_healthy();
    lab
}

pub(super) fn cut_off(pair: Pair) {
    let lab = guarded(pair);
    lab.order(&["cut", "1,2", "3"]);
    assert_reset_precedes_recovery(&lab);
}

/// [RMD-13] systemd stops sbd together with the remote executor, so only that daemon can reset the node.
pub(super) fn stopped_while_cut_off(pair: Pair) {
    let lab = guarded(pair);
    lab.order(&["cut", "1,2", "3"]);
    lab.ok(REMOTE, "kill $(cat /run/sbd.pid) $(pidof pacemaker-remoted)");
    assert_reset_precedes_recovery(&lab);
}

/// [BASED-33] The recovery takes longer than sbd's timeout, so an sbd that could not read the CIB
/// would have reset its cluster node by then.
pub(super) fn cut_off_after_a_raise(pair: Pair) {
    let lab = guarded(pair);
    for node in [1, 2] {
        // sbd reports a node as unhealthy until it has joined.
        lab.wait(node, "grep 'Servant pcmk is healthy' /var/log/sbd.log && : >/var/log/sbd.log");
    }
    lab.ok(1, "crmadmin --raise-feature-set=3.20.5");
    lab.settle(1);
    lab.order(&["cut", "1,2", "3"]);
    assert_reset_precedes_recovery(&lab);
    for node in [1, 2] {
        lab.ok(node, "! grep -E 'UNHEALTHY|is outdated|Patch aborted' /var/log/sbd.log");
    }
}

/// [FENCE-34] The node is healthy and connected when an administrator fences it.
pub(super) fn fenced_on_request(pair: Pair) {
    let lab = guarded(pair);
    lab.ok(2, "stonith_admin --reboot n3");
    assert_reset_precedes_recovery(&lab);
}

fn assert_reset_precedes_recovery(lab: &RemoteLab) {
    let started = lab.observed("the start on n2", |seen| {
        seen.node == Node(2) && matches!(seen.event, Event::Start { step: Step::Begin, .. })
    });
    let reset = lab.observed("the reset", |seen| {
        matches!(seen.event, Event::Power { target: Node(REMOTE), on: false, .. })
    });
    assert!(reset.at < started.at, "{reset:?} {started:?}");
}

/// Neither a disabled connection nor a clean shutdown gets the node reset.
pub(super) fn released(pair: Pair) {
    let lab = guarded(pair);
    let wait_for_log = |text: &str| lab.wait(REMOTE, &format!("grep '{text}' /var/log/sbd.log"));
    lab.ok(1, "crm_resource --resource n3 --meta --set-parameter target-role -v Stopped");
    wait_for_log("exited gracefully");
    lab.ok(REMOTE, ": >/var/log/sbd.log");
    lab.ok(1, "crm_resource --resource n3 --meta --set-parameter target-role -v Started");
    lab.wait_until_on(1, "service", "n3");
    wait_for_log("Servant pcmk is healthy");

    lab.order(&["stop", "3"]);
    wait_for_log("exited gracefully");
    lab.wait_until_on(1, "service", "n2");
    assert!(!lab.history().contains(&"fence n3".to_owned()));
}

/// [FENCE-32] sbd exits after a clean shutdown, although the service keeps running.
pub(super) fn stopped_in_maintenance(pair: Pair) {
    let lab = guarded(pair);
    let stored = |line: &str| format!("grep -x '{line}' /var/lib/pacemaker/watchdog-nodes");
    lab.wait(1, &format!("{} && {}", stored("n2 yes"), stored("n3 yes")));
    lab.ok(1, "crm_attribute --name maintenance-mode --update true");
    lab.settle(1);
    lab.order(&["stop", "3"]);
    lab.wait(1, &stored("n3 no"));
    lab.ok(1, &stored("n2 yes"));
    // No fencer would hear the withdrawal of n2, which stops last.
    lab.ok(1, "pacemakerd --shutdown");
    lab.wait(1, &format!("! pidof pacemakerd && {}", stored("n2 no")));
}

/// [FENCE-32] The shutdown of a remote node also ends its sbd, so its watchdog counts afterwards only if
/// no service was left running.
pub(super) fn stopped_with_an_unmanaged_service(pair: Pair) {
    for (is_managed, outcome) in [("true", ""), ("false", "! ")] {
        let lab = guarded(pair);
        lab.ok(1, &format!("crm_resource -r service --meta -p is-managed -v {is_managed}"));
        lab.settle(1);
        lab.order(&["stop", "3"]);
        lab.wait_for_node(1, "n3", "online=\"false\"");
        lab.ok(1, &format!("{outcome}stonith_admin --reboot n3 --timeout 30"));
    }
}

/// [FENCE-32] The node's sbd exits with the stack, although no DC has approved the shutdown.
pub(super) fn controller_killed_during_a_shutdown(pair: Pair) {
    let lab = guarded(pair);
    let stored = |line: &str| format!("grep -x '{line}' /var/lib/pacemaker/watchdog-nodes");
    lab.wait(1, &stored("n2 yes"));
    kill_controller_during_shutdown(&lab, 2);
    lab.wait(1, &stored("n2 no"));
}

/// [FENCE-39] The same happens on a node with a service, so the fencer resets that node.
pub(super) fn service_abandoned_during_a_shutdown(pair: Pair) {
    let lab = guarded(pair);
    lab.configure(
        "<primitive id='local' class='ocf' provider='heartbeat' type='Dummy'/>",
        "<rsc_location id='local-home' rsc='local' node='n2' score='100'/>",
    );
    lab.wait_until_on(1, "local", "n2");
    lab.settle(1);
    kill_controller_during_shutdown(&lab, 2);
    lab.observed("the reset", |seen| {
        matches!(seen.event, Event::Power { target: Node(2), on: false, .. })
    });
    lab.wait(1, "grep -x 'n2 yes' /var/lib/pacemaker/watchdog-nodes");
}

fn kill_controller_during_shutdown(lab: &RemoteLab, node: u32) {
    lab.ok(node, "kill -STOP $(pidof pacemaker-controld) && kill $(pidof pacemakerd)");
    lab.wait(node, &format!("grep 'Stopping pacemaker-controld' {LOG}"));
    // The delay lets the command return before a reset ends its shell.
    lab.ok(
        node,
        "setsid -f sh -c 'sleep 1; kill -KILL $(pidof pacemaker-controld)' >/dev/null 2>&1",
    );
}

/// The cluster would assume that the node resets itself, so the node refuses to take part.
pub(super) fn without_sbd(pair: Pair) {
    let lab = start(pair, &[1, 2]);
    lab.add_connection("", OPERATIONS);
    // Upstream's controller has the node check its sbd only when a client connects there.
    lab.wait(REMOTE, "crm_node --name; ! pidof pacemaker-remoted");
    lab.ok(REMOTE, &format!("grep stonith-watchdog-timeout {LOG} | grep -i sbd"));
}

/// Starts a cluster whose only fencing is the watchdog, with sbd on these nodes.
fn start(pair: Pair, with_sbd: &[u32]) -> RemoteLab {
    let mut spec = pair.spec();
    spec.cib.fencing = false;
    let lab = RemoteLab::boot(spec);
    let package = lab::remote::sbd_package().unwrap();
    let script = format!("{} {}", lab.share("remote/sbd.sh"), package.display());
    for node in with_sbd {
        lab.ok(*node, &format!("{script} {}", if *node == REMOTE { "remote" } else { "cluster" }));
    }
    lab.start_nodes("1,2,3");
    lab.ok(1, "crm_attribute --name stonith-watchdog-timeout --update 20s");
    lab.ok(1, "crm_attribute --name stonith-enabled --update true");
    lab
}
