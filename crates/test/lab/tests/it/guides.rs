//! The commands of `docs/INSTALL.md` and `docs/MIGRATION.md`, run as written on nodes with
//! systemd that start with Debian's packages alone.
//!
//! Each test runs every `sh` block of its page, and waits where the page tells the reader to.

mod page;

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use lab::layout::MachineLock;
use lab::mix::DAEMONS;
use lab::{Kind, Lab, NET, NODE_SHARE, Spec};
use scenario::Resource;

use crate::support::{program, require, tree_in_nodes, wait_for};
use page::Page;

const NODES: [u32; 3] = [1, 2, 3];
const TIMEOUT: Duration = Duration::from_secs(120);
const ADDRESS_AGENT: &str = "ocf:heartbeat:IPaddr2";

/// Exists until the node is reset.
const BOOT_MARK: &str = "/run/not-reset";

#[test]
#[ignore = "long: installs on three nodes with systemd and builds a cluster with pcs"]
fn full_nodes_follow_the_install_guide() {
    let cluster = Cluster::boot(Spec::new(3));
    let mut page = Page::read("INSTALL.md");
    cluster.follow(&mut page, "Build", 1);
    cluster.follow(&mut page, "Install", 1);
    cluster.follow(&mut page, "Create the cluster", 1);
    cluster.follow(&mut page, "Create the cluster", 1);
    cluster.wait_for_status(1, "Online: [ n1 n2 n3 ]");
    let encrypted = cluster.run(2, "corosync-cmapctl -g totem.crypto_cipher");
    assert!(encrypted.ends_with("= aes256\n"), "{encrypted}");

    cluster.follow(&mut page, "Configure fencing", 1);
    cluster.follow(&mut page, "Configure fencing", 1);
    let has_booted = format!("test ! -e {BOOT_MARK} && systemctl is-active pcsd");
    wait_for("n3 to be reset", TIMEOUT, || cluster.try_run(3, &has_booted).is_ok());
    wait_for("pcsd on n3", TIMEOUT, || cluster.try_run(1, "pcs status pcsd n3").is_ok());
    cluster.follow(&mut page, "Configure fencing", 1);
    cluster.wait_for_status(1, "Online: [ n1 n2 n3 ]");
    NODES.iter().for_each(|node| cluster.assert_runs_systole(*node));

    cluster.follow(&mut page, "Add resources", 1);
    cluster.follow(&mut page, "Add resources", 1);
    for (resource, host) in [("web-app", 100), ("mail-app", 101)] {
        let located = cluster.run(1, &format!("crm_resource --locate --resource {resource}"));
        assert!(located.contains("is running on"), "{located}");
        assert_eq!(cluster.nodes_with_address(host).len(), 1, "the address of {resource}");
    }

    cluster.follow(&mut page, "Uninstall", 1);
    cluster.follow(&mut page, "Uninstall", 1);
    NODES.iter().for_each(|node| cluster.assert_has_debians_files(*node));
    page.assert_finished();
}

#[test]
#[ignore = "long: migrates three nodes with systemd, rolls them back and migrates them again"]
fn full_nodes_follow_the_migration_guide() {
    let cluster = Cluster::boot(udpu_cluster_with_a_service());
    cluster.lab.start_stack(&NODES).unwrap();
    cluster.wait_for_status(1, "Online: [ n1 n2 n3 ]");
    cluster.run(1, "crm_attribute --type rsc_defaults --name resource-stickiness --update 100");
    wait_for("the service", TIMEOUT, || cluster.nodes_with_address(100).len() == 1);
    cluster.run(1, "crm_resource --wait");
    cluster.follow(&mut Page::read("INSTALL.md"), "Build", 1);

    let mut page = Page::read("MIGRATION.md");
    cluster.follow(&mut page, "Check the cluster", 1);
    let refused = cluster.try_run(1, "systole/systole-install systole/tree").unwrap_err();
    assert!(refused.contains("corosync is running"), "{refused}");
    switch_to_knet(&cluster, &mut page);

    for section in ["Replace the nodes", "Roll back", "Replace the nodes"] {
        for node in NODES {
            swap_programs(&cluster, &mut page, section, node);
        }
        cluster.run(1, "cibadmin --query --xpath \"/cib[@crm_feature_set='3.16.1']\"");
    }

    let stops = NODES.map(|node| cluster.stops_on(node));
    cluster.follow(&mut page, "Feature sets", 1);
    let raised = "cibadmin --query --xpath \
                  \"/cib[@crm_feature_set='3.19.6'][@validate-with='pacemaker-3.10']\"";
    wait_for("the new feature set and schema", TIMEOUT, || cluster.try_run(2, raised).is_ok());
    cluster.wait_for_status(1, "Online: [ n1 n2 n3 ]");
    cluster.assert_service_is_healthy();
    assert_eq!(NODES.map(|node| cluster.stops_on(node)), stops);
    page.assert_finished();
}

#[test]
#[ignore = "long: migrates three nodes with systemd and rolls them back"]
fn full_nodes_with_the_defaults_of_pcs_migrate_and_roll_back() {
    migrate_cluster_made_by_pcs(1, |node| format!("n{node}"));
}

#[test]
#[ignore = "long: migrates three nodes with systemd and rolls them back"]
fn full_nodes_with_two_knet_links_migrate_and_roll_back() {
    migrate_cluster_made_by_pcs(2, |node| {
        format!("n{node} addr=10.{NET}.0.{node} addr=10.{NET}.1.{node}")
    });
}

/// `argument` returns the words of `pcs cluster setup` for one node.
fn migrate_cluster_made_by_pcs(links: usize, argument: fn(u32) -> String) {
    let mut spec = Spec::new(3);
    spec.agents = vec![ADDRESS_AGENT.into()];
    let cluster = Cluster::boot(spec);
    for node in NODES {
        cluster.run(node, "rm /etc/corosync/corosync.conf /var/lib/pacemaker/cib/*");
        cluster.run(node, &format!("ip address add 10.{NET}.1.{node}/24 dev eth0"));
    }
    let nodes = NODES.map(argument).join(" ");
    let setup = format!(
        "pcs host auth n1 n2 n3 -u hacluster -p hacluster
         pcs cluster setup site {nodes} --start --wait=120
         pcs stonith create power fence_lab pcmk_host_list=n1,n2,n3
         pcs resource defaults update resource-stickiness=100
         pcs resource create vip {ADDRESS_AGENT} ip=10.{NET}.0.100 cidr_netmask=24 --wait=120"
    );
    cluster.run(1, &setup);
    cluster.follow(&mut Page::read("INSTALL.md"), "Build", 1);

    let mut page = Page::read("MIGRATION.md");
    cluster.follow(&mut page, "Check the cluster", 1);
    for section in ["Replace the nodes", "Roll back"] {
        for node in NODES {
            swap_programs(&cluster, &mut page, section, node);
            let is_connected = |node: &u32| {
                let shown = cluster.run(*node, "corosync-cfgtool -n");
                shown.matches("enabled connected").count() == 2 * links
            };
            wait_for("every link", TIMEOUT, || NODES.iter().all(is_connected));
        }
    }
    assert!(NODES.iter().any(|node| cluster.stops_on(*node) > 0), "no stop was journalled");
}

/// Debian's stack over udpu, with fencing and a floating address.
fn udpu_cluster_with_a_service() -> Spec {
    let mut spec = Spec::new(3);
    spec.transport = "udpu".into();
    let agent = ADDRESS_AGENT.to_owned();
    let params = [("ip", format!("10.{NET}.0.100")), ("cidr_netmask", "24".into())];
    let params = params.map(|(name, value)| (name.to_owned(), value)).into();
    spec.cib.resources = vec![Resource { id: "vip".into(), agent: agent.clone(), params }];
    spec.agents = vec![agent];
    spec
}

fn switch_to_knet(cluster: &Cluster, page: &mut Page) {
    let section = "Change the transport";
    let stops = NODES.map(|node| cluster.stops_on(node));
    for _ in 0..4 {
        cluster.follow(page, section, 1);
    }
    cluster.wait_for_status(1, "Online: [ n1 n2 n3 ]");
    let is_found = || cluster.try_run(1, "crm_mon -1 | grep 'vip.*Started'").is_ok();
    wait_for("the probe of the service", TIMEOUT, is_found);
    cluster.follow(page, section, 1);
    cluster.assert_service_is_healthy();
    assert_eq!(NODES.map(|node| cluster.stops_on(node)), stops, "the service was stopped");
}

/// Migrates or rolls back one node. The service may stop on that node only.
fn swap_programs(cluster: &Cluster, page: &mut Page, section: &str, node: u32) {
    let stops_elsewhere = || -> Vec<usize> {
        NODES.iter().filter(|other| **other != node).map(|n| cluster.stops_on(*n)).collect()
    };
    let stops = stops_elsewhere();
    page.repeat(section);
    cluster.follow(page, section, node);
    let owners = cluster.nodes_with_address(100);
    assert!(owners.len() == 1 && owners != [node], "n{node} is in standby: {owners:?}");
    cluster.follow(page, section, node);
    cluster.wait_for_status(node, &format!("Node n{node}: standby"));
    cluster.follow(page, section, node);
    cluster.wait_for_status(node, "Online: [ n1 n2 n3 ]");
    if section == "Roll back" {
        cluster.assert_has_debians_files(node);
    } else {
        cluster.assert_runs_systole(node);
    }
    cluster.assert_service_is_healthy();
    assert_eq!(stops_elsewhere(), stops, "{section}: n{node} disturbed another node");
}

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..")
}

struct Cluster {
    lab: Lab,
    /// Text of the pages, and what the lab runs in its place.
    substitutions: Vec<(&'static str, String)>,
    _machine: MachineLock,
}

impl Cluster {
    /// Boots three nodes. n1 is also the build host, and its `/root` the source directory.
    fn boot(mut spec: Spec) -> Self {
        require(Kind::Full);
        let machine = MachineLock::acquire().unwrap();
        spec.kind = Kind::Full;
        spec.image = Some(lab::image::ready().unwrap());
        let lab = Lab::start(program(), None, spec).unwrap();
        let installer = repository().join("packaging/systole-install");
        fs::copy(installer, lab.dir().share().join("systole-install")).unwrap();
        let tree = tree_in_nodes(&lab);
        // These are the only differences from the pages.
        let substitutions = vec![
            // The tree is built already.
            ("cargo xtask dist", format!("mkdir -p target/systole && cp -a {tree}")),
            // There is no terminal to type the password on.
            ("passwd hacluster", "yes lab-password | passwd hacluster".into()),
            ("-u hacluster", "-u hacluster -p lab-password".into()),
            // The lab has its own power switch and network.
            (
                "fence_ipmilan ip=bmc-$node lanplus=1 username=admin password=secret",
                "fence_lab".into(),
            ),
            ("192.0.2.", format!("10.{NET}.0.")),
        ];
        let cluster = Cluster { lab, substitutions, _machine: machine };
        cluster.run(1, &format!("install -D {NODE_SHARE}/systole-install -t packaging"));
        for node in NODES {
            cluster.run(node, &format!("touch {BOOT_MARK}"));
        }
        cluster
    }

    /// Runs the next block of a section on every node if its first line says so, else on `node`.
    #[track_caller]
    fn follow(&self, page: &mut Page, section: &str, node: u32) {
        let mut script = page.next_block(section);
        for (written, replacement) in &self.substitutions {
            script = script.replace(written, replacement);
        }
        let nodes = if script.starts_with("# On every node") { NODES.to_vec() } else { vec![node] };
        for node in nodes {
            // The output of a failed test shows how far it got.
            eprintln!("n{node}: {script}{}", self.run(node, &script));
        }
    }

    /// Runs a script in root's home directory until its first failing command.
    fn try_run(&self, node: u32, script: &str) -> Result<String, String> {
        let script = format!("exec 2>&1\ncd /root\n{script}\n");
        fs::write(self.lab.dir().share().join("guide.sh"), script).unwrap();
        let path = format!("{NODE_SHARE}/guide.sh");
        self.lab.run_in(node, &["timeout", "300", "bash", "-e", &path])
    }

    #[track_caller]
    fn run(&self, node: u32, script: &str) -> String {
        let logs = "crm_mon -1; journalctl -n 40; tail -n 80 /var/log/pacemaker/pacemaker.log";
        self.try_run(node, script).unwrap_or_else(|error| {
            let logs = self.try_run(node, &format!("set +e; {logs}; true"));
            panic!("{script}\n{error}\n{}", logs.unwrap_or_default())
        })
    }

    #[track_caller]
    fn wait_for_status(&self, node: u32, text: &str) {
        let is_shown = || self.try_run(node, "crm_mon -1").is_ok_and(|shown| shown.contains(text));
        wait_for(text, TIMEOUT, is_shown);
    }

    fn nodes_with_address(&self, host: u8) -> Vec<u32> {
        let address = format!(" 10.{NET}.0.{host}/");
        NODES.into_iter().filter(|node| self.run(*node, "ip address").contains(&address)).collect()
    }

    /// How often the service's agent has been asked to stop on a node.
    fn stops_on(&self, node: u32) -> usize {
        let journal = self.lab.dir().share().join(format!("obs/n{node}.agents"));
        fs::read_to_string(journal).unwrap_or_default().matches(" stop begin ").count()
    }

    /// The service runs once, nothing has failed, and no node has been fenced.
    #[track_caller]
    fn assert_service_is_healthy(&self) {
        assert_eq!(self.nodes_with_address(100).len(), 1);
        let status = self.run(1, "crm_mon -1");
        assert!(!status.contains("Failed"), "{status}");
        for node in NODES {
            self.run(node, &format!("test -e {BOOT_MARK}"));
        }
    }

    /// Every running daemon is the program of the tree.
    #[track_caller]
    fn assert_runs_systole(&self, node: u32) {
        for daemon in DAEMONS {
            let (name, path) = (daemon.name, daemon.path);
            self.run(node, &format!("cmp /proc/$(pidof -s {name})/exe systole/tree{path}"));
        }
    }

    #[track_caller]
    fn assert_has_debians_files(&self, node: u32) {
        let packages = "corosync pacemaker pacemaker-common pacemaker-cli-utils \
                        pacemaker-resource-agents";
        let changed = self.run(node, &format!("dpkg --verify {packages} || true"));
        let is_program_file = |line: &&str| line.contains(" /usr/") || line.contains(" /lib/");
        assert_eq!(changed.lines().find(is_program_file), None, "{changed}");
        assert!(!self.run(node, "dpkg-divert --list").contains("systole"));
        self.run(node, "test ! -e /usr/lib/systole -a ! -e /usr/sbin/systole-replay");
    }
}
