//! Bursts of alerts.

use sansio::edge::{Input, Output, Spawn};

use super::Bench;

fn send(bench: &mut Bench, number: u32) -> i32 {
    send_to(bench, "a", number)
}

fn send_to(bench: &mut Bench, id: &str, number: u32) -> i32 {
    bench.request(&format!(
        "<lrmd_command lrmd_op='lrmd_alert_exec'><lrmd_calldata><lrmd_alert lrmd_alert_id='{id}' \
         lrmd_alert_path='/a' lrmd_timeout='30000'><attributes CRM_alert_rsc='{number}'/>\
         </lrmd_alert></lrmd_calldata></lrmd_command>"
    ))
}

fn variable(spawn: &Spawn, name: &str) -> u32 {
    let found = spawn.env.iter().find(|(known, _)| known == name);
    found.expect("it is set").1.parse().expect("a number")
}

#[test]
fn a_burst_is_delivered_in_order_even_during_shutdown() {
    let mut bench = Bench::new();
    for number in 1..=700 {
        assert_eq!(send(&mut bench, number), 0);
    }
    let mut started = bench.spawned();
    assert_eq!(started.len(), 512);
    bench.input(Input::Stop);
    for (at, number) in (0..700).zip(1..) {
        assert!(!bench.outputs.contains(&Output::Exit { code: 0 }));
        assert_eq!(variable(&started[at], "CRM_alert_rsc"), number);
        assert_eq!(variable(&started[at], "CRM_alert_node_sequence"), number);
        bench.exit_agent(started[at].child, 0);
        started.extend(bench.spawned());
    }
    assert_eq!(started.len(), 700);
    assert!(bench.outputs.contains(&Output::Exit { code: 0 }));
}

#[test]
fn the_queue_of_alerts_is_bounded() {
    let mut bench = Bench::new();
    for number in 0..20_512 {
        assert_eq!(send(&mut bench, number), 0);
        bench.outputs.clear();
    }
    assert_eq!(send(&mut bench, 0), -105);
}

#[test]
fn a_hanging_alert_does_not_hold_up_another_one() {
    let mut bench = Bench::new();
    (0..600).for_each(|number| assert_eq!(send(&mut bench, number), 0));
    assert_eq!(bench.spawned().len(), 512);
    (1..=3).for_each(|number| assert_eq!(send_to(&mut bench, "b", number), 0));
    for number in 1..=3 {
        let [agent] = &bench.spawned()[..] else { panic!("one agent must start") };
        assert_eq!(variable(agent, "CRM_alert_rsc"), number);
        bench.exit_agent(agent.child, 0);
    }
}

#[test]
fn a_shutdown_kills_the_agents_that_it_does_not_wait_for() {
    let mut bench = Bench::new();
    assert_eq!(send(&mut bench, 1), 0);
    let agent = bench.spawned().remove(0);
    bench.input(Input::Stop);
    bench.advance(35_000);
    assert!(bench.outputs.contains(&Output::Kill(agent.child)));
    assert!(!bench.outputs.contains(&Output::Exit { code: 0 }));
    bench.advance(5_000);
    assert!(bench.outputs.contains(&Output::Exit { code: 0 }));
}
