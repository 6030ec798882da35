//! Members with full, read-only or slow disks recover a resource and readmit the fenced peer,
//! and none of their daemons exits. A DC whose scheduler cannot use its directory leaves cleanly.

use std::time::Duration;

use lab::{Lab, Mix, Spec};

use crate::support::{light, tests, tree, wait_for};

const TIMEOUT: Duration = Duration::from_secs(180);
const SURVIVORS: [u32; 2] = [1, 2];

/// Moves the state directories to small file systems of their own.
const OWN_DISKS: &str = "set -e; for d in /var/lib/corosync /var/lib/pacemaker; do \
    cp -a $d /tmp/state; mount -t tmpfs -o size=4m disk $d; cp -a /tmp/state/. $d; \
    rm -r /tmp/state; done";
const FULL: &str = "for d in /var/lib/corosync /var/lib/pacemaker; do \
    cat /dev/zero > $d/filler; done 2>/dev/null; true";

tests! {
    full: survivors_stay(FULL);
    read_only: survivors_stay(&inject("error=EROFS"));
    unusable_scheduler_directory: dc_hands_over();
    slow: survivors_stay(&inject("delay_enter=8000000"));
}

/// Makes the calls that commit a write fail or stall. Remounting would be refused while the
/// CIB manager has its journal open.
pub(crate) fn inject(fault: &str) -> String {
    let calls = "fsync,fdatasync,renameat,renameat2";
    format!(
        "for p in $(pidof corosync pacemaker-based pacemaker-schedulerd); do \
         setsid strace -f -qq -o /dev/null -p $p -e trace={calls} -e inject={calls}:{fault} \
         >/dev/null 2>&1 </dev/null & \
         timeout 30 sh -c \"while grep -q 'TracerPid:.0' /proc/$p/status; do sleep 0.1; done\" \
         || exit 1; done"
    )
}

fn shell(lab: &Lab, node: u32, script: &str) -> String {
    lab.run_in(node, &["sh", "-c", script]).unwrap()
}

fn wait_for_status(lab: &Lab, text: &str) {
    let status = || lab.run_in(1, &["crm_mon", "-1"]).unwrap_or_default();
    wait_for(text, TIMEOUT, || status().contains(text));
}

fn survivors_stay(fault: &str) {
    let mut spec = Spec::new(3);
    spec.mix = Mix::parse("ours").unwrap();
    spec.dist = Some(tree());
    let (lab, _machine) = light(spec);
    SURVIVORS.iter().for_each(|node| drop(shell(&lab, *node, OWN_DISKS)));
    lab.start_stack(&[1, 2, 3]).unwrap();
    wait_for_status(&lab, "Online: [ n1 n2 n3 ]");
    let configuration = "<configuration><resources>\
        <primitive id='d' class='ocf' provider='heartbeat' type='Dummy'/></resources><constraints>\
        <rsc_location id='first' rsc='d' node='n3' score='1000'/>\
        <rsc_location id='second' rsc='d' node='n2' score='500'/></constraints></configuration>";
    lab.run_in(1, &["cibadmin", "-M", "-c", "-o", "configuration", "-X", configuration]).unwrap();
    let runs_on = |node: u32| {
        let is_active = || lab.run_in(node, &["test", "-e", "/run/resource-agents/Dummy-d.state"]);
        wait_for(&format!("d on n{node}"), TIMEOUT, || is_active().is_ok());
    };
    runs_on(3);
    let daemons = || {
        let pids = "for d in corosync pacemakerd pacemaker-based pacemaker-controld; do \
            pidof $d | tr ' ' '\\n' | sort -n | head -1; done";
        SURVIVORS.map(|node| shell(&lab, node, pids))
    };
    let before = daemons();
    SURVIVORS.iter().for_each(|node| drop(shell(&lab, *node, fault)));
    // It stays off until the resource has been seen on its second choice.
    lab.run_in(3, &["rm", &format!("{}/autostart/n3", lab::NODE_SHARE)]).unwrap();
    lab.request(&["kill", "3"]).unwrap();
    runs_on(2);
    wait_for("n3 boots", TIMEOUT, || lab.run_in(3, &["true"]).is_ok());
    lab.start_stack(&[3]).unwrap();
    runs_on(3);
    assert_eq!(daemons(), before);
}

/// [CTRL-92] A new scheduler refuses a directory that it cannot write, and pacemakerd then shuts down.
fn dc_hands_over() {
    let mut spec = Spec::new(3);
    spec.mix = Mix::parse("ours").unwrap();
    spec.dist = Some(tree());
    let (lab, _machine) = light(spec);
    lab.start_stack(&[1, 2, 3]).unwrap();
    wait_for_status(&lab, "Online: [ n1 n2 n3 ]");
    let name = shell(&lab, 1, "crmadmin --quiet --dc_lookup");
    let dc: u32 = name.trim().trim_start_matches('n').parse().unwrap();
    let other = dc % 3 + 1;
    let configuration = format!(
        "<configuration><resources><primitive id='d' class='ocf' provider='heartbeat' \
         type='Dummy'/></resources><constraints><rsc_location id='first' rsc='d' node='n{dc}' \
         score='1000'/><rsc_location id='second' rsc='d' node='n{other}' score='500'/>\
         </constraints></configuration>"
    );
    lab.run_in(1, &["cibadmin", "-M", "-c", "-o", "configuration", "-X", &configuration]).unwrap();
    let runs_on = |node| lab.run_in(node, &["test", "-e", "/run/resource-agents/Dummy-d.state"]);
    wait_for("d on the DC", TIMEOUT, || runs_on(dc).is_ok());
    let directory = "/var/lib/pacemaker/pengine";
    let fault = format!("chown root:root {directory}; chmod 755 {directory}");
    shell(&lab, dc, &format!("{fault}; kill -KILL $(pidof pacemaker-schedulerd)"));
    wait_for("d on another node", TIMEOUT, || runs_on(other).is_ok());
    wait_for("pacemakerd exits", TIMEOUT, || lab.run_in(dc, &["pidof", "pacemakerd"]).is_err());
    assert!(runs_on(dc).is_err());
    let history = shell(&lab, other, "stonith_admin --history '*'");
    assert!(history.contains("0 events found"), "{history}");
}
