//! Our pacemakerd over Debian's daemons: what they find when they start, and what
//! becomes of them when they are killed, hang, or lose their parent.

use std::collections::BTreeMap;
use std::time::Duration;

use lab::mix::{DAEMONS, MEMBERSHIP};
use lab::{Lab, Mix, Spec};

use crate::support::{light, matrix, on_ours, tests, tree, wait_for};

const OURS: &str = "all:pacemakerd=ours";
const PATIENCE: Duration = Duration::from_secs(60);

/// All that pacemakerd starts.
fn started() -> impl Iterator<Item = &'static str> {
    DAEMONS[MEMBERSHIP.len() + 1..].iter().map(|daemon| daemon.name)
}

fn node(mix: &str) -> (Lab, lab::layout::MachineLock) {
    let mut spec = Spec::new(1);
    spec.mix = Mix::parse(mix).unwrap();
    spec.dist = (mix != "reference").then(tree);
    let (lab, machine) = light(spec);
    lab.start_stack(&[1]).unwrap();
    (lab, machine)
}

fn say(lab: &Lab, script: &str) -> String {
    lab.run_in(1, &["sh", "-c", script]).unwrap_or_else(|why| why).trim().to_owned()
}

/// A daemon's process. While it forks, the lowest number is its own.
fn pid(lab: &Lab, daemon: &str) -> Option<u32> {
    // An error is nobody, and has numbers in it.
    let pids = lab.run_in(1, &["pidof", daemon]).ok()?;
    pids.split_whitespace().filter_map(|pid| pid.parse().ok()).min()
}

fn pids(lab: &Lab) -> BTreeMap<&'static str, Option<u32>> {
    started().map(|daemon| (daemon, pid(lab, daemon))).collect()
}

/// What a daemon was given: user, limits, environment, session, descriptors.
fn inherited(lab: &Lab, daemon: &str) -> String {
    let script = format!(
        "cd /proc/$(pidof {daemon} | tr ' ' '\\n' | sort -n | head -1) && \
         tr '\\0' '\\n' <environ | sort && \
         grep -E '^(Uid|Gid|Groups|CapInh|CapPrm|CapBnd|NoNewPrivs|SigBlk|Umask)' status && \
         cat oom_score_adj limits && readlink cwd fd/0 fd/1 fd/2 && \
         awk '{{ print ($1 == $6), $19, $41 }}' stat"
    );
    say(lab, &script)
}

#[test]
fn daemons_find_what_debians_gives_them() {
    let all = |mix| {
        let (lab, _machine) = node(mix);
        started().map(|daemon| (daemon, inherited(&lab, daemon))).collect::<Vec<_>>()
    };
    let (debians, ours) = (all("reference"), all(OURS));
    for ((daemon, theirs), (_, ours)) in debians.iter().zip(&ours) {
        assert!(theirs.contains("PCMK_cluster_type=corosync"), "{daemon}: {theirs}");
        assert_eq!(ours, theirs, "{daemon}");
    }
}

#[test]
fn killed_hung_and_orphaned_daemons_are_looked_after() {
    let (lab, _machine) = node(OURS);
    for daemon in started() {
        let before = pid(&lab, daemon);
        say(&lab, &format!("kill -9 {}", before.unwrap()));
        wait_for(daemon, PATIENCE, || pid(&lab, daemon).is_some_and(|now| Some(now) != before));
    }
    // The controller ends when it loses the others; then all is calm.
    let settled = || say(&lab, "crm_mon -1").contains("Online: [ n1 ]");
    wait_for("the node online again", PATIENCE, settled);

    // Its parent dies: nobody else notices, and the next one goes on with them.
    let before = pids(&lab);
    say(&lab, "kill -9 $(pidof pacemakerd)");
    assert_eq!(pids(&lab), before);
    say(&lab, "setsid pacemakerd >/dev/null 2>&1 </dev/null &");
    let runs = || say(&lab, "timeout 5 crmadmin -P").contains("Pacemaker is running");
    wait_for("pacemakerd", PATIENCE, runs);
    assert_eq!(pids(&lab), before);

    // All hang at once: each is replaced after five questions in vain.
    for hung in before.values().flatten() {
        say(&lab, &format!("kill -STOP {hung}"));
    }
    wait_for("successors of daemons that hang", 2 * PATIENCE, || {
        pids(&lab).iter().all(|(daemon, now)| now.is_some() && *now != before[daemon])
    });
    wait_for("the node online again", PATIENCE, settled);
    assert!(say(&lab, "corosync-cfgtool -H 2>&1").contains("Could not shutdown"));
    say(&lab, "pacemakerd --shutdown");
    assert!(pids(&lab).values().all(Option::is_none));
    wait_for("the end of pacemakerd", PATIENCE, || pid(&lab, "pacemakerd").is_none());
}

#[test]
fn an_attribute_manager_that_dies_during_a_shutdown_is_respawned() {
    let (lab, _machine) = node(OURS);
    let timeout = Duration::from_secs(60);
    wait_for("the node", timeout, || say(&lab, "crm_mon -1").contains("Online: [ n1 ]"));
    // The paused controller keeps the shutdown at its first step.
    say(&lab, "kill -STOP $(pidof pacemaker-controld); kill $(pidof pacemakerd)");
    pinged(&lab, "shutting down");
    let before = pid(&lab, "pacemaker-attrd");
    say(&lab, "kill -9 $(pidof pacemaker-attrd)");
    let is_respawned = || say(&lab, "attrd_updater -n test -U 1 && echo done") == "done";
    wait_for("a new attribute manager", timeout, is_respawned);
    assert_ne!(pid(&lab, "pacemaker-attrd"), before);
    say(&lab, "kill -CONT $(pidof pacemaker-controld)");
    wait_for("the end of pacemakerd", timeout, || pid(&lab, "pacemakerd").is_none());
    // After a fatal error of the controller, pacemakerd would have stopped Corosync too.
    assert!(pid(&lab, "corosync").is_some());
}

#[test]
fn a_panic_ends_the_machine() {
    let (lab, _machine) = node(OURS);
    let before = lab.order(&["leader", "1"]).unwrap();
    // Whoever runs this command goes down with the node.
    let _ = lab.run_in(1, &["sh", "-c", "kill -QUIT $(pidof pacemakerd); sleep 30"]);
    wait_for("another life of the node", PATIENCE, || {
        lab.order(&["leader", "1"]).is_ok_and(|now| now != before)
    });
}

/// `PCMK_panic_action`. The kernel does not crash for a node of the lab, which begins
/// another life then, too.
#[test]
fn the_machine_ends_as_it_was_told() {
    let (lab, _machine) = node(OURS);
    for (action, comes_back) in [("sync-reboot", true), ("crash", true), ("off", false)] {
        pinged(&lab, "Pacemaker is running");
        with_corosync_alone(&lab);
        let before = lab.order(&["leader", "1"]).unwrap();
        say(&lab, &format!("export PCMK_panic_action={action}; {WATCHED}"));
        pinged(&lab, "Pacemaker is running");
        // Whoever runs this command goes down with the node.
        let _ = lab.run_in(1, &["sh", "-c", "kill -QUIT $(pidof pacemakerd); sleep 30"]);
        wait_for(&format!("what follows {action}"), PATIENCE, || {
            match lab.order(&["leader", "1"]) {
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

/// A process that is sbd as far as anybody can see, and does nothing: there is no
/// watchdog here. The node's programs cannot be written, so a layer goes over them.
const SBD: &str = "mkdir -p /tmp/o/u /tmp/o/w && \
    mount -t overlay overlay -o lowerdir=/usr/sbin,upperdir=/tmp/o/u,workdir=/tmp/o/w /usr/sbin && \
    cp /usr/bin/sleep /usr/sbin/sbd; setsid /usr/sbin/sbd 1000 >/dev/null 2>&1 </dev/null &";
const START: &str = "SBD_SYNC_RESOURCE_STARTUP=yes setsid pacemakerd >/dev/null 2>&1 </dev/null &";

/// Waits until a ping says that.
fn pinged(lab: &Lab, wanted: &str) {
    wait_for(wanted, PATIENCE, || say(lab, "timeout 5 crmadmin -P").contains(wanted));
}

/// The walk of a node with sbd: nothing before it asks, no end before it knows.
fn sbd_comes_first_and_last(mix: &str) {
    let (lab, _machine) = node(mix);
    let gone = || pid(&lab, "pacemakerd").is_none();
    say(&lab, "pacemakerd --shutdown");
    wait_for("the end of pacemakerd", PATIENCE, gone);
    say(&lab, SBD);
    wait_for("sbd", PATIENCE, || pid(&lab, "sbd").is_some());
    say(&lab, START);
    pinged(&lab, "Waiting for startup trigger from SBD");
    assert!(pids(&lab).values().all(Option::is_none));
    say(&lab, "crmadmin -P -i sbd");
    pinged(&lab, "Pacemaker is running");
    wait_for("all daemons", PATIENCE, || pids(&lab).values().all(Option::is_some));
    say(&lab, "kill $(pidof pacemakerd)");
    pinged(&lab, "shut down (reporting to SBD)");
    assert!(pids(&lab).values().all(Option::is_none));
    say(&lab, "crmadmin -P -i sbd");
    wait_for("the end of pacemakerd", PATIENCE, gone);

    // A panic goes by sbd, whose end fires the watchdog; here is none.
    say(&lab, START);
    pinged(&lab, "Waiting for startup trigger from SBD");
    say(&lab, "kill -QUIT $(pidof pacemakerd)");
    wait_for("the end of sbd and pacemakerd", PATIENCE, || gone() && pid(&lab, "sbd").is_none());
}

#[test]
fn sbd_is_heard_before_the_start_and_after_the_end() {
    sbd_comes_first_and_last("reference");
    sbd_comes_first_and_last(OURS);
}

/// Puts a program in the place of the attribute manager that ends at once with this
/// status, over the node's own, which cannot be written.
fn attrd_ends_with(lab: &Lab, status: u8) {
    let folder = "/usr/lib/pacemaker";
    say(
        lab,
        &format!(
            "mkdir -p /tmp/p/u /tmp/p/w && {{ test -e /tmp/p/on || mount -t overlay overlay \
             -o lowerdir={folder},upperdir=/tmp/p/u,workdir=/tmp/p/w {folder}; }} && \
             touch /tmp/p/on && rm {folder}/pacemaker-attrd && \
             printf '#!/bin/sh\\nexit {status}\\n' >{folder}/pacemaker-attrd && \
             chmod 755 {folder}/pacemaker-attrd"
        ),
    );
}

/// Stops the resource manager; the membership daemon runs, or runs again.
fn with_corosync_alone(lab: &Lab) {
    say(lab, "pacemakerd --shutdown");
    wait_for("the end of pacemakerd", PATIENCE, || pid(lab, "pacemakerd").is_none());
    say(lab, "pidof corosync || { setsid corosync -f >/dev/null 2>&1 </dev/null & }");
    let serves = || say(lab, "corosync-cmapctl -g runtime.votequorum.this_node_id");
    wait_for("corosync", PATIENCE, || serves().contains("= 1"));
}

/// Has pacemakerd write down its status when it ends.
const WATCHED: &str = "(pacemakerd; echo ended with $? >/tmp/ended) >/dev/null 2>&1 </dev/null &";

/// The walk of a node whose attribute manager cannot run.
fn what_gives_up_takes_all_down(mix: &str) {
    let (lab, _machine) = node(mix);
    for (status, why) in [
        (100, "Shutting cluster down because pacemaker-attrd"),
        (1, "Child respawn count exceeded by pacemaker-attrd"),
    ] {
        with_corosync_alone(&lab);
        attrd_ends_with(&lab, status);
        say(&lab, "rm -f /tmp/ended; : >/var/log/pacemaker/pacemaker.log");
        say(&lab, WATCHED);
        // With Debian's controller, which does not do without attributes.
        wait_for("the end", PATIENCE, || say(&lab, "cat /tmp/ended") == "ended with 100");
        let log = say(&lab, "cat /var/log/pacemaker/pacemaker.log");
        assert!(log.contains(why), "{log}");
        assert!(log.contains("Shutting down and staying down after fatal error"), "{log}");
        let respawned = log.matches("Respawning pacemaker-attrd subdaemon").count();
        assert_eq!(respawned, if status == 100 { 0 } else { 100 }, "{log}");
        assert!(pids(&lab).values().all(Option::is_none));
        wait_for("the end of corosync", PATIENCE, || pid(&lab, "corosync").is_none());
    }
}

tests! {
    a_daemon_that_gives_up_takes_all_down: what_gives_up_takes_all_down(OURS);
    a_daemon_that_gives_up_takes_all_down_upstream: what_gives_up_takes_all_down("reference");
}

/// A machine ends by a daemon's order, and by its failure where nothing may fail. The
/// reference knows the kernel's emergency keys alone, which nodes of the lab have not.
#[test]
fn fatal_failures_end_the_machine() {
    let (lab, _machine) = node(OURS);
    for (settings, status) in [("PCMK_fail_fast=no", 101), ("PCMK_fail_fast=yes", 1)] {
        // A node that comes back starts its stack by itself.
        pinged(&lab, "Pacemaker is running");
        with_corosync_alone(&lab);
        say(&lab, "rm -f /tmp/p/on");
        attrd_ends_with(&lab, status);
        let before = lab.order(&["leader", "1"]).unwrap();
        // Whoever runs this command goes down with the node.
        let _ = lab.run_in(1, &["sh", "-c", &format!("export {settings}; {WATCHED}")]);
        wait_for("another life of the node", PATIENCE, || {
            lab.order(&["leader", "1"]).is_ok_and(|now| now != before)
        });
    }
}

#[test]
fn a_node_may_start_in_standby() {
    for mix in ["reference", OURS, "ours"] {
        let (lab, _machine) = node(mix);
        say(&lab, "pacemakerd --shutdown");
        wait_for("the end of pacemakerd", PATIENCE, || pid(&lab, "pacemakerd").is_none());
        say(&lab, &format!("export PCMK_node_start_state=standby; {WATCHED}"));
        let stands_by = || say(&lab, "crm_mon -1").contains("Node n1: standby");
        wait_for("standby", PATIENCE, stands_by);
        say(&lab, "crm_standby --node n1 --delete");
        wait_for("online", PATIENCE, || say(&lab, "crm_mon -1").contains("Online: [ n1 ]"));
    }
}
