//! Three light nodes that start with Debian 11's packages.

use std::path::{Path, PathBuf};
use std::time::Duration;

use lab::layout::MachineLock;
use lab::{Lab, Mix, NODE_SHARE, Spec};

use crate::support::{light, tree, wait_for};

pub(super) const NODES: [u32; 3] = [1, 2, 3];
const TIMEOUT: Duration = Duration::from_secs(120);

/// Debian 12 and Systole have these schemas, and Debian 11 does not.
const REMOVE_NEWER_SCHEMAS: &str =
    "rm -f /usr/share/pacemaker/pacemaker-3.[6-9].rng /usr/share/pacemaker/pacemaker-3.10.rng";

pub(super) struct Cluster {
    pub(super) lab: Lab,
    pub(super) debian: PathBuf,
    _machine: MachineLock,
}

impl Cluster {
    pub(super) fn start() -> Self {
        let debian = lab::debian11::ensure_unpacked().unwrap();
        let mut spec = Spec::new(3);
        // The audit compares each daemon with the tree of its node, whichever stack that holds.
        (spec.mix, spec.dist) = (Mix::parse("ours").unwrap(), Some(tree()));
        spec.upgrade = Some(spec.mix.clone());
        spec.initial_trees = NODES.map(|node| (node, debian.clone())).into();
        for (name, value) in [("totem.token", "3000"), ("system.sched_rr", "no")] {
            spec.corosync.push((name.into(), value.into()));
        }
        spec.cib.properties.push(("load-threshold".into(), "1000%".into()));
        let (lab, _machine) = light(spec);
        let cluster = Self { lab, debian, _machine };
        for file in ["Recorder", "resources.xml"] {
            let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/debian11").join(file);
            std::fs::copy(source, cluster.lab.dir().share().join(file)).unwrap();
        }
        for node in NODES {
            cluster.sh(node, REMOVE_NEWER_SCHEMAS);
            let age = "s/3.16.1/3.6.1/; s/pacemaker-3.9/pacemaker-3.5/";
            cluster.sh(node, &format!("sed -i '{age}' /var/lib/pacemaker/cib/cib.xml"));
            let agent = "/usr/lib/ocf/resource.d/lab/Recorder";
            cluster.sh(node, &format!("install -D {NODE_SHARE}/Recorder {agent}"));
        }
        cluster.lab.start_stack(&NODES).unwrap();
        cluster.settle();
        cluster.sh(1, &format!("cibadmin -M -c -o configuration -x {NODE_SHARE}/resources.xml"));
        cluster.wait_until(1, "crm_resource --locate -r db-clone | grep Master");
        cluster.settle();
        cluster
    }

    /// Replaces a node's programs as the migration guide does. `step` is `upgrade` or `downgrade`.
    pub(super) fn replace(&self, step: &str, node: u32) {
        eprintln!("{step} n{node}");
        let before = self.actions().len();
        self.sh(node, "crm_standby --update on");
        self.wait_until(node, "test ! -e /run/recorder-db -a ! -e /run/recorder-app");
        self.settle();
        self.order("stop", node);
        self.order(step, node);
        if step == "downgrade" {
            self.sh(node, REMOVE_NEWER_SCHEMAS);
        }
        self.order("start", node);
        self.settle();
        self.sh(node, "crm_standby --delete");
        self.wait_until(node, "test -e /run/recorder-db");
        self.settle();
        self.assert_undisturbed(before, Some(node));
    }

    /// Stops and starts the cluster stack of a node.
    pub(super) fn restart(&self, node: u32) {
        let before = self.actions().len();
        self.order("stop", node);
        self.order("start", node);
        self.wait_until(node, "test -e /run/recorder-db");
        self.settle();
        self.assert_undisturbed(before, Some(node));
    }

    /// Checks that the cluster is healthy, and that only the node `except` has stopped or reloaded
    /// a resource since the action with this index.
    #[track_caller]
    pub(super) fn assert_undisturbed(&self, since: usize, except: Option<u32>) {
        let actions = &self.actions()[since..];
        let is_excepted = |line: &str| except.is_some_and(|n| line.starts_with(&format!("n{n} ")));
        let disturbs = |line: &&String| line.ends_with(" stop") || line.ends_with(" reload");
        assert!(actions.iter().filter(disturbs).all(|line| is_excepted(line)), "{actions:#?}");
        self.assert_healthy();
    }

    #[track_caller]
    pub(super) fn assert_healthy(&self) {
        self.lab.audit().unwrap();
        let count = |script| NODES.iter().filter(|n| self.try_sh(**n, script).is_ok()).count();
        assert_eq!(count("ip address | grep 10.77.0.100/"), 1, "nodes with the address");
        assert_eq!(count("grep 8 /run/recorder-db"), 1, "promoted instances");
        for node in NODES {
            let cib = self.sh(node, "cibadmin --query");
            let root = cib.lines().next().unwrap();
            assert!(root.contains("\"3.6.1\"") && root.contains("\"pacemaker-3.5\""), "{root}");
            assert!(!cib.contains("fail-count"), "{cib}");
            // Either stack renames a file that does not match its digest.
            let files = self.sh(node, "ls /var/lib/pacemaker/cib");
            assert!(!files.contains("cib.auto"), "n{node}: {files}");
        }
    }

    /// Waits until all nodes have joined and the DC has nothing left to do.
    #[track_caller]
    pub(super) fn settle(&self) {
        let joined =
            "cibadmin -Q -o status | grep '<node_state.* join=.member' | grep -c crmd=.online";
        let idle =
            "crmadmin -t 5000 -S $(crmadmin -t 5000 -D | grep -o 'n[1-3]$') 2>&1 | grep S_IDLE";
        for node in NODES {
            self.wait_until(node, &format!("test $({joined}) = 3; {idle}; sleep 0.3; {idle}"));
        }
    }

    pub(super) fn dc(&self) -> u32 {
        self.sh(1, "crmadmin -t 5000 -D | grep -o '[1-3]$'").trim().parse().unwrap()
    }

    /// What the agent has recorded on all nodes, in order.
    pub(super) fn actions(&self) -> Vec<String> {
        let text = std::fs::read_to_string(self.lab.dir().share().join("actions")).unwrap();
        text.lines().map(str::to_owned).collect()
    }

    #[track_caller]
    pub(super) fn wait_for_action(&self, since: usize, line: &str) {
        wait_for(line, TIMEOUT, || self.actions()[since..].iter().any(|action| action == line));
    }

    #[track_caller]
    pub(super) fn wait_until(&self, node: u32, script: &str) {
        wait_for(&format!("n{node}: {script}"), TIMEOUT, || {
            std::thread::sleep(Duration::from_millis(200));
            self.try_sh(node, script).is_ok()
        });
    }

    #[track_caller]
    pub(super) fn order(&self, verb: &str, node: u32) {
        self.lab.request(&[verb, &node.to_string()]).unwrap();
    }

    #[track_caller]
    pub(super) fn sh(&self, node: u32, script: &str) -> String {
        self.try_sh(node, script).unwrap()
    }

    fn try_sh(&self, node: u32, script: &str) -> Result<String, String> {
        self.lab.run_in(node, &["timeout", "60", "sh", "-ec", script])
    }
}

impl Drop for Cluster {
    /// Saves the logs of a failed test in `target/tmp`.
    fn drop(&mut self) {
        if std::thread::panicking() {
            let directory = Path::new(env!("CARGO_TARGET_TMPDIR"));
            for node in NODES {
                let copy = directory.join(format!("debian11-n{node}.log"));
                let _ = std::fs::copy(self.lab.pacemaker_log(node), copy);
            }
        }
    }
}
