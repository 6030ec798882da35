//! Changes the wall clock while a cluster runs. Nodes share the host's clock, so a preloaded
//! library adds a separate offset for each node's daemons.

use std::time::Duration;

use lab::{Lab, Mix, Spec};

use crate::support::{compiled, light, tests, tree, wait_for};

const TIMEOUT: Duration = Duration::from_secs(60);
/// Clock offsets in seconds: three hours ahead, and two days behind.
const AHEAD: &str = "10800";
const BEHIND: &str = "-172800";

fn succeeds(lab: &Lab, command: &str) -> bool {
    lab.run_in(1, &["sh", "-c", command]).is_ok()
}

/// Resource recovery, a move and fencing must all work while the nodes' clocks are changed.
fn survives_clock_changes(mix: &str) {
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
    wait_for("three nodes", TIMEOUT, || succeeds(&lab, all));

    let create = "crm configure primitive dummy ocf:heartbeat:Dummy params state=/run/dummy.state \
                  op monitor interval=2s && crm_resource --wait";
    assert!(succeeds(&lab, create));
    let location = || {
        let located = lab.run_in(1, &["crm_resource", "--locate", "--resource", "dummy"]);
        let located = located.ok()?;
        located.trim().rsplit_once("running on: n")?.1.parse::<u32>().ok()
    };
    let first = location().expect("it runs");
    let set = |node: u32, offset: &str| {
        lab.run_in(node, &["sh", "-c", &format!("echo {offset} >/run/lab-clock")]).unwrap();
    };
    for node in 1..=3 {
        set(node, if node == first { AHEAD } else { BEHIND });
    }
    lab.run_in(first, &["rm", "/run/dummy.state"]).unwrap();
    let repaired = || lab.run_in(first, &["test", "-e", "/run/dummy.state"]).is_ok();
    wait_for("the failure found and repaired", TIMEOUT, repaired);
    wait_for("an idle cluster", TIMEOUT, || succeeds(&lab, "timeout 20 crm_resource --wait"));

    (1..=3).for_each(|node| set(node, "-3600"));
    assert!(succeeds(&lab, &format!("crm_standby --update on --node n{first}")));
    wait_for("the service elsewhere", TIMEOUT, || location().is_some_and(|node| node != first));
    assert!(succeeds(&lab, &format!("crm_standby --delete --node n{first}")));
    assert!(succeeds(&lab, "stonith_admin --reboot n3 --timeout 60"));
    wait_for("all nodes again", TIMEOUT, || succeeds(&lab, all));
    wait_for("an idle cluster", TIMEOUT, || succeeds(&lab, "timeout 20 crm_resource --wait"));
    assert!(location().is_some());
}

tests! {
    services_go_on_when_clocks_are_set: survives_clock_changes("ours");
    services_go_on_when_clocks_are_set_upstream: survives_clock_changes("reference");
}
