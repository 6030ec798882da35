//! What an administrator does. Each operation returns the nodes whose resources it has stopped.

use std::time::Duration;

use lab::{Lab, NODE_SHARE};
use sansio::Rng;

use super::cluster::{Cluster, NODES};

type Operation = fn(&mut Cluster, &mut Rng) -> Vec<u32>;

pub(super) const ALL: &[(&str, Operation)] = &[
    ("restart a node", restart),
    ("restart a node", restart),
    ("reboot a node", reboot),
    ("stop most nodes and start them one by one", start_staggered),
    ("remove a node and add it again", remove_and_add),
    ("add or remove a link", toggle_link),
    ("change the key", change_key),
    ("clean up or refresh", refresh),
    ("maintenance", maintain),
    ("standby", stand_by),
    ("push a CIB", push),
    ("push a CIB", push),
];

fn any_node(rng: &mut Rng) -> u32 {
    *rng.pick(&NODES).expect("there are nodes")
}

fn without(node: u32) -> Vec<u32> {
    NODES.into_iter().filter(|other| *other != node).collect()
}

fn restart(cluster: &mut Cluster, rng: &mut Rng) -> Vec<u32> {
    let node = any_node(rng);
    cluster.order("stop", &[node]);
    cluster.order("start", &[node]);
    vec![node]
}

fn reboot(cluster: &mut Cluster, rng: &mut Rng) -> Vec<u32> {
    let node = any_node(rng);
    for verb in ["stop", "kill", "boot"] {
        cluster.order(verb, &[node]);
    }
    cluster.prepare(node);
    cluster.order("start", &[node]);
    vec![node]
}

/// Like pcs, this stops Pacemaker on all these nodes before any Corosync.
fn start_staggered(cluster: &mut Cluster, rng: &mut Rng) -> Vec<u32> {
    let mut nodes = if rng.chance(500) { NODES.to_vec() } else { without(any_node(rng)) };
    nodes.sort_by_cached_key(|_| rng.next_u64());
    let cluster = &*cluster;
    std::thread::scope(|scope| {
        let stop = "pkill -x pacemakerd; while pidof pacemakerd; do sleep 0.1; done";
        nodes.iter().for_each(|node| _ = scope.spawn(|| cluster.sh(*node, stop)));
    });
    cluster.order("stop", &nodes);
    std::thread::scope(|scope| {
        for node in &nodes {
            scope.spawn(|| cluster.order("start", &[*node]));
            std::thread::sleep(Duration::from_millis(rng.below(1500)));
        }
    });
    NODES.to_vec()
}

fn remove_and_add(cluster: &mut Cluster, rng: &mut Rng) -> Vec<u32> {
    let node = any_node(rng);
    let others = without(node);
    cluster.order("stop", &[node]);
    cluster.reload(&others);
    cluster.wait_for_online(&others);
    cluster.sh(others[0], &format!("crm_node --force --remove n{node}"));
    cluster.sh(node, "rm -f /var/lib/pacemaker/cib/*");
    cluster.wait_for_online(&others);
    let members = [others, vec![node]].concat();
    cluster.reload(&members);
    cluster.order("start", &[node]);
    vec![node]
}

fn toggle_link(cluster: &mut Cluster, _: &mut Rng) -> Vec<u32> {
    cluster.has_second_link ^= true;
    cluster.reload(&NODES);
    Vec::new()
}

fn change_key(cluster: &mut Cluster, rng: &mut Rng) -> Vec<u32> {
    distribute_new_key(&cluster.lab);
    cluster.sh(any_node(rng), "corosync-cfgtool -R");
    Vec::new()
}

/// The key takes effect at the next reload.
pub(crate) fn distribute_new_key(lab: &Lab) {
    let key = format!("{NODE_SHARE}/key");
    lab.run_in(1, &["sh", "-c", &format!("head -c 256 /dev/urandom >{key}")]).unwrap();
    for node in &lab.spec().members {
        lab.run_in(*node, &["install", "-m", "400", &key, "/etc/corosync/authkey"]).unwrap();
    }
}

fn refresh(cluster: &mut Cluster, rng: &mut Rng) -> Vec<u32> {
    let of_node = format!("--refresh -N n{}", any_node(rng));
    let options = ["--cleanup", "--refresh", "--refresh -r address", "--refresh -r db", &of_node];
    cluster.sh(any_node(rng), &format!("crm_resource {}", rng.pick(&options).expect("options")));
    Vec::new()
}

/// Sets an option, waits, and deletes it.
fn with_setting(cluster: &Cluster, rng: &mut Rng, arguments: &str) {
    cluster.sh(any_node(rng), &format!("crm_attribute {arguments} -v true"));
    cluster.settle();
    cluster.sh(any_node(rng), &format!("crm_attribute {arguments} -D"));
}

fn maintain(cluster: &mut Cluster, rng: &mut Rng) -> Vec<u32> {
    let of_node = format!("-N n{} -n maintenance", any_node(rng));
    let arguments = if rng.chance(500) { "-n maintenance-mode" } else { &of_node };
    with_setting(cluster, rng, arguments);
    Vec::new()
}

fn stand_by(cluster: &mut Cluster, rng: &mut Rng) -> Vec<u32> {
    let node = any_node(rng);
    with_setting(cluster, rng, &format!("-N n{node} -n standby"));
    vec![node]
}

/// Replaces the whole configuration, with ten resources more or fewer.
fn push(cluster: &mut Cluster, rng: &mut Rng) -> Vec<u32> {
    cluster.has_extras ^= true;
    cluster.sh(any_node(rng), &push_command("configuration", cluster.has_extras));
    Vec::new()
}

/// A shell command that replaces a section of the CIB, to add or delete `extra0` to `extra9`.
pub(crate) fn push_command(section: &str, adds_extras: bool) -> String {
    let extra = |n| {
        format!("<primitive id=\"extra{n}\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\"/>")
    };
    let edit = match adds_extras {
        true => format!("s|</resources>|{}&|", String::from_iter((0..10).map(extra))),
        false => "/<primitive.* id=.extra/d".to_owned(),
    };
    format!("cibadmin -Q -o {section} | sed '{edit}' | cibadmin -R -o {section} -p")
}
