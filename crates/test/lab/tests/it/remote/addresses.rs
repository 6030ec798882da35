//! [SCHED-75, REM-36] The connection n3 gets the address of a second machine, n4.

use lab::{Mix, Spec};

use super::fixture::{CONNECTION_OPS, RemoteLab};
use crate::support::tree;

const MOVED: [&str; 2] = ["stop service n3", "start service n4"];

/// `service` runs on the first machine, and maintenance mode keeps the change from taking effect.
fn readdressed(parameter: &str) -> RemoteLab {
    let mut spec = Spec::with_remotes(2, 2);
    (spec.mix, spec.dist) = (Mix::parse("ours").unwrap(), Some(tree()));
    spec.agents.push("ocf:heartbeat:Dummy".into());
    spec.cib.properties.push(("stonith-action".into(), "off".into()));
    let lab = RemoteLab::boot(spec);
    lab.start_nodes("1,2,3,4");
    lab.add_connection("", CONNECTION_OPS);
    lab.add_service();
    for node in ["n1", "n2"] {
        lab.ok(2, &format!("crm_resource --ban --resource service --node {node}"));
    }
    lab.wait_until_on(2, "n3", "n1");
    lab.ok(2, "crm_attribute --name maintenance-mode --update true");
    lab.settle(2);
    lab.ok(2, &format!("crm_resource --resource n3 --set-parameter {parameter} -v n4"));
    lab
}

#[track_caller]
fn expect_after_maintenance(lab: &RemoteLab, expected: &[&str]) {
    lab.ok(2, "crm_attribute --name maintenance-mode --delete");
    lab.expect_actions(1, expected);
    lab.settle(2);
    assert_eq!(lab.actions()[1..], *expected);
}

#[test]
fn a_host_in_standby_stops_the_service_first() {
    let lab = readdressed("addr");
    lab.ok(2, "crm_standby --node n1 --update on");
    expect_after_maintenance(&lab, &MOVED);
}

#[test]
fn a_refresh_does_not_hide_the_change() {
    let lab = readdressed("server");
    lab.ok(2, "crm_resource --refresh");
    lab.wait_for_xpath(
        2,
        "//lrm_resource[@id='n3']/*[@operation_key='n3_monitor_0'][@rc-code='0']",
    );
    lab.settle(2);
    expect_after_maintenance(&lab, &MOVED);
}

#[test]
fn the_first_machine_is_fenced_if_the_host_is_lost() {
    let lab = readdressed("server");
    lab.order(&["kill", "1"]);
    lab.wait_for_node(2, "n1", "online=\"false\"");
    expect_after_maintenance(&lab, &["fence n1", "fence n3", "start service n4"]);
}
