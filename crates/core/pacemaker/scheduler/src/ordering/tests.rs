//! Checks that the caches of the ordering phase save work and follow every change.

use std::collections::BTreeMap;

use pcmk_types::Task;
use sched_model::{ActionFlags, ActionIdx, Cluster, RscIdx};

use super::Orderer;
use super::flags::action_flags;
use super::members::MemberTallies;
use crate::exclusions::Exclusions;
use crate::plan::Plan;
use crate::score_log::ScoreLogOptions;

const BUNDLE: &str = "<cib have-quorum='1'><configuration><crm_config/>
    <nodes><node id='1' uname='one'/></nodes>
    <resources><primitive id='f' class='stonith' type='x'/>
    <bundle id='b'><podman image='i' replicas='12'/><network control-port='3121'/>
    <primitive id='a' class='ocf' provider='heartbeat' type='Dummy'/></bundle></resources>
    <constraints/></configuration><status>
    <node_state id='1' uname='one' in_ccm='true' crmd='online' join='member' expected='member'/>
    </status></cib>";

/// The plan for [`BUNDLE`], the bundle's clone, and the starts of the clone's instances.
fn planned_bundle() -> (Plan, RscIdx, Vec<ActionIdx>) {
    let document = ha_xml::Document::parse(BUNDLE.as_bytes()).unwrap();
    let model = Cluster::unpack(&document, 1_700_000_000, false).unwrap();
    let mut plan = crate::phases::run(model, ScoreLogOptions::default(), &Exclusions::default());
    plan.cluster.actions.track_changes(true);
    let cluster = &plan.cluster;
    let clone = cluster.bundled_resource(cluster.find("b").unwrap()).unwrap();
    let start_of = |rsc: &RscIdx| cluster.latest_action(*rsc, &Task::Start, None).unwrap();
    let starts = cluster[clone].children.iter().map(start_of).collect();
    (plan, clone, starts)
}

#[test]
fn a_clone_follows_the_flags_of_its_instances_without_another_scan() {
    let (mut plan, clone, starts) = planned_bundle();
    let (cluster, mut tallies) = (&mut plan.cluster, MemberTallies::default());
    let running = cluster.latest_action(clone, &Task::Running, None).unwrap();
    let node = cluster.actions[starts[0]].node;
    for flags in [ActionFlags::OPTIONAL, ActionFlags::RUNNABLE, ActionFlags::empty()] {
        for start in starts.iter().copied() {
            cluster.actions[start].flags = flags;
            let anywhere = action_flags(cluster, &mut tallies, clone, running, None);
            let all_optional =
                starts.iter().all(|it| cluster.actions[*it].is(ActionFlags::OPTIONAL));
            let any_runnable =
                starts.iter().any(|it| cluster.actions[*it].is(ActionFlags::RUNNABLE));
            assert_eq!(anywhere.contains(ActionFlags::OPTIONAL), all_optional);
            assert_eq!(anywhere.contains(ActionFlags::RUNNABLE), any_runnable);
            let on_node = action_flags(cluster, &mut tallies, clone, running, node);
            assert_eq!(on_node, flags | ActionFlags::PSEUDO);
        }
    }
    assert_eq!(tallies.cache_misses, 2);
}

#[test]
fn a_new_node_task_or_action_invalidates_the_tallies() {
    let (mut plan, clone, starts) = planned_bundle();
    let (cluster, mut tallies) = (&mut plan.cluster, MemberTallies::default());
    let running = cluster.latest_action(clone, &Task::Running, None).unwrap();
    let node = cluster.node_named("one");
    let mut runnable = |cluster: &Cluster| tallies.tally(cluster, clone, running, node).runnable;
    cluster.actions[starts[0]].flags = ActionFlags::RUNNABLE;
    assert_eq!(runnable(cluster), 0);

    cluster.actions[starts[0]].node = node;
    assert_eq!(runnable(cluster), 1);

    let copy = cluster.actions[starts[0]].clone();
    cluster.actions[starts[0]].task = Task::Cancel;
    assert_eq!(runnable(cluster), 0);

    let instance = copy.rsc.unwrap();
    let added = cluster.actions.add(copy);
    cluster[instance].actions.push(added);
    assert_eq!(runnable(cluster), 1);
}

#[test]
fn an_ordered_instance_evaluates_only_the_instances_that_have_changed() {
    let (mut plan, _, mut starts) = planned_bundle();
    starts.sort_by_key(|start| plan.cluster.actions[*start].before.len());
    let last = starts.pop().unwrap();
    let mut orderer = Orderer {
        cluster: &mut plan.cluster,
        tallies: &mut MemberTallies::default(),
        colocations: &plan.constraints.colocations,
        orderings: &plan.constraints.orderings,
        tracked_inputs: BTreeMap::new(),
        last_blocking: None,
        unpaired: super::Unpaired::default(),
    };
    let mut evaluated_after_change_of = |changed: ActionIdx| {
        orderer.cluster.actions[changed].flags.toggle(ActionFlags::OPTIONAL);
        let (mut inputs, mut end) = (Vec::new(), orderer.cluster.actions[last].before.len());
        while let Some(position) = orderer.next_input(last, end) {
            inputs.push(orderer.cluster.actions[last].before[position].action);
            end = position;
        }
        starts.iter().copied().filter(|start| inputs.contains(start)).collect::<Vec<_>>()
    };
    assert_eq!(evaluated_after_change_of(last), starts);
    assert_eq!(evaluated_after_change_of(starts[3]), [starts[3]]);
    assert_eq!(evaluated_after_change_of(last), starts);
}
