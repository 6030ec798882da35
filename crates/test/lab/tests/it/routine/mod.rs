//! Random routine work on five nodes under load, which must disturb nothing.
//!
//! `ROUTINE_SEED` and `ROUTINE_OPERATIONS` select another sequence or length.

mod checks;
mod cluster;
pub(crate) mod operations;

use sansio::Rng;

use self::checks::Services;
use self::cluster::Cluster;
use crate::support::setting;

/// The errors in the logs of `upstream` nodes are printed, and fail nothing.
fn work(upstream: &[u32]) {
    let mut rng = Rng::new(setting("ROUTINE_SEED", 1));
    let mut cluster = Cluster::start(upstream);
    let mut services = Services::read(&cluster);
    for number in 1..=setting("ROUTINE_OPERATIONS", 200) {
        let (name, operation) = rng.pick(operations::ALL).expect("there are operations");
        eprintln!("operation {number}: {name}");
        let evacuated = operation(&mut cluster, &mut rng);
        cluster.settle();
        checks::assert_no_fencing_or_failure(&cluster);
        checks::assert_no_errors(&cluster, upstream);
        services = services.assert_kept(&cluster, &evacuated);
    }
    checks::print_errors(&cluster, upstream);
}

#[test]
fn routine_work_disturbs_nothing() {
    work(&[]);
}

#[test]
fn routine_work_disturbs_nothing_beside_upstream() {
    work(&[2, 4]);
}
