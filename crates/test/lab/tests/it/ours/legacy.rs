//! Runs Systole's corosync with Corosync 1.x configuration files, under Debian's Pacemaker.

use std::time::Duration;

use lab::{Mix, Spec};

use crate::support::{assert_passed, light, options, tree, wait_for};

const TIMEOUT: Duration = Duration::from_secs(60);

/// The configuration from CentOS 6 how-tos, including `bindnetaddr`.
const MULTICAST: &str = "
# Please read the corosync.conf.5 manual page
compatibility: whitetank

totem {
        version: 2
        secauth: on
        threads: 0
        interface {
                ringnumber: 0
                bindnetaddr: 10.{net}.0.0
                mcastaddr: 226.94.1.1
                mcastport: 5405
                ttl: 1
        }
}

logging {
        fileline: off
        to_stderr: no
        to_logfile: yes
        to_syslog: yes
        logfile: /var/log/cluster/corosync.log
        debug: off
        timestamp: on
        logger_subsys {
                subsys: AMF
                debug: off
        }
}

amf {
        mode: disabled
}

aisexec {
        user: root
        group: root
}
";

/// The Pacemaker plugin's file in `service.d`.
const PLUGIN: &str = "service {
        # Load the Pacemaker Cluster Resource Manager
        name: pacemaker
        ver: 0
}
";

const MEMBER_LIST: &str = "
totem {
        version: 2
        secauth: off
        token: 1000
        interface {
                member {
                        memberaddr: 10.{net}.0.1
                }
                member {
                        memberaddr: 10.{net}.0.2
                }
                member {
                        memberaddr: 10.{net}.0.3
                }
                ringnumber: 0
                bindnetaddr: 10.{net}.0.0
                mcastport: 5405
                ttl: 1
        }
        transport: udpu
}

logging {
        to_logfile: yes
        logfile: /var/log/cluster/corosync.log
        timestamp: on
}

service {
        name: pacemaker
        ver: 1
}
";

const FAIL_OVER: &str = "
title    an installation of Corosync 1.x runs a service; its node is killed and fenced; the service starts elsewhere
nodes    3
resource dummy ocf:heartbeat:Dummy

start all
within 60s quorate all
within 60s view all
within 60s active dummy
name victim = holder(dummy)
kill $victim
within 60s fenced $victim
within 60s active dummy on rest($victim)
within 60s up $victim
within 60s view all
within 60s quorate all
within 60s agree all
";

fn fails_over(files: &[(&str, &str)]) {
    let mut options = options();
    options.mix = Mix::parse("all:corosync=ours").unwrap();
    options.dist = Some(tree());
    options.files = files.iter().map(|(path, text)| ((*path).into(), (*text).into())).collect();
    let outcome = lab::run_text(FAIL_OVER, &options).unwrap();
    assert_passed(&outcome);
    assert_eq!(outcome.audit_table.matches(" ours ").count(), 3, "{}", outcome.audit_table);
}

#[test]
fn a_multicast_file_with_keys_and_the_plugin() {
    fails_over(&[
        ("/etc/corosync/corosync.conf", MULTICAST),
        ("/etc/corosync/service.d/pcmk", PLUGIN),
    ]);
}

#[test]
fn a_member_list_without_a_nodelist() {
    fails_over(&[("/etc/corosync/corosync.conf", MEMBER_LIST)]);
}

/// With `ver: 0`, Corosync starts Pacemaker and also shuts it down cleanly, so the node is not
/// fenced.
#[test]
fn a_stop_of_corosync_stops_pacemaker_first() {
    let file = |path: &str, text: &str| (path.to_owned(), text.to_owned());
    let mut spec = Spec::new(3);
    spec.mix = Mix::parse("all:corosync=ours").unwrap();
    spec.dist = Some(tree());
    spec.files = vec![
        file("/etc/corosync/corosync.conf", MULTICAST),
        file("/etc/corosync/service.d/pcmk", PLUGIN),
    ];
    let (lab, _machine) = light(spec);
    lab.start_stack(&[1, 2, 3]).unwrap();
    let status = || lab.run_in(2, &["crm_mon", "-1"]).unwrap_or_default();
    wait_for("all nodes online", TIMEOUT, || status().contains("Online: [ n1 n2 n3 ]"));
    lab.run_in(1, &["sh", "-c", "kill $(pidof corosync)"]).unwrap();
    let runs = |program: &str| lab.run_in(1, &["pidof", program]).is_ok();
    wait_for("the end of corosync", TIMEOUT, || !runs("corosync"));
    assert!(!runs("pacemakerd") && !runs("pacemaker-controld"));
    wait_for("n1 offline", TIMEOUT, || status().contains("OFFLINE: [ n1 ]"));
    let fenced = lab.run_in(2, &["stonith_admin", "--history", "n1"]).unwrap();
    assert!(!status().contains("UNCLEAN") && !fenced.contains(" of n1 "), "{fenced}");
    lab.run_in(1, &["true"]).expect("n1 has kept its power");
}
