//! Random crashes, hangs and Corosync outages. Afterwards each subdaemon must be running exactly
//! once, and after a shutdown none must be.

use sansio::Rng;
use sansio::edge::Input;

use super::machine::{Machine, config};
use crate::SUBDAEMONS;

fn storm(seed: u64) {
    let mut rng = Rng::new(seed);
    let mut below = |bound: usize| usize::try_from(rng.below(bound as u64)).expect("small");
    let names: Vec<&str> = SUBDAEMONS.iter().map(|spec| spec.name).collect();
    let before: Vec<&str> = names.iter().copied().filter(|_| below(3) == 0).collect();
    let mut machine = Machine::new(config(), &before);
    for name in &before {
        machine.process(name).frozen = below(4) == 0;
    }
    machine.run();
    for _ in 0..40 {
        machine.advance(u64::try_from(below(5_000)).expect("small"));
        let name = names[below(names.len())];
        let runs = machine.alive().contains(&name);
        match below(6) {
            0 | 1 if runs => machine.terminate(name, Err(9)),
            2 if runs => machine.terminate(name, Ok(1)),
            3 if runs => machine.process(name).frozen = true,
            4 => machine.set_corosync(false),
            5 => machine.set_corosync(true),
            _ => {}
        }
        let mut alive = machine.alive();
        alive.sort_unstable();
        alive.dedup();
        assert_eq!(alive.len(), machine.alive().len(), "seed {seed}: two of a kind");
    }
    machine.set_corosync(true);
    machine.advance(120_000);
    let mut alive = machine.alive();
    alive.sort_unstable();
    let mut expected = names.clone();
    expected.sort_unstable();
    assert_eq!(alive, expected, "seed {seed}: {:#?}", machine.log);
    machine.process(names[below(names.len())]).frozen = true;
    machine.input(Input::Stop);
    machine.advance(400_000);
    assert!(machine.alive().is_empty(), "seed {seed}: {:#?}", machine.log);
    assert_eq!(machine.log.last().map(String::as_str), Some("exit 0"), "seed {seed}");
}

#[test]
fn subdaemons_survive_random_failures() {
    for seed in 0..200 {
        storm(seed);
    }
}
