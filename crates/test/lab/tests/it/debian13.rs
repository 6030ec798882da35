//! Systole with Pacemaker 3: Debian 13 has 3.0.0, and Debian unstable has 3.0.2 or later.

mod tls;
mod tools;

use lab::{Kind, Mix, Spec, Suite};

use crate::guides::cluster::{Cluster, NODES, TIMEOUT, share_built, with_a_service};
use crate::guides::migrate_cluster_made_by_pcs;
use crate::support::{assert_passed, matrix, options, scenario, tree, wait_for};
use crate::swap::debians;

matrix! {
    run on_debian_13;
    mixes {
        our_stack: "ours",
        our_stack_on_one_node: "n1=ours",
        our_corosync: ours("corosync"),
        our_supervisor: ours("pacemakerd"),
        our_cib_manager: ours("pacemaker-based"),
        our_fencer: ours("pacemaker-fenced"),
        our_executor: ours("pacemaker-execd"),
        our_attribute_manager: ours("pacemaker-attrd"),
        our_scheduler: ours("pacemaker-schedulerd"),
        our_controller: ours("pacemaker-controld"),
        debians_corosync: debians("corosync"),
        debians_supervisor: debians("pacemakerd"),
        debians_cib_manager: debians("pacemaker-based"),
        debians_fencer: debians("pacemaker-fenced"),
        debians_executor: debians("pacemaker-execd"),
        debians_attribute_manager: debians("pacemaker-attrd"),
        debians_scheduler: debians("pacemaker-schedulerd"),
        debians_controller: debians("pacemaker-controld"),
    }
    files { full_node_killed: "03-node-killed.scn", }
}

// These use the IPC header of 3.0.1 in both directions.
matrix! {
    run on_unstable;
    mixes {
        unstable_our_stack_on_one_node: "n1=ours",
        unstable_our_cib_manager: ours("pacemaker-based"),
        unstable_our_controller: ours("pacemaker-controld"),
        unstable_debians_controller: debians("pacemaker-controld"),
    }
    files { full_node_killed: "03-node-killed.scn", }
}

fn ours(daemon: &str) -> String {
    format!("all:{daemon}=ours")
}

fn on_debian_13(file: &str, mix: &str) {
    run(file, mix, None, "trixie");
}

fn on_unstable(file: &str, mix: &str) {
    run(file, mix, None, "sid");
}

fn run(file: &str, mix: &str, upgrade: Option<&str>, suites: &str) {
    let mut options = options();
    (options.kind, options.suites, options.dist) = (Kind::Full, suites.into(), Some(tree()));
    options.mix = Mix::parse(mix).unwrap();
    options.upgrade = upgrade.map(|mix| Mix::parse(mix).unwrap());
    assert_passed(&lab::run_file(&scenario(file), &options).unwrap());
}

#[test]
#[ignore = "long: migrates three nodes with systemd and rolls them back"]
fn packages_migrate_full_nodes_made_by_pcs_and_roll_back() {
    let mut spec = Spec::new(3);
    spec.suites = Suite::Trixie.on_all(3);
    migrate_cluster_made_by_pcs(spec, 1, |node| format!("n{node}"));
}

#[test]
fn full_debian_12_cluster_is_migrated_raised_and_joined_by_pacemaker_3() {
    run("upgrade/05-pacemaker-3.scn", "reference", Some("ours"), "n3=trixie");
}

fn boot(mut spec: Spec, suite: Suite, mix: &str) -> Cluster {
    (spec.suites, spec.dist) = (suite.on_all(spec.nodes), Some(tree()));
    spec.mix = Mix::parse(mix).unwrap();
    Cluster::boot_as(Kind::Full, spec)
}

/// [FL-6]
#[test]
fn full_node_with_an_empty_cib_does_not_lower_the_feature_set() {
    let cluster = boot(with_a_service(2), Suite::Trixie, "ours");
    cluster.run(1, r#"sed -i 's/ crm_feature_set="[^"]*"//; s/<cib /<cib crm_feature_set="3.20.5" /' /var/lib/pacemaker/cib/cib.xml"#);
    cluster.run(2, "rm /var/lib/pacemaker/cib/*");
    cluster.lab.start_stack(&[1, 2]).unwrap();
    cluster.wait_for_status(2, "Started n");
    cluster.run(2, "grep 'Restoring the cluster.s feature set' /var/log/pacemaker/pacemaker.log");
    for node in cluster.nodes() {
        cluster.run(node, "cibadmin --query --xpath \"/cib[@crm_feature_set='3.20.5']\"");
    }
}

#[test]
fn full_node_refuses_to_start_dlm_with_fencing_enabled_false() {
    let node = boot(Spec::new(1), Suite::Trixie, "ours");
    // The directory simulates the DLM kernel module, which a container cannot load.
    let script = format!(
        "export CIB_file=cib.xml OCF_ROOT=/usr/lib/ocf OCF_RESOURCE_INSTANCE=dlm OCF_RESKEY_daemon=false
         cibadmin --empty >cib.xml
         crm_attribute --name fencing-enabled --update false
         mount -t tmpfs none /sys/kernel
         mkdir -p /sys/kernel/config/dlm
         ln -sf true /usr/bin/mount
         OCF_RESKEY_crm_feature_set=3.20.5 {}/usr/lib/ocf/resource.d/pacemaker/controld start",
        crate::support::tree_in_nodes(&node.lab)
    );
    let refusal = node.try_run(1, &script).unwrap_err();
    assert!(refusal.contains("DLM requires fencing, but fencing-enabled is false"), "{refusal}");
}

#[test]
fn packages_let_full_nodes_run_sbd_and_the_fencing_helper_of_dlm() {
    let mut spec = with_a_service(3);
    spec.cib.properties.push(("stonith-watchdog-timeout".into(), "60".into()));
    let cluster = boot(spec, Suite::Trixie, "reference");
    let debs = share_built(&cluster.lab, "SYSTOLE_DEBIAN13_PACKAGES");
    for node in NODES {
        cluster.run(node, &format!("apt-get install -y --no-install-recommends {debs}/*.deb"));
    }
    for node in NODES {
        // sbd must not be able to reset the host.
        cluster.run(node, "test ! -w /proc/sysrq-trigger");
        let settings = "SBD_PACEMAKER=yes SBD_WATCHDOG_DEV=/dev/null SBD_WATCHDOG_TIMEOUT=30 \
                        SBD_SYNC_RESOURCE_STARTUP=yes SBD_MOVE_TO_ROOT_CGROUP=no SBD_OPTS=-v";
        cluster.run(node, &format!("printf '%s\\n' {settings} >/etc/default/sbd"));
        cluster.run(node, "systemctl enable sbd; systemctl start --no-block corosync pacemaker");
    }
    cluster.wait_for_status(1, "Online: [ n1 n2 n3 ]");
    cluster.run(1, "crm_attribute --name have-watchdog --query --quiet | grep -x true");
    for node in NODES {
        let is_healthy = "journalctl -u sbd | grep 'Node state: online'";
        wait_for("sbd to read the CIB", TIMEOUT, || cluster.try_run(node, is_healthy).is_ok());
    }
    cluster.assert_runs_systole(1);
    // Debian 13's helper loads a library that Debian 13 lacks, and so fails on either stack.
    cluster.run(1, "cd /usr/lib/x86_64-linux-gnu; ln -s libstonithd.so.56 libstonithd.so.26");
    cluster.run(1, "dlm_stonith -n 3");
    cluster.run(1, "stonith_admin --history n3 | grep 'reboot of n3 successful'");
    cluster.run(2, "systemctl stop pacemaker corosync; ! systemctl is-failed sbd");
}

#[test]
fn full_nodes_erase_transient_attributes_with_either_dc_and_writer() {
    for mix in ["all:pacemaker-attrd=ours", "all:pacemaker-controld=ours", "n1=ours,n2=ours"] {
        let cluster = boot(with_a_service(3), Suite::Sid, mix);
        cluster.lab.start_stack(&NODES).unwrap();
        let is_stored = |on: u32, of: u32| {
            let path = format!("//node_state[@uname='n{of}']//nvpair[@name='mark']");
            cluster.try_run(on, &format!("cibadmin --query --xpath \"{path}\"")).is_ok()
        };
        // Each node leaves once, so the DC and the writer do too.
        for node in NODES {
            let other = node % 3 + 1;
            cluster.wait_for_status(other, "Online: [ n1 n2 n3 ]");
            for marked in [node, other] {
                cluster.run(marked, "attrd_updater --name mark --update 1");
                wait_for("the attribute", TIMEOUT, || is_stored(other, marked));
            }
            cluster.lab.request(&["stop", &node.to_string()]).unwrap();
            wait_for(&format!("the erasure on {mix}"), TIMEOUT, || !is_stored(other, node));
            assert!(is_stored(other, other), "{mix}");
            cluster.lab.start_stack(&[node]).unwrap();
        }
    }
}

#[test]
fn full_node_exchanges_multipart_messages_with_upstream() {
    // Random values do not compress, so the CIB needs many parts of 128 KiB.
    let script = r#"
        for n in $(seq 2000); do
            echo "<nvpair id='p$n' name='p$n' value='$(head -c 750 /dev/urandom | base64 -w0)'/>"
        done >pairs
        (echo '<meta_attributes id="large">'; cat pairs; echo '</meta_attributes>') >set.xml
        cibadmin --modify --allow-create --scope configuration --xml-text '<configuration><rsc_defaults/></configuration>'
        cibadmin --create --scope rsc_defaults --xml-file set.xml
        cibadmin --query --scope rsc_defaults | grep '<nvpair' | tr -d ' ' | tr '"' "'" >stored
        tr -d ' ' <pairs | cmp - stored
        crm_resource --resource vip --set-parameter target-role --meta --parameter-value Stopped
        crm_resource --wait"#;
    for mix in ["ours,all:tools=reference", "all:tools=ours", "all:pacemaker-schedulerd=ours"] {
        let node = boot(with_a_service(1), Suite::Sid, mix);
        node.lab.start_stack(&[1]).unwrap();
        node.wait_for_status(1, "Started n1");
        node.run(1, script);
        assert!(node.nodes_with_address(100).is_empty(), "{mix}");
    }
}
