//! Debian's Pacemaker on our executor: a file system, an address, a web server, a
//! script, a unit and a promotable clone live through a cluster's days, and an
//! alert agent is told of them.

use std::path::Path;
use std::time::{Duration, Instant};

use lab::{Kind, Lab, Mix, Spec};

use crate::support::{light, program, require, tests, tree};

const OURS: &str = "all:pacemaker-execd=ours";
const PATIENCE: Duration = Duration::from_secs(180);

/// A cluster with the resources of `tests/executor`.
struct Site<'a> {
    lab: &'a Lab,
    nodes: u32,
    /// What is true in a shell of the node where the site is, each apart.
    signs: Vec<&'static str>,
}

impl<'a> Site<'a> {
    /// Starts the cluster and waits until all resources of the site run.
    fn open(lab: &'a Lab, nodes: u32) -> Self {
        let mut signs = vec![
            "mountpoint -q /run/site",
            "ip -4 -o address show | grep -qF 10.77.0.100/",
            "test -e /run/lab-script.state",
        ];
        // The image of full nodes has units, but no web server.
        let more = match lab.spec().kind {
            Kind::Light => "web",
            Kind::Full | Kind::Libvirt => "unit",
        };
        signs.push(match more {
            // Its address answers on all nodes.
            "web" => "test -s /run/lab-site.pid && curl -s -m 2 -o /dev/null 10.77.0.100:8080",
            _ => "systemctl is-active -q lab-unit",
        });
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/executor");
        let read = |name: &str| std::fs::read_to_string(folder.join(name)).unwrap();
        let put = |name: &str, text: &str| {
            std::fs::write(lab.dir().share().join(name), text).unwrap();
        };
        ["make.sh", "pair.xml", "alerts.xml"].iter().for_each(|name| put(name, &read(name)));
        let more = read(&format!("{more}.xml"));
        put("site.xml", &read("site.xml").replace("</group>", &format!("{more}</group>")));
        let site = Self { lab, nodes, signs };
        let every: Vec<u32> = (1..=nodes).collect();
        for node in &every {
            site.run(*node, &format!("sh {}/make.sh", lab::NODE_SHARE));
        }
        lab.start_stack(&every).unwrap();
        let online =
            format!("test $(crm_node -p | wc -w) = {nodes} && crm_mon -1 | grep -q Online");
        site.until("a cluster of all", || site.says(1, &online));
        for (section, file) in
            [("configuration", "alerts"), ("resources", "pair"), ("resources", "site")]
        {
            let file = format!("{}/{file}.xml", lab::NODE_SHARE);
            site.run(1, &format!("cibadmin -C -o {section} -x {file}"));
        }
        site
    }

    fn run(&self, node: u32, script: &str) -> String {
        let said = self.lab.run_in(node, &["sh", "-c", script]);
        said.unwrap_or_else(|why| panic!("n{node}: {script}: {why}"))
    }

    fn says(&self, node: u32, script: &str) -> bool {
        self.lab.run_in(node, &["sh", "-c", script]).is_ok()
    }

    /// Waits for a condition; fails with what the cluster says of itself.
    #[track_caller]
    fn until(&self, what: &str, mut done: impl FnMut() -> bool) {
        let end = Instant::now() + PATIENCE;
        while !done() {
            if Instant::now() > end {
                let state = self.run(1, "crm_mon -1rf 2>&1; true");
                panic!("not within {PATIENCE:?}: {what}: signs {:?}\n{state}", self.shown());
            }
            std::thread::sleep(Duration::from_millis(100));
        }
    }

    /// How many signs of the site each node shows.
    fn shown(&self) -> Vec<usize> {
        let on = |node| self.signs.iter().filter(|sign| self.says(node, sign)).count();
        (1..=self.nodes).map(on).collect()
    }

    /// Waits until the whole site is on one node other than `left`, and nothing of
    /// it on others.
    fn settled(&self, what: &str, left: u32) -> u32 {
        let mut at = 0;
        self.until(what, || {
            let shown = self.shown();
            at = shown.iter().position(|count| *count == self.signs.len()).map_or(0, |n| n + 1);
            at > 0 && shown.iter().sum::<usize>() == self.signs.len() && at != left as usize
        });
        u32::try_from(at).unwrap()
    }

    /// Waits until one node other than `left` is promoted, and says which.
    fn promoted(&self, left: &str) -> String {
        let mut found = Vec::new();
        self.until("one promoted", || {
            let said = self.run(1, "crm_resource --resource pair --locate 2>/dev/null; true");
            let lines = said.lines().filter(|line| line.trim_end().ends_with("Promoted"));
            found = lines
                .filter_map(|l| l.split_whitespace().rev().nth(1))
                .map(str::to_owned)
                .collect();
            found.len() == 1 && found[0] != left
        });
        found.remove(0)
    }
}

/// From the start of a site to its end; each step is one that administrators or
/// failures take.
fn life(lab: &Lab, nodes: u32) {
    let site = Site::open(lab, nodes);
    let first = site.settled("the site is on one node", 0);
    let was_promoted = site.promoted("");

    // The failure must come after the transition that started the script and its monitor.
    site.run(1, "crm_resource --wait --timeout=180");
    site.run(first, "rm /run/lab-script.state");
    site.until("the failed script is counted", || {
        site.says(1, &format!("crm_failcount -G -r script -N n{first} | grep -q value=1"))
    });
    assert_eq!(site.settled("the script is back where it was", 0), first);

    site.run(1, &format!("crm_standby -v on -N {was_promoted}; crm_standby -v on -N n{first}"));
    site.settled("the site has moved", first);
    site.promoted(&was_promoted);

    site.run(1, "crm_resource --meta -r site -p target-role -v Stopped 2>&1");
    site.until("the site is stopped", || site.shown().iter().sum::<usize>() == 0);
    site.run(1, &format!("crm_standby -D -N {was_promoted}; crm_standby -D -N n{first}"));
    site.run(1, "crm_resource --meta -r site -d target-role 2>&1");
    site.settled("the site is started again", 0);

    for line in [
        format!("hacluster resource n{first} vip start 0 calm"),
        format!("hacluster resource n{first} script monitor 7 calm"),
        format!("hacluster resource n{first} disk stop 0 calm"),
    ] {
        let logged = format!("grep -qxF '{line}' /var/log/pacemaker/alerts");
        site.until(&format!("the alert {line}"), || site.says(first, &logged));
    }
    lab.order(&["stop", &(1..=nodes).map(|n| n.to_string()).collect::<Vec<_>>().join(",")])
        .unwrap();
    assert_eq!(site.shown().iter().sum::<usize>(), 0, "something is left after a clean stop");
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
    life(&lab, 3);
}

fn on_full_nodes(mix: &str) {
    require(Kind::Full);
    let _machine = lab::layout::MachineLock::acquire().unwrap();
    let mut spec = spec(3, mix);
    spec.kind = Kind::Full;
    spec.image = Some(lab::image::ready().unwrap());
    life(&Lab::start(program(), None, spec).unwrap(), 3);
}
