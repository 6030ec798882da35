//! Runs Debian's Pacemaker with Systole's CIB manager. All nodes change the configuration while
//! nodes are killed, frozen and partitioned. All copies must agree at the end, and no acknowledged
//! write may be lost.

use std::time::Duration;

use lab::{Mix, Spec};

use crate::support::{light, matrix, on_ours, tree, wait_for};

#[test]
fn pacemaker_fails_over_on_our_cib_managers() {
    on_ours("03-node-killed.scn", "all:pacemaker-based=ours");
}

#[test]
fn a_minority_with_our_cib_manager_is_cut_off_and_comes_back() {
    on_ours("04-minority-cut.scn", "n3:pacemaker-based=ours");
}

matrix! {
    run clients_write;
    mixes {
        upstream: "reference",
        on_one_node: "n1:pacemaker-based=ours",
        on_two_nodes: "n1:pacemaker-based=ours,n2:pacemaker-based=ours",
        on_all_nodes: "all:pacemaker-based=ours",
    }
    files {
        writers: "cib/01-writers.scn",
        most_are_lost: "cib/02-most-are-lost.scn",
    }
}

// Several daemons exit together with the CIB manager, and Debian's pacemakerd can then fail to
// respawn one of them (docs/spec/pacemakerd.md).
matrix! {
    run clients_write;
    mixes {
        supervised_upstream: "all:pacemakerd=ours",
        supervised_on_one_node: "all:pacemakerd=ours,n1:pacemaker-based=ours",
        supervised_on_two_nodes: "all:pacemakerd=ours,n1:pacemaker-based=ours,n2:pacemaker-based=ours",
        supervised_on_all_nodes: "all:pacemakerd=ours,all:pacemaker-based=ours",
    }
    files { daemon_killed: "cib/03-daemon-killed.scn", }
}

fn clients_write(file: &str, mix: &str) {
    let outcome = on_ours(file, mix);
    assert!(outcome.writes.acknowledged > 20, "{}", outcome.writes);
}

/// libxml2 and crmsh can read the schemas that Systole's packages install.
#[test]
fn installed_schemas_are_read_by_xmllint_and_crmsh() {
    let mut spec = Spec::new(1);
    spec.mix = Mix::parse("all:pacemaker-based=ours").unwrap();
    spec.dist = Some(tree());
    spec.cib.fencing = false;
    let (lab, _machine) = light(spec);
    let run = |script: &str| {
        let output = lab.run_in(1, &["sh", "-c", script]);
        output.unwrap_or_else(|error| panic!("{script}: {error}"))
    };
    lab.start_stack(&[1]).unwrap();
    let online =
        || lab.run_in(1, &["crm_mon", "-1"]).is_ok_and(|output| output.contains("Online:"));
    wait_for("the node is online", Duration::from_secs(90), online);
    run(
        "crm configure primitive one ocf:heartbeat:Dummy op monitor interval=10s meta target-role=Stopped",
    );
    run("crm configure clone all one meta interleave=true");
    run("crm configure location here all 100: n1");
    assert!(run("crm configure show").contains("location here all 100: n1"));
    run("crm configure verify");
    assert!(run("crm configure schema").contains("pacemaker-3.9"));
    // xmllint exits with 3 for an invalid document, and with 5 for a schema that does not compile.
    let results = run(
        "cibadmin -Q >/tmp/cib.xml; cd /usr/share/pacemaker; for schema in pacemaker-[123].*.rng; do \
         xmllint --noout --relaxng $schema /tmp/cib.xml 2>/dev/null; echo $schema $?; done",
    );
    let lines: Vec<&str> = results.lines().collect();
    assert!(lines.len() >= 25, "{results}");
    assert!(lines.iter().all(|line| line.ends_with(" 0") || line.ends_with(" 3")), "{results}");
    for valid in ["pacemaker-3.0.rng 0", "pacemaker-3.9.rng 0", "pacemaker-3.10.rng 0"] {
        assert!(lines.contains(&valid), "{results}");
    }
}

/// The cluster keeps working and the node remains a member. Writes by the node's own clients are
/// refused before they reach its peers. Once the disk has space again, all changes are persisted.
#[test]
fn a_node_with_a_full_disk_stays_in_the_cluster() {
    let mut spec = Spec::new(3);
    // The test kills CIB managers, so it needs Systole's pacemakerd, like `daemon_killed`.
    spec.mix = Mix::parse("all:pacemakerd=ours,n1:pacemaker-based=ours").unwrap();
    spec.dist = Some(tree());
    let (lab, _machine) = light(spec);
    let run = |node, script: &str| lab.run_in(node, &["sh", "-c", script]);
    let wait_until = |what: &str, node, script: &str| {
        let wait = || wait_for(what, Duration::from_secs(180), || run(node, script).is_ok());
        let outcome = std::panic::catch_unwind(std::panic::AssertUnwindSafe(wait));
        assert!(outcome.is_ok(), "{what}\n{}", lab::diagnosis::collect(&lab));
    };
    let cib = "/var/lib/pacemaker/cib";
    let small = format!(
        "cp -a {cib}/. /run/kept && mount -t tmpfs -o size=2m,mode=0750 none {cib} && \
         cp -a /run/kept/. {cib} && chown hacluster:haclient {cib}"
    );
    run(1, &format!("mkdir /run/kept; {small}")).unwrap();
    lab.start_stack(&[1, 2, 3]).unwrap();
    let online = "test $(crm_mon -1 | grep -c 'Online: .* n1 .*n2 .*n3 ') = 1 && \
                  crm_mon -1 | grep -q 'partition with quorum'";
    wait_until("all are online", 2, online);
    run(1, &format!("dd if=/dev/zero of={cib}/ballast bs=4k 2>/dev/null || true")).unwrap();
    let refused = run(1, "crm_attribute -n mine -v 1 2>&1; true").unwrap();
    assert!(refused.contains("No space left on device"), "{refused}");
    let queried = run(2, "crm_attribute -n mine -G 2>&1; true").unwrap();
    assert!(!queried.contains("value=1"), "{queried}");
    run(2, "crm_attribute -n theirs -v 2").unwrap();
    wait_until("n1 has it in memory", 1, "cibadmin -Q -l -A \"//nvpair[@name='theirs']\"");
    // Respawn the peers' CIB managers. The node must not refuse the controller's writes during the
    // joins that follow.
    run(2, "pkill -9 -x pacemaker-based").unwrap();
    run(3, "pkill -9 -x pacemaker-based").unwrap();
    wait_until("all are online again", 1, online);
    run(1, &format!("rm {cib}/ballast")).unwrap();
    wait_until("n1 takes changes again", 1, "crm_attribute -n mine -v 3");
    run(1, "pkill -9 -x pacemaker-based").unwrap();
    for (name, value) in [("theirs", "2"), ("mine", "3")] {
        let script = format!("crm_attribute -n {name} -G -q 2>/dev/null | grep -qx {value}");
        wait_until("n1 has it after a kill", 1, &script);
    }
    wait_until("all are online at the end", 2, online);
}
