//! Runs scenarios on Systole's whole stack, including its tools.

use std::time::Duration;

use lab::{Mix, Spec};

use crate::support::{light, on_mix, tree, wait_for};

/// Defines a test for each scenario file, so that they run in parallel and fail independently.
macro_rules! on_our_stack {
    ($($name:ident: $file:literal,)*) => {$(
        #[test]
        fn $name() {
            on_mix($file, "ours");
        }
    )*};
}

on_our_stack! {
    a_service_starts: "02-service.scn",
    a_killed_nodes_service_moves: "03-node-killed.scn",
    a_minority_is_fenced: "04-minority-cut.scn",
    a_minority_stops_by_itself: "05-minority-no-fencing.scn",
    all_write: "cib/01-writers.scn",
    most_nodes_are_lost: "cib/02-most-are-lost.scn",
    a_cib_manager_is_killed: "cib/03-daemon-killed.scn",
    both_partitions_are_edited: "cib/04-edits-in-both-partitions.scn",
    each_daemon_is_killed: "daemons/01-killed.scn",
    nodes_stop_and_start: "daemons/02-stop-and-start.scn",
    the_dc_is_killed_in_each_state: "daemons/03-dc-in-each-state.scn",
    daemons_die_at_work: "daemons/04-in-the-middle.scn",
    who_is_back_in_a_moment_is_not_fenced: "daemons/05-back-in-a-moment.scn",
    a_cib_is_invalid: "daemons/06-invalid-cib.scn",
    the_dc_loses_its_power_in_each_state: "daemons/07-dc-without-power.scn",
    an_executor_stands_still: "daemons/08-executor-stands-still.scn",
    a_frozen_node_is_fenced: "fence/01-frozen.scn",
    nodes_are_fenced_by_hand: "fence/02-by-hand.scn",
    two_nodes_race: "fence/03-two-nodes.scn",
    fencing_goes_by_levels: "fence/04-levels.scn",
    a_device_is_banned: "fence/05-banned.scn",
    a_node_fences_itself: "fence/06-suicide.scn",
    priority_decides_a_race: "fence/07-priority.scn",
    nodes_stand_by: "sched/01-standby.scn",
    a_resource_fails: "sched/02-failure.scn",
    resources_move_and_migrate: "sched/03-moves.scn",
    each_policy_without_quorum: "sched/04-without-quorum.scn",
    each_answer_to_a_failure: "sched/05-on-fail.scn",
    tickets_come_and_go: "sched/06-tickets.scn",
    the_best_instance_is_promoted: "sched/07-promoted.scn",
    maintenance_leaves_things_alone: "sched/08-maintenance.scn",
    clones_follow_their_nodes: "sched/09-clones.scn",
    starts_and_stops_fail: "sched/10-starts-and-stops-fail.scn",
    failures_are_forgotten: "sched/11-failures-are-forgotten.scn",
    parameters_change: "sched/12-parameters.scn",
    resources_wait_for_their_node: "sched/13-shutdown-lock.scn",
    pcs_and_crmsh_steer: "tools/01-shells.scn",
    pcs_moves_a_service: "tools/02-moves.scn",
}

#[test]
fn a_mixed_cluster_of_seven_loses_its_dc_twice() {
    on_mix("daemons/09-dc-lost-twice.scn", "n1=ours,n2=ours,n3=ours,n4=ours");
}

/// Upstream would erase the node's resource history, and start those resources a second time.
#[test]
fn a_node_is_not_removed_while_it_runs() {
    let mut spec = Spec::new(2);
    spec.mix = Mix::parse("ours").unwrap();
    spec.dist = Some(tree());
    let (lab, _machine) = light(spec);
    lab.start_stack(&[1, 2]).unwrap();
    let shell = |line: &str| lab.run_in(1, &["sh", "-c", line]).unwrap();
    let nodes = || shell("crm_node --list");
    // The tool fails until the controller accepts connections.
    let members = || shell("crm_node --list || true").matches(" member").count();
    wait_for("two members", Duration::from_secs(60), || members() == 2);
    for node in ["n2", "02"] {
        let refused = shell(&format!("crm_node --force --remove {node} 2>&1; echo status $?"));
        assert!(refused.contains("is a member") && refused.ends_with("status 107\n"), "{refused}");
    }
    assert_eq!(members(), 2);
    lab.request(&["stop", "2"]).unwrap();
    shell("crm_node --force --remove n2");
    // The removal reaches the node list asynchronously, through the ring.
    wait_for("n2 forgotten", Duration::from_secs(30), || !nodes().contains("n2"));
}

/// [REM-34] pcs gives a new node the lowest free ID, even if the removal of its former owner has failed.
#[test]
fn a_new_node_does_not_erase_the_history_of_a_node_with_its_id() {
    let mut spec = Spec::new(4);
    (spec.mix, spec.dist) = (Mix::parse("ours").unwrap(), Some(tree()));
    spec.members = vec![1, 2, 3];
    let (lab, _machine) = light(spec);
    lab.start_stack(&[1, 2, 3]).unwrap();
    let run = |node: u32, line: &str| lab.run_in(node, &["sh", "-c", line]);
    let wait = |line: &str| wait_for(line, Duration::from_secs(60), || run(1, line).is_ok());
    let set_nodelist = |nodes: &[(u32, u32)]| {
        let entry = |(id, number): &(u32, u32)| {
            let address = format!("10.{}.0.{number}", lab::NET);
            format!("node {{\\nnodeid: {id}\\nname: n{number}\\nring0_addr: {address}\\n }}\\n")
        };
        let list = String::from_iter(nodes.iter().map(entry));
        let edit = format!(
            "sed -i '/^nodelist {{/,/^}}/c nodelist {{\\n{list}}}' /etc/corosync/corosync.conf"
        );
        nodes.iter().for_each(|(_, number)| _ = run(*number, &edit).unwrap());
        run(1, "corosync-cfgtool -R").unwrap();
    };
    wait("crm_mon -1 | grep 'Online: . n1 n2 n3'");
    let service = "<configuration><resources><primitive id='db' class='ocf' provider='heartbeat' \
        type='Dummy'/></resources><constraints><rsc_location id='prefer' rsc='db' node='n3' \
        score='100'/></constraints></configuration>";
    run(1, &format!("cibadmin -M -c -o configuration -X \"{service}\"")).unwrap();
    wait("crm_resource -r db --locate | grep n3");
    run(1, "crm_attribute -n maintenance-mode -v true && crm_resource --wait").unwrap();
    lab.request(&["stop", "3"]).unwrap();

    set_nodelist(&[(1, 1), (2, 2)]);
    let refused = run(1, "crm_node --force --remove n3 2>&1; echo status $?").unwrap();
    assert!(refused.contains("ID 2000000000") && refused.ends_with("status 107\n"), "{refused}");
    set_nodelist(&[(1, 1), (2, 2), (3, 4)]);
    lab.request(&["start", "4"]).unwrap();
    wait("crm_mon -1 | grep 'Online: . n1 n2 n4'");
    run(1, "crm_resource -r db --locate | grep n3").unwrap();

    for tool in ["systole why db", "systole check"] {
        let advice = run(1, &format!("{tool}; true")).unwrap();
        let words = Vec::from_iter(advice.split_whitespace()).join(" ");
        assert!(words.contains("run `stonith_admin --confirm n3`"), "{tool}: {advice}");
    }
    run(1, "stonith_admin --confirm n3").unwrap();
    wait("crm_node --force --remove n3");
    wait(
        "cibadmin -Q -o nodes | grep 'id=.3. uname=.n4' && ! crm_mon -1 --exclude=fencing | grep n3",
    );
}
