//! Runs Debian's Pacemaker with Systole's executor. A file system, an IP address, a web server, a
//! script, a systemd unit and a promotable clone are started, failed, moved and stopped, and an
//! alert agent must receive the results.

use std::path::Path;
use std::time::{Duration, Instant};

use lab::{Kind, Lab, Mix, Spec};

use crate::support::{light, program, require, tests, tree};

const OURS: &str = "all:pacemaker-execd=ours";
const TIMEOUT: Duration = Duration::from_secs(180);

/// A cluster with the resources of `tests/executor`: the group `site` and the clone `pair`.
struct ServiceCluster<'a> {
    lab: &'a Lab,
    nodes: u32,
    /// One shell command for each resource, which succeeds on a node where that resource is active.
    probes: Vec<&'static str>,
}

impl<'a> ServiceCluster<'a> {
    /// Starts the cluster, waits until all nodes have joined, and creates the resources.
    fn start(lab: &'a Lab, nodes: u32) -> Self {
        let mut probes = vec![
            "mountpoint -q /run/site",
            "ip -4 -o address show | grep -qF 10.77.0.100/",
            "test -e /run/lab-script.state",
        ];
        // Full nodes have systemd, but their image has no web server.
        let more = match lab.spec().kind {
            Kind::Light => "web",
            Kind::Full | Kind::Libvirt => "unit",
        };
        probes.push(match more {
            // The address is reachable from every node, so the PID file is checked too.
            "web" => "test -s /run/lab-site.pid && curl -s -m 2 -o /dev/null 10.77.0.100:8080",
            _ => "systemctl is-active -q lab-unit",
        });
        let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/executor");
        let read = |name: &str| std::fs::read_to_string(directory.join(name)).unwrap();
        let put = |name: &str, text: &str| {
            std::fs::write(lab.dir().share().join(name), text).unwrap();
        };
        ["make.sh", "pair.xml", "alerts.xml"].iter().for_each(|name| put(name, &read(name)));
        let more = read(&format!("{more}.xml"));
        put("site.xml", &read("site.xml").replace("</group>", &format!("{more}</group>")));
        let cluster = Self { lab, nodes, probes };
        let every: Vec<u32> = (1..=nodes).collect();
        for node in &every {
            cluster.run(*node, &format!("sh {}/make.sh", lab::NODE_SHARE));
        }
        lab.start_stack(&every).unwrap();
        let online =
            format!("test $(crm_node -p | wc -w) = {nodes} && crm_mon -1 | grep -q Online");
        cluster.wait_until("a cluster of all", || cluster.succeeds(1, &online));
        for (section, file) in
            [("configuration", "alerts"), ("resources", "pair"), ("resources", "site")]
        {
            let file = format!("{}/{file}.xml", lab::NODE_SHARE);
            cluster.run(1, &format!("cibadmin -C -o {section} -x {file}"));
        }
        cluster
    }

    fn run(&self, node: u32, script: &str) -> String {
        let output = self.lab.run_in(node, &["sh", "-c", script]);
        output.unwrap_or_else(|error| panic!("n{node}: {script}: {error}"))
    }

    fn succeeds(&self, node: u32, script: &str) -> bool {
        self.lab.run_in(node, &["sh", "-c", script]).is_ok()
    }

    /// Waits for a condition. On timeout, it panics with the cluster status.
    #[track_caller]
    fn wait_until(&self, what: &str, mut done: impl FnMut() -> bool) {
        let end = Instant::now() + TIMEOUT;
        while !done() {
            if Instant::now() > end {
                let state = self.run(1, "crm_mon -1rf 2>&1; true");
                panic!("not within {TIMEOUT:?}: {what}: signs {:?}\n{state}", self.active_counts());
            }
            std::thread::sleep(Duration::from_millis(100));
        }
    }

    /// For each node, how many of the group's resources are active there.
    fn active_counts(&self) -> Vec<usize> {
        let on = |node| self.probes.iter().filter(|probe| self.succeeds(node, probe)).count();
        (1..=self.nodes).map(on).collect()
    }

    /// Waits until the whole group is active on one node other than `excluded`, and none of it
    /// elsewhere. Returns that node.
    fn wait_for_group(&self, what: &str, excluded: u32) -> u32 {
        let mut at = 0;
        self.wait_until(what, || {
            let shown = self.active_counts();
            at = shown.iter().position(|count| *count == self.probes.len()).map_or(0, |n| n + 1);
            at > 0 && shown.iter().sum::<usize>() == self.probes.len() && at != excluded as usize
        });
        u32::try_from(at).unwrap()
    }

    /// Waits until exactly one node, other than `excluded`, is promoted, and returns its name.
    fn wait_for_promoted(&self, excluded: &str) -> String {
        let mut found = Vec::new();
        self.wait_until("one promoted", || {
            let output = self.run(1, "crm_resource --resource pair --locate 2>/dev/null; true");
            let lines = output.lines().filter(|line| line.trim_end().ends_with("Promoted"));
            found = lines
                .filter_map(|l| l.split_whitespace().rev().nth(1))
                .map(str::to_owned)
                .collect();
            found.len() == 1 && found[0] != excluded
        });
        found.remove(0)
    }
}

/// Starts the group, fails one of its resources, moves, stops and restarts it, checks the alerts,
/// and shuts the cluster down.
fn run_lifecycle(lab: &Lab, nodes: u32) {
    let cluster = ServiceCluster::start(lab, nodes);
    let first = cluster.wait_for_group("the site is on one node", 0);
    let was_promoted = cluster.wait_for_promoted("");

    // The failure must come after the transition that started the script and its monitor.
    cluster.run(1, "crm_resource --wait --timeout=180");
    cluster.run(first, "rm /run/lab-script.state");
    cluster.wait_until("the failed script is counted", || {
        cluster.succeeds(1, &format!("crm_failcount -G -r script -N n{first} | grep -q value=1"))
    });
    assert_eq!(cluster.wait_for_group("the script is back where it was", 0), first);

    cluster.run(1, &format!("crm_standby -v on -N {was_promoted}; crm_standby -v on -N n{first}"));
    cluster.wait_for_group("the site has moved", first);
    cluster.wait_for_promoted(&was_promoted);

    cluster.run(1, "crm_resource --meta -r site -p target-role -v Stopped 2>&1");
    cluster
        .wait_until("the site is stopped", || cluster.active_counts().iter().sum::<usize>() == 0);
    cluster.run(1, &format!("crm_standby -D -N {was_promoted}; crm_standby -D -N n{first}"));
    cluster.run(1, "crm_resource --meta -r site -d target-role 2>&1");
    cluster.wait_for_group("the site is started again", 0);

    for line in [
        format!("hacluster resource n{first} vip start 0 calm"),
        format!("hacluster resource n{first} script monitor 7 calm"),
        format!("hacluster resource n{first} disk stop 0 calm"),
    ] {
        let logged = format!("grep -qxF '{line}' /var/log/pacemaker/alerts");
        cluster.wait_until(&format!("the alert {line}"), || cluster.succeeds(first, &logged));
    }
    lab.request(&["stop", &(1..=nodes).map(|n| n.to_string()).collect::<Vec<_>>().join(",")])
        .unwrap();
    assert_eq!(
        cluster.active_counts().iter().sum::<usize>(),
        0,
        "something is left after a clean stop"
    );
}

fn spec(nodes: u32, mix: &str) -> Spec {
    let mut spec = Spec::new(nodes);
    spec.mix = Mix::parse(mix).unwrap();
    spec.dist = mix.contains("ours").then(tree);
    spec
}

tests! {
    services_of_all_kinds_live_on_our_executors: on_light_nodes(OURS);
    services_of_all_kinds_live_upstream: on_light_nodes("reference");
    full_nodes_units_live_on_our_executors: on_full_nodes(OURS);
    full_nodes_units_live_upstream: on_full_nodes("reference");
}

fn on_light_nodes(mix: &str) {
    let (lab, _machine) = light(spec(3, mix));
    run_lifecycle(&lab, 3);
}

fn on_full_nodes(mix: &str) {
    let (lab, _machine) = full(mix);
    run_lifecycle(&lab, 3);
}

fn full(mix: &str) -> (Lab, lab::layout::MachineLock) {
    require(Kind::Full);
    let machine = lab::layout::MachineLock::acquire().unwrap();
    let mut spec = spec(3, mix);
    spec.kind = Kind::Full;
    spec.image = Some(lab::image::ensure_built().unwrap());
    (Lab::start(program(), None, spec).unwrap(), machine)
}

/// [EXE-15] systemd stops a socket only after Pacemaker, which waits for that stop. The same holds
/// for the path unit that is a part of it.
#[test]
fn full_node_with_a_socket_unit_is_powered_off_without_a_failure() {
    let (lab, _machine) = full(OURS);
    let cluster = ServiceCluster::start(&lab, 3);
    let units = "cd /etc/systemd/system; printf '[Socket]\\nListenStream=/run/door\\n' >door.socket; \
                 printf '[Unit]\\nPartOf=door.socket\\n[Path]\\nPathExists=/run/bell\\n' >door.path; \
                 printf '[Service]\\nExecStart=sleep 1000\\n' >door.service";
    (1..=3).for_each(|node| _ = cluster.run(node, units));
    cluster.run(
        1,
        "cibadmin -C -o resources -X '<primitive id=\"door\" class=\"systemd\" type=\"door.socket\"/>'; \
         crm_resource --wait --timeout=180; crm_resource --move -r door -N n2; \
         crm_resource --wait --timeout=180",
    );
    let is_active = |node| cluster.succeeds(node, "systemctl is-active -q door.socket");
    cluster.wait_until("the socket is on n2", || is_active(2));
    let failures = "grep -E 'will be fenced' /var/log/pacemaker/pacemaker.log; true";
    cluster.run(2, "systemctl start door.path; systemctl --no-block poweroff");
    cluster.wait_until("the socket has moved", || is_active(1) || is_active(3));
    assert_eq!([1, 3].map(|node| cluster.run(node, failures)), ["", ""]);
    assert_eq!(
        cluster.run(1, "stonith_admin --history n2 --verbose | grep -c reboot; true").trim(),
        "0"
    );
}
