//! Cases with a remote node.

use super::*;

#[test]
fn the_host_of_a_remote_node_in_maintenance_stops_without_being_fenced() {
    let far = Node(101);
    let maintenance = Edit::NodeAttribute(Target::Node(far), "maintenance", Some("true"));
    for host in 1..=3 {
        let stop = Action::Run(Target::Node(Node(host)), Software::Nothing);
        let mut case = case(&[Action::Edit(maintenance.clone()), stop, Action::Repair]);
        case.config.nodes.insert(far, NodeConfig::new(far, NodeKind::Remote { reconnect_s: 0 }));
        case.config.constraints.push(locate("b", far.0, 500));
        assert_eq!(verdict(&case, &case.config), None, "n{host}");
    }
}

/// [REM-29] The node is fenced, boots, and loses power again while it is probed.
#[test]
fn a_remote_node_that_is_lost_during_its_probes_restarts_nothing() {
    let far = Node(101);
    let power_off = || Action::PowerOff(Target::Node(far));
    let mut case = case(&[power_off(), power_off()]);
    case.steps[1].0 = Trigger::DuringVerb(Verb::Monitor);
    case.config.nodes.insert(far, NodeConfig::new(far, NodeKind::Remote { reconnect_s: 0 }));
    case.config.resources.truncate(1);
    case.config.constraints.clear();
    set_meta(&mut case.config, 0, "resource-stickiness", "100");
    assert_eq!(verdict(&case, &case.config), None);
}

/// [PLAN-14] Each failed start expires during the next attempt.
#[test]
fn an_empty_remote_node_that_is_lost_with_its_host_is_fenced() {
    let far = Node(101);
    let mut case = case(&[Action::PowerOffWithHost(far)]);
    case.config.nodes.insert(far, NodeConfig::new(far, NodeKind::Remote { reconnect_s: 20 }));
    case.config.resources[2] = Resource::primitive("c");
    case.config.constraints.push(locate("c", 3, 100));
    let mut driver = Driver::new(&case, &case.config, TraceRetention::Hash);
    assert!(driver.run(&case).is_ok());
    assert!(driver.story.iter().any(|it| it.ends_with("the fencing of n101 succeeded")));
}

/// [FENCE-34]
#[test]
fn a_watchdog_fences_a_connected_remote_node_after_a_failed_stop() {
    let (far, b) = (Node(101), || Which::Id("b".into()));
    let mut case = case(&[
        Action::FailNext(b(), Verb::Stop, Some(UNKNOWN_ERROR)),
        Action::Edit(Edit::Locate(b(), Target::Node(far), Role::Started, -INFINITY)),
    ]);
    case.config.fencing = Fencing::Watchdog;
    set_property(&mut case.config, "stonith-watchdog-timeout", "10s");
    case.config.nodes.insert(far, NodeConfig::new(far, NodeKind::Remote { reconnect_s: 0 }));
    case.config.constraints.push(locate("b", far.0, 500));
    let mut driver = Driver::new(&case, &case.config, TraceRetention::Hash);
    assert!(driver.run(&case).is_ok());
    assert!(driver.story.iter().any(|it| it.ends_with("the fencing of n101 succeeded")));
}
