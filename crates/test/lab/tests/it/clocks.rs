//! Clocks that are set while a cluster runs. Nodes share the machine's; a library gives the
//! daemons of each one another.

use std::time::Duration;

use lab::{Lab, Mix, Spec};

use crate::support::{compiled, light, tests, tree, wait_for};

const PATIENCE: Duration = Duration::from_secs(60);
/// Three hours ahead, and two days behind.
const AHEAD: &str = "10800";
const BEHIND: &str = "-172800";

fn asks(lab: &Lab, command: &str) -> bool {
    lab.run_in(1, &["sh", "-c", command]).is_ok()
}

/// A service that fails is repaired, moves, and survives a fencing, whatever the clocks say.
fn goes_on(mix: &str) {
    let mut spec = Spec::new(3);
    spec.mix = Mix::parse(mix).unwrap();
    spec.dist = mix.contains("ours").then(tree);
    let (lab, _machine) = light(spec);
    let library = compiled("clock", &["-shared", "-fPIC"]);
    std::fs::copy(&library, lab.dir().share().join("clock.so")).unwrap();
    let setting = "echo LD_PRELOAD=/run/systole-lab/clock.so >>/etc/default/pacemaker";
    for node in 1..=3 {
        lab.run_in(node, &["sh", "-c", setting]).unwrap();
    }
    lab.start_stack(&[1, 2, 3]).unwrap();
    let all = "crm_mon -1 | grep -F 'Online: [ n1 n2 n3 ]'";
    wait_for("three nodes", PATIENCE, || asks(&lab, all));

    let create = "crm configure primitive dummy ocf:heartbeat:Dummy params state=/run/dummy.state \
                  op monitor interval=2s && crm_resource --wait";
    assert!(asks(&lab, create));
    let home = || {
        let located = lab.run_in(1, &["crm_resource", "--locate", "--resource", "dummy"]);
        let located = located.ok()?;
        located.trim().rsplit_once("running on: n")?.1.parse::<u32>().ok()
    };
    let first = home().expect("it runs");
    let set = |node: u32, offset: &str| {
        lab.run_in(node, &["sh", "-c", &format!("echo {offset} >/run/lab-clock")]).unwrap();
    };
    for node in 1..=3 {
        set(node, if node == first { AHEAD } else { BEHIND });
    }
    lab.run_in(first, &["rm", "/run/dummy.state"]).unwrap();
    let repaired = || lab.run_in(first, &["test", "-e", "/run/dummy.state"]).is_ok();
    wait_for("the failure found and repaired", PATIENCE, repaired);
    wait_for("an idle cluster", PATIENCE, || asks(&lab, "timeout 20 crm_resource --wait"));

    (1..=3).for_each(|node| set(node, "-3600"));
    assert!(asks(&lab, &format!("crm_standby --update on --node n{first}")));
    wait_for("the service elsewhere", PATIENCE, || home().is_some_and(|node| node != first));
    assert!(asks(&lab, &format!("crm_standby --delete --node n{first}")));
    assert!(asks(&lab, "stonith_admin --reboot n3 --timeout 60"));
    wait_for("all nodes again", PATIENCE, || asks(&lab, all));
    wait_for("an idle cluster", PATIENCE, || asks(&lab, "timeout 20 crm_resource --wait"));
    assert!(home().is_some());
}

tests! {
    services_go_on_when_clocks_are_set: goes_on("ours");
    services_go_on_when_clocks_are_set_upstream: goes_on("reference");
}
