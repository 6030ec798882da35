//! `benchmarks failover`: both stacks with `totem.fast_failover`, which upstream ignores.
//! `benchmarks max-pause`: Systole with `totem.max_pause`, at several sizes.

use std::path::Path;

use lab::layout::MachineLock;
use lab::mix::Mix;
use lab::{Spec, requirements};
use sansio::observe::Event;

use super::lifecycle::{HEADER, Outage, ScenarioCluster, kill_service_node};
use super::{Options, seconds};
use crate::samples::{comparison_row, summary};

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
        println!("{}", comparison_row(name, &theirs, &ours));
    }
    Ok(())
}

fn measure(program: &Path, options: &Options, mix: &Mix) -> Result<[f64; 3], String> {
    let header = format!("{HEADER}corosync totem.fast_failover=yes\n");
    let mut cluster = start(program, options, mix, &header, |_| {})?;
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
    println!("| Nodes | Killed | Detection, s | Reaction, s | Both, s | With the agents, s |");
    println!("|---:|---|---:|---:|---:|---:|");
    for nodes in [3, 8, 16] {
        let header = HEADER.replace("nodes     3", &format!("nodes {nodes}"));
        let header = format!("{header}corosync totem.max_pause=2000\n");
        let mut cluster = start(program, options, &options.mix, &header, |spec| {
            spec.views_only = true;
            // Unlike a real machine, a light node would reboot and rejoin during the recovery.
            spec.cib.properties.push(("stonith-action".into(), "off".into()));
        })?;
        for (is_dc, victim) in [(false, "a member"), (true, "the DC")] {
            let mut columns: [Vec<f64>; 4] = Default::default();
            for _ in 0..options.rounds {
                let Outage { total_s, detection_s, reaction_s } =
                    kill_service_node(&mut cluster, is_dc)?;
                let values = [detection_s, reaction_s, detection_s + reaction_s, total_s];
                for (column, value) in columns.iter_mut().zip(values) {
                    column.push(value);
                }
            }
            println!("| {nodes} | {victim} | {} |", columns.map(|all| summary(&all)).join(" | "));
        }
    }
    Ok(())
}

fn start(
    program: &Path,
    options: &Options,
    mix: &Mix,
    header: &str,
    configure: fn(&mut Spec),
) -> Result<ScenarioCluster, String> {
    let mut cluster = ScenarioCluster::new(program, options, mix, header, configure)?;
    cluster.run_steps(
        "start all\nwithin 60s active service\n\
         run n1 crm_attribute --type rsc_defaults --name resource-stickiness --update 100\n\
         run n1 crm_resource --wait\n",
    )?;
    Ok(cluster)
}
