//! A guest node that is one of the lab's nodes.

use sansio::observe::Event;

use super::fixture::{REMOTE, RemoteLab};
use super::{Pair, Stack};

/// The guest is the lab's node n3, and its agent uses the power switch. The switch journals each
/// stop of the guest as a fencing.
fn with_guest(pair: Pair, meta_attributes: &str) -> RemoteLab {
    let mut spec = pair.spec();
    // The fencing device does not cover the guest.
    spec.cib.nodes = 2;
    spec.cib.properties.push(("stonith-action".into(), "off".into()));
    let lab = RemoteLab::start(spec);
    lab.order(&["kill", "3"]);
    add_vm(&lab, &format!("<nvpair id='vm-node' name='remote-node' value='n3'/>{meta_attributes}"));
    lab.add_service();
    for node in ["n1", "n2"] {
        lab.ok(1, &format!("crm_resource --ban --resource service --node {node}"));
    }
    assert_eq!(lab.ok(REMOTE, "crm_node --name"), "n3");
    lab
}

pub(super) fn guest(pair: Pair) {
    let lab = with_guest(pair, "");

    // The cluster recovers a failed guest by restarting its resource.
    lab.order(&["kill-daemon", "3", "pacemaker-remoted"]);
    lab.observed("the guest's stop", |seen| matches!(seen.event, Event::Fenced { .. }));
    lab.wait(REMOTE, "test -e /run/resource-agents/Dummy-service.state");
    lab.settle(1);
    assert_eq!(lab.history(), ["start n3", "fence n3", "start n3"]);

    // A guest dies with its host, so fencing the host is enough.
    lab.order(&["kill", "1,3"]);
    lab.wait_until_on(2, "vm", "n2");
    lab.wait(REMOTE, "test -e /run/resource-agents/Dummy-service.state");
    assert_eq!(lab.history()[3..], ["fence n1", "start n3"]);
}

/// [MIGRATE-10, SCHED-106]
#[test]
fn a_guest_outlasts_its_migration_and_the_controller_of_its_host() {
    let pair = Pair { cluster: Stack::Ours, remoted: Stack::Ours };
    let lab = with_guest(pair, "<nvpair id='vm-live' name='allow-migrate' value='true'/>");
    let assert_untouched = || {
        lab.wait_until_on(1, "n3", "n2");
        lab.wait_until_on(1, "service", "n3");
        lab.settle(1);
        assert_eq!(lab.history(), ["start n3"]);
        assert_eq!(lab.ok(1, "crm_attribute -N n3 -l reboot -n score --query --quiet"), "5");
    };
    lab.ok(1, "crm_attribute -N n3 -l reboot -n score --update 5");
    lab.ok(1, "crm_resource --ban --resource vm --node n1");
    assert_untouched();
    // [REM-21] Younger executors cannot show that their nodes have not rebooted.
    for (node, daemon) in [(2, "pacemaker-execd"), (REMOTE, "pacemaker-remoted")] {
        lab.wait(node, &format!("test $(ps -o etimes= -p $(pidof {daemon})) -gt 6"));
    }
    lab.order(&["kill-daemon", "2", "pacemaker-controld"]);
    let reconnect = "lrm_rsc_op[@id='n3_last_0' and @operation='start' and @rc-code='0']";
    lab.wait_for_xpath(1, &format!("//node_state[@uname='n2']//{reconnect}"));
    assert_untouched();
}

/// Creates the resource `vm`, which prefers n1 and controls the power of n3.
pub(super) fn add_vm(lab: &RemoteLab, meta_attributes: &str) {
    let agent = lab.share("agents/lab_guest");
    for node in [1, 2] {
        lab.ok(node, &format!("cp {agent} /usr/lib/ocf/resource.d/heartbeat/"));
    }
    lab.configure(
        &format!(
            "<primitive id='vm' class='ocf' provider='heartbeat' type='lab_guest'>\
             <meta_attributes id='vm-meta'>{meta_attributes}</meta_attributes><operations>\
             <op id='vm-monitor' name='monitor' interval='1s'/></operations></primitive>"
        ),
        "<rsc_location id='vm-host' rsc='vm' node='n1' score='100'/>",
    );
}
