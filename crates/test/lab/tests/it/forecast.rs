//! `systole plan` predicts exactly the actions that the agents and the fencer then execute.

use std::collections::BTreeMap;
use std::time::Duration;

use lab::layout::MachineLock;
use lab::{Lab, Mix, NODE_SHARE, Spec};
use sansio::observe::Event;
use serde_json::Value;

use crate::support::{light, tree, wait_for};

const TIMEOUT: Duration = Duration::from_secs(120);
/// Shell functions that edit a CIB.
const EDITORS: &str = r#"
    rsc() { echo "<primitive id='$1' class='ocf' provider='heartbeat' type='${2:-journaled}'>
        <operations><op id='$1-monitor' name='monitor' interval='2s' timeout='60s'/></operations>
        </primitive>"; }
    add() { cibadmin -C -o resources -X "$1"; }
    constrain() { cibadmin -C -o constraints -X "<rsc_$1/>"; }
    prefer() { constrain "location id='$1-$2' rsc='$1' node='$2' score='${3:-100}'"; }
    remove() { cibadmin -D --xpath "/cib/configuration//*[@id='$1']"; }
    param() { crm_resource -r $1 -p $2 -v $3; }
    meta() { crm_resource -r $1 --meta -p $2 -v $3; }
    option() { crm_attribute -n $1 -v $2; }
    cd /run"#;
/// A group, a resource that can migrate, and a promotable clone, which all prefer n3.
const SERVICES: &str = r#"
    add "<group id='shop'>$(rsc db)$(rsc web)</group>"; prefer shop n3; prefer shop n2 50
    add "$(rsc vm)"; meta vm allow-migrate true; prefer vm n3; prefer vm n1 50
    add "<clone id='stores'>$(rsc store)</clone>"; meta stores promotable true; meta stores notify true
    for n in 1 2 3; do crm_attribute -N n$n -n master-store -v ${n}0; done"#;
/// The resources with other agents than `journaled`.
const UNOBSERVED: [&str; 2] = ["fencing", "n3"];

/// The actions in their order, by resource and node.
type Actions = BTreeMap<String, Vec<String>>;

#[test]
fn configuration_changes() {
    let cluster = PlannedCluster::start(Spec::new(3));
    for (edit, status, reason) in [
        (SERVICES, 0, "store would be promoted on n3"),
        ("param db level 2", 0, "db would reload on n3: its parameter level changes"),
        ("param db password hunter2", 1, "db would restart on n3: its parameter password"),
        ("param store password hunter2", 1, "store would restart on n1"),
        ("sed -i '/web-monitor/s/\"2s/\"3s/' new.xml", 0, "changes interval of op web-monitor"),
        ("prefer vm n2 200", 0, "vm would migrate live from n3 to n2"),
        ("remove vm-n2", 0, "Because the file removes rsc_location vm-n2"),
        ("param vm level 2; prefer vm n2 200", 0, "vm would migrate live"),
        (
            "constrain \"colocation id='c' rsc='shop' with-rsc='vm' score='INFINITY'\"",
            1,
            "rsc_colocation c",
        ),
        ("crm_attribute -N n1 -n master-store -v 90", 1, "store would be demoted on n3"),
        ("prefer stores n2 -INFINITY", 0, "store would stop"),
        (
            r#"sed -i "s|<primitive[^>]* id=.web.|$(echo $(rsc ip))&|" new.xml"#,
            1,
            "adds primitive ip to group shop",
        ),
        ("meta ip target-role Stopped", 2, "Would stay down: ip, web."),
        ("remove ip", 0, "web would start"),
        ("option maintenance-mode true; param web password b", 0, "maintenance mode"),
        ("option maintenance-mode false", 1, "web would restart"),
        ("remove web", 2, "removes primitive web from group shop"),
        ("constrain \"ticket id='t' rsc='vm' ticket='site'\"", 2, "adds rsc_ticket t"),
        ("option stop-all-resources true", 2, "the cluster option stop-all-resources"),
    ] {
        cluster.push(edit, status, reason);
    }
}

#[test]
fn files_from_the_usual_tools() {
    let cluster = PlannedCluster::start(Spec::new(3));
    cluster.push(SERVICES, 0, "would start");
    cluster.sh("cibadmin -Q > old.xml; sed s/journaled/misspelt/ old.xml > typo.xml");
    cluster.predict("typo.xml", 2, "ocf:heartbeat:misspelt is not installed");
    cluster.standby("n3", 1, "db, web would move from n3 to n2");
    let push = "pcs cluster cib-push old.xml --config";
    cluster.compare("old.xml", 1, "removes the attribute standby", || _ = cluster.sh(push));
    for (scope, edit) in [("configuration", "s/50/500/"), ("constraints", "s/500/50/")] {
        cluster.sh(&format!("pcs cluster cib scope={scope} | sed '/shop-n2/{edit}' > part.xml"));
        let push = format!("cibadmin -R -o {scope} -x part.xml");
        cluster.compare("part.xml", 1, "score of rsc_location shop-n2", || _ = cluster.sh(&push));
    }
    cluster.sh("crm_shadow --batch --create next; export CIB_shadow=next; param web password b");
    cluster.compare("$(CIB_shadow=next crm_shadow --file)", 1, "web would restart", || {
        cluster.sh("crm_shadow --force --commit next");
    });
}

#[test]
fn node_failures_down_to_the_loss_of_quorum() {
    let cluster = PlannedCluster::start(Spec::new(3));
    cluster.push(SERVICES, 0, "would start");
    cluster.crash(3, 1, "n3 would be fenced");
    cluster.crash(2, 2, "would lose quorum");
}

/// The resources are unmanaged only until the fencing has erased the node's history.
#[test]
fn a_node_in_maintenance_is_recovered_after_its_fencing() {
    let cluster = PlannedCluster::start(Spec::new(3));
    cluster.push(SERVICES, 0, "would start");
    cluster.push("crm_attribute -N n3 -n maintenance -v on", 0, "the attribute maintenance");
    cluster.crash(3, 1, "n3 would be fenced");
}

#[test]
fn a_node_that_cannot_be_fenced() {
    let cluster = PlannedCluster::start(Spec::new(3));
    cluster.push(&format!("{SERVICES}; meta vm requires quorum"), 0, "would start");
    cluster.push("param fencing pcmk_host_list n1,n2", 0, "no device could fence n3");
    let expected = cluster.predict("--fail n3", 2, "waits for the fencing of n3");
    cluster.lab.request(&["kill", "3"]).unwrap();
    cluster.until("grep -q 'Too many failures' /var/log/pacemaker/pacemaker.log");
    cluster.expect(&expected, "true");
    cluster.push("param fencing pcmk_host_list n1,n2,n3", 1, "n3 would be fenced");
}

#[test]
fn a_remote_node() {
    let cluster = PlannedCluster::start(Spec::with_remotes(2, 1));
    cluster.push("add \"$(rsc db)\"; prefer db n1 50; prefer db n3", 0, "db would start on n1");
    let connect = r#"add "$(rsc n3 remote | sed 's/heartbeat/pacemaker/; s/60s/10s/')"; prefer n3 n1
        crm_attribute -t op_defaults -n timeout -v 15s"#;
    cluster.push(connect, 1, "db would move from n1 to n3");
    cluster.push("prefer n3 n2 200", 0, "n3 would migrate live");
    cluster.standby("n3", 1, "db would move from n3 to n1");
    cluster.push("crm_attribute -N n3 -n standby -D", 1, "db would move from n1 to n3");
    cluster.crash(2, 0, "n3 would move from n2 to n1");
    cluster.crash(3, 1, "db would move from n3 to n1: n3 fails");
}

struct PlannedCluster {
    lab: Lab,
    _machine: MachineLock,
}

impl PlannedCluster {
    fn start(mut spec: Spec) -> Self {
        (spec.mix, spec.dist) = (Mix::parse("ours").unwrap(), Some(tree()));
        spec.corosync.push(("totem.token".into(), "3000".into()));
        for (name, value) in
            [("stonith-action", "off"), ("startup-fencing", "false"), ("stonith-max-attempts", "2")]
        {
            spec.cib.properties.push((name.into(), value.into()));
        }
        let members: String = spec.members.iter().map(|node| format!("n{node} ")).collect();
        let (lab, _machine) = light(spec);
        let agent = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/agents/journaled");
        std::fs::copy(agent, lab.dir().share().join("journaled")).unwrap();
        for node in 1..=3 {
            let source = format!("{NODE_SHARE}/journaled");
            lab.run_in(node, &["cp", &source, "/usr/lib/ocf/resource.d/heartbeat/"]).unwrap();
        }
        lab.start_stack(&[1, 2, 3]).unwrap();
        let cluster = Self { lab, _machine };
        cluster
            .until(&format!("crm_mon -1 | grep -F 'Online: [ {members}]' && crm_resource --wait"));
        cluster
    }

    /// Edits a copy of the CIB, plans it, and pushes it.
    fn push(&self, edit: &str, status: u8, reason: &str) {
        self.sh(&format!("cibadmin -Q > new.xml; export CIB_file=new.xml; {edit}"));
        self.compare("new.xml", status, reason, || {
            self.sh(
                "CIB_file=new.xml cibadmin -Q -o configuration | cibadmin -R -o configuration -p",
            );
        });
    }

    fn standby(&self, node: &str, status: u8, reason: &str) {
        self.compare(&format!("--standby {node}"), status, reason, || {
            self.sh(&format!("crm_attribute -N {node} -n standby -v on"));
        });
    }

    fn crash(&self, node: u32, status: u8, reason: &str) {
        self.compare(&format!("--fail n{node}"), status, reason, || {
            self.lab.request(&["kill", &node.to_string()]).unwrap();
        });
    }

    fn compare(&self, arguments: &str, status: u8, reason: &str, act: impl FnOnce()) {
        let expected = self.predict(arguments, status, reason);
        act();
        self.expect(&expected, "crm_resource --wait --timeout 120s");
    }

    /// The actions so far, followed by those that `systole plan` predicts.
    fn predict(&self, arguments: &str, status: u8, reason: &str) -> Actions {
        let text =
            self.sh(&format!("set +e; systole plan --verbose {arguments} 2>&1; echo exit $?"));
        println!("$ systole plan {arguments}\n{text}");
        assert!(
            text.contains(reason) && text.contains(&format!("exit {status}")),
            "{reason}, {status}"
        );
        let json = self.sh(&format!("systole plan --json {arguments} || true"));
        assert!(!text.contains("hunter2") && !json.contains("hunter2"));
        let (forecast, mut actions) = (json.parse::<Value>().unwrap(), self.executed());
        let transitions = forecast["transitions"].as_array().unwrap();
        for step in transitions.iter().flat_map(|steps| steps.as_array().unwrap()) {
            let [rsc, node, action] =
                ["resource", "node", "action"].map(|it| step[it].as_str().unwrap_or("node"));
            if !UNOBSERVED.contains(&rsc) {
                actions.entry(format!("{rsc} {node}")).or_default().push(action.to_owned());
            }
        }
        actions
    }

    /// Waits for the expected number of actions and then for the command `settle`, and compares.
    fn expect(&self, expected: &Actions, settle: &str) {
        let count = |actions: &Actions| actions.values().flatten().count();
        wait_for("the predicted actions", TIMEOUT, || count(&self.executed()) >= count(expected));
        self.sh(settle);
        assert_eq!(self.executed(), *expected);
    }

    fn executed(&self) -> Actions {
        let mut actions = Actions::new();
        let journal = std::fs::read_to_string(self.lab.dir().share().join("actions"));
        for (place, action) in
            journal.unwrap_or_default().lines().filter_map(|it| it.rsplit_once(' '))
        {
            actions.entry(place.to_owned()).or_default().push(action.to_owned());
        }
        for seen in self.lab.observations().unwrap() {
            if let Event::Fenced { target, .. } = seen.event {
                actions.entry(format!("node n{}", target.0)).or_default().push("fence".to_owned());
            }
        }
        actions
    }

    #[track_caller]
    fn sh(&self, script: &str) -> String {
        // A request to the lab is one line, so the script is passed as a file.
        std::fs::write(self.lab.dir().share().join("script"), format!("{EDITORS}\n{script}"))
            .unwrap();
        self.lab.run_in(1, &["sh", "-e", &format!("{NODE_SHARE}/script")]).unwrap()
    }

    /// Waits until a command succeeds on n1 or n2, either of which may be the DC.
    fn until(&self, command: &str) {
        wait_for(command, TIMEOUT, || {
            (1..=2).any(|node| self.lab.run_in(node, &["sh", "-c", command]).is_ok())
        });
    }
}
