//! The actions of transitions, from the request to the history entry.

use super::bench::{AGENT, Bench, action};
use crate::local_resources::Output;
use crate::local_resources::op::{Agent, Op};

/// The parameter lists in the entry of a non-recurring action.
const LISTS: &str = "op-force-restart=root op-secure-params=key";

#[test]
fn metadata_is_queried_while_the_resource_starts() {
    let mut bench = Bench::new();
    bench.execute("start", "port='80'");
    assert_eq!(
        bench.outputs(),
        ["describe /usr/lib/ocf/resource.d/heartbeat/Web", "cib web_last_0 start -1:193"]
    );
    assert_eq!(bench.exit_agent(0), "web start");
    // The entry needs to know which parameters are private.
    assert_eq!(bench.outputs(), [""; 0]);
    assert!(!bench.resources.wind_down(bench.now).is_complete());
    bench.complete_metadata(AGENT);
    assert_eq!(bench.outputs(), [format!("cib web_last_0 start 0:0 {LISTS}")]);
    assert!(bench.resources.wind_down(bench.now).is_complete());
}

#[test]
fn missing_metadata_only_omits_the_parameter_lists() {
    let mut bench = Bench::new();
    bench.execute("start", "");
    bench.exit_agent(0);
    bench.complete_metadata("what?");
    let outputs = bench.outputs();
    assert!(outputs.iter().any(|line| line.starts_with("log Unable to update metadata")));
    assert_eq!(outputs.last().map(String::as_str), Some("cib web_last_0 start 0:0"));
}

#[test]
pub(super) fn what_is_asked_of_a_resource_is_done_in_that_order() {
    let mut bench = Bench::new().running();
    bench.execute("start", "");
    bench.execute("stop", "");
    assert_eq!((bench.exit_agent(0), bench.exit_agent(0)), ("web start".into(), "web stop".into()));
    let mut bench = Bench::new();
    // The name of the agent's reload action is not known yet.
    for task in ["reload", "stop", "start"] {
        bench.execute(task, "");
    }
    bench.complete_metadata(AGENT);
    assert_eq!(
        [(); 3].map(|()| bench.exit_agent(0)),
        ["web reload-agent", "web stop", "web start"]
    );
}

#[test]
fn a_failure_has_two_entries_and_is_kept() {
    let mut bench = Bench::new().running();
    bench.execute("monitor", "CRM_meta_interval='10000'");
    bench.exit_agent(0);
    bench.outputs();
    bench.advance(10_000);
    bench.exit_agent(7);
    let reason = "exit-reason=so it is op-secure-params=key";
    assert_eq!(bench.outputs(), [format!("cib web_last_failure_0 monitor 0:7 {reason}")]);
    bench.execute("stop", "");
    bench.exit_agent(1);
    let reason = "1 0:1 exit-reason=so it is";
    let outputs = bench.outputs();
    let last = outputs.last().expect("an entry");
    assert!(last.starts_with("cib web_last_failure_0 stop"), "{last}");
    assert!(
        last.contains("; web_last_0 stop") && last.ends_with("exit-reason=so it is"),
        "{reason} {last}"
    );
}

#[test]
fn a_stop_uses_the_parameters_of_the_start() {
    let mut bench = Bench::new().running();
    bench.execute("stop", "port='8080' root='/b'");
    bench.settle();
    let env = &bench.agents[0].env;
    let value = |wanted: &str| env.iter().find(|(name, _)| name == wanted).map(|(_, v)| v.as_str());
    assert_eq!((value("OCF_RESKEY_port"), value("OCF_RESKEY_root")), (Some("80"), Some("/a")));
    assert_eq!(value("OCF_RESKEY_CRM_meta_timeout"), Some("20000"));
}

#[test]
fn a_reload_has_the_name_that_the_agent_knows_and_is_recorded_as_a_start() {
    let mut bench = Bench::new().running();
    bench.execute("reload", "port='81'");
    // The agent may have been replaced since the start.
    bench.complete_metadata(AGENT);
    assert_eq!(bench.exit_agent(0), "web reload-agent");
    let outputs = bench.outputs();
    assert_eq!(outputs.last(), Some(&format!("cib web_last_0 start 0:0 {LISTS}")));
    let old = AGENT.replace("1.1", "1.0").replace("reload-agent", "reload");
    let mut bench = Bench::new();
    bench.execute("reload-agent", "");
    assert_eq!(bench.agents.len(), 0);
    bench.complete_metadata(&old);
    assert_eq!(bench.exit_agent(0), "web reload");
}

#[test]
fn recurring_actions_end_before_the_resource_changes() {
    let mut bench = Bench::new().running();
    bench.execute("monitor", "CRM_meta_interval='10000'");
    bench.exit_agent(0);
    bench.outputs();
    bench.execute("stop", "");
    assert_eq!(bench.exit_agent(0), "web stop");
    assert_eq!(
        bench.outputs(),
        ["cib web_last_0 stop -1:193", "cib web_last_0 stop 0:0"],
        "the entry of the monitor is the scheduler's to delete"
    );
}

#[test]
fn cancelling_an_action_deletes_its_history_entry() {
    let cancel = "CRM_meta_operation='monitor' CRM_meta_interval='10000'";
    let mut bench = Bench::new().running();
    bench.execute("monitor", "CRM_meta_interval='10000'");
    bench.exit_agent(0);
    bench.outputs();
    bench.execute("cancel", cancel);
    let entry = "<lrm_rsc_op transition-key=\"4:2:0:dc\" id=\"web_monitor_10000\"/>";
    assert_eq!(bench.outputs(), [format!("cib-delete {entry}")]);
    // The monitor is unknown now, so the DC gets a direct reply.
    bench.execute("cancel", cancel);
    let outputs = bench.outputs();
    assert!(
        outputs[0].starts_with("cib-delete /cib/status/node_state[@uname='n1']"),
        "{outputs:?}"
    );
    assert!(outputs[1].starts_with("tell tengine@dc web_monitor_10000 monitor"), "{outputs:?}");
}

/// [LRM-17]
#[test]
fn a_delayed_monitor_is_confirmed_at_once_and_leaves_no_pending_entry() {
    let mut bench = Bench::new().running();
    let delayed = "CRM_meta_interval='10000' CRM_meta_start_delay='30000'";
    bench.execute("monitor", delayed);
    let is_confirmation = |it: &String| it.starts_with("tell tengine@dc web_monitor_10000");
    assert!(bench.outputs().iter().any(is_confirmation));
    // A second request leaves the monitor and its entry alone.
    bench.execute("monitor", delayed);
    assert!(matches!(&bench.outputs()[..], [only] if is_confirmation(only)));
    bench.execute("stop", "");
    let is_deletion = |it: &String| it.starts_with("cib-delete <lrm_rsc_op transition-key");
    assert!(bench.outputs().iter().any(is_deletion));
}

/// [LRM-17]
#[test]
fn the_dc_is_told_of_a_monitor_that_a_stop_cancels_before_its_first_result() {
    let mut bench = Bench::new().running();
    bench.execute("monitor", "CRM_meta_interval='10000' CRM_meta_start_delay='1000'");
    bench.outputs();
    bench.execute("stop", "");
    let outputs = bench.outputs();
    for expected in ["tell tengine@dc web_monitor_10000", "cib-delete <lrm_rsc_op"] {
        assert!(outputs.iter().any(|it| it.starts_with(expected)), "{outputs:?}");
    }
}

#[test]
fn the_cancellation_of_a_failed_monitor_is_confirmed() {
    let mut bench = Bench::new().running();
    bench.execute("monitor", "CRM_meta_interval='10000'");
    bench.exit_agent(1);
    bench.outputs();
    bench.execute("cancel", "CRM_meta_operation='monitor' CRM_meta_interval='10000'");
    let outputs = bench.outputs();
    // The second output is the mark of LRM-19.
    assert_eq!(outputs.len(), 3, "{outputs:?}");
    assert!(outputs[2].starts_with("tell tengine@dc "), "{outputs:?}");
}

/// [LRM-16]
#[test]
pub(super) fn a_degraded_result_is_deleted_with_its_monitor() {
    for (code, is_deleted) in [(190, true), (191, true), (1, false)] {
        let mut bench = Bench::new().running();
        bench.execute("monitor", "CRM_meta_interval='10000'");
        bench.exit_agent(code);
        bench.outputs();
        bench.execute("cancel", "CRM_meta_operation='monitor' CRM_meta_interval='10000'");
        let outputs = bench.outputs();
        let deletes = |it: &String| it.starts_with("cib-delete") && it.contains("last_failure_0");
        assert_eq!(outputs.iter().any(deletes), is_deleted, "{outputs:?}");
        assert!(outputs.iter().any(|it| it.starts_with("tell tengine@dc ")), "{outputs:?}");
    }
}

/// [LRM-19]
#[test]
pub(super) fn a_failure_is_marked_from_its_recovery_until_the_next_one() {
    let mut bench = Bench::new().running();
    bench.execute("monitor", "CRM_meta_interval='10000'");
    bench.exit_agent(1);
    for (task, code, suffix) in [
        ("demote", 0, Some(":demoted")),
        ("stop", 0, Some("")),
        ("start", 0, Some(":restarted")),
        ("demote", 0, Some(":restarted")),
        ("promote", 1, None),
    ] {
        bench.execute(task, "");
        bench.complete_metadata(super::bench::AGENT);
        bench.exit_agent(code);
        let history = bench.resources.history(bench.now);
        let history = history.0.root().child("lrm_resources").and_then(|it| it.elements().next());
        let history = cib_status::History(history.unwrap());
        let failure = history.last_failure().unwrap().0;
        let mark =
            ["call-id", "last-rc-change"].map(|it| failure.attr(it).unwrap_or("0")).join(":");
        let expected = suffix.map(|it| mark + it);
        assert_eq!(history.0.attr(cib_status::RECOVERED), expected.as_deref(), "{task}");
    }
}

/// [LRM-19]
#[test]
fn the_failure_of_a_cancelled_monitor_is_marked() {
    let mut bench = Bench::new().running();
    bench.execute("monitor", "CRM_meta_interval='10000'");
    bench.exit_agent(1);
    bench.execute("cancel", "CRM_meta_operation='monitor' CRM_meta_interval='10000'");
    let history = bench.resources.history(bench.now);
    let mark = history.0.root().descendants().find_map(|it| it.attr(cib_status::RECOVERED));
    assert!(mark.is_some_and(|it| it.ends_with(":cancelled")), "{mark:?}");
}

/// [LRM-20, LRM-21]
#[test]
fn a_blocking_failure_outlasts_that_of_a_second_monitor() {
    let mut bench = Bench::new().running();
    for meta in ["CRM_meta_interval='60000' CRM_meta_on_fail='block'", "CRM_meta_interval='10000'"]
    {
        bench.execute("monitor", meta);
        bench.exit_agent(7);
    }
    let history = bench.resources.history(bench.now);
    let entry =
        |id| cib_status::Entry::all_in(history.0.root()).find(|it| it.id() == id).expect(id);
    assert_eq!(entry("web_last_failure_0").key(), "web_monitor_60000");
    assert_eq!(entry("web_last_failure_0").on_fail(), Some("block"), "[SCHED-131]");
    let displaced = entry("web_monitor_10000");
    assert!(displaced.is_pending() && displaced.call_id().is_some());
}

/// [LRM-20]
#[test]
fn a_failure_is_recorded_again_if_a_harmless_one_has_replaced_it() {
    for (more, code, last) in
        [("", 1, "0:1"), ("", 190, "0:7"), ("CRM_meta_on_fail='ignore'", 1, "0:7")]
    {
        let mut bench = Bench::new().running();
        bench.execute("monitor", "CRM_meta_interval='60000'");
        bench.exit_agent(7);
        bench.execute("monitor", &format!("CRM_meta_interval='10000' {more}"));
        bench.exit_agent(code);
        let recorded = bench.outputs().pop().unwrap();
        assert!(recorded.contains(&format!("web_last_failure_0 monitor {last}")), "{recorded}");
        bench.advance(10_000);
        bench.exit_agent(0);
        let recorded = bench.outputs().pop().unwrap();
        assert_eq!(
            recorded.contains("web_last_failure_0 monitor 0:7"),
            last == "0:1",
            "{recorded}"
        );
    }
}

#[test]
fn notifications_are_answered_and_never_recorded() {
    let mut bench = Bench::new().running();
    let what = "CRM_meta_notify_type='pre' CRM_meta_notify_operation='stop'";
    bench.execute("notify", what);
    bench.exit_agent(1);
    assert_eq!(bench.outputs(), ["tell tengine@dc web_pre_notify_stop_0 notify 0:0"]);
}

#[test]
pub(super) fn nothing_begins_in_a_node_that_leaves_or_has_no_cluster() {
    let mut bench = Bench::new().running();
    bench.set_state(|controller_state| controller_state.is_shutting_down = true);
    bench.execute("start", "");
    let outputs = bench.outputs();
    assert!(outputs[0].contains("9:1 exit-reason=Not attempting start"), "{outputs:?}");
    bench.set_state(|controller_state| controller_state.is_settled = false);
    bench.execute("promote", "");
    let outputs = bench.outputs();
    assert!(outputs[0].contains("exit-reason=Controller cannot attempt"), "{outputs:?}");
    bench.execute("stop", "");
    assert_eq!(bench.exit_agent(0), "web stop");
}

/// [SCHED-100]
#[test]
fn a_host_that_shuts_down_still_starts_resources_on_a_remote_node() {
    let mut bench = Bench::new();
    bench.resources.node.is_remote = true;
    bench.set_state(|controller_state| controller_state.is_shutting_down = true);
    bench.execute("start", "");
    assert_eq!(bench.exit_agent(0), "web start");
}

#[test]
fn an_incomplete_resource_definition_is_refused() {
    let mut bench = Bench::new();
    let text = "<rsc_op operation='start' transition-key='1:1:0:dc'><primitive id='x' class='ocf' \
                type='Web'/><attributes/></rsc_op>";
    bench.send("lrm_invoke", "tengine", None, text);
    let outputs = bench.outputs().join("\n");
    assert!(outputs.contains("4:6 exit-reason=Invalid resource definition"), "{outputs}");
}

#[test]
fn a_remote_node_hosts_no_connection() {
    let mut bench = Bench::new();
    bench.resources.node.is_remote = true;
    for (task, more, exit_agent) in [
        ("monitor", "probe", "r_last_0 monitor 0:7"),
        ("start", "", "r_last_failure_0 start 7:5 exit-reason=A remote node cannot host"),
        ("stop", "", "r_last_0 stop 0:0"),
    ] {
        let expected = if more.is_empty() { 0 } else { 7 };
        let text = action("r", task, expected, more).replace("heartbeat", "pacemaker");
        bench.send("lrm_invoke", "tengine", None, &text.replace("'Web'", "'remote'"));
        let outputs = bench.outputs();
        assert!(outputs.iter().any(|line| line.contains(exit_agent)), "{task}: {outputs:?}");
    }
    assert!(bench.agents.is_empty());
}

#[test]
fn a_stop_does_not_overtake_the_start_that_waits_for_metadata() {
    let mut bench = Bench::new();
    for task in ["start", "stop"] {
        bench.execute(task, "");
        bench.exit_agent(0);
    }
    bench.complete_metadata(AGENT);
    let exit_agent: Vec<_> =
        bench.outputs().into_iter().filter(|line| line.contains(" 0:0")).collect();
    assert_eq!(exit_agent, ["cib web_last_0 start 0:0", "cib web_last_0 stop 0:0"]);
}

#[test]
fn a_stop_gets_the_parameters_that_a_probe_found_active() {
    for (found, port) in [(0, "80"), (8, "80"), (1, "8080")] {
        let mut bench = Bench::new();
        bench.execute("monitor", "probe port='80'");
        bench.complete_metadata(AGENT);
        bench.exit_agent(found);
        bench.execute("stop", "port='8080'");
        bench.settle();
        let wanted = ("OCF_RESKEY_port".to_owned(), port.to_owned());
        assert!(bench.agents[0].env.contains(&wanted), "probe result {found}");
    }
}

#[test]
fn metadata_is_read_in_the_inherited_environment() {
    let mut resources = Bench::new().resources;
    let variables = [("PATH", "/opt/bin"), ("OCF_RA_PATH", "/opt/ocf")]
        .map(|(name, value)| (name.to_owned(), value.to_owned()));
    resources.inherit_environment(&variables);
    resources.query_metadata(&Agent {
        class: "ocf".into(),
        provider: Some("p".into()),
        name: "Web".into(),
    });
    let Some(Output::QueryMetadata(query)) = resources.poll_output() else {
        panic!("no agent is run")
    };
    let spawn = &query.programs[0];
    let paths: Vec<_> = spawn.env.iter().filter(|(name, _)| name == "PATH").collect();
    assert_eq!((spawn.program.as_str(), paths), ("/opt/ocf/p/Web", vec![&variables[0]]));
}

#[test]
fn only_the_last_lines_of_a_long_output_are_logged() {
    let bench = Bench::new();
    let (mut resources, now) = (bench.resources, bench.now);
    let output = Some("y\n".repeat(5000) + "the cause\n");
    let op = Op { rsc: "web".into(), action: "stop".into(), exit: 1, output, ..Op::default() };
    resources.on_result(now, op, None, None);
    let lines: Vec<String> = std::iter::from_fn(|| resources.poll_output())
        .filter_map(|output| match output {
            Output::Log { text, .. } if text.starts_with("web_stop_0@n1") => Some(text),
            _ => None,
        })
        .collect();
    assert_eq!(lines.len(), 1001);
    assert!(lines[0].ends_with("4001 more lines; only the last 1000 are logged"));
    assert!(lines[1000].ends_with("output [ the cause ]"));
}

/// [LRM-6], [LRM-13]
#[test]
pub(super) fn an_action_on_an_instance_gets_its_parameters() {
    let firsts = [("start", 0), ("start", 1), ("migrate_from", 0)];
    for ((first, code), is_queued) in firsts.into_iter().flat_map(|it| [(it, false), (it, true)]) {
        for then in ["stop", "demote", "notify"] {
            let mut bench = Bench::new();
            bench.execute(first, "port='80'");
            bench.complete_metadata(AGENT);
            if !is_queued {
                bench.exit_agent(code);
            }
            bench.execute(then, "port='8080'");
            if is_queued {
                bench.exit_agent(code);
            }
            bench.settle();
            let wanted = ("OCF_RESKEY_port".to_owned(), "80".to_owned());
            assert!(bench.agents[0].env.contains(&wanted), "{then} after {first} with {code}");
        }
    }
}

/// [LRM-6]
#[test]
fn an_action_on_an_instance_keeps_its_own_parameters_and_needs_no_former_secret() {
    for task in ["demote", "notify"] {
        let mut bench = Bench::new();
        bench.execute("start", "port='80' key='lrm://'");
        bench.complete_metadata(AGENT);
        bench.exit_agent(0);
        bench.execute(task, "port='81' root='/b' key='k' trace='1' CRM_meta_op_parameters='trace'");
        bench.settle();
        let value = |name: &str| {
            let found = bench.agents[0].env.iter().find(|it| it.0 == format!("OCF_RESKEY_{name}"));
            found.map_or("", |(_, value)| value.as_str())
        };
        assert_eq!(["port", "root", "key", "trace"].map(value), ["80", "", "k", "1"], "{task}");
    }
}

/// [LRM-17]
#[test]
fn a_delayed_monitor_is_recorded_as_pending_despite_record_pending() {
    for (delay_ms, is_recorded) in [(0, false), (30_000, true)] {
        let mut bench = Bench::new().running();
        let meta = "CRM_meta_interval='10000' CRM_meta_record_pending='false'";
        bench.execute("monitor", &format!("{meta} CRM_meta_start_delay='{delay_ms}'"));
        let outputs = bench.outputs();
        assert_eq!(outputs.iter().any(|it| it.starts_with("cib")), is_recorded, "{outputs:?}");
    }
}

/// [LRM-14]
#[test]
pub(super) fn notifications_run_during_a_join() {
    let mut bench = Bench::new().running();
    bench.set_state(|controller_state| {
        (controller_state.is_settled, controller_state.is_shutting_down) = (false, true);
    });
    bench.execute("notify", "");
    assert_eq!(bench.exit_agent(0), "web notify");
}

/// [LRM-15]
#[test]
pub(super) fn a_reload_keeps_the_role_in_the_history() {
    let mut bench = Bench::new().running();
    for (change, recorded) in [("promote", "promote"), ("demote", "start")] {
        bench.execute(change, "");
        bench.exit_agent(0);
        for _ in 0..2 {
            bench.execute("reload", "port='81'");
            bench.complete_metadata(AGENT);
            bench.exit_agent(0);
            assert_eq!(
                bench.outputs().pop(),
                Some(format!("cib web_last_0 {recorded} 0:0 {LISTS}"))
            );
        }
    }
}

/// [LRM-15] With `on-fail=ignore`, no recovery follows the failed reload.
#[test]
fn a_reload_keeps_the_promoted_role_after_a_failed_reload() {
    let mut bench = Bench::new().running();
    bench.execute("promote", "");
    bench.exit_agent(0);
    for (port, code) in [(81, 1), (82, 0)] {
        bench.execute("reload", &format!("port='{port}'"));
        bench.complete_metadata(AGENT);
        bench.exit_agent(code);
    }
    assert_eq!(bench.outputs().pop(), Some(format!("cib web_last_0 promote 0:0 {LISTS}")));
}

/// [LRM-13]
#[test]
fn a_stop_does_not_get_the_parameters_that_a_start_rejected() {
    for (code, port) in [(1, "bad"), (2, "80"), (5, "80"), (6, "80")] {
        let mut bench = Bench::new();
        bench.execute("start", "port='80'");
        bench.complete_metadata(AGENT);
        bench.exit_agent(0);
        bench.execute("stop", "port='bad'");
        bench.exit_agent(0);
        bench.execute("start", "port='bad'");
        bench.complete_metadata(AGENT);
        bench.exit_agent(code);
        bench.execute("stop", "port='bad'");
        bench.settle();
        let wanted = ("OCF_RESKEY_port".to_owned(), port.to_owned());
        assert!(bench.agents[0].env.contains(&wanted), "the start returned {code}");
    }
}

#[test]
fn a_status_that_the_dc_does_not_know_is_recorded_as_a_hard_error() {
    let no_secrets = "<lrmd_notify lrmd_op='lrmd_rsc_exec' lrmd_rsc_id='web' lrmd_callid='90' \
        lrmd_rsc_action='start' lrmd_exec_rc='1' lrmd_exec_op_status='11' lrmd_rsc_interval='0' \
        lrmd_timeout='5' lrmd_rsc_userdata_str='4:2:0:dc'><attributes/></lrmd_notify>";
    for (feature_set, recorded) in [("3.6.1", "start 5:1"), ("3.11.0", "start 11:1")] {
        let mut bench = Bench::new().running();
        bench.set_state(|state| state.dc_feature_set = feature_set.into());
        bench.resources.on_notification(bench.now, no_secrets.as_bytes());
        bench.settle();
        bench.complete_metadata(AGENT);
        let outputs = bench.outputs();
        assert!(outputs.iter().any(|line| line.contains(recorded)), "{feature_set}: {outputs:?}");
    }
}

/// [LRM-6]
#[test]
fn a_demotion_gets_a_new_user_only_with_a_new_password() {
    for (key, has_user) in [("new", true), ("secret", false)] {
        let mut bench = Bench::new().running();
        bench.execute("demote", &format!("port='80' root='/a' key='{key}' db_user='b'"));
        bench.settle();
        let user = ("OCF_RESKEY_db_user".into(), "b".into());
        assert_eq!(bench.agents[0].env.contains(&user), has_user, "{key}");
    }
}

/// [LRM-6]
#[test]
fn a_demotion_gets_the_new_password_of_the_same_service() {
    for (port, expected) in [("80", "new"), ("81", "secret")] {
        let mut bench = Bench::new().running();
        bench.execute("demote", &format!("port='{port}' root='/a' key='new'"));
        bench.settle();
        assert!(
            bench.agents[0].env.contains(&("OCF_RESKEY_key".into(), expected.into())),
            "{port}"
        );
    }
}
