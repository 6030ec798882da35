//! Creates a cluster with pcs on full nodes, manages it with pcs and crmsh, and destroys it. The
//! same commands run on upstream's packages and on Systole's.

use std::time::Duration;

use lab::{Kind, Lab, Mix, Spec};

use crate::support::{program, require, tests, tree, wait_for};

const TIMEOUT: Duration = Duration::from_secs(90);

/// Full nodes that run pcsd and have no cluster configuration.
struct PcsCluster {
    lab: Lab,
    _machine: lab::layout::MachineLock,
}

impl PcsCluster {
    fn new(nodes: u32, mix: &str) -> Self {
        require(Kind::Full);
        let machine = lab::layout::MachineLock::acquire().unwrap();
        let mut spec = Spec::new(nodes);
        spec.kind = Kind::Full;
        spec.image = Some(lab::image::ensure_built().unwrap());
        spec.mix = Mix::parse(mix).unwrap();
        spec.dist = mix.contains("ours").then(tree);
        let cluster =
            PcsCluster { lab: Lab::start(program(), None, spec).unwrap(), _machine: machine };
        for node in 1..=nodes {
            // pcs would take the lab's own configuration for an existing cluster.
            cluster.ok(node, "rm /etc/corosync/corosync.conf /var/lib/pacemaker/cib/*");
        }
        cluster
    }

    /// Runs a shell command, and returns its output and whether it succeeded.
    fn run(&self, node: u32, command: &str) -> (String, bool) {
        let script = format!("{command} 2>&1; echo \"status $?\"");
        let output = self.lab.run_in(node, &["sh", "-c", &script]).unwrap();
        let (text, status) = output.trim_end().rsplit_once("status ").unwrap();
        (text.to_string(), status == "0")
    }

    /// A command that must succeed.
    #[track_caller]
    fn ok(&self, node: u32, command: &str) -> String {
        let (text, succeeded) = self.run(node, command);
        assert!(succeeded, "n{node}: {command}: {text}");
        text
    }

    #[track_caller]
    fn wait_for_online(&self, node: u32, names: &str) {
        let wanted = format!("Online: [ {names} ]");
        wait_for(&wanted, TIMEOUT, || self.run(node, "crm_mon -1").0.contains(&wanted));
    }

    #[track_caller]
    fn wait_for_resource(&self, resource: &str) {
        let command = format!("crm_resource --locate --resource {resource}");
        let is_running = || self.run(1, &command).0.contains("is running on");
        wait_for(resource, TIMEOUT, is_running);
    }

    /// The output of `systemctl VERB` for corosync and pacemaker, on one line.
    fn units(&self, node: u32, verb: &str) -> String {
        self.run(node, &format!("systemctl {verb} corosync pacemaker")).0.replace('\n', " ")
    }
}

/// Sets up two nodes, adds and removes a third, and destroys the cluster.
fn run_lifecycle(mix: &str, transport: &str) {
    let cluster = PcsCluster::new(3, mix);
    cluster.ok(1, "pcs host auth n1 n2 n3 -u hacluster -p hacluster");
    cluster.ok(1, &format!("pcs cluster setup site n1 n2 transport {transport}"));
    cluster.ok(1, "pcs cluster start --all --wait=90");
    cluster.wait_for_online(2, "n1 n2");
    cluster.ok(1, "pcs property set stonith-enabled=false");
    cluster.ok(1, "pcs resource create dummy ocf:heartbeat:Dummy --wait=60");
    cluster.wait_for_resource("dummy");
    let status = cluster.ok(2, "pcs status --full");
    assert!(status.contains("Cluster name: site") && status.contains("partition with quorum"));
    cluster.ok(1, "pcs cluster status");
    cluster.ok(1, "pcs status pcsd");

    assert_eq!(cluster.units(2, "is-enabled"), "disabled disabled ");
    cluster.ok(1, "pcs cluster enable --all");
    assert_eq!(cluster.units(2, "is-enabled"), "enabled enabled ");
    cluster.ok(1, "pcs cluster disable n2");
    assert_eq!(cluster.units(2, "is-enabled"), "disabled disabled ");

    cluster.ok(1, "pcs cluster node add n3 --start --wait=90");
    cluster.wait_for_online(3, "n1 n2 n3");
    cluster.ok(3, "pcs quorum status");
    cluster.ok(1, "pcs cluster stop n2");
    assert_eq!(cluster.units(2, "is-active"), "inactive inactive ");
    cluster.ok(1, "pcs cluster start n2 --wait=90");
    cluster.wait_for_online(1, "n1 n2 n3");
    assert!(cluster.ok(1, "crm status").contains("Current DC: "));
    cluster.ok(1, "crm cluster stop n2");
    assert_eq!(cluster.units(2, "is-active"), "inactive inactive ");
    cluster.ok(1, "crm cluster start n2");
    cluster.wait_for_online(1, "n1 n2 n3");
    cluster.wait_for_resource("dummy");

    check_history(&cluster, mix);

    cluster.ok(1, "pcs cluster node remove n3");
    cluster.wait_for_online(1, "n1 n2");
    let (left, _) = cluster.run(3, "ls /etc/corosync/corosync.conf /var/lib/pacemaker/cib/cib.xml");
    assert!(!left.lines().any(|line| line.starts_with('/')), "left on n3: {left}");
    let is_listed = |command| cluster.ok(1, command).contains("n3");
    wait_for("n3 to leave the CIB", TIMEOUT, || !is_listed("cibadmin --query --scope nodes"));
    // Upstream's `crm_node --remove` disconnects without waiting for the controller, which then
    // drops the request if it has not read it yet. A busy machine keeps n3 in that cache.
    if mix != "reference" {
        wait_for("n3 to leave the node list", TIMEOUT, || !is_listed("crm_node -l"));
    }

    cluster.ok(1, "pcs cluster stop --all");
    assert_eq!(cluster.units(1, "is-active"), "inactive inactive ");
    cluster.ok(2, "pcs cluster start --all --wait=90");
    cluster.wait_for_online(1, "n1 n2");
    cluster.wait_for_resource("dummy");
    cluster.ok(1, "pcs cluster destroy --all");
    for node in [1, 2] {
        assert_eq!(cluster.units(node, "is-active"), "inactive inactive ");
        assert_eq!(cluster.run(node, "ls /var/lib/pacemaker/cib").0, "");
    }
}

/// crmsh 4.4 finds transitions only in what our `crm_report` collects.
fn check_history(cluster: &PcsCluster, mix: &str) {
    let info = cluster.ok(1, "crm history info");
    assert!(info.contains("Nodes: ") && info.contains("dummy"), "{info}");
    if mix == "ours" {
        cluster.ok(1, "crm_report --from '1 hour ago' --dest /root/what");
        let command =
            r"printf 'source /root/what.tar.bz2\npeinputs v\nresource dummy\n' | crm history";
        let output = cluster.ok(1, command);
        assert!(output.contains("pe-input-") && output.contains("dummy_start_0"), "{output}");
    }
}

#[test]
fn full_systole_nodes_are_set_up_by_pcs() {
    let cluster = PcsCluster::new(2, "ours");
    cluster.ok(1, "pcs host auth n1 n2 -u hacluster -p hacluster");
    cluster.ok(1, "pcs cluster setup site n1 n2");
    cluster.ok(2, "pcs cluster start --all");
    let quorate = || cluster.run(1, "corosync-quorumtool -s").0.contains("Total votes:      2");
    wait_for("both votes", TIMEOUT, quorate);
    assert!(cluster.ok(1, "pcs status").contains("Cluster name: site"));
    cluster.ok(1, "pcs cluster destroy --all");
    assert_eq!(cluster.units(2, "is-active"), "inactive inactive ");
}

tests! {
    full_nodes_are_added_and_removed_over_knet: run_lifecycle("ours", "knet");
    full_nodes_are_added_and_removed_over_udpu_upstream: run_lifecycle("reference", "udpu");
    full_nodes_are_added_and_removed_over_udpu: run_lifecycle("ours", "udpu");
    full_nodes_are_added_and_removed_over_udp_upstream: run_lifecycle("reference", "udp");
    full_nodes_are_added_and_removed_over_udp: run_lifecycle("ours", "udp");
}
