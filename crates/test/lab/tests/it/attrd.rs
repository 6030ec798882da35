//! Debian's Pacemaker on our attribute manager: values agree on all nodes and in the
//! CIB, whoever writes there and whoever dies.

use std::time::Duration;

use lab::{Lab, Mix, Spec};

use crate::site::Site;
use crate::support::{light, matrix, on_ours, tests, tree, wait_for};

const ALL: &str = "all:pacemaker-attrd=ours";
const TWO: &str = "n1:pacemaker-attrd=ours,n2:pacemaker-attrd=ours";
const ONE: &str = "n1:pacemaker-attrd=ours";
const PATIENCE: Duration = Duration::from_secs(60);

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

fn say(lab: &Lab, node: u32, script: &str) -> String {
    lab.run_in(node, &["sh", "-c", script]).unwrap_or_else(|why| why).trim().to_owned()
}

/// All nodes and the CIB have these values of an attribute, by node; - is none.
#[track_caller]
fn agree(lab: &Lab, attribute: &str, values: [&str; 3]) {
    let there = (1..=3).zip(values).filter(|(_, value)| *value != "-");
    let line = |(node, value)| format!("name=\"{attribute}\" host=\"n{node}\" value=\"{value}\"");
    let expected: Vec<String> = there.clone().map(line).collect();
    let ask = format!("attrd_updater -Q -A -n {attribute} | grep -v 'value=\"\"' | sort");
    let mut in_cib: Vec<String> = there.map(|(_, value)| format!("value=\"{value}\"")).collect();
    // As the command below has them.
    in_cib.sort_unstable();
    let in_cib = in_cib.concat();
    // A command in a node is one line.
    let search = format!(
        "cibadmin -Q -A \"//transient_attributes//nvpair[@name='{attribute}']\" | \
         grep -o 'value=\"[^\"]*\"' | sort | tr -d '\\n'"
    );
    for node in 1..=3 {
        let end = std::time::Instant::now() + PATIENCE;
        loop {
            let (heard, found) = (say(lab, node, &ask), say(lab, node, &search));
            if heard == expected.join("\n") && found == in_cib {
                break;
            }
            let late = std::time::Instant::now() > end;
            assert!(!late, "n{node} says {heard} and its CIB {found}, not {expected:?}");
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
    let online = || say(lab, 1, "crm_mon -1").contains("Online: [ n1 n2 n3 ]");
    wait_for("all nodes online", Duration::from_secs(180), online);
}

/// Kills the attribute manager of n1 twice. The second time it cannot be the writer.
fn values_survive_a_restart(mix: &str) {
    let (lab, _machine) = light(three_nodes(mix));
    start(&lab);
    say(&lab, 1, "attrd_updater -n score -U 100");
    say(&lab, 2, "attrd_updater -n score -U 5");
    agree(&lab, "score", ["100", "5", "-"]);
    for _ in 0..2 {
        let old = say(&lab, 1, "pidof pacemaker-attrd");
        say(&lab, 1, &format!("kill -9 {old}"));
        let serves = "attrd_updater -Q -N n1 -n '#attrd-protocol'";
        let back = || {
            say(&lab, 1, "pidof pacemaker-attrd") != old
                && say(&lab, 1, serves).contains("value=\"6\"")
        };
        wait_for("the respawned attribute manager", PATIENCE, back);
        agree(&lab, "score", ["100", "5", "-"]);
    }
    say(&lab, 1, "attrd_updater -n score -D");
    agree(&lab, "score", ["-", "5", "-"]);
}

fn values_on(mix: &str) {
    let (lab, _machine) = light(three_nodes(mix));
    start(&lab);
    let set = |node, value| say(&lab, node, &format!("attrd_updater -n load -U {value}"));
    (1..=3).for_each(|node| drop(set(node, node)));
    agree(&lab, "load", ["1", "2", "3"]);
    say(&lab, 2, "attrd_updater -n slow -B 5 -d 2s; attrd_updater -n slow -U 6");
    agree(&lab, "slow", ["-", "6", "-"]);
    // Each in turn, so the writer is among them. Upstream's daemon loses its node's values.
    for node in 1..=3 {
        say(&lab, node, "kill -9 $(pidof pacemaker-attrd)");
        let back = || say(&lab, node, "attrd_updater -Q -n '#attrd-protocol'").contains("value");
        wait_for("another life of the attribute manager", PATIENCE, back);
        wait_for("its value", PATIENCE, || set(node, node + 3).is_empty());
    }
    agree(&lab, "load", ["4", "5", "6"]);
    say(&lab, 3, "kill -STOP $(pidof pacemaker-attrd)");
    set(1, 7);
    say(&lab, 3, "kill -CONT $(pidof pacemaker-attrd)");
    agree(&lab, "load", ["7", "5", "6"]);
    say(&lab, 1, "attrd_updater -n load -D");
    agree(&lab, "load", ["-", "5", "6"]);
}

#[test]
fn who_waits_for_the_cluster_finds_his_value_everywhere() {
    let _machine = lab::layout::MachineLock::acquire().unwrap();
    let site = Site::start("ours");
    let set = "crm_attribute --node n1 --lifetime reboot --name mood --wait=cluster --update";
    say(&site.lab, 3, "kill -STOP $(pidof pacemaker-attrd)");
    let waited = say(&site.lab, 1, &format!("timeout 1 {set} grim; echo $?"));
    say(&site.lab, 3, "kill -CONT $(pidof pacemaker-attrd)");
    assert_eq!(waited, "124", "one node did not have it");
    site.print(&format!("{set} good"));
    assert!(say(&site.lab, 3, "attrd_updater -Q -N n1 -n mood").ends_with("value=\"good\""));
}

tests! {
    values_agree_while_managers_die: values_on(TWO);
    values_survive_a_restart_with_debians_writer: values_survive_a_restart(ONE);
    values_survive_a_restart_on_all_nodes: values_survive_a_restart(&format!("{ALL},all:pacemakerd=ours"));
    values_agree_upstream: values_on("reference");
    values_agree_on_all_nodes: values_on(ALL);
    values_agree_on_one_node: values_on(ONE);
    values_agree_under_our_pacemakerd: values_on(&format!("{ALL},all:pacemakerd=ours"));
}
