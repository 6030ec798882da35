//! `totem.fast_failover` on real nodes. A timeout that the option should skip is ten minutes long,
//! so no test depends on the machine's speed.

use lab::{Mix, RunOptions};

use crate::support::{assert_passed, options, tests, tree};

/// Scenario commands are split at spaces, so the script has none. A pattern follows as `$0`.
const STATUS: &str = "bash -c {corosync-cmapctl,-g,runtime.fast_failover.status}|{grep,$0}";

tests! {
    a_power_loss_over_knet: recovers("knet", 3000, "kill $victim");
    a_power_loss_over_udp: recovers("udp", 3000, "kill $victim");
    a_frozen_node_over_udpu: recovers("udpu", 3000, "freeze $victim");
    a_killed_corosync_over_knet: recovers("knet", 600_000, "kill-daemon $victim corosync");
    a_killed_corosync_over_udpu: recovers("udpu", 600_000, "kill-daemon $victim corosync");
    an_upstream_node_disables_it: is_disabled_by_n3("n1=ours,n2=ours");
    upstreams_pacemaker_disables_it: is_disabled_by_n3("n1=ours,n2=ours,n3:corosync=ours");
}

fn play(mix: &str, settings: &str, steps: &str) {
    let text = format!(
        "title fast failover\nnodes 3\ncorosync totem.fast_failover=yes\n{settings}\n\
         resource web ocf:heartbeat:Dummy\nstart all\nwithin 120s active web\n\
         name victim = holder(web)\n{steps}\n"
    );
    let options = RunOptions { mix: Mix::parse(mix).unwrap(), dist: Some(tree()), ..options() };
    assert_passed(&lab::run_text(&text, &options).unwrap());
}

/// The timeouts are raised only after the ring has formed.
fn with_timeouts(token_ms: u32) -> String {
    format!(
        "within 60s view all\nrun all corosync-cmapctl -s totem.token_retransmit u32 200\n\
         run all corosync-cmapctl -s totem.consensus u32 600000\n\
         run all corosync-cmapctl -s totem.token u32 {token_ms}\n\
         within 60s run all {STATUS} =.active"
    )
}

fn recovers(transport: &str, token_ms: u32, fault: &str) {
    let recovery = "within 60s fenced $victim\nwithin 60s active web on rest($victim)";
    let steps = format!("{}\n{fault}\n{recovery}", with_timeouts(token_ms));
    play("ours", &format!("transport {transport}\nproperty stonith-action=off"), &steps);
}

fn is_disabled_by_n3(mix: &str) {
    let steps = format!(
        "within 60s run n1,n2 {STATUS} node.3.is.not.ready\n\
         stop n3\nwithin 60s run n1,n2 {STATUS} =.active"
    );
    play(mix, "", &steps);
}

#[test]
fn recovery_without_fencing_waits_for_the_consensus_timeout() {
    let steps = format!(
        "{}\nrun n1 crm_attribute -n stonith-enabled -v false\n\
         within 60s run all {STATUS} fenced.has.not.confirmed\n\
         kill $victim\nhold 10s inactive web on rest($victim)",
        with_timeouts(3000)
    );
    play("ours", "", &steps);
}

#[test]
fn max_pause_outlasts_a_pause_that_the_token_timeout_would_not() {
    let steps = "within 60s view all\nfreeze $victim\npass 4s\nthaw $victim\n\
                 hold 5s active web on $victim\nkill $victim\nwithin 60s active web on rest($victim)";
    play("ours", "corosync totem.max_pause=8000", steps);
}

#[test]
fn a_reload_cannot_change_max_pause_on_only_some_nodes() {
    let edit = "sed -i /max_pause/s/8000/9000/ /etc/corosync/corosync.conf";
    let steps = format!(
        "within 60s view all\nrun n1,n2 {edit}\nrun n1 bash -c {{corosync-cfgtool,-R}};(($?!=0))\n\
         run n3 {edit}\nrun n1 corosync-cfgtool -R"
    );
    play("ours", "corosync totem.max_pause=8000", &steps);
}

#[test]
fn only_a_frozen_fencer_loses_its_permit() {
    let steps = format!(
        "within 60s run all {STATUS} =.active\nrun n3 pkill -STOP pacemaker-fence\n\
         within 20s run n1,n2 {STATUS} node.3.is.not.ready\n\
         run n3 pkill -CONT pacemaker-fence\nwithin 60s run all {STATUS} =.active"
    );
    play("ours", "", &steps);
}
