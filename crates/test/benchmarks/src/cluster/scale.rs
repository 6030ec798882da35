//! `benchmarks scale`: a running cluster with many resources. docs/BENCHMARKS.md has the method.

mod options;
mod usage;

use std::fs;
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use lab::Spec;
use lab::layout::MachineLock;
use lab::mix::Stack;
use lab::procs::wait_until;
use lab::{NODE_SHARE, requirements};

use super::bench_cluster::{BenchCluster, POLL_INTERVAL};
use crate::Outcome;
use options::{ClusterSize, Options};
use usage::{Usage, breakdown};

const AGENT: &str = include_str!("scale/agent.sh");
const SOAK_SAMPLES: u32 = 6;
const SOAK_PAUSE: Duration = Duration::from_secs(3);
/// How long the cluster is idle before a measurement. Every node digests its CIB 5 s after a change.
const REST: Duration = Duration::from_secs(10);

/// Prints the figures as they are measured. It fails if a cluster did not converge.
pub(crate) fn run(args: &[String]) -> Outcome {
    let options = Options::parse(args)?;
    let program = &super::lab_program()?;
    requirements::check(lab::Kind::Light)?;
    let _machine = MachineLock::acquire()?;
    let mut is_complete = true;
    for size in &options.sizes {
        let mut measure_on = |stack| {
            println!("\n{size} on {stack}");
            let figures = measure(program, &options, *size, stack);
            is_complete &= figures.is_ok();
            figures.inspect_err(|why| println!("failed: {why}")).ok()
        };
        if let Some(ours) = measure_on(Stack::Ours).filter(|_| options.compared.contains(size))
            && let Some(theirs) = measure_on(Stack::Reference)
        {
            let [start, refresh, memory] = [0, 1, 2].map(|index| theirs[index] / ours[index]);
            println!(
                "\nupstream / Systole: start {start:.1}, refresh {refresh:.1}, memory {memory:.1}"
            );
        }
    }
    Ok(if is_complete { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Returns the seconds of the start and of the refresh, and the memory.
fn measure(
    program: &Path,
    options: &Options,
    size: ClusterSize,
    stack: Stack,
) -> Result<[f64; 3], String> {
    let mut spec = Spec::with_remotes(size.nodes, size.remotes);
    (spec.dist, spec.transport) = (Some(options.dist.clone()), options.transport.clone());
    let logs = options.logs.as_ref().map(|directory| directory.join(format!("{size}-{stack}")));
    // Upstream's tools cannot receive the larger CIBs with their default buffer.
    let cluster = BenchCluster::boot(program, spec, stack, stack, options.limit, logs)?;
    let run = ScaleRun { cluster, size };
    run.prepare()?;
    let ring = run.ring_id()?;

    let create = format!("cibadmin --create -o resources -x {NODE_SHARE}/resources.xml");
    let start_s = run.step("probe and start", &create, "starts", size.resources.into())?;
    let stops = run.count("stops");
    let refresh_s = run.step("refresh", "crm_resource --refresh", "probes", size.probes())?;
    println!("stops caused by the refresh: {}", run.count("stops") - stops);
    let memory_mib = run.memory()?;
    if stack == Stack::Ours {
        run.share("inspect.sh", include_str!("scale/inspect.sh"))?;
        print!("{}", run.cluster.shell(1, &format!("sh {NODE_SHARE}/inspect.sh"))?);
    }
    run.time_recoveries()?;
    if !options.soak.is_zero() {
        run.soak(options)?;
    }
    let membership = if run.ring_id()? == ring { "unchanged" } else { "CHANGED" };
    println!("{}, membership {membership}", run.cluster.health()?);
    Ok([start_s, refresh_s, memory_mib])
}

struct ScaleRun {
    cluster: BenchCluster,
    size: ClusterSize,
}

impl ScaleRun {
    /// Leaves an idle cluster with all remote nodes connected.
    fn prepare(&self) -> Result<(), String> {
        let cluster = &self.cluster;
        self.share("Tiny", AGENT)?;
        let names = (0..self.size.resources).map(|number| format!("r{number}"));
        self.share("resources.xml", &resources(names, "provider='lab' type='Tiny'"))?;
        for node in 1..=cluster.lab().spec().nodes {
            cluster.shell(
                node,
                &format!("install -Dt /usr/lib/ocf/resource.d/lab {NODE_SHARE}/Tiny"),
            )?;
        }
        cluster.start_daemons()?;
        cluster.shell(1, "crm_attribute -t rsc_defaults -n resource-stickiness -v 100")?;
        if self.size.remotes > 0 {
            let names = cluster.remotes().iter().map(|node| format!("n{node}"));
            self.share("remotes.xml", &resources(names, "provider='pacemaker' type='remote'"))?;
            cluster
                .shell(1, &format!("cibadmin --create -o resources -x {NODE_SHARE}/remotes.xml"))?;
        }
        self.settle()
    }

    /// Times a command until the agent's journal has grown by `actions`.
    fn step(&self, name: &str, command: &str, journal: &str, actions: u64) -> Result<f64, String> {
        let before = Usage::of(self.cluster.lab())?;
        let (began, probes) = (Instant::now(), self.count("probes"));
        self.run_until(command, journal, actions)?;
        let seconds = began.elapsed().as_secs_f64();
        self.settle()?;
        let idle_s = began.elapsed().as_secs_f64();
        let used = Usage::of(self.cluster.lab())?.since(&before);
        println!(
            "{name}: {seconds:.2} s, idle after {idle_s:.1} s, {} probes; CPU seconds: agents {:.1}, daemons {}",
            self.count("probes") - probes,
            used.agents_s,
            breakdown(&used.cpu_s, 1)
        );
        Ok(seconds)
    }

    fn run_until(&self, command: &str, journal: &str, actions: u64) -> Result<(), String> {
        let before = self.count(journal);
        self.cluster.shell(1, command)?;
        match wait_until(self.cluster.limit(), || self.count(journal) >= before + actions) {
            true => Ok(()),
            false => Err(format!(
                "timed out after {} of {actions} {journal}",
                self.count(journal) - before
            )),
        }
    }

    /// Times five recoveries, each from a failed monitor until the next start.
    fn time_recoveries(&self) -> Result<(), String> {
        self.share("recover.sh", include_str!("scale/recover.sh"))?;
        let mut times_ms = [0_u32; 5];
        for time_ms in &mut times_ms {
            std::thread::sleep(REST);
            let limit_s = self.cluster.limit().as_secs();
            let text =
                self.cluster.shell(1, &format!("timeout {limit_s} sh {NODE_SHARE}/recover.sh"))?;
            *time_ms = text.trim().parse().map_err(|_| format!("{text:?} is not a time"))?;
            self.settle()?;
        }
        times_ms.sort_unstable();
        let [lowest, _, median, _, highest] = times_ms;
        println!("recovery of one resource: {median} ms ({lowest}–{highest})");
        Ok(())
    }

    /// Fails one resource after another, and cleans each up when it has recovered.
    fn soak(&self, options: &Options) -> Result<(), String> {
        let (began, mut rounds) = (Instant::now(), 0);
        for sample in 1..=SOAK_SAMPLES {
            while began.elapsed() < options.soak * sample / SOAK_SAMPLES {
                let tool = format!("crm_resource -r r{}", rounds % self.size.resources);
                self.run_until(&format!("{tool} --fail -N $({tool} --locate -Q)"), "starts", 1)?;
                self.settle()?;
                self.cluster.shell(1, &format!("{tool} --cleanup"))?;
                self.settle()?;
                rounds += 1;
                std::thread::sleep(SOAK_PAUSE);
            }
            print!("after {} s and {rounds} failures, ", began.elapsed().as_secs());
            self.memory()?;
        }
        Ok(())
    }

    fn memory(&self) -> Result<f64, String> {
        std::thread::sleep(REST);
        let pss_mib = Usage::of(self.cluster.lab())?.pss_mib;
        println!("MiB (PSS) for each cluster node: {}", breakdown(&pss_mib, self.size.nodes));
        Ok(pss_mib.values().sum())
    }

    fn settle(&self) -> Result<(), String> {
        let deadline = Instant::now() + self.cluster.limit();
        while Instant::now() < deadline {
            std::thread::sleep(POLL_INTERVAL);
            if self.cluster.is_idle() {
                return Ok(());
            }
        }
        Err("the DC did not become idle".into())
    }

    fn ring_id(&self) -> Result<String, String> {
        self.cluster.shell(1, "corosync-quorumtool | grep 'Ring ID'")
    }

    fn count(&self, journal: &str) -> u64 {
        let file = self.cluster.lab().dir().share().join(format!("tiny-{journal}"));
        fs::metadata(file).map_or(0, |file| file.len())
    }

    fn share(&self, name: &str, text: &str) -> Result<(), String> {
        let file = self.cluster.lab().dir().share().join(name);
        fs::write(&file, text).map_err(|e| format!("{}: {e}", file.display()))
    }
}

fn resources(names: impl Iterator<Item = String>, agent: &str) -> String {
    let primitives = names.map(|id| {
        // The recoveries are timed with r0.
        let interval_s = if id == "r0" { 2 } else { 120 };
        format!(
            "<primitive id='{id}' class='ocf' {agent}><operations><op id='{id}-m' name='monitor' \
             interval='{interval_s}s' timeout='120s'/></operations></primitive>"
        )
    });
    format!("<resources>{}</resources>", primitives.collect::<String>())
}
