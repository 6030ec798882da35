//! Frozen remote nodes do not stop the controller that hosts their connections.

use lab::Spec;
use sansio::observe::{Event, Node, Step};

use super::Pair;
use super::fixture::{LOG, REMOTE, RemoteLab};

const FROZEN: [u32; 2] = [4, 5];

/// The DC hosts all connections. While it reconnects to the frozen n4 and n5, it must answer and
/// must recover the service on n3.
pub(super) fn other_nodes_are_still_managed(pair: Pair) {
    let Spec { mix, dist, agents, .. } = pair.spec_with(&format!("n4={0},n5={0}", pair.remoted));
    let lab = RemoteLab::boot(Spec { mix, dist, agents, ..Spec::with_remotes(2, 3) });
    lab.start_nodes("1,2,3,4,5");
    let dc_name = lab.ok(1, "crmadmin --dc_lookup --quiet");
    let dc = dc_name.trim_start_matches('n').parse().unwrap();
    add_connection(&lab, REMOTE, &dc_name, "100s");
    for node in FROZEN {
        add_connection(&lab, node, &dc_name, "15s");
        lab.wait_until_online(1, &format!("n{node}"));
    }
    lab.add_service();

    // Fencing leaves the nodes frozen, so the reconnects meet a silent peer too.
    lab.order(&["power", "lie", "4,5"]);
    lab.order(&["freeze", "4,5"]);
    let starts = format!("grep -c 'local execution of start operation for n[45] ' {LOG}");
    lab.wait(dc, &format!("test $({starts}) -gt {}", FROZEN.len()));
    assert!(lab.ok(dc, &format!("crmadmin -t 100000 --status {dc_name}")).contains("ok"));

    lab.ok(REMOTE, "rm /run/resource-agents/Dummy-service.state");
    let stop = lab.observed("the stop", |seen| matches!(seen.event, Event::Stop { .. }));
    let start = lab.observed("the recovery", |seen| {
        matches!(seen.event, Event::Start { step: Step::Ok, .. }) && seen.at > stop.at
    });
    assert_eq!(start.node, Node(REMOTE));
    let mut history = lab.history();
    history.retain(|event| event != "fence n4" && event != "fence n5");
    assert_eq!(history, ["start n3", "stop n3", "start n3"]);
    lab.assert_no_respawn();
}

fn add_connection(lab: &RemoteLab, node: u32, host: &str, timeout: &str) {
    lab.configure(
        &format!(
            "<primitive id='n{node}' class='ocf' provider='pacemaker' type='remote'><operations>\
             <op id='n{node}-monitor' name='monitor' interval='1s' timeout='{timeout}'/>\
             <op id='n{node}-start' name='start' interval='0s' timeout='{timeout}'/>\
             </operations></primitive>"
        ),
        &format!(
            "<rsc_location id='n{node}-host' rsc='n{node}' node='{host}' score='INFINITY' \
             resource-discovery='exclusive'/>"
        ),
    );
}
