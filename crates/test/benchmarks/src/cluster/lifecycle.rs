//! `benchmarks cluster`: how long startup, moves and recoveries take, and what an idle cluster
//! costs. Debian's stack and Systole run in turn with the same nodes, timeouts, agents and tools.
//!
//! Times come from the journals of the agents and the power switch, and from the probes' views.

use std::path::Path;
use std::time::{Duration, Instant};

use lab::Lab;
use lab::LabCluster;
use lab::Spec;
use lab::layout::MachineLock;
use lab::mix::{DAEMONS, Mix};
use lab::{journal, requirements};
use sansio::observe::{Event, Node, Observation, PowerCause, Step};
use scenario::{Cluster, ObservedState};

use super::{NODES, Options, Values, print_comparison, seconds};

pub(super) const HEADER: &str = "\
title     measured
nodes     3
resource  app ocf:heartbeat:Dummy state=/run/lab-app.state
resource  vip ocf:heartbeat:IPaddr2 ip=10.{net}.0.100 cidr_netmask=24
group     service app vip
";
/// The number of resources that are started at once.
const MANY: usize = 100;

/// Each row's label and unit.
const ROWS: &[(&str, &str)] = &[
    (DC, "s"),
    (COLD, "s"),
    (STANDBY, "s"),
    (RECOVERED, "s"),
    (KILLED, "s"),
    (KILLED_AFTER, "s"),
    (KILLED_DC, "s"),
    (KILLED_DC_AFTER, "s"),
    (HUNDRED, "s"),
    (CPU, "% of a processor"),
    (PSS, "MiB"),
];
const DC: &str = "cold start: a DC is elected";
const COLD: &str = "cold start: the first resource is started";
const STANDBY: &str = "standby: its resources run elsewhere";
const RECOVERED: &str = "a resource fails: it runs again";
const KILLED: &str = "a node is killed: its resources run elsewhere";
const KILLED_AFTER: &str = "of that, after the membership change and without agents";
const KILLED_DC: &str = "the DC is killed: its resources run elsewhere";
const KILLED_DC_AFTER: &str = "of that, after the membership change and without agents ";
const HUNDRED: &str = "100 resources are started";
const CPU: &str = "at rest: all daemons of a node";
const PSS: &str = "memory (PSS) of all daemons of a node";

/// Measures both stacks and prints the table.
pub(super) fn run(program: &Path, options: &Options) -> Result<(), String> {
    requirements::check(lab::Kind::Light)?;
    let _machine = MachineLock::acquire()?;
    let stacks = [Mix::default(), options.mix.clone()];
    let mut both = [Values::new(), Values::new()];
    let mut respawns = [0_u32; 2];
    for round in 0..options.rounds {
        for turn in 0..2 {
            let index = usize::from((round + turn) % 2 == 1);
            eprintln!("round {} of {}: {}", round + 1, options.rounds, stacks[index]);
            let (mix, values) = (&stacks[index], &mut both[index]);
            respawns[index] += measure_lifecycle(program, options, mix, values)?;
            respawns[index] += measure_mass_start(program, options, mix, values)?;
        }
    }
    print_comparison(ROWS, &both);
    let [upstream, systole] = respawns;
    println!("\nDaemons respawned in all rounds: upstream {upstream}, Systole {systole}");
    Ok(())
}

/// A lab cluster that runs several scenario fragments in sequence and keeps their observed state.
pub(super) struct ScenarioCluster {
    nodes: LabCluster,
    header: String,
    state: ObservedState,
}

impl ScenarioCluster {
    pub(super) fn new(
        program: &Path,
        options: &Options,
        mix: &Mix,
        header: &str,
        configure: fn(&mut Spec),
    ) -> Result<Self, String> {
        let parsed = scenario::parse(&format!("{header}start all\n")).map_err(|e| e.to_string())?;
        let mut spec = Spec::from_scenario(&parsed)?;
        (spec.mix, spec.dist) = (mix.clone(), Some(options.dist.clone()));
        configure(&mut spec);
        let lab = Lab::start(program, None, spec)?;
        let nodes = LabCluster::new(lab, parsed.resources);
        Ok(Self { nodes, header: header.to_owned(), state: ObservedState::default() })
    }

    /// Runs scenario steps. Returns their start time and their observations.
    pub(super) fn run_steps(&mut self, steps: &str) -> Result<(u64, Vec<Observation>), String> {
        let text = format!("{}{steps}", self.header);
        let parsed = scenario::parse(&text).map_err(|e| format!("{e}: {steps}"))?;
        let began = journal::now();
        let report = scenario::run(&parsed, &mut self.nodes);
        report.trace.iter().for_each(|seen| self.state.apply(seen));
        match report.failure {
            Some(failure) => Err(failure.to_string()),
            None => Ok((began, report.trace)),
        }
    }

    /// The number of unexpected respawns that the audits have found, including a final one.
    fn respawns(&mut self) -> Result<u32, String> {
        self.nodes.verify()?;
        Ok(self.nodes.respawns.unwrap_or(0))
    }

    fn holder(&self, rsc: &str) -> Result<Node, String> {
        self.state.holders(rsc).into_iter().next().ok_or_else(|| format!("no node runs {rsc}"))
    }

    /// The DC according to node 1's CIB.
    fn dc(&self) -> Result<Node, String> {
        let query = ["cibadmin", "--query", "--local", "--no-children"];
        let header = self.nodes.lab.run_in(1, &query)?;
        let id = header.split("dc-uuid=\"").nth(1).and_then(|rest| rest.split('"').next());
        id.and_then(|id| id.parse().ok()).map(Node).ok_or_else(|| format!("no DC in {header}"))
    }

    /// Runs a shell script on a node and returns its output.
    fn shell(&self, node: u32, script: &str) -> Result<String, String> {
        self.nodes.lab.run_in(node, &["sh", "-c", script])
    }
}

/// The time of the resource's last successful start, which must be later than `after`.
fn started(trace: &[Observation], rsc: &str, after: u64) -> Result<u64, String> {
    let is = |seen: &&Observation| {
        let start = matches!(&seen.event, Event::Start { rsc: id, step: Step::Ok } if id == rsc);
        start && seen.at > after
    };
    let found = trace.iter().rfind(is);
    found.map(|seen| seen.at).ok_or_else(|| format!("{rsc} was not started"))
}

/// Measures one cluster's cold start, idle cost, a move, a resource failure and two node failures.
/// Returns the number of respawned daemons.
fn measure_lifecycle(
    program: &Path,
    options: &Options,
    mix: &Mix,
    values: &mut Values,
) -> Result<u32, String> {
    let mut cluster =
        ScenarioCluster::new(program, options, mix, HEADER, Spec::use_default_timers)?;
    cluster.nodes.respawns = Some(0);
    let mut record = |what: &'static str, value: f64| values.entry(what).or_default().push(value);
    let (began, trace) =
        cluster.run_steps("start all\nwithin 60s active service\nhold 1s active service\n")?;
    record(COLD, seconds(began, started(&trace, "app", began)?));
    record(DC, election_seconds(&cluster, began)?);
    cluster.run_steps(
        "run n1 crm_attribute --type rsc_defaults --name resource-stickiness --update 100\n\
         run n1 crm_resource --wait\n",
    )?;
    let (cpu, pss) = cost(&cluster.nodes.lab, options.idle)?;
    record(CPU, cpu);
    record(PSS, pss);

    let home = cluster.holder("vip")?;
    let standby = format!(
        "run {home} crm_standby --update on --node {home}\nwithin 60s active service on rest({home})\n"
    );
    let (began, trace) = cluster.run_steps(&standby)?;
    record(STANDBY, seconds(began, started(&trace, "vip", began)?));
    cluster.run_steps(&format!(
        "run {home} crm_standby --delete --node {home}\nrun {home} crm_resource --wait\n"
    ))?;

    let home = cluster.holder("vip")?;
    let fail = format!(
        "run {home} crm_resource --fail --resource app --node {home}\nrun {home} crm_resource --wait\n"
    );
    let (began, trace) = cluster.run_steps(&fail)?;
    record(RECOVERED, seconds(began, started(&trace, "vip", began)?));

    for (is_dc, whole, after) in [(false, KILLED, KILLED_AFTER), (true, KILLED_DC, KILLED_DC_AFTER)]
    {
        let outage = kill_service_node(&mut cluster, is_dc)?;
        record(whole, outage.total_s);
        record(after, outage.reaction_s);
    }
    cluster.respawns()
}

/// The seconds from `began` until the first controller logged that it became the DC.
fn election_seconds(cluster: &ScenarioCluster, began: u64) -> Result<f64, String> {
    let log = "/var/log/pacemaker/pacemaker.log";
    let script = format!("grep -h 'Taking over DC status' {log} | head -1");
    let mut first: Option<f64> = None;
    for node in 1..=NODES {
        let line = cluster.shell(node, &script)?;
        // Minutes and seconds are enough: "Dec 22 19:19:03.895 n1 ...".
        let time = line.split_whitespace().nth(2).unwrap_or_default();
        let mut parts = time.split(':').skip(1).filter_map(|part| part.parse::<f64>().ok());
        if let (Some(minutes), Some(seconds)) = (parts.next(), parts.next()) {
            let start = seconds_of_hour(began);
            let took = (minutes * 60.0 + seconds - start).rem_euclid(3600.0);
            first = Some(first.map_or(took, |first| first.min(took)));
        }
    }
    first.ok_or_else(|| "no log names the DC".into())
}

fn seconds_of_hour(at: u64) -> f64 {
    seconds(0, at % 3_600_000_000_000)
}

pub(super) struct Outage {
    pub(super) total_s: f64,
    /// Until the membership changed.
    pub(super) detection_s: f64,
    /// From then until fencing, from fencing to the first start, and between the two starts.
    pub(super) reaction_s: f64,
}

/// Kills the node that runs the service, after moving the service to or from the DC as `is_dc`
/// requires.
pub(super) fn kill_service_node(
    cluster: &mut ScenarioCluster,
    is_dc: bool,
) -> Result<Outage, String> {
    let (home, dc) = (cluster.holder("vip")?, cluster.dc()?);
    if (home == dc) != is_dc {
        let other = (1..=NODES).map(Node).find(|node| *node != dc).unwrap_or(dc);
        let goal = if is_dc { dc } else { other };
        cluster.run_steps(&format!(
            "run n1 crm_resource --move --resource service --node {goal}\n\
             within 60s active service on {goal}\nrun n1 crm_resource --clear --resource service\n\
             run n1 crm_resource --wait\n"
        ))?;
    }
    let victim = cluster.holder("vip")?;
    let agree = if cluster.nodes.lab.spec().views_only { "" } else { "within 60s agree all\n" };
    // The `boot` step does nothing if fencing has rebooted the node.
    let (began, trace) = cluster.run_steps(&format!(
        "kill {victim}\nwithin 60s active service on rest({victim})\nboot {victim}\n\
         within 60s view all\nwithin 60s quorate all\n{agree}\
         within 60s run {victim} cibadmin --query --xpath //node_state[@uname='{victim}'][@join='member']\n\
         run {victim} crm_resource --wait\n"
    ))?;
    // The outage counts from the `kill` step. The power event follows only after the lab has
    // removed the node's interface, when the other nodes' timers are already running.
    let is_step = |seen: &&Observation| matches!(seen.event, Event::Mark { .. });
    let killed = trace.iter().find(is_step).map_or(began, |seen| seen.at);
    let notices = |seen: &&Observation| {
        let without =
            matches!(&seen.event, Event::View { members, .. } if !members.contains(&victim));
        without && seen.at > killed
    };
    let noticed = trace.iter().find(notices).ok_or("no node noticed")?.at;
    let at = |what: &str, is: &dyn Fn(&Event) -> bool| {
        let found = trace.iter().find(|seen| seen.at > killed && is(&seen.event));
        found.map(|seen| seen.at).ok_or_else(|| format!("{what} was not seen"))
    };
    let off = at("the fencing", &|event| {
        matches!(event, Event::Power { on: false, cause: PowerCause::Fence, .. })
    });
    let fenced = at("its end", &|event| matches!(event, Event::Fenced { ok: true, .. }))?;
    let begins = |rsc: &'static str| {
        at(rsc, &|event| matches!(event, Event::Start { rsc: id, step: Step::Begin } if id == rsc))
    };
    // A node that is already off produces no second power event.
    let reaction_s = seconds(noticed, off.unwrap_or(fenced))
        + seconds(fenced, begins("app")?)
        + seconds(started(&trace, "app", killed)?, begins("vip")?);
    let total_s = seconds(killed, started(&trace, "vip", killed)?);
    Ok(Outage { total_s, detection_s: seconds(killed, noticed), reaction_s })
}

/// The idle CPU use in percent and the PSS in MiB of a node's daemons, averaged over the nodes.
pub(super) fn cost(lab: &Lab, idle: Duration) -> Result<(f64, f64), String> {
    let names: Vec<&str> = DAEMONS.iter().map(|daemon| daemon.name).collect();
    let pids = format!("$(pidof {})", names.join(" "));
    let sum = |script: &str, scale: f64| -> Result<f64, String> {
        let mut total = 0.0;
        for node in 1..=NODES {
            let output = lab.run_in(node, &["sh", "-c", script])?;
            total += output.lines().filter_map(|line| line.trim().parse::<f64>().ok()).sum::<f64>();
        }
        Ok(total / f64::from(NODES) / scale)
    };
    let time = format!(
        "for p in {pids}; do cat /proc/$p/task/*/schedstat; done | awk '{{ s += $1 }} END {{ printf \"%.0f\\n\", s }}'"
    );
    let (begin, before) = (Instant::now(), sum(&time, 1e9)?);
    std::thread::sleep(idle);
    let used = sum(&time, 1e9)? - before;
    let memory = format!(
        "for p in {pids}; do cat /proc/$p/smaps_rollup; done | awk '/^Pss:/ {{ s += $2 }} END {{ print s }}'"
    );
    Ok((100.0 * used / begin.elapsed().as_secs_f64(), sum(&memory, 1024.0)?))
}

/// Measures the start of many resources when `stop-all-resources` is cleared. Returns the number
/// of respawned daemons.
fn measure_mass_start(
    program: &Path,
    options: &Options,
    mix: &Mix,
    values: &mut Values,
) -> Result<u32, String> {
    let mut header = "title many\nnodes 3\nproperty stop-all-resources=true\n".to_owned();
    let names: Vec<String> = (1..=MANY).map(|n| format!("r{n}")).collect();
    for name in &names {
        header += &format!("resource {name} ocf:heartbeat:Dummy\n");
    }
    let mut cluster =
        ScenarioCluster::new(program, options, mix, &header, Spec::use_default_timers)?;
    cluster.nodes.respawns = Some(0);
    let last = names.last().map_or("", String::as_str);
    cluster.run_steps(&format!(
        "start all\nwithin 60s quorate all\n\
         within 60s run n1 cibadmin --query --xpath //lrm_resource[@id='{last}']/lrm_rsc_op\n\
         run n1 crm_resource --wait\n"
    ))?;
    let all = names.iter().map(|name| format!("within 120s active {name}\n")).collect::<String>();
    let go = "run n1 crm_attribute --name stop-all-resources --delete\n";
    let (began, trace) = cluster.run_steps(&format!("{go}{all}"))?;
    let starts = trace.iter().filter(|s| matches!(s.event, Event::Start { step: Step::Ok, .. }));
    let end = starts.map(|seen| seen.at).max().ok_or("nothing was started")?;
    values.entry(HUNDRED).or_default().push(seconds(began, end));
    cluster.respawns()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_start_is_found_after_its_cause() {
        let line = |text: &str| text.parse::<Observation>().unwrap();
        let trace = [line("5 n1 start ok a"), line("9 n2 start ok a"), line("9 n2 start begin b")];
        assert_eq!(started(&trace, "a", 5), Ok(9));
        assert!(started(&trace, "a", 9).is_err() && started(&trace, "b", 0).is_err());
    }
}
