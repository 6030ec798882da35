//! The colocations of a group together with those of its members.

use crate::cluster::{TestCluster, primitive};
use crate::planned::{PLANNED, changes, collective, location, without_probes};

fn with(dependent: &str, primary: &str, score: &str) -> String {
    format!(
        "<rsc_colocation id='{dependent}-{primary}' rsc='{dependent}' with-rsc='{primary}' score='{score}'/>"
    )
}

fn group(backup: &[(&str, &str)]) -> TestCluster {
    let members = primitive("db", &[], "") + &primitive("backup", backup, "");
    without_probes(2).resource(&collective("group", "g", &[], &members))
}

/// [SCHED-94]
#[test]
fn a_later_member_moves_its_group_but_never_stops_it() {
    let (disabled, noncritical) = (("target-role", "Stopped"), ("critical", "false"));
    let changes_of_db = |backup: &[_], tape: &[_]| {
        let small = group(backup)
            .primitive("tape", tape, "")
            .constraint(&with("backup", "tape", "INFINITY"))
            .constraint(&location("tape", "one", "-INFINITY"))
            .constraint(&location("db", "one", "100"))
            .ran(0, "db", "start", 0);
        let mut all = changes(&small.status(PLANNED));
        all.retain(|it| it.starts_with("db_"));
        all
    };
    assert_eq!(changes_of_db(&[], &[]), ["db_start_0 two", "db_stop_0 one"]);
    for (backup, tape) in [(&[][..], &[disabled][..]), (&[disabled], &[]), (&[noncritical], &[])] {
        assert_eq!(changes_of_db(backup, tape), Vec::<String>::new(), "{backup:?} {tape:?}");
    }
}

/// [SCHED-94]
#[test]
fn a_group_does_not_follow_a_member_to_where_that_is_banned() {
    let small = group(&[])
        .primitive("tape", &[], "")
        .constraint(&with("backup", "tape", "INFINITY"))
        .constraint(&location("tape", "one", "-INFINITY"))
        .constraint(&location("backup", "two", "-INFINITY"))
        .ran(0, "db", "start", 0);
    assert_eq!(changes(&small.status(PLANNED)), ["tape_start_0 two"]);
}

/// [SCHED-94]
#[test]
fn a_group_does_not_follow_a_member_whose_other_colocation_cannot_be_met() {
    for (near, far) in [("a", "b"), ("b", "a")] {
        let small = group(&[])
            .primitive("a", &[], "")
            .primitive("b", &[], "")
            .constraint(&(with("backup", "a", "INFINITY") + &with("backup", "b", "INFINITY")))
            .constraint(&(location(near, "two", "-INFINITY") + &location(far, "one", "-INFINITY")))
            .constraint(&location("db", "one", "100"))
            .ran(0, "db", "start", 0);
        let all = changes(&small.status(PLANNED));
        assert!(!all.iter().any(|it| it.starts_with("db_")), "{far}: {all:?}");
    }
}

/// [SCHED-94]
#[test]
fn the_primary_of_a_later_member_still_follows_the_first() {
    let small = group(&[])
        .primitive("x", &[], "")
        .constraint(&with("x", "db", "INFINITY"))
        .constraint(&with("backup", "x", "100"))
        .constraint(&location("g", "one", "-INFINITY"))
        .constraint(&location("x", "one", "50"));
    assert_eq!(
        changes(&small.status(PLANNED)),
        ["backup_start_0 two", "db_start_0 two", "x_start_0 two"]
    );
}

/// [COLOCATION-1]
#[test]
fn every_colocation_of_a_group_applies_beside_a_members_own() {
    for stopped in ["a", "b"] {
        let mut small = group(&[]).primitive("c", &[], "").constraint(&with("db", "c", "10"));
        for id in ["a", "b"] {
            let role = if id == stopped { "Stopped" } else { "Started" };
            small = small
                .primitive(id, &[("target-role", role)], "")
                .constraint(&with("g", id, "INFINITY"));
        }
        let all = changes(&small.status(PLANNED));
        assert!(!all.iter().any(|it| it.starts_with("db_")), "{stopped}: {all:?}");
    }
}
