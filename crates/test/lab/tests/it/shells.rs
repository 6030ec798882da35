//! pcs, crmsh and Debian's Pacemaker must behave the same on Systole's corosync as on upstream's,
//! in a cluster of three nodes.

use std::time::Duration;

use lab::{Lab, Mix, Spec};

use crate::support::{light, tree, use_same_corosync_conf, wait_for};

/// Commands that query or reconfigure corosync, in the order in which they run.
const COMMANDS: &[&str] = &[
    "pcs quorum status",
    "pcs quorum config",
    "pcs status nodes corosync",
    "pcs status corosync",
    "pcs cluster corosync",
    "pcs cluster reload corosync",
    "pcs quorum expected-votes 4",
    "corosync-quorumtool -s",
    "pcs quorum expected-votes 3",
    "pcs quorum unblock --force",
    "crm corosync status",
    "crm corosync show",
    "crm corosync set totem.token 1500",
    "crm corosync get totem.token",
    "crm corosync reload",
    "corosync-cmapctl -g runtime.config.totem.token",
    // pacemakerd vetoes the first shutdown. With `--force`, no client is consulted.
    "corosync-cfgtool -H",
    "crm_node -l",
    "corosync-cfgtool -H --force",
];

fn run_commands(mix: &str) -> Vec<String> {
    let mut spec = Spec::new(3);
    spec.mix = Mix::parse(mix).unwrap();
    // Otherwise the node that is shut down would be fenced and rebooted.
    spec.cib.fencing = false;
    use_same_corosync_conf(&mut spec);
    spec.dist = mix.contains("ours").then(tree);
    let (lab, _machine) = light(spec);
    lab.start_stack(&[1, 2, 3]).unwrap();
    let online = |lab: &Lab, nodes: &str| {
        let output = lab.run_in(1, &["crm_mon", "-1"]).unwrap_or_default();
        output.lines().any(|line| line.trim() == format!("* Online: [ {nodes} ]"))
    };
    let timeout = Duration::from_secs(90);
    wait_for("three nodes online", timeout, || online(&lab, "n1 n2 n3"));
    let mut outputs = Vec::new();
    for command in COMMANDS {
        // Systole refuses to reload a token timeout that differs between the members' files.
        if command.starts_with("crm corosync set") {
            for node in [2, 3] {
                lab.run_in(node, &["sh", "-c", command]).unwrap();
            }
        }
        let text = lab.run_in(1, &["sh", "-c", &format!("{command} 2>&1; echo \"status $?\"")]);
        let lines = text.unwrap();
        let lines = lines.lines().map(|line| {
            let varies = ["Date:", "Ring ID:"].iter().find(|word| line.starts_with(**word));
            varies.map_or(line, |word| word)
        });
        outputs.push(format!("## {command}\n{}", lines.collect::<Vec<_>>().join("\n")));
    }
    // pacemakerd keeps running, and waits for corosync to return.
    let gone = || lab.run_in(1, &["pidof", "corosync"]).is_err();
    wait_for("the end of corosync", timeout, gone);
    lab.run_in(1, &["pidof", "pacemakerd"]).expect("the node has power, and pacemakerd waits");
    outputs
}

#[test]
fn pcs_crmsh_and_vetoes_work_on_our_corosync() {
    let (reference, ours) = (run_commands("reference"), run_commands("all:corosync=ours"));
    for (reference, ours) in reference.iter().zip(&ours) {
        assert_eq!(reference, ours, "on the reference's, then on ours");
    }
    let output_of = |name: &str| {
        ours.iter().find(|output| output.starts_with(&format!("## {name}\n"))).unwrap()
    };
    assert!(output_of("corosync-cfgtool -H").contains("Could not shutdown (error = 10)"));
    assert!(!output_of("corosync-cfgtool -H --force").contains("Could not"));
    assert!(output_of("corosync-cmapctl -g runtime.config.totem.token").contains("= 1500"));
}
