//! [CTRL-59] Probes beyond the job limit, which is 4 on the DC. Its executor completes none.

use super::kit::{Kit, action, message, plan};
use crate::dc::transition::Abort;

fn probing(supporters: &[u32], settings: &str) -> Kit {
    probing_with("", supporters, settings)
}

fn dc_with_queues(supporters: &[u32]) -> Kit {
    let mut kit = Kit::idle_dc();
    for node in supporters {
        kit.core.nodes.roster_mut().set_queues_probes(*node, true);
    }
    kit
}

fn probes() -> String {
    (1..=40).map(|id| action(id, "monitor", &format!("id='web{id}'"), 1, "")).collect()
}

fn probing_with(others: &str, supporters: &[u32], settings: &str) -> Kit {
    let mut kit = dc_with_queues(supporters);
    kit.plan(
        &plan(50, &(probes() + others))
            .replace("cluster-delay", &format!("{settings} cluster-delay")),
    );
    kit
}

/// The probes that the DC waits for, and those that the node is working on.
fn counts(kit: &mut Kit) -> (usize, usize) {
    ((1..=40).filter(|id| kit.is_action_pending(*id)).count(), kit.core.executors.pending_actions())
}

#[test]
fn a_node_gets_a_batch_in_one_message_and_keeps_its_job_limit() {
    let mut kit = probing(&[2, 3], "");
    assert_eq!((kit.count("peer", &["queue_probes"]), counts(&mut kit)), (1, (32, 4)));
}

#[test]
fn an_older_node_or_a_batch_limit_prevents_batches() {
    for mut kit in [probing(&[2], ""), probing(&[2, 3], "batch-limit='30'")] {
        assert_eq!((kit.count("peer", &["queue_probes"]), counts(&mut kit)), (0, (4, 4)));
    }
}

#[test]
fn batches_wait_until_a_recovery_has_completed() {
    let restart =
        action(41, "stop", "id='web40'", 2, "") + &action(42, "start", "id='web40'", 2, "41");
    for (others, ids) in [(restart, &[41, 42][..]), (action(41, "start", "id='db'", 2, ""), &[41])]
    {
        let mut kit = probing_with(&others, &[2, 3], "");
        for (probe, id) in (1..).zip(ids) {
            assert_eq!(kit.count("peer", &["queue_probes"]), 0);
            for completed in [probe, *id] {
                let index = kit.core.transition.find(completed).unwrap();
                kit.core.transition.confirm(index, false);
            }
            kit.run();
        }
        assert_eq!(kit.count("peer", &["queue_probes"]), 1);
    }
}

#[test]
fn the_start_of_a_probed_resource_prevents_no_batch() {
    let start = action(41, "start", "id='web40'", 2, "40");
    assert_eq!(probing_with(&start, &[2, 3], "").count("peer", &["queue_probes"]), 1);
}

#[test]
fn probes_that_wait_too_long_are_returned_without_an_abort() {
    let mut kit = probing(&[2, 3], "");
    kit.advance(4);
    assert_eq!(counts(&mut kit), (4, 4));
    let first = kit.core.transition.find(1).unwrap();
    kit.core.transition.confirm(first, false);
    kit.run();
    assert_eq!((kit.count("peer", &["queue_probes"]), counts(&mut kit).0), (2, 16));
}

#[test]
fn an_abort_waits_only_for_the_probes_that_have_started() {
    let mut kit = probing(&[2, 3], "");
    kit.core.abort(Abort::restart("Test"));
    kit.run();
    assert_eq!((kit.count("peer", &["recall_probes"]), counts(&mut kit)), (1, (4, 4)));
}

#[test]
fn a_return_for_another_transition_is_ignored() {
    let mut kit = probing(&[2, 3], "");
    let list =
        format!("<probes><probe transition-key='9:49:0:{}'/></probes>", kit.core.transition.uuid());
    kit.receive(2, &message("return_probes", "crm_sys_to='crmd' crm_sys_from='crmd'", &list));
    assert_eq!(counts(&mut kit), (32, 4));
}

#[test]
fn a_monitor_waits_until_its_nodes_probes_are_initiated() {
    let monitor = action(41, "monitor", "id='db'", 1, "")
        .replace("<attributes", "<attributes CRM_meta_interval='5000'");
    let mut kit = probing_with(&monitor.replace("<synapse", "<synapse priority='9'"), &[2, 3], "");
    assert!(!kit.is_action_pending(41));
    for id in 1..=40 {
        let index = kit.core.transition.find(id).unwrap();
        kit.core.transition.confirm(index, false);
        kit.run();
    }
    assert!(kit.is_action_pending(41));
}

#[test]
fn recurring_monitors_are_queued_and_returned_like_probes() {
    let mut kit = dc_with_queues(&[2, 3]);
    kit.plan(&plan(50, &probes().replace("<attributes", "<attributes CRM_meta_interval='5000'")));
    assert_eq!((kit.count("peer", &["queue_probes"]), counts(&mut kit)), (1, (32, 4)));
    kit.core.abort(Abort::restart("Test"));
    kit.run();
    assert_eq!(counts(&mut kit), (4, 4));
}
