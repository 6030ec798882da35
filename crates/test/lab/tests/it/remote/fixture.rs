//! The lab of all remote tests: the cluster nodes n1 and n2, and the remote node n3.

use std::path::Path;
use std::time::Duration;

use lab::layout::MachineLock;
use lab::{Lab, Mix, Spec, Stack};
use sansio::observe::{Event, Node, Observation, Step};

use super::Pair;
use crate::support::{program, require, tree, wait_for};

pub(super) const REMOTE: u32 = 3;
pub(super) const LOG: &str = "/var/log/pacemaker/pacemaker.log";
const TIMEOUT: Duration = Duration::from_secs(120);

/// Operations of a connection resource whose timeouts no busy machine reaches.
pub(super) const CONNECTION_OPS: &str = "<op id='n3-monitor' name='monitor' interval='1s' \
    timeout='30s'/>";

/// A running lab. If a test fails, it prints the status and the logs of all nodes.
pub(super) struct RemoteLab {
    lab: Lab,
    /// The limit of every command and wait.
    timeout: Duration,
    _machine: MachineLock,
}

impl Pair {
    pub(super) fn spec(self) -> Spec {
        self.spec_with("")
    }

    /// The spec with more rules for the mix.
    pub(super) fn spec_with(self, rules: &str) -> Spec {
        let mix = format!("{},n3={},{rules}", self.cluster, self.remoted);
        let mut spec = Spec::with_remotes(2, 1);
        spec.mix = Mix::parse(&mix).unwrap();
        spec.dist = mix.contains("ours").then(tree);
        spec.agents.push("ocf:heartbeat:Dummy".into());
        spec
    }
}

impl RemoteLab {
    /// Boots the nodes and starts no daemon.
    pub(super) fn boot(spec: Spec) -> Self {
        require(spec.kind);
        let machine = MachineLock::acquire().unwrap();
        let lab = Lab::start(program(), None, spec).unwrap();
        RemoteLab { lab, timeout: TIMEOUT, _machine: machine }
    }

    pub(super) fn with_timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Starts all daemons. The cluster does not know the remote node yet.
    pub(super) fn start(spec: Spec) -> Self {
        let lab = Self::boot(spec);
        lab.start_nodes("1,2,3");
        lab
    }

    /// A cluster in which n1 hosts the connection and `service` runs on the remote node.
    pub(super) fn with_service(spec: Spec) -> Self {
        let lab = Self::start(spec);
        lab.add_connection("", CONNECTION_OPS);
        lab.add_service();
        lab
    }

    /// Starts the daemons of these nodes and waits until both cluster nodes are online.
    pub(super) fn start_nodes(&self, nodes: &str) {
        self.order(&["start", nodes]);
        self.wait_until_online(1, "n1");
        self.wait_until_online(1, "n2");
        self.lab.audit().unwrap();
    }

    /// Creates the connection resource n3, which prefers n1.
    pub(super) fn add_connection(&self, parameters: &str, operations: &str) {
        self.configure(
            &format!(
                "<primitive id='n3' class='ocf' provider='pacemaker' type='remote'>\
                 <instance_attributes id='n3-params'>{parameters}</instance_attributes>\
                 <operations>{operations}</operations></primitive>"
            ),
            "<rsc_location id='n3-host' rsc='n3' node='n1' score='100'/>",
        );
    }

    /// Creates `service`, which prefers the remote node, and waits until it runs there.
    pub(super) fn add_service(&self) {
        self.wait_until_online(1, "n3");
        self.configure(
            "<primitive id='service' class='ocf' provider='heartbeat' type='Dummy'><operations>\
             <op id='service-monitor' name='monitor' interval='1s' timeout='60s'/>\
             </operations></primitive>",
            "<rsc_location id='service-home' rsc='service' node='n3' score='100'/>",
        );
        self.wait_until_on(1, "service", "n3");
        self.settle(1);
    }

    /// Adds resources and constraints in one update, so that no transition sees only a part.
    pub(super) fn configure(&self, resources: &str, constraints: &str) {
        let xml = format!(
            "<configuration><resources>{resources}</resources>\
             <constraints>{constraints}</constraints></configuration>"
        );
        self.ok(1, &format!("cibadmin --modify --allow-create -o configuration -X \"{xml}\""));
    }

    /// Copies a file from this crate's `tests` into the lab, and returns its path in a node.
    pub(super) fn share(&self, file: &str) -> String {
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests").join(file);
        let name = file.rsplit('/').next().unwrap();
        std::fs::copy(source, self.lab.dir().share().join(name)).unwrap();
        format!("{}/{name}", lab::NODE_SHARE)
    }

    /// Packs the remote node's daemon, tools and agents, and returns the archive's path in a node.
    pub(super) fn pack_image(&self) -> String {
        let archive = format!("{}/image.tar", lab::NODE_SHARE);
        self.ok(REMOTE, &format!("{} {archive}", self.share("remote/image.sh")));
        archive
    }

    #[track_caller]
    pub(super) fn order(&self, words: &[&str]) {
        self.try_order(words).unwrap();
    }

    pub(super) fn try_order(&self, words: &[&str]) -> Result<String, String> {
        self.lab.request(words)
    }

    /// Runs a shell command. The error has its exit status and its stderr.
    pub(super) fn run(&self, node: u32, command: &str) -> Result<String, String> {
        let seconds = self.timeout.as_secs().to_string();
        self.lab.run_in(node, &["timeout", &seconds, "sh", "-c", command])
    }

    /// Runs a shell command that must succeed, and returns its trimmed output.
    #[track_caller]
    pub(super) fn ok(&self, node: u32, command: &str) -> String {
        self.run(node, command).unwrap().trim().to_owned()
    }

    /// Repeats a shell command until it succeeds.
    #[track_caller]
    pub(super) fn wait(&self, node: u32, command: &str) {
        wait_for(&format!("n{node}: {command}"), self.timeout, || self.run(node, command).is_ok());
    }

    /// Waits until the CIB has a match for an XPath expression.
    #[track_caller]
    pub(super) fn wait_for_xpath(&self, node: u32, xpath: &str) {
        self.wait(node, &format!("cibadmin --query --xpath \"{xpath}\""));
    }

    #[track_caller]
    pub(super) fn wait_until_online(&self, observer: u32, name: &str) {
        self.wait_for_node(observer, name, "online=\"true\"");
    }

    /// Waits until `crm_mon` shows a node with an XML attribute.
    #[track_caller]
    pub(super) fn wait_for_node(&self, observer: u32, name: &str, attribute: &str) {
        let pattern = format!("<node name=\"{name}\" .*{attribute}");
        self.wait(observer, &format!("crm_mon --output-as=xml | grep '{pattern}'"));
    }

    /// Waits until a resource has started on exactly this node. A pending start does not count.
    #[track_caller]
    pub(super) fn wait_until_on(&self, observer: u32, resource: &str, name: &str) {
        let started = format!("<resource id=\"{resource}\" .*role=\"Started\".*running_on=\"1\"");
        let filter = format!("grep -A1 '{started}' | grep '<node name=\"{name}\"'");
        self.wait(observer, &format!("crm_mon --output-as=xml | {filter}"));
    }

    /// Waits until the cluster has no action left to execute.
    #[track_caller]
    pub(super) fn settle(&self, observer: u32) {
        self.ok(observer, "crm_resource --wait");
    }

    /// Waits until the lab's journals have a matching observation, and returns the first.
    #[track_caller]
    pub(super) fn observed(&self, what: &str, is: impl Fn(&Observation) -> bool) -> Observation {
        let mut found = None;
        wait_for(what, self.timeout, || {
            found = self.lab.observations().unwrap().into_iter().find(&is);
            found.is_some()
        });
        found.unwrap()
    }

    /// Every start and stop that an agent began and every fencing, in order, such as
    /// `["start n3", "fence n3", "start n1"]`.
    pub(super) fn history(&self) -> Vec<String> {
        let describe = |seen: Observation| match (seen.event, seen.node) {
            (Event::Start { step: Step::Begin, .. }, Node(node)) => Some(format!("start n{node}")),
            (Event::Stop { step: Step::Begin, .. }, Node(node)) => Some(format!("stop n{node}")),
            (Event::Fenced { target: Node(node), .. }, _) => Some(format!("fence n{node}")),
            _ => None,
        };
        self.lab.observations().unwrap().into_iter().filter_map(describe).collect()
    }

    /// As [`Self::history`]. If upstream is the DC, consecutive fencings of a node count as one,
    /// because it fences a remote node again when no host can reconnect to it (SCHED-58).
    pub(super) fn recovery_history(&self, cluster: Stack) -> Vec<String> {
        let mut history = self.history();
        if cluster != Stack::Ours {
            history.dedup_by(|next, last| next == last && next.starts_with("fence"));
        }
        history
    }

    /// Every start that an agent began, every stop that it completed and every fencing, in order,
    /// such as `["stop vm n1", "start service n2"]`. Neighbors in this list never overlap in time
    /// if the first is a stop or a fencing.
    pub(super) fn actions(&self) -> Vec<String> {
        let describe = |seen: Observation| match (seen.event, seen.node) {
            (Event::Start { rsc, step: Step::Begin }, Node(node)) => {
                Some(format!("start {rsc} n{node}"))
            }
            (Event::Stop { rsc, step: Step::Ok }, Node(node)) => {
                Some(format!("stop {rsc} n{node}"))
            }
            (Event::Fenced { target: Node(node), .. }, _) => Some(format!("fence n{node}")),
            _ => None,
        };
        self.lab.observations().unwrap().into_iter().filter_map(describe).collect()
    }

    /// Waits for the [actions](Self::actions) that follow the first `skip`, and compares them.
    #[track_caller]
    pub(super) fn expect_actions(&self, skip: usize, expected: &[&str]) {
        for (index, action) in expected.iter().enumerate() {
            wait_for(action, self.timeout, || self.actions().len() > skip + index);
        }
        assert_eq!(self.actions()[skip..], *expected);
    }

    /// Checks that the cluster recorded no failure, and that no daemon was respawned.
    #[track_caller]
    pub(super) fn assert_healthy(&self) {
        let status = self.ok(1, "crm_mon --output-as=xml");
        assert!(!status.contains("<failure ") && !status.contains("fail-count"), "{status}");
        self.assert_no_respawn();
    }

    #[track_caller]
    pub(super) fn assert_no_respawn(&self) {
        self.lab.audit().unwrap();
    }
}

impl Drop for RemoteLab {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let status = self.run(2, "timeout 10 crm_mon -1rfA").unwrap_or_else(|why| why);
            eprintln!("{status}\n{:?}\n{}", self.actions(), lab::diagnosis::collect(&self.lab));
            if let Ok(console) = std::fs::read(self.lab.dir().share().join("guest.log")) {
                eprintln!("--- the guest's console\n{}", String::from_utf8_lossy(&console));
            }
        }
    }
}
