use super::*;

/// Runs steps such as `start=0`, `stop` (no result), `monitor:other=7` and `refresh`, and returns
/// the claim's role and state.
fn after(steps: &str) -> String {
    let agent = Agent { class: "ocf".into(), provider: Some("p".into()), name: "db".into() };
    let mut ledger = Ledger::default();
    for step in steps.split_whitespace() {
        let (call, result) = step.split_once('=').unwrap_or((step, ""));
        let (action, service) = call.split_once(':').unwrap_or((call, "db"));
        let parameters = [
            ("service", service),
            ("CRM_meta_migrate_source", "n1"),
            ("CRM_meta_migrate_target", "n2"),
        ];
        let parameters = &parameters.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let task = &action.into();
        let call =
            Call { rsc: "db", agent: &agent, action: task, parameters, timeout_ms: 1, began_s: 0 };
        ledger.begin(&call);
        match result {
            "" if action == "refresh" => ledger.refresh("db"),
            "" => {}
            "timeout" => ledger.complete(&call, Outcome { status: ExecStatus::Timeout, exit: 1 }),
            "cancel" => ledger.complete(&call, Outcome { status: ExecStatus::Cancelled, exit: 0 }),
            exit => {
                let outcome = Outcome { status: ExecStatus::Done, exit: exit.parse().unwrap() };
                ledger.complete(&call, outcome);
            }
        }
    }
    ledger.get("db").map_or("none".into(), |claim| match &claim.state {
        State::Unfinished { action, .. } => format!("{:?} {action}", claim.role),
        _ => format!("{:?}", claim.role),
    })
}

/// The notifications that an instance awaits when n2 returns. Each post-notification that it has
/// received is given by its lists, of which the last names its task.
fn awaited_after_return(notifications: &[&[(&str, &str)]]) -> Vec<String> {
    let agent = Agent { class: "ocf".into(), provider: Some("p".into()), name: "db".into() };
    let start = Call {
        rsc: "db",
        agent: &agent,
        action: &Task::Start,
        parameters: &[],
        timeout_ms: 1,
        began_s: 0,
    };
    let mut ledger = Ledger::default();
    ledger.begin(&start);
    for lists in notifications {
        let mut parameters = vec![
            (format!("{META}notify_type"), "post".to_owned()),
            (format!("{META}notify_operation"), lists[lists.len() - 1].0.to_owned()),
        ];
        for (list, nodes) in *lists {
            parameters.push((format!("{META}notify_{list}_uname"), (*nodes).to_owned()));
        }
        let call = Call { action: &Task::Notify, parameters: &parameters, ..start };
        ledger.complete(&call, Outcome { status: ExecStatus::Done, exit: 0 });
    }
    ledger.on_node_returned("n2");
    let awaited = &ledger.get("db").unwrap().awaited_notifications;
    let mut awaited = Vec::from_iter(awaited.iter().map(|(task, nodes)| format!("{task} {nodes}")));
    awaited.sort();
    awaited
}

/// [CLAIM-13]
#[test]
fn a_returning_node_may_have_stopped_the_peers_that_were_last_announced() {
    let started = &[("active", " "), ("start", "n1 n2")];
    let fenced = &[("active", "n1 n2"), ("stop", "n2")];
    let promoted_after_fencing = &[("active", "n1 n2"), ("stop", "n2"), ("promote", "n1")];
    let promoted_without_peer = &[("active", "n1 n3"), ("promote", "n3")];
    assert_eq!(awaited_after_return(&[started]), ["stopped n2"]);
    assert_eq!(awaited_after_return(&[started, &[("stop", "n3")]]), ["stopped n2"]);
    assert_eq!(awaited_after_return(&[started, promoted_without_peer]), ["stopped n2"]);
    assert_eq!(awaited_after_return(&[promoted_without_peer]), [""; 0]);
    assert_eq!(awaited_after_return(&[started, fenced]), [""; 0]);
    assert_eq!(awaited_after_return(&[started, fenced, promoted_after_fencing]), [""; 0]);
}

#[test]
fn an_announcement_does_not_replace_one_that_is_still_open() {
    let agent = Agent { class: "ocf".into(), provider: Some("p".into()), name: "db".into() };
    let mut ledger = Ledger::default();
    for (action, node) in [("start", "n2"), ("notify", "n1")] {
        let meta =
            [("notify", "true"), ("notify_operation", "start"), ("notify_start_uname", node)];
        let parameters = &meta.map(|(name, value)| (format!("{META}{name}"), value.to_owned()));
        let task = &action.into();
        let call =
            Call { rsc: "db", agent: &agent, action: task, parameters, timeout_ms: 1, began_s: 0 };
        ledger.begin(&call);
        ledger.complete(&call, Outcome { status: ExecStatus::Done, exit: 0 });
    }
    assert_eq!(ledger.get("db").unwrap().awaited_notifications[&Task::Start], "n1 n2");
}

#[test]
fn a_claim_precedes_the_action() {
    assert_eq!(after("start"), "Started start");
    assert_eq!(after("migrate_from"), "Started migrate_from");
    assert_eq!(after("start=0 promote"), "Promoted promote");
    assert_eq!(after("monitor=8"), "Promoted");
    assert_eq!(after("monitor=7 stop"), "Started stop");
    assert_eq!(after("monitor=7 stop=0"), "none");
    assert_eq!(after("monitor=1 stop=1 refresh monitor=7"), "none");
}

#[test]
fn only_a_success_lowers_a_claim() {
    assert_eq!(after("start=1 stop=0"), "none");
    assert_eq!(after("start=0 stop=1"), "Started stop");
    assert_eq!(after("start=0 stop=timeout"), "Started stop");
    assert_eq!(after("start=0 stop=cancel"), "Started stop");
    assert_eq!(after("start=0 promote=0 demote=1"), "Promoted demote");
    assert_eq!(after("start=0 promote=0 demote=0"), "Started");
    assert_eq!(after("start=0 stop=9"), "Promoted stop", "the agent reports that role");
}

#[test]
fn a_probe_is_evidence_only_for_a_settled_service() {
    assert_eq!(after("start=0 monitor=7"), "none", "stopped by hand");
    assert_eq!(after("start=0 promote=0 monitor=0"), "Started", "demoted by hand");
    assert_eq!(after("start=0 monitor=1"), "Started");
    assert_eq!(after("start=0 monitor:other=7"), "Started");
    assert_eq!(after("start=0 stop monitor=7"), "Started stop");
    assert_eq!(after("start=0 stop=1 refresh monitor=7"), "none", "cleaned up");
    assert_eq!(after("start=0 migrate_to=0 refresh monitor=7"), "Started");
    assert_eq!(after("start=6 monitor=7"), "none", "the agent rejected the start");
    for exit in [2, 5] {
        let unchecked = format!("start=0 monitor={exit}");
        assert_eq!(after(&unchecked), "Started monitor", "the agent could not check");
        assert_eq!(after(&format!("{unchecked} monitor=0")), "Started");
        assert_eq!(after(&format!("{unchecked} refresh monitor={exit}")), "none");
        assert_eq!(after(&format!("start={exit} monitor={exit}")), "none");
    }
}

#[cfg(debug_assertions)]
#[test]
fn every_mutant_is_found() {
    let rules: [fn(); 3] = [
        a_claim_precedes_the_action,
        only_a_success_lowers_a_claim,
        a_probe_is_evidence_only_for_a_settled_service,
    ];
    for name in crate::MUTANTS {
        mutant::set(Some(name));
        let is_found = rules.iter().any(|rule| std::panic::catch_unwind(rule).is_err());
        mutant::set(None);
        assert!(is_found, "{name} survives");
    }
}

/// [CLAIM-16]
#[test]
fn only_anonymous_instances_with_a_peer_on_a_fenced_node_await_a_post_stop() {
    let agent = Agent { class: "ocf".into(), provider: Some("p".into()), name: "db".into() };
    let mut ledger = Ledger::default();
    for (rsc, peer) in [("db", "n2"), ("ip:0", "n2"), ("web", "n3")] {
        let claim = Claim::new(agent.clone(), Parameters::new());
        ledger.restore(rsc.into(), Claim { peers: [peer.to_owned()].into(), ..claim });
    }
    assert!(!ledger.on_node_fenced("n4"));
    assert!(ledger.on_node_fenced("N2"));
    let awaited = |rsc| ledger.get(rsc).unwrap().awaited_notifications.get(&Task::Stonith).cloned();
    assert_eq!(["db", "ip:0", "web"].map(awaited), [Some("n2".to_owned()), None, None]);
}

/// [CLAIM-13]
#[test]
fn only_instances_of_the_same_group_member_are_peers() {
    let agent = Agent { class: "ocf".into(), provider: Some("p".into()), name: "db".into() };
    let parameters = [
        ("type", "post"),
        ("operation", "stop"),
        ("active_resource", "a:0 a:1 b:0 b:1 b:2"),
        ("active_uname", "n1 n2 n1 n2 n3"),
        ("stop_resource", "b:1"),
        ("stop_uname", "n2"),
    ];
    let parameters = parameters.map(|(name, it)| (format!("{META}notify_{name}"), it.to_owned()));
    let (action, parameters) = (&Task::Notify, &parameters[..]);
    for (rsc, peers) in [("a", ["n1", "n2"]), ("b", ["n1", "n3"])] {
        let mut ledger = Ledger::default();
        ledger.restore(rsc.into(), Claim::new(agent.clone(), Parameters::new()));
        let call = Call { rsc, agent: &agent, action, parameters, timeout_ms: 1, began_s: 0 };
        ledger.complete(&call, Outcome { status: ExecStatus::Done, exit: 0 });
        assert_eq!(Vec::from_iter(&ledger.get(rsc).unwrap().peers), peers, "{rsc}");
    }
}

/// [CLAIM-10]
#[test]
fn a_post_notification_ends_the_wait_only_for_the_nodes_that_it_names() {
    let agent = Agent { class: "ocf".into(), provider: Some("p".into()), name: "db".into() };
    for (task, rest) in [("stop", Some("n3")), ("start", Some("n3")), ("demote", None)] {
        let mut ledger = Ledger::default();
        ledger.restore("db".into(), Claim::new(agent.clone(), Parameters::new()));
        let mut notify = |kind, nodes| {
            let list = format!("{task}_uname");
            let parameters = [("type", kind), ("operation", task), (&*list, nodes)]
                .map(|(name, it)| (format!("{META}notify_{name}"), it.to_owned()));
            let (agent, action, parameters) = (&agent, &Task::Notify, &parameters[..]);
            let call = Call { rsc: "db", agent, action, parameters, timeout_ms: 1, began_s: 0 };
            ledger.complete(&call, Outcome { status: ExecStatus::Done, exit: 0 });
            ledger.get("db").unwrap().awaited_notifications.get(&task.into()).cloned()
        };
        notify("pre", "n1 n3");
        assert_eq!(notify("post", "n1").as_deref(), rest, "{task}");
        assert_eq!(notify("post", "n3"), None, "{task}");
    }
}
