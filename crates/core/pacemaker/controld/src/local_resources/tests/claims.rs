//! What a restarted controller learns from the executor's claims, and reconciliation.

use cib_status::History;
use ha_xml::Document;

use super::bench::{AGENT, Bench};

pub(super) fn shown_claim(bench: &mut Bench) -> Option<cib_status::ClaimEntry> {
    let lrm = bench.resources.history(bench.now);
    History::all_in(lrm.0.root()).next()?.last()?.claim()
}

fn port_of_next_agent(bench: &mut Bench) -> String {
    bench.complete_metadata(AGENT);
    let environment = &bench.agents.front().expect("an agent runs").env;
    environment.iter().find(|(name, _)| name == "OCF_RESKEY_port").expect("a port").1.clone()
}

#[test]
pub(super) fn a_restarted_controller_reports_and_probes_the_claimed_service() {
    let mut bench = Bench::new().running();
    bench.restart_controller();
    assert!(shown_claim(&mut bench).is_some());
    bench.execute("monitor", "probe port='81' root='/a' key='secret'");
    assert_eq!(port_of_next_agent(&mut bench), "80");
    bench.exit_agent(7);
    assert_eq!(port_of_next_agent(&mut bench), "81");
    bench.exit_agent(7);
    bench.restart_controller();
    assert_eq!(shown_claim(&mut bench), None);
}

/// [CLAIM-5] A result with the claim's parameters would show a change, and cause a restart.
#[test]
fn a_probes_own_parameter_is_no_change_of_the_service() {
    let mut bench = Bench::new().running();
    bench.restart_controller();
    let own = "trace='1' CRM_meta_op_parameters='trace'";
    bench.execute("monitor", &format!("probe port='80' root='/a' key='secret' {own}"));
    bench.complete_metadata(AGENT);
    assert!(bench.agents[0].env.contains(&("OCF_RESKEY_trace".into(), "1".into())));
}

/// [CLAIM-5] The configured agent may find the service that the former one does not.
#[test]
fn a_replaced_agent_is_followed_by_the_configured_one() {
    let mut bench = Bench::new().running();
    bench.restart_controller();
    let probe = super::bench::action("web", "monitor", 0, "port='81'").replace("Web", "New");
    bench.send("lrm_invoke", "tengine", None, &probe);
    for (agent, port, code) in [("Web", "80", 7), ("New", "81", 0)] {
        assert_eq!(port_of_next_agent(&mut bench), port);
        assert!(bench.agents[0].env.contains(&("OCF_RESOURCE_TYPE".into(), agent.into())));
        bench.exit_agent(code);
    }
    let history = bench.resources.history(bench.now).to_string();
    assert!(history.contains("type=\"New\"") && history.contains("rc-code=\"0\""), "{history}");
}

/// [CLAIM-5] With a secret whose file is gone, the agent would not run.
#[test]
fn the_claimed_service_is_probed_without_a_former_secret() {
    let mut bench = Bench::new();
    bench.execute("start", "port='80' key='lrm://'");
    bench.complete_metadata(AGENT);
    bench.exit_agent(0);
    bench.restart_controller();
    bench.execute("monitor", "probe port='81' key='plain'");
    assert_eq!(port_of_next_agent(&mut bench), "80");
    assert!(bench.agents[0].env.contains(&("OCF_RESKEY_key".into(), "plain".into())));
    bench.exit_agent(7);
    bench.exit_agent(7);
    bench.restart_controller();
    assert_eq!(shown_claim(&mut bench), None);
}

#[test]
fn a_cleanup_frees_a_resource_whose_parameters_were_wrong() {
    let mut bench = Bench::new().running();
    bench.execute("stop", "");
    bench.exit_agent(6);
    bench.send("lrm_delete", "crm_resource", None, &super::bench::action("web", "delete", 0, ""));
    bench.execute("monitor", "probe port='81' root='/a' key='secret'");
    bench.complete_metadata(AGENT);
    bench.exit_agent(7);
    bench.exit_agent(6);
    assert!(bench.outputs().last().is_some_and(|line| line.contains("web_last_0 monitor 0:7")));
    bench.restart_controller();
    assert_eq!(shown_claim(&mut bench), None);
}

/// [CLAIM-5]
#[test]
fn a_second_probe_extends_the_dcs_timeout() {
    for (exit, is_extended) in [(7, true), (0, false)] {
        let mut bench = Bench::new().running();
        bench.restart_controller();
        bench.execute("monitor", "probe port='81' root='/a' key='secret'");
        bench.complete_metadata(AGENT);
        bench.outputs();
        bench.exit_agent(exit);
        let is_extension = |line: &String| line.starts_with("tell") && line.contains("-1:193");
        assert_eq!(bench.outputs().iter().any(is_extension), is_extended);
    }
}

/// [CLAIM-5] The service may be running with the configured parameters.
#[test]
fn an_error_with_the_configured_parameters_is_a_failure() {
    let mut bench = Bench::new().running();
    bench.restart_controller();
    bench.execute("monitor", "probe port='81' root='/a' key='secret'");
    bench.complete_metadata(AGENT);
    bench.exit_agent(7);
    bench.exit_agent(1);
    assert!(bench.outputs().last().is_some_and(|line| line.contains("monitor 0:1")));
}

/// [CLAIM-5]
#[test]
fn after_a_refresh_and_a_failed_probe_the_stop_finds_the_service() {
    for (former_result, port) in [(0, "80"), (7, "81")] {
        let mut bench = Bench::new().running();
        bench.send(
            "lrm_delete",
            "crm_resource",
            None,
            &super::bench::action("web", "delete", 0, ""),
        );
        bench.execute("monitor", "probe port='81' root='/a' key='secret'");
        bench.complete_metadata(AGENT);
        bench.exit_agent(1);
        bench.exit_agent(former_result);
        assert!(bench.outputs().last().is_some_and(|line| line.contains("monitor 0:1")));
        bench.execute("stop", "port='81' root='/a' key='secret'");
        assert_eq!(port_of_next_agent(&mut bench), port);
    }
}

/// [CLAIM-5] The monitor that follows in that transition would have the new parameters.
#[test]
fn a_service_with_former_parameters_aborts_the_transition() {
    for (port, expected) in [("80", 0), ("81", 7)] {
        let mut bench = Bench::new().running();
        bench.restart_controller();
        let parameters = format!("port='{port}' root='/a' key='secret'");
        let probe = super::bench::action("web", "monitor", 0, &parameters);
        bench.send("lrm_invoke", "tengine", None, &probe);
        bench.complete_metadata(AGENT);
        bench.exit_agent(0);
        let history = bench.resources.history(bench.now).to_string();
        assert!(history.contains(&format!("\"0:0;4:2:{expected}:dc\"")), "{history}");
    }
}

#[test]
fn a_probe_that_finds_a_claimed_promotion_ended_is_no_failure() {
    let mut bench = Bench::new().running();
    let probe = super::bench::action("web", "monitor", 8, "port='80' root='/a' key='secret'");
    bench.send("lrm_invoke", "tengine", None, &probe);
    bench.complete_metadata(AGENT);
    bench.exit_agent(0);
    let history = bench.resources.history(bench.now).to_string();
    assert!(history.contains("transition-magic=\"0:0;4:2:7:dc\""), "{history}");
}

#[test]
fn a_probe_does_not_clear_a_failed_stop() {
    let mut bench = Bench::new().running();
    bench.execute("stop", "");
    bench.exit_agent(1);
    bench.restart_controller();
    bench.execute("monitor", "probe port='80' root='/a' key='secret'");
    bench.complete_metadata(AGENT);
    bench.exit_agent(7);
    let outputs = bench.outputs().join("\n");
    assert!(outputs.contains("web_last_failure_0 monitor 0:1"), "{outputs}");
}

#[test]
pub(super) fn a_history_that_differs_from_the_results_is_corrected() {
    let mut bench = Bench::new().running();
    let current = bench.resources.history(bench.now).to_string();
    let mut compare = |text: &str| {
        bench
            .resources
            .reconcile(bench.now, Some(Document::parse(text.as_bytes()).unwrap().root()));
        bench.outputs().join("\n")
    };
    assert_eq!(compare(&current), "");
    assert!(compare("<lrm/>").contains("web_last_0 start 0:0"));
    let monitor = "<lrm_rsc_op id='web_monitor_5' operation='monitor' interval='5' call-id='99'/>";
    let outdated = current.replace("</lrm_resource>", &format!("{monitor}</lrm_resource>"));
    assert!(compare(&outdated).contains("web_monitor_5"));
}

/// [CLAIM-12]
#[test]
fn an_arriving_service_keeps_its_parameters() {
    for (task, port) in [("migrate_from", "80"), ("stop", "80"), ("start", "81")] {
        let mut bench = Bench::new();
        let arrival = super::bench::action("web", "migrate_from", 0, "port='80'");
        bench.send(crate::local_resources::EXPECT_ARRIVAL, "tengine", None, &arrival);
        assert!(bench.agents.is_empty());
        bench.restart_controller();
        bench.execute(task, "port='81'");
        if task != "stop" {
            bench.complete_metadata(AGENT);
        }
        let environment = &bench.agents.front().expect("an agent runs").env;
        assert!(environment.contains(&("OCF_RESKEY_port".into(), port.into())), "{task}");
    }
}

/// [CLAIM-12]
#[test]
fn a_repeated_migrate_from_keeps_the_parameters_of_the_first() {
    let mut bench = Bench::new();
    bench.execute("migrate_from", "port='80'");
    bench.complete_metadata(AGENT);
    bench.execute("migrate_from", "port='81'");
    bench.exit_agent(0);
    assert_eq!(port_of_next_agent(&mut bench), "80");
}

/// [CLAIM-11]
#[test]
fn a_probe_announces_its_wait_behind_an_inherited_start_after_a_refresh() {
    let mut bench = Bench::new();
    bench.execute("start", "port='80'");
    bench.complete_metadata(AGENT);
    bench.restart_controller();
    bench.send("lrm_delete", "crm_resource", None, &super::bench::action("web", "delete", 0, ""));
    bench.outputs();
    bench.execute("monitor", "probe port='80'");
    bench.complete_metadata(AGENT);
    let outputs = bench.outputs();
    let is_announcement = |line: &String| line.starts_with("tell") && line.contains("-1:193");
    assert!(outputs.iter().any(is_announcement), "{outputs:?}");
}

/// [CLAIM-11]
#[test]
fn a_probe_announces_its_wait_behind_an_inherited_reload_or_notification() {
    for (task, has_ended) in [("reload", false), ("notify", false), ("reload", true)] {
        let mut bench = Bench::new().running();
        bench.execute(task, "");
        if has_ended {
            bench.exit_agent(0);
        }
        bench.restart_controller();
        bench.outputs();
        bench.execute("monitor", "probe");
        bench.complete_metadata(AGENT);
        let is_announcement = |line: &String| line.starts_with("tell") && line.contains("-1:193");
        assert_eq!(bench.outputs().iter().any(is_announcement), !has_ended, "{task}");
    }
}

/// [PLAN-20]
#[test]
fn a_missing_installation_is_believed_once_the_service_runs_elsewhere() {
    let mut bench = Bench::new().running();
    bench.restart_controller();
    for (more, exit, is_claimed) in [("", 1, true), ("CRM_meta_is_superseded='true'", 5, false)] {
        bench.execute("monitor", &format!("probe port='80' root='/a' key='secret' {more}"));
        bench.complete_metadata(AGENT);
        bench.exit_agent(5);
        let probe = bench.resources.last_result("web").unwrap();
        assert_eq!(probe.exit, exit);
        assert_eq!(probe.reason.as_deref() == Some(cib_status::UNCHECKED_PROBE), is_claimed);
        assert_eq!(bench.resources.claims.get("web").is_some(), is_claimed);
    }
}

/// [REM-33]
#[test]
fn a_previous_hosts_monitor_is_cancelled_after_the_role_has_changed() {
    let mut bench = Bench::new();
    bench.resources.node.is_remote = true;
    bench.execute("monitor", "probe CRM_meta_interval='17000'");
    bench.complete_metadata(AGENT);
    bench.exit_agent(7);
    // The host that has taken the connection over knows nothing of the monitor.
    bench.resources.active.clear();
    bench.resources.history.clear();
    let mut bench = bench.running();
    bench.advance(17_000);
    bench.exit_agent(0);
    let outputs = bench.outputs();
    assert!(outputs.iter().all(|line| !line.contains("last_failure")), "{outputs:?}");
    let deletes_entry = |line: &String| line.contains("_monitor_17000' and @call-id=");
    assert!(outputs.iter().any(deletes_entry), "{outputs:?}");
    bench.advance(60_000);
    assert!(bench.agents.is_empty());
}

/// [CLAIM-13]
#[test]
fn a_post_stop_withdraws_what_a_previous_host_has_reported_of_a_peer() {
    let notification = |task: &str, lists: &str| {
        format!("CRM_meta_notify_type='post' CRM_meta_notify_operation='{task}' {lists}")
    };
    let mut bench = Bench::new().running();
    bench.execute("notify", &notification("start", "CRM_meta_notify_start_uname='n1 n2'"));
    bench.exit_agent(0);
    bench.resources.adopt_claims(bench.resources.claims.clone());
    bench.outputs();
    bench.execute("notify", &notification("stop", "CRM_meta_notify_stop_uname='n2'"));
    bench.exit_agent(0);
    let outputs = bench.outputs();
    assert!(
        outputs.iter().any(|it| it.contains("owed_notification[@id='stopped']")),
        "{outputs:?}"
    );
}

/// [CLAIM-19]
#[test]
fn a_queued_probe_does_not_replace_the_failure_of_an_inherited_action() {
    for (found, restarts_again) in [(0, false), (1, false), (7, false), (0, true)] {
        let mut bench = Bench::new().running();
        bench.execute("promote", "port='80' root='/a' key='secret'");
        bench.restart_controller();
        bench.execute("monitor", "probe port='80' root='/a' key='secret'");
        bench.complete_metadata(AGENT);
        if restarts_again {
            bench.restart_controller();
        }
        assert_eq!(bench.exit_agent(1), "web promote");
        bench.complete_metadata(AGENT);
        bench.outputs();
        assert_eq!(bench.exit_agent(found), "web monitor");
        let outputs = bench.outputs();
        assert!(outputs.iter().any(|line| line.starts_with("tell")), "{outputs:?}");
        let history = bench.resources.history(bench.now).to_string();
        assert!(!history.contains("operation=\"monitor\""), "{history}");
    }
}

/// [CLAIM-20]
#[test]
fn a_probe_that_finds_the_service_does_not_hide_a_failure_that_no_controller_has_seen() {
    for (policy, result) in [("restart", "0:9"), ("ignore", "0:0")] {
        let mut bench = Bench::new().running();
        bench.execute("promote", &format!("port='80' CRM_meta_on_fail='{policy}'"));
        bench.exit_agent(1);
        bench.restart_controller();
        bench.execute("monitor", "probe port='80' CRM_meta_op_target_rc='8'");
        bench.complete_metadata(AGENT);
        bench.exit_agent(0);
        let (outputs, entry) = (bench.outputs(), format!("web_last_0 monitor {result}"));
        assert!(outputs.iter().any(|line| line.contains(&entry)), "{outputs:?}");
    }
}

/// [CLAIM-20]
#[test]
fn a_failure_that_no_stop_has_followed_outlasts_a_second_restart() {
    let mut bench = Bench::new().running();
    bench.execute("promote", "port='80'");
    bench.exit_agent(1);
    for _ in 0..2 {
        bench.restart_controller();
        bench.execute("monitor", "probe port='80' CRM_meta_op_target_rc='8'");
        bench.complete_metadata(AGENT);
        bench.exit_agent(0);
        let outputs = bench.outputs();
        assert!(outputs.iter().any(|line| line.contains("web_last_0 monitor 0:9")), "{outputs:?}");
    }
}

/// [CLAIM-3]
#[test]
fn a_probe_that_cannot_check_a_running_service_is_a_failure() {
    for (exit, recorded) in [(2, "0:1"), (5, "0:1"), (7, "0:7")] {
        let mut bench = Bench::new().running();
        bench.restart_controller();
        bench
            .execute("monitor", "probe port='80' root='/a' key='secret' CRM_meta_op_target_rc='0'");
        bench.complete_metadata(AGENT);
        bench.exit_agent(exit);
        let (outputs, entry) = (bench.outputs(), format!("web_last_0 monitor {recorded}"));
        assert!(outputs.iter().any(|line| line.contains(&entry)), "{outputs:?}");
    }
}

/// [CLAIM-19]
#[test]
fn a_repeated_start_runs_only_if_the_first_one_has_succeeded() {
    for (exit, agents) in [(0, 1), (1, 0)] {
        let mut bench = Bench::new();
        bench.execute("start", "port='80'");
        bench.execute("start", "port='80'");
        bench.complete_metadata(AGENT);
        bench.exit_agent(exit);
        assert_eq!(bench.agents.len(), agents);
        assert_eq!(bench.resources.pending_actions(), agents);
    }
}

/// [CLAIM-21]
#[test]
fn a_refused_stop_blocks_only_a_resource_that_nothing_but_its_claim_shows() {
    for (restarts, code, policy) in [(true, 5, Some("block")), (true, 1, None), (false, 5, None)] {
        let mut bench = Bench::new().running();
        if restarts {
            bench.restart_controller();
        }
        for task in ["demote", "stop"] {
            bench.execute(task, "");
            bench.exit_agent(code);
        }
        let history = bench.resources.history(bench.now);
        let mut entries = cib_status::Entry::all_in(history.0.root());
        let failure = entries.find(|it| it.id() == "web_last_failure_0").unwrap();
        assert_eq!((failure.key(), failure.on_fail()), ("web_stop_0", policy), "{code}");
    }
}
