//! Cases in which Pacemaker is restarted during maintenance.

use super::*;

regression_seeds!(
    a_restart_in_maintenance_interrupts_nothing,
    draw::maintenance_case,
    [
        (391, "[SCHED-126] a guest's host shuts down without fencing"),
        (2651, "[SCHED-128] a probe's result arrives before its promotion score"),
        (2440, "[SCHED-128] a remote node loses its promotion score with its connection"),
        (11820, "[SCHED-126] a remote node's host shuts down without fencing"),
        (6419, "[SCHED-118] the prerequisite runs on a remote node that has not been seen"),
        (20628, "[SCHED-106] a container exits in maintenance"),
    ]
);
