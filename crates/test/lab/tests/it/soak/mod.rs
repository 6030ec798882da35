//! Hours of random faults and routine work on five nodes and a remote node that run PostgreSQL.
//!
//! A restart would hide a leak, so most of the run protects the DC, one more member and the remote
//! node from restarts, and measures their daemons. The faults that need those nodes come before
//! and after that period. `SOAK_SEED` and `SOAK_MINUTES` select another sequence or length.

mod cluster;
mod faults;
mod growth;
mod pressure;
mod setup;
mod trace;
mod usage;
mod work;

use std::time::{Duration, Instant};

use sansio::Rng;

use self::cluster::SoakCluster;
use self::usage::UsageHistory;
use crate::support::setting;

const MEMBERS: [u32; 5] = [1, 2, 3, 4, 5];
const REMOTE: u32 = 6;

type Step = (&'static str, fn(&mut SoakCluster<'_>));

/// The steps that restart the DC or the remote node.
const UNMEASURED_STEPS: &[Step] = &[
    ("the DC loses power", faults::power_off_dc),
    ("the remote node loses power", faults::power_off_remote),
    ("the remote node stops responding", faults::silence_remote),
    ("restart the remote node", work::restart_remote),
];

/// The steps that restart no daemon on a protected node.
const STEPS: &[Step] = &[
    ("switch the primary over", work::switch_over),
    ("the primary loses power", faults::power_off_primary),
    ("push a CIB", work::push),
    ("slow syncs", pressure::slow_syncs),
    ("a full disk", pressure::full_disk),
    ("busy CPUs", pressure::busy_cpus),
    ("packet loss", pressure::packet_loss),
    ("a node loses power or Corosync", faults::crash_node),
    ("a subdaemon is killed", faults::kill_subdaemon),
    ("pacemakerd is killed", faults::kill_pacemakerd),
    ("a node freezes", faults::freeze),
    ("a node pauses", faults::pause),
    ("a partition", faults::partition),
    ("a database server exits", faults::stop_database),
    ("restart a node", work::restart),
    ("standby", work::stand_by),
    ("maintenance", work::maintain),
    ("move the remote connection", work::move_connection),
    ("change the key", work::change_key),
    ("refresh", work::refresh),
];

#[test]
#[ignore = "takes two hours, so only `cargo xtask qualify` runs it"]
fn two_hours() {
    soak(Duration::from_secs(60 * setting("SOAK_MINUTES", 120)));
}

#[test]
fn each_step_once() {
    soak(Duration::ZERO);
}

/// Runs each step once, and then random steps until `length` has passed.
fn soak(length: Duration) {
    let seed = setting("SOAK_SEED", 1);
    eprintln!("SOAK_SEED={seed}");
    let mut rng = Rng::new(seed);
    let lab = setup::start();
    let mut cluster = SoakCluster::new(&lab, rng.fork(0));
    let started = Instant::now();
    UNMEASURED_STEPS.iter().for_each(|step| cluster.run(*step));

    let mut history = UsageHistory::new(cluster.protect_nodes());
    let random = random_steps(&mut rng, STEPS, started + length * 4 / 5);
    for step in STEPS.iter().copied().chain(random) {
        cluster.run(step);
        history.sample(&lab, cluster.dc());
    }
    // Report now and fail later, so that neither kind of failure hides the other.
    let problems = history.report();

    cluster.end_protection();
    // These steps have been left out for most of the run, so they get twice the weight.
    let steps = [UNMEASURED_STEPS, UNMEASURED_STEPS, STEPS].concat();
    random_steps(&mut rng, &steps, started + length).for_each(|step| cluster.run(step));
    cluster.finish();
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

fn random_steps(rng: &mut Rng, steps: &[Step], end: Instant) -> impl Iterator<Item = Step> {
    std::iter::from_fn(move || rng.pick(steps).copied()).take_while(move |_| Instant::now() < end)
}

fn members_except(nodes: &[u32]) -> Vec<u32> {
    MEMBERS.into_iter().filter(|node| !nodes.contains(node)).collect()
}
