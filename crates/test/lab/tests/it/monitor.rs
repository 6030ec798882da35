//! Compares Debian's `crm_mon --daemonize` and Systole's on one cluster: the HTML page, and the
//! operation and fencing events passed to an external agent.

use std::time::Duration;

use lab::{Lab, Spec};

use crate::site::comparable;
use crate::support::{light, tree_in_nodes, wait_for};

const TIMEOUT: Duration = Duration::from_secs(90);
/// An external agent that logs its `CRM_notify_*` variables, one line per call.
const AGENT: &str = "#!/bin/sh\n\
    echo $(env | grep ^CRM_notify_ | grep -v _recipient= | sort) >> /tmp/$CRM_notify_recipient\n";

fn run(lab: &Lab, script: &str) -> String {
    lab.run_in(1, &["sh", "-c", script]).unwrap_or_else(|error| panic!("{script}: {error}"))
}

/// Starts three daemonized instances: for the page, for operations and for fencing. Each must
/// report at once whether it started.
fn start(lab: &Lab, name: &str, program: &str) {
    // Debian's `crm_mon` needs a terminal unless it has an output file.
    let agent = format!(
        "--output-as=text --output-to=/tmp/{name}.text --external-agent=/tmp/agent \
         --external-recipient={name}"
    );
    for (what, options) in [
        ("page", format!("-i 1 -r -A -f --output-as=html --output-to=/tmp/{name}.page")),
        ("operations", format!("{agent}.operations")),
        ("fencing", format!("--watch-fencing {agent}.fencing")),
    ] {
        run(lab, &format!("{program} --daemonize --pid-file=/tmp/{name}.{what}.pid {options}"));
    }
}

/// The output of one instance, without the parts that vary over time.
fn read_output(lab: &Lab, name: &str, what: &str) -> String {
    let text = comparable(&run(lab, &format!("cat /tmp/{name}.{what} 2>/dev/null; true")));
    if what == "page" {
        // Debian's `crm_mon` puts the refresh tag only in the first page that it writes.
        let lines = text.lines().filter(|line| !line.contains("http-equiv=\"refresh\""));
        return lines.collect::<Vec<_>>().join("\n");
    }
    // In a fencing event, Debian's `crm_mon` still passes the previous operation's resource.
    let word = |word: &&str| what != "fencing" || !word.starts_with("CRM_notify_rsc=");
    let lines = text.lines().map(|line| line.split(' ').filter(word).collect::<Vec<_>>().join(" "));
    let mut lines: Vec<String> = lines.collect();
    lines.sort();
    lines.join("\n")
}

#[track_caller]
fn wait_for_same_output(lab: &Lab, what: &str, words: &[&str]) {
    let both = || ["theirs", "ours"].map(|name| read_output(lab, name, what));
    let end = std::time::Instant::now() + TIMEOUT;
    loop {
        let [theirs, ours] = both();
        if theirs == ours && words.iter().all(|word| ours.contains(word)) {
            return;
        }
        let is_expired = std::time::Instant::now() > end;
        assert!(!is_expired, "{what} with {words:?}, Debian's:\n{theirs}\nours:\n{ours}");
        std::thread::sleep(Duration::from_millis(200));
    }
}

#[test]
fn html_pages_and_external_agent_calls_match_upstream() {
    let (lab, _machine) = light(Spec::new(2));
    lab.start_stack(&[1, 2]).unwrap();
    let online = || lab.run_in(1, &["crm_mon", "-1"]).is_ok_and(|s| s.contains("[ n1 n2 ]"));
    wait_for("two nodes online", TIMEOUT, online);
    run(&lab, "crm_resource --wait -t 60");
    std::fs::write(lab.dir().share().join("agent"), AGENT).unwrap();
    run(&lab, &format!("install -m 755 {}/agent /tmp/agent", lab::NODE_SHARE));
    start(&lab, "theirs", "crm_mon");
    start(&lab, "ours", &format!("{}/usr/sbin/crm_mon", tree_in_nodes(&lab)));
    run(
        &lab,
        "cibadmin -C -o resources -X \"<primitive id='db' class='ocf' provider='pacemaker' \
         type='Dummy'><operations><op id='db-m' name='monitor' interval='10s'/></operations>\
         </primitive>\" && crm_resource --wait -t 60 && crm_resource -F -r db \
         -N $(crm_resource -Q -W -r db) && crm_resource --wait -t 60 && \
         crm_attribute -N n1 -n colour -v red",
    );
    wait_for_same_output(
        &lab,
        "operations",
        &["CRM_notify_rsc=db CRM_notify_status=0 CRM_notify_target_rc=0"],
    );
    wait_for_same_output(&lab, "page", &["colour", "fail-count"]);
    run(&lab, "stonith_admin --fence n2 -t 60");
    wait_for_same_output(
        &lab,
        "fencing",
        &["CRM_notify_node=n2", "CRM_notify_task=st_notify_fence"],
    );
    wait_for_same_output(&lab, "page", &["OFFLINE"]);
    // They exit on SIGTERM and leave their output files in place.
    run(&lab, "kill $(cat /tmp/ours.*.pid) $(cat /tmp/theirs.*.pid)");
    wait_for("their end", TIMEOUT, || lab.run_in(1, &["pidof", "crm_mon"]).is_err());
    wait_for_same_output(&lab, "page", &["OFFLINE"]);
}

#[test]
fn the_agent_cluster_mon_finds_and_stops_its_daemon() {
    let (lab, _machine) = light(Spec::new(1));
    lab.start_stack(&[1]).unwrap();
    wait_for("a node online", TIMEOUT, || lab.run_in(1, &["crm_mon", "-1"]).is_ok());
    let tree = tree_in_nodes(&lab);
    let agent = |action: &str| {
        let script = format!(
            "OCF_ROOT={tree}/usr/lib/ocf HA_SBIN_DIR={tree}/usr/sbin OCF_RESOURCE_INSTANCE=page \
             {tree}/usr/lib/ocf/resource.d/pacemaker/ClusterMon {action} >/dev/null 2>&1; echo $?"
        );
        run(&lab, &script).trim().to_owned()
    };
    assert_eq!(
        ["monitor", "start", "monitor", "stop", "monitor"].map(agent),
        ["7", "0", "0", "0", "7"]
    );
    wait_for("its exit", TIMEOUT, || lab.run_in(1, &["pidof", "crm_mon"]).is_err());
}
