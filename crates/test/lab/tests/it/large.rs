//! A CIB and a transition graph that exceed the IPC buffer even when compressed.

use std::time::Duration;

use lab::{Mix, NODE_SHARE, Spec};

use crate::support::{light, tree, wait_for};

const TIMEOUT: Duration = Duration::from_secs(180);
const NODES: [u32; 3] = [1, 2, 3];

/// Adds 50 resources with 4 KiB of random data each. The buffer holds 128 KiB.
const CONFIGURE: &str = r#"set -e; {
    echo '<configuration><resources>'
    for i in $(seq 50); do
        value=$(od -An -v -tx8 -N 4096 /dev/urandom | tr -d ' \n')
        echo "<primitive id='r$i' class='ocf' provider='heartbeat' type='Dummy'>
            <instance_attributes id='r$i-i'><nvpair id='r$i-f' name='fake' value='$value'/>
            </instance_attributes></primitive>"
    done
    echo '</resources></configuration>'
} > /run/large.xml; cibadmin -M -c -o configuration -x /run/large.xml"#;

#[test]
fn the_dc_runs_a_graph_above_the_ipc_buffer() {
    let mut spec = Spec::new(3);
    spec.mix = Mix::parse("ours").unwrap();
    spec.dist = Some(tree());
    let (lab, _machine) = light(spec);
    lab.start_stack(&NODES).unwrap();
    let status = || lab.run_in(1, &["crm_mon", "-1"]).unwrap_or_default();
    wait_for("all nodes online", TIMEOUT, || status().contains("Online: [ n1 n2 n3 ]"));
    // A child that is about to run an agent has the same name, and a higher process ID.
    let oldest = ["sh", "-c", "pidof pacemaker-controld | tr ' ' '\\n' | sort -n | head -1"];
    let controllers = || NODES.map(|node| lab.run_in(node, &oldest).unwrap());
    let before = controllers();

    std::fs::write(lab.dir().share().join("configure.sh"), CONFIGURE).unwrap();
    lab.run_in(1, &["sh", &format!("{NODE_SHARE}/configure.sh")]).unwrap();
    let active_on = |node: u32| {
        let files = lab.run_in(node, &["ls", "/run/resource-agents"]).unwrap_or_default();
        files.matches("Dummy-r").count()
    };
    wait_for("50 active resources", TIMEOUT, || NODES.map(active_on).iter().sum::<usize>() == 50);
    assert_eq!(controllers(), before);
}
