//! Members with full, read-only or slow disks recover a resource and readmit the fenced peer,
//! and none of their daemons exits.

use crate::dummy_lab::{DummyLab, TIMEOUT};
use crate::support::{tests, wait_for};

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

fn survivors_stay(fault: &str) {
    let lab = DummyLab::start(|lab| {
        SURVIVORS.iter().for_each(|node| drop(lab.sh(*node, OWN_DISKS)));
    });
    lab.add_dummy(3, 2);
    let daemons = || {
        let pids = "for d in corosync pacemakerd pacemaker-based pacemaker-controld; do \
            pidof $d | tr ' ' '\\n' | sort -n | head -1; done";
        SURVIVORS.map(|node| lab.sh(node, pids))
    };
    let before = daemons();
    SURVIVORS.iter().for_each(|node| drop(lab.sh(*node, fault)));
    // It stays off until the resource has been seen on its second choice.
    lab.inner.run_in(3, &["rm", &format!("{}/autostart/n3", lab::NODE_SHARE)]).unwrap();
    lab.inner.request(&["kill", "3"]).unwrap();
    lab.wait_for_dummy(2);
    wait_for("n3 boots", TIMEOUT, || lab.inner.run_in(3, &["true"]).is_ok());
    lab.inner.start_stack(&[3]).unwrap();
    lab.wait_for_dummy(3);
    assert_eq!(daemons(), before);
}
