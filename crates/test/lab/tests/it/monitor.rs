//! `crm_mon` left to itself: the page that it writes in the background, and what it tells an
//! administrator's program of operations and of fencing; Debian's and ours on one cluster.

use std::time::Duration;

use lab::{Lab, Spec};

use crate::site::comparable;
use crate::support::{light, tree_in_nodes, wait_for};

const PATIENCE: Duration = Duration::from_secs(90);
/// Writes down what it is told, a line each time.
const AGENT: &str = "#!/bin/sh\n\
    echo $(env | grep ^CRM_notify_ | grep -v _recipient= | sort) >> /tmp/$CRM_notify_recipient\n";

fn run(lab: &Lab, script: &str) -> String {
    lab.run_in(1, &["sh", "-c", script]).unwrap_or_else(|why| panic!("{script}: {why}"))
}

/// Starts the three of them; each must say at once whether it runs.
fn start(lab: &Lab, name: &str, program: &str) {
    // Debian's wants a terminal where it has no file.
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

/// What one of them has written, without what is another at each moment.
fn written(lab: &Lab, name: &str, what: &str) -> String {
    let text = comparable(&run(lab, &format!("cat /tmp/{name}.{what} 2>/dev/null; true")));
    if what == "page" {
        // Only the first page of Debian's is loaded again by itself.
        let lines = text.lines().filter(|line| !line.contains("http-equiv=\"refresh\""));
        return lines.collect::<Vec<_>>().join("\n");
    }
    // Debian's leaves the resource of the operation before in what it tells of fencing.
    let word = |word: &&str| what != "fencing" || !word.starts_with("CRM_notify_rsc=");
    let lines = text.lines().map(|line| line.split(' ').filter(word).collect::<Vec<_>>().join(" "));
    let mut lines: Vec<String> = lines.collect();
    lines.sort();
    lines.join("\n")
}

#[track_caller]
fn both_write(lab: &Lab, what: &str, words: &[&str]) {
    let both = || ["theirs", "ours"].map(|name| written(lab, name, what));
    let end = std::time::Instant::now() + PATIENCE;
    loop {
        let [theirs, ours] = both();
        if theirs == ours && words.iter().all(|word| ours.contains(word)) {
            return;
        }
        let is_over = std::time::Instant::now() > end;
        assert!(!is_over, "{what} with {words:?}, Debian's:\n{theirs}\nours:\n{ours}");
        std::thread::sleep(Duration::from_millis(200));
    }
}

#[test]
fn pages_and_agents_of_both_are_told_the_same() {
    let (lab, _machine) = light(Spec::new(2));
    lab.start_stack(&[1, 2]).unwrap();
    let online = || lab.run_in(1, &["crm_mon", "-1"]).is_ok_and(|s| s.contains("[ n1 n2 ]"));
    wait_for("two nodes online", PATIENCE, online);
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
    both_write(
        &lab,
        "operations",
        &["CRM_notify_rsc=db CRM_notify_status=0 CRM_notify_target_rc=0"],
    );
    both_write(&lab, "page", &["colour", "fail-count"]);
    run(&lab, "stonith_admin --fence n2 -t 60");
    both_write(&lab, "fencing", &["CRM_notify_node=n2", "CRM_notify_task=st_notify_fence"]);
    both_write(&lab, "page", &["OFFLINE"]);
    // They end when they are told to, and what they wrote stays.
    run(&lab, "kill $(cat /tmp/ours.*.pid) $(cat /tmp/theirs.*.pid)");
    wait_for("their end", PATIENCE, || lab.run_in(1, &["pidof", "crm_mon"]).is_err());
    both_write(&lab, "page", &["OFFLINE"]);
}
