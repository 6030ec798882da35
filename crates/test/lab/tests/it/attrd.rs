//! Runs Debian's Pacemaker with Systole's attrd. Attribute values must agree on all nodes and in
//! the CIB, regardless of which node is the writer and which daemon is killed.

use std::time::Duration;

use lab::{Lab, Mix, Spec};

use crate::site::ToolCluster;
use crate::support::{light, matrix, on_ours, tests, tree, wait_for};

const ALL: &str = "all:pacemaker-attrd=ours";
const TWO: &str = "n1:pacemaker-attrd=ours,n2:pacemaker-attrd=ours";
const ONE: &str = "n1:pacemaker-attrd=ours";
const TIMEOUT: Duration = Duration::from_secs(60);

tests! {
    services_move_as_our_attributes_say: on_ours("sched/01-standby.scn", TWO);
    nodes_stand_by_on_all_nodes: on_ours("sched/01-standby.scn", ALL);
    a_resource_fails_on_all_nodes: on_ours("sched/02-failure.scn", ALL);
}

matrix! {
    run on_ours;
    mixes { on_all_nodes: ALL, on_one_node: ONE, }
    files {
        service: "02-service.scn",
        node_killed: "03-node-killed.scn",
        minority_cut: "04-minority-cut.scn",
    }
}

fn shell(lab: &Lab, node: u32, script: &str) -> String {
    lab.run_in(node, &["sh", "-c", script]).unwrap_or_else(|error| error).trim().to_owned()
}

/// Waits until attrd and the CIB on every node have these values of an attribute for n1, n2 and n3.
/// The value "-" means that the attribute is not set.
#[track_caller]
fn wait_for_values(lab: &Lab, attribute: &str, values: [&str; 3]) {
    let present = (1..=3).zip(values).filter(|(_, value)| *value != "-");
    let line = |(node, value)| format!("name=\"{attribute}\" host=\"n{node}\" value=\"{value}\"");
    let expected: Vec<String> = present.clone().map(line).collect();
    let query = format!("attrd_updater -Q -A -n {attribute} | grep -v 'value=\"\"' | sort");
    let mut in_cib: Vec<String> = present.map(|(_, value)| format!("value=\"{value}\"")).collect();
    // The search command below sorts its output too.
    in_cib.sort_unstable();
    let in_cib = in_cib.concat();
    // The lab takes a command as a single line.
    let search = format!(
        "cibadmin -Q -A \"//transient_attributes//nvpair[@name='{attribute}']\" | \
         grep -o 'value=\"[^\"]*\"' | sort | tr -d '\\n'"
    );
    for node in 1..=3 {
        let end = std::time::Instant::now() + TIMEOUT;
        loop {
            let (queried, found) = (shell(lab, node, &query), shell(lab, node, &search));
            if queried == expected.join("\n") && found == in_cib {
                break;
            }
            let is_expired = std::time::Instant::now() > end;
            assert!(!is_expired, "n{node} has {queried} and its CIB {found}, not {expected:?}");
        }
    }
}

fn three_nodes(mix: &str) -> Spec {
    let mut spec = Spec::new(3);
    spec.mix = Mix::parse(mix).unwrap();
    spec.dist = (mix != "reference").then(tree);
    spec
}

fn start(lab: &Lab) {
    lab.start_stack(&[1, 2, 3]).unwrap();
    let online = || shell(lab, 1, "crm_mon -1").contains("Online: [ n1 n2 n3 ]");
    wait_for("all nodes online", Duration::from_secs(180), online);
}

/// Kills attrd on n1 twice. The second time, it cannot be the writer.
fn values_survive_a_restart(mix: &str) {
    let (lab, _machine) = light(three_nodes(mix));
    start(&lab);
    shell(&lab, 1, "attrd_updater -n score -U 100");
    shell(&lab, 2, "attrd_updater -n score -U 5");
    wait_for_values(&lab, "score", ["100", "5", "-"]);
    for _ in 0..2 {
        let old = shell(&lab, 1, "pidof pacemaker-attrd");
        shell(&lab, 1, &format!("kill -9 {old}"));
        let serves = "attrd_updater -Q -N n1 -n '#attrd-protocol'";
        let back = || {
            shell(&lab, 1, "pidof pacemaker-attrd") != old
                && shell(&lab, 1, serves).contains("value=\"6\"")
        };
        wait_for("the respawned attribute manager", TIMEOUT, back);
        wait_for_values(&lab, "score", ["100", "5", "-"]);
    }
    shell(&lab, 1, "attrd_updater -n score -D");
    wait_for_values(&lab, "score", ["-", "5", "-"]);
}

fn assert_values_agree(mix: &str) {
    let (lab, _machine) = light(three_nodes(mix));
    start(&lab);
    let set = |node, value| shell(&lab, node, &format!("attrd_updater -n load -U {value}"));
    (1..=3).for_each(|node| drop(set(node, node)));
    wait_for_values(&lab, "load", ["1", "2", "3"]);
    shell(&lab, 2, "attrd_updater -n slow -B 5 -d 2s; attrd_updater -n slow -U 6");
    wait_for_values(&lab, "slow", ["-", "6", "-"]);
    // Kill attrd on each node in turn, so that the writer is among them. Upstream's attrd loses its
    // own node's values, so they are set again.
    for node in 1..=3 {
        shell(&lab, node, "kill -9 $(pidof pacemaker-attrd)");
        let back = || shell(&lab, node, "attrd_updater -Q -n '#attrd-protocol'").contains("value");
        wait_for("another life of the attribute manager", TIMEOUT, back);
        wait_for("its value", TIMEOUT, || set(node, node + 3).is_empty());
    }
    wait_for_values(&lab, "load", ["4", "5", "6"]);
    shell(&lab, 3, "kill -STOP $(pidof pacemaker-attrd)");
    set(1, 7);
    shell(&lab, 3, "kill -CONT $(pidof pacemaker-attrd)");
    wait_for_values(&lab, "load", ["7", "5", "6"]);
    shell(&lab, 1, "attrd_updater -n load -D");
    wait_for_values(&lab, "load", ["-", "5", "6"]);
}

#[test]
fn a_cluster_wide_wait_returns_once_every_node_has_the_value() {
    let _machine = lab::layout::MachineLock::acquire().unwrap();
    let cluster = ToolCluster::start("ours");
    let set = "crm_attribute --node n1 --lifetime reboot --name mood --wait=cluster --update";
    shell(&cluster.lab, 3, "kill -STOP $(pidof pacemaker-attrd)");
    let waited = shell(&cluster.lab, 1, &format!("timeout 1 {set} grim; echo $?"));
    shell(&cluster.lab, 3, "kill -CONT $(pidof pacemaker-attrd)");
    assert_eq!(waited, "124", "one node did not have it");
    cluster.run_ok(&format!("{set} good"));
    assert!(shell(&cluster.lab, 3, "attrd_updater -Q -N n1 -n mood").ends_with("value=\"good\""));
}

tests! {
    values_agree_while_managers_die: assert_values_agree(TWO);
    values_survive_a_restart_with_debians_writer: values_survive_a_restart(ONE);
    values_survive_a_restart_on_all_nodes: values_survive_a_restart(&format!("{ALL},all:pacemakerd=ours"));
    values_agree_upstream: assert_values_agree("reference");
    values_agree_on_all_nodes: assert_values_agree(ALL);
    values_agree_on_one_node: assert_values_agree(ONE);
    values_agree_under_our_pacemakerd: assert_values_agree(&format!("{ALL},all:pacemakerd=ours"));
}
