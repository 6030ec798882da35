//! What an input from the planner leaves out together with a stop that cannot run.

use crate::cluster::{LOST, entry, primitive};
use crate::planned::{PLANNED, collective, without_probes};

/// [SCHED-61]
#[test]
fn a_blocked_stop_blocks_the_deletion_of_the_history() {
    let deletes = |status| {
        let small = without_probes(2)
            .option("remove-after-stop", "true")
            .primitive("base", &[("target-role", "Stopped")], "")
            .primitive("top", &[], "")
            .constraint("<rsc_order id='o' first='base' then='top'/>")
            .ran(0, "base", "start", 0)
            .ran(0, "top", "stop", 1);
        let actions = small.status(status).actions();
        assert!(!actions.contains(&"base_stop_0 one".to_owned()), "{actions:?}");
        actions.contains(&"base_delete_0 one".to_owned())
    };
    assert_eq!([deletes(""), deletes(PLANNED)], [true, false]);
}

/// [SCHED-61]
#[test]
fn a_blocked_stop_keeps_the_history_of_a_changed_agent() {
    let deletes = |status| {
        let small = without_probes(2)
            .primitive("base", &[], "")
            .primitive("top", &[], "")
            .constraint("<rsc_order id='o' first='base' then='top'/>")
            .history(0, entry("base", "start", 0).replace("Nothing", "Former"))
            .ran(0, "top", "stop", 1);
        let actions = small.status(status).actions();
        assert!(!actions.contains(&"base_stop_0 one".to_owned()), "{actions:?}");
        actions.contains(&"base_delete_0 one".to_owned())
    };
    assert_eq!([deletes(""), deletes(PLANNED)], [true, false]);
}

/// [SCHED-62]
#[test]
fn no_instance_is_notified_of_a_stop_that_cannot_run() {
    let is_notified = |status| {
        let small = without_probes(2)
            .option("shutdown-lock", "true")
            .resource(&collective("clone", "dbs", &[("notify", "true")], &primitive("db", &[], "")))
            .ran(0, "db", "start", 0)
            .ran(1, "db", "start", 0)
            .state(1, LOST);
        small.status(status).actions().iter().any(|it| it.ends_with("_notify_stop_0 one"))
    };
    assert_eq!([is_notified(""), is_notified(PLANNED)], [true, false]);
}
