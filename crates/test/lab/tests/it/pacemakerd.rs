//! Runs Systole's pacemakerd with Debian's subdaemons. Checks what they inherit, and what happens
//! when they are killed, hang, or lose their parent.

use std::collections::BTreeMap;
use std::time::Duration;

use lab::mix::{COROSYNC_ONLY, DAEMONS};
use lab::{Lab, Mix, Spec};

use crate::support::{light, matrix, on_ours, tests, tree, wait_for};

const OURS: &str = "all:pacemakerd=ours";
const TIMEOUT: Duration = Duration::from_secs(60);

/// The names of the daemons that pacemakerd starts.
fn subdaemons() -> impl Iterator<Item = &'static str> {
    DAEMONS[COROSYNC_ONLY.len() + 1..].iter().map(|daemon| daemon.name)
}

fn start_node(mix: &str) -> (Lab, lab::layout::MachineLock) {
    let mut spec = Spec::new(1);
    spec.mix = Mix::parse(mix).unwrap();
    spec.dist = (mix != "reference").then(tree);
    let (lab, machine) = light(spec);
    lab.start_stack(&[1]).unwrap();
    (lab, machine)
}

fn shell(lab: &Lab, script: &str) -> String {
    lab.run_in(1, &["sh", "-c", script]).unwrap_or_else(|message| message).trim().to_owned()
}

/// A daemon's process ID. A forked child has the same name, so the lowest ID is taken.
fn pid(lab: &Lab, daemon: &str) -> Option<u32> {
    // `shell` would return the error text, whose numbers could be mistaken for process IDs.
    let pids = lab.run_in(1, &["pidof", daemon]).ok()?;
    pids.split_whitespace().filter_map(|pid| pid.parse().ok()).min()
}

fn pids(lab: &Lab) -> BTreeMap<&'static str, Option<u32>> {
    subdaemons().map(|daemon| (daemon, pid(lab, daemon))).collect()
}

/// What a daemon inherited: user, limits, environment, session and file descriptors.
fn inherited(lab: &Lab, daemon: &str) -> String {
    let script = format!(
        "cd /proc/$(pidof {daemon} | tr ' ' '\\n' | sort -n | head -1) && \
         tr '\\0' '\\n' <environ | sort && \
         grep -E '^(Uid|Gid|Groups|CapInh|CapPrm|CapBnd|NoNewPrivs|SigBlk|Umask)' status && \
         cat oom_score_adj limits && readlink cwd fd/0 fd/1 fd/2 && \
         awk '{{ print ($1 == $6), $19, $41 }}' stat"
    );
    shell(lab, &script)
}

#[test]
fn daemons_inherit_the_same_environment_as_under_upstream() {
    let all = |mix| {
        let (lab, _machine) = start_node(mix);
        subdaemons().map(|daemon| (daemon, inherited(&lab, daemon))).collect::<Vec<_>>()
    };
    let (debians, ours) = (all("reference"), all(OURS));
    for ((daemon, theirs), (_, ours)) in debians.iter().zip(&ours) {
        assert!(theirs.contains("PCMK_cluster_type=corosync"), "{daemon}: {theirs}");
        assert_eq!(ours, theirs, "{daemon}");
    }
}

#[test]
fn killed_hung_and_orphaned_daemons_are_recovered() {
    let (lab, _machine) = start_node(OURS);
    for daemon in subdaemons() {
        let before = pid(&lab, daemon);
        shell(&lab, &format!("kill -9 {}", before.unwrap()));
        wait_for(daemon, TIMEOUT, || pid(&lab, daemon).is_some_and(|now| Some(now) != before));
    }
    // The controller exits when it loses the other daemons, so wait until the node has recovered.
    let settled = || shell(&lab, "crm_mon -1").contains("Online: [ n1 ]");
    wait_for("the node online again", TIMEOUT, settled);

    // The subdaemons survive the death of pacemakerd, and the next pacemakerd adopts them.
    let before = pids(&lab);
    shell(&lab, "kill -9 $(pidof pacemakerd)");
    assert_eq!(pids(&lab), before);
    shell(&lab, "setsid pacemakerd >/dev/null 2>&1 </dev/null &");
    let runs = || shell(&lab, "timeout 5 crmadmin -P").contains("Pacemaker is running");
    wait_for("pacemakerd", TIMEOUT, runs);
    assert_eq!(pids(&lab), before);

    // All subdaemons hang at once. Each is replaced after five failed liveness checks.
    for hung in before.values().flatten() {
        shell(&lab, &format!("kill -STOP {hung}"));
    }
    wait_for("successors of daemons that hang", 2 * TIMEOUT, || {
        pids(&lab).iter().all(|(daemon, now)| now.is_some() && *now != before[daemon])
    });
    wait_for("the node online again", TIMEOUT, settled);
    assert!(shell(&lab, "corosync-cfgtool -H 2>&1").contains("Could not shutdown"));
    shell(&lab, "pacemakerd --shutdown");
    assert!(pids(&lab).values().all(Option::is_none));
    wait_for("the end of pacemakerd", TIMEOUT, || pid(&lab, "pacemakerd").is_none());
}

/// Makes the fencer take 45 s to start, which is longer than five liveness checks.
const DELAY_FENCER: &str = "program=/usr/lib/pacemaker/pacemaker-fenced && \
    touch /run/pacemaker-fenced && mount --bind $program /run/pacemaker-fenced && \
    printf '#!/bin/sh\\nsleep 45\\nexec /run/pacemaker-fenced\\n' >/run/delayed && \
    chmod 755 /run/delayed && mount --bind /run/delayed $program";

fn count_log_lines(lab: &Lab, pattern: &str) -> usize {
    let script = format!("grep '{pattern}' /var/log/pacemaker/pacemaker.log | wc -l");
    shell(lab, &script).parse().unwrap()
}

/// [PCMKD-6] All daemons are Systole's, because Debian's executor blocks while it has no fencer.
#[test]
fn daemons_that_start_slowly_or_answer_late_are_not_killed() {
    let (lab, _machine) = start_node("ours");
    wait_for("the node", TIMEOUT, || shell(&lab, "crm_mon -1").contains("Online: [ n1 ]"));
    let scheduler = pid(&lab, "pacemaker-schedulerd").unwrap();
    lab.run_in(1, &["sh", "-c", DELAY_FENCER]).unwrap();
    shell(&lab, "kill -9 $(pidof pacemaker-fenced)");

    // The scheduler runs only between the timeout of one check and the start of the next.
    let failed_checks = || count_log_lines(&lab, "schedulerd.*is unresponsive");
    for _ in 0..6 {
        let before = failed_checks();
        shell(&lab, &format!("kill -STOP {scheduler}"));
        wait_for("a failed check", TIMEOUT, || failed_checks() > before);
        shell(&lab, &format!("kill -CONT {scheduler}; sleep 1"));
        assert_eq!(pid(&lab, "pacemaker-schedulerd"), Some(scheduler));
    }
    wait_for("the fencer", TIMEOUT, || lab.run_in(1, &["stonith_admin", "-L"]).is_ok());
    assert!(count_log_lines(&lab, "fenced.*is still starting") >= 5);
    assert_eq!(count_log_lines(&lab, "Respawning pacemaker-"), 1);
}

/// [PCMKD-7] The second exit interrupts upstream's connection attempt, which it never repeats.
#[test]
fn a_second_exit_while_corosync_is_slow_does_not_prevent_a_respawn() {
    let (lab, _machine) = start_node("ours");
    wait_for("the node", TIMEOUT, || shell(&lab, "crm_mon -1").contains("Online: [ n1 ]"));
    shell(&lab, "kill -STOP $(pidof corosync)");
    for daemon in ["pacemaker-attrd", "pacemaker-schedulerd"] {
        shell(&lab, &format!("kill -9 $(pidof {daemon})"));
        let exit = format!("{daemon}.*terminated with signal 9");
        wait_for(&exit, TIMEOUT, || count_log_lines(&lab, &exit) > 0);
    }
    shell(&lab, "kill -CONT $(pidof corosync)");
    let is_respawned = || lab.run_in(1, &["attrd_updater", "-n", "test", "-U", "1"]).is_ok();
    wait_for("a new attribute manager", TIMEOUT, is_respawned);
    assert_eq!(count_log_lines(&lab, "Respawning pacemaker-attrd"), 1);
}

#[test]
fn an_attribute_manager_that_dies_during_a_shutdown_is_respawned() {
    let (lab, _machine) = start_node(OURS);
    let timeout = Duration::from_secs(60);
    wait_for("the node", timeout, || shell(&lab, "crm_mon -1").contains("Online: [ n1 ]"));
    // The paused controller keeps the shutdown at its first step.
    shell(&lab, "kill -STOP $(pidof pacemaker-controld); kill $(pidof pacemakerd)");
    wait_for_ping_reply(&lab, "shutting down");
    let before = pid(&lab, "pacemaker-attrd");
    shell(&lab, "kill -9 $(pidof pacemaker-attrd)");
    let is_respawned = || shell(&lab, "attrd_updater -n test -U 1 && echo done") == "done";
    wait_for("a new attribute manager", timeout, is_respawned);
    assert_ne!(pid(&lab, "pacemaker-attrd"), before);
    shell(&lab, "kill -CONT $(pidof pacemaker-controld)");
    wait_for("the end of pacemakerd", timeout, || pid(&lab, "pacemakerd").is_none());
    // After a fatal error of the controller, pacemakerd would have stopped Corosync too.
    assert!(pid(&lab, "corosync").is_some());
}

#[test]
fn a_panic_ends_the_machine() {
    let (lab, _machine) = start_node(OURS);
    let before = lab.request(&["leader", "1"]).unwrap();
    // The command fails because it is killed with the node.
    let _ = lab.run_in(1, &["sh", "-c", "kill -QUIT $(pidof pacemakerd); sleep 30"]);
    wait_for("another life of the node", TIMEOUT, || {
        lab.request(&["leader", "1"]).is_ok_and(|now| now != before)
    });
}

/// Tests `PCMK_panic_action`. A lab node cannot crash the kernel, so `crash` also reboots it.
#[test]
fn a_panic_takes_the_configured_action() {
    let (lab, _machine) = start_node(OURS);
    for (action, comes_back) in [("sync-reboot", true), ("crash", true), ("off", false)] {
        wait_for_ping_reply(&lab, "Pacemaker is running");
        leave_only_corosync(&lab);
        let before = lab.request(&["leader", "1"]).unwrap();
        shell(&lab, &format!("export PCMK_panic_action={action}; {START_RECORDING_STATUS}"));
        wait_for_ping_reply(&lab, "Pacemaker is running");
        // The command fails because it is killed with the node.
        let _ = lab.run_in(1, &["sh", "-c", "kill -QUIT $(pidof pacemakerd); sleep 30"]);
        wait_for(&format!("what follows {action}"), TIMEOUT, || {
            match lab.request(&["leader", "1"]) {
                Ok(now) => comes_back && now != before,
                Err(_) => !comes_back,
            }
        });
    }
}

matrix! {
    run on_ours;
    mixes { on_all_nodes: OURS, }
    files {
        service: "02-service.scn",
        node_killed: "03-node-killed.scn",
        minority_cut: "04-minority-cut.scn",
        minority_without_fencing: "05-minority-no-fencing.scn",
        daemons_killed: "daemons/01-killed.scn",
        stop_and_start: "daemons/02-stop-and-start.scn",
    }
}

matrix! {
    run on_ours;
    mixes {
        on_one_node: "n1:pacemakerd=ours",
        on_two_nodes: "n1:pacemakerd=ours,n2:pacemakerd=ours",
    }
    files { node_killed: "03-node-killed.scn", }
}

/// Starts a process that looks like sbd but does nothing, since the lab has no watchdog.
/// `/usr/sbin` is read-only, so an overlay is mounted on it.
const START_FAKE_SBD: &str = "mkdir -p /tmp/o/u /tmp/o/w && \
    mount -t overlay overlay -o lowerdir=/usr/sbin,upperdir=/tmp/o/u,workdir=/tmp/o/w /usr/sbin && \
    cp /usr/bin/sleep /usr/sbin/sbd; setsid /usr/sbin/sbd 1000 >/dev/null 2>&1 </dev/null &";
const START_WITH_SBD: &str =
    "SBD_SYNC_RESOURCE_STARTUP=yes setsid pacemakerd >/dev/null 2>&1 </dev/null &";

/// Waits until the reply to a pacemakerd ping contains this text.
fn wait_for_ping_reply(lab: &Lab, wanted: &str) {
    wait_for(wanted, TIMEOUT, || shell(lab, "timeout 5 crmadmin -P").contains(wanted));
}

/// With sbd, no subdaemon starts before sbd's first ping, and pacemakerd does not exit until sbd
/// has seen the completed shutdown.
fn check_sbd_sync(mix: &str) {
    let (lab, _machine) = start_node(mix);
    let gone = || pid(&lab, "pacemakerd").is_none();
    shell(&lab, "pacemakerd --shutdown");
    wait_for("the end of pacemakerd", TIMEOUT, gone);
    shell(&lab, START_FAKE_SBD);
    wait_for("sbd", TIMEOUT, || pid(&lab, "sbd").is_some());
    shell(&lab, START_WITH_SBD);
    wait_for_ping_reply(&lab, "Waiting for startup trigger from SBD");
    assert!(pids(&lab).values().all(Option::is_none));
    shell(&lab, "crmadmin -P -i sbd");
    wait_for_ping_reply(&lab, "Pacemaker is running");
    wait_for("all daemons", TIMEOUT, || pids(&lab).values().all(Option::is_some));
    shell(&lab, "kill $(pidof pacemakerd)");
    wait_for_ping_reply(&lab, "shut down (reporting to SBD)");
    assert!(pids(&lab).values().all(Option::is_none));
    shell(&lab, "crmadmin -P -i sbd");
    wait_for("the end of pacemakerd", TIMEOUT, gone);

    // A panic is passed to sbd, whose exit would trigger a real watchdog.
    shell(&lab, START_WITH_SBD);
    wait_for_ping_reply(&lab, "Waiting for startup trigger from SBD");
    shell(&lab, "kill -QUIT $(pidof pacemakerd)");
    wait_for("the end of sbd and pacemakerd", TIMEOUT, || gone() && pid(&lab, "sbd").is_none());
}

#[test]
fn startup_and_shutdown_synchronize_with_sbd() {
    check_sbd_sync("reference");
    check_sbd_sync(OURS);
}

/// Replaces attrd with a script that exits at once with this status. The directory is read-only, so
/// an overlay is mounted on it.
fn install_failing_attrd(lab: &Lab, status: u8) {
    let directory = "/usr/lib/pacemaker";
    shell(
        lab,
        &format!(
            "mkdir -p /tmp/p/u /tmp/p/w && {{ test -e /tmp/p/on || mount -t overlay overlay \
             -o lowerdir={directory},upperdir=/tmp/p/u,workdir=/tmp/p/w {directory}; }} && \
             touch /tmp/p/on && rm {directory}/pacemaker-attrd && \
             printf '#!/bin/sh\\nexit {status}\\n' >{directory}/pacemaker-attrd && \
             chmod 755 {directory}/pacemaker-attrd"
        ),
    );
}

/// Delays the controller's start until the log has this text. It needs the overlay of
/// [`install_failing_attrd`].
fn delay_controller_until(lab: &Lab, text: &str) {
    let script = format!(
        "cd /usr/lib/pacemaker; mkdir -p real; test -e real/pacemaker-controld || \
         mv pacemaker-controld real; printf '%s\\n' '#!/bin/sh' \
         'until grep -q \"{text}\" /var/log/pacemaker/pacemaker.log; do sleep 0.2; done' \
         \"exec $PWD/real/pacemaker-controld\" >pacemaker-controld; chmod 755 pacemaker-controld"
    );
    lab.run_in(1, &["sh", "-ec", &script]).unwrap();
}

/// Stops Pacemaker, and starts corosync if it is not running.
fn leave_only_corosync(lab: &Lab) {
    shell(lab, "pacemakerd --shutdown");
    wait_for("the end of pacemakerd", TIMEOUT, || pid(lab, "pacemakerd").is_none());
    shell(lab, "pidof corosync || { setsid corosync -f >/dev/null 2>&1 </dev/null & }");
    let serves = || shell(lab, "corosync-cmapctl -g runtime.votequorum.this_node_id");
    wait_for("corosync", TIMEOUT, || serves().contains("= 1"));
}

/// Starts pacemakerd, and writes its exit status to `/tmp/ended`.
const START_RECORDING_STATUS: &str =
    "(pacemakerd; echo ended with $? >/tmp/ended) >/dev/null 2>&1 </dev/null &";

/// The whole stack shuts down if attrd exits with a fatal error or exceeds the respawn limit.
fn check_fatal_subdaemon_exit(mix: &str) {
    let (lab, _machine) = start_node(mix);
    for (status, message) in [
        (100, "Shutting cluster down because pacemaker-attrd"),
        (1, "Child respawn count exceeded by pacemaker-attrd"),
    ] {
        leave_only_corosync(&lab);
        install_failing_attrd(&lab, status);
        // Otherwise the controller's own fatal exit would race with attrd's 100 respawns.
        delay_controller_until(&lab, message);
        shell(&lab, "rm -f /tmp/ended; : >/var/log/pacemaker/pacemaker.log");
        shell(&lab, START_RECORDING_STATUS);
        // This runs Debian's controller, which cannot work without attrd.
        wait_for("the end", TIMEOUT, || shell(&lab, "cat /tmp/ended") == "ended with 100");
        let log = shell(&lab, "cat /var/log/pacemaker/pacemaker.log");
        assert!(log.contains(message), "{log}");
        assert!(log.contains("Shutting down and staying down after fatal error"), "{log}");
        let respawned = log.matches("Respawning pacemaker-attrd subdaemon").count();
        assert_eq!(respawned, if status == 100 { 0 } else { 100 }, "{log}");
        assert!(pids(&lab).values().all(Option::is_none));
        wait_for("the end of corosync", TIMEOUT, || pid(&lab, "corosync").is_none());
    }
}

tests! {
    a_daemon_that_gives_up_takes_all_down: check_fatal_subdaemon_exit(OURS);
    a_daemon_that_gives_up_takes_all_down_upstream: check_fatal_subdaemon_exit("reference");
}

/// The node reboots when a subdaemon requests a panic, or fails with `PCMK_fail_fast` set. This is
/// not run on upstream, which reboots only through SysRq, and lab nodes have none.
#[test]
fn fatal_failures_end_the_machine() {
    let (lab, _machine) = start_node(OURS);
    for (settings, status) in [("PCMK_fail_fast=no", 101), ("PCMK_fail_fast=yes", 1)] {
        // A rebooted node starts its stack automatically.
        wait_for_ping_reply(&lab, "Pacemaker is running");
        leave_only_corosync(&lab);
        shell(&lab, "rm -f /tmp/p/on");
        install_failing_attrd(&lab, status);
        let before = lab.request(&["leader", "1"]).unwrap();
        // The command fails because it is killed with the node.
        let _ =
            lab.run_in(1, &["sh", "-c", &format!("export {settings}; {START_RECORDING_STATUS}")]);
        wait_for("another life of the node", TIMEOUT, || {
            lab.request(&["leader", "1"]).is_ok_and(|now| now != before)
        });
    }
}

#[test]
fn a_node_may_start_in_standby() {
    for mix in ["reference", OURS, "ours"] {
        let (lab, _machine) = start_node(mix);
        shell(&lab, "pacemakerd --shutdown");
        wait_for("the end of pacemakerd", TIMEOUT, || pid(&lab, "pacemakerd").is_none());
        shell(&lab, &format!("export PCMK_node_start_state=standby; {START_RECORDING_STATUS}"));
        let stands_by = || shell(&lab, "crm_mon -1").contains("Node n1: standby");
        wait_for("standby", TIMEOUT, stands_by);
        shell(&lab, "crm_standby --node n1 --delete");
        wait_for("online", TIMEOUT, || shell(&lab, "crm_mon -1").contains("Online: [ n1 ]"));
    }
}
