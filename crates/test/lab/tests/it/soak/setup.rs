//! Builds and starts the soak's cluster.

use std::path::Path;

use lab::{Lab, NODE_SHARE, Spec, format_nodes};

use super::{MEMBERS, REMOTE};
use crate::databases::fixture::{DatabaseLab, wait_until};

/// How many scheduler inputs of each series are kept. A run would not reach the defaults.
pub(super) const SERIES_MAX: u64 = 100;
/// The mount source of a member's file system for state files.
pub(super) const DISK_NAME: &str = "soak-disk";
/// It has room for all recordings and event journals at their caps.
pub(super) const DISK_SIZE: &str = "384M";

const AGENTS: [&str; 4] =
    ["heartbeat:pgsqlms", "heartbeat:IPaddr2", "heartbeat:Dummy", "pacemaker:Dummy"];

pub(super) fn start() -> DatabaseLab {
    let lab = DatabaseLab::boot_empty("soak", spec());
    let files = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/soak");
    for name in ["remote.xml", "usage.sh"] {
        std::fs::copy(files.join(name), lab.inner().dir().share().join(name)).unwrap();
    }
    mount_disks(lab.inner());
    for node in 1..=REMOTE {
        for (name, directory) in [("corosync", "recording"), ("pacemaker", "blackbox")] {
            let line = format!("SYSTOLE_RECORDING=/var/lib/{name}/{directory}");
            lab.ok(node, &format!("echo {line} >>/etc/default/{name}"));
        }
        // The lab runs a copy of pgsqlms, which finds its Perl modules relative to its own path.
        lab.ok(node, "ln -s /usr/lib/ocf/lib /usr/lib/systole-lab/lib");
    }
    lab.install("postgresql");
    lab.start_cluster(&MEMBERS);
    // The remote node needs no repair, so its daemon also starts after each fencing.
    lab.inner().start_stack(&[REMOTE]).unwrap();
    wait_until(|| lab.run(1, "crm_mon -1 | grep -F 'Online: [ n1 n2 n3 n4 n5 ]'"));
    lab.ok(1, "ls /var/lib/corosync/recording/*.flr /var/lib/pacemaker/blackbox/*/*.flr");
    lab.configure("postgresql");
    lab.configure("address");
    lab.ok(1, &format!("cibadmin -M -c -o configuration -x {NODE_SHARE}/remote.xml"));
    lab
}

fn spec() -> Spec {
    let mut spec = Spec::with_remotes(5, 1);
    spec.agents.extend(AGENTS.map(|agent| format!("ocf:{agent}")));
    // All nodes share the host's load average.
    spec.cib.properties.push(("load-threshold".into(), "0%".into()));
    for series in ["input", "warn", "error"] {
        spec.cib.properties.push((format!("pe-{series}-series-max"), SERIES_MAX.to_string()));
    }
    spec
}

/// Moves each member's state files to a file system that a step can fill. It is mounted in the
/// hub's namespace, so it survives the node's power losses and disappears with the lab.
fn mount_disks(lab: &Lab) {
    let script = format!(
        "cd \"$1\"; mv lib initial; mkdir lib; \
         mount -t tmpfs -o size={DISK_SIZE} {DISK_NAME} lib; cp -aT initial lib"
    );
    lab.request(&["kill", &format_nodes(&MEMBERS)]).unwrap();
    for node in MEMBERS {
        let log = lab.pacemaker_log(node);
        let var = log.ancestors().find(|path| path.ends_with("disk/var")).unwrap();
        let mut command = lab.command_on_switch(&["sh", "-ec", &script, "sh"]).unwrap();
        assert!(command.arg(var).status().unwrap().success(), "cannot mount the disk of n{node}");
    }
    lab.request(&["boot", &format_nodes(&MEMBERS)]).unwrap();
}
