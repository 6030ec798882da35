//! Five nodes with power fencing, resources and busy clients.

use std::path::Path;
use std::time::Duration;

use lab::layout::MachineLock;
use lab::{Lab, Mix, NODE_SHARE, Spec};

use crate::support::{light, tree, wait_for};

pub(super) const NODES: [u32; 5] = [1, 2, 3, 4, 5];
const TIMEOUT: Duration = Duration::from_secs(120);

/// Each node keeps sending through the ring and reading the CIB, whether or not its daemons run.
const LOAD: &str = "while sleep 0.5; do attrd_updater -p -n load -U $(date +%N); cibadmin -Q; done";

pub(super) struct Cluster {
    pub(super) lab: Lab,
    pub(super) has_second_link: bool,
    /// Whether the resources that CIB pushes add and delete exist.
    pub(super) has_extras: bool,
    _machine: MachineLock,
}

impl Cluster {
    pub(super) fn start(upstream: &[u32]) -> Self {
        let others = String::from_iter(upstream.iter().map(|node| format!(",n{node}=reference")));
        let mut spec = Spec::new(5);
        (spec.mix, spec.dist) = (Mix::parse(&format!("ours{others}")).unwrap(), Some(tree()));
        spec.corosync.push(("totem.token".into(), "3000".into()));
        // Seven daemons on each of five nodes share this machine's load average.
        spec.cib.properties.push(("load-threshold".into(), "0%".into()));
        let (lab, _machine) = light(spec);
        let cluster = Self { lab, has_second_link: false, has_extras: false, _machine };
        let resources = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/routine/resources.xml");
        std::fs::copy(resources, cluster.lab.dir().share().join("resources.xml")).unwrap();
        cluster.sh(1, &format!("cp /etc/corosync/corosync.conf {NODE_SHARE}/corosync.conf"));
        NODES.iter().for_each(|node| cluster.prepare(*node));
        cluster.order("start", &NODES);
        cluster.wait_for_online(&NODES);
        cluster.sh(1, &format!("cibadmin -M -c -o configuration -x {NODE_SHARE}/resources.xml"));
        cluster.settle();
        cluster
    }

    /// Does what a boot undoes.
    pub(super) fn prepare(&self, node: u32) {
        self.sh(node, &format!("ip address replace 10.{}.2.{node}/24 dev eth0", lab::NET));
        self.sh(node, &format!("setsid -f sh -c '{LOAD}' </dev/null >/dev/null 2>&1"));
    }

    #[track_caller]
    pub(super) fn order(&self, verb: &str, nodes: &[u32]) {
        let list = Vec::from_iter(nodes.iter().map(u32::to_string)).join(",");
        self.lab.request(&[verb, &list]).unwrap();
    }

    pub(super) fn try_sh(&self, node: u32, script: &str) -> Result<String, String> {
        self.lab.run_in(node, &["timeout", "120", "sh", "-ec", script])
    }

    #[track_caller]
    pub(super) fn sh(&self, node: u32, script: &str) -> String {
        self.try_sh(node, script).unwrap()
    }

    /// Gives all nodes a corosync.conf with these members, and reloads it.
    pub(super) fn reload(&self, members: &[u32]) {
        let share = self.lab.dir().share();
        let first = std::fs::read_to_string(share.join("corosync.conf")).unwrap();
        let entry = |node: &u32| {
            let links = [(0, 0), (1, 2)].into_iter().take(1 + usize::from(self.has_second_link));
            let line = |(link, net)| format!("ring{link}_addr: 10.{}.{net}.{node}\n", lab::NET);
            format!(
                "node {{\nnodeid: {node}\nname: n{node}\n{}}}\n",
                String::from_iter(links.map(line))
            )
        };
        let (start, end) = (first.find("nodelist {").unwrap(), first.find("quorum {").unwrap());
        let nodes = String::from_iter(members.iter().map(entry));
        let text = format!("{}nodelist {{\n{nodes}}}\n{}", &first[..start], &first[end..]);
        std::fs::write(share.join("next.conf"), text).unwrap();
        for node in NODES {
            self.sh(node, &format!("cp {NODE_SHARE}/next.conf /etc/corosync/corosync.conf"));
        }
        self.sh(members[0], "corosync-cfgtool -R");
    }

    /// Waits until these nodes have joined and the DC has nothing left to do.
    #[track_caller]
    pub(super) fn wait_for_online(&self, nodes: &[u32]) {
        let joined = "cibadmin -Q -o status | grep '<node_state.* join=.member' | grep -vc 'crmd=.\\(0\\|offline\\)'";
        let idle = "crmadmin -t 5s -S $(crmadmin -t 5s -D | grep -o 'n[1-5]$') 2>&1 | grep S_IDLE";
        let script = format!("test $({joined}) = {}; crm_resource --wait; {idle}", nodes.len());
        wait_for(&format!("an idle cluster of {nodes:?}"), TIMEOUT, || {
            std::thread::sleep(Duration::from_millis(200));
            self.try_sh(nodes[0], &script).is_ok()
        });
    }

    #[track_caller]
    pub(super) fn settle(&self) {
        self.wait_for_online(&NODES);
    }

    /// Pacemaker's log and Corosync's.
    pub(super) fn logs(&self, node: u32) -> String {
        let pacemaker = self.lab.pacemaker_log(node);
        let corosync = pacemaker.parent().unwrap().with_file_name("corosync").join("corosync.log");
        let read = |path| String::from_utf8_lossy(&std::fs::read(path).unwrap()).into_owned();
        read(pacemaker) + &read(corosync)
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let directory = Path::new(env!("CARGO_TARGET_TMPDIR"));
        for node in NODES.into_iter().filter(|_| std::thread::panicking()) {
            let file = directory.join(format!("routine-n{node}.log"));
            eprintln!("saving {}: {:?}", file.display(), std::fs::write(&file, self.logs(node)));
        }
    }
}
