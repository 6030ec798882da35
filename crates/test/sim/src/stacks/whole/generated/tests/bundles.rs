//! Cases with bundles.

use super::*;

regression_seeds!(
    the_guarantees_hold_with_bundles,
    draw::bundles_case,
    [
        (31, "[SCHED-106] a replica is reconnected after maintenance"),
        (308, "[SCHED-116] another resource has a monitor for the stopped role"),
        (695, "[SCHED-116] a rule or a health score matches a bundle node"),
        (200, "[SCHED-117] the primitive restarts in all containers"),
        (371, "[SCHED-118] a probe finds a container whose primitive has a dependent"),
        (767, "[SCHED-119] a replica is recovered without fencing"),
        (5033, "[SCHED-19] a partition without quorum cannot fence a replica on a remote node"),
        (5443, "[SCHED-67] the promoted replica hangs while its prerequisite must stop"),
        (5663, "[SCHED-82] a promotion is colocated with a replica that cannot be promoted"),
        (7167, "[SCHED-106] the recovery of a container on a remote node is aborted"),
        (1259, "[SCHED-82] a clone is colocated with a bundle"),
        (13307, "the fencing of a replica cannot run without quorum"),
        (13438, "[PLAN-7] a monitor fails on a remote node whose clock is behind its new host's"),
        (14025, "the demotion of a replica on a lost node is blocked by shutdown-lock"),
        (13646, "[SCHED-140] the container of the promoted replica cannot be stopped"),
        (15276, "[SCHED-19] a replica's remote node is lost with its host and the quorum"),
        (10465, "[SCHED-22] a bundle is interleaved with the promotion of another"),
        (11460, "[SCHED-22] a promotable clone is interleaved with a bundle"),
        (18650, "[SCHED-81] a bundle with a container on a remote node is deleted"),
        (18907, "[SCHED-39] a one-way order blocks the start in one of two replicas"),
        (
            20077,
            "[SCHED-143] a replaced CIB shows primitives in the stopped containers of two bundles",
        ),
        (22864, "[SCHED-117] the only replica whose primitive can start loses its container"),
        (20147, "[REM-15] the cluster shuts down while a replica's connection moves"),
    ]
);
