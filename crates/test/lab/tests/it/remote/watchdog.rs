//! Watchdog fencing of a remote node with Debian's sbd. A lab node has no watchdog device, so the
//! reset is the one that sbd itself performs when its timeout expires.

use observe::{Event, Node, Step};

use super::Pair;
use super::fixture::{LOG, REMOTE, RemoteLab};

const OPERATIONS: &str = "<op id='n3-monitor' name='monitor' interval='1s' timeout='5s'/>";

pub(super) fn cut_off(pair: Pair) {
    let lab = start(pair, true);
    lab.add_connection("", OPERATIONS);
    lab.add_service();
    lab.ok(1, "crm_resource --ban --resource service --node n1");
    lab.wait(REMOTE, "grep 'Servant pcmk is healthy' /var/log/sbd.out");
    lab.assert_healthy();

    lab.order(&["cut", "1,2", "3"]);
    let started = lab.observed("the start on n2", |seen| {
        seen.node == Node(2) && matches!(seen.event, Event::Start { step: Step::Begin, .. })
    });
    let reset = lab.observed("the reset", |seen| {
        matches!(seen.event, Event::Power { target: Node(REMOTE), on: false, .. })
    });
    assert!(reset.at < started.at, "{reset:?} {started:?}");
}

/// The cluster would assume that the node resets itself, so the node refuses to take part.
pub(super) fn without_sbd(pair: Pair) {
    let lab = start(pair, false);
    lab.add_connection("", OPERATIONS);
    // Upstream's controller has the node check its sbd only when a client connects there.
    lab.wait(REMOTE, "crm_node --name; ! pidof pacemaker-remoted");
    lab.ok(REMOTE, &format!("grep stonith-watchdog-timeout {LOG} | grep -i sbd"));
}

/// Only the remote node uses watchdog fencing, so the cluster nodes need no sbd.
fn start(pair: Pair, has_sbd: bool) -> RemoteLab {
    let mut spec = pair.spec();
    spec.cib.fencing = false;
    let lab = RemoteLab::boot(spec);
    if has_sbd {
        let package = lab::remote::sbd_package().unwrap();
        lab.ok(REMOTE, &format!("{} {}", lab.share("remote/sbd.sh"), package.display()));
    }
    lab.start_nodes("1,2,3");
    lab.configure(
        "<primitive id='watchdog' class='stonith' type='fence_watchdog'>\
         <instance_attributes id='watchdog-params'>\
         <nvpair id='watchdog-hosts' name='pcmk_host_list' value='n3'/>\
         </instance_attributes></primitive>",
        "",
    );
    lab.wait(1, "stonith_admin --list-registered | grep -x watchdog");
    lab.wait(2, "stonith_admin --list-registered | grep -x watchdog");
    lab.ok(1, "crm_attribute --name stonith-watchdog-timeout --update 30s");
    lab.ok(1, "crm_attribute --name stonith-enabled --update true");
    lab
}
