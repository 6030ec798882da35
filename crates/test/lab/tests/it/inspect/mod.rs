//! `systole why`, `timeline` and `check` on real nodes.

mod browser;
mod check;
mod fixture;
mod web;

use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Command;

use fixture::InspectedCluster;
use lab::{NET, NODE_SHARE};

use crate::support::compiled;

#[test]
fn why_and_the_timeline_explain_a_failover() {
    let cluster = InspectedCluster::start("ours", |_| {});
    cluster.shows(
        "systole why db",
        &["db is running on n3", "<rsc_location id=\"shop-on-n3\"", "Next step"],
    );
    let before = cluster.sh(1, "date +%s").trim().to_owned();
    cluster.fail_n3();

    // The daemons write their logs and saved inputs in the background.
    cluster.until("systole timeline | sed -n '/is lost/,$p'", "Result of start of web");
    cluster.until("systole why web --at now", "will move");
    let failover = [
        "Cause: Node n3 is lost",
        "Result of fencing n3: OK",
        "took",
        "Result of start of web",
        "No answer from n3",
    ];
    cluster.shows("systole timeline", &failover);
    cluster.shows("systole why web --at now", &["web was running on n3", "n3 will be fenced"]);
    cluster.shows("systole why", &["Node n3 is offline"]);
    cluster.shows(
        "systole why web --at now --verbose",
        &["web was running on n3 and will move", "Cause for n3", "<node_state id=\"3\""],
    );
    cluster.shows(
        "systole why n3 --timeout 60",
        &["n3 is offline", "n3 was fenced (off)", "no longer part of the cluster"],
    );
    cluster.shows(&format!("systole why db --at @{before}"), &["will start on n3"]);
    cluster.shows("systole why db --at '1 day ago'", &["no saved scheduler input"]);
    assert_eq!(cluster.json("systole why --json shop")["answers"][1]["subject"], "web");
    assert!(cluster.json("systole timeline --json")["unanswered"]["n3"].is_string());

    for node in [1, 2] {
        cluster.sh(
            node,
            "cd /var/log/pacemaker; gzip < pacemaker.log > pacemaker.log.1.gz; : > pacemaker.log",
        );
    }
    cluster.shows(
        "systole timeline --since '1 hour ago'",
        &["is the DC", "Configuration change", "Node n3 is lost"],
    );

    // The journal needs no log, and a damaged record costs only itself.
    let journal = "/var/lib/pacemaker/events/pacemaker-controld.events";
    cluster
        .sh(1, &format!("printf '####' | dd of={journal} bs=1 seek=30 conv=notrunc status=none"));
    for node in [1, 2] {
        cluster.sh(node, "rm /var/log/pacemaker/pacemaker.log.1.gz");
    }
    cluster.shows(
        "systole timeline --list",
        &[
            "Cause: Node n3 is lost. n3 was fenced",
            "web was down for",
            "controld.events is damaged",
        ],
    );

    cluster.sh(2, "kill -STOP $(pidof pacemakerd)");
    cluster.shows("systole timeline --timeout 3", &["No answer from n2: the query timed out"]);
    for command in ["timeline", "check", "why db --at now"] {
        let member = "setpriv --reuid nobody --regid haclient --clear-groups";
        cluster.shows(&format!("{member} systole {command}"), &["only root and hacluster"]);
    }
}

#[test]
fn an_upstream_node_is_named_and_not_disturbed() {
    let cluster = InspectedCluster::start("n1=ours,n2=ours,n2:corosync=reference", |_| {});
    let timeline = cluster.json("systole timeline --json");
    assert_eq!(
        timeline["unanswered"],
        serde_json::json!({"n3": "its Pacemaker is stopped, or does not support queries"})
    );
    cluster.shows("systole check", &["[no-answer]: n3"]);
    cluster.lab.audit().unwrap();
}

#[test]
fn check_finds_what_differs_between_nodes() {
    let cluster = InspectedCluster::start("ours", |cluster| {
        std::fs::copy(
            compiled("clock", &["-shared", "-fPIC"]),
            cluster.lab.dir().share().join("clock.so"),
        )
        .unwrap();
        cluster.sh(2, &format!("echo LD_PRELOAD={NODE_SHARE}/clock.so >> /etc/default/pacemaker"));
    });
    cluster.until("corosync-cfgtool -n | grep -c ' connected'", "4");
    assert_eq!(cluster.sh(1, "crm_resource --wait 2>&1").trim(), "");
    cluster.shows(
        "systole check; echo $?",
        &["If n3 failed now, nothing would stop; db, web would move", "No problems found.\n0"],
    );

    let agent = "/usr/lib/ocf/resource.d/heartbeat/Dummy";
    let fill = "mount -t tmpfs -o size=1m none /var/lib/corosync; head -c 1000k /dev/zero > \
         /var/lib/corosync/fill";
    for (fault, finding) in [
        (
            "sed -i 's/token: 3000/token: 4000/' /etc/corosync/corosync.conf",
            "totem.token is 3000 on n1, n3; 4000 on n2",
        ),
        (
            "echo x >> /etc/corosync/authkey",
            "[key-differs]: The Corosync key differs between the nodes: one version on n1, n3;",
        ),
        (&format!("echo >> {agent}"), "[agent-differs]: The agent ocf:heartbeat:Dummy"),
        (
            &format!("rm {agent}"),
            "[agent-missing]: The agent ocf:heartbeat:Dummy is not installed on n2",
        ),
        ("echo 30 > /run/lab-clock", "[clock-skew]: The clock of n2"),
        (fill, "[disk-full]: The file system of /var/lib/corosync on n2 is 98% full"),
        (
            "echo '}' >> /etc/corosync/corosync.conf",
            "[unreadable]: n2: /etc/corosync/corosync.conf",
        ),
    ] {
        cluster.sh(2, fault);
        cluster.shows("systole check", &[finding]);
    }
    cluster.sh(2, &format!("ip address del 10.{NET}.1.2/24 dev eth0"));
    cluster.until("systole check", "[link-down]: n1 has lost link 1 to n2");

    // Only the fence agent knows that it has no port named "elsewhere".
    cluster.sh(
        1,
        "crm_resource -r fencing -p pcmk_host_check -v dynamic-list; crm_resource -r fencing \
         -p pcmk_host_map -v n2:elsewhere",
    );
    cluster.until(
        "systole check | grep -o 'No device can fence n.' | xargs -I{} printf '[%s]' {} | \
         sed 's/.*/<&>/'",
        "<[No device can fence n2]>",
    );

    for node in ["3", "2", "1"] {
        cluster.lab.request(&["kill", node]).unwrap();
    }
    cluster.lab.request(&["boot", "1"]).unwrap();
    cluster.until("systole check", "[no-dc]");
}

#[test]
fn check_reads_the_header_of_an_sbd_disk() {
    let cluster = InspectedCluster::start("ours", |_| {});
    let disk = loop_device(&cluster.lab.dir().share().join("disk"));
    let number = disk.metadata().unwrap().rdev();
    let (major, minor) = (libc::major(number), libc::minor(number));
    let copy = cluster.lab.dir().share().join("sbd");
    let package = lab::remote::sbd_package().unwrap();
    assert!(Command::new("cp").arg("-aT").args([package, copy]).status().unwrap().success());
    cluster.sh(1, &format!(
        "cp -a {NODE_SHARE}/sbd/usr/sbin {NODE_SHARE}/sbd/usr/lib /usr; \
         cibadmin -Q > /run/saved.xml; echo SBD_DEVICE=/run/disk0 > /run/sbd.conf; mknod /run/disk0 b {major} {minor}"
    ));
    let check = "systole check -x /run/saved.xml --sbd-config /run/sbd.conf";
    cluster.shows(check, &["/run/disk0 has no readable header"]);
    cluster.shows(
        &format!("sbd -d /run/disk0 -1 60 -4 90 create && {check}"),
        &[
            "(1m30s) is less than twice sbd's watchdog timeout (1m)",
            "less than 1.2 times the msgwait",
        ],
    );
}

/// sbd needs a block device. The kernel detaches this one when the returned file is closed.
fn loop_device(image: &Path) -> File {
    File::create(image).unwrap().set_len(8 << 20).unwrap();
    let attached = Command::new("losetup").args(["--find", "--show"]).arg(image).output().unwrap();
    let path = String::from_utf8(attached.stdout).unwrap();
    let device = File::open(path.trim()).expect("a free loop device");
    assert!(Command::new("losetup").args(["--detach", path.trim()]).status().unwrap().success());
    device
}

#[test]
fn failed_fencing_and_a_shutdown_are_explained() {
    let cluster = InspectedCluster::start("ours", |_| {});
    cluster.sh(1, "crm_resource -r fencing -p pcmk_host_list -v n1,n2; crm_resource --wait");
    cluster.lab.request(&["kill", "3"]).unwrap();
    cluster.until("systole why web", "stonith_admin --confirm n3");
    cluster.until("systole timeline", "has not finished. Cause: Node n3 is lost");
    cluster.sh(1, "stonith_admin --confirm n3");
    cluster.until("systole timeline", "The last failover took");
    cluster.shows("systole why n3", &["n3 was confirmed to be down"]);
    cluster.lab.request(&["stop", "2"]).unwrap();
    cluster.until("systole timeline", "Cause: Node n2 is shutting down");
    cluster.sh(1, "kill -STOP $(pidof corosync)");
    cluster.shows("systole why web", &["the local Corosync does not respond"]);
}
