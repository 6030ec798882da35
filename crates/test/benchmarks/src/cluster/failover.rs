//! `benchmarks failover`: both stacks with `totem.fast_failover`, which upstream ignores.
//! `benchmarks max-pause`: Systole with `totem.max_pause`, at several sizes.

use std::path::Path;

use lab::layout::MachineLock;
use lab::mix::Mix;
use lab::requirements;
use sansio::observe::Event;

use super::lifecycle::{HEADER, ScenarioCluster, kill_service_node};
use super::{Options, median, seconds};

const ROWS: [&str; 3] = [
    "Power loss until the service runs elsewhere",
    "The same if the DC loses power",
    "SIGKILL to corosync until the new membership",
];

/// Measures both stacks and prints the table.
pub(super) fn run(program: &Path, options: &Options) -> Result<(), String> {
    requirements::check(lab::Kind::Light)?;
    let _machine = MachineLock::acquire()?;
    let (mut upstream, mut systole) = (Vec::new(), Vec::new());
    for _ in 0..options.rounds {
        upstream.push(measure(program, options, &Mix::default())?);
        systole.push(measure(program, options, &options.mix)?);
    }
    println!("| Seconds | Upstream | Systole | Ratio |\n|---|---:|---:|---:|");
    for (row, name) in ROWS.iter().enumerate() {
        let [theirs, ours] =
            [&upstream, &systole].map(|all| all.iter().map(|round| round[row]).collect::<Vec<_>>());
        let (slow, fast) = (median(&theirs), median(&ours));
        println!("| {name} | {slow:.2} {theirs:.2?} | {fast:.2} {ours:.2?} | {:.2} |", fast / slow);
    }
    Ok(())
}

fn measure(program: &Path, options: &Options, mix: &Mix) -> Result<[f64; 3], String> {
    let mut cluster =
        start(program, options, mix, &format!("{HEADER}corosync totem.fast_failover=yes\n"))?;
    let (member, dc) = (
        kill_service_node(&mut cluster, false)?.total_s,
        kill_service_node(&mut cluster, true)?.total_s,
    );
    let (began, trace) = cluster.run_steps("kill-daemon n2 corosync\nwithin 60s fenced n2\n")?;
    let noticed = trace.iter().find(|seen| {
        seen.at > began && matches!(&seen.event, Event::View { members, .. } if members.len() == 2)
    });
    Ok([member, dc, seconds(began, noticed.ok_or("no node reported a new membership")?.at)])
}

/// Prints the outages with a tolerated pause of 2 s.
pub(super) fn run_max_pause(program: &Path, options: &Options) -> Result<(), String> {
    requirements::check(lab::Kind::Light)?;
    let _machine = MachineLock::acquire()?;
    println!("| Nodes | Killed | Seconds | Without the agents |\n|---:|---|---:|---:|");
    for nodes in [3, 8, 16] {
        let header = HEADER.replace("nodes     3", &format!("nodes {nodes}"));
        let header = format!("{header}corosync totem.max_pause=2000\n");
        let mut cluster = start(program, options, &options.mix, &header)?;
        for (is_dc, victim) in [(false, "a member"), (true, "the DC")] {
            let (mut total, mut own) = (Vec::new(), Vec::new());
            for _ in 0..options.rounds {
                let outage = kill_service_node(&mut cluster, is_dc)?;
                total.push(outage.total_s);
                own.push(outage.detection_s + outage.reaction_s);
            }
            let [total, own] = [total, own].map(|all| format!("{:.2} {all:.2?}", median(&all)));
            println!("| {nodes} | {victim} | {total} | {own} |");
        }
    }
    Ok(())
}

fn start(
    program: &Path,
    options: &Options,
    mix: &Mix,
    header: &str,
) -> Result<ScenarioCluster, String> {
    let mut cluster = ScenarioCluster::new(program, options, mix, header)?;
    cluster.run_steps(
        "start all\nwithin 60s active service\n\
         run n1 crm_attribute --type rsc_defaults --name resource-stickiness --update 100\n\
         run n1 crm_resource --wait\n",
    )?;
    Ok(cluster)
}
