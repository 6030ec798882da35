//! Clusters that administrators make with pcs and run with pcs and crmsh, from nothing to
//! nothing, on full nodes: the same commands on the reference's packages and on ours.

use std::time::Duration;

use lab::{Kind, Lab, Mix, Spec};

use crate::support::{program, require, tests, tree, wait_for};

const PATIENCE: Duration = Duration::from_secs(90);

/// Full nodes with pcsd, on which no cluster was ever made.
struct Site {
    lab: Lab,
    _machine: lab::layout::MachineLock,
}

impl Site {
    fn new(nodes: u32, mix: &str) -> Self {
        require(Kind::Full);
        let machine = lab::layout::MachineLock::acquire().unwrap();
        let mut spec = Spec::new(nodes);
        spec.kind = Kind::Full;
        spec.image = Some(lab::image::ready().unwrap());
        spec.mix = Mix::parse(mix).unwrap();
        spec.dist = mix.contains("ours").then(tree);
        let site = Site { lab: Lab::start(program(), None, spec).unwrap(), _machine: machine };
        for node in 1..=nodes {
            // The lab's own configuration would be an existing cluster.
            site.ok(node, "rm /etc/corosync/corosync.conf /var/lib/pacemaker/cib/*");
        }
        site
    }

    /// What a command prints, and its exit status.
    fn said(&self, node: u32, command: &str) -> (String, bool) {
        let script = format!("{command} 2>&1; echo \"status $?\"");
        let said = self.lab.run_in(node, &["sh", "-c", &script]).unwrap();
        let (text, status) = said.trim_end().rsplit_once("status ").unwrap();
        (text.to_string(), status == "0")
    }

    /// A command that must succeed.
    #[track_caller]
    fn ok(&self, node: u32, command: &str) -> String {
        let (text, succeeded) = self.said(node, command);
        assert!(succeeded, "n{node}: {command}: {text}");
        text
    }

    #[track_caller]
    fn online(&self, node: u32, names: &str) {
        let wanted = format!("Online: [ {names} ]");
        wait_for(&wanted, PATIENCE, || self.said(node, "crm_mon -1").0.contains(&wanted));
    }

    #[track_caller]
    fn runs(&self, resource: &str) {
        let command = format!("crm_resource --locate --resource {resource}");
        let runs = || self.said(1, &command).0.contains("is running on");
        wait_for(resource, PATIENCE, runs);
    }

    /// How both units are, on a node.
    fn units(&self, node: u32, verb: &str) -> String {
        self.said(node, &format!("systemctl {verb} corosync pacemaker")).0.replace('\n', " ")
    }
}

/// From two nodes to three and back, by pcs alone.
fn made_by_pcs(mix: &str, transport: &str) {
    let site = Site::new(3, mix);
    site.ok(1, "pcs host auth n1 n2 n3 -u hacluster -p hacluster");
    site.ok(1, &format!("pcs cluster setup site n1 n2 transport {transport}"));
    site.ok(1, "pcs cluster start --all --wait=90");
    site.online(2, "n1 n2");
    site.ok(1, "pcs property set stonith-enabled=false");
    site.ok(1, "pcs resource create dummy ocf:heartbeat:Dummy --wait=60");
    site.runs("dummy");
    let status = site.ok(2, "pcs status --full");
    assert!(status.contains("Cluster name: site") && status.contains("partition with quorum"));
    site.ok(1, "pcs cluster status");
    site.ok(1, "pcs status pcsd");

    assert_eq!(site.units(2, "is-enabled"), "disabled disabled ");
    site.ok(1, "pcs cluster enable --all");
    assert_eq!(site.units(2, "is-enabled"), "enabled enabled ");
    site.ok(1, "pcs cluster disable n2");
    assert_eq!(site.units(2, "is-enabled"), "disabled disabled ");

    site.ok(1, "pcs cluster node add n3 --start --wait=90");
    site.online(3, "n1 n2 n3");
    site.ok(3, "pcs quorum status");
    site.ok(1, "pcs cluster stop n2");
    assert_eq!(site.units(2, "is-active"), "inactive inactive ");
    site.ok(1, "pcs cluster start n2 --wait=90");
    site.online(1, "n1 n2 n3");
    assert!(site.ok(1, "crm status").contains("Current DC: "));
    site.ok(1, "crm cluster stop n2");
    assert_eq!(site.units(2, "is-active"), "inactive inactive ");
    site.ok(1, "crm cluster start n2");
    site.online(1, "n1 n2 n3");
    site.runs("dummy");

    history(&site, mix);

    site.ok(1, "pcs cluster node remove n3");
    site.online(1, "n1 n2");
    let (left, _) = site.said(3, "ls /etc/corosync/corosync.conf /var/lib/pacemaker/cib/cib.xml");
    assert!(!left.lines().any(|line| line.starts_with('/')), "left on n3: {left}");
    let is_listed = |command| site.ok(1, command).contains("n3");
    wait_for("n3 to leave the CIB", PATIENCE, || !is_listed("cibadmin --query --scope nodes"));
    // Upstream's `crm_node --remove` disconnects without waiting for the controller, which then
    // drops the request if it has not read it yet. A busy machine keeps n3 in that cache.
    if mix != "reference" {
        wait_for("n3 to leave the node list", PATIENCE, || !is_listed("crm_node -l"));
    }

    site.ok(1, "pcs cluster stop --all");
    assert_eq!(site.units(1, "is-active"), "inactive inactive ");
    site.ok(2, "pcs cluster start --all --wait=90");
    site.online(1, "n1 n2");
    site.runs("dummy");
    site.ok(1, "pcs cluster destroy --all");
    for node in [1, 2] {
        assert_eq!(site.units(node, "is-active"), "inactive inactive ");
        assert_eq!(site.said(node, "ls /var/lib/pacemaker/cib").0, "");
    }
}

/// crmsh 4.4 finds transitions only in what our `crm_report` collects.
fn history(site: &Site, mix: &str) {
    let info = site.ok(1, "crm history info");
    assert!(info.contains("Nodes: ") && info.contains("dummy"), "{info}");
    if mix == "ours" {
        site.ok(1, "crm_report --from '1 hour ago' --dest /root/what");
        let ask = r"printf 'source /root/what.tar.bz2\npeinputs v\nresource dummy\n' | crm history";
        let told = site.ok(1, ask);
        assert!(told.contains("pe-input-") && told.contains("dummy_start_0"), "{told}");
    }
}

#[test]
fn full_nodes_of_ours_become_a_cluster_by_pcs() {
    let site = Site::new(2, "ours");
    site.ok(1, "pcs host auth n1 n2 -u hacluster -p hacluster");
    site.ok(1, "pcs cluster setup site n1 n2");
    site.ok(2, "pcs cluster start --all");
    let quorate = || site.said(1, "corosync-quorumtool -s").0.contains("Total votes:      2");
    wait_for("both votes", PATIENCE, quorate);
    assert!(site.ok(1, "pcs status").contains("Cluster name: site"));
    site.ok(1, "pcs cluster destroy --all");
    assert_eq!(site.units(2, "is-active"), "inactive inactive ");
}

tests! {
    full_nodes_are_added_and_removed_over_knet: made_by_pcs("ours", "knet");
    full_nodes_are_added_and_removed_over_udpu_upstream: made_by_pcs("reference", "udpu");
    full_nodes_are_added_and_removed_over_udpu: made_by_pcs("ours", "udpu");
    full_nodes_are_added_and_removed_over_udp_upstream: made_by_pcs("reference", "udp");
    full_nodes_are_added_and_removed_over_udp: made_by_pcs("ours", "udp");
}
