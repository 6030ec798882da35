//! `systole check` on the running state of real nodes.

use super::fixture::InspectedCluster;
use crate::support::tree_in_nodes;

#[test]
fn check_compares_the_files_with_both_kinds_of_corosync() {
    let cluster = InspectedCluster::start("n1=ours,n2=ours,n3=ours,n2:corosync=reference", |it| {
        it.sh(3, "echo PCMK_debug=no >> /etc/default/pacemaker");
    });
    let count = "echo \"<$(systole check | grep -c not-reloaded)>\"";
    cluster.shows(count, &["<0>"]);
    for node in 1..=3 {
        cluster.sh(node, "sed -i 's/token: 3000/token: 4000/' /etc/corosync/corosync.conf");
    }
    cluster.shows("systole check", &["On n1, n2, n3, totem.token is 4000 in corosync.conf"]);
    cluster.sh(1, "corosync-cfgtool -R");
    cluster.until(count, "<0>");

    cluster.sh(3, "sed -i s/PCMK_debug=no/PCMK_debug=yes/ /etc/default/pacemaker");
    cluster.shows("systole check", &["On n3, Pacemaker was not started with the PCMK_debug"]);
    cluster.sh(2, "crm_attribute -s systole-check -n systole-acknowledge -v not-reloaded");
    cluster.until("systole check", "acknowledged warning [not-reloaded]");
}

#[test]
fn check_reports_failed_fencing_until_it_is_cleared() {
    let cluster = InspectedCluster::start("ours", |_| {});
    cluster.sh(1, "crm_resource -r fencing -p pcmk_host_list -v n1,n2; crm_resource --wait");
    cluster.sh(1, "! stonith_admin --fence n3 --timeout 5");
    cluster.shows("systole check | head -1", &["[fencing-failed]: The last attempt to fence n3"]);
    cluster.sh(1, "stonith_admin --cleanup --history n3");
    cluster.until("echo \"<$(systole check | grep -c fencing-failed)>\"", "<0>");
}

#[test]
fn a_copy_of_systole_checks_the_migration_of_debians_cluster() {
    let cluster = InspectedCluster::start("reference", |_| {});
    cluster.fail_n3();
    cluster.sh(1, "crm_resource --wait");
    let copy = format!("cp {}/usr/sbin/systole /run/systole", tree_in_nodes(&cluster.lab));
    let files = "find /etc /var/lib/pacemaker /tmp -type f -printf '%p %T@\\n' | sort";
    let mut compared = 0;
    for node in [1, 2] {
        let before = cluster.sh(node, files);
        let text = cluster.sh(node, &format!("{copy}; /run/systole check --migration --json"));
        let report: serde_json::Value = serde_json::from_str(&text).unwrap();
        assert!(report["can_switch"] == true && report["can_roll_back"] == true, "{text}");
        assert_eq!(cluster.sh(node, files), before);
        compared += report["inputs_compared"].as_u64().unwrap();
    }
    assert!(compared >= 3, "{compared}");
}

#[test]
fn check_finds_unusable_secrets_and_alert_agents() {
    let cluster = InspectedCluster::start("ours", |_| {});
    let file = "/var/lib/pacemaker/lrm/secrets/fencing/password";
    let store = |value: &str| {
        format!(
            "mkdir -p $(dirname {file}); echo {value} > {file}; \
             printf {value} | md5sum | cut -c-32 > {file}.sign"
        )
    };
    for node in 1..=3 {
        cluster.sh(node, &store("first"));
        cluster.sh(node, "mkdir -m 755 /run/alerts; install /bin/true /run/alerts/agent");
    }
    cluster.sh(1, "crm_resource -r fencing -p password -v lrm://");
    cluster.sh(1, "cibadmin -M -c -o configuration -X \
        '<configuration><alerts><alert id=\"log\" path=\"/run/alerts/agent\"/></alerts></configuration>'");
    cluster.until("echo \"<$(systole check | grep -c -i -e secret -e alert)>\"", "<0>");

    for (node, fault, finding) in [
        (2, &*store("second"), "[secret-differs]: The secret password of fencing differs"),
        (3, &format!("echo third > {file}"), "password of fencing is missing or damaged on n3."),
        (1, "chmod 700 /run/alerts", "[alert-agent]: On n1, hacluster cannot execute"),
        (2, "chmod 744 /run/alerts/agent", "On n1, n2, hacluster"),
        (3, "rm /run/alerts/agent", "On n1, n2, n3, hacluster"),
    ] {
        cluster.sh(node, fault);
        cluster.shows("systole check", &[finding]);
    }
}
